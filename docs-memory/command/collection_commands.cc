// create, drop, listCollections.
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/command/handlers.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

// Sync can bring documents and indexes to a dropped collection.
absl::StatusOr<bool> CollectionExists(BlockingStore& store, const CollectionInfo* info) {
  if (info == nullptr) return false;
  if (info->policy != CollectionPolicy{.is_dropped = true} || !info->indexes.empty()) return true;
  ASSIGN_OR_RETURN(const auto any, store.collection(info->name).FindOne({}));
  return any.has_value();
}

// One delete of all documents would hold them in memory, and keep other writers waiting.
absl::Status DeleteInChunks(BlockingCollection& collection) {
  constexpr limits::Tunable<size_t> kChunkDocuments{"command.drop_chunk", 1000, 1, 4};
  ASSIGN_OR_RETURN(BlockingCursor cursor, collection.Find({}));
  for (bool has_more = true; has_more;) {
    std::vector<Value> ids;
    for (size_t bytes = 0; ids.size() < kChunkDocuments() && bytes < kDocumentBytesHardMax;) {
      ASSIGN_OR_RETURN(const auto found, cursor.Next());
      has_more = found.has_value();
      if (!has_more) break;
      ids.emplace_back(*found->document.Find("_id"));
      bytes += found->document.bytes().size();
    }
    if (ids.empty()) break;
    const Document filter{{"_id", Document{{"$in", BuildArray(ids)}}}};
    RETURN_IF_ERROR(collection.DeleteMany(filter, {.durability = Durability::kAsync}).status());
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status RunCreate(CommandContext& context, const CommandCall& call, Writer& /*reply*/) {
  ASSIGN_OR_RETURN(const ReadStateRef state, context.store.Newest());
  ASSIGN_OR_RETURN(const bool exists,
                   CollectionExists(context.store, state->catalog->Find(call.target)));
  if (exists)
    return Error(ErrorCode::kCommand, "create", call.target, "the collection already exists");
  const Document schema = Fields(call.fields.Inner("validator").view()).Inner("$jsonSchema");
  return context.store.collection(call.target).SetPolicy({.schema = schema});
}

// It consists of ordinary writes, so that watches, snapshots and sync follow it.
absl::Status RunDrop(CommandContext& context, const CommandCall& call, Writer& /*reply*/) {
  ASSIGN_OR_RETURN(const ReadStateRef state, context.store.Newest());
  const CollectionInfo* const info = state->catalog->Find(call.target);
  if (info == nullptr) return CheckCollectionName(call.target);
  if (info->policy.append_only)
    return Error(ErrorCode::kAppendOnly, "drop", call.target, "the collection is append-only");
  BlockingCollection collection = context.store.collection(call.target);
  // Indexes go first: one with an expiry hides documents from the deletes.
  for (const IndexDefinition& index : info->indexes) {
    const absl::Status dropped = collection.DropIndex(index.options.name);
    // E_INDEX: a concurrent call has dropped it.
    if (!Is(dropped, ErrorCode::kIndex)) RETURN_IF_ERROR(dropped);
  }
  RETURN_IF_ERROR(DeleteInChunks(collection));
  ASSIGN_OR_RETURN(Operation mark, SetPolicyOp(call.target, {.is_dropped = true}));
  mark.options.durability = Durability::kAsync;
  RETURN_IF_ERROR(context.store.Write(std::move(mark)).status());
  return context.durability == Durability::kSync ? context.store.Sync() : absl::OkStatus();
}

absl::Status RunListCollections(CommandContext& context, const CommandCall& call, Writer& reply) {
  ASSIGN_OR_RETURN(const Filter filter, Filter::Parse(call.fields.Inner("filter").view()));
  if (filter.text() != nullptr)
    return Error(ErrorCode::kQuery, "$text", "", "does not apply to collections");
  const ReadStateRef state = context.store.state();
  std::vector<Document> documents;
  for (const auto& [name, info] : state->catalog->collections) {
    ASSIGN_OR_RETURN(const bool exists, CollectionExists(context.store, info.get()));
    CollectionPolicy policy = info->policy;
    policy.is_dropped = false;
    Document entry{{"name", name}, {"type", "collection"}, {"policy", policy.Describe()}};
    if (exists && filter.Matches(entry.view())) documents.push_back(std::move(entry));
  }
  return OpenCursor(context, "", SourceOf(std::move(documents)), reply);
}

}  // namespace lockstep::docs
