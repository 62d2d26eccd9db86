// A row is missing or wrong. Readers and VerifyStore report it.
#include "tests/docs-memory/store/checked_store.h"

namespace lockstep::docs {
namespace {

using testing::HasSubstr;
class DamagedRows : public CheckedStore {
 protected:
  std::string Verdict(Column column, const std::string& key,
                      const std::optional<std::string>& value = {}) {
    return LossWith(column, key, value,
                    [&](const ReadStateRef& damaged) { return VerifyStore(fiber(), *damaged); });
  }
  std::function<absl::Status(const ReadStateRef&)> Finding(const std::string& filter,
                                                           const FindOptions& options = {}) {
    return [=, this](const ReadStateRef& damaged) -> absl::Status {
      ASSIGN_OR_RETURN(const auto cursor,
                       Cursor::Open(fiber(), damaged, "c", Json(filter), options, kStart));
      return cursor->Next(fiber()).status();
    };
  }
  std::function<absl::Status(const ReadStateRef&)> Writing(const Operation& operation) {
    return [=, this](const ReadStateRef&) { return Try(operation); };
  }
  const std::string one_ = KeyOf(Value(1));
};

TEST_F(DamagedRows, OfIndexes) {
  Live([&] {
    Index(R"({"t": "text"})");
    Index(R"({"n": 1})");
    Insert(R"({"_id": 1, "n": 1, "t": "fox"})");
    Insert(R"({"_id": 2, "n": 2, "t": "hen"})");
    Do(InsertOp("d", Numbered(1)));
    for (const auto& [key, value] : Rows(Column::kIndex)) {
      EXPECT_THAT(Verdict(Column::kIndex, key), HasSubstr("index "));
      EXPECT_THAT(Verdict(Column::kIndex, key + "x", value),
                  HasSubstr("not what the documents say"));
    }
    const std::string text = IndexPrefix(2);
    const std::string posting = text + "wfox" + '\0' + one_;
    const auto search = Finding(R"({"$text": {"$search": "fox*"}})");
    for (const std::string& wrong :
         {BigEndian32(1) + "x", BigEndian32(0) + BigEndian32(1), BigEndian32(2) + BigEndian32(1)}) {
      LossWith(Column::kIndex, posting, wrong, search);
      Verdict(Column::kIndex, posting, wrong);
    }
    LossWith(Column::kIndex, text + "wfoxy", BigEndian32(1) + BigEndian32(1), search);
    LossWith(Column::kIndex, text + "s", std::string(15, '\1'), search);
    LossWith(Column::kIndex, text + "s", {}, search);
    LossWith(Column::kIndex, text + "d" + one_, BigEndian32(7),
             Writing(SetOp(1, R"({"t": "owl"})")));
    LossWith(Column::kPrimary, DocumentKey(1, one_), {}, Finding(R"({"n": 1})"));
    const Document misfit{{"_id", 3}, {"n", std::string(3000, 'x')}};
    EXPECT_THAT(
        Verdict(Column::kPrimary, DocumentKey(1, KeyOf(Value(3))), EncodeRecord({}, misfit.view())),
        HasSubstr("fit no key"));
  });
}

TEST_F(DamagedRows, OfTheOplog) {
  Live([&] {
    const WriteResult first = Insert(R"({"_id": 1})");
    const std::string last = OplogKey(Set(1, R"({"n": 1})").sequence);
    for (const auto& [key, value] : Rows(Column::kHistory, "o"))
      EXPECT_THAT(Verdict(Column::kHistory, key), HasSubstr("has no row"));
    Mutation mutation = *DecodeOplogRow(Rows(Column::kHistory).at(last));
    mutation.base = mutation.rev;
    EXPECT_THAT(Verdict(Column::kHistory, last, EncodeOplogRow(mutation)),
                HasSubstr("does not rise"));
    mutation.base = {};
    mutation.rev = first.rev;
    EXPECT_THAT(Verdict(Column::kHistory, last, EncodeOplogRow(mutation)),
                HasSubstr("does not rise"));
    const auto expect_gap = [&](const std::function<absl::Status(const ReadStateRef&)>& call) {
      EXPECT_THAT(LossWith(Column::kHistory, OplogKey(2), {}, call),
                  HasSubstr("sequence 2 has no row"));
    };
    Sequence after = 0;
    expect_gap(Finding("{}", {.as_of = 2}));
    expect_gap(
        [&](const ReadStateRef& at) { return HistoryOf(fiber(), *at, "c", Value(1)).status(); });
    expect_gap(
        [&](const ReadStateRef& at) { return NextChange(fiber(), *at, {}, &after).status(); });
  });
}

TEST_F(DamagedRows, OfTheOplogCanBePurgedAndTrimmed) {
  device_.options.history_ms = 100;
  Live([&] {
    Do(*SetPolicyOp("c", {.history_ms = 10}));
    Do(InsertOp("c", Numbered(3)));
    Set(1, R"({"n": 5})");
    Set(2, R"({"n": 5})");
    Set(2, R"({"n": 6})");
    for (const int id : {0, 1, 2})
      Overwrite(Column::kHistory, OplogKey(History(id).at(0).sequence), {});
    EXPECT_EQ(Code(PurgeOp("c", Value(0))), "OK");
    SetNow(kStart + 10);
    EXPECT_EQ(Code(Op(Kind::kTrim)), "OK");
    SetNow(kStart + 100);
    Do(Op(Kind::kTrim));
    store_.reset();
  });
}

TEST_F(DamagedRows, OfTheStateAndTheAuditTrail) {
  device_.options.audit = true;
  Live([&] {
    MustEnable(fiber(), *store_);
    Insert(R"({"_id": 1})");
    const auto load = [&](const ReadStateRef& at) { return Applier().Load(fiber(), *at->view); };
    for (const std::string_view name : {kStateKey, kSyncKey, kAuditHeadKey}) {
      const std::string key(name);
      LossWith(Column::kSystem, key, Rows(Column::kSystem).at(key) + "x", load);
      LossWith(Column::kSystem, key, Document().bytes(), load);
    }
    const std::string head(kAuditHeadKey);
    const std::string record = "a" + BigEndian64(1);
    EXPECT_THAT(Verdict(Column::kSystem, head), HasSubstr("behind the end"));
    Verdict(Column::kSystem, head, EncodeAuditHead({.count = 1}));
    Verdict(Column::kSystem, head, EncodeAuditHead({2, state().state.audit.hash}));
    Verdict(Column::kHistory, record);
    EXPECT_THAT(Verdict(Column::kHistory, record, std::string(31, 'x')), HasSubstr("is damaged"));
    EXPECT_THAT(Verdict(Column::kHistory, record, std::string(32, 'x')), HasSubstr("was changed"));
    Overwrite(Column::kSystem, "docs.format", "3");
    EXPECT_EQ(CodeOf(Reopen()), "E_VERSION");
  });
}

TEST_F(DamagedRows, OfTheQueue) {
  Live([&] {
    MustEnable(fiber(), *store_);
    const std::string rev = Insert(R"({"_id": 1})").rev.ToText();
    Do(PullOp(2, {Remote(5, R"({"_id": 2})")}));
    for (const std::string& key : {BaseKey(1, one_), QueuedOfKey(1, one_, 1)})
      EXPECT_THAT(Verdict(Column::kHistory, key), HasSubstr("change 1 hangs in the air"));
    EXPECT_THAT(Verdict(Column::kHistory, QueueKey(1)), HasSubstr("0 changes are queued"));
    EXPECT_THAT(Verdict(Column::kHistory, QueuedOfKey(1, one_, 2), ""), HasSubstr("is missing"));
    EXPECT_THAT(Verdict(Column::kPrimary, DocumentKey(1, one_)), HasSubstr(rev + " against none"));
    Verdict(Column::kPrimary, DocumentKey(1, one_), EncodeRecord({}, Id(1).view()));
    std::string no_heads;
    EncodeHeads({}, no_heads);
    EXPECT_THAT(Verdict(Column::kHistory, BaseKey(1, KeyOf(Value(2))), no_heads),
                HasSubstr("none against 000000000005"));
    ReadState behind = state();
    --behind.state.sync.next_number;
    EXPECT_THAT(VerifySync(fiber(), behind).ToString(), HasSubstr("the last 1;"));
    LossWith(Column::kHistory, QueueKey(1), {}, Writing(PullOp(1, {})));
    EXPECT_THAT(LossWith(Column::kHistory, BaseKey(1, one_), {},
                         Writing(ApplyOp({.rejections = {{1, "E_NO", ""}}}))),
                HasSubstr("no base"));
  });
}

TEST_F(DamagedRows, OfTheCatalogStopAReplay) {
  Live([&] {
    for (const MutationOp op : {MutationOp::kPut, MutationOp::kPurge, MutationOp::kPull}) {
      Mutation mutation;
      mutation.op = op;
      mutation.collection = 7;
      EXPECT_THAT(Applier().Prepare(fiber(), *state().view, mutation).status().ToString(),
                  HasSubstr("unknown collection"));
    }
  });
}

TEST_F(DamagedRows, OfADocumentNoLongerFitItsIndexEntry) {
  Live([&] {
    Index(R"({"n": 1})");
    Insert(R"({"_id": 1, "n": 1})");
    Verdict(Column::kPrimary, DocumentKey(1, one_), EncodeRecord({}, Id(1).view()));
  });
}

}  // namespace
}  // namespace lockstep::docs
