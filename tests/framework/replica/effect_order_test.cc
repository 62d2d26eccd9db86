// Every order in which a follower can meet a few messages and the steps of its disk, with the real
// core, EffectRunner, log and applier. Whatever leaves the node or is applied must be on the disk.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "framework/base/mutant_on.h"
#include "framework/replica/effect_runner.h"
#include "framework/replica/mutants.h"
#include "framework/store/memory_store.h"
#include "tests/framework/log/log_test_support.h"
#include "tests/framework/replica/text_machine.h"

namespace lockstep::replica {
namespace {

// v: a candidate of the next term asks. a: the leader appends. r: a leader of the next term
// replaces the last entry. c: the leader commits everything. d: the log's writer takes one step.
constexpr std::string_view kOrderSteps = "varcd";

class OrderedFollower final : private MessageSink, private EffectListener, private ApplySink {
 public:
  OrderedFollower() {
    CHECK_OK(bench_.Start());
    bench_.Pump();
    runner_ = std::make_unique<EffectRunner>(
        EffectRunner::Parts{kOwnGroup, raft_, *bench_.log, *this, applier_, *this, nullptr});
    bench_.log->Register(kOwnGroup, *runner_);
    applying_.Spawn("apply", [this](Fiber& fiber) { CHECK_OK(applier_.Run(fiber)); });
  }
  ~OrderedFollower() override { bench_.Kill(); }

  // Returns the first broken promise, or nothing.
  std::string Play(std::string_view steps) {
    for (const char step : steps) {
      Take(step);
      if (std::string broken = Judge(); !broken.empty()) return broken;
    }
    bench_.Pump();
    if (std::string broken = Judge(); !broken.empty()) return broken;
    if (answers_ != requests_) return "a request was never answered";
    return applied_ == raft_.commit() ? "" : "what is committed was never applied";
  }

 private:
  static constexpr GroupId kOwnGroup{4};

  static raft::Options OwnOptions() {
    raft::Options options;
    options.self = NodeId(3);
    return options;
  }
  static raft::InitialState Fresh() {
    raft::InitialState initial;
    initial.configuration = Meta(0, 0).configuration;
    return initial;
  }

  void Take(char step) {
    if (step == 'd') {
      if (bench_.environment.scheduler.ready_count() > 0) bench_.RunOne();
      return;
    }
    const raft::Index last = raft_.last_index();
    const bool is_new_term = step == 'v' || step == 'r' || raft_.term() == raft::Term(0);
    const raft::Term term = raft_.term() + (is_new_term ? 1 : 0);
    raft::MessageBody body = raft::Heartbeat{last};
    if (step == 'v') {
      body = raft::VoteRequest{false, true, last, raft_.TermAt(last), {}, {}};
    } else if (step != 'c') {
      const raft::Index previous = step == 'r' && last > raft_.commit() ? last - 1 : last;
      raft::Entry entry;
      entry.index = previous + 1;
      entry.term = term;
      body = raft::AppendRequest{previous, raft_.TermAt(previous), raft_.commit(), {entry}};
    }
    ++requests_;
    runner_->Run(raft_.Step({NodeId(1), NodeId(3), term, std::move(body)}));
  }

  // What a power loss would leave now.
  RecoveredGroup Durable() {
    std::map<std::string, std::string> files;
    for (const auto& [name, inode] : bench_.disk.durable_names) files[name] = inode->durable;
    LogBench copy;
    copy.disk.SetContents(files);
    CHECK_OK(copy.Open());
    return copy.recovered[kOwnGroup];
  }

  std::string Judge() {
    const raft::Index applied_before = applied_;
    scheduler_.RunReady();
    if (promises_.empty() && applied_ == applied_before) return "";
    const RecoveredGroup durable = Durable();
    const auto has = [&](raft::Index index, raft::Term term) {
      return index.value() <= durable.entries.size() &&
             durable.entries[index.value() - 1].term == term;
    };
    for (const raft::Message& message : std::exchange(promises_, {})) {
      if (durable.hard_state.term < message.term)
        return "an answer left before its term was durable";
      // A later term may have taken back what this one promised.
      if (durable.hard_state.term > message.term) continue;
      const auto* accepted = std::get_if<raft::AppendReply>(&message.body);
      if (accepted == nullptr ? durable.hard_state.vote != message.to
                              : !has(accepted->index, message.term)) {
        return "an answer left before what it says was durable";
      }
    }
    const bool is_logged = applied_ == raft::Index(0) || has(applied_, raft_.TermAt(applied_));
    return is_logged ? "" : "an entry was applied before it was durable";
  }

  void Send(GroupId /*group*/, raft::Message message) override {
    ++answers_;
    if (!std::holds_alternative<raft::HeartbeatReply>(message.body))
      promises_.push_back(std::move(message));
  }
  void OnBatchApplied(raft::Index index, std::vector<AppliedRequest> /*requests*/) override {
    applied_ = index;
  }
  void OnReads(std::vector<raft::ReadReady> /*ready*/,
               std::vector<raft::ReadId> /*failed*/) override {}
  void OnSnapshotWanted(NodeId /*follower*/) override {}
  void OnEvent(const raft::Event& /*event*/) override {}
  void OnSnapshotInstalled(const raft::SnapshotMeta& /*meta*/) override {}
  void OnMembersChanged() override {}
  void OnPublished(raft::Index /*index*/, const std::string& /*event*/) override {}

  LogBench bench_;
  Forbidden no_faults_;
  SnapshotStore snapshots_{bench_.disk, "snapshots"};
  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> group_ = store_.Group(kOwnGroup);
  TextMachine machine_;
  raft::Raft raft_{OwnOptions(), Fresh()};
  Applier applier_{{kOwnGroup, *group_, machine_, snapshots_, *this, no_faults_, nullptr},
                   Fresh().configuration};
  std::unique_ptr<EffectRunner> runner_;
  std::vector<raft::Message> promises_;  // sent, and not yet judged
  raft::Index applied_;
  int requests_ = 0;
  int answers_ = 0;
  fiber::Scheduler scheduler_;
  fiber::Scope applying_{scheduler_};  // last: its fiber uses what is above
};

// The first order of so many steps that breaks a promise, and which; empty if none does.
std::string FirstBrokenOrder(size_t length, const std::string& steps = "") {
  if (steps.size() == length) {
    const std::string broken = OrderedFollower().Play(steps);
    return broken.empty() ? "" : steps + ": " + broken;
  }
  for (const char step : kOrderSteps) {
    if (std::string broken = FirstBrokenOrder(length, steps + step); !broken.empty()) return broken;
  }
  return "";
}

TEST(EffectOrder, EveryOrderOfSixStepsKeepsItsPromises) { EXPECT_EQ(FirstBrokenOrder(6), ""); }

TEST(EffectOrder, PlantedBugsBreakOne) {
  mutant::Plant(mutant::kM16ApplyBeforeSync);
  EXPECT_EQ(FirstBrokenOrder(2), "vv: an answer left before its term was durable");
  mutant::Plant(mutant::kM17HardStateNotPersisted);
  EXPECT_EQ(FirstBrokenOrder(2), "vv: an answer left before its term was durable");
  mutant::Plant(mutant::Id::kNone);
}

}  // namespace
}  // namespace lockstep::replica
