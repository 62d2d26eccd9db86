#include "framework/node/snapshots/snapshot_exchange.h"

#include <algorithm>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/replica/divergence_alarm.h"
#include "framework/replica/dormancy.h"
#include "framework/replica/log_feed.h"
#include "framework/replica/term_history.h"

namespace lockstep::replica {
namespace {

// Raises the alarm if the staged snapshot would replace committed entries by others.
absl::Status CheckTermHistory(Fiber& fiber, const SnapshotExchange::Parts& parts, NodeId from,
                              const wire::SnapshotBegin& begin) {
  ASSIGN_OR_RETURN(const auto covered, ReadTermHistory(fiber, parts.staged, begin));
  Replica* const replica = parts.group(begin.group);
  // Install refuses these.
  if (replica == nullptr || replica->is_dormant() || replica->ids().NodeOf(begin.from) != from)
    return absl::OkStatus();
  const raft::Message message{begin.from, replica->id(), begin.term,
                              raft::InstallSnapshot{begin.meta}};
  if (DivergenceAlarm::Of(*replica).Admits(message, covered)) return absl::OkStatus();
  return absl::FailedPreconditionError("the snapshot conflicts with this member's log");
}

}  // namespace

void SnapshotExchange::Send(fiber::Scope& scope, GroupId group, NodeId to) {
  // The stream speaks for the leader of this term, or for nobody.
  const raft::Term term = parts_.group(group)->raft().term();
  // One that is still under way has been given up: the follower got hold of it, and fell behind
  // again. Each would abort the other there, for ever.
  const uint64_t number = ++sending_[{group, to}];
  turns_.Add({group, to, term, number});
  SendNext(scope, to);
}

void SnapshotExchange::SendNext(fiber::Scope& scope, NodeId to) {
  while (const std::optional<SnapshotOrder> order = turns_.Next(to)) {
    scope.Spawn("snapshot.send", [this, &scope, order = *order](Fiber& fiber) {
      SendOne(fiber, order);
      turns_.Done(order.to);
      SendNext(scope, order.to);
    });
  }
}

void SnapshotExchange::SendOne(Fiber& fiber, const SnapshotOrder& order) {
  Replica* const replica = parts_.group(order.group);
  const auto is_wanted = [this, replica, &order] {
    return replica->raft().role() == raft::Role::kLeader && replica->raft().term() == order.term &&
           sending_.at({order.group, order.to}) == order.number;
  };
  if (!is_wanted()) return;
  const FeedQueue queue{std::bind_front(&PeerTransport::QueueEnd, &parts_.transport, order.to),
                        std::bind_front(&PeerTransport::QueueFront, &parts_.transport, order.to)};
  const absl::Status fed = FeedFromLog(fiber, *replica, parts_.log, order.to, is_wanted, queue);
  parts_.environment.trace.Emit(
      runtime::TraceLevel::kInfo, "log.fed",
      {{"group", order.group.value()}, {"to", order.to.value()}, {"status", fed.ToString()}});
  if (fed.ok() || !is_wanted()) return;
  const absl::StatusOr<raft::SnapshotMeta> sent = Stream(fiber, *replica, order, is_wanted);
  parts_.environment.trace.Emit(runtime::TraceLevel::kInfo, "snapshot.sent",
                                {{"group", order.group.value()},
                                 {"to", order.to.value()},
                                 {"status", sent.status().ToString()}});
  // A moment's rest, so that a follower that refuses at once does not keep the leader busy.
  if (!sent.ok()) fiber.SleepFor(Milliseconds(100));
  // (It says nothing about a newer one.)
  if (sending_.at({order.group, order.to}) != order.number) return;
  replica->SnapshotSent(order.to, sent.ok() ? sent->index : raft::Index(0), sent.ok());
}

absl::StatusOr<raft::SnapshotMeta> SnapshotExchange::Stream(
    Fiber& fiber, Replica& replica, const SnapshotOrder& order,
    const std::function<bool()>& is_wanted) {
  const auto view = replica.Snapshot();
  // (0 would be a transfer of one attempt.)
  const uint64_t transfer =
      std::max<uint64_t>(1, parts_.environment.random.Draw("snapshot.transfer"));
  const raft::Index taken = replica.status().applied;
  // (More than there is of this group, if the shard has others: then it is in more of a hurry.)
  const uint64_t whole = parts_.store.DiskBytes();
  parts_.environment.trace.Emit(runtime::TraceLevel::kInfo, "snapshot.begin",
                                {{"group", replica.group().value()},
                                 {"to", order.to.value()},
                                 {"index", taken.value()},
                                 {"log_start", replica.raft().snapshot().index.value()},
                                 {"store_bytes", whole}});
  const auto may_wait = [&replica, taken, whole](uint64_t sent) {
    return replica.SnapshotMayWait(taken, sent, whole);
  };
  SnapshotSource source({replica.group(), replica.id(), order.term, *view, transfer, pace_,
                         options_, is_wanted, may_wait});
  absl::Status failure;
  uint64_t chunks = 0;
  for (int attempt = 0; attempt < options_.attempts_max; ++attempt) {
    const auto dialed = parts_.transport.DialFor(fiber, order.to, wire::Purpose::kSnapshot);
    if (!is_wanted()) return absl::AbortedError("nobody waits for it any more");
    failure = dialed.status();
    if (dialed.ok()) {
      absl::StatusOr<raft::SnapshotMeta> sent =
          source.SendTo(fiber, *dialed->stream, dialed->version);
      if (sent.ok() || absl::IsAborted(sent.status())) return sent;
      failure = sent.status();
    }
    if (source.chunks() > chunks) attempt = 0;
    chunks = source.chunks();
    fiber.SleepFor(options_.retry_pause);
  }
  return failure;
}

absl::Status SnapshotExchange::ReceiveInTurn(Fiber& fiber, const wire::SnapshotBegin& begin,
                                             runtime::Stream& stream, wire::FrameDecoder& decoder) {
  // A stream that is still open here may be one that its sender has given up.
  while (receiving_.contains(begin.group)) {
    receiving_.at(begin.group)->Abort();
    received_.Wait(fiber);
  }
  struct Turn {
    SnapshotExchange& exchange;
    GroupId group;
    ~Turn() {
      exchange.receiving_.erase(group);
      exchange.received_.WakeAll();
    }
  } turn{*this, begin.group};
  receiving_[begin.group] = &stream;
  absl::Status received =
      ReceiveSnapshot(fiber, begin, stream, decoder, parts_.staged, options_.stall_timeout);
  if (base::AreCostlyChecksOn()) {
    CHECK(receiving_.contains(begin.group) && receiving_.at(begin.group) == &stream)
        << "two streams have staged a snapshot of one group at the same time";
  }
  return received;
}

void SnapshotExchange::Receive(Fiber& fiber, const wire::Hello& from, runtime::Stream& stream,
                               wire::FrameDecoder& decoder) {
  absl::StatusOr<wire::SnapshotBegin> begin =
      ReadSnapshotBegin(fiber, stream, decoder, options_.stall_timeout);
  // The staged file would stay for ever, or be removed too early.
  if (const Replica* replica = begin.ok() ? parts_.group(begin->group) : nullptr;
      replica != nullptr && !Dormancy::Of(*replica).accepts_snapshots()) {
    begin = absl::UnavailableError("the group is not placed on this node");
  }
  if (begin.ok()) {
    // (An older program would not see the field.)
    if (from.protocol_version < wire::kResumingVersion) begin->transfer = 0;
    if (absl::Status received = ReceiveInTurn(fiber, *begin, stream, decoder); !received.ok()) {
      begin = std::move(received);
    }
  }
  // The sender tries again, as when a disk refuses.
  if (parts_.environment.fault_points.Fire("snapshot.refused")) {
    begin = absl::UnavailableError("not now");
  }
  absl::Status status = begin.status();
  if (status.ok() && from.protocol_version >= kTermHistoryVersion)
    status = CheckTermHistory(fiber, parts_, from.node, *begin);
  if (status.ok()) status = Install(from.node, *begin);
  parts_.environment.trace.Emit(runtime::TraceLevel::kInfo, "snapshot.received",
                                {{"from", from.node.value()}, {"status", status.ToString()}});
  std::string answer;
  wire::EncodeFrame(wire::SnapshotResult{status.ok(), std::string(status.message())}, &answer);
  stream.SetWriteDeadline(fiber.now() + options_.stall_timeout);
  (void)stream.Write(fiber, answer);
  stream.CloseWrite();
}

absl::Status SnapshotExchange::Install(NodeId from, const wire::SnapshotBegin& begin) {
  Replica* const replica = parts_.group(begin.group);
  if (replica == nullptr || !Dormancy::Of(*replica).accepts_snapshots()) {
    return absl::NotFoundError(absl::StrCat("group ", begin.group.value(), " is not here"));
  }
  if (replica->ids().NodeOf(begin.from) != from) {
    return absl::FailedPreconditionError("the sender's node has another replica of this group");
  }
  replica->Receive(
      raft::Message{begin.from, replica->id(), begin.term, raft::InstallSnapshot{begin.meta}});
  return absl::OkStatus();
}

}  // namespace lockstep::replica
