#include "framework/node/directory/twin_file.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"

namespace lockstep::replica {
namespace {

struct Turn final {
  Turn(Fiber& fiber, fiber::Semaphore& turns) : semaphore(turns) { semaphore.Acquire(fiber); }
  ~Turn() { semaphore.Release(); }
  fiber::Semaphore& semaphore;
};

}  // namespace

std::string WithSum(std::string_view body) {
  return absl::StrFormat("%s sum %016x\n", body, base::Checksum64(body));
}

absl::StatusOr<std::string> BodyOf(std::string_view text) {
  const std::string_view body = text.substr(0, text.rfind(" sum "));
  if (text != WithSum(body)) return absl::DataLossError("damaged");
  return std::string(body);
}

absl::StatusOr<std::string> TwinFile::ReadOne(Fiber& fiber, const std::string& path) const {
  ASSIGN_OR_RETURN(const auto file, disk_.Open(fiber, path, runtime::OpenMode::kReadMedium));
  const auto text = std::make_unique_for_overwrite<char[]>(kTwinFileBytesMax);
  ASSIGN_OR_RETURN(const size_t n, file->Read(fiber, 0, {text.get(), kTwinFileBytesMax}));
  return BodyOf({text.get(), n});
}

absl::StatusOr<std::string> TwinFile::Read(Fiber& fiber) {
  absl::StatusOr<std::string> body = ReadOne(fiber, path_);
  if (absl::IsDataLoss(body.status())) {
    body = ReadOne(fiber, CopyPath());
    if (!body.ok()) {
      return absl::DataLossError(
          absl::StrCat(path_, " is damaged, and there is no whole ", CopyPath(),
                       ": restore one of them from a backup, or replace this member (remove it, "
                       "add another) and keep this directory until the new one is ready"));
    }
  }
  if (body.ok()) body_ = *body;
  return body;
}

// The copy first: whoever sees the file under its name may rely on both.
absl::Status TwinFile::Write(Fiber& fiber, std::string body) {
  const Turn turn(fiber, writing_);
  RETURN_IF_ERROR(WriteOne(fiber, CopyPath(), body));
  RETURN_IF_ERROR(WriteOne(fiber, path_, body));
  body_ = std::move(body);
  return absl::OkStatus();
}

absl::Status TwinFile::WriteOne(Fiber& fiber, const std::string& path, const std::string& body) {
  const std::string temporary = path + ".tmp";
  ASSIGN_OR_RETURN(const bool left_over, disk_.Exists(fiber, temporary));
  if (left_over) RETURN_IF_ERROR(disk_.Remove(fiber, temporary));
  {
    ASSIGN_OR_RETURN(const auto file, disk_.Open(fiber, temporary, runtime::OpenMode::kCreate));
    RETURN_IF_ERROR(file->WriteAndSync(fiber, 0, WithSum(body)));
  }
  RETURN_IF_ERROR(disk_.Rename(fiber, temporary, path));
  return SyncNames(fiber);
}

absl::Status TwinFile::SyncNames(Fiber& fiber) { return disk_.SyncDirectory(fiber, Directory()); }

// A misdirected read of a moment is no damage.
bool TwinFile::Holds(Fiber& fiber, const std::string& path) const {
  for (int attempt = 0; attempt < 2; ++attempt) {
    const absl::StatusOr<std::string> found = ReadOne(fiber, path);
    if (found.ok() && *found == body_) return true;
  }
  return false;
}

absl::StatusOr<int> TwinFile::Mend(Fiber& fiber) {
  const Turn turn(fiber, writing_);
  int mended = 0;
  if (body_.empty()) return mended;
  for (const std::string& path : {CopyPath(), path_}) {
    if (Holds(fiber, path)) continue;
    RETURN_IF_ERROR(WriteOne(fiber, path, body_));
    ++mended;
  }
  return mended;
}

absl::Status TwinFile::Check(Fiber& fiber) {
  RETURN_IF_ERROR(ReadOne(fiber, path_).status());
  const absl::Status copy = ReadOne(fiber, CopyPath()).status();
  // (An older version wrote none.)
  return absl::IsNotFound(copy) ? absl::OkStatus() : copy;
}

}  // namespace lockstep::replica
