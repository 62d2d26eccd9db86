// What writes return, what they refuse, and what the audit trail says of them.
#include "tests/docs-memory/store/checked_store.h"

namespace lockstep::docs {
namespace {

using testing::HasSubstr;
class WriteResults : public CheckedStore {
 protected:
  absl::StatusOr<WriteResult> Batch(const std::vector<Operation>& operations,
                                    BatchMode mode = BatchMode::kAtomic) {
    auto result = store_->WriteBatch(fiber(), operations, Durability::kSync, mode);
    Verify();
    return result;
  }
  std::string Why(const Operation& operation) { return Try(operation).ToString(); }
  std::vector<AuditRecord> Trail(const AuditQuery& query = {}) {
    return ReadAudit(fiber(), *state().view, query).value();
  }
};

TEST_F(WriteResults, ExpectationsSayWhatHappenedToTheDocument) {
  Live([&] {
    Do(ExpectOp("c", Value(1), {}));
    const Revision first = Insert(R"({"_id": 1})").rev;
    Do(ExpectOp("c", Value(1), first));
    EXPECT_THAT(Why(ExpectOp("c", Value(1), {})), HasSubstr("was inserted"));
    const Revision second = Set(1, R"({"n": 1})", {.expect_rev = first}).rev;
    EXPECT_THAT(Why(ExpectOp("c", Value(1), first)), HasSubstr("was changed"));
    EXPECT_THAT(Why(SetOp(1, R"({"n": 2})", {.expect_rev = first})), HasSubstr(second.ToText()));
    Delete(1);
    EXPECT_EQ(History(1).back().base, second);
    EXPECT_THAT(Why(ExpectOp("c", Value(1), second)), HasSubstr("was deleted"));
    EXPECT_THAT(Why(InsertOp("c", {Id(1)}, {.expect_rev = second})), HasSubstr("none"));
    EXPECT_EQ(Code(SetOp(1, R"({"n": 2})", {.expect_rev = second})), "E_REV_MISMATCH");
    EXPECT_EQ(Code(ExpectOp("$", Value(1), {})), "E_COLLECTION_NAME");
    EXPECT_EQ(Code(ExpectOp("c", Value::Array({}), {})), "E_ID_INVALID");
  });
}

TEST_F(WriteResults, ABatchAddsUpItsOperations) {
  Live([&] {
    Do(*SetPolicyOp(
        "c", {.schema = Json(R"({"required": ["first", "second"]})"), .schema_warns = true}));
    const WriteResult all = Batch({InsertOp("c", {Id(1), Json(R"({"_id": 2, "first": 1})")}),
                                   FindAnd(SetOp(1, R"({"n": 1})")), SetOp(1, R"({"n": 1})"),
                                   DeleteOp("c", Id(2), false), ExpectOp("c", Value(2), {})})
                                .value();
    EXPECT_EQ(absl::StrCat(all.inserted, all.matched, all.modified, all.deleted, all.ids.size()),
              "22112");
    EXPECT_TRUE(all.document == Id(1));
    EXPECT_EQ(all.sequence, sequence());
    EXPECT_EQ(all.rev, History(2).back().rev);
    EXPECT_THAT(all.warning.ToString(), HasSubstr("first"));
    Do(*SetPolicyOp("c", {}));
    EXPECT_TRUE(Insert(R"({"_id": 3})").warning.ok());
    EXPECT_EQ(Do(*SetPolicyOp("c", {})).sequence, 0u);
  });
}

TEST_F(WriteResults, BatchesOfOneGroupAreUndoneSeparately) {
  Live([&] {
    fiber::Scope writers(fiber().scheduler());
    for (const int id : {1, 2, 3, 4}) {
      writers.Spawn("writer", [&, id](Fiber& writing) {
        const Operation insert = InsertOp("c", {Id(id), Id(id % 2 == 0 ? id : -id)});
        EXPECT_EQ(store_->WriteBatch(writing, {insert}, Durability::kSync).ok(), id % 2 != 0);
      });
    }
    fiber().SleepFor(Seconds(1));
    EXPECT_EQ(Ids(), "-3 -1 1 3");
    Verify();
  });
}

TEST_F(WriteResults, LimitsHoldOnBothSides) {
  Live([&] {
    std::vector<Operation> operations(kBatchOperationsMax);
    EXPECT_TRUE(Batch(operations).ok());
    operations.emplace_back();
    EXPECT_EQ(CodeOf(Batch(operations).status()), "E_BATCH");
    EXPECT_EQ(Code(InsertOp("c", {Id(1)}, {.resolves = std::vector<Revision>(11)})), "E_BATCH");
    Insert(R"({"_id": 1})", {.resolves = std::vector<Revision>(10)});
    Operation policy = SetPolicyOp("c", {.history_ms = 0, .versions_max = 1'000'000}).value();
    Do(policy);
    EXPECT_FALSE(SetPolicyOp("c", {.versions_max = 1'000'001}).ok());
    policy.update = CollectionPolicy{.history_ms = -1}.Describe();
    EXPECT_EQ(Code(policy), "E_POLICY");
    EXPECT_TRUE(CollectionPolicy().Describe().empty());
    EXPECT_THAT(Why(DropSnapshotOp("$")), HasSubstr("1 to 120"));
  });
}

TEST_F(WriteResults, AReplacementKeepsItsId) {
  Live([&] {
    const WriteOptions upsert{.upsert = true};
    EXPECT_EQ(Code(ReplaceOp("c", Id(1), Id(2), upsert)), "E_ID_IMMUTABLE");
    EXPECT_EQ(Do(ReplaceOp("c", Json(R"({"n": 1})"), Id(1), upsert)).inserted, 0u);
    EXPECT_EQ(Code(ReplaceOp("c", Id(1), Id(2))), "E_ID_IMMUTABLE");
    EXPECT_EQ(Do(ReplaceOp("c", Json(R"({"n": 1})"), {}, upsert)).ids.at(0).type(), Type::kBinary);
    EXPECT_EQ(Do(ReplaceOp("c", Id(3), Document{{"_id", int64_t{3}}}, upsert)).ids.at(0).type(),
              Type::kInt64);
  });
}

TEST_F(WriteResults, APurgeNeedsOneDocument) {
  Live([&] {
    EXPECT_EQ(Do(PurgeOp("c", Value(1))).deleted, 0u);
    EXPECT_THAT(Why(Op(Kind::kPurge)), HasSubstr("say whose"));
    EXPECT_EQ(Code(PurgeOp("c", Value::Array({}))), "E_ID_INVALID");
    Insert(R"({"_id": 2})");
    EXPECT_EQ(Do(PurgeOp("c", Value(1))).deleted, 0u);
    const Revision rev = Insert(R"({"_id": 1})").rev;
    Watch all(*store_, "", sequence());
    Do(PurgeOp("c", Value(1)));
    EXPECT_EQ(all.Next(fiber())->value().base, rev);
    EXPECT_EQ(History(2).size(), 1u);
  });
}

TEST_F(WriteResults, APositionalProjectionNeedsTheDocumentBefore) {
  Live([&] {
    Insert(R"({"_id": 1, "a": [4, 5]})");
    Operation update =
        FindAnd(SetOp(2, R"({"n": 1})", {.pick = {.projection = Json(R"({"a.$": 1})")}}));
    EXPECT_EQ(Code(update), "E_PROJECTION");
    EXPECT_EQ(Ids("{}", {.projection = update.options.pick.projection}), "E_PROJECTION");
    update.filter = Json(R"({"a": 5})");
    EXPECT_TRUE(Do(update).document == Json(R"({"_id": 1, "a": [5]})"));
    update.options.pick.returns = PickOptions::Returns::kAfter;
    EXPECT_EQ(Code(update), "E_PROJECTION");
  });
}

TEST_F(WriteResults, AnAuditRecordNamesEachChange) {
  device_.options.audit = true;
  Live([&] {
    const Revision put = Insert(R"({"_id": 1})", {.actor = "carol"}).rev;
    const Revision creation{put.ms, 0, put.node};
    const Value changes = Value::Array({Document{{"rev", creation.ToText()}, {"op", "other"}},
                                        Document{{"id", 1}, {"rev", put.ToText()}, {"op", "put"}}});
    const Document wanted{{"time", Value::Date(kStart)}, {"actor", "carol"},
                          {"action", "insert"},          {"collection", "c"},
                          {"decision", "allow"},         {"count", int64_t{2}},
                          {"changes", changes}};
    EXPECT_EQ(ToJson(Trail().at(0).document), ToJson(wanted));
    EXPECT_EQ(DecodeOplogRow(Rows(Column::kHistory).at(OplogKey(sequence())))->document, "");
    EXPECT_EQ(Code(Op(Kind::kSyncRejoin)), "E_SYNCED");
    EXPECT_FALSE(Batch({ExpectOp("c", Value(2), {}), ExpectOp("c", Value(1), {})}).ok());
    Delete(1);
    EXPECT_EQ(Trail().size(), 2u);
    EXPECT_EQ(Trail({.limit = 1}).size(), 1u);
  });
}

TEST_F(WriteResults, ABatchOfWhichAllIsRefusedIsAuditedInEveryMode) {
  device_.options.audit = true;
  Live([&] {
    Insert(R"({"_id": 1})");
    for (const BatchMode mode : {BatchMode::kAtomic, BatchMode::kOrdered, BatchMode::kUnordered}) {
      const uint64_t before = Trail().size();
      EXPECT_EQ(Batch({InsertOp("c", {Id(1)})}, mode).ok(), mode != BatchMode::kAtomic);
      ASSERT_EQ(Trail().size(), before + 1);
      EXPECT_THAT(ToJson(Trail().back().document), HasSubstr("E_DUPLICATE_ID"));
    }
    EXPECT_TRUE(Batch({InsertOp("c", {Id(2), Id(1)})}, BatchMode::kOrdered).ok());
    EXPECT_THAT(ToJson(Trail().back().document), HasSubstr("allow"));
  });
}

}  // namespace
}  // namespace lockstep::docs
