// Where `lockstep docs export` writes.
#ifndef LOCKSTEP_CLI_DOCS_EXPORT_OUTPUT_H_
#define LOCKSTEP_CLI_DOCS_EXPORT_OUTPUT_H_

#include <cstdio>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "disk/plain_file.h"

namespace lockstep::cli {

// A regular file is replaced only by Commit, so a failed export keeps the previous one. Devices and
// pipes are written directly. All methods block.
class ExportOutput final {
 public:
  // An empty path means standard output. Call it once, before the other methods.
  absl::Status Open(const std::string& path);
  // Whether Commit would replace a file that is not empty.
  bool replaces_data() const { return replaces_data_; }
  absl::Status Append(std::string_view bytes);
  absl::Status Commit();

 private:
  std::FILE* stream() const { return stream_ ? stream_.get() : stdout; }
  absl::Status Result(bool is_written) const;

  std::filesystem::path path_;
  std::unique_ptr<disk::OutputFile> file_;  // null: the output is a stream
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> stream_{nullptr, &std::fclose};
  std::filesystem::perms permissions_{};
  bool replaces_data_ = false;
  std::string buffer_;
};

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_DOCS_EXPORT_OUTPUT_H_
