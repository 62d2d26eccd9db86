#include "docs-memory/store/catalog_writer.h"

#include <utility>

#include "docs-memory/bson/error.h"
#include "docs-memory/store/synced_purge.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

Document NameOnly(std::string_view name) { return Document{{"name", Value(name)}}; }

// The index as somebody would ask for it, without what the store has found out since.
IndexDefinition AsNew(const IndexDefinition& index) {
  IndexDefinition fresh = index;
  fresh.state = IndexState::kBuilding;
  fresh.multikey = false;
  fresh.misfits = 0;
  fresh.build_cursor.clear();
  return fresh;
}

// Whether the two differ in nothing that somebody has asked for.
bool AreAlike(const IndexDefinition& a, const IndexDefinition& b) {
  IndexDefinition first = AsNew(a);
  IndexDefinition second = AsNew(b);
  first.id = second.id = 0;
  return first.Describe() == second.Describe();
}

// E_INDEX: the collection cannot have that index besides those that it has.
absl::Status CheckRoomFor(const IndexDefinition& wanted, const CollectionInfo& info) {
  for (const IndexDefinition& other : info.indexes) {
    if (wanted.is_text && other.is_text)
      return Error(ErrorCode::kIndex, "", other.options.name, "a collection has one of words");
  }
  if (info.indexes.size() < kIndexesMax) return absl::OkStatus();
  return Error(ErrorCode::kIndex, "", wanted.options.name, "more than 64 indexes");
}

absl::StatusOr<const CollectionInfo*> CreateCollection(Fiber& fiber, UnitOfWork& work,
                                                       const std::string& name,
                                                       const Document& description) {
  RETURN_IF_ERROR(CheckCollectionName(name));
  Mutation create;
  create.op = MutationOp::kCreateCollection;
  create.document = description.bytes();
  RETURN_IF_ERROR(work.Apply(fiber, std::move(create)));
  return work.catalog()->Find(name);
}

}  // namespace

absl::StatusOr<const CollectionInfo*> CollectionFor(Fiber& fiber, UnitOfWork& work,
                                                    const std::string& name) {
  if (const CollectionInfo* const info = work.catalog()->Find(name)) return info;
  return CreateCollection(fiber, work, name, NameOnly(name));
}

absl::StatusOr<const CollectionInfo*> CollectionForPurge(Fiber& fiber, UnitOfWork& work,
                                                         const std::string& name) {
  if (const CollectionInfo* const info = work.catalog()->Find(name)) return info;
  return CreateCollection(fiber, work, name, Document{{"name", Value(name)}, {"dropped", true}});
}

absl::Status ReviveCollection(Fiber& fiber, UnitOfWork& work, const std::string& name) {
  const CollectionInfo* const info = work.catalog()->Find(name);
  if (info == nullptr || !info->policy.is_dropped) return absl::OkStatus();
  CollectionPolicy policy = info->policy;
  policy.is_dropped = false;
  Mutation revive;
  revive.op = MutationOp::kSetPolicy;
  revive.collection = info->id;
  revive.document = policy.Describe().bytes();
  return work.Apply(fiber, std::move(revive));
}

absl::Status CatalogWriter::CreateIndex(Fiber& fiber, const Operation& operation,
                                        WriteResult& result) {
  ASSIGN_OR_RETURN(const CollectionInfo* const info,
                   CollectionFor(fiber, work_, operation.collection));
  const IndexDefinition wanted = IndexDefinition::FromDocument(operation.update.view());
  if (const IndexDefinition* const index = info->Index(operation.index)) {
    if (AreAlike(*index, wanted))
      return index->state == IndexState::kFailed ? RebuildIndex(fiber, operation, result)
                                                 : absl::OkStatus();
    return Error(ErrorCode::kIndex, "", operation.index, "another index has this name");
  }
  RETURN_IF_ERROR(CheckRoomFor(wanted, *info));
  return ApplyTo(fiber, info->id, MutationOp::kCreateIndex, operation.update, result);
}

absl::Status CatalogWriter::DropIndex(Fiber& fiber, const Operation& operation,
                                      WriteResult& result) {
  ASSIGN_OR_RETURN(const Place place, Find(operation));
  return ApplyTo(fiber, place.collection, MutationOp::kDropIndex, NameOnly(operation.index),
                 result);
}

absl::Status CatalogWriter::BuildIndex(Fiber& fiber, const Operation& operation,
                                       WriteResult& result) {
  ASSIGN_OR_RETURN(const Place place, Find(operation));
  if (place.index.state != IndexState::kBuilding) return absl::OkStatus();
  return ApplyTo(fiber, place.collection, MutationOp::kBuildIndex, NameOnly(operation.index),
                 result);
}

// Both mutations are in one entry of the log: no crash leaves the index dropped.
absl::Status CatalogWriter::RebuildIndex(Fiber& fiber, const Operation& operation,
                                         WriteResult& result) {
  ASSIGN_OR_RETURN(const Place place, Find(operation));
  const Document fresh = AsNew(place.index).Describe();
  RETURN_IF_ERROR(
      ApplyTo(fiber, place.collection, MutationOp::kDropIndex, NameOnly(operation.index), result));
  return ApplyTo(fiber, place.collection, MutationOp::kCreateIndex, fresh, result);
}

absl::Status CatalogWriter::SetPolicy(Fiber& fiber, const Operation& operation,
                                      WriteResult& result) {
  const CollectionPolicy policy = CollectionPolicy::FromDocument(operation.update.view());
  RETURN_IF_ERROR(policy.Check());
  ASSIGN_OR_RETURN(const CollectionInfo* const info,
                   CollectionFor(fiber, work_, operation.collection));
  if (info->policy == policy) return absl::OkStatus();
  return ApplyTo(fiber, info->id, MutationOp::kSetPolicy, operation.update, result);
}

absl::StatusOr<CatalogWriter::Place> CatalogWriter::Find(const Operation& operation) const {
  const CollectionInfo* const info = work_.catalog()->Find(operation.collection);
  const IndexDefinition* const index = info == nullptr ? nullptr : info->Index(operation.index);
  if (index != nullptr) return Place{info->id, *index};
  return Error(ErrorCode::kIndex, "", operation.index, "there is no such index");
}

absl::Status CatalogWriter::ApplyTo(Fiber& fiber, uint32_t collection, MutationOp op,
                                    const Document& document, WriteResult& result) {
  Mutation mutation;
  mutation.op = op;
  mutation.collection = collection;
  mutation.document = document.bytes();
  return work_.Apply(fiber, std::move(mutation), result);
}

}  // namespace lockstep::docs
