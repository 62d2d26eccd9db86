#include "sim/backups/archive_oracle.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/backups/log/archive_reader.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/members/keys.h"
#include "framework/node/modules/group_modules.h"
#include "framework/recovery/log_tail.h"
#include "framework/store/memory_store.h"
#include "framework/wire/codec.h"
#include "lockstep/module.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/view_hash.h"

namespace lockstep::sim {
namespace {

constexpr Duration kClaimPause = Milliseconds(700);

absl::StatusOr<uint64_t> HashOfService(Fiber& fiber, const machine::StoreView& view) {
  return HashView(fiber, view, machine::Column::kPrimary);
}

}  // namespace

absl::Status RestoreArchiveInMemory(
    Fiber& fiber, runtime::Environment& environment, replica::NodeOptions options,
    backups::Target& target, const backups::Key& key, const backups::RestorePlan& plan,
    absl::FunctionRef<absl::Status(Fiber&, replica::RestoredGroups&)> inspect) {
  options.backup.finish_restore = inspect;
  replica::ShardStores stores;
  stores.stores.push_back(std::make_unique<store::MemoryStore>());
  const replica::RecoveryReport ignore = [](const std::string&) {};
  return backups::WithArchive(fiber, target, key, plan, [&](replica::BackupReader& backup) {
    return replica::RestoredGroups::Restore(fiber,
                                            {environment, options, stores, backup, ClusterId(1),
                                             backup.manifest().members, ignore})
        .status();
  });
}

void ArchiveOracle::Watch(const std::shared_ptr<backups::Scheduler>& scheduler,
                          replica::NodeOptions& options) {
  AddTask(options, [this, scheduler](Fiber& fiber, const Group& group, runtime::Environment&) {
    Observe(fiber, *scheduler, group.client());
  });
}

absl::Status ArchiveOracle::NoteStates(Fiber& fiber, replica::GroupClient& main,
                                       std::vector<State>& states) {
  const MonoTime deadline = fiber.now() + Seconds(1);
  std::vector<GroupId> groups = {main.group()};
  ASSIGN_OR_RETURN(const auto hosted, main.Hosted(fiber, deadline));
  for (const replica::HostedGroup& one : hosted) groups.push_back(one.group);
  groups.append_range(replica::GroupModules::OfNode(main).node().more_groups);
  const GroupId group = groups[bucket_.random.Below(groups.size())];
  const auto read = [group](Fiber& serving, replica::Replica& replica) -> absl::StatusOr<State> {
    RETURN_IF_ERROR(replica.CheckReadable());
    const auto view = replica.Snapshot();
    State state{group, {}, {}};
    ASSIGN_OR_RETURN(const auto row,
                     view->Get(serving, machine::Column::kSystem, replica::kAppliedKey));
    ASSIGN_OR_RETURN(state.applied, wire::DecodeSnapshotMeta(row.value_or("")));
    ASSIGN_OR_RETURN(state.hash, HashOfService(serving, *view));
    return state;
  };
  ASSIGN_OR_RETURN(State state, main.Of(group).Ask(fiber, deadline, read));
  ASSIGN_OR_RETURN(state.seen, main.Ask(fiber, deadline, [](Fiber&, replica::Replica& replica) {
    return replica.ReadTime().next_entry;
  }));
  states.push_back(std::move(state));
  return absl::OkStatus();
}

void ArchiveOracle::Observe(Fiber& fiber, backups::Scheduler& scheduler,
                            replica::GroupClient& main) {
  std::vector<State> states;
  raft::Term term;
  for (fiber.SleepFor(kClaimPause); !is_finished_; fiber.SleepFor(kClaimPause)) {
    const auto state = scheduler.Refresh(main).at(schedule_);
    const std::shared_ptr<backups::Archiver> archiver = state->archiver;
    if (archiver == nullptr) continue;
    if (std::exchange(term, archiver->term()) != term) states.clear();
    first_term_ = std::min(first_term_.value_or(term), term);
    if (!NoteStates(fiber, main, states).ok()) continue;
    // A deposed leader's report is out of date in every respect.
    const MonoTime deadline = fiber.now() + Seconds(1);
    if (!main.CatchUp(fiber, deadline).ok() ||
        main.Term(fiber, deadline).value_or(raft::Term()) != term)
      continue;
    const std::optional<backups::ArchiveStatus::Range> range = archiver->status().restorable;
    if (!range || is_finished_) continue;
    if (last_ && bucket_.random.Below(++claims_seen_) == 0) drawn_ = std::move(last_);
    last_ = {*range, bucket_.files, states, replica::GroupModules::OfNode(main).node(),
             first_term_ != term};
  }
}

absl::Status ArchiveOracle::CheckPoint(Fiber& fiber, runtime::Environment& environment,
                                       const Claim& claim, const backups::RestorePoint& point) {
  BackupBucket copy{.files = claim.files, .has_delays = false};
  const auto target = copy.Connect(0);
  auto plan = backups::RestorePlan::Make(fiber, *target, key_, "", point);
  // A clock that was set back makes times ambiguous. The backup that was claimed settles that.
  if (absl::IsFailedPrecondition(plan.status()) &&
      Exempts(backups::ArchiveListing::Read(fiber, *target, "")->Timelines().size() > 1,
              {"exemption.archive_ambiguous"}))
    plan = backups::RestorePlan::Make(fiber, *target, key_, claim.range.backup, point);
  // The next entry may not be archived yet, or have the time of the backup's last.
  if (point.before && absl::IsOutOfRange(plan.status())) return absl::OkStatus();
  RETURN_IF_ERROR(plan.status());
  const auto inspect = [&](Fiber& own, replica::RestoredGroups& groups) -> absl::Status {
    for (const State& state : claim.states) {
      const std::string what = absl::StrCat("group ", state.group.value(), " at its entry ",
                                            state.applied.index.value());
      const bool is_due =
          state.seen < plan->instant && state.applied.timestamp_ns <= plan->instant.ns;
      if (!groups.Has(state.group)) {
        if (is_due) return absl::InternalError(what + " is missing");
        continue;
      }
      ASSIGN_OR_RETURN(const raft::SnapshotMeta applied,
                       replica::ReadApplied(own, groups.Rows(state.group)));
      const bool is_named = point.before && point.before->group == state.group;
      if (is_named ? applied.index >= point.before->index : applied.timestamp_ns > plan->instant.ns)
        return absl::InternalError("the restore has entries from after its point");
      if (is_due && !is_named && applied.index < state.applied.index)
        return absl::InternalError(what + " was applied before that instant, and is missing");
      if (applied.index != state.applied.index) continue;
      ASSIGN_OR_RETURN(const uint64_t hash,
                       HashOfService(own, *groups.Rows(state.group).Snapshot()));
      if (hash != state.hash) return absl::InternalError(what + " has other rows than it had");
      marks::Reach({"archive.rows_compared"});
    }
    marks::Reach({"archive.claim_restored"});
    return absl::OkStatus();
  };
  return RestoreArchiveInMemory(fiber, environment, claim.options, *target, key_, *plan, inspect);
}

absl::Status ArchiveOracle::CheckClaim(Fiber& fiber, runtime::Environment& environment,
                                       const Claim& claim) {
  // An earlier leader may delete a backup after its successor has listed it.
  if (Exempts(claim.had_predecessor && !claim.files.contains(claim.range.backup + ".verified"),
              {"exemption.backup_pruned_by_predecessor"}))
    return absl::OkStatus();
  const auto span = static_cast<uint64_t>((claim.range.until - claim.range.from).count());
  const Duration into(static_cast<int64_t>(bucket_.random.Below(span + 1)));
  const State& state = claim.states[claim.states.size() - 1 -
                                    bucket_.random.Below(std::min<size_t>(claim.states.size(), 4))];
  for (const backups::RestorePoint& point :
       {backups::RestorePoint{.time = claim.range.until},
        backups::RestorePoint{.time = claim.range.from + into},
        backups::RestorePoint{.before = {{state.group, state.applied.index + 1}}}}) {
    const absl::Status checked = CheckPoint(fiber, environment, claim, point);
    if (checked.ok()) continue;
    return absl::InternalError(
        absl::StrCat("the leader called ", backups::FormatInstant(claim.range.from), " to ",
                     backups::FormatInstant(claim.range.until), " restorable, but the restore to ",
                     point.time ? backups::FormatInstant(*point.time) : "an entry",
                     " fails: ", checked.message()));
  }
  return absl::OkStatus();
}

void ArchiveOracle::Check(Fiber& fiber, runtime::Environment& environment) {
  is_finished_ = true;
  for (std::optional<Claim>* const claim : {&drawn_, &last_}) {
    if (!*claim || !bucket_.violation.empty()) continue;
    bucket_.violation = std::string(CheckClaim(fiber, environment, **claim).message());
  }
}

}  // namespace lockstep::sim
