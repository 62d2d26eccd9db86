#include "sim/backups/archive_oracle.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/backups/log/archive_reader.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/members/keys.h"
#include "framework/node/backup/placed_backup.h"
#include "framework/node/modules/group_modules.h"
#include "framework/recovery/log_tail.h"
#include "framework/store/memory_store.h"
#include "framework/wire/codec.h"
#include "lockstep/module.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/view_hash.h"

namespace lockstep::sim {
namespace {

// Between a reading of the partitions' clock and the time of its entry.
constexpr Duration kStampTolerance = Milliseconds(20);
constexpr Duration kClaimPause = Milliseconds(700);

absl::StatusOr<uint64_t> HashOfService(Fiber& fiber, const machine::StoreView& view) {
  return HashView(fiber, view, machine::Column::kPrimary);
}

absl::StatusOr<backups::BackupGroups> ReadBase(Fiber& fiber, backups::Target& target,
                                               const backups::Key& key, const std::string& name) {
  ASSIGN_OR_RETURN(auto file, target.Open(fiber, name));
  ASSIGN_OR_RETURN(auto backup, backups::ReadBackup(fiber, std::move(file), name, key));
  RETURN_IF_ERROR(backup.Verify(fiber));
  backups::BackupGroups groups;
  for (const auto& [group, summary] : std::views::zip(backup.manifest().groups, backup.summaries()))
    groups[group.id] = summary;
  return groups;
}

// If the cluster's time has gone back a little, the archive may have an instant after `seen`. That
// instant has passed, although the clock has not reached it again.
WallTime LatestTimeNear(WallTime seen, const BackupBucket& bucket) {
  WallTime latest = seen;
  for (const std::string& file : bucket.files | std::views::keys) {
    const auto name = backups::SegmentFileName::Parse(file);
    if (name && name->until - seen <= backups::kLeaderClockTolerance)
      latest = std::max(latest, name->until);
  }
  return Exempts(latest > seen, {"exemption.archived_by_earlier_clock"}) ? latest : seen;
}

}  // namespace

absl::Status RestoreInMemory(Fiber& fiber, runtime::Environment& environment,
                             const replica::NodeOptions& options, replica::BackupReader& backup,
                             const replica::RecoveryReport& report) {
  replica::ShardStores stores;
  stores.stores.push_back(std::make_unique<store::MemoryStore>());
  return replica::RestoredGroups::Restore(fiber, {environment, options, stores, backup,
                                                  ClusterId(1), backup.manifest().members, report})
      .status();
}

absl::Status RestoreArchiveInMemory(
    Fiber& fiber, runtime::Environment& environment, replica::NodeOptions options,
    backups::Target& target, const backups::Key& key, const backups::RestorePlan& plan,
    absl::FunctionRef<absl::Status(Fiber&, replica::RestoredGroups&)> inspect,
    const replica::RecoveryReport& report) {
  options.backup.finish_restore = inspect;
  return backups::WithArchive(fiber, target, key, plan, [&](replica::BackupReader& backup) {
    return RestoreInMemory(fiber, environment, options, backup, report);
  });
}

void ArchiveOracle::Watch(const std::shared_ptr<backups::Scheduler>& scheduler,
                          replica::NodeOptions& options) {
  AddTask(options, [this, scheduler](Fiber& fiber, const Group& group, runtime::Environment&) {
    Observe(fiber, *scheduler, group.client());
  });
}

absl::StatusOr<ArchiveOracle::State> ArchiveOracle::ReadAnyState(Fiber& fiber,
                                                                 replica::GroupClient& main) {
  const MonoTime deadline = fiber.now() + Seconds(1);
  std::vector<GroupId> groups = {main.group()};
  ASSIGN_OR_RETURN(const auto hosted, main.Hosted(fiber, deadline));
  for (const replica::HostedGroup& one : hosted) groups.push_back(one.group);
  groups.append_range(replica::GroupModules::OfNode(main).node().more_groups);
  const GroupId group = groups[bucket_.random.Below(groups.size())];
  const auto read = [group](Fiber& serving, replica::Replica& replica) -> absl::StatusOr<State> {
    RETURN_IF_ERROR(replica.CheckReadable());
    if (replica.is_dormant()) return absl::UnavailableError("the replica has moved away");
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
  const replica::PlacedBackup* const placed =
      replica::GroupModules::OfNode(main).manager().placed_backup();
  state.is_stamped = placed != nullptr && placed->draw_stamp &&
                     std::ranges::any_of(placed->locate(), [&](const replica::PlacedGroup& one) {
                       return one.hosted.group == group;
                     });
  // A partition's time is certain only if the archive's writer and the oracle share one clock.
  const auto read_time = [](Fiber&, replica::Replica& replica) {
    const bool leads = replica.raft().role() == raft::Role::kLeader;
    return leads ? replica.ReadTime().next_entry : WallTime{INT64_MAX};
  };
  if (state.is_stamped) {
    ASSIGN_OR_RETURN(state.seen, main.Of(placed->catalog).Ask(fiber, deadline, read_time));
  }
  state.is_catalog = placed != nullptr && placed->catalog == group;
  return state;
}

void ArchiveOracle::NotePlacedState(Fiber& fiber, replica::GroupClient& main) {
  const replica::GroupManager& manager = replica::GroupModules::OfNode(main).manager();
  if (manager.placed_backup() == nullptr || first_term_ == std::nullopt) return;
  absl::StatusOr<State> state = ReadAnyState(fiber, main);
  if (!state.ok()) return;
  // This member's clock says nothing about the leader's claims.
  state->seen = WallTime{INT64_MAX};
  placed_states_.push_back(*std::move(state));
}

void ArchiveOracle::Observe(Fiber& fiber, backups::Scheduler& scheduler,
                            replica::GroupClient& main) {
  std::vector<State> states;
  raft::Term term;
  for (fiber.SleepFor(kClaimPause); !is_finished_; fiber.SleepFor(kClaimPause)) {
    const auto state = scheduler.Refresh(main).at(schedule_);
    const std::shared_ptr<backups::Archiver> archiver = state->archiver;
    if (archiver == nullptr) {
      NotePlacedState(fiber, main);
      continue;
    }
    if (std::exchange(term, archiver->term()) != term) states.clear();
    first_term_ = std::min(first_term_.value_or(term), term);
    absl::StatusOr<State> read = ReadAnyState(fiber, main);
    if (!read.ok()) continue;
    if (!read->is_stamped) read->seen = LatestTimeNear(read->seen, bucket_);
    states.push_back(*read);
    hashes_[{read->group, read->applied.index}] = read->hash;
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

absl::Status ArchiveOracle::CheckState(Fiber& fiber, replica::RestoredGroups& groups,
                                       const backups::RestorePlan& plan, const State& state,
                                       bool may_lack_cause, const backups::BackupGroups& base) {
  // Its member's catalog did not list the partition yet.
  if (plan.partitions.contains(state.group) && !state.is_stamped) return absl::OkStatus();
  const std::string what =
      absl::StrCat("group ", state.group.value(), " at its entry ", state.applied.index.value());
  const int64_t time_ns = state.applied.timestamp_ns;
  // A new partition's first entries have no timestamp.
  const bool is_due =
      state.is_stamped
          ? time_ns > 0 && (time_ns < plan.stamp || state.seen < plan.instant + -kStampTolerance)
          : state.seen < plan.instant && time_ns <= plan.instant.ns;
  if (!groups.Has(state.group))
    return is_due ? absl::InternalError(what + " is missing") : absl::OkStatus();
  ASSIGN_OR_RETURN(const raft::SnapshotMeta applied,
                   replica::ReadApplied(fiber, groups.Rows(state.group)));
  const auto& before = plan.point.before;
  const bool is_named = before && before->group == state.group;
  // The backup precedes the point, although a clock that was wrong may have dated its entries
  // later. The service removes a partition's later writes itself.
  const bool is_in_base =
      base.contains(state.group) && applied.index <= base.at(state.group).last_index;
  const bool is_cut_by_time = plan.point.goes_back() && !state.is_stamped && !is_in_base;
  const bool has_new_partition =
      std::ranges::any_of(plan.partitions, [&](GroupId group) { return !base.contains(group); });
  const bool is_beyond = is_named ? applied.index >= before->index
                                  : is_cut_by_time && applied.timestamp_ns > plan.instant.ns;
  if (is_beyond &&
      !Exempts(state.is_catalog && has_new_partition, {"exemption.catalog_after_restore_point"}))
    return absl::InternalError("the restore has entries from after its point");
  // In a partition, a no-op or a configuration repeats the last timestamp, however late it comes.
  const bool lacks_entry =
      state.is_stamped ? applied.timestamp_ns < time_ns : applied.index < state.applied.index;
  if (is_due && !is_named && lacks_entry &&
      !Exempts(may_lack_cause, {"exemption.cause_after_restore_point"}))
    return absl::InternalError(
        absl::StrCat(what, " of term ", state.applied.term.value(), " and ",
                     backups::FormatInstant(WallTime{time_ns}), " was applied by ",
                     backups::FormatInstant(state.seen), ", but the restore ends at entry ",
                     applied.index.value(), " of term ", applied.term.value(), " and ",
                     backups::FormatInstant(WallTime{applied.timestamp_ns})));
  if (applied.index != state.applied.index) return absl::OkStatus();
  ASSIGN_OR_RETURN(const uint64_t hash, HashOfService(fiber, *groups.Rows(state.group).Snapshot()));
  if (hash != state.hash) return absl::InternalError(what + " has other rows than it had");
  marks::Reach({"archive.rows_compared"});
  return absl::OkStatus();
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
  // The claim is not about the very end, which a newer backup or a deposed leader may dispute.
  if (!point.goes_back() && !plan.ok()) return absl::OkStatus();
  RETURN_IF_ERROR(plan.status());
  ASSIGN_OR_RETURN(const auto base, ReadBase(fiber, *target, key_, plan->range.link.backup));
  std::vector<std::string> reports;
  const auto inspect = [&](Fiber& own, replica::RestoredGroups& groups) -> absl::Status {
    // So far, each report names a group that ends early.
    const std::string early = absl::StrJoin(std::exchange(reports, {}), "\n");
    for (const std::vector<State>* const states : {&claim.states, &std::as_const(placed_states_)}) {
      for (const State& state : *states) {
        RETURN_IF_ERROR(CheckState(own, groups, *plan, state,
                                   early.contains(absl::StrCat("group ", state.group.value(), " ")),
                                   base));
      }
    }
    marks::Reach({"archive.claim_restored"});
    if (groups.manifest().timestamp == 0) return absl::OkStatus();
    RETURN_IF_ERROR(claim.options.backup.finish_restore(own, groups));
    for (const std::string& report : reports) {
      // A partition that was created after the point is dropped.
      if (report.contains(" is dropped: ")) continue;
      // A restore cannot tell that a prepare record which has outlasted the history was never
      // acknowledged.
      if (!Exempts(report.contains("may have been acknowledged"),
                   {"exemption.vote_older_than_history"}))
        return absl::InternalError(report);
    }
    marks::Reach({"archive.placed_groups_restored"});
    return absl::OkStatus();
  };
  return RestoreArchiveInMemory(fiber, environment, claim.options, *target, key_, *plan, inspect,
                                [&](const std::string& report) { reports.push_back(report); });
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
       {backups::RestorePoint(), backups::RestorePoint{.time = claim.range.until},
        backups::RestorePoint{.time = claim.range.from + into},
        backups::RestorePoint{.before = {{state.group, state.applied.index + 1}}}}) {
    const absl::Status checked = CheckPoint(fiber, environment, claim, point);
    if (checked.ok()) continue;
    const auto is_unclaimed_damage = [&](const auto& file) {
      const auto name = backups::SegmentFileName::Parse(file.first);
      return file.second.is_corrupt && name && name->until > claim.range.until &&
             std::string(checked.message()).contains(file.first);
    };
    // The entry may be in a segment that is not read back yet, and so is not claimed.
    if (Exempts(point.before && std::ranges::any_of(claim.files, is_unclaimed_damage),
                {"exemption.entry_in_unclaimed_segment"}))
      continue;
    return absl::InternalError(absl::StrCat(
        "the leader called ", backups::FormatInstant(claim.range.from), " to ",
        backups::FormatInstant(claim.range.until), " restorable, but the restore to ",
        point.time ? backups::FormatInstant(*point.time) : (point.before ? "an entry" : "the end"),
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
