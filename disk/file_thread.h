// An operator's file may be on a mount that never answers. Work on such files gets a thread that
// nothing else needs, and that nobody has to wait for.
#ifndef LOCKSTEP_DISK_FILE_THREAD_H_
#define LOCKSTEP_DISK_FILE_THREAD_H_

#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "framework/base/time.h"
#include "framework/runtime/offload.h"

namespace lockstep::disk {

// Runs one piece of work at a time, so a hung file costs one thread however often it is asked for.
// Copies share that limit, and any thread may use them.
class FileThread final {
 public:
  // Run gives up once a FileInUse of the running work is as old as `patience`.
  explicit FileThread(std::optional<Duration> patience = std::nullopt);

  // Returns the Status or StatusOr of `work`, or DEADLINE_EXCEEDED with the name of the file.
  // If Run gives up or is unwound, `work` goes on alone, so it must own all that it uses. Suspends.
  template <typename Work>
  std::invoke_result_t<Work&> Run(Fiber& fiber, runtime::Offload& offload, Work work) const {
    const auto result = std::make_shared<std::invoke_result_t<Work&>>();
    absl::Status ran =
        RunToEnd(fiber, offload, [result, work = std::move(work)]() mutable { *result = work(); });
    if (!ran.ok()) return ran;
    return std::move(*result);
  }

  // For destructors that close a file: leaves `work` to a new thread.
  static void Leave(absl::AnyInvocable<void()> work);

  // Whether work that nobody waits for still runs in this process after `patience`. Blocks.
  static bool IsAnyLeftAfter(Duration patience);

  struct Slot;

 private:
  absl::Status RunToEnd(Fiber& fiber, runtime::Offload& offload,
                        absl::AnyInvocable<void()> work) const;

  std::optional<Duration> patience_;
  std::shared_ptr<Slot> slot_;
};

// Names the file that this thread works on. Outside a FileThread it has no effect.
class FileInUse final {
 public:
  explicit FileInUse(const std::string& path);
  FileInUse(const FileInUse&) = delete;
  FileInUse& operator=(const FileInUse&) = delete;
  ~FileInUse();

 private:
  bool is_outermost_ = false;
};

}  // namespace lockstep::disk

#endif  // LOCKSTEP_DISK_FILE_THREAD_H_
