// The groups of a backup while they become the first state of a new cluster.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_RESTORED_GROUPS_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_RESTORED_GROUPS_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/node/backup/backup_file.h"
#include "framework/recovery/directory_builder.h"

namespace lockstep::replica {

class ArchivedReplay;

// Receives a sentence for the operator about data that may be missing. Does not suspend.
using RecoveryReport = std::function<void(const std::string&)>;

// Passed to BackupOptions::finish_restore. Methods with a Fiber suspend. Those with a group REQUIRE
// that Has(group).
class RestoredGroups final {
 public:
  struct Parts final {
    runtime::Environment& environment;
    const NodeOptions& options;
    const ShardStores& stores;
    BackupReader& backup;
    ClusterId cluster;
    const MemberList& members;  // of the new cluster
    const RecoveryReport& report;
  };

  // Loads the backup into the stores, runs the service's hook, and hands each group to the new
  // members.
  static absl::StatusOr<std::vector<GroupSeed>> Restore(Fiber& fiber, const Parts& parts);

  const BackupManifest& manifest() const { return manifest_; }
  // The new cluster's id. It is equal on all members, so it can seed new ids and epochs.
  ClusterId cluster() const { return cluster_; }
  // After a planned switch to a standby: the rows have all that the old cluster's clients have
  // seen, so revisions and tokens may go on as they are.
  bool is_lossless() const { return is_lossless_; }
  void Report(const std::string& sentence) const { parts_.report(sentence); }

  bool Has(GroupId group) const { return groups_.contains(group); }
  // Commit changes with CommitWaiting.
  machine::GroupStore& Rows(GroupId group) { return *groups_.at(group).rows; }
  // Every member of the new cluster knows this protocol version.
  uint32_t AgreedVersion(GroupId group) const { return groups_.at(group).seed.agreed_version; }
  // The time of the group's last entry.
  WallTime LastTime(GroupId group) const { return {groups_.at(group).seed.applied.timestamp_ns}; }
  absl::StatusOr<std::string> Query(Fiber& fiber, GroupId group, std::string_view request);
  // Applies a command as the group's next entry, at LastTime, and returns its result.
  absl::StatusOr<std::string> Apply(Fiber& fiber, GroupId group, std::string_view command);
  // Makes these the hosted groups: adds the missing ones, empty, and drops all others. The
  // service's list of groups may be newer or older than the groups that the member had opened.
  absl::Status SetHostedGroups(Fiber& fiber, const std::vector<HostedGroup>& hosted);

 private:
  struct Group final {
    GroupSeed seed;
    std::unique_ptr<machine::GroupStore> rows;
    std::unique_ptr<machine::StateMachine> machine;  // null: this program does not have it
    ReplicaIds ids;
  };

  friend class FollowingGroups;

  explicit RestoredGroups(const Parts& parts) : parts_(parts) {}

  absl::Status Add(Fiber& fiber, const BackupGroup& added);
  absl::Status Load(Fiber& fiber, ArchivedReplay& archived);
  absl::Status AddArchived(Fiber& fiber, ArchivedReplay& archived, BackupChunk chunk);
  absl::StatusOr<std::vector<GroupSeed>> Finish(Fiber& fiber);
  absl::Status ApplyTail(Fiber& fiber, Group& group);
  absl::Status ReplaceMembers(Fiber& fiber, Group& group);

  const Parts parts_;
  // A standby's promotion changes these.
  BackupManifest manifest_ = parts_.backup.manifest();
  ClusterId cluster_ = parts_.cluster;
  MemberList members_ = parts_.members;
  bool holds_outbox_ = parts_.options.backup.holds_outbox;
  bool is_lossless_ = false;
  std::map<GroupId, Group> groups_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_RESTORED_GROUPS_H_
