#include "docs-memory/store/collection.h"

#include <algorithm>
#include <utility>

#include "docs-memory/bson/error.h"
#include "docs-memory/update/diff.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {

Operation InsertOp(std::string collection, std::vector<Document> documents, WriteOptions options) {
  Operation operation;
  operation.collection = std::move(collection);
  operation.documents = std::move(documents);
  operation.options = std::move(options);
  return operation;
}

Operation UpdateOp(std::string collection, Document filter, Document update, bool many,
                   WriteOptions options) {
  Operation operation =
      DeleteOp(std::move(collection), std::move(filter), many, std::move(options));
  operation.kind = Operation::Kind::kUpdate;
  operation.update = std::move(update);
  return operation;
}

Operation ReplaceOp(std::string collection, Document filter, Document replacement,
                    WriteOptions options) {
  Operation operation =
      DeleteOp(std::move(collection), std::move(filter), false, std::move(options));
  operation.kind = Operation::Kind::kReplace;
  operation.documents.push_back(std::move(replacement));
  return operation;
}

Operation DeleteOp(std::string collection, Document filter, bool many, WriteOptions options) {
  Operation operation;
  operation.kind = Operation::Kind::kDelete;
  operation.collection = std::move(collection);
  operation.filter = std::move(filter);
  operation.many = many;
  operation.options = std::move(options);
  return operation;
}

Operation FindAnd(Operation operation) {
  PickOptions& pick = operation.options.pick;
  const bool is_left = operation.kind != Operation::Kind::kDelete;
  if (pick.returns == PickOptions::Returns::kNothing || !is_left)
    pick.returns = PickOptions::Returns::kBefore;
  return operation;
}

Operation ExpectOp(std::string collection, ValueRef id, const std::optional<Revision>& rev) {
  Operation operation;
  operation.kind = Operation::Kind::kExpect;
  operation.collection = std::move(collection);
  operation.filter = Document{{"_id", id}};
  operation.options.expect_rev = rev;
  return operation;
}

Operation PurgeOp(std::string collection, ValueRef id) {
  Operation operation = DeleteOp(std::move(collection), Document{{"_id", Value(id)}}, false);
  operation.kind = Operation::Kind::kPurge;
  return operation;
}

absl::StatusOr<Operation> SetPolicyOp(std::string collection, const CollectionPolicy& policy) {
  RETURN_IF_ERROR(policy.Check());
  Operation operation;
  operation.kind = Operation::Kind::kSetPolicy;
  operation.collection = std::move(collection);
  operation.update = policy.Describe();
  return operation;
}

absl::StatusOr<Operation> CreateIndexOp(std::string collection, const Document& fields,
                                        const IndexOptions& options) {
  ASSIGN_OR_RETURN(const IndexDefinition index, IndexDefinition::Make(fields, options));
  Operation operation;
  operation.kind = Operation::Kind::kCreateIndex;
  operation.collection = std::move(collection);
  operation.index = index.options.name;
  operation.update = index.Describe();
  return operation;
}

Operation IndexOp(Operation::Kind kind, std::string collection, std::string index) {
  Operation operation;
  operation.kind = kind;
  operation.collection = std::move(collection);
  operation.index = std::move(index);
  return operation;
}

Operation SnapshotOp(std::string name) {
  Operation operation;
  operation.kind = Operation::Kind::kSnapshot;
  operation.index = std::move(name);
  return operation;
}
Operation DropSnapshotOp(std::string name) {
  Operation operation = SnapshotOp(std::move(name));
  operation.kind = Operation::Kind::kDropSnapshot;
  return operation;
}

absl::StatusOr<ChangeQuery> QueryOf(std::string collection, const WatchOptions& options) {
  ChangeQuery query;
  query.collection = std::move(collection);
  query.newest_only = options.newest_only;
  ASSIGN_OR_RETURN(query.filter, Filter::Parse(options.filter.view()));
  if (query.filter.text() == nullptr) return query;
  return Error(ErrorCode::kQuery, "$text", "", "a watch does not search for words");
}

namespace {

// Null if that version is not kept.
const ChangeEvent* FindVersion(const std::vector<ChangeEvent>& versions, const Revision& rev) {
  const auto found = std::find_if(versions.begin(), versions.end(),
                                  [&](const ChangeEvent& version) { return version.rev == rev; });
  return found == versions.end() || found->op == MutationOp::kPurge ? nullptr : &*found;
}

absl::Status NoVersion(const Revision& rev) {
  return Error(ErrorCode::kHistoryTruncated, "_rev", rev.ToText(),
               "there is no such version, or no more");
}

}  // namespace

absl::StatusOr<Document> DiffVersions(Fiber& fiber, const ReadState& state,
                                      std::string_view collection, ValueRef id,
                                      const Revision& from, const Revision& to) {
  ASSIGN_OR_RETURN(const std::vector<ChangeEvent> versions,
                   HistoryOf(fiber, state, collection, id));
  const ChangeEvent* const before = FindVersion(versions, from);
  if (before == nullptr) return NoVersion(from);
  const ChangeEvent* const after = FindVersion(versions, to);
  if (after == nullptr) return NoVersion(to);
  return docs::Diff(before->document, after->document);
}

absl::StatusOr<std::optional<ChangeEvent>> Watch::Next(Fiber& fiber, MonoTime deadline) {
  RETURN_IF_ERROR(query_.status());
  for (;;) {
    const ReadStateRef state = store_.state();
    ASSIGN_OR_RETURN(auto event, NextChange(fiber, *state, *query_, &after_));
    if (event) return event;
    store_.WaitForChange(fiber, after_, deadline);
    if (store_.state()->state.sequence > after_) continue;
    RETURN_IF_ERROR(store_.status().health);
    return std::optional<ChangeEvent>();
  }
}

absl::StatusOr<WriteResult> Collection::InsertOne(Fiber& fiber, const Document& document,
                                                  const WriteOptions& options) {
  return store_->Write(fiber, InsertOp(name_, {document}, options));
}
absl::StatusOr<WriteResult> Collection::InsertMany(Fiber& fiber, std::vector<Document> documents,
                                                   const WriteOptions& options) {
  return store_->Write(fiber, InsertOp(name_, std::move(documents), options));
}
absl::StatusOr<WriteResult> Collection::UpdateOne(Fiber& fiber, const Document& filter,
                                                  const Document& update,
                                                  const WriteOptions& options) {
  return store_->Write(fiber, UpdateOp(name_, filter, update, false, options));
}
absl::StatusOr<WriteResult> Collection::UpdateMany(Fiber& fiber, const Document& filter,
                                                   const Document& update,
                                                   const WriteOptions& options) {
  return store_->Write(fiber, UpdateOp(name_, filter, update, true, options));
}
absl::StatusOr<WriteResult> Collection::ReplaceOne(Fiber& fiber, const Document& filter,
                                                   const Document& replacement,
                                                   const WriteOptions& options) {
  return store_->Write(fiber, ReplaceOp(name_, filter, replacement, options));
}
absl::StatusOr<WriteResult> Collection::DeleteOne(Fiber& fiber, const Document& filter,
                                                  const WriteOptions& options) {
  return store_->Write(fiber, DeleteOp(name_, filter, false, options));
}
absl::StatusOr<WriteResult> Collection::DeleteMany(Fiber& fiber, const Document& filter,
                                                   const WriteOptions& options) {
  return store_->Write(fiber, DeleteOp(name_, filter, true, options));
}

absl::StatusOr<std::optional<Document>> Collection::FindOneAndUpdate(Fiber& fiber,
                                                                     const Document& filter,
                                                                     const Document& update,
                                                                     const WriteOptions& options) {
  ASSIGN_OR_RETURN(WriteResult result,
                   store_->Write(fiber, FindAnd(UpdateOp(name_, filter, update, false, options))));
  return std::move(result.document);
}
absl::StatusOr<std::optional<Document>> Collection::FindOneAndReplace(Fiber& fiber,
                                                                      const Document& filter,
                                                                      const Document& replacement,
                                                                      const WriteOptions& options) {
  ASSIGN_OR_RETURN(WriteResult result,
                   store_->Write(fiber, FindAnd(ReplaceOp(name_, filter, replacement, options))));
  return std::move(result.document);
}
absl::StatusOr<std::optional<Document>> Collection::FindOneAndDelete(Fiber& fiber,
                                                                     const Document& filter,
                                                                     const WriteOptions& options) {
  ASSIGN_OR_RETURN(WriteResult result,
                   store_->Write(fiber, FindAnd(DeleteOp(name_, filter, false, options))));
  return std::move(result.document);
}

absl::StatusOr<WriteResult> Collection::Purge(Fiber& fiber, ValueRef id) {
  return store_->Write(fiber, PurgeOp(name_, id));
}

absl::StatusOr<WriteResult> Collection::Restore(Fiber& fiber, ValueRef id, const Revision& rev) {
  ASSIGN_OR_RETURN(const std::vector<ChangeEvent> versions, History(fiber, id));
  const ChangeEvent* const version = FindVersion(versions, rev);
  if (version == nullptr || version->op != MutationOp::kPut) return NoVersion(rev);
  WriteOptions options;
  options.upsert = true;
  // Another store may have purged the version. The change names it, so that the hub can tell it
  // from an edit of the new document, and reject it.
  const auto ends_it = [&](const ChangeEvent& one) {
    return one.op != MutationOp::kPut && one.rev > rev;
  };
  if (store_->state()->state.sync.Covers(name_) && std::ranges::any_of(versions, ends_it)) {
    ASSIGN_OR_RETURN(const auto current, Get(fiber, id));
    if (current && current->document != version->document) options.resolves = {rev};
  }
  return ReplaceOne(fiber, Document{{"_id", Value(id)}}, version->document, options);
}

absl::StatusOr<std::optional<StoredDocument>> Collection::Get(Fiber& fiber, ValueRef id) {
  const ReadStateRef state = store_->state();
  return ReadById(fiber, *state, name_, id, store_->now_ms());
}

absl::StatusOr<std::optional<StoredDocument>> Collection::FindOne(Fiber& fiber,
                                                                  const Document& filter,
                                                                  FindOptions options) {
  options.limit = 1;
  ASSIGN_OR_RETURN(const auto cursor, Find(fiber, filter, options));
  return cursor->Next(fiber);
}

absl::StatusOr<std::unique_ptr<Cursor>> Collection::Find(Fiber& fiber, const Document& filter,
                                                         const FindOptions& options) {
  return Cursor::Open(fiber, store_->state(), name_, filter, options, store_->now_ms());
}

absl::StatusOr<uint64_t> Collection::Count(Fiber& fiber, const Document& filter) {
  return CountDocuments(fiber, store_->state(), name_, filter, store_->now_ms());
}

absl::StatusOr<std::vector<Value>> Collection::Distinct(Fiber& fiber, const std::string& field,
                                                        const Document& filter) {
  return DistinctValues(fiber, store_->state(), name_, field, filter, store_->now_ms());
}

absl::StatusOr<Document> Collection::Explain(Fiber& fiber, const Document& filter,
                                             const FindOptions& options) {
  ASSIGN_OR_RETURN(const auto cursor, Find(fiber, filter, options));
  for (;;) {
    ASSIGN_OR_RETURN(const auto found, cursor->Next(fiber));
    if (!found) return cursor->Explain();
  }
}

absl::StatusOr<std::vector<ChangeEvent>> Collection::History(Fiber& fiber, ValueRef id) {
  const ReadStateRef state = store_->state();
  return HistoryOf(fiber, *state, name_, id);
}

absl::StatusOr<Document> Collection::Diff(Fiber& fiber, ValueRef id, const Revision& from,
                                          const Revision& to) {
  const ReadStateRef state = store_->state();
  return DiffVersions(fiber, *state, name_, id, from, to);
}

absl::StatusOr<std::vector<Violation>> Collection::Violations(Fiber& fiber, size_t count_max) {
  const ReadStateRef state = store_->state();
  return ReadViolations(fiber, *state, name_, count_max);
}

absl::Status Collection::CreateIndex(Fiber& fiber, const Document& fields,
                                     const IndexOptions& options) {
  ASSIGN_OR_RETURN(Operation operation, CreateIndexOp(name_, fields, options));
  return store_->Write(fiber, std::move(operation)).status();
}

absl::Status Collection::DropIndex(Fiber& fiber, const std::string& name) {
  return store_->Write(fiber, IndexOp(Operation::Kind::kDropIndex, name_, name)).status();
}

absl::Status Collection::RebuildIndex(Fiber& fiber, const std::string& name) {
  return store_->Write(fiber, IndexOp(Operation::Kind::kRebuildIndex, name_, name)).status();
}

absl::Status Collection::SetPolicy(Fiber& fiber, const CollectionPolicy& policy) {
  ASSIGN_OR_RETURN(Operation operation, SetPolicyOp(name_, policy));
  return store_->Write(fiber, std::move(operation)).status();
}

CollectionPolicy Collection::policy() const {
  const CollectionInfo* const info = store_->state()->catalog->Find(name_);
  return info == nullptr ? CollectionPolicy() : info->policy;
}

std::vector<IndexDefinition> Collection::Indexes() const {
  const ReadStateRef state = store_->state();
  const CollectionInfo* const info = state->catalog->Find(name_);
  return info == nullptr ? std::vector<IndexDefinition>() : info->indexes;
}

}  // namespace lockstep::docs
