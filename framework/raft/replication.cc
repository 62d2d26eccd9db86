// Replication: appends, acknowledgements and the commit index [Raft 5.3, 5.4.2].
#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "framework/base/check.h"
#include "framework/raft/core.h"
#include "framework/raft/log_slice.h"
#include "framework/raft/marks.h"
#include "framework/raft/mutants.h"
#include "framework/raft/quorum.h"

namespace lockstep::raft {

// ---- follower

void Raft::Core::OnAppendRequest(const Envelope& envelope, AppendRequest& request) {
  auto slice = LogSlice::Make(request.prev_index, request.prev_term, std::move(request.entries),
                              envelope.term);
  if (!slice.has_value()) return;  // not from a leader of ours
  // What is committed here agrees with any later leader [Raft 5.4].
  if (slice->prev_index() < log_.commit()) {
    marks::Reach(kMarkLateAppend);
    slice->DropThrough(log_.commit(), log_.TermAt(log_.commit()));
  }
  const Index last = slice->last_index();
  const bool unchecked = mutant::Enabled(mutant::kM10EmptyAppendUnchecked) && slice->empty();
  if (!unchecked && !log_.Matches(slice->prev_index(), slice->prev_term())) {
    SendAfterPersist(envelope.from, RefuseAppend(request.prev_index, request.prev_term));
    return;
  }
  log_.Append(*std::move(slice));
  // Only up to the end of what was just compared: behind it the log may still hold entries of an
  // old leader.
  log_.CommitTo(std::min({request.commit, last, log_.last_index()}));
  if (!hard_.abstains) {
    Index& offer = std::get<Follower>(role_).commit_offer;
    offer = std::max(offer, std::min(request.commit_offer, last));
  }
  NoteMatched(last);
  if (request.is_commit_notice) return;
  AppendReply reply;
  reply.index = last;
  SendAfterPersist(envelope.from, reply);
}

AppendReply Raft::Core::RefuseAppend(Index prev_index, Term prev_term) const {
  AppendReply reply;
  reply.rejected = true;
  reply.index = prev_index;
  reply.hint_index = log_.LastWithTermAtMost(prev_index, prev_term);
  reply.hint_term = reply.hint_index == Index(0) ? Term(0) : log_.TermAt(reply.hint_index);
  reply.log_lost = hard_.abstains;
  return reply;
}

void Raft::Core::OnHeartbeat(Follower& follower, const Envelope& envelope, Heartbeat& heartbeat) {
  if (hard_.abstains) {
    // The leader may still believe that this log has what it lost, and what is here instead may be
    // something else.
    NoteLeaderEnd(heartbeat.last_index);
    // The leader of an idle group has nothing to append that could be refused.
    const bool is_overrated = hard_.abstains && heartbeat.commit > catch_up_.matched;
    if (is_overrated && heartbeat.commit >= log_.snapshot().index) {
      SendAfterPersist(envelope.from, RefuseAppend(heartbeat.commit, hard_.term));
    }
  } else {
    log_.CommitTo(std::min(heartbeat.commit, log_.last_index()));
  }
  HeartbeatReply reply;
  reply.read = heartbeat.read;
  reply.priority = OwnPriority();
  // It was asked to campaign, and has not applied enough for that. The leader should ask another.
  reply.lags = Lags() || follower.campaign_when_applied;
  if (heartbeat.read != 0) reply.commit_ceiling = CommitCeiling();
  Promise(heartbeat, reply);
  // A follower that quiesces does not reply, and only a reply tells the leader its priority.
  const bool must_reply = std::exchange(vitals_.has_raised_priority, false);
  if (heartbeat.quiesce) {
    if (!must_reply && Quiesce(follower, heartbeat)) return;
    reply.awake = true;
  }
  if (log_.state_lost()) reply.wants_snapshot = log_.snapshot().index;
  // Says only that this term is not over yet, which no write has to confirm.
  SendNow(envelope.from, reply);
}

// ---- follower: after damage to the log

void Raft::Core::NoteLeaderEnd(Index last_index) {
  if (!hard_.abstains || last_index == Index(0)) return;
  if (catch_up_.term != hard_.term) catch_up_ = {hard_.term, Index(0), Index(0)};
  if (catch_up_.target == Index(0)) catch_up_.target = last_index;
  EndAbstaining();
}

void Raft::Core::NoteMatched(Index index) {
  if (!hard_.abstains) return;
  if (catch_up_.term != hard_.term) catch_up_ = {hard_.term, Index(0), Index(0)};
  catch_up_.matched = std::max(catch_up_.matched, index);
  EndAbstaining();
}

void Raft::Core::EndAbstaining() {
  if (catch_up_.target == Index(0) || catch_up_.matched < catch_up_.target) return;
  hard_.abstains = false;
}

// ---- leader: new entries

ProposeRefusal Raft::Core::RefusalToPropose(size_t bytes, bool is_upkeep) const {
  const auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return ProposeRefusal::kNotLeader;
  const bool leaves = IsTransferring(*leader) || log_.state_lost();
  if (leaves) return ProposeRefusal::kTransferring;
  // A single large proposal is let through when nothing else is uncommitted.
  const bool full = leader->uncommitted_bytes + bytes > options_.uncommitted_bytes_max;
  const bool too_much = full && leader->uncommitted_bytes > 0 && !is_upkeep;
  marks::Sometimes(too_much, kMarkTooMuchUncommitted);
  if (too_much) return ProposeRefusal::kTooMuchUncommitted;
  return ProposeRefusal::kNone;
}

bool Raft::Core::Append(std::vector<Proposal> proposals) {
  CHECK(!proposals.empty());
  Wake();
  std::vector<Entry> entries(proposals.size());
  size_t bytes = 0;
  for (size_t i = 0; i < proposals.size(); ++i) {
    CHECK(proposals[i].payload != nullptr);
    entries[i].kind = EntryKind::kCommand;
    entries[i].timestamp_ns = proposals[i].timestamp_ns;
    entries[i].payload = std::move(proposals[i].payload);
    bytes += entries[i].bytes();
  }
  effects_.proposed.refusal =
      RefusalToPropose(bytes, std::ranges::all_of(proposals, &Proposal::is_upkeep));
  if (effects_.proposed.refusal != ProposeRefusal::kNone) return false;
  auto& leader = std::get<Leader>(role_);
  effects_.proposed.first_index = log_.last_index() + 1;
  effects_.proposed.term = hard_.term;
  AppendAsLeader(leader, std::move(entries), proposals.front().may_go_back);
  return true;
}

void Raft::Core::Replicate() {
  if (auto* leader = std::get_if<Leader>(&role_)) SendAppendsToAll(*leader);
}

void Raft::Core::AppendAsLeader(Leader& leader, std::vector<Entry> entries, bool may_go_back) {
  CHECK(!entries.empty());
  Index index = log_.last_index();
  int64_t timestamp_ns = may_go_back ? 0 : log_.last_timestamp_ns();
  for (Entry& entry : entries) {
    ++index;
    timestamp_ns = std::max(timestamp_ns, entry.timestamp_ns);
    entry.term = hard_.term;
    entry.index = index;
    entry.timestamp_ns = timestamp_ns;
    leader.uncommitted_bytes += entry.bytes();
  }
  CHECK(may_go_back || entries.front().timestamp_ns >= log_.last_timestamp_ns())
      << "the group's time goes back";
  log_.AppendOwn(std::move(entries));
}

void Raft::Core::AppendNoop(Leader& leader) {
  AppendAsLeader(leader, std::vector<Entry>(1));
  SendAppendsToAll(leader);
}

// ---- leader: sending

void Raft::Core::SendAppendsToAll(Leader& leader) {
  for (auto& [id, progress] : leader.peers) SendAppends(id, progress);
}

void Raft::Core::SendAppends(NodeId to, Progress& progress) {
  while (!progress.Paused() && progress.next() <= log_.last_index()) SendOneAppend(to, progress);
  // A follower completes its own clients' requests when it applies them, so it is told of a new
  // commit index at once, unless an append is under way whose answer will bring us back here.
  // What it was offered and has acknowledged, it has committed by itself.
  const Index known = std::max(progress.commit_told(), progress.offered());
  if (progress.nothing_in_flight() && known < log_.commit()) SendOneAppend(to, progress);
}

void Raft::Core::SendOneAppend(NodeId to, Progress& progress) {
  CHECK(!progress.Paused());
  const Index prev = progress.next() - 1;
  if (prev < log_.snapshot().index) {
    AskForSnapshot(to, progress);
    return;
  }
  AppendRequest request;
  request.prev_index = prev;
  request.prev_term = log_.TermAt(prev);
  request.commit = log_.commit();
  request.entries = log_.Copy(prev + 1, options_.append_bytes_max);
  request.is_commit_notice = progress.nothing_in_flight() && progress.match() == log_.last_index();
  // Planted bug M472: a probe is not answered either.
  if (mutant::Enabled(mutant::kM472ProbeTakenForCommitNotice))
    request.is_commit_notice = request.entries.empty();
  size_t bytes = 0;
  for (const Entry& entry : request.entries) bytes += entry.bytes();
  request.commit_offer = CommitOfferFor(to, progress, prev + request.entries.size());
  progress.Offered(request.commit_offer);
  progress.Sent(prev + request.entries.size(), bytes, request.commit);
  SendNow(to, std::move(request));
}

void Raft::Core::SendHeartbeats(const Leader& leader, bool quiesce) {
  for (const auto& [id, progress] : leader.peers) SendHeartbeat(leader, id, progress, quiesce);
}

void Raft::Core::SendHeartbeat(const Leader& leader, NodeId to, const Progress& progress,
                               bool quiesce) {
  Heartbeat heartbeat;
  // Not beyond what the follower is known to share: its log may differ behind that.
  heartbeat.commit = std::min(log_.commit(), progress.match());
  if (mutant::Enabled(mutant::kM06CommitBeyondMatch)) heartbeat.commit = log_.commit();
  heartbeat.read = leader.reads.round();
  heartbeat.last_index = log_.last_index();
  // Told before this call, so not after it is sent.
  if (options_.lease_ns > 0) heartbeat.stamp_ns = vitals_.now_ns;
  heartbeat.quiesce = quiesce;
  SendNow(to, heartbeat);
}

void Raft::Core::Unreachable(NodeId peer) {
  auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return;
  const auto found = leader->peers.find(peer);
  if (found == leader->peers.end()) return;
  Wake();
  if (found->second.state() == Progress::State::kReplicate) found->second.BecomeProbe();
}

// ---- leader: answers

void Raft::Core::OnAppendFromOtherLeader(const Envelope& envelope) {
  CHECK(false) << "two leaders in term " << envelope.term << ": also " << envelope.from;
}

void Raft::Core::OnAppendReply(Leader& leader, const Envelope& envelope, AppendReply& reply) {
  const auto found = leader.peers.find(envelope.from);
  if (found == leader.peers.end()) return;  // removed meanwhile
  Progress& progress = found->second;
  progress.set_recently_active(true);
  if (reply.rejected) {
    OnRejected(envelope.from, progress, reply);
    return;
  }
  if (reply.index > log_.last_index()) return;  // not an answer to anything of ours
  const bool news = progress.Accepted(reply.index);
  if (news && AdvanceCommit(leader)) {
    SendAppendsToAll(leader);
    AdvanceReads(leader);
  } else {
    SendAppends(envelope.from, progress);
  }
  if (news) ContinueTransfer(leader, envelope.from);
}

void Raft::Core::OnRejected(NodeId from, Progress& progress, const AppendReply& reply) {
  if (reply.hint_index > reply.index) return;
  marks::Reach(kMarkAppendRefused);
  // [Raft 5.3, end] Skip whole terms: our entries of terms after hint_term cannot be in a log that
  // has hint_term at hint_index.
  Index hint = reply.hint_index;
  if (reply.hint_term > Term(0) && hint >= log_.snapshot().index) {
    hint = log_.LastWithTermAtMost(hint, reply.hint_term);
  }
  CHECK_LE(hint, reply.hint_index);
  const bool again =
      reply.log_lost ? progress.LogLost(reply.index, hint) : progress.Rejected(reply.index, hint);
  if (again) SendAppends(from, progress);
}

void Raft::Core::OnHeartbeatReply(Leader& leader, const Envelope& envelope, HeartbeatReply& reply) {
  const auto found = leader.peers.find(envelope.from);
  if (found == leader.peers.end()) return;
  Progress& progress = found->second;
  progress.set_recently_active(true);
  progress.set_priority(reply.priority);
  progress.set_lags(reply.lags);
  NotePromise(progress, reply);
  // Reads cause many replies per round trip, and a retry for each would defeat flow control.
  const bool may_retry = reply.read == 0 || progress.is_retry_due();
  progress.set_retry_due(false);
  if (may_retry) progress.Alive();
  if (reply.wants_snapshot > Index(0)) OfferSnapshot(envelope.from, progress, reply.wants_snapshot);
  const Index next = progress.next();
  SendAppends(envelope.from, progress);
  // What was sent may be lost. An append behind it all is refused then, which starts a probe.
  const bool unsure =
      progress.match() < log_.last_index() || progress.state() == Progress::State::kProbe;
  if (may_retry && unsure && progress.next() == next && !progress.Paused()) {
    SendOneAppend(envelope.from, progress);
  }
  if (reply.read != 0) progress.NoteCommitCeiling(reply.commit_ceiling);
  leader.reads.Confirm(envelope.from, reply.read);
  AdvanceReads(leader);
}

// ---- leader: commit

bool Raft::Core::AdvanceCommit(Leader& leader) {
  const auto durable_at = [&](NodeId voter) {
    if (voter == options_.self) return writes_.durable();
    const auto peer = leader.peers.find(voter);
    CHECK(peer != leader.peers.end());
    return peer->second.match();
  };
  Index index = CommittedIndex(configuration_, durable_at);
  if (mutant::Enabled(mutant::kM09CommitByOwnLog)) index = writes_.durable();
  const Index before = log_.commit();
  if (index <= before) return false;
  CHECK_LE(index, log_.last_index());
  // [Raft 5.4.2, fig. 8] An entry of an earlier term on a majority can still be replaced; it is
  // committed only together with one of the own term.
  const bool own_term = log_.TermAt(index) == hard_.term;
  marks::Sometimes(!own_term, kMarkOldTermNotCounted);
  if (!own_term && !mutant::Enabled(mutant::kM01CommitOldTermByCount)) return false;
  const size_t committed = log_.BytesBetween(before, index);
  CHECK_GE(leader.uncommitted_bytes, committed);
  leader.uncommitted_bytes -= committed;
  return log_.CommitTo(index);
}

void Raft::Core::AdvanceCommitAndTell(Leader& leader) {
  if (!AdvanceCommit(leader)) return;
  SendAppendsToAll(leader);
  AdvanceReads(leader);
}

}  // namespace lockstep::raft
