// A snapshot's transfer, with a failure at the receiver's n-th disk call, and either side against
// a peer that sends wrong frames.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "framework/members/keys.h"
#include "framework/node/snapshots/snapshot_transfer.h"
#include "framework/node/snapshots/snapshot_turns.h"
#include "framework/store/memory_store.h"
#include "framework/wire/codec.h"
#include "sim/failing_disk.h"
#include "sim/sim_node.h"
#include "workloads/components/trials.h"
#include "workloads/replication/failing_store.h"

namespace lockstep::components {
namespace {

class SnapshotsTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = SnapshotsTrial;
    Steps(40, [this] {
      setup_.client.disk().Wipe();
      Ok("a snapshot directory", staged_.Open(fiber_));
      Ok("a sync", disk_.SyncDirectory(fiber_, ""));
      DrawSource();
      (this->*Pick({&Self::Transfer, &Self::AnswerWrongly, &Self::SendWrongly, &Self::FailSource,
                    &Self::TakeTurns}))();
    });
  }

 private:
  using enum absl::StatusCode;
  static constexpr GroupId kGroup{1};

  void DrawSource() {
    meta_.index = raft::Index(9);
    meta_.term = raft::Term(2);
    meta_.configuration.voters = {NodeId(1)};
    rows_[{0, std::string(replica::kAppliedKey)}] = wire::EncodeSnapshotMeta(meta_);
    const auto column = static_cast<uint8_t>(1 + Below(3));
    // Each key is the successor of another.
    const std::string key(Below(8), '\0');
    rows_[{column, key}] = Bytes(Below(30));
    auto change = group_->Begin();
    for (const auto& [place, value] : rows_)
      change->Put(static_cast<machine::Column>(place.first), place.second, value);
    Ok("a commit", group_->Commit(fiber_, std::move(change)));
    view_ = group_->Snapshot();
    options_.chunk_bytes = 1 + Below(60);
    source_.emplace(replica::SnapshotSource::Parts{kGroup, NodeId(1), raft::Term(3), *view_, 1,
                                                   pace_, options_, [] { return true; }, nullptr});
  }

  static void Send(Fiber& fiber, runtime::Stream& stream, const std::vector<wire::Frame>& all) {
    for (const wire::Frame& frame : all) {
      std::string bytes;
      wire::EncodeFrame(frame, &bytes);
      stream.Write(fiber, bytes).IgnoreError();
    }
  }

  absl::Status Take(Fiber& fiber, runtime::Stream& stream) {
    wire::FrameDecoder decoder;
    ASSIGN_OR_RETURN(const auto begin,
                     replica::ReadSnapshotBegin(fiber, stream, decoder, Seconds(1)));
    return replica::ReceiveSnapshot(fiber, begin, stream, decoder, staged_, Seconds(1));
  }

  void Transfer() {
    const uint32_t version = OneIn(4) ? wire::kResumingVersion - 1 : wire::kProtocolVersion;
    for (bool is_done = false; !is_done;) {
      disk_.FailAfter(Between(0, OneIn(5) ? 1000 : 30));
      fiber::Scope receiver(environment_.scheduler);
      receiver.Spawn("trial.receive", [this](Fiber& own) {
        const auto stream = listener_->Accept(own).value();
        if (Take(own, *stream).ok()) Send(own, *stream, {wire::SnapshotResult{true, ""}});
      });
      const absl::Status sent = source_->SendTo(fiber_, *Dial(), version).status();
      if (!disk_.has_failed()) Ok("a transfer to a sound disk", sent);
      is_done = sent.ok();
      if (OneIn(3)) setup_.client.disk().LosePower();
    }
    disk_.FailAfter(sim::FailingDisk::kNever);
    const auto reader = Ok("a staged snapshot", staged_.Read(fiber_, kGroup, meta_.index));
    Ok("its beginning", reader->ReadBegin(fiber_));
    decltype(rows_) received;
    while (const auto chunk = Ok("its rows", reader->ReadChunk(fiber_))) {
      for (const wire::SnapshotRow& row : chunk->rows)
        Expect("a row arrives once", received.insert({{row.column, row.key}, row.value}).second);
    }
    Expect("all rows arrive", received == rows_);
  }

  // A sender that cannot read its state must not get a snapshot staged.
  void FailSource() {
    const uint64_t flaw = Below(4);
    auto change = group_->Begin();
    if (flaw == 0) change->Delete(machine::Column::kSystem, replica::kAppliedKey);
    if (flaw == 1) change->Put(machine::Column::kSystem, replica::kAppliedKey, "garbage");
    replica::SnapshotSource source({kGroup, NodeId(1), raft::Term(3), *change, 1, pace_, options_,
                                    [] { return true; }, nullptr});
    fiber::Scope receiver(environment_.scheduler);
    receiver.Spawn("trial.receive", [this](Fiber& own) {
      Take(own, *listener_->Accept(own).value()).IgnoreError();
    });
    if (flaw >= 2) reads_.good_calls = Between(0, 3);
    Expect("a transfer without its rows fails",
           !source.SendTo(fiber_, *Dial(), wire::kProtocolVersion).ok());
    reads_ = {};
    Sleep();
    Expect("nothing is staged", !staged_.Read(fiber_, kGroup, meta_.index).ok());
  }

  // A newer order takes the place of one that waits for the same group.
  void TakeTurns() {
    replica::SnapshotTurns turns(1);
    std::vector<GroupId> queue;
    std::map<GroupId, uint64_t> newest;
    for (uint64_t number = 1; number <= 6; ++number) {
      const GroupId group(1 + Below(3));
      turns.Add({group, NodeId(2), raft::Term(1), number});
      if (std::exchange(newest[group], number) == 0) queue.push_back(group);
    }
    for (const GroupId group : queue) {
      const auto order = turns.Next(NodeId(2));
      Expect("the orders come in turn", order && order->group == group &&
                                            order->number == newest[group] &&
                                            !turns.Next(NodeId(2)));
      turns.Done(NodeId(2));
    }
    Expect("no order is left", !turns.Next(NodeId(2)));
  }

  void AnswerWrongly() {
    const auto attempt = [this](const std::vector<wire::Frame>& answers, absl::StatusCode code) {
      const auto stream = Dial();
      const auto other = listener_->Accept(fiber_).value();
      Send(fiber_, *other, answers);
      HasCode("a transfer to a wrong receiver",
              source_->SendTo(fiber_, *stream, wire::kProtocolVersion).status(), code);
    };
    const wire::SnapshotResult refusal{false, "no"};
    attempt({}, kDeadlineExceeded);
    attempt({refusal}, kAborted);
    attempt({wire::SnapshotEnd()}, kInvalidArgument);
    attempt({wire::SnapshotResume(), wire::SnapshotEnd()}, kInvalidArgument);
    attempt({wire::SnapshotResume(), refusal}, kAborted);
    attempt({wire::SnapshotResume{source_->chunks() + Below(2), rows_.size() + Below(2), 1}},
            kAborted);
  }

  void SendWrongly() {
    const uint64_t flaw = Below(7);
    Given(Text("flaw ", flaw));
    const wire::SnapshotChunk chunk{flaw == 0 ? 1U : 0U,
                                    {{static_cast<uint8_t>(flaw == 1 ? 4 : 3), "k", "v"}}};
    replica::SnapshotSums sums;
    sums.Add(chunk.rows[0]);
    wire::SnapshotEnd end = sums.end();
    if (flaw == 2) ++end.rows;
    if (flaw == 3) ++end.checksum;
    const wire::SnapshotBegin begin{kGroup, meta_, raft::Term(3), NodeId(1), 1};
    std::vector<wire::Frame> all = {begin, chunk, end};
    if (flaw == 4) all[0] = chunk;
    if (flaw == 5) all[2] = begin;
    const auto stream = Dial();
    Send(fiber_, *stream, all);
    Equal("whether a snapshot is accepted", Take(fiber_, *listener_->Accept(fiber_).value()).ok(),
          flaw == 6);
    Equal("whether it is staged", staged_.Read(fiber_, kGroup, meta_.index).ok(), flaw == 6);
    if (flaw != 6)
      Equal("the chunks left of a wrong snapshot",
            Ok("a resumption", staged_.Resume(fiber_, begin)).chunks, 0);
  }

  replication::Countdown reads_;
  const std::unique_ptr<machine::OrderedStore> store_ =
      WithFailure(std::make_unique<store::MemoryStore>(), reads_);
  const std::unique_ptr<machine::GroupStore> group_ = store_->Group(kGroup);
  std::map<std::pair<uint8_t, std::string>, std::string> rows_;
  raft::SnapshotMeta meta_;
  std::unique_ptr<machine::StoreView> view_;
  replica::SnapshotOptions options_;
  replica::Pace pace_{0};
  std::optional<replica::SnapshotSource> source_;
  sim::FailingDisk disk_{environment_.disk};
  replica::SnapshotStore staged_{disk_, "snapshots"};
  std::unique_ptr<runtime::Listener> listener_ = server_network_.Listen(kAddress).value();
};

}  // namespace

void TrySnapshots(const Setup& setup) { SnapshotsTrial(setup).Run(); }

}  // namespace lockstep::components
