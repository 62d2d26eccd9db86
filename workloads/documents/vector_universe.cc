// VectorRun of runs.h.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/bson/error.h"
#include "docs-memory/vector/flat_cache.h"
#include "docs-memory/vector/vector_index.h"
#include "framework/base/status_macros.h"
#include "workloads/documents/runs.h"
#include "workloads/documents/workload_universe.h"

namespace lockstep::docs {
namespace {

class VectorWorkload final : public StoreWorkload, public VectorSearcher {
 public:
  using StoreWorkload::StoreWorkload;

  absl::Status Recover(Fiber& fiber, Store& store) override {
    Collection points(store, kPoints);
    if (points.Indexes().empty()) {
      if (is_synced_) RETURN_IF_ERROR(EnableSync(fiber, store));
      std::vector<Operation> writes(kIds);
      for (uint64_t id = 0; id < kIds; ++id)
        writes[id] = Put(static_cast<int64_t>(id), DrawVector());
      RETURN_IF_ERROR(store.WriteBatch(fiber, std::move(writes), Durability::kAsync).status());
      RETURN_IF_ERROR(points.SetPolicy(
          fiber, {.history_ms = random_.Below(2) == 0 ? 10 : 10'000, .versions_max = 1}));
      RETURN_IF_ERROR(points.CreateIndex(fiber, {{"v", "vector"}}));
    }
    flat_.emplace();
    return Load(fiber, store.state());
  }

  absl::Status TakeTurn(Fiber& fiber, Store& store, int client) override {
    return client == 0 ? Follow(fiber, store.state()) : WriteAndSearch(fiber, store);
  }

  absl::StatusOr<std::optional<VectorCandidates>> Search(Fiber& fiber,
                                                         const VectorQuery& query) override {
    const std::shared_ptr<VectorIndex> index = index_;
    ASSIGN_OR_RETURN(auto candidates, index->Search(fiber, query));
    if (candidates) marks::Reach(kMarkCompared);
    return candidates;
  }
  absl::StatusOr<std::optional<VectorCandidates>> SearchExactly(Fiber& fiber,
                                                                const VectorQuery& query) override {
    return flat_->Search(fiber, query);
  }

 private:
  static constexpr char kPoints[] = "points";
  static constexpr uint64_t kIds = 300;

  Value DrawVector() {
    const auto draw = [&] { return static_cast<int64_t>(random_.Below(2001)) - 1000; };
    return Value::Array({draw(), draw(), draw()});
  }

  Operation Put(int64_t id, const Value& vector, int64_t expires_at_ms = 0) {
    return ReplaceOp(kPoints, {{"_id", id}}, {{"v", vector}, {"shown", random_.Below(4) > 0}},
                     {.expires_at_ms = expires_at_ms, .upsert = true});
  }

  static absl::Status EnableSync(Fiber& fiber, Store& store) {
    SyncScope scope;
    scope.tenant = scope.space = "vectors";
    Operation step;
    step.kind = Operation::Kind::kSyncEnable;
    step.sync_scope = std::make_shared<const SyncScope>(scope);
    do {
      RETURN_IF_ERROR(store.Write(fiber, step).status());
      step.kind = Operation::Kind::kSyncEnqueue;
    } while (!store.state()->state.sync.enqueued);
    return absl::OkStatus();
  }

  // What the syncer applies when another store has moved or deleted the document.
  Operation Pull(int64_t id, const Value& vector, int64_t now_ms) {
    PulledDocument pulled;
    pulled.collection = kPoints;
    pulled.id = id;
    pulled.heads.sequence = ++hub_sequence_;
    Head& head = pulled.heads.all.emplace_back();
    head.rev = {static_cast<uint64_t>(now_ms), 0, hub_sequence_};
    head.deleted = random_.Below(4) == 0;
    if (!head.deleted)
      head.document = Document{{"_id", id}, {"v", vector}, {"shown", true}}.bytes();
    Operation apply;
    apply.kind = Operation::Kind::kSyncApply;
    apply.sync_input = std::make_shared<const SyncInput>(SyncInput{.documents = {pulled}});
    return apply;
  }

  Operation DrawWrite(int64_t id, const Value& vector, int64_t now_ms) {
    if (is_synced_ && random_.Below(2) == 0) return Pull(id, vector, now_ms);
    switch (random_.Below(16)) {
      case 0:
        return DeleteOp(kPoints, {{"_id", id}}, /*many=*/false);
      case 1:
        return is_synced_ ? Put(id, vector) : PurgeOp(kPoints, Value(id));
      case 2:
        return Put(id, Value::Array({1, 2}));
      case 3:
        return Put(id, vector, now_ms + 5);
      default:
        return Put(id, vector);
    }
  }

  absl::Status Load(Fiber& fiber, ReadStateRef state) {
    const CollectionInfo& points = *state->catalog->Find(kPoints);
    auto fresh = std::make_shared<VectorIndex>(points.id, points.indexes[0]);
    RETURN_IF_ERROR(fresh->Restore(fiber, *state, saved_, {}));
    RETURN_IF_ERROR(fresh->Build(fiber, *state, {}, [] {}));
    index_ = std::move(fresh);
    return absl::OkStatus();
  }

  absl::Status Follow(Fiber& fiber, ReadStateRef state) {
    if (random_.Below(2) == 0) return absl::OkStatus();
    if (random_.Below(8) == 0) saved_ = index_->Save();
    const absl::Status status = index_->CatchUp(fiber, *state, {});
    return Is(status, ErrorCode::kHistoryTruncated) ? Load(fiber, state) : status;
  }

  // Searches where the document was and where it is, since that is where a stale graph is wrong.
  absl::Status WriteAndSearch(Fiber& fiber, Store& store) {
    const auto id = static_cast<int64_t>(random_.Below(kIds));
    ReadState before = *store.state();
    ASSIGN_OR_RETURN(const auto old, ReadById(fiber, before, kPoints, Value(id), store.now_ms()));
    const Value vector = DrawVector();
    Operation write = DrawWrite(id, vector, store.now_ms());
    write.options.durability = random_.Below(2) == 0 ? Durability::kAsync : Durability::kSync;
    RETURN_IF_ERROR(store.Write(fiber, std::move(write)).status());
    fiber.SleepFor(Milliseconds(static_cast<int64_t>(random_.Below(10))));
    RETURN_IF_ERROR(CompareWithExact(fiber, *store.state(), vector, store.now_ms()));
    if (!old || CountElements(*old->document.Find("v")) != CountElements(vector))
      return absl::OkStatus();
    return CompareWithExact(fiber, std::move(before), *old->document.Find("v"), store.now_ms());
  }

  absl::Status CompareWithExact(Fiber& fiber, ReadState state, ValueRef vector, int64_t now_ms) {
    state.vectors = this;
    const Document filter = random_.Below(2) == 0 ? Document() : Document{{"shown", true}};
    // By the graph, by reading every document, and by the flat table.
    std::string results[3];
    for (size_t way = 0; way < std::size(results); ++way) {
      FindOptions options{.near = {{"v", vector}}, .limit = 3, .exact = way > 0, .candidates = 40};
      if (way == 1) options.hint = "$natural";
      ASSIGN_OR_RETURN(const auto all, FindAllIn(fiber, std::make_shared<ReadState>(state), kPoints,
                                                 filter, options, now_ms));
      for (const StoredDocument& found : all) results[way] += ToJson(found.document);
    }
    if (results[2] != results[1])
      return absl::InternalError("the flat table finds " + results[2] + ", a scan finds " +
                                 results[1]);
    if (results[0] == results[1]) return absl::OkStatus();
    return absl::InternalError("the index finds " + results[0] + ", an exact search finds " +
                               results[1]);
  }

  const bool is_synced_ = stage_.seed() % 3 == 0;
  uint64_t hub_sequence_ = 0;
  std::shared_ptr<VectorIndex> index_;
  std::optional<FlatCache> flat_;
  std::string saved_;
};

}  // namespace

sim::RunOptions VectorRun(bool operator_mistakes) {
  return sim::DirectedBy<VectorWorkload>("documents", PowerLossProfile(), operator_mistakes);
}

}  // namespace lockstep::docs
