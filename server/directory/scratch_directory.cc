#include "server/directory/scratch_directory.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "disk/data_directory.h"
#include "framework/base/check.h"

namespace lockstep::server {
namespace {

constexpr char kScratchPrefix[] = "lockstep-check-";
// A process locks its directory right after it has created it.
constexpr time_t kScratchLockSeconds = 60;
constexpr timespec kScratchLookPause{.tv_sec = 0, .tv_nsec = 20'000'000};
// Other threads may still be adding files.
constexpr int kScratchRemovalsMax = 100;

bool IsAbandonedScratch(const std::filesystem::path& path) {
  struct stat status {};
  if (!path.filename().string().starts_with(kScratchPrefix) || lstat(path.c_str(), &status) != 0 ||
      !S_ISDIR(status.st_mode) || status.st_uid != geteuid() ||
      status.st_mtime + kScratchLockSeconds > std::time(nullptr))
    return false;
  const auto lock = disk::DataDirectory::LockForReadingBlocking(path);
  return lock.ok() && *lock != nullptr;
}

void RemoveAbandonedScratch(const std::filesystem::path& parent) {
  std::error_code error;
  for (std::filesystem::directory_iterator entry(parent, error), end; !error && entry != end;
       entry.increment(error)) {
    std::error_code ignored;
    if (IsAbandonedScratch(entry->path())) std::filesystem::remove_all(entry->path(), ignored);
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<ScratchDirectory>> ScratchDirectory::CreateBlocking() {
  std::error_code error;
  const std::filesystem::path parent = std::filesystem::temp_directory_path(error);
  if (!error) RemoveAbandonedScratch(parent);
  std::unique_ptr<ScratchDirectory> scratch(new ScratchDirectory());
  std::string path = parent / absl::StrCat(kScratchPrefix, "XXXXXX");
  if (error || mkdtemp(path.data()) == nullptr) {
    return absl::FailedPreconditionError(
        absl::StrCat("cannot create a temporary directory: ",
                     (error ? error : std::error_code(errno, std::generic_category())).message(),
                     "; set TMPDIR to a directory with room for the data"));
  }
  scratch->path_ = std::move(path);
  // Not the event loop, which a migration may hold for long.
  scratch->watcher_ = std::thread(&ScratchDirectory::AwaitSignal, scratch.get());
  return scratch;
}

ScratchDirectory::ScratchDirectory() {
  sigemptyset(&signals_);
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
    struct sigaction current {};
    CHECK_EQ(sigaction(number, nullptr, &current), 0);
    if (current.sa_handler == SIG_DFL) sigaddset(&signals_, number);
  }
  CHECK_EQ(pthread_sigmask(SIG_BLOCK, &signals_, &previous_mask_), 0);
}

ScratchDirectory::~ScratchDirectory() {
  is_done_ = true;
  if (watcher_.joinable()) {
    watcher_.join();
    Remove();
  }
  CHECK_EQ(pthread_sigmask(SIG_SETMASK, &previous_mask_, nullptr), 0);
}

void ScratchDirectory::AwaitSignal() const {
  while (!is_done_) {
    const int number = sigtimedwait(&signals_, nullptr, &kScratchLookPause);
    if (number < 0) continue;
    Remove();
    CHECK_EQ(pthread_sigmask(SIG_UNBLOCK, &signals_, nullptr), 0);
    CHECK_EQ(raise(number), 0);
  }
}

void ScratchDirectory::Remove() const {
  std::error_code error;
  for (int left = kScratchRemovalsMax; left > 0; --left) {
    std::filesystem::remove_all(path_, error);
    if (!std::filesystem::exists(path_, error)) return;
  }
}

absl::Status ScratchDirectory::Explain(const absl::Status& status) {
  if (!absl::IsResourceExhausted(status)) return status;
  const std::string cause(status.message());
  return absl::ResourceExhaustedError(
      absl::StrCat(cause.substr(0, cause.find(". ")),
                   "; set TMPDIR to a directory with room for a copy of the data"));
}

}  // namespace lockstep::server
