// A backup from the data directory of a stopped member. It needs no quorum and no state machine:
// the entries that the member had not flushed go into the backup, and a restore applies them.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_OFFLINE_BACKUP_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_OFFLINE_BACKUP_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/log/log.h"
#include "framework/node/backup/backup_file.h"
#include "framework/node/directory/identity.h"
#include "framework/node/encryption/sealed_disk.h"
#include "framework/node/node_options.h"

namespace lockstep::replica {

// Changes no file. Holds the member's log in memory, as a starting node does. Methods with a Fiber
// suspend.
class StoppedMember final {
 public:
  // Uses `store_name`, `backup.service` and `store_reader.open` of the options. Without a reader it
  // uses `open_store`, which may write. The environment must outlive the result.
  // With `describe_hosted`, it leaves out the placed groups that have no state here.
  // NOT_FOUND: the directory has no member. DATA_LOSS: a log or a state is corrupt or missing.
  // FAILED_PRECONDITION: its state was outvoted, and `replay.accepted` lacks the message's token.
  static absl::StatusOr<std::unique_ptr<StoppedMember>> Open(Fiber& fiber,
                                                             runtime::Environment& environment,
                                                             const NodeOptions& options);

  // Writes every entry of the log, committed or not: a follower learns of a commit only after the
  // leader has acknowledged it to the client.
  absl::Status WriteBackup(Fiber& fiber, const BackupOutput& output);

  const BackupManifest& manifest() const { return manifest_; }
  // Whether no group has, or is about to have, another member.
  bool is_alone() const { return is_alone_; }
  bool has_diverged() const { return has_diverged_; }

 private:
  struct Group final {
    std::string shard_path;
    raft::SnapshotMeta applied;
    // The state is in `rows`, or in a snapshot that was not installed yet, or empty.
    std::unique_ptr<machine::GroupStore> rows;
    bool is_staged = false;
    std::vector<raft::Entry> entries;  // after `applied`
    std::string outcomes;              // the value of kTailOutcomesKey; empty: none are known
  };

  StoppedMember(runtime::Environment& environment, const NodeOptions& options);

  absl::Status OpenShard(Fiber& fiber, const NodeOptions& options, ShardId shard);
  absl::Status OpenGroup(Fiber& fiber, GroupId id, machine::OrderedStore* store, RecoveredGroup log,
                         Group& group);
  absl::Status ReadMembers(Fiber& fiber, const Identity& identity, GroupId id, const Group& group);
  absl::Status VisitStagedRows(Fiber& fiber, GroupId id, const Group& group,
                               const std::function<absl::Status(const BackupChunk&)>& visit);

  SealedDisk disk_;
  runtime::Environment environment_;  // with `disk_`
  BackupManifest manifest_;
  bool is_alone_ = true;
  bool has_diverged_ = false;
  std::vector<std::unique_ptr<machine::OrderedStore>> stores_;
  std::map<GroupId, Group> groups_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_OFFLINE_BACKUP_H_
