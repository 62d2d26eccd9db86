// The millisecond at which a document expires, and who sweeps it.
#include "tests/docs-memory/store/checked_store.h"

namespace lockstep::docs {
namespace {

class Expiry : public CheckedStore {
 protected:
  static Document Dated(int id) { return Document{{"_id", id}, {"at", Value::Date(kStart)}}; }
  uint64_t Sweep(int64_t hub_ms = 0) { return Do(Op(Kind::kSweep, hub_ms)).deleted; }
  uint64_t SweepUnverified() { return store_->Write(fiber(), Op(Kind::kSweep)).value().deleted; }
};

TEST_F(Expiry, ComesWithTheEarlierOfTheOwnTimeAndTheIndex) {
  Live([&] {
    Index(R"({"at": 1})", {.expire_after_seconds = 2});
    Index(R"({"at": -1})");
    Do(InsertOp("c", {Dated(1)}, {.expires_at_ms = kStart + 1000}));
    Do(InsertOp("c", {Dated(2)}, {.expires_at_ms = kStart + 3000}));
    for (const int id : {1, 2}) {
      const int64_t end = kStart + int64_t{1000} * id;
      SetNow(end - 1);
      EXPECT_EQ(Sweep(), 0u);
      EXPECT_TRUE(c().Get(fiber(), Value(id))->has_value());
      EXPECT_EQ(Code(InsertOp("c", {Id(id)})), "E_DUPLICATE_ID");
      SetNow(end);
      EXPECT_FALSE(c().Get(fiber(), Value(id))->has_value());
      EXPECT_EQ(Ids("{}", {.as_of_ms = end}), Ids());
      EXPECT_EQ(Sweep(), 1u);
      EXPECT_EQ(History(id).at(1).base, History(id).at(0).rev);
    }
  });
}

TEST_F(Expiry, CanBePutOffAndFreesTheId) {
  Live([&] {
    Insert(R"({"_id": 1, "n": 1})", {.expires_at_ms = kStart + 1});
    EXPECT_EQ(Set(1, R"({"n": 1})", {.expires_at_ms = kStart + 1}).modified, 0u);
    EXPECT_EQ(Set(1, R"({"n": 1})", {.expires_at_ms = kStart + 2}).modified, 1u);
    SetNow(kStart + 2);
    Insert(R"({"_id": 1})", {.expires_at_ms = kStart + 3});
    Do(PurgeOp("c", Value(1)));
  });
}

TEST_F(Expiry, OfSyncedDocumentsFollowsTheHub) {
  Live([&] {
    Index(R"({"at": 1})", {.expire_after_seconds = 2});
    MustEnable(fiber(), *store_);
    Do(InsertOp("c", {Dated(1)}));
    Insert(R"({"_id": 2})", {.expires_at_ms = kStart + 1});
    SetNow(kStart + kHour);
    EXPECT_EQ(Sweep(), 0u);
    EXPECT_EQ(Sweep(kStart + 1999), 0u);
    EXPECT_EQ(Sweep(kStart + 2000), 1u);
  });
}

TEST_F(Expiry, ASweepDeletesAThousandDocuments) {
  Live([&] {
    Index(R"({"at": 1})", {.sparse = true, .expire_after_seconds = 2});
    Do(InsertOp("c", {Dated(-1)}));
    Do(InsertOp("c", Numbered(1001), {.expires_at_ms = kStart + 1}));
    SetNow(kStart + kHour);
    EXPECT_EQ(Sweep(), 1000u);
    EXPECT_EQ(Sweep(), 2u);
  });
}

TEST_F(Expiry, SyncedDocumentsDoNotStarveLocalOnes) {
  Live([&] {
    MustEnable(fiber(), *store_, {"synced"});
    CHECK_OK(Try(InsertOp("synced", Numbered(10'001), {.expires_at_ms = kStart + 2})));
    SetNow(kStart + kHour);
    // One expires after the synced documents, and the next one before them.
    for (const int ms : {3, 1}) {
      CHECK_OK(Try(InsertOp("c", {Id(ms)}, {.expires_at_ms = kStart + ms})));
      EXPECT_EQ(SweepUnverified() + SweepUnverified(), 1u);
    }
    store_.reset();
  });
}

TEST_F(Expiry, ASweepPassesOverAnIndexThatIsNotBuilt) {
  Live([&] {
    Do(InsertOp("c", {Dated(1)}));
    SetNow(kStart + kHour);
    DoTogether(
        {*CreateIndexOp("c", Json(R"({"at": 1})"), {.expire_after_seconds = 2}), Op(Kind::kSweep)});
    EXPECT_EQ(Sweep(), 1u);
  });
}

}  // namespace
}  // namespace lockstep::docs
