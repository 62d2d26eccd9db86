#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/kv/partitions/partition_rig.h"

namespace lockstep::ranges {
namespace {

using internal::Result;
using internal::TransferState;
using internal::TransferStep;

// The keys from "g" to "m" go from the source, which has "b" to "m", to the target.
class TwoPartitions final {
 public:
  TwoPartitions(Fiber& fiber, Span target_range)
      : source(fiber, {"b", "m"}), target(fiber, std::move(target_range)) {}

  // Both take their stamps from one clock.
  Result Apply(PartitionRig& rig, const internal::Command& command) {
    rig.Pass(Nanoseconds(now() - rig.now()));
    return rig.Apply(command.SerializeAsString());
  }
  Stamp now() const { return std::max(source.now(), target.now()); }

  internal::Command Putting(const std::string& key, const std::vector<std::string>& anchors = {}) {
    internal::Command command;
    internal::Part& part = *command.mutable_part();
    part.set_id(MakeId(now(), ++ids_));
    part.set_sent_once(true);
    part.add_writes()->set_key(key);
    part.mutable_anchors()->Add(anchors.begin(), anchors.end());
    if (!anchors.empty()) part.set_anchor(key);
    return command;
  }
  Result::Code Put(PartitionRig& rig, const std::string& key) {
    return Apply(rig, Putting(key)).code();
  }
  Result::Code Settle(PartitionRig& rig, const internal::Command& part, const std::string& key) {
    internal::Command command;
    command.mutable_settle()->set_id(part.part().id());
    command.mutable_settle()->set_key(key);
    return Apply(rig, command).code();
  }

  TransferState::Phase Step(PartitionRig& rig, TransferStep::Kind kind) {
    internal::Command command;
    TransferStep& step = *command.mutable_transfer() = fields_;
    step.set_id(7);
    step.set_kind(kind);
    step.set_freeze_ns(1000);
    span_.CopyTo(*step.mutable_span());
    const TransferState state = Apply(rig, command).transfer();
    if (&rig == &source) fields_.set_refused(state.refused());
    // Nothing may depend on memory.
    rig.Restart();
    return state.phase();
  }
  void Copy() {
    Step(source, TransferStep::BEGIN_EXPORT);
    Step(target, TransferStep::BEGIN_IMPORT);
    fields_.set_copied_until(source.now());
    for (const bool is_record : {false, true}) {
      internal::Query query;
      span_.CopyTo(*query.mutable_export_page()->mutable_span());
      query.mutable_export_page()->mutable_from()->set_is_record(is_record);
      query.mutable_export_page()->set_until(source.now());
      *fields_.mutable_rows() = source.Ask(query.SerializeAsString()).rows();
      Step(target, TransferStep::IMPORT);
    }
  }
  void HandOver() {
    Copy();
    EXPECT_EQ(Step(source, TransferStep::RELEASE), TransferState::RELEASED);
    EXPECT_EQ(Step(target, TransferStep::ACTIVATE), TransferState::ACTIVATED);
  }

  PartitionRig source;
  PartitionRig target;

 private:
  const Span span_{"g", "m"};
  TransferStep fields_;
  uint64_t ids_ = 0;
};

template <typename Test>
void WithTarget(const Span& range, Test test) {
  RunInFiber([&](Fiber& fiber) {
    TwoPartitions two(fiber, range);
    test(two);
  });
}

TEST(Transfer, EachKeyHasOneOwnerAtMost) {
  WithTarget(Span::None(), [](TwoPartitions& two) {
    for (const char* key : {"f", "g", "l"}) two.Put(two.source, key);
    two.Copy();
    EXPECT_EQ(two.Put(two.target, "h"), Result::MOVED);
    two.HandOver();
    EXPECT_EQ(two.Put(two.source, "g"), Result::MOVED);
    EXPECT_EQ(two.Put(two.target, "f"), Result::MOVED);
    for (PartitionRig* rig : {&two.source, &two.target}) {
      EXPECT_NE(two.Step(*rig, TransferStep::CANCEL), TransferState::CANCELLED);
      two.Step(*rig, TransferStep::DROP);
    }
    EXPECT_EQ(two.source.CountRows(kVersions), 1U);
    EXPECT_EQ(two.target.CountRows(kVersions), 2U);
  });
}

TEST(Transfer, NoReleaseWithAnUncopiedWriteOrAVote) {
  WithTarget(Span::None(), [](TwoPartitions& two) {
    two.Copy();
    two.Put(two.source, "h");
    EXPECT_EQ(two.Step(two.source, TransferStep::RELEASE), TransferState::EXPORTING);
    EXPECT_EQ(two.Apply(two.source, two.Putting("h", {"h", "x"})).code(), Result::VOTED);
    two.Copy();
    EXPECT_EQ(two.Step(two.source, TransferStep::RELEASE), TransferState::EXPORTING);
  });
}

TEST(Transfer, AFreezeEndsByItself) {
  WithTarget(Span::None(), [](TwoPartitions& two) {
    two.Copy();
    two.Step(two.source, TransferStep::FREEZE);
    EXPECT_EQ(two.Put(two.source, "h"), Result::FROZEN);
    two.source.Pass(Microseconds(1));
    EXPECT_EQ(two.Put(two.source, "h"), Result::DONE);
  });
}

TEST(Transfer, ACancellationIsFinalAndLeavesNoRows) {
  WithTarget(Span::None(), [](TwoPartitions& two) {
    two.Put(two.source, "h");
    two.Copy();
    for (PartitionRig* rig : {&two.source, &two.target}) {
      for (const auto kind : {TransferStep::CANCEL, TransferStep::DROP, TransferStep::DROP})
        two.Step(*rig, kind);
    }
    two.Copy();
    EXPECT_EQ(two.Step(two.source, TransferStep::RELEASE), TransferState::CANCELLED);
    EXPECT_EQ(two.source.CountRows(kVersions), 1U);
    EXPECT_EQ(two.target.CountRows(kVersions), 0U);
  });
}

TEST(Transfer, OutcomesFollowTheirKeys) {
  WithTarget(Span::None(), [](TwoPartitions& two) {
    internal::Command committed = two.Putting("h");
    committed.mutable_part()->set_sent_once(false);
    const internal::Command refused = two.Putting("i");
    two.Apply(two.source, committed);
    two.Settle(two.source, refused, "i");
    two.HandOver();
    EXPECT_EQ(two.Settle(two.source, committed, "h"), Result::MOVED);
    EXPECT_EQ(two.Settle(two.target, committed, "h"), Result::COMMITTED);
    EXPECT_EQ(two.Apply(two.target, refused).code(), Result::ABORTED);
    committed.mutable_part()->set_epoch(2);
    EXPECT_EQ(two.Apply(two.target, committed).code(), Result::RESIZED);
  });
}

TEST(Transfer, AfterAMergeOneVoteDoesNotCountForTwoAnchors) {
  WithTarget({"m", "z"}, [](TwoPartitions& two) {
    const internal::Command part = two.Putting("n", {"h", "n"});
    EXPECT_EQ(two.Apply(two.target, part).code(), Result::VOTED);
    two.HandOver();
    EXPECT_EQ(two.Settle(two.target, part, "n"), Result::VOTED);
    EXPECT_EQ(two.Settle(two.target, part, "h"), Result::ABORTED);
    EXPECT_EQ(two.Apply(two.target, two.Putting("o", {"i", "o"})).code(), Result::MOVED);
  });
}

TEST(Transfer, OnlyANeighborImports) {
  WithTarget({"n", "z"}, [](TwoPartitions& two) {
    EXPECT_EQ(two.Step(two.target, TransferStep::BEGIN_IMPORT), TransferState::CANCELLED);
  });
}

TEST(RequestSampler, DividesOnlyALoadThatCanBeDivided) {
  RequestSampler even;
  RequestSampler hot;
  RequestSampler rising;
  for (int i = 0; i < 5000; ++i) {
    even.Note(std::to_string(i % 10));
    hot.Note(i % 50 == 0 ? "cold" : "hot");
    rising.Note(std::to_string(10'000 + i));
  }
  EXPECT_TRUE((Span{"3", "8"}).Contains(even.SplitKey({})));
  EXPECT_EQ(hot.SplitKey({}), "");
  EXPECT_EQ(rising.SplitKey({}), "");
}

}  // namespace
}  // namespace lockstep::ranges
