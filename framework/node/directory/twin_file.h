// TwinFile: a line of text of which a shard keeps two files, NAME and NAME.copy.
//
// What a shard has to know of itself and its peers before it may speak is little, and is lost with
// one bit. Of two files that are never written at the same time one is left, and what rots is
// written again from the other, or from memory while the shard runs.
#ifndef LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_TWIN_FILE_H_
#define LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_TWIN_FILE_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/fiber/sync.h"
#include "framework/runtime/disk.h"

namespace lockstep::replica {

inline constexpr size_t kTwinFileBytesMax = size_t{1024} * 1024;

// The text of a file: `body`, " sum ", and the checksum of the body; and back. DATA_LOSS.
std::string WithSum(std::string_view body);
absl::StatusOr<std::string> BodyOf(std::string_view text);

// Uses: one per NAME at a time. Everything with a Fiber suspends.
class TwinFile final {
 public:
  // `path` is that of NAME; its directory exists when it is used.
  TwinFile(runtime::Disk& disk, std::string path) : disk_(disk), path_(std::move(path)) {}

  // The body, from whichever file is whole; changes nothing. NOT_FOUND: it was never written.
  // DATA_LOSS: both are damaged, and what to do.
  absl::StatusOr<std::string> Read(Fiber& fiber);
  // Durable on return.
  absl::Status Write(Fiber& fiber, std::string body);
  // Writes each of the two again that does not hold what was read or written last, and says how
  // many those were. Durable on return.
  absl::StatusOr<int> Mend(Fiber& fiber);
  // Their names are durable on return: who wrote them may have died before it came to this.
  absl::Status SyncNames(Fiber& fiber);
  // DATA_LOSS: one of the two is damaged, whether or not the other is whole.
  absl::Status Check(Fiber& fiber);

  const std::string& path() const { return path_; }

 private:
  absl::StatusOr<std::string> ReadOne(Fiber& fiber, const std::string& path) const;
  absl::Status WriteOne(Fiber& fiber, const std::string& path, const std::string& body);
  bool Holds(Fiber& fiber, const std::string& path) const;
  std::string CopyPath() const { return path_ + ".copy"; }
  std::string Directory() const { return path_.substr(0, path_.rfind('/')); }

  runtime::Disk& disk_;
  const std::string path_;
  std::string body_;  // empty: nothing is known
  fiber::Semaphore writing_{1};
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_TWIN_FILE_H_
