// VectorIndex and FlatCache against brute force, with each metric, failing reads and damaged saves.
#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/query/near.h"
#include "docs-memory/store/collection.h"
#include "docs-memory/vector/flat_cache.h"
#include "docs-memory/vector/vector_index.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "workloads/documents/commands/checks.h"
#include "workloads/documents/commands/session.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"

namespace lockstep::docs::queries {
namespace {

// The documents share so few vectors that a search visits the whole graph.
class VectorSearch final {
 public:
  explicit VectorSearch(Session& session)
      : session_(session),
        trial_(session.trial),
        definition_(
            IndexDefinition::Make(
                trial_.Draw("{'v': 'vector`:dot`'} | {'v': 'vector:euclidean'}").document(), {})
                .value()) {
    const size_t length = trial_.Pick(std::array<size_t, 4>{2, 16, 17, 33});
    while (pool_.size() < kVectors)
      pool_.push_back(Term::Array(Mapped(Terms(length), [&](const Term&) {
        return Term::Narrow(static_cast<int64_t>(trial_.Below(9)) - 4);
      })));
    Write(kRows, kVectors - 2);
  }

  void Check() {
    Load("");
    CheckGraph();
    CheckFlat();
    Write(4, kVectors);
    CheckGraph();
    CheckFlat();
    std::string saved = index_->Save();
    Retry([&](const ReadState& state) { return index_->CatchUp(session_.fiber, state, {}); });
    CheckGraph();
    trial_.Expect(Load(saved) <= 4, "a saved graph is built again");
    CheckGraph();
    Load(saved.substr(0, trial_.Below(saved.size())));
    CheckGraph();
    // Only the file's checksum notices other damage, but it must not invent documents.
    Load(trial_.DamageBytes(saved));
    if (const auto found =
            Candidates(kRows, kVectors, std::bind_front(&VectorIndex::Search, &*index_))) {
      for (const std::string& id : found->nearest)
        trial_.Expect(scores_.contains(id), "a graph invents a document");
    }
    CheckHugeVector();
  }

 private:
  static constexpr size_t kVectors = 7;
  static constexpr size_t kRows = 56;
  using Searched = absl::StatusOr<std::optional<VectorCandidates>>;

  void Write(size_t count, size_t kinds) {
    std::vector<Operation> writes;
    for (size_t id = 0; id < count; ++id) {
      const Term vector = id < 2 ? trial_.Draw("'x' | [1] | [NaN]")
                                 : pool_[id < 4 ? trial_.Below(kinds) : id % kinds];
      const Value key(static_cast<int32_t>(id));
      rows_[KeyOf(key)] = {{"v", vector.ref()}};
      writes.push_back(ReplaceOp("v", {{"_id", key}}, rows_[KeyOf(key)], {.upsert = true}));
    }
    CHECK_OK(session_.store.WriteBatch(writes).status());
  }

  // The first attempt may meet a failing read, and must report it.
  void Retry(absl::FunctionRef<absl::Status(const ReadState&)> work) {
    session_.core.FailRead(static_cast<int>(trial_.Below(trial_.OneIn(2) ? 8 : kRows + 8)));
    const absl::Status status = work(*session_.core.state());
    trial_.Same("report of a failed read", !status.ok(), session_.core.StopFailing());
    if (!status.ok()) CHECK_OK(work(*session_.core.state()));
  }

  // Returns how many documents the saved graph lacked.
  int Load(const std::string& saved) {
    int added = 0;
    Retry([&](const ReadState& state) {
      added = 0;
      index_.emplace(state.catalog->Find("v")->id, definition_);
      RETURN_IF_ERROR(index_->Restore(session_.fiber, state, saved, {}));
      return index_->Build(session_.fiber, state, {}, [&] { ++added; });
    });
    return added;
  }

  std::optional<VectorCandidates> Candidates(
      size_t count, size_t breadth,
      const std::function<Searched(Fiber&, const VectorQuery&)>& search) {
    const NearSearch near = NearSearch::Parse(Document{{"v", trial_.Pick(pool_).ref()}}.view(),
                                              *definition_.vector_metric)
                                .value();
    scores_.clear();
    for (const auto& [id, row] : rows_) {
      if (const auto nearness = near.Of(row.view())) scores_[id] = nearness->score;
    }
    Searched found;
    Retry([&](const ReadState& state) {
      found = search(session_.fiber, {state, *state.catalog->Find("v"), definition_,
                                      near.components(), count, breadth});
      return found.status();
    });
    return *found;
  }

  void CheckGraph() {
    constexpr int64_t kRoundingError = 50;
    const auto found = Candidates(kRows, kVectors, std::bind_front(&VectorIndex::Search, &*index_));
    if (!trial_.Expect(found.has_value(), "a graph declines a cheap search")) return;
    for (const std::string& id : found->changed) scores_.erase(id);
    int64_t last = INT32_MAX;
    for (const std::string& id : found->nearest) {
      if (std::ranges::count(found->changed, id) > 0) continue;
      if (!trial_.Expect(scores_.contains(id) && scores_[id] <= last + kRoundingError,
                         "a graph's order is wrong"))
        return;
      last = scores_.extract(id).mapped();
    }
    trial_.Expect(scores_.empty(), "a graph misses a document");
  }

  // A table that cannot bound a score must still propose its document.
  void CheckHugeVector() {
    const Value id(0);
    rows_[KeyOf(id)] = {{"v", Term::Array(Mapped(pool_[0].items(), [](const Term& one) {
                                return Term(one.real() * 1e120);
                              })).ref()}};
    CHECK_OK(session_.store.Write(ReplaceOp("v", {{"_id", id}}, rows_[KeyOf(id)])).status());
    CheckFlat();
  }

  void CheckFlat() {
    const size_t count = 1 + trial_.Below(kRows / 4 - 1);
    const auto found = Candidates(count, kRows, std::bind_front(&FlatCache::Search, &flat_));
    trial_.Expect(has_room_ || !found, "a flat table exceeds its memory");
    if (!found) return;
    marks::Reach({"command.flat_table_compared"});
    int64_t worst = INT64_MAX;
    for (const std::string& id : found->nearest) worst = std::min(worst, scores_[id]);
    for (const auto* ids : {&found->nearest, &found->changed}) {
      for (const std::string& id : *ids) scores_.erase(id);
    }
    for (const auto& [id, score] : scores_)
      trial_.Expect(score <= worst && found->nearest.size() >= count,
                    "a flat table misses a document");
  }

  Session& session_;
  Trial& trial_;
  const IndexDefinition definition_;
  Terms pool_;
  std::map<std::string, Document> rows_;
  std::map<std::string, int64_t> scores_;  // for the last search
  std::optional<VectorIndex> index_;
  const bool has_room_ = !trial_.OneIn(5);
  FlatCache flat_{has_room_ ? SIZE_MAX : 1000};
};

}  // namespace

void CheckVectorSearchers(Session& session) { VectorSearch(session).Check(); }

}  // namespace lockstep::docs::queries
