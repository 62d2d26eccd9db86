#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "kv/partitions/restored_partitions.h"
#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/kv/partitions/partition_rig.h"

namespace lockstep::ranges {
namespace {

using internal::Result;

// The partition from "b" to "m".
class OnePartition final {
 public:
  explicit OnePartition(Fiber& fiber) : rig_(fiber, {"b", "m"}) {}

  PartitionRig& rig() { return rig_; }

  internal::Part Writing(const std::string& key, const std::string& value,
                         v1::Write::Op op = v1::Write::PUT) {
    internal::Part part;
    part.set_id(MakeId(rig_.now(), ++ids_));
    part.set_read_stamp(rig_.now());
    v1::Write& write = *part.add_writes();
    write.set_op(op);
    write.set_key(key);
    write.set_value(value);
    return part;
  }

  // With another part in another partition.
  internal::Part Voting(const std::string& key, const std::string& value,
                        v1::Write::Op op = v1::Write::PUT) {
    internal::Part part = Writing(key, value, op);
    part.set_anchor(key);
    part.add_anchors(key);
    part.add_anchors("x");
    return part;
  }

  Result Send(const internal::Part& part) {
    internal::Command command;
    *command.mutable_part() = part;
    return rig_.Apply(command.SerializeAsString());
  }
  Stamp Put(const std::string& key, const std::string& value) {
    const Result result = Send(Writing(key, value));
    EXPECT_EQ(result.code(), Result::DONE);
    return result.stamp();
  }

  Result Settle(const internal::Part& part) {
    internal::Command command;
    command.mutable_settle()->set_id(part.id());
    command.mutable_settle()->set_key(part.writes(0).key());
    return rig_.Apply(command.SerializeAsString());
  }

  void Conclude(const internal::Part& part, Stamp commit) {
    internal::Command command;
    auto& resolution = *command.mutable_conclude()->add_resolve();
    resolution.set_id(part.id());
    resolution.set_stamp(commit);
    command.mutable_conclude()->add_finish(part.id());
    EXPECT_EQ(rig_.Apply(command.SerializeAsString()).code(), Result::DONE);
  }

  // "key=value " for each row, or the code.
  std::string Read(Stamp stamp = kNewest, const Span& span = {"b", "m"}) {
    internal::Query query;
    query.mutable_read()->set_stamp(stamp);
    query.mutable_read()->set_bytes_max(kPageBytesMax);
    span.CopyTo(*query.mutable_read()->mutable_range()->mutable_range());
    const Result result = rig_.Ask(query.SerializeAsString()).result();
    std::string text = result.code() == Result::DONE ? "" : Result::Code_Name(result.code());
    for (const v1::Row& row : result.rows()) text += row.key() + "=" + row.value() + " ";
    return text;
  }

  void Sweep(Stamp horizon) {
    for (const bool of_records : {false, true}) {
      internal::Query query;
      query.mutable_garbage()->set_horizon(horizon);
      query.mutable_garbage()->set_of_records(of_records);
      internal::Command command;
      *command.mutable_sweep() = rig_.Ask(query.SerializeAsString()).garbage();
      command.mutable_sweep()->set_horizon(horizon);
      EXPECT_EQ(rig_.Apply(command.SerializeAsString()).code(), Result::DONE);
    }
  }

 private:
  PartitionRig rig_;
  uint64_t ids_ = 0;
};

void WithPartition(const std::function<void(OnePartition&)>& body) {
  RunInFiber([&](Fiber& fiber) {
    OnePartition partition(fiber);
    body(partition);
  });
}

TEST(PartitionMachine, ReadsSeeTheStateAtTheirStamp) {
  WithPartition([](OnePartition& p) {
    const Stamp first = p.Put("c", "1");
    const Stamp second = p.Put("d", "2");
    p.Send(p.Writing("c", "d", v1::Write::DELETE_RANGE));
    EXPECT_EQ(p.Read(first - 1), "");
    EXPECT_EQ(p.Read(first), "c=1 ");
    EXPECT_EQ(p.Read(second), "c=1 d=2 ");
    EXPECT_EQ(p.Read(), "d=2 ");
  });
}

TEST(PartitionMachine, NothingOfACommandReachesTheNext) {
  WithPartition([](OnePartition& p) {
    for (const char* bytes : {"", "\x78\x01", "\x0c", "\xff"}) {
      p.Send(p.Writing("c", "1", v1::Write::ADD));
      EXPECT_EQ(p.rig().Apply(bytes).SerializeAsString(), "") << "MALFORMED, and no other field";
    }
    EXPECT_EQ(p.Read(), "c=4 ");
    EXPECT_EQ(p.Send(p.Voting("d", "1")).code(), Result::VOTED);
    EXPECT_EQ(p.Send(p.Writing("e", "1")).code(), Result::DONE);
  });
}

TEST(PartitionMachine, KeysOfOtherPartitionsAreRefused) {
  WithPartition([](OnePartition& p) {
    const Result moved = p.Send(p.Writing("m", "1"));
    EXPECT_EQ(moved.code(), Result::MOVED);
    EXPECT_EQ(moved.range().end(), "m");
    EXPECT_EQ(p.Send(p.Writing("c", "", v1::Write::DELETE_RANGE)).code(), Result::MOVED);
    EXPECT_EQ(p.Read(kNewest, {"a", "c"}), "MOVED");
    EXPECT_EQ(p.rig().Apply("no command").code(), Result::MALFORMED);
  });
}

TEST(PartitionMachine, ARefusedPartWritesNothing) {
  WithPartition([](OnePartition& p) {
    p.Put("c", "9223372036854775807");
    internal::Part part = p.Writing("d", "1");
    *part.add_writes() = p.Writing("c", "1", v1::Write::ADD).writes(0);
    EXPECT_EQ(p.Send(part).code(), Result::NOT_A_NUMBER);
    part.mutable_writes(1)->set_op(v1::Write::PUT_IF_ABSENT);
    EXPECT_EQ(p.Send(part).code(), Result::EXISTS);
    EXPECT_EQ(p.Read(), "c=9223372036854775807 ");
  });
}

TEST(PartitionMachine, AnInsertIntoARangeThatWasReadIsAConflict) {
  WithPartition([](OnePartition& p) {
    internal::Part part = p.Writing("k", "1");
    Span{"c", "e"}.CopyTo(*part.add_read_ranges());
    p.Put("e", "beside it");
    internal::Part other = part;
    other.set_id(MakeId(p.rig().now(), 99));
    EXPECT_EQ(p.Send(other).code(), Result::DONE);
    p.Put("d", "in it");
    const Result result = p.Send(part);
    EXPECT_EQ(result.code(), Result::CONFLICT);
    EXPECT_EQ(result.key(), "d");
  });
}

TEST(PartitionMachine, APartThatComesAgainTakesEffectOnce) {
  WithPartition([](OnePartition& p) {
    const internal::Part part = p.Writing("c", "5", v1::Write::ADD);
    const Stamp stamp = p.Send(part).stamp();
    p.Send(p.Writing("c", "1", v1::Write::ADD));
    for (const Result& again : {p.Send(part), p.Settle(part)}) {
      EXPECT_EQ(again.code(), Result::COMMITTED);
      EXPECT_EQ(again.stamp(), stamp);
    }
    EXPECT_EQ(p.Read(), "c=6 ");
  });
}

TEST(PartitionMachine, APartCannotOvertakeItsSettlement) {
  WithPartition([](OnePartition& p) {
    for (const internal::Part& part : {p.Writing("c", "1"), p.Voting("c", "1")}) {
      EXPECT_EQ(p.Settle(part).code(), Result::ABORTED);
      p.rig().Restart();
      EXPECT_EQ(p.Send(part).code(), Result::ABORTED);
    }
    EXPECT_EQ(p.Read(), "");
  });
}

TEST(PartitionMachine, AVoteHoldsItsLocksAcrossARestartUntilItIsResolved) {
  WithPartition([](OnePartition& p) {
    internal::Part part = p.Voting("c", "new");
    part.add_read_keys("d");
    const Result vote = p.Send(part);
    ASSERT_EQ(vote.code(), Result::VOTED);
    p.rig().Restart();
    EXPECT_EQ(p.Settle(part).code(), Result::VOTED);
    EXPECT_EQ(p.Read(vote.stamp() - 1), "");
    EXPECT_EQ(p.Read(vote.stamp()), "LOCKED");
    EXPECT_EQ(p.Send(p.Writing("c", "other")).other(), part.id());
    EXPECT_EQ(p.Send(p.Writing("d", "other")).code(), Result::LOCKED);
    const Stamp commit = p.rig().now();
    p.Conclude(part, commit);
    EXPECT_EQ(p.Read(commit - 1), "");
    EXPECT_EQ(p.Read(commit), "c=new ");
    EXPECT_EQ(p.Settle(part).stamp(), commit);
    EXPECT_EQ(p.rig().CountRows(kOpenRows), 0u);
  });
}

TEST(PartitionMachine, AnAbortedVoteLeavesNoValueAndNeverVotesAgain) {
  WithPartition([](OnePartition& p) {
    const internal::Part part = p.Voting("c", "new");
    p.Send(part);
    p.Conclude(part, 0);
    EXPECT_EQ(p.Send(part).code(), Result::ABORTED);
    EXPECT_EQ(p.Read(), "");
  });
}

TEST(PartitionMachine, ATransactionThatOutlivesItsLifetimeIsTooOld) {
  WithPartition([](OnePartition& p) {
    const internal::Part in_time = p.Writing("c", "1");
    const internal::Part late = p.Writing("d", "1");
    p.rig().Pass(kTransactionLifetime - Nanoseconds(1));
    EXPECT_EQ(p.Send(in_time).code(), Result::DONE);
    EXPECT_EQ(p.Send(late).code(), Result::TOO_OLD);
  });
}

TEST(PartitionMachine, ASweepKeepsWhatReadsAtTheHorizonNeed) {
  WithPartition([](OnePartition& p) {
    const internal::Part never = p.Writing("c", "never");
    p.Settle(never);
    p.Put("c", "old");
    p.Put("d", "old");
    p.Send(p.Writing("d", "", v1::Write::DELETE));
    const Stamp horizon = p.Put("c", "kept");
    p.rig().Pass(kDefaultHistory);
    p.Put("c", "new");
    p.Sweep(horizon);
    EXPECT_EQ(p.rig().CountRows(kVersions), 2u);
    EXPECT_EQ(p.rig().CountRows(kRecords), 0u);
    EXPECT_EQ(p.Read(horizon), "c=kept ");
    EXPECT_EQ(p.Read(horizon - 1), "TOO_OLD");
    EXPECT_EQ(p.Settle(never).code(), Result::TOO_OLD);
    EXPECT_EQ(p.Send(never).code(), Result::TOO_OLD);
  });
}

TEST(PartitionMachine, ASweepSparesTheOutcomesOfTransactionsThatMayStillArrive) {
  WithPartition([](OnePartition& p) {
    const internal::Part never = p.Writing("c", "never");
    p.Settle(never);
    p.Sweep(p.rig().now());
    EXPECT_EQ(p.Send(never).code(), Result::ABORTED);
  });
}

void PutQueue(OnePartition& p, int count) {
  internal::Part part = p.Writing("d", "kept");
  for (int i = 0; i < count; ++i) part.add_writes()->set_key("c" + std::to_string(100'000 + i));
  ASSERT_EQ(p.Send(part).code(), Result::DONE);
}

internal::Part Large(internal::Part part) {
  part.set_allows_large_ranges(true);
  return part;
}

Result::Code Expand(OnePartition& p) {
  internal::Command command;
  command.set_expand(true);
  return p.rig().Apply(command.SerializeAsString()).code();
}

TEST(PartitionMachine, ALargeDeletionIsAtomicAndTakesBoundedSteps) {
  WithPartition([](OnePartition& p) {
    PutQueue(p, 11'000);
    const Stamp before = p.rig().now();
    const internal::Part deletion = p.Writing("c", "d", v1::Write::DELETE_RANGE);
    EXPECT_EQ(p.Send(deletion).code(), Result::TOO_LARGE) << "as in protocol 6";
    EXPECT_EQ(p.Send(Large(deletion)).code(), Result::DONE);
    p.Put("c109000", "new");
    for (size_t step = 1; step <= 10; ++step) {
      p.rig().Restart();
      EXPECT_EQ(p.rig().CountRows(kVersions), 11'003 + step * 1000);
      EXPECT_EQ(Expand(p), step < 10 ? Result::MORE : Result::DONE);
      EXPECT_EQ(p.Read(), "c109000=new d=kept ");
      EXPECT_EQ(p.Read(before, {"c110999", "d"}), "c110999= ");
    }
    EXPECT_EQ(p.rig().CountRows(kOpenRows), 0u);
  });
}

TEST(PartitionMachine, TooManyTombstonesWaitForAnExpansion) {
  WithPartition([](OnePartition& p) {
    PutQueue(p, 1001);
    const auto clear = [&] {
      return p.Send(Large(p.Writing("c", "d", v1::Write::DELETE_RANGE))).code();
    };
    for (size_t i = 0; i < kTombstonesMax; ++i) ASSERT_EQ(clear(), Result::DONE);
    EXPECT_EQ(clear(), Result::TOO_MANY_TOMBSTONES);
    Expand(p);
    EXPECT_EQ(clear(), Result::DONE);
  });
}

TEST(PartitionMachine, AWriteIntoALargeReadRangeVoidsItsValidation) {
  WithPartition([](OnePartition& p) {
    PutQueue(p, 1001);
    internal::Part part = Large(p.Writing("e", "1"));
    Span{"c", "d"}.CopyTo(*part.add_read_ranges());
    for (const char* key : {"f", "c2"}) {
      p.Put(key, "");
      const Result result = p.Send(part);
      EXPECT_EQ(result.code(), Result::UNVALIDATED) << key;
      part.set_validated_at(result.stamp());
    }
    p.Put("d", "outside");
    p.rig().Restart();
    EXPECT_EQ(p.Send(part).code(), Result::DONE);
    EXPECT_EQ(p.rig().CountRows(kOpenRows), 0u);
  });
}

TEST(PartitionMachine, AReadSkipsTheDeletedKeysThatAnEarlierOneHasPassed) {
  WithPartition([](OnePartition& p) {
    PutQueue(p, 21'000);
    p.Send(Large(p.Writing("c", "d", v1::Write::DELETE_RANGE)));
    EXPECT_EQ(p.Read(), "") << "the page ends among them";
    EXPECT_EQ(p.Read(), "d=kept ");
    p.Put("c110000", "back");
    EXPECT_EQ(p.Read(), "c110000=back d=kept ");
  });
}

TEST(PartitionMachine, ARestoreKeepsOrDropsAWholeLargeDeletion) {
  for (const bool is_resolved : {false, true}) {
    for (const bool is_cut_off : {false, true}) {
      RunInFiber([&](Fiber& fiber) {
        OnePartition p(fiber);
        PutQueue(p, 2500);
        const std::string before = p.Read();
        internal::Part part = Large(p.Voting("c", "d", v1::Write::DELETE_RANGE));
        part.mutable_anchors()->RemoveLast();
        const Stamp commit = p.Send(part).stamp();
        EXPECT_EQ(p.Read(kNewest, {"c102400", "d"}), "LOCKED");
        if (is_resolved) p.Conclude(part, commit);
        Expand(p);
        const RestoredPartition copy{Descriptor(), &p.rig().rows(), p.rig().now()};
        ASSERT_TRUE(ReconcilePartitions(fiber, {copy}, {is_cut_off ? commit - 1 : commit, true},
                                        [](const std::string&) {})
                        .ok());
        p.rig().Restart();
        EXPECT_EQ(p.Read(), is_cut_off ? before : "d=kept ");
      });
    }
  }
}

}  // namespace
}  // namespace lockstep::ranges
