#include "workloads/documents/sync_edge.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/store/offline.h"
#include "docs-memory/store/sync_reader.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/log_damage.h"
#include "workloads/documents/edge_disks.h"
#include "workloads/documents/simulated_rows.h"

namespace lockstep::docs {
namespace {

constexpr char kEdgeCollection[] = "facts";
constexpr char kPrivate[] = "private";
constexpr int kDeeper = 103;  // than the hub takes
constexpr int kDeep = 97;     // as documents may be, but for JSON with what is around them

// Whether it says clearly that the medium is what is wrong.
bool SaysDamaged(const std::string& text) {
  return absl::StrContains(text, "DATA_LOSS") || absl::StrContains(text, "unreadable sector") ||
         absl::StrContains(text, "Corruption") || absl::StrContains(text, "no such file") ||
         absl::StrContains(text, "background errors");
}

}  // namespace

// Looks on as its store begins anew with the hub.
class SyncEdge::Beginnings final : public StateObserver {
 public:
  Beginnings(HubWatch& watch, SyncOracle& oracle, bool& is_comparing)
      : watch_(watch), oracle_(oracle), is_comparing_(is_comparing) {}

  void OnState(const ReadStateRef& state, const std::vector<std::string>&) override {
    const SyncState& sync = state->state.sync;
    const uint64_t before = std::exchange(node_, state->state.node);
    if (before != 0 && before != node_ && !oracle_.MayRejoin(before))
      failure_ = "the hub did not know the node any more";
    const bool was_broken = std::exchange(is_broken_, sync.lineage.is_broken) && before == node_;
    if (is_broken_ && !was_broken && !oracle_.MayRejoin(node_))
      failure_ = "the store takes the hub for restored, which it never was";
    if (sync.reconciling && !is_reconciling_) {
      begun_ = state;
      restored_ = watch_.restored();
    }
    // (What it believes was asked after that was written, and answered by who had asked the
    // leader.)
    const bool ends = is_reconciling_ && !sync.reconciling;
    if (ends && watch_.RestoresBefore(sync.epoch) < restored_) {
      failure_ =
          absl::StrCat("began anew after restore ", restored_, " and believes the hub of restore ",
                       watch_.RestoresBefore(sync.epoch));
    }
    is_reconciling_ = is_comparing_ = sync.reconciling;
  }
  const std::string& failure() const { return failure_; }

  // What was queued then comes to the restored hub.
  void Note(Fiber& fiber, const std::string& store) {
    const ReadStateRef begun = std::exchange(begun_, nullptr);
    if (begun == nullptr) return;
    const uint64_t restored = restored_;
    const auto queued = ReadQueue(fiber, *begun, 1, SIZE_MAX, SIZE_MAX);
    if (!queued.ok() || watch_.restored() != restored) return;
    for (const QueuedChange& change : *queued) {
      watch_.Keeps(std::string(change.mutation.id.ref().string()), change.mutation.rev);
      if (change.mutation.op == MutationOp::kPut) oracle_.Carries(store, change.mutation.document);
    }
  }

 private:
  HubWatch& watch_;
  SyncOracle& oracle_;
  bool& is_comparing_;
  uint64_t node_ = 0;
  ReadStateRef begun_;
  uint64_t restored_ = 0;  // the hub, when that began
  bool is_reconciling_ = true;
  bool is_broken_ = false;  // the lineage
  std::string failure_;
};

bool SyncEdge::Spoil(base::SequentialRandom& random) {
  const auto sites = sim::PrepareDamageSites(node_.disk());
  if (sites.empty()) return false;
  const auto& site = sites[random.Below(sites.size())];
  using Damage = sim::SimDiskCore::Damage;
  const Damage damage = random.Below(2) == 0 ? Damage::kUnreadable : Damage::kFlipBit;
  const auto bit = static_cast<uint32_t>(random.Below(8));
  node_.disk().Spoil(site.path, random.Below(site.end), damage, bit);
  media_ = Media::kSpoiled;
  return true;
}

bool SyncEdge::SpoilTable(base::SequentialRandom& random) {
  trusts_its_disk_ = true;
  auto sites = node_.disk().DamageSites();
  std::erase_if(sites, [](const auto& site) { return !absl::EndsWith(site.path, ".sst"); });
  if (sites.empty()) return false;
  const auto& site = sites[random.Below(sites.size())];
  // (Where a table ends is what a store needs to open.)
  for (uint64_t at = 0; at < site.end * 3 / 4; at += sim::kSectorBytes)
    node_.disk().Spoil(site.path, at, sim::SimDiskCore::Damage::kUnreadable, 0);
  media_ = Media::kSpoiled;
  return true;
}

void SyncEdge::Replaced() {
  media_ = misdirects_ ? Media::kSpoiled : Media::kWell;
  oracle_.Forgive(plan_.name);
}

void SyncEdge::BecameCopy() {
  Replaced();
  is_copy_ = true;
}

void SyncEdge::WentBack(uint64_t writes) {
  oracle_.Forgive(plan_.name, writes);
  is_copy_ = true;
}

// What a dead process says does not count.
void SyncEdge::Fail(const std::string& text) {
  if (node_.state() != sim::SimNode::State::kOff && !node_.process().alive()) return;
  if (sim::Exempts(media_ != Media::kWell && SaysDamaged(text), {"exemption.edge_disk_damaged"})) {
    media_ = Media::kBroken;
    return;
  }
  stage_.Fail(text, plan_.name);
}

// The disk has refused a call of this process. Or the store has found too little room for a
// rewrite, which needs more than a filled disk has left.
bool SyncEdge::RanOutOfSpace(const std::string& error) const {
  return was_filled_ && (has_failed_write_ || absl::StrContains(error, "free bytes"));
}

// (What is damaged says so, also on a full disk.)
void SyncEdge::FailUnlessInTrouble(const std::string& text) {
  const bool is_full = absl::StrContains(text, "space") || absl::StrContains(text, "full");
  if (!sim::Exempts(RanOutOfSpace(text) && (media_ == Media::kWell || is_full),
                    {"exemption.edge_disk_full"}))
    Fail(text);
}

void SyncEdge::Live(Fiber& fiber, runtime::Environment& given, const std::string& token) {
  is_quiet_ = false;
  was_filled_ = was_filled_ && node_.disk().FreeSpace().total_bytes < kRoomyDiskBytes;
  has_failed_write_ = false;
  // (Wherever a store is, to itself it is node 1: see docs-memory/blocking.)
  runtime::Environment environment{
      NodeId(1),  given.shard,   given.scheduler, given.clock,        given.random, given.network,
      given.disk, given.offload, given.mailbox,   given.fault_points, given.trace};
  auto rows = OpenSimulatedRows(fiber, environment, node_, "rows");
  if (!rows.ok()) return FailUnlessInTrouble(rows.status().ToString());
  StoreOptions options;
  options.maintenance_interval = Milliseconds(50);
  options.eager_flush = true;
  options.log_segment_bytes = 64 * 1024;
  options.rules.depth_max = 120;
  Beginnings beginnings(watch_, oracle_, is_comparing_);
  auto store = Store::Open(fiber, environment, **rows, options, &beginnings);
  if (!store.ok() && media_ != Media::kWell) Salvage(fiber, environment, **rows, options);
  if (!store.ok()) return FailUnlessInTrouble(absl::StrCat("open: ", store.status().ToString()));
  const uint64_t node = (*store)->state()->state.node;
  if (is_copy_) {
    oracle_.Shared(node);
    const absl::Status noted = oracle_.NoteCopiedQueue(fiber, *(*store)->state());
    if (!noted.ok()) return FailUnlessInTrouble(absl::StrCat("queue: ", noted.ToString()));
    is_copy_ = false;
  }
  // (Of several, it is not known which of them told the hub.)
  const std::string behind = watch_.CheckTold(*(*store)->state());
  if (!behind.empty() && !sim::Exempts(oracle_.IsShared(node), {"exemption.edge_copy_behind"}))
    return Fail(behind);
  if (!sim::Exempts(media_ != Media::kWell && trusts_its_disk_,
                    {"exemption.edge_damage_left_to_syncer"})) {
    const std::string wrong = oracle_.CheckStore(fiber, *(*store)->state(), plan_.tenant);
    if (!wrong.empty()) return Fail(wrong);
  }
  if (const absl::Status ruled = SetRules(fiber, **store); !ruled.ok())
    return FailUnlessInTrouble(absl::StrCat("rules: ", ruled.ToString()));
  SyncOptions sync;
  sync.hub = {plan_.hub, "", plan_.speaks_json};
  sync.scope.tenant = plan_.tenant;
  sync.scope.space = "agents";
  sync.scope.filter = plan_.filter;
  sync.report_interval = plan_.has_private ? Milliseconds(10) : Milliseconds(700);
  sync.pull_count = plan_.pull_count;
  sync.push_count = plan_.push_count;
  sync.timeout = plan_.timeout;
  sync.live_wait = plan_.live_wait;
  sync.retry_max = Seconds(2);
  sync.missing = MissingAtHub::kUpload;
  fiber::Scope writing(environment.scheduler);
  writing.Spawn("edge.client", [&](Fiber& acting) { Act(acting, **store); });
  if (plan_.has_private) {
    sync.scope.collections = {kEdgeCollection};
    writing.Spawn("edge.private", [&](Fiber& acting) { WritePrivately(acting, **store); });
  }
  sync.shares_catalog = plan_.indexer != nullptr;
  if (plan_.indexer != nullptr)
    writing.Spawn("edge.indexer", [&](Fiber& acting) { plan_.indexer->Live(acting, **store); });
  // (Without a token there is nobody to talk to.)
  while (token.empty()) fiber.SleepFor(Milliseconds(20));
  sync.hub.token = token;
  if (plan_.makes_mistakes) {
    ChangeFlags(sync);
    if (random_.Below(2) == 0) SyncInWrongScope(fiber, **store, sync);
  }
  Syncer syncer(**store, environment, environment.network, sync);
  fiber::Scope syncing(environment.scheduler);
  syncing.Spawn("edge.sync", [&](Fiber& running) { syncer.Run(running); });
  Watch(fiber, **store, syncer, beginnings);
}

void SyncEdge::ChangeFlags(SyncOptions& sync) {
  sync.pull_count = static_cast<int64_t>(1 + random_.Below(6));
  sync.push_count = 1 + random_.Below(6);
  // JSON cannot carry the deepest documents.
  if (!plan_.goes_deep) sync.hub = {plan_.hub, sync.hub.token, random_.Below(2) == 0};
  if (random_.Below(2) == 0) std::ranges::reverse(sync.hub.addresses);
}

// The queue and the checkpoint belong to the accepted scope, so nothing may be sent in another one.
void SyncEdge::SyncInWrongScope(Fiber& fiber, Store& store, SyncOptions sync) {
  if (store.state()->state.sync.epoch == 0) return;
  const uint64_t flag = random_.Below(4);
  if (flag == 0) sync.scope.tenant = "mistyped";
  if (flag == 2 && store.state()->catalog->Find(kEdgeCollection) == nullptr) return;
  if (flag == 1 || flag == 3) sync.scope.space = "mistyped";
  if (flag == 2) sync.scope.collections = {"mistyped"};
  if (flag == 3) sync.scope.filter = Document{{"mistyped", 1}};
  Syncer syncer(store, store.environment(), store.environment().network, std::move(sync));
  const absl::Status status = syncer.Once(fiber);
  if (syncer.status().requests > 0) return Fail("it talked to the hub in the wrong scope");
  if (Is(status, ErrorCode::kSynced)) return marks::Reach({"edge.wrong_scope_refused"});
  FailUnlessInTrouble(absl::StrCat("a sync in the wrong scope: ", status.ToString()));
}

// The indexer drops the indexes, and the oracle needs a schema to stay.
absl::Status SyncEdge::DropCollection(Fiber& fiber, Store& store) const {
  Collection collection(store, kEdgeCollection);
  RETURN_IF_ERROR(collection.DeleteMany(fiber, {}).status());
  marks::Reach({"edge.collection_dropped"});
  return plan_.n_max == 0 ? collection.SetPolicy(fiber, {.is_dropped = true}) : absl::OkStatus();
}

// What of a store can be read that does not open for writing is what was written.
void SyncEdge::Salvage(Fiber& fiber, runtime::Environment& environment, machine::OrderedStore& rows,
                       const StoreOptions& options) {
  using Log = OfflineStore::Log;
  auto store = OfflineStore::Open(fiber, environment, rows, options);
  if (!store.ok()) store = OfflineStore::Open(fiber, environment, rows, options, Log::kIgnored);
  if (!store.ok()) return Fail(absl::StrCat("to read: ", store.status().ToString()));
  const std::string wrong = oracle_.CheckStore(fiber, *(*store)->state(), plan_.tenant);
  if (!wrong.empty()) Fail(wrong);
}

void SyncEdge::Watch(Fiber& fiber, Store& store, const Syncer& syncer, Beginnings& beginnings) {
  uint64_t counted = 0;
  for (;;) {
    fiber.SleepFor(Milliseconds(50));
    requests_ += syncer.status().requests - std::exchange(counted, syncer.status().requests);
    beginnings.Note(fiber, plan_.name);
    if (!beginnings.failure().empty()) return Fail(beginnings.failure());
    if (media_ != Media::kWell && SaysDamaged(syncer.status().last_failure.ToString()))
      Fail(syncer.status().last_failure.ToString());
    if (is_broken()) return;
    // (Whatever it was that it could not write: it is opened again.)
    if (!store.status().health.ok()) return FailUnlessInTrouble(store.status().health.ToString());
    const SyncState sync = store.state()->state.sync;
    // (A replica of the hub may have told it of before the last restore.)
    const bool is_of_now = watch_.RestoresBefore(sync.epoch) == watch_.restored();
    is_quiet_ = stage_.is_healed() && is_of_now && sync.scope != nullptr && sync.queued == 0 &&
                !sync.reconciling && syncer.status().is_caught_up;
    noise_ = absl::StrCat(sync.queued, " queued, at ", sync.checkpoint,
                          sync.reconciling ? ", reconciling, " : ", ", requests_, " requests, ",
                          std::string(syncer.status().last_failure.message()));
    if (truth_ == nullptr || is_compared_) continue;
    // (It was quiet before; others may have pushed since.)
    if (!is_quiet_ || sync.checkpoint < truth_->checkpoint) continue;
    const auto is_gone = [this](const std::string& id) {
      return watch_.HasPurged(plan_.tenant, id);
    };
    std::string wrong = oracle_.CheckStore(fiber, *store.state(), plan_.tenant);
    if (wrong.empty())
      wrong = SyncOracle::CheckConverged(fiber, *store.state(), *truth_, plan_.filter, is_gone);
    if (wrong.empty()) wrong = watch_.CheckErased(fiber, *store.state(), plan_.tenant);
    if (wrong.empty() && plan_.n_max != 0)
      wrong = SyncOracle::CheckViolations(fiber, *store.state(), plan_.n_max);
    if (!wrong.empty()) return Fail(wrong);
    if (store.state()->state.sync.clock_offset_ms != 0) marks::Reach({"edge.restamped"});
    marks::Sometimes(plan_.has_foreign && !truth_->documents.empty(),
                     {"edge.foreign_names_compared"});
    is_compared_ = true;
  }
}

absl::Status SyncEdge::SetRules(Fiber& fiber, Store& store) const {
  if (plan_.ends) {
    const IndexOptions options{.name = "ends", .expire_after_seconds = 0};
    RETURN_IF_ERROR(
        Collection(store, kEdgeCollection).CreateIndex(fiber, Document{{"ends", 1}}, options));
  }
  const CollectionInfo* const info = store.state()->catalog->Find(kEdgeCollection);
  if (plan_.n_max == 0 || (info != nullptr && info->schema != nullptr)) return absl::OkStatus();
  CollectionPolicy policy;
  policy.schema = SchemaOf(plan_.n_max);
  return Collection(store, kEdgeCollection).SetPolicy(fiber, policy);
}

bool SyncEdge::Excuses(const absl::Status& status) const {
  return sim::Exempts(Is(status, ErrorCode::kReadOnly) && RanOutOfSpace(status.ToString()),
                      {"exemption.edge_disk_full"});
}

absl::Status SyncEdge::ExcuseSchema(absl::Status status,
                                    const std::vector<Document>& written) const {
  const auto breaks = [this](const Document& document) {
    return plan_.n_max != 0 && BreaksSchemaOf(plan_.n_max, document.view());
  };
  if (sim::Exempts(Is(status, ErrorCode::kSchema) && std::ranges::any_of(written, breaks),
                   {"exemption.edge_schema"}))
    return absl::OkStatus();
  return status;
}

void SyncEdge::Act(Fiber& fiber, Store& store) {
  if (plan_.only_reads) return;
  while (!stage_.is_healed()) {
    fiber.SleepFor(Milliseconds(static_cast<int64_t>(1 + random_.Below(200))));
    if (!stage_.is_healed() && stage_.TakesTurn(node_.id().value())) TakeTurn(fiber, store);
  }
}

// Whoever writes without waiting shows what others have written before it is durable.
void SyncEdge::WritePrivately(Fiber& fiber, Store& store) {
  while (!stage_.is_healed()) {
    fiber.SleepFor(Milliseconds(static_cast<int64_t>(1 + random_.Below(60))));
    Operation write = InsertOp(kPrivate, {Draw(absl::StrCat(plan_.name, "-", writes_), false)});
    write.options.durability = Durability::kAsync;
    const absl::Status written = store.Write(fiber, std::move(write)).status();
    if (!written.ok() && !Excuses(written))
      Fail(absl::StrCat("a private write failed: ", written.ToString()));
  }
}

Document SyncEdge::Draw(const std::string& id, bool deep) {
  Document inner{{"n", Value(static_cast<int64_t>(random_.Below(1000)))}};
  const bool is_taken = deep && plan_.outgrows_json && random_.Below(2) == 0;
  marks::Sometimes(is_taken && plan_.speaks_json, {"edge.too_deep_for_json"});
  const int depth = is_taken ? kDeep : kDeeper;
  for (int i = 0; deep && i < depth; ++i) inner = Document{{"d", Value(inner)}};
  Document document{{"_id", Value(id)},
                    {"w", Value(absl::StrCat(plan_.name, "-", ++writes_))},
                    {"body", Value(inner)}};
  if (plan_.has_foreign || plan_.ends) document = Besides(document);
  oracle_.WillWrite(plan_.tenant, document);
  return document;
}

// (Nothing is drawn: all else is as it is without these fields.)
Document SyncEdge::Besides(const Document& document) const {
  std::string bytes;
  Writer writer(bytes);
  ElementReader reader(document.view());
  Element element;
  while (reader.Next(&element)) writer.Append(element);
  if (plan_.has_foreign) {
    writer.Append("_class", Value("a.Fact"));
    const Document definitions{{"a", Document{{"$type", "x"}}}};
    writer.Append("schema", Value(Document{{"$ref", "#/$defs/a"}, {"$defs", Value(definitions)}}));
    if (writes_ % 3 == 0) writer.Append("$id", Value(static_cast<int64_t>(writes_)));
  }
  // Long ago or never, whatever the clocks say.
  constexpr int64_t kFarFutureMs = int64_t{1} << 52;
  marks::Sometimes(plan_.ends && writes_ % 4 == 0, {"edge.wrote_expired_document"});
  if (plan_.ends) writer.Append("ends", Value::Date(writes_ % 4 == 0 ? 1 : kFarFutureMs));
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

// One write takes in every conflict that this store knows of.
absl::Status SyncEdge::Resolve(Fiber& fiber, Store& store, const std::string& id) {
  const auto heads = ReadHeads(fiber, *store.state(), kEdgeCollection, Value(id));
  if (!heads.ok() || heads->all.size() < 2) return heads.status();
  WriteOptions options;
  options.expect_rev = heads->winner()->rev;
  options.upsert = heads->winner()->deleted;
  for (size_t i = 1; i < heads->all.size(); ++i) options.resolves.push_back(heads->all[i].rev);
  if (heads->winner()->deleted) options.expect_rev.reset();
  const Document document = Draw(id, false);
  Operation replace = ReplaceOp(kEdgeCollection, Document{{"_id", Value(id)}}, document, options);
  const bool counts = store.state()->state.sync.enqueued;
  const auto done = store.Write(fiber, std::move(replace));
  if (counts && done.ok() && done->sequence != 0) oracle_.Acknowledged(document);
  return Is(done.status(), ErrorCode::kRevMismatch) ? absl::OkStatus()
                                                    : ExcuseSchema(done.status(), {document});
}

void SyncEdge::TakeTurn(Fiber& fiber, Store& store) {
  const std::string id = absl::StrCat("d", random_.Below(static_cast<uint64_t>(plan_.documents)));
  const Document by_id{{"_id", Value(id)}};
  const bool deep = plan_.goes_deep && random_.Below(12) == 0;
  const Durability durability = random_.Below(4) == 0 ? Durability::kAsync : Durability::kSync;
  // (Of what was written before the store was synced, only the last version is anybody's.)
  const bool counts = durability == Durability::kSync && store.state()->state.sync.enqueued;
  absl::Status status;
  switch (random_.Below(8)) {
    case 0: {
      if (plan_.makes_mistakes && random_.Below(6) == 0) {
        status = DropCollection(fiber, store);
        break;
      }
      Operation remove = DeleteOp(kEdgeCollection, by_id, false);
      remove.options.durability = durability;
      status = store.Write(fiber, std::move(remove)).status();
      break;
    }
    case 1:
      status = Resolve(fiber, store, id);
      break;
    case 2: {
      const Document one = Draw(id, false);
      const Document two = Draw(absl::StrCat(plan_.name, random_.Below(3)), false);
      std::vector<Operation> operations;
      WriteOptions upsert;
      upsert.upsert = true;
      operations.push_back(ReplaceOp(kEdgeCollection, by_id, one, upsert));
      operations.push_back(
          ReplaceOp(kEdgeCollection, Document{{"_id", Value(*two.Find("_id"))}}, two, upsert));
      status = store.WriteBatch(fiber, std::move(operations), durability).status();
      if (status.ok() && counts) {
        oracle_.Acknowledged(one);
        oracle_.Acknowledged(two);
      }
      status = ExcuseSchema(status, {one, two});
      break;
    }
    default: {
      const Document document = Draw(id, deep);
      WriteOptions upsert;
      upsert.upsert = true;
      upsert.durability = durability;
      if (plan_.expires && random_.Below(3) == 0)
        upsert.expires_at_ms = store.now_ms() + 200 + static_cast<int64_t>(random_.Below(3000));
      status = store.Write(fiber, ReplaceOp(kEdgeCollection, by_id, document, upsert)).status();
      if (status.ok() && counts) oracle_.Acknowledged(document);
      status = ExcuseSchema(status, {document});
    }
  }
  if (!status.ok() && !Excuses(status)) Fail(absl::StrCat("a write failed: ", status.ToString()));
}

}  // namespace lockstep::docs
