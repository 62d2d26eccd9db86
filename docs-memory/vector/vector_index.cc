#include "docs-memory/vector/vector_index.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "docs-memory/vector/changed_id.h"
#include "docs-memory/vector/mutants.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

constexpr limits::Tunable<size_t> kRecentChangesMax{"vector.recent_changes", 4096, 1, 8};
// An exact search is preferred once a search through the index would touch this part of the rows.
constexpr size_t kExactShare = 4;
constexpr limits::Tunable<size_t> kToleratedDeadNodes{"vector.dead_nodes", 256, 0, 8};

absl::Status CheckNotStopped(const std::stop_token& stop) {
  return stop.stop_requested() ? absl::CancelledError("the vector index was stopped")
                               : absl::OkStatus();
}

// Visits expired documents too: their rows exist, and a find can ask for them.
absl::Status VisitDocuments(Fiber& fiber, const ReadState& state, uint32_t collection,
                            const std::stop_token& stop,
                            absl::FunctionRef<void(const Found&)> visit) {
  const Filter all;
  ASSIGN_OR_RETURN(Plan plan, MakePlan({all, SortSpec(), {}, "$natural"}));
  Walk walk(*state.view, *state.catalog->Find(collection), all, std::move(plan), kBeforeAllExpiry);
  for (;;) {
    RETURN_IF_ERROR(CheckNotStopped(stop));
    ASSIGN_OR_RETURN(const auto found, walk.Next(fiber));
    if (!found) return absl::OkStatus();
    visit(*found);
  }
}

}  // namespace

std::vector<VectorComponents> VectorIndex::VectorsOf(std::string_view document) const {
  std::vector<VectorComponents> vectors = VectorsAt(document, path_);
  std::erase_if(vectors, [](const VectorComponents& vector) {
    return vector.size() > NearSearch::kComponentsMax ||
           !std::all_of(vector.begin(), vector.end(), [](double c) { return std::isfinite(c); });
  });
  return vectors;
}

absl::StatusOr<std::vector<VectorComponents>> VectorIndex::ReadVectors(
    Fiber& fiber, const ReadState& state, const std::string& id) const {
  ASSIGN_OR_RETURN(
      const auto found,
      GetDocument(fiber, *state.view, *state.catalog->Find(collection_), id, kBeforeAllExpiry));
  return found ? VectorsOf(found->document.view()) : std::vector<VectorComponents>();
}

// Graphs are never removed, so a length has either all of its documents in a graph or no graph.
void VectorIndex::Put(const std::string& id, const std::vector<VectorComponents>& vectors) {
  for (auto& [length, graph] : graphs_) graph.Remove(id);
  for (const VectorComponents& vector : vectors) {
    if (graphs_.size() == kLengthsMax && !graphs_.contains(vector.size())) continue;
    graphs_.try_emplace(vector.size(), VectorSpace(metric_, vector.size()))
        .first->second.Put(id, vector);
  }
}

std::string VectorIndex::Save() const {
  std::string bytes(1, static_cast<char>(metric_));
  for (const auto& [length, graph] : graphs_) {
    if (graph.documents() == 0) continue;
    base::AppendBigEndian(length, 4, bytes);
    graph.Save(bytes);
  }
  return bytes;
}

bool VectorIndex::LoadGraphs(std::string_view saved) {
  NumberReader reader(saved);
  if (reader.Read(1) != static_cast<uint64_t>(metric_)) return false;
  while (!reader.rest().empty()) {
    const size_t length = reader.Read(4, NearSearch::kComponentsMax + 1);
    if (length == 0 || graphs_.size() == kLengthsMax) return false;
    const auto [entry, is_new] = graphs_.try_emplace(length, VectorSpace(metric_, length));
    if (!is_new || !entry->second.Load(reader)) return false;
  }
  return true;
}

absl::Status VectorIndex::Restore(Fiber& fiber, const ReadState& state, std::string_view saved,
                                  const std::stop_token& stop) {
  if (!LoadGraphs(saved)) graphs_.clear();
  if (graphs_.empty()) return absl::OkStatus();
  std::vector<std::string> missing;
  RETURN_IF_ERROR(VisitDocuments(fiber, state, collection_, stop, [&](const Found& found) {
    for (const VectorComponents& vector : VectorsOf(found.document.view())) {
      const auto graph = graphs_.find(vector.size());
      if (graph == graphs_.end() || !graph->second.PutIfKnown(found.id, vector))
        missing.push_back(found.id);
    }
  }));
  if (is_worn()) {
    graphs_.clear();
    return absl::OkStatus();
  }
  for (auto& [length, graph] : graphs_) graph.FinishLoad();
  // Planted bug M404: a saved graph is believed to be complete.
  if (mutant::Enabled(mutant::kM404SavedGraphTrusted)) missing.clear();
  missing_ = std::move(missing);
  return absl::OkStatus();
}

absl::Status VectorIndex::Build(Fiber& fiber, const ReadState& state, const std::stop_token& stop,
                                const std::function<void()>& progress) {
  followed_ = oldest_served_ = state.state.sequence;
  if (!missing_) {
    return VisitDocuments(fiber, state, collection_, stop, [&](const Found& found) {
      Put(found.id, VectorsOf(found.document.view()));
      progress();
    });
  }
  for (const std::string& id : std::exchange(*missing_, {})) {
    RETURN_IF_ERROR(CheckNotStopped(stop));
    ASSIGN_OR_RETURN(const auto vectors, ReadVectors(fiber, state, id));
    Put(id, vectors);
    progress();
  }
  return absl::OkStatus();
}

absl::Status VectorIndex::CatchUp(Fiber& fiber, const ReadState& state,
                                  const std::stop_token& stop) {
  RETURN_IF_ERROR(CheckFloor(state, followed_));
  while (followed_ < state.state.sequence) {
    RETURN_IF_ERROR(CheckNotStopped(stop));
    ASSIGN_OR_RETURN(const auto id, ChangedId(fiber, state, collection_, followed_ + 1));
    std::vector<VectorComponents> vectors;
    if (id) {
      ASSIGN_OR_RETURN(vectors, ReadVectors(fiber, state, *id));
    }
    const std::lock_guard lock(mutex_);
    ++followed_;
    if (!id) continue;
    Put(*id, vectors);
    recent_.push_back({state.state.sequence, *id});
    if (recent_.size() <= kRecentChangesMax()) continue;
    oldest_served_ = recent_.front().as_of;
    recent_.pop_front();
  }
  return absl::OkStatus();
}

std::optional<VectorCandidates> VectorIndex::SearchGraph(const VectorQuery& query,
                                                         Sequence& followed) const {
  const std::shared_lock lock(mutex_);
  followed = followed_;
  const Sequence read = query.state.state.sequence;
  const auto graph = graphs_.find(query.vector.size());
  if (graph == graphs_.end() || read < oldest_served_ || !CheckFloor(query.state, followed).ok())
    return std::nullopt;
  const Sequence lag = read - std::min(read, followed);
  if (query.breadth + lag > graph->second.documents() / kExactShare) return std::nullopt;
  VectorCandidates candidates{graph->second.Search(query.vector, query.count, query.breadth), {}};
  for (auto change = recent_.rbegin(); change != recent_.rend() && change->as_of > read; ++change)
    candidates.changed.push_back(change->id);
  return candidates;
}

absl::StatusOr<std::optional<VectorCandidates>> VectorIndex::Search(Fiber& fiber,
                                                                    const VectorQuery& query) {
  Sequence followed = 0;
  std::optional<VectorCandidates> candidates = SearchGraph(query, followed);
  if (!candidates) return candidates;
  while (followed < query.state.state.sequence) {
    ASSIGN_OR_RETURN(auto id, ChangedId(fiber, query.state, collection_, ++followed));
    if (id) candidates->changed.push_back(*std::move(id));
  }
  return candidates;
}

size_t VectorIndex::nodes() const {
  size_t count = 0;
  for (const auto& [length, graph] : graphs_) count += graph.nodes();
  return count;
}

bool VectorIndex::is_worn() const {
  size_t dead = 0;
  for (const auto& [length, graph] : graphs_) dead += graph.dead_nodes();
  return dead > std::max(kToleratedDeadNodes(), nodes() / 3);
}

}  // namespace lockstep::docs
