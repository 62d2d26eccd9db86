#include "docs-memory/store/document_writer.h"

#include <string>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/store/bookkeeping.h"
#include "docs-memory/store/catalog_writer.h"
#include "docs-memory/store/erasure.h"
#include "docs-memory/store/mutants.h"
#include "docs-memory/store/pick.h"
#include "docs-memory/store/retention.h"
#include "docs-memory/store/sync_state.h"
#include "docs-memory/store/synced_purge.h"
#include "docs-memory/store/write_checks.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

using machine::Column;

// The document with its id first.
Document WithId(const Document& document, ValueRef id) {
  std::string bytes;
  Writer writer(bytes);
  writer.Append("_id", id);
  ElementReader reader(document.view());
  Element element;
  while (reader.Next(&element)) {
    if (element.name != "_id") writer.Append(element);
  }
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

Revision BookkeepingRevisionOn(const Meta& base, std::string_view collection, UnitOfWork& work) {
  const SyncState& sync = work.state().sync;
  const uint64_t drawn = work.random().Draw("docs.bookkeeping");
  if (!sync.Covers(collection)) return UnsharedBookkeepingRevision(base.rev, drawn);
  const int64_t elapsed_ms = work.now_ms() > base.updated_ms ? work.now_ms() - base.updated_ms : 0;
  return BookkeepingRevision(base.rev, elapsed_ms, drawn);
}

}  // namespace

absl::Status DocumentWriter::Insert(Fiber& fiber, const Operation& operation, WriteResult& result) {
  for (const Document& document : operation.documents) {
    RETURN_IF_ERROR(InsertOne(fiber, operation, document, result));
  }
  return absl::OkStatus();
}

absl::Status DocumentWriter::InsertOne(Fiber& fiber, const Operation& operation,
                                       const Document& document, WriteResult& result) {
  const WriteOptions& options = operation.options;
  ASSIGN_OR_RETURN(Document stored, Canonicalize(document, work_.options().rules));
  if (!stored.Find("_id")) stored = WithId(stored, NewId());
  const Value id(*stored.Find("_id"));
  RETURN_IF_ERROR(CheckId(id));
  RETURN_IF_ERROR(CheckFitsHub(work_.state().sync, operation.collection, stored, work_.options()));
  RETURN_IF_ERROR(ReviveCollection(fiber, work_, operation.collection));
  ASSIGN_OR_RETURN(const CollectionInfo* const info,
                   CollectionFor(fiber, work_, operation.collection));
  Mutation put;
  ASSIGN_OR_RETURN(put.base, CheckIdIsFree(fiber, *info, id));
  RETURN_IF_ERROR(CheckRev(options, Revision()));
  RETURN_IF_ERROR(CheckSchema(*info, stored, result));
  put.collection = info->id;
  put.expires_ms = ExpiryOfWrite(options, *info, 0);
  put.id = id;
  put.document = stored.bytes();
  put.resolves = options.resolves;
  RETURN_IF_ERROR(work_.Apply(fiber, std::move(put), result));
  ++result.inserted;
  result.ids.push_back(id);
  return ReturnDocument(operation, nullptr, &stored, result);
}

// Returns the revision of what is left of an earlier document with this id: of its tombstone, or of
// the document itself if its time is over.
absl::StatusOr<Revision> DocumentWriter::CheckIdIsFree(Fiber& fiber, const CollectionInfo& info,
                                                       ValueRef id) {
  const std::string key = DocumentKey(info.id, KeyOf(id));
  ASSIGN_OR_RETURN(const auto row, work_.rows().Get(fiber, Column::kPrimary, key));
  if (!row) return Revision();
  ASSIGN_OR_RETURN(const Record old, DecodeRecord(*row));
  // (The time of a tombstone was over long ago.)
  const int64_t expiry = old.meta.deleted ? 1 : ExpiryOf(info, old);
  if (expiry != 0 && expiry <= work_.now_ms()) return old.meta.rev;
  return Error(ErrorCode::kDuplicateId, "_id", ToText(id), "a document has this id");
}

// UUIDv7 [RFC 9562]: time and count of the next revision, which only rise, then what was drawn.
Value DocumentWriter::NewId() {
  HybridClock clock = work_.clock();
  const Revision next = clock.Next(work_.hub_now_ms());
  const uint64_t counter = next.counter;
  const uint64_t high = next.ms << 16 | 0x7000 | counter >> 4;
  const uint64_t low =
      uint64_t{1} << 63 | (counter & 15) << 58 | work_.random().Draw("docs.id") >> 6;
  return Value::Binary(4, BigEndian64(high) + BigEndian64(low));
}

// `before_ms`: of the version that is replaced.
int64_t DocumentWriter::ExpiryOfWrite(const WriteOptions& options, const CollectionInfo& info,
                                      int64_t before_ms) const {
  if (options.expires_at_ms != 0) return options.expires_at_ms;
  if (info.policy.expire_after_ms) return work_.now_ms() + *info.policy.expire_after_ms;
  return before_ms;
}

absl::StatusOr<std::vector<Found>> DocumentWriter::FindTargetsOf(Fiber& fiber,
                                                                 const Operation& operation,
                                                                 Filter& filter) {
  const CollectionInfo* const info = work_.catalog()->Find(operation.collection);
  if (info == nullptr) return std::vector<Found>();
  return FindTargets(fiber, work_.rows(), *info, filter, operation, work_.now_ms());
}

absl::Status DocumentWriter::Change(Fiber& fiber, const Operation& operation, WriteResult& result) {
  ASSIGN_OR_RETURN(Filter filter, Filter::Parse(operation.filter.view()));
  std::optional<Update> update;
  if (operation.kind == Operation::Kind::kUpdate) {
    ASSIGN_OR_RETURN(update, Update::ParseWithPipeline(operation.update.view(),
                                                       operation.options.array_filters));
  }
  const Wanted wanted{filter, update ? &*update : nullptr};
  ASSIGN_OR_RETURN(const std::vector<Found> targets, FindTargetsOf(fiber, operation, filter));
  if (targets.empty() && operation.options.upsert) return Upsert(fiber, operation, wanted, result);
  if (targets.empty()) return CheckRev(operation.options, Revision());
  RETURN_IF_ERROR(
      CheckMayChange(*work_.catalog()->Find(operation.collection), targets[0].document));
  for (const Found& found : targets)
    RETURN_IF_ERROR(ChangeOne(fiber, operation, wanted, found, result));
  return absl::OkStatus();
}

absl::Status DocumentWriter::ChangeOne(Fiber& fiber, const Operation& operation,
                                       const Wanted& wanted, const Found& found,
                                       WriteResult& result) {
  const WriteOptions& options = operation.options;
  RETURN_IF_ERROR(CheckRev(options, found.meta.rev));
  ASSIGN_OR_RETURN(Document changed, Changed(operation, wanted, found.document));
  ASSIGN_OR_RETURN(changed, Canonicalize(changed, work_.options().rules));
  ++result.matched;
  RETURN_IF_ERROR(ReturnDocument(operation, &found.document, &changed, result));
  const bool expires_anew =
      options.expires_at_ms != 0 && options.expires_at_ms != found.meta.expires_ms;
  if (changed == found.document && !expires_anew && options.resolves.empty())
    return absl::OkStatus();
  // (Looked up for each document: changing the one before may have changed the catalog.)
  const CollectionInfo& info = *work_.catalog()->Find(operation.collection);
  RETURN_IF_ERROR(CheckFitsHub(work_.state().sync, info.name, changed, work_.options()));
  RETURN_IF_ERROR(CheckSchema(info, changed, result));
  Mutation put;
  put.collection = info.id;
  put.base = found.meta.rev;
  put.expires_ms = ExpiryOfWrite(options, info, found.meta.expires_ms);
  put.resolves = options.resolves;
  if (options.is_bookkeeping) {
    const Revision rev = BookkeepingRevisionOn(found.meta, info.name, work_);
    if (!rev.none()) put.resolves = {rev};  // see DocumentRevisionOf
    if (options.expires_at_ms == 0) put.expires_ms = found.meta.expires_ms;
  }
  put.id = *found.document.Find("_id");
  put.document = changed.bytes();
  RETURN_IF_ERROR(work_.Apply(fiber, std::move(put), result));
  ++result.modified;
  // The write has happened, so an error would make the caller repeat it. The next write trims.
  TrimVersions(fiber, work_, work_.mutations().back()).IgnoreError();
  return absl::OkStatus();
}

absl::StatusOr<Document> DocumentWriter::Changed(const Operation& operation, const Wanted& wanted,
                                                 const Document& before) const {
  if (wanted.update != nullptr)
    return wanted.update->Apply(before, {work_.now_ms(), false, &wanted.filter});
  const Document& replacement = operation.documents[0];
  RETURN_IF_ERROR(CheckReplacement(replacement));
  const ValueRef id = *before.Find("_id");
  const auto given = replacement.Find("_id");
  if (given && !Equal(*given, id)) {
    return Error(ErrorCode::kIdImmutable, "_id", ToText(*given), "the document has another _id");
  }
  return WithId(replacement, id);
}

absl::Status DocumentWriter::Upsert(Fiber& fiber, const Operation& operation, const Wanted& wanted,
                                    WriteResult& result) {
  ASSIGN_OR_RETURN(const Document document, Upserted(operation, wanted));
  RETURN_IF_ERROR(InsertOne(fiber, operation, document, result));
  result.upserted = true;
  result.inserted = 0;
  return absl::OkStatus();
}

// What is inserted because the filter matches nothing: it begins with what the filter asks for.
absl::StatusOr<Document> DocumentWriter::Upserted(const Operation& operation,
                                                  const Wanted& wanted) const {
  ASSIGN_OR_RETURN(const Document seed, UpsertSeed(wanted.filter));
  if (wanted.update != nullptr) return wanted.update->Apply(seed, {work_.now_ms(), true});
  const Document& replacement = operation.documents[0];
  RETURN_IF_ERROR(CheckReplacement(replacement));
  const auto id = seed.Find("_id");
  const auto given = replacement.Find("_id");
  if (id && given && !Equal(*id, *given)) {
    return Error(ErrorCode::kIdImmutable, "_id", ToText(*given), "the filter asks for another _id");
  }
  return id && !given ? WithId(replacement, *id) : replacement;
}

absl::Status DocumentWriter::Delete(Fiber& fiber, const Operation& operation, WriteResult& result) {
  ASSIGN_OR_RETURN(Filter filter, Filter::Parse(operation.filter.view()));
  ASSIGN_OR_RETURN(const std::vector<Found> targets, FindTargetsOf(fiber, operation, filter));
  if (targets.empty()) return CheckRev(operation.options, Revision());
  const CollectionInfo& info = *work_.catalog()->Find(operation.collection);
  RETURN_IF_ERROR(CheckMayChange(info, targets[0].document));
  const uint32_t collection = info.id;  // (deleting may change the catalog, and end `info`)
  for (const Found& found : targets) {
    RETURN_IF_ERROR(CheckRev(operation.options, found.meta.rev));
    Mutation remove;
    remove.op = MutationOp::kDelete;
    remove.collection = collection;
    remove.base = found.meta.rev;
    remove.id = *found.document.Find("_id");
    remove.resolves = operation.options.resolves;
    RETURN_IF_ERROR(work_.Apply(fiber, std::move(remove), result));
    ++result.deleted;
    RETURN_IF_ERROR(ReturnDocument(operation, &found.document, nullptr, result));
  }
  return absl::OkStatus();
}

absl::Status DocumentWriter::Purge(Fiber& fiber, const Operation& operation, WriteResult& result) {
  const auto id = operation.filter.Find("_id");
  if (!id) return Error(ErrorCode::kIdInvalid, "_id", "", "say whose document is erased");
  RETURN_IF_ERROR(CheckId(*id));
  // A hub keeps versions of a document that was deleted before this store first pulled.
  const bool is_synced = work_.state().sync.Covers(operation.collection);
  if (!is_synced && work_.catalog()->Find(operation.collection) == nullptr) return absl::OkStatus();
  ASSIGN_OR_RETURN(const CollectionInfo* const info,
                   CollectionForPurge(fiber, work_, operation.collection));
  const std::string key = DocumentKey(info->id, KeyOf(*id));
  ASSIGN_OR_RETURN(const auto row, work_.rows().Get(fiber, Column::kPrimary, key));
  // A trim removes the last row of a deleted document, but leaves its versions in the files.
  if (!row && work_.state().history_from == 1 && !is_synced) return absl::OkStatus();
  ASSIGN_OR_RETURN(const Record record, row ? DecodeRecord(*row) : Record());
  // The tombstone of a purge, queued or done, does not show that there ever was a document.
  ASSIGN_OR_RETURN(const Revision queued,
                   ReadLastQueuedPurge(fiber, work_.rows(), info->id, KeyOf(*id)));
  ASSIGN_OR_RETURN(const Erasure erased,
                   ReadLastErasure(fiber, work_.rows(), info->id, KeyOf(*id)));
  Mutation purge;
  purge.op = MutationOp::kPurge;
  purge.collection = info->id;
  purge.base = record.meta.rev;
  purge.id = *id;
  if (is_synced) {
    Mutation remove = purge;
    remove.op = MutationOp::kDelete;
    remove.resolves = {kPurgeMark};
    RETURN_IF_ERROR(work_.Apply(fiber, std::move(remove)));
  }
  RETURN_IF_ERROR(work_.Apply(fiber, std::move(purge), result));
  if (row && record.meta.rev != queued && record.meta.rev != erased.rev) ++result.deleted;
  return absl::OkStatus();
}

absl::Status DocumentWriter::Expect(Fiber& fiber, const Operation& operation) {
  const ValueRef id = operation.filter.Find("_id").value_or(ValueRef());
  RETURN_IF_ERROR(CheckId(id));
  RETURN_IF_ERROR(CheckCollectionName(operation.collection));
  Revision current;
  if (const CollectionInfo* const info = work_.catalog()->Find(operation.collection)) {
    ASSIGN_OR_RETURN(const auto found,
                     GetDocument(fiber, work_.rows(), *info, KeyOf(id), work_.now_ms()));
    if (found) current = found->meta.rev;
  }
  const Revision expected = operation.options.expect_rev.value_or(Revision());
  if (current == expected) return absl::OkStatus();
  // Planted bug M400: a document that was read as absent is not checked.
  if (mutant::Enabled(mutant::kM400AbsenceNotChecked) && expected.none()) return absl::OkStatus();
  const char* const change = current.none()    ? "was deleted or has expired"
                             : expected.none() ? "was inserted"
                                               : "was changed";
  return Error(ErrorCode::kRevMismatch, "_id", ToText(id),
               "the document in '" + operation.collection + "' " + change + " since it was read");
}

}  // namespace lockstep::docs
