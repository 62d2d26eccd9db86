// A row that is corrupted in memory gets valid checksums, and snapshots copy it. A replica that
// meets one continues as with a lost state. It deletes nothing, because a bug fails on all replicas
// alike: only the snapshot of a peer that could apply the entry replaces its rows. A replica that
// cannot repeat what the others have applied does the same.
#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "framework/replica/divergence_alarm.h"
#include "framework/replica/malformed_row.h"

namespace lockstep::replica {
namespace {

// A lagging peer may have the only good state and need the entries, so the log keeps them. But a
// replica without a state leads only if its log has no configuration, and asks for a snapshot only
// if its log starts after index 0.
raft::SnapshotMeta EarliestLogStart(const raft::Raft& core) {
  for (raft::Index index = core.applied(); index > core.snapshot().index; --index) {
    const raft::Entry& entry = core.EntryAt(index);
    if (entry.kind == raft::EntryKind::kConfiguration || index == raft::Index(1))
      return {index, entry.term, core.configuration(), entry.timestamp_ns};
  }
  return core.snapshot();
}

void ReportGivenUpState(runtime::Trace& trace, GroupId group, const absl::Status& failure) {
  if (!IsMalformedRow(failure)) {
    return trace.Emit(
        runtime::TraceLevel::kWarning, "replica.state_given_up",
        {{"group", group.value()},
         {"cause", failure.message()},
         {"advice",
          "this member keeps its rows until a peer sends its state; if no member serves the group, "
          "restart this one with the previous program (docs/operations/replay.md)"}});
  }
  trace.Emit(
      runtime::TraceLevel::kError, "replica.state_malformed",
      {{"group", group.value()},
       {"cause", failure.ToString()},
       {"advice",
        "this member fetches the state of one that can apply the entry; if none can, run lockstep "
        "doctor (docs/operations/storage.md, \"Malformed rows\")"}});
}

}  // namespace

bool DivergenceAlarm::GiveUpState(const absl::Status& failure) {
  if (!NeedsOtherState(failure)) return false;
  raft::Raft& core = replica_.Core();
  // A snapshot is on its way to the applier.
  if (core.applied() < core.snapshot().index) return true;
  const auto is_self = [this](ReplicaId voter) { return voter == replica_.id(); };
  // If another member leads, the voters that this replica has applied are out of date.
  const bool has_other_leader = core.leader() != NodeId(0) && !is_self(core.leader());
  const bool is_sole_voter =
      !has_other_leader && std::ranges::all_of(core.configuration().voters, is_self);
  // An empty state has no row to blame, and a sole voter has nobody to ask.
  if (core.applied() == raft::Index(0) || is_sole_voter) return false;
  ReportGivenUpState(replica_.environment_.trace, replica_.group(), failure);
  malformed_rows_ =
      MalformedRows{std::string(failure.message()), NodeId(), IsMalformedRow(failure)};
  // The only member with a state may wait for this one, at an entry below the commit index.
  snapshot_index_min_ = builds_.wanted_state().value_or(core.commit());
  raft::Effects effects = core.role() == raft::Role::kFollower ? core.Wake() : core.Withdraw();
  effects.committed.clear();
  core.ForgetState(EarliestLogStart(core));
  if (replica_.observer_ != nullptr) replica_.observer_->OnDiscarded(replica_.group(), core);
  replica_.Step(std::move(effects));
  return true;
}

bool DivergenceAlarm::TakesSnapshot(const raft::Message& message, raft::Index index) {
  if (index < snapshot_index_min_ && replica_.raft().state_lost()) return false;
  if (message.term >= replica_.raft().term())
    snapshot_sender_ = replica_.ids().NodeOf(message.from);
  return true;
}

void DivergenceAlarm::NoteFollowerState(const raft::Message& message) {
  const auto* const reply = std::get_if<raft::HeartbeatReply>(&message.body);
  if (reply == nullptr) return;
  if (reply->wants_snapshot > raft::Index(0)) {
    stateless_followers_.insert(message.from);
  } else {
    stateless_followers_.erase(message.from);
  }
}

void DivergenceAlarm::OnSnapshotRejected(const absl::Status& cause) {
  malformed_rows_ = MalformedRows{std::string(cause.message()), snapshot_sender_};
}

}  // namespace lockstep::replica
