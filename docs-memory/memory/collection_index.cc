#include "docs-memory/memory/collection_index.h"

#include <algorithm>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/memory/segment_builder.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs::memory {
namespace {

using ChangedIds = absl::btree_set<std::string>;

// A segment is merged once those after it are so many times its size.
constexpr size_t kMergeRatio = 3;
constexpr limits::Tunable<size_t> kIndexedRowsPerStep{"memory.indexed_rows_per_step", 64, 1, 4};

absl::StatusOr<std::optional<ChangedIds>> ReadChangedIds(Fiber& fiber, const ReadState& state,
                                                         uint32_t collection, Sequence after) {
  ChangedIds ids;
  if (after + 1 < state.state.history_from) return std::nullopt;
  while (after < state.state.sequence) {
    std::vector<std::string> keys;
    while (after < state.state.sequence && keys.size() < kIndexedRowsPerStep())
      keys.push_back(OplogKey(++after));
    ASSIGN_OR_RETURN(const auto rows, state.view->GetMany(fiber, machine::Column::kHistory, keys));
    for (const auto& row : rows) {
      if (!row) return std::nullopt;
      ASSIGN_OR_RETURN(const Mutation mutation, DecodeOplogRow(*row));
      // Revisions order the turns of a thread.
      if (mutation.op == MutationOp::kSyncRestamp) return std::nullopt;
      if (mutation.collection == collection &&
          (mutation.of_document() || mutation.op == MutationOp::kTrimmed))
        ids.insert(KeyOf(mutation.id));
    }
    fiber.Yield();
  }
  return ids;
}

size_t CountKeptSegments(const Segments& segments, size_t fixed, size_t changes) {
  size_t kept = segments.size();
  for (size_t place = segments.size(); place-- > fixed;) {
    const SegmentHeader& header = segments[place]->header();
    const size_t size = std::max<size_t>(header.end - header.first, header.removed.size());
    if (size * kMergeRatio <= changes) kept = place;
    changes += size;
  }
  return kept;
}

// Those of the documents that the segments after the first `kept` add or remove.
absl::Status AddMergedIds(Fiber& fiber, const ReadState& state, const Segments& segments,
                          size_t kept, ChangedIds& ids) {
  SegmentReader reader(fiber, *state.view, segments);
  size_t count = 0;
  const auto add = [&](Slot slot) {
    ids.emplace(reader.id(slot));
    if (++count % kIndexedRowsPerStep.usual() == 0) fiber.Yield();
  };
  for (const auto& segment : std::span(segments).subspan(kept)) {
    marks::Sometimes(segment->is_saved(), {"memory.saved_segment_merged"});
    for (Slot slot = segment->header().first; slot < segment->header().end; ++slot) add(slot);
    for (const auto& [slot, words] : segment->header().removed) add(slot);
  }
  return reader.status();
}

}  // namespace

size_t CollectionIndex::CountRemoved() const {
  size_t count = 0;
  for (const auto& segment : segments) count += segment->header().removed.size();
  return count;
}

absl::StatusOr<CollectionIndex> BuildCollectionIndex(Fiber& fiber, const ReadState& state,
                                                     const CollectionInfo& collection) {
  const Segments none;
  SegmentBuilder builder(fiber, *state.view, state.catalog->collections.at(collection.name), none);
  const std::string prefix = DocumentKey(collection.id, "");
  for (std::string from = prefix; from.starts_with(prefix);) {
    ASSIGN_OR_RETURN(const auto rows, state.view->ReadRows(fiber, machine::Column::kPrimary, from,
                                                           kIndexedRowsPerStep() << 10));
    for (const auto& [key, row] : rows) {
      if (key.starts_with(prefix))
        RETURN_IF_ERROR(builder.Replace(std::string_view(key).substr(prefix.size()), &row));
    }
    from = rows.empty() ? "" : rows.back().key + '\0';
  }
  ASSIGN_OR_RETURN(auto segment, builder.Finish());
  return CollectionIndex{{std::move(segment)}, state.state.sequence};
}

absl::StatusOr<std::optional<CollectionIndex>> ExtendIndex(Fiber& fiber, const ReadState& state,
                                                           const CollectionInfo& collection,
                                                           CollectionIndex index, size_t fixed) {
  CHECK_LE(index.sequence, state.state.sequence);
  ASSIGN_OR_RETURN(auto ids, ReadChangedIds(fiber, state, collection.id, index.sequence));
  if (!ids) return std::nullopt;
  index.sequence = state.state.sequence;
  if (ids->empty()) return index;
  const size_t kept = CountKeptSegments(index.segments, fixed, ids->size());
  if (kept == 0) return BuildCollectionIndex(fiber, state, collection);
  RETURN_IF_ERROR(AddMergedIds(fiber, state, index.segments, kept, *ids));
  index.segments.resize(kept);
  SegmentBuilder builder(fiber, *state.view, state.catalog->collections.at(collection.name),
                         index.segments);
  for (auto id = ids->begin(); id != ids->end();) {
    std::vector<std::string> keys;
    for (auto next = id; next != ids->end() && keys.size() < kIndexedRowsPerStep(); ++next)
      keys.push_back(DocumentKey(collection.id, *next));
    ASSIGN_OR_RETURN(const auto rows, state.view->GetMany(fiber, machine::Column::kPrimary, keys));
    for (const auto& row : rows) {
      RETURN_IF_ERROR(builder.Replace(*id, row ? &*row : nullptr));
      ++id;
    }
  }
  ASSIGN_OR_RETURN(auto segment, builder.Finish());
  if (segment->items(kTurnTable) > 0 || !segment->header().removed.empty())
    index.segments.push_back(std::move(segment));
  return index;
}

}  // namespace lockstep::docs::memory
