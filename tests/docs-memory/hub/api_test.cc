// The JSON API where a test must control time or order. Over HTTP: tests/e2e/hub_api.py.
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/hub/hub_receipt.h"
#include "docs-memory/hub/hub_request.h"
#include "tests/docs-memory/hub/api_hub.h"

namespace lockstep::docs {
namespace {

class HubApi : public testing::Test {
 protected:
  static Document Body(const std::string& fields) {
    return FromJson(absl::StrCat(R"({"coll": "c", )", fields, "}")).value();
  }
  // The error code; empty for success.
  std::string Call(const std::string& what, const std::string& fields) {
    return CodeIn(hub_.Call(what, Body(fields)));
  }
  Document Plan(const std::string& what, const std::string& fields) {
    return hub_.Query(what, Body(fields)).body;
  }
  // The ids of all pages, with "|" behind each page.
  std::string Pages(const std::string& fields = R"("filter": {})") {
    std::string ids;
    std::string after = "null";
    do {
      const HubReply page = hub_.Call("find", Body(absl::StrCat(fields, R"(, "after": )", after)));
      if (page.status != 200) return CodeIn(page);
      ElementReader reader(*page.body.Find("documents"));
      for (Element entry; reader.Next(&entry);) ids += ToText(*FindField(entry.value, "id"));
      ids += "|";
      after = ToText(*page.body.Find("next"));
    } while (after != "null");
    return ids;
  }
  void PutLarge(int id, int rank, size_t bytes) {
    const Document document{{"_id", id}, {"rank", rank}, {"text", std::string(bytes, 'x')}};
    EXPECT_EQ(hub_.Call("put", {{"coll", "c"}, {"doc", document}}).status, 200);
  }

  ApiHub hub_;
};

TEST_F(HubApi, ConditionsOnIdsFindWhatAFullScanFinds) {
  hub_.Run([&] {
    Call("put", R"("docs": [{"_id": 1}, {"_id": 2.5}, {"_id": 3}, {"_id": "a"}, {"_id": "ab"},
                            {"_id": {"k": 1}}, {"_id": true}])");
    for (const char* condition :
         {"1.0", "null", R"({"k": 1})", R"({"$gt": 1})", R"({"$gte": 1, "$lte": 3})",
          R"({"$lt": "ab"})", R"({"$ne": 3})", R"({"$in": ["a", 3, 3.0, 9, 1]})", R"({"$in": []})",
          R"({"$regex": "^a"})", R"({"$not": {"$gt": 2}})", R"({"$gt": {"$minKey": 1}})",
          R"({"$lt": {"$maxKey": 1}})"}) {
      const std::string filter = absl::StrCat(R"({"_id": )", condition, "}");
      EXPECT_EQ(Pages(absl::StrCat(R"("limit": 2, "filter": )", filter)),
                Pages(absl::StrCat(R"("limit": 2, "filter": {"$or": [{"x": 1}, )", filter, "]}")))
          << condition;
    }
    EXPECT_EQ(Pages(R"("limit": 2, "filter": {"_id": {"$lte": 3}})"), "12.5|3|");
  });
}

TEST_F(HubApi, ASmallDocumentDoesNotOvertakeOneThatDidNotFit) {
  hub_.Run([&] {
    for (int id = 1; id <= 5; ++id) PutLarge(id, -id, 1'000'000);
    PutLarge(6, 0, 1);
    EXPECT_EQ(Pages(R"("filter": {}, "sort": {"rank": 1})"), "5432|16|");
    EXPECT_EQ(Pages(), "1234|56|");
  });
}

TEST_F(HubApi, ASlowScanIsPagedOrRefused) {
  hub_.Run([&] {
    for (int id = 1; id <= 5; ++id) PutLarge(id, id, 1'000'000);
    hub_.pause_length = Seconds(3);
    EXPECT_EQ(Pages(R"("filter": {"rank": 5})"), "||5|");
    EXPECT_EQ(Pages(R"("filter": {"rank": 5}, "sort": {"rank": 1})"), "E_QUERY_LIMIT");
    EXPECT_EQ(Call("delete", R"("filter": {"rank": 5})"), "E_QUERY_LIMIT");
  });
}

TEST_F(HubApi, LongWorkOnOneDocumentLetsOthersRun) {
  hub_.Run([&] {
    Call("put", R"("doc": {})");
    const std::string work =
        R"({"$map": {"input": {"$range": [0, 100000]}, "in": {"$add": ["$$this", 1]}}})";
    EXPECT_EQ(Call("find", absl::StrCat(R"("filter": {"$expr": )", work, "}")), "");
    EXPECT_GT(std::exchange(hub_.pauses, 0), 5);
    EXPECT_EQ(Call("aggregate", absl::StrCat(R"("pipeline": [{"$project": {"a": )", work, "}}]")),
              "");
    EXPECT_GT(hub_.pauses, 5);
  });
}

TEST_F(HubApi, AnExpiryStaysUntilItIsRemoved) {
  hub_.Run([&] {
    EXPECT_EQ(Call("put", R"("doc": {}, "expires_at": 2000)"), "E_PARSE");
    Call("put",
         R"("docs": [{"_id": 1}, {"_id": 2}, {"_id": 3}], "expires_at": "1970-01-01T01:00:00Z")");
    Call("update", R"("filter": {"_id": 1}, "update": {"$set": {"a": 1}})");
    Call("put", R"("doc": {"_id": 2}, "expires_at": null)");
    EXPECT_EQ(Pages(), "123|");
    hub_.now_ms = 3'600'000;
    EXPECT_EQ(Pages(), "2|");
    EXPECT_EQ(Call("put", R"("doc": {"_id": 3}, "expect_rev": null)"), "");
    EXPECT_EQ(hub_.Apply("retention", {}).body.Find("expired")->int64(), 1);
    EXPECT_EQ(Pages(), "23|");
  });
}

TEST_F(HubApi, AReceiptLastsADay) {
  hub_.Run([&] {
    const Document put = Body(R"("doc": {}, "request_id": "r")");
    const auto is_replayed_after = [&](int64_t ms) {
      hub_.now_ms += ms;
      hub_.Apply("retention", {});
      return hub_.Call("put", put).body.Find("replayed")->boolean();
    };
    EXPECT_FALSE(is_replayed_after(0));
    EXPECT_TRUE(is_replayed_after(kHubReceiptLifeMs));
    EXPECT_FALSE(is_replayed_after(60'000));
  });
}

TEST_F(HubApi, AReceiptLastsADayOfElapsedTimeIfTheClockJumps) {
  hub_.version = kHubReceiptClockVersion;
  hub_.Run([&] {
    const Document put = Body(R"("doc": {}, "request_id": "r")");
    const auto minutes_remembered = [&](int64_t wall_ms_per_step) {
      int minutes = 0;
      do {
        minutes += 10;
        hub_.now_ms += wall_ms_per_step;
        hub_.Apply("retention", {{"elapsed_ms", Value(int64_t{600'000})}});
      } while (hub_.Call("put", put).body.Find("replayed")->boolean() && minutes < 3000);
      return minutes;
    };
    hub_.Call("put", put);
    EXPECT_EQ(minutes_remembered(7 * kHubReceiptLifeMs), 26 * 60);
    EXPECT_EQ(minutes_remembered(600'000), 26 * 60);
  });
}

TEST_F(HubApi, ADelayedAttemptFailsIfItsRetryWasRefused) {
  hub_.Run([&] {
    const std::string put = R"("doc": {"_id": 1}, "expect_rev": null, "request_id": "r")";
    const Document delayed = Plan("put", put);
    Call("put", R"("doc": {"_id": 1})");
    EXPECT_EQ(Call("put", put), "E_REV_MISMATCH");
    Call("delete", R"("filter": {"_id": 1})");
    EXPECT_EQ(CodeIn(hub_.Apply("commit", delayed)), "E_REV_MISMATCH");
    EXPECT_EQ(Pages(), "|");
  });
}

TEST_F(HubApi, ConcurrentUpsertsInsertOnce) {
  hub_.Run([&] {
    const std::string upsert =
        R"("filter": {"a": 1}, "update": {"$inc": {"n": 1}}, "upsert": true)";
    const Document loser = Plan("update", upsert);
    EXPECT_EQ(Call("update", upsert), "");
    EXPECT_EQ(CodeIn(hub_.Apply("commit", loser)), "E_CONTENDED");
  });
}

TEST_F(HubApi, ATokenThatIsRevokedAfterThePlanWritesNothing) {
  hub_.Run([&] {
    const Document plan = Plan("put", R"("doc": {})");
    hub_.Apply("revoke", {{"hash", Value::Binary(0, "hash")}});
    EXPECT_EQ(CodeIn(hub_.Apply("commit", plan)), "E_AUTH");
  });
}

// Older replicas count these as one word, and all replicas must decide alike.
TEST_F(HubApi, ARegisteredFilterIsAcceptedAsByOlderHubs) {
  hub_.Run([&] {
    std::string search = "-\"";
    for (int i = 0; i < 65; ++i) search += "a ";
    const Document filter{{"$text", Document{{"$search", search}}}};
    EXPECT_EQ(CodeIn(hub_.Apply("filter", {{"tenant", "t"}, {"ns", "n"}, {"filter", filter}})), "");
  });
}

}  // namespace

}  // namespace lockstep::docs
