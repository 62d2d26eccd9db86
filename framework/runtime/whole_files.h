// WholeFiles: files that a thread without a shard reads or writes in one piece, such as caches.
#ifndef LOCKSTEP_FRAMEWORK_RUNTIME_WHOLE_FILES_H_
#define LOCKSTEP_FRAMEWORK_RUNTIME_WHOLE_FILES_H_

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace lockstep::runtime {

// Any thread may call these. They block, and never fsync.
class WholeFiles {
 public:
  virtual ~WholeFiles() = default;
  // The names in any order; none if the directory cannot be read.
  virtual std::vector<std::string> List(const std::string& directory) = 0;
  // Only a regular file has one.
  virtual std::optional<uint64_t> Size(const std::string& path) = 0;

  // These return false after a failure.
  // Fills `into` from the start of the file.
  virtual bool Read(const std::string& path, std::string& into) = 0;
  // A missing directory is created for the owner only. A failure may leave a part of the file.
  virtual bool Write(const std::string& path, std::initializer_list<std::string_view> pieces) = 0;
  virtual bool Rename(const std::string& from, const std::string& to) = 0;
  virtual bool Remove(const std::string& path) = 0;
};

}  // namespace lockstep::runtime

#endif  // LOCKSTEP_FRAMEWORK_RUNTIME_WHOLE_FILES_H_
