// The queue of a synced store: what enters it, what the hub's answers do to it, how it is read.
#include "tests/docs-memory/store/checked_store.h"

namespace lockstep::docs {
namespace {

class SyncQueue : public CheckedStore {
 protected:
  const SyncState& sync() { return state().state.sync; }
  std::vector<QueuedChange> Queue(size_t count_max = SIZE_MAX, size_t bytes_max = SIZE_MAX) {
    return ReadQueue(fiber(), state(), 1, count_max, bytes_max).value();
  }
  QueuedDocument Queued(int id) {
    return ReadQueuedDocument(fiber(), state(), "c", Value(id)).value();
  }
  std::vector<Head> HeadsOf(int id) {
    return ReadHeads(fiber(), state(), "c", Value(id)).value().all;
  }
};

TEST_F(SyncQueue, HasOneScope) {
  Live([&] {
    for (const Operation& operation :
         {Op(Kind::kSyncEnqueue), Op(Kind::kSyncRestamp), Op(Kind::kSyncRejoin), ApplyOp({})})
      EXPECT_EQ(Code(operation), "E_SYNCED");
    Operation enable = Enable();
    enable.sync_scope = std::make_shared<SyncScope>(SyncScope{"t", "s", {"c"}, Id(1), 5});
    Do(enable);
    EXPECT_TRUE(*sync().scope == *enable.sync_scope);
    EXPECT_EQ(Do(enable).sequence, 0u);
    EXPECT_EQ(Code(Enable()), "E_SYNCED");
    const uint64_t node = state().state.node;
    Do(Op(Kind::kSyncRejoin));
    EXPECT_NE(StoreOf(state().state.node), StoreOf(node));
  });
}

TEST_F(SyncQueue, TakesDocumentsUpToTheHubsSize) {
  const auto sized = [](int id, size_t bytes) {
    return Document{{"_id", id}, {"t", std::string(bytes, 'x')}};
  };
  device_.options.synced_bytes_max = sized(1, 50).bytes().size();
  Live([&] {
    Do(InsertOp("c", {sized(1, 50), sized(2, 51)}));
    Do(InsertOp("d", {sized(1, 51)}));
    EXPECT_EQ(Code(Enable({"c"})), "E_DOC_TOO_LARGE");
    Delete(2);
    Do(Enable({"c"}));
    Do(InsertOp("c", {sized(3, 50)}));
    EXPECT_EQ(Code(InsertOp("c", {sized(4, 51)})), "E_DOC_TOO_LARGE");
  });
}

TEST_F(SyncQueue, TakesEarlierDocumentsOnceAlthoughTheyChangeMeanwhile) {
  Live([&] {
    Do(InsertOp("c", Numbered(504), {.expires_at_ms = kStart + kHour}));
    DoTogether({InsertOp("d", Numbered(1)), DeleteOp("c", Id(501), false),
                DeleteOp("c", Id(502), false), Enable({"c"}), Op(Kind::kSyncEnqueue)});
    EXPECT_EQ(sync().queued, 500u);
    // The hub confirms the document at the cursor, which must not be queued again.
    DoTogether({PullOp(499, HeadsOf(499), {500}), SetOp(500, R"({"n": 0})"),
                InsertOp("c", {Id(501)}), Op(Kind::kSyncEnqueue)});
    EXPECT_TRUE(sync().enqueued);
    EXPECT_EQ(sync().queued, 503u);
    EXPECT_EQ(Queued(500).numbers.size(), 2u);
    EXPECT_TRUE(HeadsOf(502).empty());
    EXPECT_EQ(Do(Op(Kind::kSyncEnqueue)).sequence, 0u);
    std::vector<uint64_t> progress;
    CHECK_OK(VerifyStore(fiber(), state(), [&](uint64_t rows) { progress.push_back(rows); }));
    EXPECT_TRUE(progress.empty());
    Index(R"({"n": 1})");
    CHECK_OK(VerifyStore(fiber(), state(), [&](uint64_t rows) { progress.push_back(rows); }));
    EXPECT_EQ(progress, std::vector<uint64_t>{1000});
  });
}

TEST_F(SyncQueue, IsReadWithinLimits) {
  Live([&] {
    MustEnable(fiber(), *store_);
    EXPECT_EQ(FirstQueued(fiber(), state()).value(), 1u);
    EXPECT_TRUE(HeadsOf(1).empty());
    EXPECT_FALSE(Queued(1).base);
    EXPECT_TRUE(QueuedNumbers(state()).Of(fiber(), "c", Value(1)).value().empty());
    Do(InsertOp("c", Numbered(4)));
    const size_t bytes = Rows(Column::kHistory).at(QueueKey(1)).size();
    EXPECT_EQ(Queue(3).size(), 3u);
    EXPECT_EQ(Queue(9, 0).size(), 1u);
    EXPECT_EQ(Queue(9, bytes).size(), 2u);
  });
}

TEST_F(SyncQueue, ARefusedChangeGivesWayToWhatTheHubSaid) {
  Live([&] {
    MustEnable(fiber(), *store_);
    const Head head = Remote(5, R"({"_id": 1})", kStart + kHour);
    Do(PullOp(1, {head}));
    Do(PullOp(1, {head}));
    EXPECT_EQ(DecodeOplogRow(Rows(Column::kHistory).at(OplogKey(sequence())))->document, "")
        << "an erasure would miss it";
    EXPECT_EQ(sync().seen, head.rev);
    EXPECT_FALSE(Queued(1).base);
    Set(1, R"({"n": 1})");
    Set(1, R"({"n": 2})");
    Do(ApplyOp({.rejections = {{2, "E_NO", "too late"}, {1, "E_NO", ""}, {1, "E_NO", ""}}}));
    EXPECT_TRUE(HeadsOf(1) == std::vector{head});
    EXPECT_EQ(History(1).size(), 5u);
    EXPECT_EQ(History(1).at(0).collection, "c");
    EXPECT_EQ(sync().rejected, 2u);
    const auto rejected = ReadRejected(fiber(), state(), 1).value();
    ASSERT_EQ(rejected.size(), 1u);
    EXPECT_EQ(absl::StrCat(rejected[0].why.number, " ", rejected[0].why.detail), "2 too late");
  });
}

TEST_F(SyncQueue, AFailedChangeOfScopeQueuesNothing) {
  Live([&] {
    Do(InsertOp("c", Numbered(2)));
    MustEnable(fiber(), *store_, {"b"});
    FailEachRead([&] {
      EXPECT_EQ(sync().queued, 0u);
      return Try(Enable({"b", "c"}));
    });
    EXPECT_EQ(sync().queued, 2u);
  });
}

TEST_F(SyncQueue, AFailedPageChangesNothing) {
  Live([&] {
    MustEnable(fiber(), *store_);
    const Head lost = Remote(5, R"({"_id": 1})");
    Do(PullOp(1, {lost}));
    SyncInput page = *PullOp(1, {Remote(4, R"({"_id": 1})")}).sync_input;
    page.documents[0].lost = {Edit{lost, {}, {}}};
    const Sequence before = sequence();
    FailEachRead([&] {
      EXPECT_EQ(sequence(), before);
      return Try(ApplyOp(page));
    });
    EXPECT_EQ(sync().queued, 1u);
  });
}

TEST_F(SyncQueue, AFailedRejoinKeepsTheAuthorOfWrites) {
  Live([&] {
    MustEnable(fiber(), *store_);
    Do(InsertOp("c", Numbered(2)));
    rows_.reads = 0;
    rows_.failing_read = 1;
    EXPECT_EQ(Try(Op(Kind::kSyncRejoin)), FaultyRows::Fault());
    rows_.failing_read = 0;
    const Revision rev = Set(1, R"({"n": 5})").rev;
    EXPECT_EQ(StoreOf(rev.node), StoreOf(state().state.node));
  });
}

TEST_F(SyncQueue, ADocumentThatLeavesTheScopeIsToldAsDeleted) {
  device_.options.history_ms = 10;
  Live([&] {
    Index(R"({"n": 1})");
    MustEnable(fiber(), *store_);
    const Head head = Remote(5, R"({"_id": 1, "n": 1})", kStart + kHour);
    Do(PullOp(1, {head}));
    Do(PullOp(1, {}));
    Do(PullOp(1, {}));
    const ChangeEvent event = History(1).at(1);
    EXPECT_EQ(event.op, MutationOp::kDelete);
    EXPECT_EQ(event.collection + ToText(event.id), "c1");
    EXPECT_EQ(event.rev, head.rev);
    EXPECT_EQ(event.time_ms, kStart);
    SetNow(kStart + 10);
    Do(Op(Kind::kTrim));
    EXPECT_EQ(Ids(), "");
  });
}

TEST_F(SyncQueue, EveryKindOfWriteResolvesConflicts) {
  Live([&] {
    MustEnable(fiber(), *store_);
    const Head loser = Remote(5, "");
    Do(PullOp(0, {Remote(6, ""), loser}));
    Do(PullOp(1, {Remote(6, ""), Remote(5, R"({"_id": 1})")}));
    Do(PullOp(2, {Remote(6, R"({"_id": 2, "n": 1})"), loser}));
    Do(PullOp(3, {Remote(6, R"({"_id": 3})"), loser}));
    const auto conflicts = ReadConflicts(fiber(), state(), 2).value();
    ASSERT_EQ(conflicts.size(), 2u);
    EXPECT_EQ(ToText(conflicts[0].id), "1");
    Document wanted{{"_id", 3},
                    {"_rev", Remote(6, "").rev.ToText()},
                    {"_updated_at", Value::Date(6)},
                    {"_source_node", "0000000000000009"},
                    {"_conflicts", Value::Array({loser.rev.ToText()})}};
    EXPECT_EQ(ToJson((*c().FindOne(fiber(), Id(3), {.with_meta = true}))->document),
              ToJson(wanted));
    const WriteOptions resolving{.resolves = {loser.rev}};
    Insert(R"({"_id": 1})", resolving);
    Set(2, R"({"n": 1})", resolving);
    Delete(3, resolving);
    for (const int id : {1, 2, 3}) EXPECT_EQ(HeadsOf(id).size(), 1u);
    EXPECT_FALSE((*c().FindOne(fiber(), Id(2), {.with_meta = true}))->document.Find("_conflicts"));
  });
}

TEST_F(SyncQueue, ProgressIsKeptAndARestoredHubsSequencesAreForgotten) {
  Live([&] {
    MustEnable(fiber(), *store_);
    Do(PullOp(1, {Remote(6, ""), Remote(5, "")}));
    Do(ApplyOp({.progress = SyncProgress{2, 3, true, 4}}));
    Do(ApplyOp({.shared_catalog = Id(1)}));
    EXPECT_EQ(
        absl::StrCat(sync().epoch, sync().checkpoint, sync().reconciling, sync().clock_offset_ms),
        "2314");
    EXPECT_EQ(Rows(Column::kHistory).at(std::string(kSharedCatalogKey)), Id(1).bytes());
    EXPECT_EQ(Queued(1).base.value().sequence, 7u);
    Do(ApplyOp({.progress = SyncProgress{.restarts = true}}));
    EXPECT_EQ(Queued(1).base.value().sequence, 0u);
  });
}

TEST_F(SyncQueue, ATombstoneFromBeforeTheFirstSyncIsNoBase) {
  Live([&] {
    Insert(R"({"_id": 1})");
    Do(DeleteOp("c", Id(1), false));
    Do(Enable({"c"}));
    // The first sync has yet to drop the tombstone.
    Insert(R"({"_id": 1})");
    EXPECT_TRUE(Queue().at(0).mutation.base.none());
  });
}

TEST_F(SyncQueue, ARestampDropsABaseThatNoHubKnows) {
  Live([&] {
    MustEnable(fiber(), *store_);
    // Release 0.5.0 has queued such a base. Here only a lost version can name one.
    SyncInput page = *PullOp(1, {}).sync_input;
    const Revision base{static_cast<uint64_t>(kStart) - 2, 0, 9};
    page.documents[0].lost = {Edit{Remote(kStart - 1, R"({"_id": 1})"), base, {}}};
    Do(ApplyOp(page));
    ASSERT_EQ(Queue().at(0).mutation.base, base);
    Do(Op(Kind::kSyncRestamp, kStart - 2 * int64_t{kClockSkewMsMax}));
    EXPECT_TRUE(Queue().at(0).mutation.base.none());
  });
}

TEST_F(SyncQueue, ARestampChangesOnlyRevisionsBeyondTheHubsLimit) {
  Live([&] {
    const Operation restamp = Op(Kind::kSyncRestamp, kStart - int64_t{kClockSkewMsMax});
    const auto local = [&](int id) {
      return (*Collection(*store_, "d").Get(fiber(), Value(id)))->meta.rev;
    };
    MustEnable(fiber(), *store_, {"c"});
    const Revision kept = Do(InsertOp("d", {Id(1)})).rev;
    const Revision at_limit = Insert(R"({"_id": 1})").rev;
    EXPECT_EQ(Do(restamp).sequence, 0u);
    SetNow(kStart + 1);
    const Revision beyond = Set(1, R"({"n": 1})").rev;
    Set(1, R"({"n": 2})", {.resolves = {beyond}});
    Do(InsertOp("d", {Id(2)}));
    SetNow(kStart);
    const Revision mended = Do(restamp).rev;
    const auto queue = Queue();
    EXPECT_EQ(queue.at(0).mutation.rev, at_limit);
    EXPECT_EQ(queue.at(1).mutation.base, at_limit);
    EXPECT_EQ(queue.at(1).mutation.rev.counter, at_limit.counter + 1);
    EXPECT_EQ(queue.at(2).mutation.resolves.at(0), queue.at(1).mutation.rev);
    EXPECT_EQ(local(1), kept);
    EXPECT_EQ(local(2), mended);
    SetNow(kStart + 1);
    Set(1, R"({"n": 3})");
    Do(restamp);
    EXPECT_EQ(Queue().at(3).mutation.rev.counter, mended.counter + 1);
  });
}

}  // namespace
}  // namespace lockstep::docs
