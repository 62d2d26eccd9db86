#include "docs-memory/vector/vector_indexes.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "docs-memory/bson/error.h"
#include "docs-memory/vector/index_keeper.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {

VectorIndexes::VectorIndexes(GraphFiles files, std::function<ReadStateRef()> newest)
    : files_(std::move(files)), newest_(std::move(newest)) {}
VectorIndexes::~VectorIndexes() = default;

void VectorIndexes::OnState(const ReadState& state) {
  const std::lock_guard lock(mutex_);
  for (const auto& [id, keeper] : keepers_) keeper->OnState(state);
}

void VectorIndexes::Stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;  // `keepers_` no longer changes
  }
  for (const auto& [id, keeper] : keepers_) keeper->Stop();
  const ReadStateRef state = newest_();
  std::set<uint32_t> existing;
  for (const auto& [name, collection] : state->catalog->collections) {
    for (const IndexDefinition& index : collection->indexes) existing.insert(index.id);
  }
  files_.KeepOnly(existing);
}

IndexKeeper* VectorIndexes::KeeperOf(uint32_t collection, const IndexDefinition& index) {
  const std::lock_guard lock(mutex_);
  if (is_stopped_) return nullptr;
  if (!keepers_.contains(index.id))
    keepers_.emplace(index.id, std::make_unique<IndexKeeper>(collection, index, newest_, files_));
  return keepers_.at(index.id).get();
}

absl::StatusOr<std::optional<VectorCandidates>> VectorIndexes::Search(Fiber& fiber,
                                                                      const VectorQuery& query) {
  const IndexKeeper* const keeper = KeeperOf(query.collection.id, query.index);
  const std::shared_ptr<VectorIndex> index = keeper == nullptr ? nullptr : keeper->index();
  if (index == nullptr) return std::optional<VectorCandidates>();
  return index->Search(fiber, query);
}

absl::StatusOr<VectorIndexes::Progress> VectorIndexes::WaitFor(uint32_t collection,
                                                               const IndexDefinition& index,
                                                               Sequence sequence,
                                                               std::chrono::milliseconds wait) {
  IndexKeeper* const keeper = KeeperOf(collection, index);
  if (keeper == nullptr)
    return Error(ErrorCode::kClosed, "", index.options.name, "the store is closed");
  ASSIGN_OR_RETURN(const bool is_ready, keeper->WaitFor(sequence, wait));
  return Progress{is_ready, keeper->documents_added()};
}

}  // namespace lockstep::docs
