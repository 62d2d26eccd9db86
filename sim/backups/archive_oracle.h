// ArchiveOracle: whatever a leader calls restorable must restore, if all nodes die at that moment.
#ifndef LOCKSTEP_SIM_BACKUPS_ARCHIVE_ORACLE_H_
#define LOCKSTEP_SIM_BACKUPS_ARCHIVE_ORACLE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/backups/log/archiver.h"
#include "framework/backups/log/restore_plan.h"
#include "framework/backups/scheduler.h"
#include "framework/recovery/restored_groups.h"
#include "sim/backups/backup_bucket.h"

namespace lockstep::sim {

// Runs the product's restore on a store in memory, which is then discarded. Suspends.
absl::Status RestoreInMemory(Fiber& fiber, runtime::Environment& environment,
                             const replica::NodeOptions& options, replica::BackupReader& backup,
                             const replica::RecoveryReport& report);
// The same from an archive. It calls `inspect` in place of the service's hook.
absl::Status RestoreArchiveInMemory(
    Fiber& fiber, runtime::Environment& environment, replica::NodeOptions options,
    backups::Target& target, const backups::Key& key, const backups::RestorePlan& plan,
    absl::FunctionRef<absl::Status(Fiber&, replica::RestoredGroups&)> inspect,
    const replica::RecoveryReport& report = [](const std::string&) {});

// The restore itself compares each entry's outcome with the original's. The oracle adds that it
// ends at the right entries, and has the original's rows there. With slots or partitions, the
// service must also find that its groups fit together.
class ArchiveOracle final {
 public:
  // Borrows the bucket, and reports to its `violation`.
  ArchiveOracle(BackupBucket& bucket, std::string schedule, backups::Key key)
      : bucket_(bucket), schedule_(std::move(schedule)), key_(std::move(key)) {}

  // Has the node note its states and claims while it leads.
  void Watch(const std::shared_ptr<backups::Scheduler>& scheduler, replica::NodeOptions& options);
  // Ends the watching, and restores a few of the claims. Suspends.
  void Check(Fiber& fiber, runtime::Environment& environment);

  // Of the service's rows, in the states that it has noted.
  using Hashes = std::map<std::pair<GroupId, raft::Index>, uint64_t>;
  const Hashes& hashes() const { return hashes_; }
  // Those of the leader that made the last claim; null before the first.
  const replica::NodeOptions* last_options() const { return last_ ? &last_->options : nullptr; }

 private:
  struct State final {
    GroupId group;
    WallTime seen;  // the cluster's time after the state was read
    raft::SnapshotMeta applied;
    uint64_t hash = 0;
    bool is_stamped = false;  // its entries' times are timestamps
    bool is_catalog = false;
  };
  struct Claim final {
    backups::ArchiveStatus::Range range;
    std::map<std::string, BackupBucket::File> files;
    std::vector<State> states;  // of the same leader, so their times are comparable
    replica::NodeOptions options;
    bool had_predecessor = false;
  };

  absl::StatusOr<State> ReadAnyState(Fiber& fiber, replica::GroupClient& main);
  void NotePlacedState(Fiber& fiber, replica::GroupClient& main);
  static absl::Status CheckState(Fiber& fiber, replica::RestoredGroups& groups,
                                 const backups::RestorePlan& plan, const State& state,
                                 bool may_lack_cause, const backups::BackupGroups& base);
  void Observe(Fiber& fiber, backups::Scheduler& scheduler, replica::GroupClient& main);
  absl::Status CheckClaim(Fiber& fiber, runtime::Environment& environment, const Claim& claim);
  absl::Status CheckPoint(Fiber& fiber, runtime::Environment& environment, const Claim& claim,
                          const backups::RestorePoint& point);

  BackupBucket& bucket_;
  const std::string schedule_;
  const backups::Key key_;
  std::optional<raft::Term> first_term_;  // in which a leader archived
  // From members that do not lead. The leader may have no replica of these groups.
  std::vector<State> placed_states_;
  Hashes hashes_;
  uint64_t claims_seen_ = 0;
  std::optional<Claim> drawn_;  // each claim is as likely as the others
  std::optional<Claim> last_;
  bool is_finished_ = false;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_BACKUPS_ARCHIVE_ORACLE_H_
