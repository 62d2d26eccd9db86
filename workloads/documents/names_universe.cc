// NamesRun of runs.h.
#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "workloads/documents/runs.h"
#include "workloads/documents/workload_universe.h"

namespace lockstep::docs {
namespace {

// One collection and its model. Every write is atomic and durable.
class ReusedCollection final {
 public:
  ReusedCollection(std::string name, uint64_t seed) : name_(std::move(name)), random_(seed) {}

  absl::Status Recover(Fiber& fiber, Store& store) {
    // A write that was under way is there completely or not at all.
    if (pending_ && Compare(fiber, store, *pending_).ok()) model_ = *pending_;
    RETURN_IF_ERROR(Compare(fiber, store, model_));
    pending_.reset();
    return absl::OkStatus();
  }

  absl::Status TakeTurn(Fiber& fiber, Store& store) {
    const uint64_t action = random_.Below(12);
    if (action == 0) return Drop(fiber, store);
    if (action <= 3) return model_.index ? DropIndex(fiber, store) : CreateIndex(fiber, store);
    const auto id = static_cast<int64_t>(random_.Below(kIds));
    if (!model_.values.contains(id)) return Insert(fiber, store, id);
    Contents next = model_;
    next.values.erase(id);
    if (action > 5) return Write(fiber, store, DeleteOp(name_, {{"_id", id}}, false), next);
    RETURN_IF_ERROR(Write(fiber, store, PurgeOp(name_, Value(id)), next));
    inserts_since_purge_[id] = 0;
    return absl::OkStatus();
  }

 private:
  static constexpr int64_t kIds = 4;
  static constexpr int64_t kValues = 5;
  static constexpr char kIndex[] = "i";

  struct Contents final {
    std::map<int64_t, int64_t> values;                  // by id: "a" has it, "b" the next one
    std::optional<std::pair<std::string, bool>> index;  // its key as BSON, and whether it is unique
  };

  absl::Status Write(Fiber& fiber, Store& store, Operation operation, const Contents& next) {
    pending_ = next;
    const absl::Status status = store.Write(fiber, std::move(operation)).status();
    RETURN_IF_ERROR(status);
    model_ = *std::exchange(pending_, std::nullopt);
    return Compare(fiber, store, model_);
  }

  absl::Status Insert(Fiber& fiber, Store& store, int64_t id) {
    const auto value = static_cast<int64_t>(random_.Below(kValues));
    const bool collides =
        model_.index && model_.index->second &&
        std::ranges::any_of(model_.values, [&](const auto& one) { return one.second == value; });
    Contents next = model_;
    next.values[id] = value;
    marks::Sometimes(inserts_since_purge_.contains(id), {"docs.name_reused"});
    ++inserts_since_purge_[id];
    const Document document{{"_id", id}, {"a", value}, {"b", value + 1}};
    const absl::Status status = Write(fiber, store, InsertOp(name_, {document}), next);
    if (collides && Is(status, ErrorCode::kUnique)) {
      pending_.reset();
      return Compare(fiber, store, model_);
    }
    RETURN_IF_ERROR(status);
    ASSIGN_OR_RETURN(const auto history, Collection(store, name_).History(fiber, Value(id)));
    // Each insert follows one deletion or the purge.
    if (history.size() <= 2 * inserts_since_purge_[id]) return absl::OkStatus();
    return Wrong("a new document has the history of a purged one");
  }

  absl::Status CreateIndex(Fiber& fiber, Store& store) {
    const Document keys[] = {Document{{"a", 1}}, Document{{"b", 1}}, Document{{"a", -1}, {"b", 1}}};
    const Document& key = keys[random_.Below(std::size(keys))];
    const IndexOptions options{.name = kIndex, .unique = random_.Below(2) == 0};
    ASSIGN_OR_RETURN(const IndexDefinition definition, IndexDefinition::Make(key, options));
    ASSIGN_OR_RETURN(Operation create, CreateIndexOp(name_, key, options));
    marks::Sometimes(std::exchange(had_index_, true), {"docs.name_reused"});
    return Write(fiber, store, std::move(create),
                 {model_.values, std::pair(definition.Key().bytes(), options.unique)});
  }

  absl::Status DropIndex(Fiber& fiber, Store& store) {
    return Write(fiber, store, IndexOp(Operation::Kind::kDropIndex, name_, kIndex),
                 {model_.values, std::nullopt});
  }

  // The steps of the command `drop`.
  absl::Status Drop(Fiber& fiber, Store& store) {
    if (model_.index) RETURN_IF_ERROR(DropIndex(fiber, store));
    RETURN_IF_ERROR(Write(fiber, store, DeleteOp(name_, {}, /*many=*/true), {}));
    ASSIGN_OR_RETURN(Operation mark, SetPolicyOp(name_, {.is_dropped = true}));
    return Write(fiber, store, std::move(mark), {});
  }

  absl::Status Compare(Fiber& fiber, Store& store, const Contents& expected) {
    marks::Reach(kMarkCompared);
    const Collection collection(store, name_);
    Contents found;
    for (const IndexDefinition& index : collection.Indexes()) {
      found.index = {index.Key().bytes(), index.options.unique};
    }
    if (found.index != expected.index) return Wrong("the index has another definition");
    if (collection.policy().is_dropped && !expected.values.empty())
      return Wrong("it has documents and is still dropped");
    const Document any{{"$gte", 0}};
    for (const Document& filter : {Document(), Document{{"a", any}}, Document{{"b", any}}}) {
      ASSIGN_OR_RETURN(const auto all, FindAllIn(fiber, store.state(), name_, filter));
      found.values.clear();
      for (const StoredDocument& one : all)
        found.values[one.document.Find("_id")->int64()] = one.document.Find("a")->int64();
      if (found.values != expected.values || all.size() != expected.values.size())
        return Wrong("a find differs from the model");
    }
    return absl::OkStatus();
  }

  absl::Status Wrong(const char* what) const {
    return absl::InternalError(absl::StrCat("collection ", name_, ": ", what));
  }

  std::string name_;
  base::SequentialRandom random_;
  Contents model_;
  std::optional<Contents> pending_;
  std::map<int64_t, uint64_t> inserts_since_purge_;  // attempts, by id
  bool had_index_ = false;
};

class NamesWorkload final : public StoreWorkload {
 public:
  NamesWorkload(sim::Stage& stage, bool mistakes) : StoreWorkload(stage, mistakes) {
    for (int client = 0; client < kClients; ++client) {
      collections_.emplace_back(absl::StrCat("c", client), sim::KeyOf(stage.seed(), client));
    }
  }

  absl::Status Recover(Fiber& fiber, Store& store) override {
    for (ReusedCollection& one : collections_) RETURN_IF_ERROR(one.Recover(fiber, store));
    const ReadStateRef state = store.state();
    return VerifyStore(fiber, *state);
  }
  absl::Status TakeTurn(Fiber& fiber, Store& store, int client) override {
    return collections_[static_cast<size_t>(client)].TakeTurn(fiber, store);
  }

 private:
  std::vector<ReusedCollection> collections_;
};

}  // namespace

sim::RunOptions NamesRun(bool operator_mistakes) {
  return sim::DirectedBy<NamesWorkload>("documents", PowerLossProfile(), operator_mistakes);
}

}  // namespace lockstep::docs
