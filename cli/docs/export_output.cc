#include "cli/docs/export_output.h"

#include <sys/stat.h>

#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

constexpr size_t kExportBufferBytes = size_t{64} * 1024;

std::filesystem::perms PermissionsOfNewFile() {
  const mode_t mask = umask(0);
  umask(mask);
  return static_cast<std::filesystem::perms>(0666 & ~mask);
}

}  // namespace

absl::Status ExportOutput::Open(const std::string& path) {
  namespace fs = std::filesystem;
  path_ = path;
  if (path.empty()) return absl::OkStatus();
  std::error_code error;
  const fs::file_status old = fs::status(path_, error);
  // Such a path may lead to a regular file that the shell has open.
  const bool is_descriptor =
      path.starts_with("/dev/std") || path.starts_with("/dev/fd/") || path.starts_with("/proc/");
  if (is_descriptor || (fs::exists(old) && !fs::is_regular_file(old))) {
    stream_.reset(std::fopen(path.c_str(), "wb"));
    return stream_ ? absl::OkStatus() : absl::InvalidArgumentError(path + ": cannot be written");
  }
  // A symbolic link stays one.
  if (fs::path target = fs::canonical(path_, error); !error) path_ = std::move(target);
  replaces_data_ = fs::exists(old) && !fs::is_empty(path_, error);
  permissions_ = fs::exists(old) ? old.permissions() : PermissionsOfNewFile();
  auto file = disk::OutputFile::CreateBlocking(path_);
  if (!file.ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat(path, ": cannot be written: ", file.status().message()));
  }
  file_ = *std::move(file);
  return absl::OkStatus();
}

absl::Status ExportOutput::Append(std::string_view bytes) {
  if (!file_) return Result(std::fwrite(bytes.data(), 1, bytes.size(), stream()) == bytes.size());
  buffer_ += bytes;
  if (buffer_.size() < kExportBufferBytes) return absl::OkStatus();
  return file_->AppendBlocking(std::exchange(buffer_, {}));
}

absl::Status ExportOutput::Result(bool is_written) const {
  return is_written ? absl::OkStatus()
                    : absl::UnavailableError(path_.string() + ": writing failed");
}

absl::Status ExportOutput::Commit() {
  if (!file_) return Result(std::fflush(stream()) == 0);
  RETURN_IF_ERROR(file_->AppendBlocking(buffer_));
  RETURN_IF_ERROR(file_->CommitBlocking());
  std::error_code unsupported;  // by some file systems
  std::filesystem::permissions(path_, permissions_, unsupported);
  return absl::OkStatus();
}

}  // namespace lockstep::cli
