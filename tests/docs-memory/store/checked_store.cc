#include "tests/docs-memory/store/checked_store.h"

namespace lockstep::docs {
namespace {

std::string CatalogText(const Catalog& catalog) {
  std::string text = std::to_string(catalog.next_id);
  for (const auto& [name, info] : catalog.collections) {
    absl::StrAppend(&text, " ", name, info->id, ToJson(info->policy.Describe()));
    for (const IndexDefinition& index : info->indexes) text += ToJson(index.Describe());
  }
  for (const auto& [name, at] : catalog.snapshots) absl::StrAppend(&text, " ", name, at);
  return text;
}

std::string StateText(const StoreState& state) {
  return absl::StrCat(state.applied, " ", state.sequence, " ", state.last_rev.ToText(), " ",
                      state.node, " ", state.history_from, " ", state.next_id, " ",
                      state.audit.count, state.audit.hash);
}

}  // namespace

CheckedStore::CheckedStore() { device_.options.maintenance_interval = Seconds(1000); }
CheckedStore::~CheckedStore() = default;

void CheckedStore::Live(const std::function<void()>& body) {
  device_.universe.Run(1, [&](Fiber& running, runtime::Environment& environment) {
    fiber_ = &running;
    environment_ = &environment;
    SetNow(kStart);
    CHECK_OK(Reopen());
    body();
    if (store_ != nullptr) VerifyReplay();
    store_.reset();
  });
}

absl::Status CheckedStore::Reopen() {
  store_.reset();
  ASSIGN_OR_RETURN(store_, Store::Open(fiber(), *environment_, rows_, device_.options, observer_));
  return absl::OkStatus();
}

void CheckedStore::LoseRows() {
  store_.reset();
  CHECK_OK(memory_.Group(kStoreGroup)->Clear(fiber()));
}

void CheckedStore::SetNow(int64_t ms) {
  sim::NodeClock& clock = device_.universe.node(1).clock();
  clock.FreezeWall(Seconds(0));
  clock.StepWall(Milliseconds(ms - clock.Wall().ns / 1'000'000));
  clock.FreezeWall(Seconds(1000));
  CHECK_EQ(clock.Wall().ns / 1'000'000, ms);
}

WriteResult CheckedStore::Do(const Operation& operation) {
  const auto result = store_->Write(fiber(), operation);
  EXPECT_EQ(result.status(), absl::OkStatus()) << "after sequence " << sequence();
  Verify();
  return result.value_or(WriteResult());
}

WriteResult CheckedStore::Insert(const std::string& document, const WriteOptions& options) {
  return Do(InsertOp("c", {Json(document)}, options));
}

WriteResult CheckedStore::Set(int id, const std::string& fields, const WriteOptions& options) {
  return Do(SetOp(id, fields, options));
}

WriteResult CheckedStore::Delete(int id, const WriteOptions& options) {
  return Do(DeleteOp("c", Id(id), false, options));
}

void CheckedStore::DoTogether(const std::vector<Operation>& operations) {
  fiber::Scope writers(fiber().scheduler());
  for (const Operation& operation : operations) {
    writers.Spawn("writer", [&](Fiber& writing) {
      EXPECT_EQ(store_->Write(writing, operation).status(), absl::OkStatus());
    });
  }
  while (writers.size() > 0) fiber().SleepFor(Milliseconds(1));
  AwaitIndexes();
}

void CheckedStore::Index(const std::string& fields, const IndexOptions& options) {
  Do(*CreateIndexOp("c", Json(fields), options));
  AwaitIndexes();
}

void CheckedStore::AwaitIndexes() {
  fiber().SleepFor(Milliseconds(200));
  for (const IndexDefinition& index : c().Indexes()) EXPECT_NE(index.state, IndexState::kBuilding);
  Verify();
}

void CheckedStore::Verify() {
  EXPECT_EQ(VerifyStore(fiber(), state()), absl::OkStatus());
  EXPECT_FALSE(Rows(Column::kHistory, "o").contains(OplogKey(sequence() + 1)));
  VerifyLoad();
  VerifyExpiryRows();
}

void CheckedStore::VerifyLoad() {
  Applier loaded;
  ASSERT_EQ(loaded.Load(fiber(), *state().view), absl::OkStatus());
  EXPECT_EQ(CatalogText(*loaded.catalog()), CatalogText(*state().catalog));
  EXPECT_EQ(StateText(loaded.state()), StateText(state().state));
  SyncState sync = loaded.state().sync;
  // SyncState compares scopes by their addresses.
  const auto& scope = state().state.sync.scope;
  if (sync.scope != nullptr && scope != nullptr && *sync.scope == *scope) sync.scope = scope;
  EXPECT_TRUE(sync == state().state.sync);
}

// A missing row leaves a document unswept, and a stale one takes a place in every sweep.
void CheckedStore::VerifyExpiryRows() {
  RowMap wanted;
  for (const auto& [key, row] : Rows(Column::kPrimary)) {
    const int64_t expires_ms = DecodeRecord(row)->meta.expires_ms;
    const auto collection = static_cast<uint32_t>(FromBigEndian(key.substr(0, 4)));
    if (expires_ms != 0) wanted[ExpiryKey(expires_ms, collection, key.substr(4))] = "";
  }
  EXPECT_EQ(Rows(Column::kIndex, IndexPrefix(0)), wanted);
}

void CheckedStore::VerifyReplay() {
  const auto all = [&] {
    return std::vector{Rows(Column::kSystem), Rows(Column::kPrimary), Rows(Column::kHistory),
                       Rows(Column::kIndex)};
  };
  ASSERT_EQ(store_->Sync(fiber()), absl::OkStatus());
  const auto before = all();
  LoseRows();
  ASSERT_EQ(Reopen(), absl::OkStatus());
  EXPECT_TRUE(all() == before) << "a replay of the log gives other rows";
}

absl::Status CheckedStore::Try(const Operation& operation) {
  return store_->Write(fiber(), operation).status();
}

std::string CheckedStore::Code(const Operation& operation) {
  const absl::Status status = Try(operation);
  return status.ok() ? "OK" : std::string(CodeOf(status));
}

std::string CheckedStore::Ids(const std::string& filter, const FindOptions& options) {
  return IdsOf(fiber(), *store_, filter, options);
}

std::vector<ChangeEvent> CheckedStore::History(int id) {
  return c().History(fiber(), Value(id)).value();
}

CheckedStore::RowMap CheckedStore::Rows(Column column, const std::string& prefix) {
  RowMap rows;
  const auto view = memory_.Group(kStoreGroup)->Snapshot();
  const auto at = view->NewIterator(column);
  for (at->Seek(fiber(), prefix); at->Valid() && at->key().starts_with(prefix); at->Next(fiber()))
    rows.emplace(at->key(), at->value());
  return rows;
}

bool CheckedStore::Holds(const std::string& text) {
  for (const Column column :
       {Column::kSystem, Column::kPrimary, Column::kHistory, Column::kIndex}) {
    for (const auto& [key, value] : Rows(column)) {
      if ((key + value).find(text) != std::string::npos) return true;
    }
  }
  return false;
}

void CheckedStore::FailEachRead(const std::function<absl::Status()>& call) {
  for (int step = 1;; ++step) {
    rows_.reads = 0;
    rows_.failing_read = step;
    const absl::Status status = call();
    rows_.failing_read = 0;
    const bool has_failed = rows_.reads >= step;
    ASSERT_EQ(status, has_failed ? FaultyRows::Fault() : absl::OkStatus()) << "read " << step;
    if (!has_failed) return;
  }
}

void CheckedStore::Overwrite(Column column, const std::string& key,
                             const std::optional<std::string>& value) {
  const auto group = memory_.Group(kStoreGroup);
  auto transaction = group->Begin();
  value ? transaction->Put(column, key, *value) : transaction->Delete(column, key);
  CHECK_OK(group->Commit(fiber(), std::move(transaction)));
}

std::string CheckedStore::LossWith(Column column, const std::string& key,
                                   const std::optional<std::string>& value,
                                   const std::function<absl::Status(const ReadStateRef&)>& call) {
  const auto group = memory_.Group(kStoreGroup);
  const std::optional<std::string> before = *group->Snapshot()->Get(fiber(), column, key);
  Overwrite(column, key, value);
  const auto damaged = std::make_shared<ReadState>(state());
  damaged->view = group->Snapshot();
  const absl::Status status = call(damaged);
  Overwrite(column, key, before);
  EXPECT_TRUE(absl::IsDataLoss(status)) << status << ", row " << testing::PrintToString(key);
  return std::string(status.message());
}

Document CheckedStore::Id(int id) { return Document{{"_id", id}}; }

std::vector<Document> CheckedStore::Numbered(int count) {
  std::vector<Document> documents;
  documents.reserve(static_cast<size_t>(count));
  for (int i = 0; i < count; ++i) documents.push_back(Document{{"_id", i}, {"n", i}});
  return documents;
}

Operation CheckedStore::SetOp(int id, const std::string& fields, const WriteOptions& options) {
  return UpdateOp("c", Id(id), Document{{"$set", Json(fields)}}, false, options);
}

Operation CheckedStore::Op(Kind kind, int64_t hub_ms) {
  Operation operation;
  operation.kind = kind;
  operation.hub_ms = hub_ms;
  return operation;
}

Operation CheckedStore::ApplyOp(const SyncInput& input) {
  Operation operation = Op(Kind::kSyncApply);
  operation.sync_input = std::make_shared<const SyncInput>(input);
  return operation;
}

Operation CheckedStore::PullOp(int id, const std::vector<Head>& heads,
                               const std::vector<uint64_t>& dropped, const Revision& erased) {
  const auto kind = heads.empty() ? PulledDocument::Kind::kRemove : PulledDocument::Kind::kState;
  return ApplyOp({.documents = {{kind, "c", Value(id), Heads{heads, 7, 0, erased}, dropped}}});
}

Head CheckedStore::Remote(int64_t ms, const std::string& document, int64_t expires_ms) {
  return {{static_cast<uint64_t>(ms), 0, 9},
          document.empty(),
          ms,
          expires_ms,
          document.empty() ? "" : Json(document).bytes()};
}

}  // namespace lockstep::docs
