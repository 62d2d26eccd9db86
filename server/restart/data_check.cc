#include "server/restart/data_check.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/access/quota.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/parallel.h"
#include "framework/machine/machine_version.h"
#include "framework/node/peers/report_request.h"
#include "framework/node/safety/history_report.h"
#include "framework/replica/apply_failure.h"
#include "server/backups/offloaded.h"
#include "server/restart/host_rehearsal.h"
#include "server/restart/stored_data.h"
#include "server/serve_identity.h"

namespace lockstep::server {
namespace {

constexpr Duration kDataReportTimeout = Seconds(2);
// Rules out a write that was still on its way to the log.
constexpr Duration kLogLagMax = Seconds(2);

class DataCheck final {
 public:
  DataCheck(const ServePlan& plan, const replica::MemberList& list, const GroupMachines& machines,
            RestartVerdict& verdict)
      : plan_(plan), list_(list), machines_(machines), verdict_(verdict) {}

  // A store has the agreed version only after a flush.
  void AskMembers(Fiber& fiber, runtime::Network& peers, ClusterId cluster) {
    fiber::RunInParallel(fiber, "restart.report", list_.members.size(), [&](Fiber& own, size_t i) {
      const replica::Member& member = list_.members[i];
      const bool is_self = member.id == plan_.config.self;
      if (member.peers.empty() || (plan_.forces_new_cluster && !is_self)) return;
      const auto report = replica::DecodeHistoryReport(
          replica::AskForReport(own, peers, member.peers.front(), own.now() + kDataReportTimeout)
              .value_or(""));
      if (!report.ok() || report->cluster.cluster != cluster) return;
      for (const auto& [id, group] : report->groups) {
        NoteAgreed(id, group.machine_version);
        if (is_self) applied_[id] = group.applied;
      }
    });
  }

  void ReadShard(Fiber& fiber, StoredData& data, ShardId shard) {
    absl::Status log = CheckLog(fiber, data, shard);
    if (absl::IsOutOfRange(log)) {
      fiber.SleepFor(kLogLagMax);
      log = CheckLog(fiber, data, shard);
    }
    // After the log, so that a trim in between leaves no gap.
    Note(data.ReadStore(fiber, shard, [&](machine::OrderedStore& store) {
      return CheckStore(fiber, data, shard, store);
    }));
    Note(log);
  }

  void CheckQuota() {
    if (!is_over_quota_) return;
    diagnostics::Obstacle found = QuotaBelowUse(QuotaOf(plan_));
    // Only the key-value store has a usual quota. Other services may not count all their rows.
    if (plan_.usual_quota_bytes > 0) return verdict_.obstacles.push_back(std::move(found));
    verdict_.notes.push_back(std::move(found.cause));
  }

  void CheckMachines() {
    for (const auto& [id, machine] : machines_) {
      const absl::Status fits = replica::CheckMachineSupports(*machine, id, agreed_[id]);
      if (fits.ok()) continue;
      return verdict_.obstacles.push_back(
          {std::string(fits.message()), "A finished upgrade cannot be rolled back."});
    }
  }

 private:
  void NoteAgreed(GroupId group, uint32_t version) {
    agreed_[group] = std::max(agreed_[group], version);
  }

  bool HasPeers() const {
    return !plan_.forces_new_cluster && HasOtherVoterIn(list_, plan_.config.self);
  }

  absl::Status CheckStore(Fiber& fiber, StoredData& data, ShardId shard,
                          machine::OrderedStore& store) {
    for (const auto& [id, machine] : machines_) {
      NoteAgreed(id, machine::ReadMachineVersion(fiber, *store.Group(id)->Snapshot()).value_or(0));
      if (const auto log = extents_.find(id); log != extents_.end() && !HasPeers())
        RETURN_IF_ERROR(data.CheckRowsReachLog(fiber, shard, store, id, log->second));
    }
    is_over_quota_ = is_over_quota_ || IsOverQuota(fiber, *store.Group(plan_.config.node.group));
    std::string table;
    do {
      RETURN_IF_ERROR(store.VerifyNextFile(fiber, &table).status());
    } while (!table.empty());
    return absl::OkStatus();
  }

  // As for a running quota, both the files and the rows must reach it. Recent rows are not seen.
  bool IsOverQuota(Fiber& fiber, machine::GroupStore& group) const {
    const int64_t quota = QuotaOf(plan_);
    if (quota <= 0 || std::cmp_less(group.DiskBytes().value_or(UINT64_MAX), quota)) return false;
    using enum machine::Column;
    int64_t rows = 0;
    for (const machine::Column column : {kPrimary, kHistory, kIndex})
      rows += access::CountRowBytes(fiber, *group.Snapshot(), column, "").value_or(0);
    return rows >= quota;
  }

  // OUT_OF_RANGE: the log is older than the running member's.
  absl::Status CheckLog(Fiber& fiber, StoredData& data, ShardId shard) {
    extents_.clear();
    ASSIGN_OR_RETURN(extents_, data.ReadLog(fiber, shard, HasPeers()));
    for (const auto& [id, extent] : extents_) {
      const raft::Index end = extent.end;
      const auto applied = applied_.find(id);
      if (applied == applied_.end() || applied->second <= end) continue;
      return absl::OutOfRangeError(absl::StrCat(
          "the log that --data-dir ", plan_.data_dir, " leads to is out of date: group ",
          id.value(), " ends at entry ", end.value(), ", and the running member has applied ",
          applied->second.value()));
    }
    return absl::OkStatus();
  }

  void Note(const absl::Status& read) {
    if (absl::IsAborted(read)) {
      verdict_.notes.emplace_back(read.message());
    } else if (absl::IsOutOfRange(read) || absl::IsFailedPrecondition(read)) {
      verdict_.obstacles.push_back({std::string(read.message()), kDirectoryAdvice});
    } else if (!read.ok()) {
      verdict_.obstacles.push_back(LostData(read, list_, plan_.config.self));
    }
  }

  const ServePlan& plan_;
  const replica::MemberList& list_;
  const GroupMachines& machines_;
  RestartVerdict& verdict_;
  bool is_over_quota_ = false;
  std::map<GroupId, uint32_t> agreed_;
  std::map<GroupId, StoredData::LogExtent> extents_;  // of the shard that is being read
  std::map<GroupId, raft::Index> applied_;  // by the running process, before its log was read
};

}  // namespace

void CheckData(Fiber& fiber, runtime::Offload& offload, runtime::Network& peers,
               const ServePlan& plan, const replica::MemberList& list,
               const GroupMachines& machines, RestartVerdict& verdict) {
  DataCheck check(plan, list, machines, verdict);
  const auto identity =
      Offloaded(fiber, offload, [&] { return ReadIdentityBlocking(plan.data_dir); });
  if (identity.ok() && identity->has_value()) check.AskMembers(fiber, peers, (*identity)->cluster);
  absl::StatusOr<StoredData> data = StoredData::Unlock(fiber, plan, offload);
  if (!data.ok())
    verdict.notes.push_back(absl::StrCat("its data was not read: ", data.status().message()));
  for (ShardId shard(0); data.ok() && shard.value() < plan.config.shards; ++shard)
    check.ReadShard(fiber, *data, shard);
  check.CheckQuota();
  check.CheckMachines();
}

}  // namespace lockstep::server
