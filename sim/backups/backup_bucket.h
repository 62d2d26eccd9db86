// BackupBucket: a simulated backup target with faults, and the oracle for what is done to it.
#ifndef LOCKSTEP_SIM_BACKUPS_BACKUP_BUCKET_H_
#define LOCKSTEP_SIM_BACKUPS_BACKUP_BUCKET_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "framework/backups/target.h"
#include "framework/base/random.h"

namespace lockstep::sim {

// Holds one schedule's files, and outlives crashes of its users. A call takes time, and may fail
// before or after its effect. A stored backup may be corrupt.
//
// The oracle: only an intact backup is marked as verified; a file never gets other content; only
// its writer's cluster deletes it; and a verified backup goes only while `keep` others remain.
struct BackupBucket final {
  struct File final {
    std::string bytes;
    uint64_t owner = 0;
    bool is_corrupt = false;
    std::string sent{};  // `bytes` before any corruption
  };

  // `owner` stands for a cluster. The result borrows the bucket.
  std::unique_ptr<backups::Target> Connect(uint64_t owner);
  size_t CountVerified(uint64_t owner) const;

  base::SequentialRandom random{0};
  size_t keep = 1;
  uint64_t fault_percent = 0;
  std::map<std::string, File> files{};
  uint64_t verified = 0;    // ever
  std::string violation{};  // the first one
  // The causes for which an upload to S3 may fail.
  std::set<std::string> discarded{};  // files that were deleted, or whose upload was aborted
  uint64_t refusals = 0;              // of correct requests
  std::function<bool()> may_be_unreachable = [] { return false; };
  bool has_delays = true;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_BACKUPS_BACKUP_BUCKET_H_
