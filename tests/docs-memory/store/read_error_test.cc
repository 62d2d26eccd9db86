// Each read of the rows fails in turn. No caller takes the failure for the end of the rows.
#include "tests/docs-memory/store/checked_store.h"

namespace lockstep::docs {
namespace {

class ReadErrors : public CheckedStore {
 protected:
  void Write(const Operation& operation) {
    SCOPED_TRACE(sequence());
    FailEachRead([&] { return Try(operation); });
    Verify();
  }
  void Find(const std::string& filter, const FindOptions& options = {}) {
    SCOPED_TRACE(filter);
    FailEachRead([&] { return c().Explain(fiber(), Json(filter), options).status(); });
  }
  void Fill() {
    Index(R"({"n": 1})", {.name = "n", .unique = true});
    Index(R"({"t": "text"})");
    Do(InsertOp("c", Numbered(6)));
    Set(1, R"({"t": "red fox"})");
  }
};

TEST_F(ReadErrors, ReachReaders) {
  device_.options.audit = true;
  Live([&] {
    Fill();
    Do(SnapshotOp("s"));
    Set(2, R"({"t": "red hen"})");
    Insert(R"({"_id": 9})");
    for (const char* filter : {"{}", R"({"n": {"$in": [1, 3, 5]}})", R"({"_id": {"$in": [1, 2]}})",
                               R"({"$or": [{"n": 1}, {"_id": 2}, {"n": {"$gt": 3}}]})",
                               R"({"$text": {"$search": "red"}})"})
      Find(filter);
    Find("{}", {.sort = Json(R"({"n": -1})")});
    Find("{}", {.snapshot = "s"});
    Find("{}", {.as_of_ms = kStart});
    FailEachRead([&] { return c().History(fiber(), Value(1)).status(); });
    FailEachRead([&] { return c().Violations(fiber()).status(); });
    FailEachRead([&] { return c().WatchAfter(0, {.newest_only = true}).Next(fiber()).status(); });
    FailEachRead([&] { return VerifyStore(fiber(), state()); });
    FailEachRead([&] { return Applier().Load(fiber(), *state().view); });
  });
}

TEST_F(ReadErrors, ReachWritersAndChangeNothing) {
  device_.options.history_ms = 10;
  Live([&] {
    Fill();
    Write(
        InsertOp("c", {Json(R"({"_id": 7, "n": 7, "t": "owl"})")}, {.expires_at_ms = kStart + 1}));
    Write(UpdateOp("c", Id(1), Json(R"({"$inc": {"n": 10}})"), false));
    EXPECT_EQ(Ids(R"({"n": 11})"), "1");
    Write(DeleteOp("c", Json(R"({"n": 2})"), false));
    Write(PurgeOp("c", Value(3)));
    FailEachRead([&] {
      return store_
          ->WriteBatch(fiber(), {InsertOp("c", {Id(8)}), SetOp(8, R"({"n": 8})")},
                       Durability::kSync)
          .status();
    });
    SetNow(kStart + 100);
    Write(Op(Kind::kSweep));
    Write(Op(Kind::kTrim));
    Write(IndexOp(Kind::kDropIndex, "c", "n"));
    EXPECT_EQ(Ids("{}", {.show_expired = true}), "0 1 4 5 8");
  });
}

TEST_F(ReadErrors, InTheTrimOfVersionsDoNotFailAnAppliedWrite) {
  Live([&] {
    Do(*SetPolicyOp("c", {.versions_max = 1}));
    Insert(R"({"_id": 1, "n": 0})");
    int acknowledged = 0;
    for (int step = 1; step < 30; ++step) {
      rows_.failing_read = rows_.reads + step;
      if (Try(UpdateOp("c", Id(1), Json(R"({"$inc": {"n": 1}})"), false)).ok()) ++acknowledged;
      rows_.failing_read = 0;
    }
    EXPECT_EQ(Ids(R"({"n": )" + std::to_string(acknowledged) + "}"), "1");
  });
}

TEST_F(ReadErrors, LeaveNoHalfOfASyncedPurge) {
  Live([&] {
    MustEnable(fiber(), *store_);
    Insert(R"({"_id": 1})");
    Write(PurgeOp("c", Value(1)));
    EXPECT_EQ(state().state.sync.queued, 2u);
  });
}

TEST_F(ReadErrors, DoNotEndTheBuildOfAnIndex) {
  Live([&] {
    Do(InsertOp("c", Numbered(3)));
    for (int step = 1; step < 8; ++step) {
      rows_.failing_read = rows_.reads + step;
      EXPECT_TRUE(
          c().CreateIndex(fiber(), Json(R"({"n": 1})"), {.name = "n", .unique = true}).ok());
      AwaitIndexes();
      EXPECT_EQ(Ids("{}", {.hint = "n"}), "0 1 2");
      Do(IndexOp(Kind::kDropIndex, "c", "n"));
    }
  });
}

TEST_F(ReadErrors, ReachSync) {
  Live([&] {
    Do(InsertOp("c", Numbered(3)));
    Write(Enable());
    Write(Op(Kind::kSyncEnqueue));
    Write(SetOp(1, R"({"n": 5})"));
    Write(PullOp(1, {Remote(5, R"({"_id": 1})")}));
    Write(ApplyOp({.rejections = {{1, "E_NO", "no"}}}));
    Write(ApplyOp({.progress = SyncProgress{.restarts = true}}));
    Write(Op(Kind::kSyncRejoin));
    EXPECT_EQ(state().state.sync.queued, 3u);
    FailEachRead([&] { return ReadSyncFacts(fiber(), state()).status(); });
    FailEachRead([&] { return ReadRejected(fiber(), state(), 9).status(); });
    FailEachRead([&] { return ReadQueuedDocument(fiber(), state(), "c", Value(1)).status(); });
    FailEachRead([&] { return VerifySync(fiber(), state()); });
    Find("{}", {.with_meta = true});
  });
}

TEST_F(ReadErrors, DoNotMakeATrimSkipVersions) {
  Live([&] {
    Do(*SetPolicyOp("c", {.history_ms = 10}));
    Insert(R"({"_id": 1, "t": "secret"})");
    Set(1, R"({"t": "public"})");
    SetNow(kStart + 10);
    Write(Op(Kind::kTrim));
    EXPECT_FALSE(Holds("secret"));
  });
}

TEST_F(ReadErrors, LeaveTheClockAsItWasBeforeARestamp) {
  Live([&] {
    MustEnable(fiber(), *store_);
    Insert(R"({"_id": 1})");
    const SyncInput behind{.progress = SyncProgress{.clock_offset_ms = -kHour}};
    FailEachRead([&] {
      RETURN_IF_ERROR(Try(ApplyOp(behind)));
      return Try(Op(Kind::kSyncRestamp, kStart - kHour));
    });
    EXPECT_EQ(Set(1, R"({"n": 1})").rev.ms, uint64_t{kStart - kHour});
  });
}

}  // namespace
}  // namespace lockstep::docs
