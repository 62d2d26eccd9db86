#include "framework/encryption/file_rewriter.h"

#include <optional>
#include <utility>

#include "framework/base/status_macros.h"

namespace lockstep::encryption {

absl::StatusOr<std::string> ReadConfirmed(Fiber& fiber, runtime::File& file, uint64_t offset,
                                          size_t size) {
  constexpr int kReadsMax = 6;
  absl::Status failure = absl::UnavailableError("the disk returns different bytes for each read");
  std::optional<std::string> before;
  for (int attempt = 0; attempt < kReadsMax; ++attempt) {
    std::string bytes(size, '\0');
    const absl::StatusOr<size_t> read = file.Read(fiber, offset, absl::MakeSpan(bytes));
    if (!read.ok()) {
      failure = read.status();
      continue;
    }
    bytes.resize(*read);
    if (before == bytes) return bytes;
    before = std::move(bytes);
  }
  return failure;
}

absl::Status FileRewriter::Replace(Fiber& fiber, const std::string& path, const Fill& fill) const {
  const size_t name_at = path.rfind('/') + 1;
  const std::string copy_path = path.substr(0, name_at) + kCopyInProgress;
  ASSIGN_OR_RETURN(auto copy, disk().Open(fiber, copy_path, runtime::OpenMode::kCreate));
  if (absl::Status filled = fill(std::move(copy)); !filled.ok()) {
    disk().Remove(fiber, copy_path).IgnoreError();
    return filled;
  }
  RETURN_IF_ERROR(disk().Rename(fiber, copy_path, path));
  return disk().SyncDirectory(fiber, name_at == 0 ? "" : path.substr(0, name_at - 1));
}

}  // namespace lockstep::encryption
