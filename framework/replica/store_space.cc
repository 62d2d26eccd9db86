#include "framework/replica/store_space.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/replica/marks.h"

namespace lockstep::replica {
namespace {

constexpr Duration kPause = Seconds(1);
// Space that a failed attempt has given back is gone with the next one.
constexpr int kRoundsOfPeace = 5;
// What a store writes when it is opened, with room to spare. A disk says how much is free and not
// what a quota leaves, so that it has to be tried.
constexpr size_t kTrialBytes = size_t{4} << 20;
constexpr size_t kTrialChunkBytes = size_t{256} << 10;

absl::Status WriteTrial(Fiber& fiber, runtime::Disk& disk, const std::string& path) {
  ASSIGN_OR_RETURN(const auto file, disk.Open(fiber, path, runtime::OpenMode::kCreate));
  const std::string chunk(kTrialChunkBytes, 'x');
  for (size_t at = 0; at < kTrialBytes; at += chunk.size()) {
    RETURN_IF_ERROR(file->Write(fiber, at, chunk));
  }
  return file->DataSync(fiber);
}

bool HasRoom(Fiber& fiber, runtime::Disk& disk, const std::string& directory) {
  const std::string path = absl::StrCat(directory, "/trial.tmp");
  (void)disk.Remove(fiber, path);  // of an earlier process
  const absl::Status written = WriteTrial(fiber, disk, path);
  (void)disk.Remove(fiber, path);
  return written.ok();
}

}  // namespace

bool LacksSpace(const machine::OrderedStore& store) {
  return absl::IsResourceExhausted(store.health());
}

absl::Status AwaitSpaceForStore(Fiber& fiber, runtime::Environment& environment,
                                machine::OrderedStore& store, const std::string& directory) {
  int rounds_left = 0;  // until it is believed that there is space again
  for (;;) {
    fiber.SleepFor(kPause);
    const bool lacks_space = LacksSpace(store);
    if (lacks_space && rounds_left == 0) {
      marks::Reach(kMarkStoreLacksSpace);
      environment.trace.Emit(runtime::TraceLevel::kWarning, "store.no_space",
                             {{"error", store.health().ToString()},
                              {"advice",
                               "free space or inodes on the disk: nothing is lost, and this node "
                               "goes on by itself"}});
    } else if (!lacks_space && rounds_left == 1) {
      environment.trace.Emit(runtime::TraceLevel::kInfo, "store.has_space", {});
    }
    rounds_left = lacks_space ? kRoundsOfPeace : std::max(rounds_left - 1, 0);
    if (!lacks_space) continue;
    environment.trace.Emit(runtime::TraceLevel::kInfo, "disk.still_full",
                           {{"error", store.health().ToString()}});
    const absl::Status flush = store.StartFlush();
    if (!flush.ok() && LacksSpace(store) && HasRoom(fiber, environment.disk, directory)) {
      return store.health();
    }
  }
}

void WatchReserve(Fiber& fiber, runtime::Environment& environment, uint64_t reserve_bytes) {
  bool was_short = false;
  for (;;) {
    const absl::StatusOr<runtime::Space> space = environment.disk.FreeSpace(fiber);
    const bool is_short = space.ok() ? space->free_bytes < reserve_bytes : was_short;
    if (is_short && !was_short) {
      environment.trace.Emit(runtime::TraceLevel::kWarning, "disk.short",
                             {{"free_bytes", space->free_bytes},
                              {"reserve_bytes", reserve_bytes},
                              {"advice",
                               "make room on the disk: until then this node takes "
                               "nothing that needs more of it"}});
    } else if (!is_short && was_short) {
      environment.trace.Emit(runtime::TraceLevel::kInfo, "disk.enough",
                             {{"free_bytes", space->free_bytes}});
    }
    was_short = is_short;
    fiber.SleepFor(kPause);
  }
}

absl::Status StartFlushIfThereIsSpace(machine::OrderedStore& store) {
  if (LacksSpace(store)) return absl::OkStatus();
  absl::Status status = store.StartFlush();
  return LacksSpace(store) ? absl::OkStatus() : status;
}

}  // namespace lockstep::replica
