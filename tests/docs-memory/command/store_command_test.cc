// Commands for indexes, collections, policies and the store, beside the C++ interface.
#include "docs-memory/bson/error.h"
#include "tests/docs-memory/command/command_test.h"

namespace lockstep::docs {
namespace {

using StoreCommandTest = CommandTest;

TEST_F(StoreCommandTest, IndexesAreMadeListedAndDropped) {
  const std::string index = R"({ "key" : { "mail" : 1 }, "name" : "m", "unique" : true, )"
                            R"("partialFilterExpression" : { "active" : true })";
  const Document made = Done(R"({"createIndexes": "c", "indexes": [)" + index +
                             R"(}, {"key": {"text": "text"}, "default_language": "english"},
                                   {"key": {"seen": -1}, "expireAfterSeconds": 60}]})");
  EXPECT_EQ(At(made, "numIndexesBefore"), "0");
  EXPECT_EQ(At(made, "numIndexesAfter"), "3");
  const Document listed = Done(R"({"listIndexes": "c"})");
  EXPECT_EQ(At(listed, "cursor.firstBatch.0"), index + R"(, "state" : "ready" })");
  EXPECT_EQ(At(listed, "cursor.firstBatch.1.expireAfterSeconds"), "60");
  EXPECT_EQ(At(listed, "cursor.firstBatch.2.key"), R"({ "text" : "text" })");
  EXPECT_EQ(At(listed, "cursor.firstBatch.2.default_language"), "\"english\"");
  const CollectionInfo* const info = store_->state()->catalog->Find("c");
  EXPECT_TRUE(info->Index("m")->options.unique);
  EXPECT_TRUE(info->Index("text_text")->options.words.is_stemmed);
  Done(R"({"dropIndexes": "c", "index": "m"})");
  EXPECT_EQ(Refused(R"({"dropIndexes": "c", "index": ["m"]})").substr(0, 7), "E_INDEX");
  EXPECT_EQ(At(Done(R"({"dropIndexes": "c", "index": "*"})"), "nIndexesWas"), "2");
  EXPECT_EQ(At(Done(R"({"listIndexes": "c"})"), "cursor.firstBatch"), "[  ]");
}

TEST_F(StoreCommandTest, AnIndexThatDocumentsViolateIsAFailure) {
  ASSERT_TRUE(c().InsertMany({{{"n", 1}}, {{"n", 1}}}).ok());
  const Document reply =
      Run(R"({"createIndexes": "c", "indexes": [{"key": {"n": 1}, "unique": true}]})");
  EXPECT_EQ(At(reply, "code"), "\"E_UNIQUE\"");
  EXPECT_EQ(At(reply, "numIndexesAfter"), "0");
  // The C++ interface leaves the index as failed, as a crash during the command would.
  EXPECT_FALSE(c().CreateIndex({{"n", 1}}, {.unique = true}).ok());
  Done(R"({"createIndexes": "c", "indexes": [{"key": {"n": 1}}]})");
  EXPECT_EQ(At(Done(R"({"listIndexes": "c"})"), "cursor.firstBatch.0.state"), "\"ready\"");
}

TEST_F(StoreCommandTest, ADroppedCollectionIsListedAgainAfterAWrite) {
  Done(R"({"bulkWrite": 1, "commands": [{"insert": "c", "documents": [{}, {}]}]})");
  Done(R"({"aggregate": "c", "pipeline": [{"$out": "d"}]})");
  Done(R"({"drop": "c"})");
  EXPECT_EQ(At(Done(R"({"listCollections": 1})"), "cursor.firstBatch.0.name"), "\"d\"");
  Done(R"({"aggregate": "d", "pipeline": [{"$limit": 1}, {"$merge": "c"}]})");
  EXPECT_EQ(*c().Count({}), 1u);
  EXPECT_FALSE(c().policy().is_dropped);
  EXPECT_EQ(Refused(R"({"create": "c"})"), "E_COMMAND create");
}

TEST_F(StoreCommandTest, APolicyIsWhatTheStoreHasThen) {
  const std::string policy = R"({ "versions_max" : 3, "append_only" : true, )"
                             R"("schema" : { "required" : [ "n" ] } })";
  Done(R"({"setPolicy": "c", "policy": )" + policy + "}");
  EXPECT_EQ(ToJson(c().policy().Describe()), policy);
  EXPECT_EQ(At(Done(R"({"listCollections": 1})"), "cursor.firstBatch.0"),
            R"({ "name" : "c", "type" : "collection", "policy" : )" + policy + " }");
  EXPECT_EQ(Refused(R"({"insert": "c", "documents": [{}]})").substr(0, 8), "E_SCHEMA");
  EXPECT_EQ(Refused(R"({"setPolicy": "c", "policy": {"versions": 3}})"),
            "E_COMMAND policy.versions");
  Done(R"({"setPolicy": "c", "policy": {"append_only": false}})");
  EXPECT_EQ(c().policy(), CollectionPolicy());
}

TEST_F(StoreCommandTest, TellsAndSyncsTheStore) {
  Done(R"({"insert": "c", "documents": [{}], "durability": "async"})");
  Done(R"({"fsync": 1})");
  const Document status = Done(R"({"status": 1, "metrics": true})");
  EXPECT_EQ(At(status, "sequence"), std::to_string(store_->status().state.sequence));
  EXPECT_EQ(At(status, "collections"), "1");
  EXPECT_EQ(At(status, "writable"), "true");
  EXPECT_NE(status.Find("metrics")->string().find("docs_sequence"), std::string_view::npos);
}

TEST_F(StoreCommandTest, AClosedStoreIsToldOfAsOne) {
  ASSERT_TRUE(store_->Close().ok());
  EXPECT_EQ(Refused(R"({"insert": "c", "documents": [{}]})"), "E_READ_ONLY");
}

TEST(OpenRequestTest, ReadsOptionsAndNamesWhatIsWrong) {
  const auto request = ParseOpenRequest(
      Json(R"({"passphrase": "p", "durability": "async", "cacheBytes": 1000, "historyMs": 5,
               "documentBytesMax": 2000, "audit": true, "cursorsMax": 7, "cursorIdleMs": 9})"));
  ASSERT_TRUE(request.ok()) << request.status();
  EXPECT_EQ(request->store.passphrase, "p");
  EXPECT_EQ(request->store.cache_bytes, 1000u);
  EXPECT_EQ(request->store.store.history_ms, 5);
  EXPECT_EQ(request->store.store.rules.bytes_max, 2000u);
  EXPECT_TRUE(request->store.store.audit);
  EXPECT_EQ(request->commands.durability, Durability::kAsync);
  EXPECT_EQ(request->commands.cursors.count_max, 7u);
  EXPECT_EQ(request->commands.cursors.idle_max.count(), 9);
  const auto field = [](const char* options) {
    const auto refused = ParseOpenRequest(Json(options));
    EXPECT_EQ(CodeOf(refused.status()), "E_COMMAND");
    return DetailOf(refused.status()).value_or(ErrorDetail()).field;
  };
  EXPECT_EQ(field(R"({"pasphrase": "p"})"), "pasphrase");
  EXPECT_EQ(field(R"({"durability": "fast"})"), "durability");
  EXPECT_EQ(field(R"({"documentBytesMax": 100000000})"), "documentBytesMax");
  EXPECT_EQ(field(R"({"cursorsMax": 0})"), "cursorsMax");
}

}  // namespace
}  // namespace lockstep::docs
