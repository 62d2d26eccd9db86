#include "docs-memory/memory/indexes.h"

#include <algorithm>
#include <vector>

#include "docs-memory/bson/error.h"
#include "docs-memory/memory/meta_documents.h"
#include "docs-memory/store/collection.h"
#include "docs-memory/store/merge_request.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

constexpr char kTextIndex[] = "memory_text";
constexpr char kMetaIndex[] = "memory_of";

struct NeededIndex final {
  std::string collection;
  Document fields;
  IndexOptions options;
};

std::vector<NeededIndex> NeededIndexes(const std::string& collection) {
  const Document exists{{"$exists", true}};
  return {
      {collection, {{"text", "text"}}, {.name = kTextIndex, .words = kWordForm}},
      {collection, {{"user", 1}, {"agent", 1}}, {.name = kMemoryScopeIndex}},
      {collection, {{"agent", 1}}, {.name = "memory_scope_agent", .sparse = true}},
      {collection,
       {{"key", 1}, {"user", 1}, {"agent", 1}, {"at", -1}},
       {.name = "memory_key", .only = {{"key", exists}}}},
      {collection, {{"vectorLength", 1}}, {.name = "memory_vector_length", .sparse = true}},
      {collection,
       {{"vectorModel", 1}, {"vectorLength", 1}},
       {.name = "memory_vector_model", .sparse = true}},
      {MetaCollection(collection), {{"of", 1}}, {.name = kMetaIndex}},
  };
}

// A collection has one text index at most, so the user's own serves if it covers `text`.
const IndexDefinition* FindIndex(const ReadState& state, const NeededIndex& needed) {
  const CollectionInfo* const info = state.catalog->Find(needed.collection);
  if (info == nullptr) return nullptr;
  if (needed.options.name != kTextIndex) return info->Index(needed.options.name);
  for (const IndexDefinition& index : info->indexes) {
    for (const SortField& field : index.fields) {
      if (index.is_text && field.field == "text") return &index;
    }
  }
  return nullptr;
}

absl::Status EnsureIndex(Fiber& fiber, Store& store, const NeededIndex& needed) {
  for (;;) {
    const ReadStateRef state = store.state();
    const IndexDefinition* const index = FindIndex(*state, needed);
    if (index == nullptr) {
      RETURN_IF_ERROR(
          Collection(store, needed.collection).CreateIndex(fiber, needed.fields, needed.options));
    } else if (index->state == IndexState::kReady) {
      return absl::OkStatus();
    } else if (index->state == IndexState::kFailed) {
      return Error(ErrorCode::kIndex, "", index->options.name,
                   "some documents do not fit this index; correct them and rebuild it");
    }
    RETURN_IF_ERROR(store.status().health);
    store.WaitForChange(fiber, state->state.sequence, fiber.now() + Milliseconds(100));
  }
}

}  // namespace

bool HasIndexes(const ReadState& state, const std::string& collection) {
  const std::vector<NeededIndex> all = NeededIndexes(collection);
  return std::all_of(all.begin(), all.end(), [&](const NeededIndex& needed) {
    const IndexDefinition* const index = FindIndex(state, needed);
    return index != nullptr && index->state == IndexState::kReady;
  });
}

absl::Status EnsureIndexes(Fiber& fiber, Store& store, const std::string& collection) {
  RETURN_IF_ERROR(CheckCollectionName(collection));
  RETURN_IF_ERROR(CheckCollectionName(MetaCollection(collection)));
  for (const NeededIndex& needed : NeededIndexes(collection))
    RETURN_IF_ERROR(EnsureIndex(fiber, store, needed));
  return absl::OkStatus();
}

MetaProbe::MetaProbe(const ReadState& state, const std::string& collection) {
  const CollectionInfo* const info = state.catalog->Find(MetaCollection(collection));
  const IndexDefinition* const index = info == nullptr ? nullptr : info->Index(kMetaIndex);
  if (index == nullptr || index->state != IndexState::kReady || index->misfits > 0) return;
  prefix_ = IndexPrefix(index->id);
  entries_ = state.view->NewIterator(machine::Column::kIndex);
}

absl::StatusOr<bool> MetaProbe::MayHaveMeta(Fiber& fiber, std::string_view id) {
  if (entries_ == nullptr) return true;
  const std::string key = prefix_ + std::string(id);
  if (sought_.empty() || key < sought_ || (entries_->Valid() && entries_->key() < key)) {
    entries_->Seek(fiber, key);
    sought_ = key;
  }
  RETURN_IF_ERROR(entries_->status());
  return entries_->Valid() && entries_->key().starts_with(key);
}

}  // namespace lockstep::docs::memory
