// Restores of partitions whose copies are from different moments of a split or merge.
#include "kv/partitions/restored_ranges.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/kv/partitions/partition_rig.h"

namespace lockstep::ranges {
namespace {

using internal::TransferStep;

// The map says that group 3 has the keys from "a" to "z". Group 4 is a spare with a later clock.
class SkewedCopies final {
 public:
  explicit SkewedCopies(Fiber& fiber)
      : source(fiber, {"a", "z"}), target(fiber, Span::None()), fiber_(fiber) {
    for (const char* key : {"b", "n", "x"}) Send(source, Part(key, "old"));
    target.Pass(Seconds(1));
  }

  internal::Part Part(const std::string& key, const std::string& value) {
    internal::Part part;
    part.set_id(MakeId(source.now(), ++ids_));
    part.set_sent_once(true);
    part.add_writes()->set_key(key);
    part.mutable_writes(0)->set_value(value);
    return part;
  }
  static internal::Result::Code Send(PartitionRig& rig, const internal::Part& part) {
    internal::Command command;
    *command.mutable_part() = part;
    return rig.Apply(command.SerializeAsString()).code();
  }
  static void Steps(PartitionRig& rig, const Span& span,
                    const std::vector<TransferStep::Kind>& kinds) {
    internal::Command command;
    TransferStep& step = *command.mutable_transfer();
    step.set_id(1);
    step.set_copied_until(kNewest);
    span.CopyTo(*step.mutable_span());
    for (const TransferStep::Kind kind : kinds) {
      step.set_kind(kind);
      rig.Apply(command.SerializeAsString());
    }
  }

  std::vector<PartitionCopy> Copies() {
    std::vector<PartitionCopy> copies;
    copies.reserve(restored_.size());
    for (const auto& [group, one] : restored_)
      copies.push_back(ReadCopy(fiber_, group, one.descriptor, *one.rows->Snapshot()).value());
    return copies;
  }
  bool IsCovered() { return CheckCoverage(map_, Copies(), target.now()).ok(); }

  // Returns each range with its keys.
  std::string Restore() {
    const std::vector<CoveredSpan> spans = Cover(map_, Copies(), true);
    CHECK_OK(ReconcilePartitions(fiber_, {restored_.at(GroupId(3)), restored_.at(GroupId(4))}, {},
                                 [](const std::string&) {})
                 .status());
    const std::vector<Partition> assigned =
        AssignRanges(fiber_, restored_, spans, target.now()).value();
    std::string text;
    for (const Partition& one : assigned) {
      PartitionRig& rig = one.group == GroupId(3) ? source : target;
      rig.Restart();
      CHECK_OK(PartitionMachine({one.range}).CheckInvariants(fiber_, *rig.rows().Snapshot()));
      if (one.range.is_empty()) continue;
      internal::Query query;
      query.mutable_read()->set_stamp(kNewest);
      query.mutable_read()->set_bytes_max(kReadBytesMax);
      one.range.CopyTo(*query.mutable_read()->mutable_range()->mutable_range());
      absl::StrAppend(&text, "[", one.range.begin, one.range.end, "]");
      const internal::Answer answer = rig.Ask(query.SerializeAsString());
      for (const v1::Row& row : answer.result().rows())
        absl::StrAppend(&text, row.key(), "=", row.value(), " ");
    }
    return text;
  }

  PartitionRig source;
  PartitionRig target;

 private:
  Fiber& fiber_;
  const std::vector<Partition> map_{{GroupId(3), {"a", "z"}}};
  const std::map<GroupId, RestoredPartition> restored_{
      {GroupId(3), {Descriptor{{"a", "z"}}, &source.rows()}},
      {GroupId(4), {Descriptor{Span::None()}, &target.rows()}}};
  uint64_t ids_ = 0;
};

TEST(RestoredRanges, AReleaseIsRolledBackOnlyIfTheTargetStillImports) {
  RunInFiber([](Fiber& fiber) {
    SkewedCopies c(fiber);
    SkewedCopies::Steps(c.source, {"m", "z"}, {TransferStep::BEGIN_EXPORT, TransferStep::RELEASE});
    EXPECT_FALSE(c.IsCovered());
    SkewedCopies::Steps(c.target, {"m", "z"}, {TransferStep::BEGIN_IMPORT});
    EXPECT_TRUE(c.IsCovered());
    EXPECT_EQ(c.Restore(), "[az]b=old n=old x=old ");
  });
}

TEST(RestoredRanges, DroppedRowsAreMissing) {
  RunInFiber([](Fiber& fiber) {
    SkewedCopies c(fiber);
    SkewedCopies::Steps(c.source, {"m", "z"},
                        {TransferStep::BEGIN_EXPORT, TransferStep::RELEASE, TransferStep::DROP});
    SkewedCopies::Steps(c.target, {"m", "z"}, {TransferStep::BEGIN_IMPORT});
    EXPECT_FALSE(c.IsCovered());
    EXPECT_EQ(c.Restore(), "[az]b=old ");
  });
}

TEST(RestoredRanges, ALaterOwnerOfTheMiddleGetsTheRestWithItsRangeTombstone) {
  RunInFiber([](Fiber& fiber) {
    SkewedCopies c(fiber);
    internal::Part many = c.Part("q", "");
    for (int i = 0; i < 2500; ++i) many.add_writes()->set_key(absl::StrCat("q", i));
    SkewedCopies::Send(c.source, many);
    internal::Part deletion = c.Part("q", "r");
    deletion.mutable_writes(0)->set_op(v1::Write::DELETE_RANGE);
    deletion.set_allows_large_ranges(true);
    SkewedCopies::Send(c.source, deletion);
    SkewedCopies::Steps(c.target, {"m", "p"}, {TransferStep::BEGIN_IMPORT, TransferStep::ACTIVATE});
    SkewedCopies::Send(c.target, c.Part("o", "new"));
    EXPECT_TRUE(c.IsCovered());
    EXPECT_EQ(c.Restore(), "[am]b=old [mz]o=new x=old ");
    EXPECT_EQ(c.target.CountRows(kOpenRows), 1u);
  });
}

TEST(RestoredRanges, OneVoteDoesNotCountForTwoAnchorsInItsPartition) {
  RunInFiber([](Fiber& fiber) {
    SkewedCopies c(fiber);
    internal::Part part = c.Part("b", "half");
    part.set_anchor("b");
    for (const char* anchor : {"b", "x"}) part.add_anchors(anchor);
    ASSERT_EQ(SkewedCopies::Send(c.source, part), internal::Result::VOTED);
    EXPECT_EQ(c.Restore(), "[az]b=old n=old x=old ");
  });
}

TEST(RestoredRanges, AnEarlierOwnerDoesNotHideALostPartition) {
  const std::vector<Partition> map{{GroupId(3), {"", "m"}}, {GroupId(4), {"m", ""}}};
  const std::vector<CoveredSpan> spans =
      Cover(map, {PartitionCopy{GroupId(3), Descriptor()}}, false);
  ASSERT_EQ(spans.size(), 2u);
  EXPECT_EQ(spans[0].state, CoveredSpan::State::kCurrent);
  EXPECT_EQ(spans[1].state, CoveredSpan::State::kOutdated);
}

}  // namespace
}  // namespace lockstep::ranges
