// FencedFiles: lets a database go on reading after another one has taken over its directory.
#ifndef LOCKSTEP_FRAMEWORK_STORE_FENCED_FILES_H_
#define LOCKSTEP_FRAMEWORK_STORE_FENCED_FILES_H_

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "framework/store/rocks_env.h"

namespace lockstep::store {

class FencedFiles final {
 public:
  // `base` outlives the object.
  explicit FencedFiles(rocksdb::Env& base);
  ~FencedFiles();

  // Takes no file locks: the owner holds the directory's lock for all of its databases.
  rocksdb::Env* env() const { return env_.get(); }
  // From now on nothing is changed through env(), as if the process had died. The tables in
  // `directory` stay readable through it, even after they are deleted; each takes a descriptor.
  // After an error nothing is fenced. Blocks.
  absl::Status Fence(const std::string& directory);

 private:
  class Files;
  const std::shared_ptr<Files> files_;
  const std::unique_ptr<rocksdb::Env> env_;
};

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_FENCED_FILES_H_
