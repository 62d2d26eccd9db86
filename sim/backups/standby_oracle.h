// StandbyOracle: two standby members follow the archive beside any workload. Then the primary
// counts as lost, and they are promoted.
#ifndef LOCKSTEP_SIM_BACKUPS_STANDBY_ORACLE_H_
#define LOCKSTEP_SIM_BACKUPS_STANDBY_ORACLE_H_

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "framework/backups/standby/standby.h"
#include "framework/recovery/restored_groups.h"
#include "sim/backups/archive_oracle.h"
#include "sim/backups/backup_bucket.h"

namespace lockstep::sim {

// Their rows must be the primary's whenever the indexes are equal. After the promotion they must
// be equal to each other, although the members began with different backups.
class StandbyOracle final {
 public:
  // Borrows the first two, and reports to the bucket's `violation`.
  StandbyOracle(BackupBucket& bucket, const ArchiveOracle& archive, backups::Key key)
      : live_(bucket), archive_(archive), key_(std::move(key)) {}

  // The members run in fibers of the scope.
  void Start(fiber::Scope& scope, runtime::Environment& environment);
  // Suspends.
  void Check(Fiber& fiber, runtime::Environment& environment);

 private:
  struct Member final {
    std::optional<backups::Standby> standby;
    std::optional<std::string> promoted;  // describes its cluster id and rows
  };

  void RunMember(Fiber& fiber, runtime::Environment& environment, Member& member);
  absl::Status Restore(Fiber& fiber, runtime::Environment& environment, Member& member,
                       replica::BackupReader& backup, const replica::BackupSequel& sequel);
  [[noreturn]] void CompareRows(Fiber& fiber, replica::Mirror& mirror);
  absl::Status Promote(Fiber& fiber, runtime::Environment& environment);

  BackupBucket& live_;
  const ArchiveOracle& archive_;
  const backups::Key key_;
  // The copy that the members see once the primary counts as lost. The real one stays unfenced, for
  // the run's final checks.
  std::optional<BackupBucket> frozen_;
  std::array<Member, 2> members_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_BACKUPS_STANDBY_ORACLE_H_
