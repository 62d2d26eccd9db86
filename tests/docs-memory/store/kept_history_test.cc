// What trimming keeps and removes, and what reads of the past see of it.
#include "tests/docs-memory/store/checked_store.h"

namespace lockstep::docs {
namespace {

using testing::HasSubstr;
using KeptHistory = CheckedStore;

TEST_F(KeptHistory, EachInstantShowsWhatWasThere) {
  Live([&] {
    std::vector<std::pair<Sequence, std::string>> seen;
    for (const Operation& operation :
         {InsertOp("c", Numbered(2)), InsertOp("d", Numbered(3)), DeleteOp("c", Id(1), false),
          InsertOp("c", {Id(1)}), InsertOp("c", {Id(255)}), DeleteOp("c", Id(0), false)}) {
      Do(operation);
      seen.emplace_back(sequence(), Ids());
      SetNow(store_->now_ms() + 1);
    }
    int64_t ms = kStart;
    for (const auto& [at, ids] : seen) {
      EXPECT_EQ(Ids("{}", {.as_of = at}), ids);
      EXPECT_EQ(Ids("{}", {.as_of_ms = ms++}), ids);
    }
    for (const int64_t early : {int64_t{-1}, int64_t{0}, int64_t{100'000'000'000}})
      EXPECT_EQ(Ids("{}", {.as_of_ms = early}), "");
    EXPECT_THAT(c().Find(fiber(), {}, {.as_of_ms = 100'000'000'000'000}).status().ToString(),
                HasSubstr("and now is"));
    // A device whose clock was never set cannot tell the unit.
    SetNow(5000);
    EXPECT_EQ(Ids("{}", {.as_of_ms = 4000}), "");
    EXPECT_EQ(Ids("{}", {.as_of_ms = 100'000'000'000'000}), "1 255");
  });
}

TEST_F(KeptHistory, ATrimmedDeletionStillCountsForThePastAndForAPurge) {
  device_.options.history_ms = 10;
  Live([&] {
    Do(InsertOp("c", Numbered(2)));
    SetNow(kStart + 1);
    Delete(1);
    SetNow(kStart + kHour);
    Insert(R"({"_id": 2})");
    Do(Op(Kind::kTrim));
    EXPECT_EQ(Ids("{}", {.as_of_ms = kStart}), "E_HISTORY_TRUNCATED");
    EXPECT_EQ(Ids("{}", {.as_of_ms = kStart + 1}), "0");
    const WriteResult purged = Do(PurgeOp("c", Value(1)));
    EXPECT_EQ(purged.deleted, 0u);
    EXPECT_EQ(purged.sequence, sequence());
  });
}

TEST_F(KeptHistory, ATrimmedExpiryOfASyncedDocumentStillCountsForThePast) {
  device_.options.history_ms = 10;
  Live([&] {
    // A store expires synced documents only by an index. Their own expiry is left to the hub.
    Index(R"({"at": 1})", {.expire_after_seconds = 1});
    MustEnable(fiber(), *store_);
    Do(InsertOp("c", {Document{{"_id", 0}, {"at", Value::Date(kStart)}}}));
    SetNow(kStart + 1000);
    EXPECT_EQ(Do(Op(Kind::kSweep, kStart + 1000)).deleted, 1u);
    SetNow(kStart + 2000);
    Do(InsertOp("other", Numbered(1)));
    SetNow(kStart + kHour);
    Insert(R"({"_id": 2})");
    Do(Op(Kind::kTrim));
    EXPECT_EQ(Ids("{}", {.as_of_ms = kStart + 500}), "E_HISTORY_TRUNCATED");
    EXPECT_EQ(Ids("{}", {.as_of_ms = kStart + 1000}), "");
  });
}

TEST_F(KeptHistory, APulledVersionCountsFromWhenItCame) {
  Live([&] {
    MustEnable(fiber(), *store_);
    Insert(R"({"_id": 1})");
    SetNow(kStart + 10);
    for (int i = 0; i < 5; ++i) Do(PullOp(2, {Remote(5 + i, R"({"_id": 2})")}));
    EXPECT_EQ(Ids("{}", {.as_of_ms = kStart + 5}), "1");
  });
}

TEST_F(KeptHistory, ADocumentHasUpToEightVersionsMoreThanWanted) {
  device_.options.versions_max = 2;
  Live([&] {
    Do(InsertOp("c", Numbered(3)));
    for (size_t versions = 2; versions <= 11; ++versions) {
      Set(1, absl::StrCat(R"({"n": )", versions, "}"));
      EXPECT_EQ(History(1).size(), versions <= 10 ? versions : 2);
    }
    EXPECT_EQ(Rows(Column::kHistory, VersionPrefix(1) + KeyOf(Value(1))).size(), 3u)
        << "with one mark";
  });
}

TEST_F(KeptHistory, ASnapshotHoldsTheFloorAtItsSequence) {
  device_.options.history_ms = 10;
  Live([&] {
    Insert(R"({"_id": 1})");
    const Sequence at = Do(SnapshotOp("s")).sequence;
    Delete(1);
    EXPECT_EQ(state().catalog->snapshots.at("s"), at);
    EXPECT_EQ(CodeOf(c().Restore(fiber(), Value(1), History(1).at(1).rev).status()),
              "E_HISTORY_TRUNCATED");
    EXPECT_EQ(CodeOf(c().Diff(fiber(), Value(1), {}, History(1).at(1).rev).status()),
              "E_HISTORY_TRUNCATED");
    SetNow(kStart + kHour);
    Do(Op(Kind::kTrim));
    EXPECT_EQ(state().state.history_from, at + 1);
    EXPECT_EQ(Ids("{}", {.snapshot = "s"}), "1");
    Do(DropSnapshotOp("s"));
  });
}

TEST_F(KeptHistory, AVersionOlderThanTheOplogIsKeptWhenItIsReplaced) {
  device_.options.history_ms = 10;
  Live([&] {
    Do(InsertOp("c", {Json(R"({"_id": 1, "t": "secret"})"), Id(2)},
                {.expires_at_ms = kStart + kHour}));
    SetNow(kStart + 100);
    Do(SnapshotOp("s"));
    Do(Op(Kind::kTrim));
    const Meta before = (*c().Get(fiber(), Value(1)))->meta;
    SetNow(kStart + 101);
    Set(1, R"({"t": "public"})");
    Delete(2);
    ASSERT_EQ(Ids("{}", {.snapshot = "s"}), "1 2");
    EXPECT_EQ(Ids(R"({"t": "secret"})", {.as_of_ms = kStart + 100}), "1");
    EXPECT_EQ(Ids("{}", {.as_of_ms = kStart}), "1 2");
    EXPECT_EQ(Ids("{}", {.as_of_ms = kStart - 1}), "E_HISTORY_TRUNCATED");
    EXPECT_EQ(EncodeRecord((*c().FindOne(fiber(), Id(1), {.snapshot = "s"}))->meta, ""),
              EncodeRecord(before, ""));
    EXPECT_EQ(History(1).at(0).collection + ToText(History(1).at(0).id), "c1");
    Do(DropSnapshotOp("s"));
    SetNow(kStart + 200);
    Do(Op(Kind::kTrim));
    EXPECT_FALSE(Holds("secret"));
  });
}

TEST_F(KeptHistory, AVersionOlderThanTheOplogIsNotKeptWhenItIsErased) {
  device_.options.history_ms = 10;
  Live([&] {
    MustEnable(fiber(), *store_);
    Do(PullOp(1, {Remote(5, R"({"_id": 1, "t": "secret"})")}));
    Do(PullOp(2, {Remote(5, "")}));
    Insert(R"({"_id": 3})");
    SetNow(kStart + 100);
    const Sequence before = Do(Op(Kind::kTrim)).sequence;
    Do(PullOp(1, {Remote(6, "")}, {}, Remote(6, "").rev));
    Insert(R"({"_id": 2})");
    EXPECT_FALSE(Holds("secret"));
    EXPECT_EQ(History(1).size(), 1u);
    EXPECT_EQ(Ids("{}", {.as_of = before}), "3");
  });
}

TEST_F(KeptHistory, NothingStaysOfWhatIsOldEnough) {
  device_.options.history_ms = 100;
  Live([&] {
    Do(*SetPolicyOp("c", {.history_ms = 10}));
    Do(InsertOp("c", Numbered(4)));
    Do(PurgeOp("c", Value(0)));
    Set(1, R"({"t": "secret"})");
    Set(1, R"({"t": "public"})");
    const Sequence last = Delete(2).sequence;
    SetNow(kStart + 9);
    EXPECT_EQ(Do(Op(Kind::kTrim)).sequence, 0u);
    SetNow(kStart + 10);
    Do(Op(Kind::kTrim));
    EXPECT_FALSE(Holds("secret"));
    EXPECT_EQ(History(2).size(), 1u);
    EXPECT_EQ(Ids("{}", {.as_of = last - 1}), "E_HISTORY_TRUNCATED");
    CHECK_OK(Reopen());
    SetNow(kStart + 99);
    EXPECT_EQ(Do(Op(Kind::kTrim)).sequence, 0u);
    SetNow(kStart + 100);
    Do(Op(Kind::kTrim));
    EXPECT_EQ(Rows(Column::kHistory).size(), sequence() - last);
    EXPECT_EQ(Rows(Column::kPrimary).size(), 2u);
    EXPECT_EQ(Ids("{}", {.as_of_ms = kStart}), "1 3");
    EXPECT_THAT(c().WatchAfter(last - 1).Next(fiber()).status().ToString(),
                HasSubstr(absl::StrCat("history begins at ", last)));
    SetNow(kStart + 200);
    Do(Op(Kind::kTrim));
  });
}

TEST_F(KeptHistory, RevisionsAheadOfTheClockDoNotHideThePast) {
  device_.options.history_ms = 10;
  Live([&] {
    Do(InsertOp("c", Numbered(2)));
    SetNow(kStart - kHour);
    const Sequence at = Do(SnapshotOp("s")).sequence;
    Delete(1);
    Insert(R"({"_id": 2})");
    EXPECT_EQ(Ids("{}", {.as_of = at}), "0 1");
    SetNow(kStart + kHour);
    Do(Op(Kind::kTrim));
    EXPECT_EQ(Ids("{}", {.snapshot = "s"}), "0 1");
  });
}

TEST_F(KeptHistory, TheMarkOfATrimmedVersionOutlastsTheOplog) {
  device_.options.history_ms = 100;
  Live([&] {
    Do(*SetPolicyOp("c", {.history_ms = 10}));
    const Sequence first = Insert(R"({"_id": 1})").sequence;
    SetNow(kStart + 50);
    Set(1, R"({"n": 1})");
    for (const int64_t later : {60, 100}) {
      SetNow(kStart + later);
      Do(Op(Kind::kTrim));
      EXPECT_EQ(Ids("{}", {.as_of = first}), "E_HISTORY_TRUNCATED");
      EXPECT_EQ(History(1).size(), 1u);
    }
  });
}

TEST_F(KeptHistory, TheFirstVersionOfTheOplogKeepsItsBase) {
  device_.options.history_ms = 10;
  Live([&] {
    const Revision base = Insert(R"({"_id": 1})").rev;
    SetNow(kStart + 10);
    Set(1, R"({"n": 1})");
    Do(Op(Kind::kTrim));
    Set(1, R"({"n": 2})");
    EXPECT_EQ(History(1).at(1).base, base);
  });
}

}  // namespace
}  // namespace lockstep::docs
