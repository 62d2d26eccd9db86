// A replica chooses the time of its entries (majority_clock.h, time_jumps.h).
#include <algorithm>
#include <optional>
#include <string>

#include "absl/container/inlined_vector.h"
#include "framework/base/status_macros.h"
#include "framework/members/envelope.h"
#include "framework/replica/majority_clock.h"
#include "framework/replica/replica.h"
#include "framework/replica/time_jumps.h"

namespace lockstep::replica {
namespace {

WallTime TimeOfLastEntry(const raft::Raft& raft) {
  const bool is_compacted = raft.last_index() < raft.first_index();
  return {is_compacted ? raft.snapshot().timestamp_ns
                       : raft.EntryAt(raft.last_index()).timestamp_ns};
}

bool AcceptsClock(const raft::Proposal& proposal) {
  const std::optional<Envelope> envelope = DecodeEnvelope(*proposal.payload);
  return envelope && envelope->kind == EnvelopeKind::kAgree &&
         envelope->command == kAcceptClockCommand;
}

}  // namespace

bool GroupTime::is_ahead() const { return next_entry - clock > kTimeStepMax; }

std::optional<WallTime> Replica::ReadMajorityClock() {
  const WallTime own = environment_.clock.Wall();
  const MonoTime now = environment_.clock.Monotonic();
  const auto& voters = raft_->configuration().voters;
  absl::InlinedVector<WallTime, 7> known;
  for (const ReplicaId voter : voters) {
    const std::optional<WallTime> clock =
        voter == id() ? own : peers_.ClockOf(ids().NodeOf(voter), now);
    if (clock) known.push_back(*clock);
  }
  return majority_clock_->Read(
      {absl::MakeSpan(known), voters.size(), own, TimeOfLastEntry(*raft_), now});
}

GroupTime Replica::ReadTime() {
  const std::optional<WallTime> majority = ReadMajorityClock();
  GroupTime time;
  time.clock = majority ? *majority : environment_.clock.Wall();
  time.next_entry = std::max(time.clock, TimeOfLastEntry(*raft_));
  time.settled = time.clock;
  if (agreed_version() < kGroupTimeVersion) return time;
  TimeJumps jumps = applier_->time_jumps();
  if (majority && time.is_ahead() && jumps.IsUndoneBy(time.clock)) time.next_entry = time.clock;
  jumps.Advance(time.next_entry);
  time.settled = std::min(time.clock, jumps.settled());
  return time;
}

void Replica::SetEntryTimes(std::vector<raft::Proposal>& proposals) {
  GroupTime time = ReadTime();
  if (time.next_entry > time.clock && agreed_version() >= kGroupTimeVersion &&
      std::ranges::any_of(proposals, AcceptsClock)) {
    time.next_entry = time.clock;
  }
  const Duration back = TimeOfLastEntry(*raft_) - time.next_entry;
  for (raft::Proposal& proposal : proposals) {
    proposal.timestamp_ns = time.next_entry.ns;
    proposal.may_go_back = back > Duration(0);
  }
  if (back <= Duration(0)) return;
  environment_.trace.Emit(runtime::TraceLevel::kWarning, "replica.time_set_back",
                          {{"group", options_.group.value()}, {"seconds", back / Seconds(1)}});
}

absl::Status Replica::AcceptClock(Fiber& fiber, MonoTime deadline) {
  if (stamping_ != nullptr || is_dormant()) return absl::OkStatus();
  RETURN_IF_ERROR(EnsureAgreed(fiber, kGroupTimeVersion, deadline));
  return ProposeAgreement(fiber, std::string(kAcceptClockCommand), deadline);
}

}  // namespace lockstep::replica
