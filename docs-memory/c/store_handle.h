// StoreHandle: a store that is open for its caller, but can give up its files and threads while
// idle.
#ifndef LOCKSTEP_DOCS_MEMORY_C_STORE_HANDLE_H_
#define LOCKSTEP_DOCS_MEMORY_C_STORE_HANDLE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "disk/open_directory.h"
#include "docs-memory/blocking/blocking_store.h"
#include "docs-memory/command/command_runner.h"

namespace lockstep::docs {

// It begins parked. Wake, Park and Close block, and nothing else may use it meanwhile.
class StoreHandle final {
 public:
  StoreHandle(std::string path, OpenRequest request)
      : path_(std::move(path)), request_(std::move(request)) {}

  // Fails as BlockingStore::Open does, and then stays parked. NOT_FOUND: the store was removed.
  absl::Status Wake();
  // Keeps one file descriptor. Does nothing if that would end a cursor or a sync, or hide a failed
  // write. Only as a last resort does it make guests change their host, or forget a failed sync.
  void Park(bool is_last_resort);
  absl::Status Close();

  // Both are null while it is parked.
  BlockingStore* store() const { return store_.get(); }
  CommandRunner* commands() const { return commands_.get(); }

 private:
  absl::Status FindDirectory();
  bool IsIdle(bool is_last_resort);

  std::string path_;
  const OpenRequest request_;
  std::shared_ptr<const disk::OpenDirectory> directory_;
  int64_t next_cursor_ = 0;  // the number of an ended cursor must not come to mean another
  std::unique_ptr<BlockingStore> store_;
  std::unique_ptr<CommandRunner> commands_;  // goes first
};

// Whether the process is close to its limit of file descriptors, once so many more stores are open.
bool AreDescriptorsScarce(int opening);
// Whether so many more stores would leave too few for those that are open.
bool AreDescriptorsExhausted(int opening);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_C_STORE_HANDLE_H_
