// The sync mark: a record outside the segments of how far the log was synced, and of all votes.
//
// Without it, a log whose end is corrupt or missing looks like one whose last write was torn. The
// mark reaches the page cache before a batch is acknowledged, and the disk a little later, so no
// write waits for a second fsync. It may lag behind the log, but is never ahead (decision 128).
#ifndef LOCKSTEP_FRAMEWORK_LOG_SYNC_MARK_H_
#define LOCKSTEP_FRAMEWORK_LOG_SYNC_MARK_H_

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "framework/fiber/sync.h"
#include "framework/log/log_format.h"
#include "framework/raft/types.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

// In the log's directory. One is written while the other is synced.
inline constexpr std::array<const char*, 2> kSyncMarkNames = {"SYNCED.0", "SYNCED.1"};
// LogOptions::mark_sync_delay of nodes and document stores.
inline constexpr Duration kMarkSyncDelay = Milliseconds(250);

struct SyncMark final {
  uint64_t batch = 0;                          // this one and all before it were durable
  std::map<GroupId, raft::HardState> ballots;  // only term and vote, as of that batch
  uint64_t origin = 0;                         // runtime::OriginOf the file to which it was written
  // It was read from another file. A copy of a running log may have a mark that is ahead of it.
  bool is_copy = false;
  // The path of a file that may hold a newer mark, or "". A wrong checksum does not count, because
  // one power loss can tear both the mark and the log.
  std::string unreadable;
};

bool IsSyncMarkName(std::string_view name);
// Nothing if the bytes are torn, corrupt or of another log.
std::optional<SyncMark> DecodeSyncMark(const LogIdentity& identity, std::string_view bytes);
// The newer of the two files. Its batch is 0 if neither can be read.
SyncMark ReadSyncMark(Fiber& fiber, runtime::Disk& disk, const std::string& directory,
                      const LogIdentity& identity);
// Makes the mark of a stopped log durable.
absl::Status FlushSyncMark(Fiber& fiber, runtime::Disk& disk, const std::string& directory);
absl::Status RemoveSyncMark(Fiber& fiber, runtime::Disk& disk, const std::string& directory);

// Owned by the log, which no failure of the mark stops.
class SyncMarkWriter final {
 public:
  SyncMarkWriter(runtime::Environment& environment, const std::string& directory,
                 const LogIdentity& identity);

  // Creates the files if they are missing, and empties copied ones that are ahead of the log. The
  // caller syncs the directory.
  void Open(Fiber& fiber, uint64_t last_batch);
  // Counts from the next Advance on.
  void SetBallot(GroupId group, const raft::HardState& state);
  // REQUIRES: the batch is durable.
  void Advance(uint64_t batch);
  // Syncs each change after `delay`, and rewrites a file that has failed.
  void Run(Fiber& fiber, Duration delay);

 private:
  struct Copy final {
    std::string path;
    std::unique_ptr<runtime::File> file;
    absl::Status status;
    uint64_t origin = 0;
    uint64_t ballots_checksum = 0;  // of those in the file
    bool has_ballots = false;
  };

  absl::Status OpenCopy(Fiber& fiber, Copy& copy);
  absl::Status ResetCopy(Fiber& fiber, Copy& copy);

  runtime::Environment& environment_;
  const std::string directory_;
  const LogIdentity identity_;
  SyncMark mark_;
  std::array<Copy, 2> copies_;
  size_t active_ = 0;
  fiber::Event changed_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_LOG_SYNC_MARK_H_
