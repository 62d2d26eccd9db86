// FollowingGroups: the restored groups of a standby, while it applies entries and serves reads.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_FOLLOWING_GROUPS_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_FOLLOWING_GROUPS_H_

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "framework/fiber/sync.h"
#include "framework/recovery/backup_sequel.h"
#include "framework/recovery/restored_groups.h"

namespace lockstep::replica {

class FollowingGroups final : public SequelSink {
 public:
  struct Promoted final {
    std::vector<GroupSeed> seeds;
    ClusterId cluster;  // from Parts::cluster and the entries at which the groups end
  };
  // As RestoredGroups::Restore, with the sequel after the backup. The outbox is held unless its end
  // is lossless. Suspends.
  static absl::StatusOr<Promoted> Restore(Fiber& fiber, const RestoredGroups::Parts& parts,
                                          const BackupSequel& sequel);

  absl::Status AddGroup(Fiber& fiber, const BackupGroup& group) override;
  absl::Status Apply(Fiber& fiber, BackupChunk chunk) override;
  absl::Status PurgeFiles(Fiber& fiber) override;

  Position PositionOf(GroupId group) const override;
  bool AwaitApplied(Fiber& fiber, GroupId group, raft::Index index, MonoTime deadline) override;
  absl::StatusOr<std::string> Query(Fiber& fiber, GroupId group, std::string_view request,
                                    MonoTime deadline) override;
  std::unique_ptr<machine::StoreView> Snapshot(GroupId group) override;

 private:
  FollowingGroups(RestoredGroups& groups, ArchivedReplay& archived)
      : groups_(groups), archived_(archived) {}

  absl::Status Load(Fiber& fiber);
  absl::Status End(Fiber& fiber, const SequelEnd& end);
  absl::Status ReadPosition(Fiber& fiber, GroupId group);

  RestoredGroups& groups_;
  ArchivedReplay& archived_;
  std::map<GroupId, Position> positions_;
  // Applying loads the state machines anew, and they answer no query meanwhile. It stays set after
  // an error.
  bool is_applying_ = false;
  fiber::WaitQueue applied_;
};

// RestoreBackup for a standby: the directory stays an unfinished restore until the sequel ends.
absl::Status RestoreAndFollow(Fiber& fiber, runtime::Environment& environment,
                              const NodeOptions& options, BackupReader& backup,
                              const BackupSequel& sequel, const RecoveryReport& report);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_FOLLOWING_GROUPS_H_
