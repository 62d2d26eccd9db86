// An absent voter with the group's build may have applied an entry and answered a client. A leader
// with another build must not decide that entry. But a voter that has been down for long must not
// stop a deploy either.
//
// A voter applies an entry only if a leader has committed it. That leader is present and was in
// contact with the voter, or it is absent and was in contact with a part of the present majority.
// So the entry is safe if no present voter has had it while in contact with an absent one.
#include <algorithm>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/raft/configuration.h"
#include "framework/raft/quorum.h"
#include "framework/replica/build_check.h"
#include "framework/replica/group_build.h"
#include "framework/replica/replay_check.h"

namespace lockstep::replica {
namespace {

constexpr size_t kStrangerBits = std::numeric_limits<uint16_t>::digits - 1;
constexpr Duration kAwaitedVoterReportPause = Seconds(10);
// A waiting replica looks again within this time.
constexpr Duration kAwaitedVoterShownFor = Seconds(11);
constexpr Duration kDifferenceShownFor = Seconds(60);
constexpr Duration kSuccessorPollPause = Milliseconds(20);
// A replica with another build than the group's reports once a second.
constexpr Duration kSuccessorReportAge = Seconds(2);

bool IsCutOffBefore(const CutOffs& cut_offs, NodeId voter, raft::Index index) {
  const auto found = cut_offs.find(voter);
  return found != cut_offs.end() && found->second < index;
}

}  // namespace

void BuildCheck::OnContact(ReplicaId from) {
  if (!has_begun_as_voter_) has_begun_as_voter_ = Votes(parts_.environment.node);
  // Peers rely on this replica's report of its claims, and a snapshot may replace the log now.
  if (wanted_state_) claims_.Follow(parts_.replica.raft());
  if (past_.strangers != 0) NoteAbsences();
  if (!cut_offs_.empty()) cut_offs_.erase(parts_.replica.ids().NodeOf(from));
}

void BuildCheck::NoteAbsences() {
  if (!is_on()) return;
  const Replica& replica = parts_.replica;
  unsigned strangers = std::exchange(past_.strangers, 0);
  for (const ReplicaId voter : replica.raft().configuration().voters) {
    if ((strangers & 1U) != 0) cut_offs_[replica.ids().NodeOf(voter)] = raft::Index(0);
    strangers >>= 1U;
  }
  CutOffs absent;
  for (const NodeId voter : OtherVoters()) {
    if (CanReach(voter)) continue;
    const auto known = cut_offs_.find(voter);
    absent[voter] = known != cut_offs_.end() ? known->second : replica.raft().last_index();
  }
  cut_offs_ = std::move(absent);
}

MonoTime BuildCheck::NoteLatestReturn() {
  MonoTime latest;
  for (const NodeId voter : OtherVoters()) {
    if (CanReach(voter)) {
      latest = std::max(latest, missed_at_[voter]);
    } else {
      missed_at_[voter] = now();
    }
  }
  return latest;
}

uint16_t BuildCheck::Strangers() const {
  const raft::Raft& core = parts_.replica.raft();
  uint16_t strangers = 0;
  size_t bit = 0;
  for (const ReplicaId voter : core.configuration().voters) {
    if (bit < kStrangerBits &&
        IsCutOffBefore(cut_offs_, parts_.replica.ids().NodeOf(voter), core.applied() + 1)) {
      strangers |= static_cast<uint16_t>(1U << bit);
    }
    ++bit;
  }
  return strangers;
}

bool BuildCheck::MayHaveReceived(NodeId absent, raft::Index index) const {
  if (!IsCutOffBefore(cut_offs_, absent, index)) return true;
  return std::ranges::any_of(OtherVoters(), [&](NodeId voter) {
    const auto peer = peers_.find(voter);
    return CanReach(voter) && peer != peers_.end() && peer->second.last.build != 0 &&
           !IsCutOffBefore(peer->second.last.cut_offs, absent, index);
  });
}

// Such a voter either refuses the command, or computes the outcome again, however long its replay
// takes. A claim takes all of the log from the first held entry on.
bool BuildCheck::MayHaveLostOutcome(const BuildReport& report) const {
  const HeldEntry& first = held_.front();
  // It may need a snapshot first, for earlier entries or because it has lost its state.
  const bool will_apply = report.build == first.group_build && !report.is_held;
  if (!report.unverified.is_refused && !will_apply) return false;
  const raft::Raft& log = parts_.replica.raft();
  const raft::Index last =
      std::min(report.unverified.index, Leads() ? log.last_index() : held_.back().index);
  for (raft::Index at = std::max({first.index, report.applied + 1, log.first_index()}); at <= last;
       ++at) {
    const raft::Entry& entry = log.EntryAt(at);
    if (HasMachineCommand(entry) && report.unverified.Has(at, entry.term)) return true;
  }
  return false;
}

bool BuildCheck::MayHaveApplied(NodeId voter, const HeldEntry& entry, MonoTime since) const {
  const auto found = peers_.find(voter);
  const Peer* const peer = found != peers_.end() ? &found->second : nullptr;
  // It has, even if its state no longer shows that.
  if (peer != nullptr && peer->last.kept_end > entry.index) {
    marks::Reach({"builds.recorded_entry_awaited"});
    return true;
  }
  // Its previous process may have.
  if (peer != nullptr && MayHaveLostOutcome(peer->last)) {
    marks::Reach({"builds.unverified_entry_awaited"});
    return true;
  }
  // It hangs, and its connection has not timed out yet.
  if (CanReach(voter))
    return peer != nullptr && peer->heard_at < since && peer->last.WillApplyWith(entry.group_build);
  // It would compute the same as this replica.
  if (peer != nullptr && peer->last.build == parts_.build && peer->last.applied < entry.index)
    return false;
  return MayHaveReceived(voter, entry.index);
}

// A majority that differs from this leader names its build, and then needs a snapshot for the last
// entries of the previous one. A claim would take the group back, and that would repeat forever.
bool BuildCheck::MustAwaitFetchingMajority(const HeldEntry& entry, MonoTime since) {
  if (!Leads() || now() >= since + fetch_patience_) return false;
  bool is_fetched = false;
  const auto will_apply = [&](ReplicaId voter) -> std::optional<bool> {
    const NodeId node = parts_.replica.ids().NodeOf(voter);
    const auto peer = peers_.find(node);
    if (peer == peers_.end() || !CanReach(node)) return false;
    const BuildReport& report = peer->second.last;
    const bool fetches = report.FetchesStateWith(entry.group_build);
    is_fetched |= fetches;
    return fetches || report.WillApplyWith(entry.group_build);
  };
  const raft::Configuration& configuration = parts_.replica.raft().configuration();
  if (raft::Outcome(configuration, will_apply) != raft::VoteOutcome::kWon || !is_fetched)
    return false;
  marks::Reach({"builds.fetching_majority_awaited"});
  fetch_awaited_at_ = now();
  return true;
}

// A new version is no reason, because its author may have changed an old handler too. Nor is a
// crash here: the absent voter may have got past it, by a skip or with another program.
bool BuildCheck::MayDecideAlone(const HeldEntry& entry) const {
  return entry.group_build == 0 || parts_.is_accepted;
}

bool BuildCheck::MustAwaitAbsentVoter(const HeldEntry& entry, MonoTime since) {
  if (MayDecideAlone(entry)) return false;
  const std::vector<NodeId> voters = OtherVoters();
  const auto awaited = std::ranges::find_if(
      voters, [&](NodeId voter) { return MayHaveApplied(voter, entry, since); });
  if (awaited != voters.end()) ReportAwaitedBuild(*awaited, entry);
  return awaited != voters.end();
}

// Nobody can commit a claim now, and none would be right. Two changes of members follow the entry,
// and the leader that proposed the second had applied the first. This replica may not know it yet.
bool BuildCheck::MustAwaitWithoutLeader(const HeldEntry& entry, MonoTime since) {
  if (MayDecideAlone(entry)) return false;
  if (!MustAwaitAbsentVoter(entry, since)) ReportAwaitedBuild(NodeId(0), entry);
  return true;
}

std::string_view BuildCheck::AdviceOnRunningVoter(NodeId voter, const HeldEntry& entry) const {
  const auto peer = peers_.find(voter);
  if (peer == peers_.end() || !CanReach(voter)) return {};
  const BuildReport& report = peer->second.last;
  if (report.is_held)
    return "That member runs, but is held at an entry. Restart it with its previous program.";
  if (report.has_state) return {};
  return report.fetches_state && report.kept_end <= entry.index
             ? "That member runs, and fetches a peer's state first. Wait for that."
             : "That member runs, but has no state. If it gets none, restart it with its previous "
               "program.";
}

void BuildCheck::ReportAwaitedBuild(NodeId voter, const HeldEntry& entry) {
  // After a rollback, the claim's program is the newer one.
  const bool is_claimed = entry.group_build != entry.named_build;
  ReportAwaitedVoter(
      voter, entry,
      absl::StrCat(is_claimed ? "start that member's program" : "start the previous program",
                   " here. If this program applies all "
                   "commands as that one did, restart each member that runs it with "
                   "--accept-replay ",
                   BuildToken(parts_.build)));
}

void BuildCheck::ReportAwaitedVoter(NodeId voter, const HeldEntry& entry,
                                    std::string_view other_way) {
  marks::Reach({"builds.absent_voter_awaited"});
  const std::string member = voter == NodeId(0) ? "the member that was its last leader"
                                                : absl::StrCat("member ", absl::Hex(voter.value()));
  const std::string problem =
      absl::StrCat("the group waits for ", member, ", which may have applied ", Name(entry),
                   " with another program");
  const std::string way_out = std::string(other_way) + " (docs/operations/replay.md)";
  const std::string running(AdviceOnRunningVoter(voter, entry));
  const std::string otherwise = "If the wait goes on, " + way_out;
  awaited_ = {Condition::Severity::kCritical,
              "member_awaited",
              problem,
              {{running.empty() ? "Start that member, with either program. If it refuses the new "
                                  "one, follow its message."
                                : running},
               {(running.empty() ? "If it is lost, " + way_out : otherwise) + "."}}};
  awaited_at_ = now();
  if (now() < next_awaited_report_) return;
  next_awaited_report_ = now() + kAwaitedVoterReportPause;
  parts_.environment.trace.Emit(runtime::TraceLevel::kError, "replica.awaits_member",
                                {{"group", parts_.replica.group().value()},
                                 {"error", problem},
                                 {"advice", running.empty() ? "start that member, or " + way_out
                                                            : running + " " + otherwise}});
}

void BuildCheck::NoteDifference(const HeldEntry& entry) {
  if (entry.group_build == parts_.build) {
    ++own_differences_;
    return;
  }
  differed_at_ = now();
  difference_ = {
      Condition::Severity::kWarning,
      "build_differs",
      absl::StrCat("this member's program applies ", Name(entry),
                   " differently than the group's, so it fetches a peer's state each time"),
      {{"Start the other members' program here, and put the change under a new version."},
       {"Or, while all members are up, finish the rollout: the change takes effect once a majority "
        "runs it (docs/operations/replay.md)."}}};
}

// Another build may have stored what this program refuses, such as work for a handler that it
// lacks. The exit of a voter might take the quorum. A learner that has given up its state may be
// one by now.
bool BuildCheck::StaysWithoutState(const absl::Status& refusal, const raft::SnapshotMeta& meta) {
  const bool votes = meta.configuration.voters.size() > 1 &&
                     raft::IsVoter(meta.configuration, parts_.replica.id());
  if (!votes && !has_given_up_state_) return false;
  marks::Reach({"builds.refused_state_keeps_vote"});
  refuses_state_ = true;
  difference_ = {Condition::Severity::kCritical,
                 "build_differs",
                 absl::StrCat("this member only votes in group ", parts_.replica.group().value(),
                              ", because ", refusal.message()),
                 {{"On this member, start the program of the members that serve the group."}}};
  return true;
}

absl::Status BuildCheck::CheckTakesState() const {
  const Replica& replica = parts_.replica;
  if (!refuses_state_ || replica.is_dormant() || replica.CheckReadable().ok())
    return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(kRefusesState, replica.group().value(),
                                             "; use another member, and see `lockstep doctor`"));
}

std::optional<Condition> BuildCheck::FindTrouble() const {
  if (awaited_ && !held_.empty() && now() < awaited_at_ + kAwaitedVoterShownFor) return awaited_;
  if (parts_.replica.is_dormant()) return std::nullopt;
  if (refuses_state_) return CheckTakesState().ok() ? std::nullopt : difference_;
  const bool may_repeat =
      group_build_ != parts_.build && now() < differed_at_ + kDifferenceShownFor;
  return may_repeat ? difference_ : std::nullopt;
}

// Otherwise the others would wait for this member until it has started again.
void BuildCheck::AwaitSuccessor(Fiber& fiber, MonoTime deadline) {
  const auto has_successor = [this] {
    return std::ranges::any_of(peers_, [this](const auto& one) {
      const uint64_t build = one.second.last.build;
      return build != 0 && build != parts_.build && HasMajority(build, now() - kSuccessorReportAge);
    });
  };
  while (is_on() && group_build_ == parts_.build && !IsHeld() && now() < deadline &&
         has_successor()) {
    fiber.SleepFor(kSuccessorPollPause);
  }
}

}  // namespace lockstep::replica
