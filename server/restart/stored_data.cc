#include "server/restart/stored_data.h"

#include <algorithm>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "disk/posix_disk.h"
#include "framework/base/status_macros.h"
#include "framework/health/assessment.h"
#include "framework/log/log_recovery.h"
#include "framework/log/sync_mark.h"
#include "framework/node/directory/identity.h"
#include "framework/node/storage/lost_tail.h"
#include "framework/replica/state_gap.h"
#include "framework/store/real_env.h"
#include "framework/store/rocks_store.h"
#include "server/backups/offloaded.h"

namespace lockstep::server {
namespace {

constexpr int kStoredDataAttempts = 8;
constexpr int kEqualFailures = 3;
constexpr Duration kStoredDataPause = Milliseconds(20);
constexpr size_t kReadOnlyStoreBytes = size_t{64} * 1024;

// Compaction and trimming delete a file only after they have recorded that it is not needed, and
// never use its name again. So an attempt that raced with them does not fail the same way twice.
absl::Status ReadBesideWriter(Fiber& fiber, absl::FunctionRef<absl::Status()> read) {
  absl::Status last;
  for (int attempt = 0, equal = 0; attempt < kStoredDataAttempts; ++attempt) {
    const absl::Status status = read();
    equal = status == std::exchange(last, status) ? equal + 1 : 1;
    if (status.ok() || equal == kEqualFailures) return last;
    fiber.SleepFor(kStoredDataPause);
  }
  return absl::AbortedError(
      absl::StrCat("its files changed while they were read: ", last.message()));
}

int64_t CountOtherVoters(const replica::MemberList& list, NodeId self) {
  return std::ranges::count_if(
      list.members, [&](const replica::Member& one) { return one.id != self && !one.is_learner; });
}

}  // namespace

absl::StatusOr<StoredData> StoredData::Unlock(Fiber& fiber, const ServePlan& plan,
                                              runtime::Offload& offload) {
  StoredData data(plan, offload);
  ASSIGN_OR_RETURN(data.disk_, Offloaded(fiber, offload, [&] {
                     return disk::PosixDisk::OpenBlocking(offload, plan.data_dir, "none");
                   }));
  ASSIGN_OR_RETURN(data.cipher_, encryption::UnlockForReading(fiber, *data.disk_, plan.master_keys,
                                                              plan.config.node.store_name));
  return data;
}

absl::Status StoredData::ReadStore(Fiber& fiber, ShardId shard, const UseStore& use) {
  const std::string path =
      absl::StrCat(replica::ShardPath(shard), "/", plan_.config.node.store_name);
  ASSIGN_OR_RETURN(const bool exists, disk_->Exists(fiber, path));
  if (!exists) return absl::OkStatus();
  store::RocksStoreOptions rocks;
  rocks.env = store::RealEnv();
  rocks.path = absl::StrCat(plan_.data_dir, "/", path);
  rocks.seal.cipher = cipher_.get();
  rocks.cache_bytes = rocks.write_buffer_bytes = kReadOnlyStoreBytes;
  rocks.scattered = true;  // so that it loads the indexes of hardly any table
  rocks.checks_table_sizes = true;
  rocks.offload = &offload_;
  return ReadBesideWriter(fiber, [&] {
    auto opened =
        Offloaded(fiber, offload_, [&] { return store::RocksStore::OpenReadOnly(rocks); });
    if (!opened.ok()) {
      // A start creates a store in an empty directory.
      if (!disk_->Exists(fiber, path + "/CURRENT").value_or(true) &&
          absl::IsNotFound(opened.status()))
        return absl::OkStatus();
      return absl::DataLossError(
          absl::StrCat("its store ", rocks.path,
                       " does not open: ", absl::StripAsciiWhitespace(opened.status().message())));
    }
    absl::Status used = use ? use(**opened) : absl::OkStatus();
    offload_.Run(fiber, runtime::Lane::kGeneral, [&] { opened->reset(); });
    return used;
  });
}

absl::Status StoredData::CheckRowsReachLog(Fiber& fiber, ShardId shard,
                                           machine::OrderedStore& store, GroupId group,
                                           const LogExtent& log) {
  replica::SnapshotStore snapshots(*disk_, replica::ShardPath(shard) + "/snapshots");
  // The log may start with voters that have left since.
  const raft::SnapshotMeta start{log.start.index, log.start.term, {}};
  const absl::Status gap = replica::CheckGapCanBeFilled(
      fiber, {group, plan_.config.self, start, {}}, *store.Group(group), snapshots);
  if (!absl::IsDataLoss(gap)) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(
      "its store is older than its log, as after a copy of its MANIFEST: the rows of group ",
      group.value(), " end before entry ", log.start.index.value(), ", where the log starts"));
}

absl::StatusOr<std::map<GroupId, StoredData::LogExtent>> StoredData::ReadLog(Fiber& fiber,
                                                                             ShardId shard,
                                                                             bool has_peers) {
  const std::string directory = replica::ShardPath(shard);
  ASSIGN_OR_RETURN(const replica::Identity identity,
                   replica::ReadIdentity(fiber, *disk_, directory));
  std::map<GroupId, LogExtent> extents;
  // CheckLogIsPresent says whether there has to be one.
  ASSIGN_OR_RETURN(const bool exists, disk_->Exists(fiber, directory + "/log"));
  if (!exists) return extents;
  const replica::LogIdentity owner{identity.cluster, identity.node, shard};
  // As in ReconcileLogEnd, the outcomes vouch for the end of a log whose sync mark cannot.
  const replica::SyncMark mark = replica::ReadSyncMark(fiber, *disk_, directory + "/log", owner);
  replica::ShardOutcomes outcomes;
  if (mark.is_copy ? has_peers : mark.batch == 0)
    replica::ReadOutcomeJournal(fiber, *disk_, directory, outcomes).IgnoreError();
  RETURN_IF_ERROR(ReadBesideWriter(fiber, [&] {
    const auto log = replica::ExamineLog(fiber, *disk_, directory + "/log", owner, cipher_.get());
    if (!log.ok()) {
      return absl::DataLossError(absl::StrCat("its log ", plan_.data_dir, "/", directory,
                                              "/log does not open: ", log.status().message()));
    }
    for (const auto& [id, group] : log->groups)
      extents[id] = {group.snapshot, group.snapshot.index + group.entries.size()};
    return replica::CheckLogCoversOutcomes(log->groups, outcomes, directory);
  }));
  return extents;
}

bool HasOtherVoterIn(const replica::MemberList& list, NodeId self) {
  return CountOtherVoters(list, self) > 0;
}

int64_t QuotaOf(const ServePlan& plan) {
  const auto flag = plan.shared_settings.find("quota-backend-bytes");
  int64_t bytes = 0;
  const bool is_given =
      flag != plan.shared_settings.end() && absl::SimpleAtoi(flag->second, &bytes);
  return is_given && bytes != 0 ? bytes : plan.usual_quota_bytes;
}

diagnostics::Obstacle QuotaBelowUse(int64_t quota) {
  return {absl::StrCat("its store is larger than the --quota-backend-bytes of its next start, ",
                       health::ShownBytes(quota), ", so it may refuse writes"),
          "Raise the quota in its configuration, or delete data first. In the key-value store, "
          "then compact and defragment (docs/kv.md, \"Make room\").",
          Condition::Severity::kWarning};
}

diagnostics::Obstacle LostData(const absl::Status& loss, const replica::MemberList& list,
                               NodeId self) {
  // A member that has lost entries does not vote, so the others must be a quorum without it.
  const int64_t others = CountOtherVoters(list, self);
  const char* const if_lost =
      others == 0 ? "restore that backup: no other member has the data."
      : others == 1
          ? "add a third voter, and only then restart this member: it fetches its data from the "
            "others."
          : "restart this member while all others are healthy: it fetches its data from them.";
  return {std::string(loss.message()),
          absl::StrCat(
              "Take a backup now, because its next scrub may stop it. Then move the same "
              "file back; a copy lacks what was written since. If it is lost, ",
              if_lost,
              others > 0
                  ? " A partition or slot with fewer than three replicas needs the backup instead."
                  : "")};
}

}  // namespace lockstep::server
