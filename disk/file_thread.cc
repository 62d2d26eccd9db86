#include "disk/file_thread.h"

#include <pthread.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <thread>

#include "absl/cleanup/cleanup.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "disk/errno_status.h"

namespace lockstep::disk {

struct FileThread::Slot final {
  std::mutex mutex;  // guards the rest
  std::condition_variable has_ended;
  uint64_t begun = 0;
  uint64_t ended = 0;
  bool is_left = false;  // nobody waits for the running work
  std::optional<std::string> file;
  std::chrono::steady_clock::time_point file_since;
};

namespace {

using FileSlot = FileThread::Slot;

// A sound file answers within this time, and its fiber then wakes at once. Later it polls, because
// a thread that outlives the node must know nothing of its loop.
constexpr Duration kPromptAnswer = Milliseconds(2);
constexpr Duration kFilePollPauseMax = Milliseconds(50);

thread_local FileSlot* own_file_slot = nullptr;

// It needs no constructor or destructor, because a fork may come at any time, and those threads may
// still run at exit.
constinit std::atomic<int> left_threads{0};

struct FileJob final {
  std::shared_ptr<FileSlot> slot;
  absl::AnyInvocable<void()> work;
};

void* DoFileJob(void* argument) {
  const std::unique_ptr<FileJob> job(static_cast<FileJob*>(argument));
  FileSlot& slot = *job->slot;
  pthread_setname_np(pthread_self(), "files");
  own_file_slot = &slot;
  job->work();
  job->work = nullptr;  // it may own a file, and closing can hang too
  own_file_slot = nullptr;
  const std::lock_guard lock(slot.mutex);
  ++slot.ended;
  if (std::exchange(slot.is_left, false)) --left_threads;
  slot.has_ended.notify_all();
  return nullptr;
}

// Returns the number of the job, or 0 if another one runs. Only a job that begins takes `work`.
absl::StatusOr<uint64_t> BeginFileJob(const std::shared_ptr<FileSlot>& slot,
                                      absl::AnyInvocable<void()>& work) {
  const std::lock_guard lock(slot->mutex);
  if (slot->ended < slot->begun) return 0;
  auto* const job = new FileJob{slot, std::move(work)};
  pthread_t thread{};
  if (const int error = pthread_create(&thread, nullptr, DoFileJob, job); error != 0) {
    work = std::move(std::unique_ptr<FileJob>(job)->work);
    return ErrnoStatus(error, "start", "a thread for files");
  }
  pthread_detach(thread);
  return ++slot->begun;
}

bool AwaitFileJob(FileSlot& slot, uint64_t job, Duration patience) {
  std::unique_lock lock(slot.mutex);
  return slot.ended >= job ||
         slot.has_ended.wait_for(lock, patience, [&] { return slot.ended >= job; });
}

void LeaveFileJob(FileSlot& slot, uint64_t job) {
  const std::lock_guard lock(slot.mutex);
  if (slot.ended >= job) return;
  slot.is_left = true;
  ++left_threads;
}

absl::Status CheckFileAnswers(FileSlot& slot, std::optional<Duration> patience) {
  const std::lock_guard lock(slot.mutex);
  const Duration waited = std::chrono::steady_clock::now() - slot.file_since;
  if (!patience || !slot.file || waited < *patience) return absl::OkStatus();
  return absl::DeadlineExceededError(
      absl::StrCat(*slot.file, " has not answered for ", waited / Seconds(1), " s"));
}

}  // namespace

FileThread::FileThread(std::optional<Duration> patience)
    : patience_(patience), slot_(std::make_shared<Slot>()) {}

absl::Status FileThread::RunToEnd(Fiber& fiber, runtime::Offload& offload,
                                  absl::AnyInvocable<void()> work) const {
  Slot& slot = *slot_;
  uint64_t job = 0;
  const absl::Cleanup leave = [&] { LeaveFileJob(slot, job); };
  for (const MonoTime asked = fiber.now();;) {
    if (job == 0) {
      const absl::StatusOr<uint64_t> begun = BeginFileJob(slot_, work);
      if (!begun.ok()) return begun.status();
      job = *begun;
      if (job != 0)
        offload.Run(fiber, runtime::Lane::kGeneral,
                    [&] { AwaitFileJob(slot, job, kPromptAnswer); });
    }
    if (job != 0 && AwaitFileJob(slot, job, Duration(0))) return absl::OkStatus();
    if (absl::Status answers = CheckFileAnswers(slot, patience_); !answers.ok()) return answers;
    fiber.SleepFor(std::clamp((fiber.now() - asked) / 8, Milliseconds(1), kFilePollPauseMax));
  }
}

void FileThread::Leave(absl::AnyInvocable<void()> work) {
  const auto slot = std::make_shared<Slot>();
  const absl::StatusOr<uint64_t> job = BeginFileJob(slot, work);
  if (!job.ok()) return work();
  LeaveFileJob(*slot, *job);
}

bool FileThread::IsAnyLeftAfter(Duration patience) {
  const auto deadline = std::chrono::steady_clock::now() + patience;
  while (left_threads > 0 && std::chrono::steady_clock::now() < deadline)
    std::this_thread::sleep_for(kPromptAnswer);
  return left_threads > 0;
}

FileInUse::FileInUse(const std::string& path) {
  if (own_file_slot == nullptr) return;
  const std::lock_guard lock(own_file_slot->mutex);
  is_outermost_ = !own_file_slot->file;
  if (!is_outermost_) return;
  own_file_slot->file = path;
  own_file_slot->file_since = std::chrono::steady_clock::now();
}

FileInUse::~FileInUse() {
  if (!is_outermost_) return;
  const std::lock_guard lock(own_file_slot->mutex);
  own_file_slot->file.reset();
}

}  // namespace lockstep::disk
