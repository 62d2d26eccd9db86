#include "docs-memory/store/sync_writer.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/store/catalog_writer.h"
#include "docs-memory/store/erasure.h"
#include "docs-memory/store/mutants.h"
#include "docs-memory/store/portable.h"
#include "docs-memory/store/scope_change.h"
#include "docs-memory/store/synced_purge.h"
#include "docs-memory/store/withheld_purge.h"
#include "docs-memory/store/write_checks.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

using machine::Column;

// Older programs skip `lineage`, `all_purges` and `catalog` when they read the log.
Document Describe(const SyncProgress& progress, const Document* shared_catalog = nullptr) {
  std::string bytes;
  Writer writer(bytes);
  writer.AppendInt64("epoch", static_cast<int64_t>(progress.epoch));
  writer.AppendInt64("checkpoint", static_cast<int64_t>(progress.checkpoint));
  writer.AppendBool("reconciling", progress.reconciling);
  writer.AppendInt64("offset", progress.clock_offset_ms);
  writer.AppendBool("restarts", progress.restarts);
  if (progress.lineage) writer.Append("lineage", progress.lineage->Describe().ref());
  if (progress.has_all_purges) writer.AppendBool("all_purges", true);
  if (shared_catalog != nullptr) writer.Append("catalog", shared_catalog->ref());
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

Document Describe(const SyncState& sync, const Document& shared_catalog) {
  return Describe(SyncProgress{sync.epoch, sync.checkpoint, sync.reconciling, sync.clock_offset_ms},
                  &shared_catalog);
}

Document Describe(const SyncRejection& rejection) {
  return Document{{"number", Value(static_cast<int64_t>(rejection.number))},
                  {"code", Value(rejection.code)},
                  {"detail", Value(rejection.detail)}};
}

// {limit, revs: [{number, rev}, ...]}: the revisions that queued changes get from `clock`.
Document DescribeRestamp(uint64_t limit_ms, const std::vector<uint64_t>& numbers, int64_t hub_ms,
                         HybridClock& clock) {
  std::string bytes;
  Writer writer(bytes);
  writer.AppendInt64("limit", static_cast<int64_t>(limit_ms));
  const size_t revs = writer.Begin("revs", Type::kArray);
  size_t i = 0;
  for (const uint64_t number : numbers) {
    const Document one{{"number", Value(static_cast<int64_t>(number))},
                       {"rev", Value(clock.Next(hub_ms).ToText())}};
    writer.Append(std::to_string(i++), one.ref());
  }
  writer.End(revs);
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

// They are queued in the write that changes the scope, so that no crash separates the two.
constexpr size_t kAddedBytesMax = size_t{128} << 20;
constexpr size_t kAddedBytesPerDocument = 256;

// The documents of the collections that `scope` adds, as versions that the hub lacks.
absl::StatusOr<std::vector<PulledDocument>> ReadAdded(Fiber& fiber, UnitOfWork& work,
                                                      const SyncScope& scope) {
  std::vector<PulledDocument> added;
  size_t bytes = 0;
  const CatalogRef& catalog = work.catalog();
  const auto row = work.rows().NewIterator(Column::kPrimary);
  for (const auto& [name, info] : catalog->collections) {
    if (!scope.Covers(name) || work.state().sync.Covers(name)) continue;
    const std::string prefix = DocumentKey(info->id, "");
    for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix);
         row->Next(fiber)) {
      ASSIGN_OR_RETURN(const Record record, DecodeRecord(row->value()));
      if (record.meta.deleted) continue;
      bytes += record.document.size() + kAddedBytesPerDocument;
      if (bytes > kAddedBytesMax) {
        return Error(ErrorCode::kSynced, "collections", name,
                     "one sync can add collections of at most 128 MiB. Add fewer, or export this "
                     "one, empty it, add it and import it again");
      }
      PulledDocument& document = added.emplace_back();
      document.collection = name;
      document.id = Value(*FindField(record.document, "_id"));
      document.lost.emplace_back().head = HeadOf(record);
    }
    RETURN_IF_ERROR(row->status());
  }
  return added;
}

// Logs a change that older programs skip: `mutation` becomes a progress with one more field.
Mutation AsProgress(const SyncState& sync, std::string_view field, const Value& value,
                    Mutation mutation = {}) {
  DocumentBuilder described;
  described.AddAll(
      Describe(SyncProgress{sync.epoch, sync.checkpoint, sync.reconciling, sync.clock_offset_ms}));
  described.Add(field, value);
  mutation.op = MutationOp::kSyncProgress;
  mutation.document = described.Build().bytes();
  return mutation;
}

// A purge gains filters when further tokens repeat it. To apply its former ones again would erase
// what was written since.
void DropAppliedFilters(const std::vector<Erasure>& known, Erasure& purge) {
  const auto applied = std::ranges::find(known, purge.rev, &Erasure::rev);
  if (applied == known.end() || Includes(*applied, purge)) return;
  std::erase_if(purge.filters, [&](const Document& filter) {
    return std::ranges::contains(applied->filters, filter);
  });
}

// Also writes the row of FilteredPurgesKey, and makes the pull resolve those purges that are new.
// Release 0.5.0 sees neither, so it cannot take one for an erasure of all versions. `named` has
// only the collection and the id.
absl::Status ApplyPullWithPurges(Fiber& fiber, UnitOfWork& work, const PulledDocument& pulled,
                                 const Mutation& named, WriteResult& result) {
  Mutation pull = named;
  pull.op = MutationOp::kPull;
  pull.document = EncodePulled(pulled);
  const Revision& unfiltered = pulled.heads.erased;
  if (unfiltered.none() && pulled.filtered_purges.empty())
    return work.Apply(fiber, std::move(pull), result);
  ASSIGN_OR_RETURN(const std::vector<Erasure> known,
                   ReadErasures(fiber, work.rows(), pull.collection, KeyOf(pull.id)));
  std::vector<Erasure> next = known;
  if (!unfiltered.none() && !std::ranges::contains(known, Erasure{unfiltered})) next.clear();
  for (const Erasure& purge : pulled.filtered_purges) {
    const auto is_same = [&](const Erasure& one) {
      return one.rev == purge.rev && Includes(one, purge);
    };
    if (std::ranges::any_of(next, is_same)) continue;
    AddErasure(purge, next);
    pull.resolves.push_back(purge.rev);
  }
  const auto is_unfiltered = [](const Erasure& erasure) { return erasure.filters.empty(); };
  const bool drops_purges = next.empty() && !std::ranges::all_of(known, is_unfiltered);
  if (pull.resolves.empty() && !drops_purges) return work.Apply(fiber, std::move(pull), result);
  std::erase_if(next, is_unfiltered);
  const auto write_row = [&](const std::vector<Erasure>& purges) {
    return work.Apply(
        fiber, AsProgress(work.state().sync, kFilteredPurgesField, EncodeErasures(purges), named));
  };
  std::vector<Erasure> to_apply = next;
  for (Erasure& purge : to_apply) DropAppliedFilters(known, purge);
  RETURN_IF_ERROR(write_row(to_apply));
  RETURN_IF_ERROR(work.Apply(fiber, std::move(pull), result));
  return to_apply == next ? absl::OkStatus() : write_row(next);
}

// A hub tells release 0.5.0 of a filtered purge as of an erasure without filters, which replaces
// the store's note of the one before. That earlier one must not pass for news after the upgrade.
absl::StatusOr<Revision> ErasureAsNoted(Fiber& fiber, const machine::StoreView& view,
                                        uint32_t collection, const PulledDocument& pulled) {
  if (pulled.heads.erased.none() || pulled.filtered_purges.empty()) return pulled.heads.erased;
  ASSIGN_OR_RETURN(const auto known, ReadErasures(fiber, view, collection, KeyOf(pulled.id)));
  const bool is_noted = !known.empty() && known[0].filters.empty() &&
                        std::ranges::contains(pulled.filtered_purges, known[0].rev, &Erasure::rev);
  return is_noted ? known[0].rev : pulled.heads.erased;
}

}  // namespace

absl::Status ReorderForPurges(Fiber& fiber, UnitOfWork& work, int64_t from, WriteResult& result) {
  const SyncState& sync = work.state().sync;
  if (sync.queued == 0) return absl::OkStatus();
  return work.Apply(fiber, AsProgress(sync, kPurgesFirstField, Value(from)), result);
}

absl::Status SyncWriter::CheckIsSynced() const {
  if (work_.state().sync.scope != nullptr) return absl::OkStatus();
  return Error(ErrorCode::kSynced, "", "",
               "the store is synced with nobody; sync it with a hub first");
}

absl::Status SyncWriter::Apply(Fiber& fiber, MutationOp op, const Document& document,
                               WriteResult& result) {
  Mutation mutation;
  mutation.op = op;
  mutation.document = document.bytes();
  return work_.Apply(fiber, std::move(mutation), result);
}

absl::Status SyncWriter::Enable(Fiber& fiber, const SyncScope& scope, WriteResult& result) {
  const auto& current = work_.state().sync.scope;
  if (current != nullptr && *current == scope) return absl::OkStatus();
  const bool is_change = current != nullptr;
  RETURN_IF_ERROR(CheckScopeChange(work_.state().sync, *work_.catalog(), scope));
  CHECK(std::is_sorted(scope.collections.begin(), scope.collections.end()));
  RETURN_IF_ERROR(CheckSizes(fiber, scope));
  if (is_change) RETURN_IF_ERROR(LeaveScope(fiber, scope, result));
  return Apply(fiber, MutationOp::kSyncEnable, scope.Describe(), result);
}

absl::Status SyncWriter::LeaveScope(Fiber& fiber, const SyncScope& next, WriteResult& result) {
  ASSIGN_OR_RETURN(const auto added, ReadAdded(fiber, work_, next));
  while (!work_.state().sync.enqueued) RETURN_IF_ERROR(Enqueue(fiber, result));
  for (const PulledDocument& document : added)
    RETURN_IF_ERROR(Requeue(fiber, work_.catalog()->Find(document.collection)->id, document));
  const SyncState& sync = work_.state().sync;
  if (sync.epoch == 0) return absl::OkStatus();  // the next pull starts at the beginning anyway
  SyncProgress anew{.reconciling = true,
                    .clock_offset_ms = sync.clock_offset_ms,
                    .restarts = true,
                    .lineage = sync.lineage};
  anew.lineage->epoch = sync.epoch;
  return Apply(fiber, MutationOp::kSyncProgress, Describe(anew), result);
}

// What the hub refuses goes from here, too: so that is told before anything is synced.
absl::Status SyncWriter::CheckSizes(Fiber& fiber, const SyncScope& scope) {
  const StoreOptions& options = work_.options();
  const CatalogRef catalog = work_.catalog();
  const auto rows = work_.rows().NewIterator(Column::kPrimary);
  for (rows->Seek(fiber, ""); rows->Valid(); rows->Next(fiber)) {
    if (SurelyFitsHub(rows->value().size(), options)) continue;
    const auto id = static_cast<uint32_t>(FromBigEndian(rows->key().substr(0, 4)));
    const CollectionInfo* const info = catalog->Find(id);
    if (info == nullptr || !scope.Covers(info->name)) continue;
    ASSIGN_OR_RETURN(const Record record, DecodeRecord(rows->value()));
    if (record.meta.deleted) continue;
    const size_t bytes = ToPortable(std::string(record.document)).size();
    if (bytes <= options.synced_bytes_max) continue;
    return Error(ErrorCode::kDocTooLarge, info->name, ToText(*FindField(record.document, "_id")),
                 absl::StrCat("has ", bytes, " bytes, and a hub takes documents of at most ",
                              options.synced_bytes_max, "; sync other collections, or move it"));
  }
  return rows->status();
}

absl::Status SyncWriter::Enqueue(Fiber& fiber, WriteResult& result) {
  RETURN_IF_ERROR(CheckIsSynced());
  if (work_.state().sync.enqueued) return absl::OkStatus();
  return Apply(fiber, MutationOp::kSyncEnqueue, Document(), result);
}

absl::Status SyncWriter::Take(Fiber& fiber, const SyncInput& input, WriteResult& result) {
  RETURN_IF_ERROR(CheckIsSynced());
  for (const PulledDocument& pulled : input.documents) RETURN_IF_ERROR(Pull(fiber, pulled, result));
  for (const SyncRejection& rejection : input.rejections)
    RETURN_IF_ERROR(Apply(fiber, MutationOp::kSyncReject, Describe(rejection), result));
  if (input.shared_catalog) {
    const Document described = Describe(work_.state().sync, *input.shared_catalog);
    RETURN_IF_ERROR(Apply(fiber, MutationOp::kSyncProgress, described, result));
  }
  if (!input.progress) return absl::OkStatus();
  return Apply(fiber, MutationOp::kSyncProgress, Describe(*input.progress), result);
}

absl::Status SyncWriter::Pull(Fiber& fiber, const PulledDocument& pulled, WriteResult& result) {
  const Head* const winner = pulled.heads.winner();
  const bool is_purged = winner != nullptr && (winner->rev == pulled.heads.erased ||
                                               std::ranges::contains(pulled.filtered_purges,
                                                                     winner->rev, &Erasure::rev));
  ASSIGN_OR_RETURN(const CollectionInfo* const info,
                   is_purged ? CollectionForPurge(fiber, work_, pulled.collection)
                             : CollectionFor(fiber, work_, pulled.collection));
  // Planted bug M254: the schema here is for everybody.
  if (mutant::Enabled(mutant::kM254BrokenNotPulled) && info->schema != nullptr &&
      winner != nullptr && !winner->deleted && !info->schema->Check(winner->document).ok())
    return absl::OkStatus();
  for (const Head& head : pulled.heads.all) work_.clock().Receive(head.rev, work_.hub_now_ms());
  // A store that hears of the purge late tells the writes that followed it by their revisions.
  for (const Erasure& purge : pulled.filtered_purges)
    work_.clock().Receive(NewestErased(purge), work_.hub_now_ms());
  if (!pulled.lost.empty()) RETURN_IF_ERROR(Requeue(fiber, info->id, pulled));
  Mutation named;
  named.collection = info->id;
  named.id = pulled.id;
  ASSIGN_OR_RETURN(const Revision erased, ErasureAsNoted(fiber, work_.rows(), info->id, pulled));
  std::optional<PulledDocument> as_noted;
  if (erased != pulled.heads.erased) as_noted.emplace(pulled).heads.erased = erased;
  RETURN_IF_ERROR(ApplyPullWithPurges(fiber, work_, as_noted ? *as_noted : pulled, named, result));
  if (!pulled.withheld_purge) return absl::OkStatus();
  // This follows the pull, which has moved the document's last version to the history.
  const Value purge(DescribeWithheldPurge(*pulled.withheld_purge));
  return work_.Apply(fiber, AsProgress(work_.state().sync, kWithheldPurgeField, purge, named),
                     result);
}

absl::Status SyncWriter::Requeue(Fiber& fiber, uint32_t collection, const PulledDocument& pulled) {
  std::vector<Mutation> versions;
  for (const Edit& edit : pulled.lost) {
    Revision rev = edit.head.rev;
    if (rev.none()) {
      // A new revision would win over a write that came after the syncer read the document.
      ASSIGN_OR_RETURN(const auto row, work_.rows().Get(fiber, Column::kPrimary,
                                                        DocumentKey(collection, KeyOf(pulled.id))));
      if (!row) continue;
      ASSIGN_OR_RETURN(const Record current, DecodeRecord(*row));
      if (std::count(edit.resolves.begin(), edit.resolves.end(), current.meta.rev) == 0) continue;
      work_.clock().Receive(pulled.reissue_after, work_.hub_now_ms());
      rev = work_.clock().Next(work_.hub_now_ms());
    }
    versions.push_back({.op = edit.head.deleted ? MutationOp::kDelete : MutationOp::kPut,
                        .collection = collection,
                        .rev = rev,
                        .base = edit.base,
                        .time_ms = edit.head.time_ms,
                        .expires_ms = edit.head.expires_ms,
                        .id = pulled.id,
                        .document = edit.head.document,
                        .resolves = edit.resolves});
  }
  Mutation requeue;
  requeue.op = MutationOp::kSyncRequeue;
  requeue.collection = collection;
  requeue.id = pulled.id;
  requeue.document = EncodeBatch(versions);
  return work_.Apply(fiber, std::move(requeue));
}

absl::Status SyncWriter::Restamp(Fiber& fiber, int64_t hub_ms, WriteResult& result) {
  RETURN_IF_ERROR(CheckIsSynced());
  const uint64_t limit_ms = RevisionMsLimit(hub_ms);
  ASSIGN_OR_RETURN(const Early early, FindEarly(fiber, limit_ms));
  if (early.numbers.empty()) return absl::OkStatus();
  // The clock goes back, and must not make a revision once more that is there already. It begins
  // behind all that the rows have. Old versions alone may have later ones: so it also makes them as
  // another writer.
  // Planted bug M255: it is the same writer.
  uint64_t writer = WriterOf(work_.state().node, work_.random().Draw("docs.opening"));
  if (mutant::Enabled(mutant::kM255MendedClockRepeats)) writer = work_.clock().writer();
  const HybridClock before = std::exchange(work_.clock(), HybridClock(writer, early.floor));
  absl::Status status =
      Apply(fiber, MutationOp::kSyncRestamp,
            DescribeRestamp(limit_ms, early.numbers, hub_ms, work_.clock()), result);
  if (!status.ok()) work_.clock() = before;  // the store still has the later revisions
  return status;
}

absl::StatusOr<SyncWriter::Early> SyncWriter::FindEarly(Fiber& fiber, uint64_t limit_ms) {
  Early early;
  early.floor = work_.state().sync.seen;
  const auto queue = work_.rows().NewIterator(Column::kHistory);
  for (queue->Seek(fiber, kQueuePrefix); queue->Valid(); queue->Next(fiber)) {
    if (queue->key().substr(0, kQueuePrefix.size()) != kQueuePrefix) break;
    ASSIGN_OR_RETURN(const Mutation queued, DecodeMutation(queue->value()));
    for (const Revision& rev : {queued.base, queued.rev}) {
      if (rev.ms <= limit_ms) early.floor = std::max(early.floor, rev);
    }
    if (queued.rev.ms > limit_ms)
      early.numbers.push_back(FromBigEndian(queue->key().substr(kQueuePrefix.size())));
  }
  RETURN_IF_ERROR(queue->status());
  if (!early.numbers.empty()) RETURN_IF_ERROR(RaiseFloor(fiber, limit_ms, early.floor));
  return early;
}

// Revisions of documents that are not synced have to rise as well.
absl::Status SyncWriter::RaiseFloor(Fiber& fiber, uint64_t limit_ms, Revision& floor) {
  const auto rows = work_.rows().NewIterator(Column::kPrimary);
  for (rows->Seek(fiber, ""); rows->Valid(); rows->Next(fiber)) {
    ASSIGN_OR_RETURN(const Record record, DecodeRecord(rows->value()));
    if (record.meta.rev.ms <= limit_ms) floor = std::max(floor, record.meta.rev);
  }
  return rows->status();
}

absl::Status SyncWriter::Rejoin(Fiber& fiber, WriteResult& result) {
  RETURN_IF_ERROR(CheckIsSynced());
  uint64_t node = 0;
  while (node == 0) node = work_.random().Draw("docs.node");
  const HybridClock before =
      std::exchange(work_.clock(), HybridClock(node, work_.state().last_rev));
  absl::Status status = Apply(fiber, MutationOp::kSyncRejoin, Document(), result);
  if (!status.ok()) work_.clock() = before;  // the store is still the old node
  return status;
}

}  // namespace lockstep::docs
