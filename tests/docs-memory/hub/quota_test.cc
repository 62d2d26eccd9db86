// What a quota trims and counts, and purges beside it.
#include <gtest/gtest.h>

#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/hub_usage.h"
#include "docs-memory/store/synced_purge.h"
#include "tests/docs-memory/hub/api_hub.h"

namespace lockstep::docs {
namespace {

class HubQuotaTest : public testing::Test {
 protected:
  static constexpr uint64_t kAuthor = uint64_t{1} << 32;
  static constexpr uint64_t kCopy = uint64_t{2} << 32;

  HubQuotaTest() {
    hub_.version = 5;
    hub_.space_limit = 100;
  }

  static PushChange Write(int id, uint64_t ms, uint64_t base_ms = 0) {
    return {0,
            "c",
            id,
            {{{ms, 0, kAuthor}, false, 0, 0, Document{{"_id", id}}.bytes()},
             {base_ms, 0, base_ms == 0 ? 0 : kAuthor},
             {}}};
  }

  static PushChange Delete(int id, uint64_t ms, std::vector<Revision> resolves = {}) {
    return {0, "c", id, {{{ms, 0, kAuthor}, true, 0, 0, ""}, {}, std::move(resolves)}};
  }

  ChangeVerdict Send(PushChange change, uint64_t node = kAuthor) {
    change.number = ++numbers_[node];
    const PushRequest request{"t", "n", node, 0, change.number, 0, {change}};
    return DecodePushAnswer(hub_.Apply("push", Encode(request)).body.view())->verdicts.at(0);
  }

  void SetClaims(const Claims& claims) {
    hub_.Apply("token", {{"hash", Value::Binary(0, "hash")}, {"claims", Encode(claims)}});
  }
  int64_t Usage(const char* owner) {
    return hub_.Query("usage", {{"owner", owner}}).body.Find("bytes")->int64();
  }

  bool TrailHas(const std::string& text) {
    SetClaims({"t", {"other"}, kMayAudit, 0, 0, 0, {}});
    return hub_.Query("audit", {{"tenant", "t"}}).body.bytes().find(text) != std::string::npos;
  }

  ApiHub hub_;
  std::map<uint64_t, uint64_t> numbers_;
};

TEST_F(HubQuotaTest, ManyDeletionsCostNoOlderWriteButTheOldestAuditRecords) {
  hub_.Run([&] {
    Send(Write(-1, 400));
    const auto pull = [&](const Value& mark) {
      return hub_.Query("pull", {{"tenant", "t"}, {"ns", "n"}, {"lineage", mark}});
    };
    const Value mark(*pull("").body.Find("lineage"));
    for (int id = 1; id <= 7000; ++id) Send(Delete(id, 1000 + id));
    EXPECT_EQ(Send(Write(0, 500), kCopy).code, "");
    EXPECT_EQ(Send(Write(1, 600), kCopy).code, "E_DELETED");
    EXPECT_EQ(Send(Write(2, 1500, 1002)).code, "");
    EXPECT_EQ(pull(mark).status, 200);
    EXPECT_EQ(pull("2.0000000000000001-0000000000000001").status, 409);
    SetClaims({"t", {"n"}, kMayAudit | kMayPush, 0, 0, 0, {}});
    const auto last_of = [&](int limit) {
      return hub_.Query("audit", {{"tenant", "t"}, {"limit", limit}}).body.Find("last")->int64();
    };
    EXPECT_EQ(last_of(1), 1);  // the administrator's
    EXPECT_GT(last_of(2), 3000);
    for (int id = 7001; id <= 10'000; ++id) Send(Delete(id, 1000 + id));
    EXPECT_EQ(Send(Write(-2, 500), kCopy).code, "");
    EXPECT_EQ(Send(Write(3, 600), kCopy).code, "E_DELETED");
  });
}

TEST_F(HubQuotaTest, ManyPurgesCountAndAFullUserStillPurges) {
  hub_.Run([&] {
    for (int id = 1; id <= 12'000; ++id) Send(Delete(id, 1000 + id, {kPurgeMark}));
    EXPECT_GT(Usage("t"), 100'000);
    Send(Write(0, 500));
    PushRequest request{
        "t", "n", kAuthor, 0, 0, 0, {Delete(-1, 600, {kPurgeMark}), Delete(0, 700, {kPurgeMark})}};
    for (PushChange& change : request.changes) change.number = ++numbers_[kAuthor];
    const auto answer = DecodePushAnswer(
        hub_.Apply("push", AsDeletionsOverQuota(Encode(request)).value()).body.view());
    EXPECT_EQ(answer->verdicts.at(0).code, "E_QUOTA");
    EXPECT_EQ(answer->verdicts.at(1).detail, kPurgedDetail);
  });
}

TEST_F(HubQuotaTest, ACopyDoesNotRepeatAPurgeAfterOneWithASlowerClock) {
  hub_.Run([&] {
    for (const uint64_t ms : {600, 500}) Send(Delete(1, ms, {kPurgeMark}));
    Send(Write(1, 550, 500));
    const ChangeVerdict verdict = Send(Delete(1, 600, {kPurgeMark}), kCopy);
    EXPECT_EQ(verdict.code, "E_FORGOTTEN");
    EXPECT_EQ(verdict.winner.ms, 550U);
  });
}

TEST_F(HubQuotaTest, ACopyDoesNotRepeatAPurgeThatWasOnlyADeletion) {
  hub_.Run([&] {
    const HubReply filter =
        hub_.Apply("filter", {{"tenant", "t"}, {"ns", "n"}, {"filter", Document{{"_id", 1}}}});
    SetClaims({"t", {"n"}, kMayPush, 0, 0, 0, {*FromHex("id", filter.body.Find("id")->string())}});
    EXPECT_EQ(Send(Delete(1, 600, {kPurgeMark})).detail, kOnlyDeletedDetail);
    SetClaims({"t", {"n"}, kMayPush, 0, 0, 0, {}});
    EXPECT_EQ(Send(Delete(1, 500, {kPurgeMark})).detail, kPurgedDetail);
    Send(Write(1, 550, 500));
    const ChangeVerdict verdict = Send(Delete(1, 600, {kPurgeMark}), kCopy);
    EXPECT_EQ(verdict.code, "E_FORGOTTEN");
    EXPECT_EQ(verdict.winner.ms, 550U);
  });
}

TEST_F(HubQuotaTest, ARestoredHubTakesOnlyThoseFilteredPurgesThatAHubHasAllowed) {
  hub_.Run([&] {
    const HubReply filter =
        hub_.Apply("filter", {{"tenant", "t"}, {"ns", "n"}, {"filter", Document{{"_id", 1}}}});
    SetClaims({"t", {"n"}, kMayPush, 0, 0, 0, {*FromHex("id", filter.body.Find("id")->string())}});
    EXPECT_EQ(Send(Delete(1, 600, {kPurgeMark, kRepeatMark})).detail, kOnlyDeletedDetail);
    EXPECT_EQ(Send(Delete(2, 700, {kPurgeMark, MarkOfErasure({700, 0, kAuthor})})).detail,
              kPurgedDetail);
  });
}

TEST_F(HubQuotaTest, ACopyDoesNotRepeatAPurgeWhoseTombstoneWasDropped) {
  hub_.version = 4;
  hub_.Run([&] {
    Send(Delete(1, 600, {kPurgeMark}));
    hub_.now_ms += 2 * HubPolicy::kDefaultRetentionMs;
    EXPECT_EQ(hub_.Apply("retention", {}).body.Find("purged")->int64(), 1);
    hub_.Upgrade();
    EXPECT_EQ(Send(Delete(1, 500, {kPurgeMark})).detail, kPurgedDetail);
    Send(Write(1, 550, 500));
    const ChangeVerdict verdict = Send(Delete(1, 600, {kPurgeMark}), kCopy);
    EXPECT_EQ(verdict.code, "E_FORGOTTEN");
    EXPECT_EQ(verdict.winner.ms, 550U);
  });
}

TEST_F(HubQuotaTest, ACopyDoesNotRepeatAPurgeThatTheUpgradeDropped) {
  hub_.version = 4;
  hub_.Run([&] {
    Send(Delete(1, 600, {kPurgeMark}));
    Send(Write(1, 650, 600));
    PushChange deletion = Delete(1, 700);
    deletion.edit.base = {650, 0, kAuthor};
    Send(deletion);
    Send(Delete(1, 500, {kPurgeMark}));
    hub_.Upgrade();
    Send(Write(1, 550, 500));
    const ChangeVerdict verdict = Send(Delete(1, 600, {kPurgeMark}), kCopy);
    EXPECT_EQ(verdict.code, "E_FORGOTTEN");
    EXPECT_EQ(verdict.winner.ms, 550U);
  });
}

TEST_F(HubQuotaTest, TheUpgradeKeepsADocumentThatWasInsertedAfterItsPurges) {
  hub_.version = 4;
  hub_.Run([&] {
    Send(Delete(1, 600, {kPurgeMark}));
    Send(Write(1, 650, 600));
    Send(Delete(1, 500, {kPurgeMark}));
    hub_.Upgrade();
    EXPECT_EQ(Send(Delete(1, 600, {kPurgeMark}), kCopy).winner.ms, 650U);
  });
}

TEST_F(HubQuotaTest, APurgeThatTheUpgradeFinishedRejectsAnOlderInsertion) {
  hub_.version = 4;
  hub_.Run([&] {
    for (const uint64_t ms : {500, 600}) Send(Delete(1, ms, {kPurgeMark}));
    hub_.Upgrade();
    EXPECT_EQ(Send(Write(1, 400)).code, "E_DELETED");
  });
}

TEST_F(HubQuotaTest, TheAuditQueueOfATokenGoesWithItOrItsUser) {
  hub_.Run([&] {
    for (const char* command : {"revoke", "erase-user"}) {
      SetClaims({"t", {"n"}, kMayPush, 0, 0, 0, {}});
      hub_.Apply("push", Encode(PushRequest{"t", "other", kAuthor, 0, 0, 0, {}}));
      EXPECT_TRUE(hub_.HasRow(machine::Column::kIndex, "b"));
      hub_.Apply(command, {{"hash", Value::Binary(0, "hash")}, {"tenant", "t"}, {"ns", "n"}});
      hub_.Apply("erase-step", {});
      EXPECT_FALSE(hub_.HasRow(machine::Column::kIndex, "b")) << command;
    }
  });
}

TEST_F(HubQuotaTest, ACopyDoesNotRepeatAPurgeThatARestoreHasLost) {
  hub_.Run([&] {
    Send(Delete(1, 500, {kPurgeMark}));
    Send(Write(1, 700, 500));
    EXPECT_EQ(Send(Delete(1, 600, {kPurgeMark}), kCopy).code, "E_FORGOTTEN");
    EXPECT_EQ(Send(Delete(1, 800, {kPurgeMark}), kCopy).detail, kPurgedDetail);
  });
}

TEST_F(HubQuotaTest, TheUpgradeErasesAConcurrentEditButNoLaterInsertion) {
  hub_.version = 4;
  hub_.Run([&] {
    for (const int id : {1, 2, 3}) {
      Send(Write(id, 400));
      for (const uint64_t ms : {500, 600}) Send(Delete(id, ms, {kPurgeMark}));
    }
    Send(Write(1, 700));
    Send(Write(2, 700, 600));
    Send(Write(3, 700, 400));
    hub_.Upgrade();
    const auto page =
        DecodePullAnswer(hub_.Query("pull", {{"tenant", "t"}, {"ns", "n"}}).body.view());
    EXPECT_EQ(page->changes.at(0).heads.winner()->rev.ms, 700U);
    EXPECT_EQ(page->changes.at(1).heads.winner()->rev.ms, 700U);
    EXPECT_EQ(page->changes.at(2).heads.erased.ms, 600U);
  });
}

TEST_F(HubQuotaTest, APurgeAfterARestoreSparesLaterWritesWhateverTheClocksSay) {
  hub_.Run([&] {
    hub_.Apply("epoch", {});
    int id = 0;
    // The hub's time is 1,000,000.
    for (const auto& [purge_ms, write_ms] :
         {std::pair(600, 700), {600, 500}, {1'060'000, 1'000'000}}) {
      PushChange write = Write(++id, write_ms);
      write.edit.head.rev.node = kCopy;
      const uint64_t sequence = Send(write, kCopy).sequence;
      EXPECT_EQ(Send(Delete(id, purge_ms, {kPurgeMark, kRepeatMark})).code, "E_FORGOTTEN");
      EXPECT_EQ(Send(Delete(id, 1'070'000, {kPurgeMark})).sequence, sequence + 2)
          << "the refusal resends the document";
    }
  });
}

TEST_F(HubQuotaTest, APurgeAfterARestoreSparesASlowWriteOfAnyAuthor) {
  hub_.Run([&] {
    int id = 0;
    // A store that has rejoined, a copy of the purging store, and the hub's merge.
    for (const uint64_t author : {2 * kCopy, WriterOf(kAuthor, 1), WriterOf(1, 1)}) {
      PushChange write = Write(++id, 500);
      write.edit.head.rev.node = author;
      Send(write, kCopy);
      EXPECT_EQ(Send(Delete(id, 600, {kPurgeMark, kRepeatMark})).code, "E_FORGOTTEN") << id;
    }
  });
}

TEST_F(HubQuotaTest, APurgeAfterARestoreErasesTheUploadOfAStaleStore) {
  hub_.Run([&] {
    PushChange upload = Write(1, 500);
    upload.edit.head.rev.node = 2 * kCopy;
    upload.merge = Document{{"upload", true}};
    Send(upload, kCopy);
    EXPECT_EQ(Send(Delete(1, 600, {kPurgeMark, kRepeatMark})).detail, kPurgedDetail);
  });
}

TEST_F(HubQuotaTest, TheFirstWriteOfAHubIsNotTakenForARestore) {
  hub_.Run([&] {
    PushChange write = Write(1, 1'000'000);
    write.edit.head.rev.node = kCopy;
    Send(write, kCopy);
    EXPECT_EQ(Send(Delete(1, 1'060'000, {kPurgeMark, kRepeatMark})).detail, kPurgedDetail);
  });
}

TEST_F(HubQuotaTest, AnOlderStoreRepeatsAPurgeToo) {
  hub_.Run([&] {
    Send(Write(1, 500));
    EXPECT_EQ(Send(Delete(1, 600, {MarkOfErasure({600, 0, kAuthor})}), kCopy).detail,
              kPurgedDetail);
  });
}

TEST_F(HubQuotaTest, TheUpgradeSparesAnEditAfterARepeatedPurge) {
  hub_.version = 4;
  hub_.Run([&] {
    Send(Write(1, 400));
    Send(Write(1, 700, 400));
    Send(Delete(1, 600, {kPurgeMark, kRepeatMark}));
    hub_.Upgrade();
    EXPECT_GT(Usage("t"), 0);
  });
}

TEST_F(HubQuotaTest, WritesAndRefusalsPushOutNoRecordOfAnErasure) {
  hub_.Run([&] {
    for (const uint64_t ms : {500, 600}) Send(Delete(1, ms, {kPurgeMark}));
    Send(Write(2, 700));
    for (const char* command : {"erase", "filter"})
      hub_.Apply(command, {{"tenant", "t"}, {"ns", "n"}, {"coll", "c"}, {"id", 2}});
    for (int id = 3; id < 6000; ++id) {
      Send(Delete(id, 1000 + id));
      hub_.Apply("push", Encode(PushRequest{"t", "other", kAuthor, 0, 0, 0, {}}));
    }
    for (const char* action : {"trimmed", "purge", "erase", "filter"}) {
      const std::string field = Document{{"action", action}}.bytes();
      EXPECT_TRUE(TrailHas(field.substr(4, field.size() - 5))) << action;
    }
    EXPECT_TRUE(TrailHas("again"));
  });
}

TEST_F(HubQuotaTest, RefusalsStoreNothingInTheNameOfAnErasedUser) {
  hub_.Run([&] {
    hub_.Apply("erase-user", {{"tenant", "t"}, {"ns", "robert"}});
    hub_.Apply("erase-step", {});
    hub_.vouched = Encode(Claims{"t", {"robert"}, kMayPush, 0, 0, 0, {}});
    EXPECT_EQ(hub_.Apply("push", Encode(PushRequest{"t", "n", kAuthor, 0, 0, 0, {}})).status, 403);
    EXPECT_FALSE(hub_.HasRow(machine::Column::kIndex, "b"));
    hub_.vouched = Document();
    hub_.Apply("push", Encode(PushRequest{"t", "robert", kAuthor, 0, 0, 0, {}}));
    EXPECT_FALSE(TrailHas("robert"));
  });
}

TEST_F(HubQuotaTest, TrimsALongListOfAncestors) {
  hub_.Run([&] {
    PushChange change = Write(1, 5000);
    for (uint64_t ms = 1; ms < 1000; ++ms) change.edit.resolves.push_back({ms, 0, kCopy});
    EXPECT_EQ(Send(change).code, "");
    EXPECT_LT(Usage(""), 500);
  });
}

TEST_F(HubQuotaTest, AnErasureRewritesTheFilesAndFreesAllSpace) {
  hub_.Run([&] {
    Send(Write(1, 500));
    hub_.Apply("erase", {{"tenant", "t"}, {"ns", "n"}, {"coll", "c"}, {"id", 1}});
    EXPECT_TRUE(hub_.Query("purge-due", {{"member", HexOf(1)}}).body.Find("purge"));
    EXPECT_EQ(Usage("t"), 0);
    EXPECT_EQ(Usage(""), 0);
  });
}

TEST_F(HubQuotaTest, AFilteredTokenPurgesOnlyItsOwnDocuments) {
  hub_.Run([&] {
    for (const int id : {1, 2}) Send(Write(id, 500));
    const HubReply filter =
        hub_.Apply("filter", {{"tenant", "t"}, {"ns", "n"}, {"filter", Document{{"_id", 1}}}});
    SetClaims({"t", {"n"}, kMayPush, 0, 0, 0, {*FromHex("id", filter.body.Find("id")->string())}});
    EXPECT_EQ(Send(Delete(1, 600, {kPurgeMark})).detail, kPurgedDetail);
    EXPECT_EQ(Send(Delete(2, 700, {kPurgeMark})).code, "E_FORBIDDEN");
    EXPECT_NE(Send(Delete(3, 800, {kPurgeMark})).detail, kPurgedDetail);
  });
}

TEST_F(HubQuotaTest, ACopyDoesNotRepeatAPurgeAfterALaterOne) {
  hub_.Run([&] {
    for (const uint64_t ms : {500, 600}) Send(Delete(1, ms, {kPurgeMark}));
    Send(Write(1, 700, 600));
    EXPECT_EQ(Send(Delete(1, 500, {kPurgeMark}), kCopy).winner.ms, 700U);
  });
}

}  // namespace
}  // namespace lockstep::docs
