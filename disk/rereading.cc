#include "disk/rereading.h"

#include <sys/stat.h>

#include <map>
#include <memory>
#include <mutex>

#include "disk/file_thread.h"
#include "framework/base/computed_once.h"

namespace lockstep::disk {
namespace {

thread_local bool is_rereading = false;

// Of the process, as its pipes are.
struct DrainedPipes final {
  std::mutex mutex;
  std::map<std::string, std::string> content;
};

DrainedPipes& Drained() {
  // Never destroyed, because an embedded node may still run at exit.
  return *base::ComputedOnce([] { return std::make_unique<DrainedPipes>(); });
}

bool IsPipe(const std::string& path) {
  struct stat found {};
  if (stat(path.c_str(), &found) != 0) return path == "-";
  return !S_ISREG(found.st_mode) && !S_ISDIR(found.st_mode);
}

}  // namespace

Rereading::Rereading() { is_rereading = true; }

Rereading::~Rereading() { is_rereading = false; }

absl::StatusOr<std::string> ReadOrRecallBlocking(
    const std::string& path, absl::FunctionRef<absl::StatusOr<std::string>()> read) {
  if (is_rereading) {
    const std::lock_guard lock(Drained().mutex);
    const auto known = Drained().content.find(path);
    if (known != Drained().content.end()) return known->second;
  }
  const FileInUse in_use(path);
  if (!IsPipe(path)) return read();
  if (is_rereading) return absl::FailedPreconditionError(path + " is no longer a regular file");
  absl::StatusOr<std::string> text = read();
  const std::lock_guard lock(Drained().mutex);
  if (text.ok()) Drained().content.emplace(path, *text);
  return text;
}

}  // namespace lockstep::disk
