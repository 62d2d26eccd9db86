#include "sim/backups/standby_oracle.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <ranges>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/backups/standby/promotion.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/members/keys.h"
#include "framework/recovery/following_groups.h"
#include "framework/store/memory_store.h"
#include "framework/wire/codec.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/view_hash.h"

namespace lockstep::sim {
namespace {

constexpr uint64_t kStandbyId = 7;
constexpr Duration kStandbyLookPause = Milliseconds(300);
constexpr Duration kTakeoverTimeMax = Seconds(40);

// Each call goes to the bucket that is current then.
class CurrentBucket final : public backups::Target {
 public:
  explicit CurrentBucket(std::function<BackupBucket&()> current) : current_(std::move(current)) {}

  absl::StatusOr<std::unique_ptr<runtime::ByteSource>> Open(Fiber& fiber,
                                                            const std::string& name) override {
    return current_().Connect(0)->Open(fiber, name);
  }
  absl::StatusOr<std::vector<std::string>> List(Fiber& fiber, const std::string& prefix) override {
    return current_().Connect(0)->List(fiber, prefix);
  }
  absl::StatusOr<std::unique_ptr<backups::Upload>> Create(Fiber&, const std::string&) override {
    return Written();
  }
  absl::Status Remove(Fiber&, const std::string&) override { return Written(); }
  absl::Status AbortUploads(Fiber&, const NameFilter&) override { return Written(); }

 private:
  static absl::Status Written() {
    CHECK(false) << "a standby must only read its primary's target";
    return absl::OkStatus();
  }

  const std::function<BackupBucket&()> current_;
};

}  // namespace

void StandbyOracle::Start(fiber::Scope& scope, runtime::Environment& environment) {
  for (Member& member : members_) {
    const Duration delay = Milliseconds(static_cast<int64_t>(live_.random.Below(8000)));
    scope.Spawn("standby.member", [this, &environment, &member, delay](Fiber& fiber) {
      if (&member != &members_.front()) fiber.SleepFor(delay);
      while (archive_.last_options() == nullptr) fiber.SleepFor(kStandbyLookPause);
      RunMember(fiber, environment, member);
    });
  }
}

void StandbyOracle::RunMember(Fiber& fiber, runtime::Environment& environment, Member& member) {
  member.standby.emplace(backups::Standby::Parts{
      .scheduler = environment.scheduler,
      .clock = environment.clock,
      .trace = environment.trace,
      .id = kStandbyId,
      .key = key_,
      .open_target =
          [this](Fiber&) {
            return std::make_unique<CurrentBucket>(
                [this]() -> BackupBucket& { return frozen_ ? *frozen_ : live_; });
          },
      .restore =
          [&](Fiber& own, replica::BackupReader& backup, const replica::BackupSequel& sequel) {
            return Restore(own, environment, member, backup, sequel);
          },
      .store_followed = [](Fiber&, uint64_t) { return absl::OkStatus(); },
      .serve_reads = std::bind_front(&StandbyOracle::CompareRows, this)});
  member.standby->Run(fiber);
}

absl::Status StandbyOracle::Restore(Fiber& fiber, runtime::Environment& environment, Member& member,
                                    replica::BackupReader& backup,
                                    const replica::BackupSequel& sequel) {
  const replica::NodeOptions options = *archive_.last_options();
  replica::ShardStores stores;
  stores.stores.push_back(std::make_unique<store::MemoryStore>());
  replica::MemberList members;
  members.members.emplace_back().id = NodeId(1);
  const replica::RecoveryReport report = [](const std::string&) {};
  replica::NodeOptions hashing = options;
  std::string rows;
  hashing.backup.finish_restore = [&](Fiber& own, replica::RestoredGroups& groups) -> absl::Status {
    if (options.backup.finish_restore) RETURN_IF_ERROR(options.backup.finish_restore(own, groups));
    std::vector<replica::BackupGroup> all = groups.manifest().groups;
    std::ranges::sort(all, {}, &replica::BackupGroup::id);
    for (const replica::BackupGroup& group : all) {
      if (!groups.Has(group.id)) continue;
      ASSIGN_OR_RETURN(const uint64_t hash, HashView(own, *groups.Rows(group.id).Snapshot()));
      absl::StrAppend(&rows, ", group ", group.id.value(), " with hash ", hash);
    }
    return absl::OkStatus();
  };
  ASSIGN_OR_RETURN(
      const replica::FollowingGroups::Promoted promoted,
      replica::FollowingGroups::Restore(
          fiber, {environment, hashing, stores, backup, ClusterId(1), members, report}, sequel));
  member.promoted = absl::StrCat("cluster ", promoted.cluster.value(), rows);
  return absl::OkStatus();
}

void StandbyOracle::CompareRows(Fiber& fiber, replica::Mirror& mirror) {
  for (std::map<GroupId, raft::Index> compared;; fiber.SleepFor(kStandbyLookPause)) {
    // A copy, because hashing may suspend.
    for (const auto& [place, hash] : ArchiveOracle::Hashes(archive_.hashes())) {
      const auto& [group, index] = place;
      if (mirror.PositionOf(group).applied != index || compared[group] == index) continue;
      const auto view = mirror.Snapshot(group);
      // It may be in the middle of the next chunk.
      const auto row = view->Get(fiber, machine::Column::kSystem, replica::kAppliedKey);
      if (wire::DecodeSnapshotMeta(row->value())->index != index) continue;
      compared[group] = index;
      marks::Reach({"standby.rows_compared"});
      if (HashView(fiber, *view, machine::Column::kPrimary).value() == hash) continue;
      live_.violation = absl::StrCat("a standby has other rows than the primary at entry ",
                                     index.value(), " of group ", group.value());
    }
  }
}

absl::Status StandbyOracle::Promote(Fiber& fiber, runtime::Environment& environment) {
  const auto has_begun = [](const Member& one) {
    return one.standby && one.standby->status().history != 0;
  };
  if (!std::ranges::all_of(members_, has_begun)) return absl::OkStatus();
  frozen_.emplace(BackupBucket{.files = live_.files, .has_delays = false});
  const auto target = frozen_->Connect(0);
  backups::Switch handover(*target, key_, environment.random,
                           members_.front().standby->status().history);
  const absl::StatusOr<backups::SwitchId> id = handover.Request(fiber, kStandbyId);
  // ArchiveOracle judges which ends must be restorable.
  if (!id.ok()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const backups::Cut cut, handover.ReadEnd(fiber));
  RETURN_IF_ERROR(handover.Promote(fiber, *id, cut).status());
  const auto is_promoted = [](const Member& one) { return one.promoted.has_value(); };
  const MonoTime deadline = fiber.now() + kTakeoverTimeMax;
  while (!std::ranges::all_of(members_, is_promoted) && fiber.now() < deadline)
    fiber.SleepFor(kStandbyLookPause);
  for (const Member& member : members_) {
    if (member.promoted) continue;
    const std::string problem(member.standby->status().problem.message());
    // The primary may have deleted the older backups before a segment has caught up with the
    // newest.
    if (Exempts(problem.contains("after the promotion's cut"), {"exemption.backup_after_cut"}))
      return absl::OkStatus();
    return absl::InternalError("a standby does not take over: " + problem);
  }
  marks::Reach({"standby.promoted"});
  if (members_.front().promoted == members_.back().promoted) return absl::OkStatus();
  return absl::InternalError(
      absl::StrCat("the promoted members differ: ", *members_.front().promoted, "; and ",
                   *members_.back().promoted));
}

void StandbyOracle::Check(Fiber& fiber, runtime::Environment& environment) {
  const absl::Status checked = Promote(fiber, environment);
  if (live_.violation.empty()) live_.violation = std::string(checked.message());
}

}  // namespace lockstep::sim
