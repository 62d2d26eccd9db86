// What sync changes in the rows of a store.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/store/applier.h"
#include "docs-memory/store/bookkeeping.h"
#include "docs-memory/store/document_past.h"
#include "docs-memory/store/erasure.h"
#include "docs-memory/store/merge_request.h"
#include "docs-memory/store/mutants.h"
#include "docs-memory/store/synced_purge.h"
#include "docs-memory/store/withheld_purge.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

using machine::Column;

// Documents that one kSyncEnqueue takes in.
constexpr limits::Tunable<size_t> kEnqueueChunk{"sync.enqueue_chunk", 500, 1, 4};
// After a refusal for a limit, a sync may read its whole queue.
constexpr size_t kChangesPerYield = 1000;

absl::StatusOr<std::optional<Mutation>> QueuedAt(Fiber& fiber, const machine::StoreView& view,
                                                 uint64_t number) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kHistory, QueueKey(number)));
  if (!row) return std::optional<Mutation>();
  ASSIGN_OR_RETURN(Mutation mutation, DecodeMutation(*row));
  return std::optional<Mutation>(std::move(mutation));
}

void PutQueued(uint64_t number, const Mutation& mutation, Change& change,
               std::string merge_request = "") {
  std::string row;
  EncodeMutation(mutation, row);
  change.writes.push_back({Column::kHistory, QueueKey(number), std::move(row)});
  change.writes.push_back({Column::kHistory,
                           QueuedOfKey(mutation.collection, KeyOf(mutation.id), number),
                           std::move(merge_request)});
}

// Writes a queued change again, with its merge request.
absl::Status PutQueuedAs(Fiber& fiber, const machine::StoreView& view, uint64_t number,
                         const QueuedChange& queued, Change& change) {
  const Mutation& mutation = queued.mutation;
  const std::string key = QueuedOfKey(mutation.collection, KeyOf(mutation.id), queued.number);
  ASSIGN_OR_RETURN(const auto merge_request, view.Get(fiber, Column::kHistory, key));
  PutQueued(number, mutation, change, merge_request.value_or(""));
  return absl::OkStatus();
}

// Tells the hub that the change cannot quote the erased document. After an earlier queued change it
// could, because that one may be from before the erasure.
absl::StatusOr<Document> WithKnownErasure(Fiber& fiber, const machine::StoreView& view,
                                          const Mutation& mutation, const Document& request) {
  const std::string id = KeyOf(mutation.id);
  ASSIGN_OR_RETURN(const Erasure erased, ReadLastErasure(fiber, view, mutation.collection, id));
  if (erased.rev.none()) return request;
  const std::string prefix = QueuedOfPrefix(mutation.collection, id);
  const auto queue = view.NewIterator(Column::kHistory);
  for (queue->Seek(fiber, prefix); queue->Valid() && queue->key().starts_with(prefix);
       queue->Next(fiber)) {
    if (!IsErasedChange(queue->value())) return request;
  }
  RETURN_IF_ERROR(queue->status());
  DocumentBuilder extended;
  extended.AddAll(request);
  extended.Add("erased", erased.rev.ToText());
  return extended.Build();
}

// What the hub must know if a put restores a version or chooses it in a conflict.
absl::StatusOr<Document> DescribeRestore(Fiber& fiber, const machine::StoreView& view,
                                         const std::optional<std::string>& base_row,
                                         const Mutation& put) {
  ASSIGN_OR_RETURN(Revision rev, FindEqualVersion(fiber, view, put));
  if (base_row && rev.none()) {
    ASSIGN_OR_RETURN(const Heads heads, DecodeHeads(*base_row));
    const auto chosen = std::ranges::find(heads.all, put.document, &Head::document);
    if (chosen != heads.all.end()) rev = chosen->rev;
  }
  if (rev.none()) return Document();
  ASSIGN_OR_RETURN(const Erasure erased,
                   ReadLastErasure(fiber, view, put.collection, KeyOf(put.id)));
  DocumentBuilder restores;
  restores.Add("rev", rev.ToText());
  if (!erased.rev.none()) restores.Add("erased", erased.rev.ToText());
  return Document{{kRestoresField, restores.Build()}};
}

// The merge request to queue with a change of an existing row, or "".
absl::StatusOr<std::string> DescribeChange(Fiber& fiber, const machine::StoreView& view,
                                           const CollectionInfo& info, const std::string& old_row,
                                           const std::optional<std::string>& base_row,
                                           const Mutation& mutation) {
  ASSIGN_OR_RETURN(const Record old, DecodeRecord(old_row));
  DocumentBuilder described;
  if (old.meta.deleted && mutation.op == MutationOp::kPut) described.Add(kInsertsField, true);
  if (mutation.op == MutationOp::kPut && (old.meta.deleted || !mutation.resolves.empty())) {
    ASSIGN_OR_RETURN(const Document restore, DescribeRestore(fiber, view, base_row, mutation));
    described.AddAll(restore);
  }
  if (const auto rules = MergeRulesOf(info)) {
    const Edit edit = EditOf(mutation);
    Document request = MakeMergeRequest(*rules, HeadOf(old), edit.head);
    if (base_row && !edit.resolves.empty() && !IsPurge(edit)) {
      ASSIGN_OR_RETURN(const Heads heads, DecodeHeads(*base_row));
      request = WithResolvedVersions(request, *rules, heads, edit);
    }
    described.AddAll(request);
  }
  ASSIGN_OR_RETURN(const Document request,
                   WithKnownErasure(fiber, view, mutation, described.Build()));
  return request.empty() ? "" : request.bytes();
}

void DropQueued(uint64_t number, const Mutation& mutation, Change& change) {
  change.writes.push_back({Column::kHistory, QueueKey(number), std::nullopt});
  change.writes.push_back({Column::kHistory,
                           QueuedOfKey(mutation.collection, KeyOf(mutation.id), number),
                           std::nullopt});
}

// A document that was there before the store was synced, as a change.
Mutation VersionOf(const CollectionInfo& info, const Record& record) {
  Mutation put;
  put.collection = info.id;
  put.rev = record.meta.rev;
  put.time_ms = record.meta.updated_ms;
  put.expires_ms = record.meta.expires_ms;
  put.id = *FindField(record.document, "_id");
  put.document = record.document;
  return put;
}

// All that wait with a number in that range, in order.
absl::StatusOr<std::vector<QueuedChange>> AllQueued(Fiber& fiber, const machine::StoreView& view,
                                                    uint64_t first = 0,
                                                    uint64_t last = UINT64_MAX) {
  std::vector<QueuedChange> all;
  const std::string last_key = QueueKey(last);
  const auto iterator = view.NewIterator(Column::kHistory);
  for (iterator->Seek(fiber, QueueKey(first)); iterator->Valid() && iterator->key() <= last_key;
       iterator->Next(fiber)) {
    QueuedChange& change = all.emplace_back();
    change.number = FromBigEndian(iterator->key().substr(kQueuePrefix.size()));
    ASSIGN_OR_RETURN(change.mutation, DecodeMutation(iterator->value()));
  }
  RETURN_IF_ERROR(iterator->status());
  return all;
}

absl::Status MarkQueuedPurges(Fiber& fiber, const machine::StoreView& view, Change& change) {
  ASSIGN_OR_RETURN(std::vector<QueuedChange> queued, AllQueued(fiber, view));
  for (QueuedChange& one : queued) {
    const Edit edit = EditOf(one.mutation);
    if (!IsPurge(edit) || IsPurgeAfterRestore(edit)) continue;
    one.mutation.resolves.push_back(kRepeatMark);
    RETURN_IF_ERROR(PutQueuedAs(fiber, view, one.number, one, change));
  }
  return absl::OkStatus();
}

// The numbers of a purge and of its document's changes from `from` up to it. None if one of them is
// an upload to a restored hub, which a limit would block wherever it is.
absl::StatusOr<std::vector<uint64_t>> ReadDeletionsUpTo(Fiber& fiber,
                                                        const machine::StoreView& view,
                                                        const Mutation& purge, uint64_t from) {
  std::vector<uint64_t> numbers;
  const std::string id = KeyOf(purge.id);
  const std::string prefix = QueuedOfPrefix(purge.collection, id);
  const auto queue = view.NewIterator(Column::kHistory);
  for (queue->Seek(fiber, QueuedOfKey(purge.collection, id, from));
       queue->Valid() && queue->key().starts_with(prefix); queue->Next(fiber)) {
    numbers.push_back(FromBigEndian(queue->key().substr(prefix.size())));
    ASSIGN_OR_RETURN(const auto queued, QueuedAt(fiber, view, numbers.back()));
    if (!queued) return absl::DataLossError("documents: a queued change is missing");
    if (queued->op == MutationOp::kPut) return std::vector<uint64_t>();
    if (queued->rev == purge.rev) break;
  }
  RETURN_IF_ERROR(queue->status());
  return numbers;
}

// Each document's changes keep their order, and the queue keeps its set of numbers.
absl::Status PutPurgesFirst(Fiber& fiber, const machine::StoreView& view, uint64_t from,
                            Change& change) {
  ASSIGN_OR_RETURN(const std::set<uint64_t> purges, FindWaitingPurges(fiber, view, from));
  if (purges.empty()) return absl::OkStatus();
  ASSIGN_OR_RETURN(std::vector<QueuedChange> moved, AllQueued(fiber, view, from, *purges.rbegin()));
  std::vector<uint64_t> numbers;
  for (const QueuedChange& one : moved) {
    numbers.push_back(one.number);
    DropQueued(one.number, one.mutation, change);
  }
  std::ranges::stable_partition(
      moved, [&](const QueuedChange& one) { return purges.contains(one.number); });
  for (size_t i = 0; i < moved.size(); ++i)
    RETURN_IF_ERROR(PutQueuedAs(fiber, view, numbers[i], moved[i], change));
  return absl::OkStatus();
}

// The merge request of a version that the hub has lost.
Document DescribeUpload(const Mutation& version, const std::vector<Erasure>& erasures) {
  DocumentBuilder request;
  request.Add("upload", true);
  // The store has carried out its erasures, so what is left cannot quote them.
  if (!erasures.empty() && !IsPurge(EditOf(version)))
    request.Add("erased", erasures.back().rev.ToText());
  // A repeated purge must erase no more than it first did, whichever token this store has.
  const auto purge = std::ranges::find(erasures, version.rev, &Erasure::rev);
  if (purge != erasures.end() && !purge->filters.empty()) {
    request.Add(kRepeatedFiltersField, EncodeFilters(purge->filters));
    if (!purge->newest.none()) request.Add(kNewestErasedField, purge->newest.ToText());
  }
  return request.Build();
}

// The document's queued changes may replace the lost versions, so they move after them. The syncer
// tells the hub to skip the numbers that they leave.
absl::Status PrepareRequeue(Fiber& fiber, const machine::StoreView& view, SyncState sync,
                            Change& change) {
  const uint32_t collection = change.mutation.collection;
  const std::string id = KeyOf(change.mutation.id);
  ASSIGN_OR_RETURN(const std::vector<Mutation> versions, DecodeBatch(change.mutation.document));
  sync.queued += versions.size();
  ASSIGN_OR_RETURN(const auto erasures, ReadErasures(fiber, view, collection, id));
  for (const Mutation& version : versions)
    PutQueued(sync.next_number++, version, change, DescribeUpload(version, erasures).bytes());
  const std::string prefix = QueuedOfPrefix(collection, id);
  const auto queue = view.NewIterator(Column::kHistory);
  for (queue->Seek(fiber, prefix); queue->Valid() && queue->key().starts_with(prefix);
       queue->Next(fiber)) {
    const uint64_t number = FromBigEndian(queue->key().substr(prefix.size()));
    ASSIGN_OR_RETURN(auto queued, QueuedAt(fiber, view, number));
    if (!queued) return absl::DataLossError("documents: a queued change is missing");
    DropQueued(number, *queued, change);
    PutQueued(sync.next_number++, *queued, change, std::string(queue->value()));
  }
  RETURN_IF_ERROR(queue->status());
  // Queued changes need a base. The kPull that follows fills it in.
  ASSIGN_OR_RETURN(const auto base, view.Get(fiber, Column::kHistory, BaseKey(collection, id)));
  if (!base) {
    std::string row;
    EncodeHeads(Heads(), row);
    change.writes.push_back({Column::kHistory, BaseKey(collection, id), std::move(row)});
  }
  change.sync = std::move(sync);
  change.told = change.mutation;
  change.told->document.clear();
  return absl::OkStatus();
}

// Of a collection that joins the scope: nobody else has had those documents.
absl::Status DropUnsharedTombstones(Fiber& fiber, const machine::StoreView& view,
                                    uint32_t collection, Change& change) {
  const std::string prefix = DocumentKey(collection, "");
  const auto row = view.NewIterator(Column::kPrimary);
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    ASSIGN_OR_RETURN(const Record record, DecodeRecord(row->value()));
    if (record.meta.deleted)
      change.writes.push_back({Column::kPrimary, std::string(row->key()), std::nullopt});
  }
  return row->status();
}

// The hub and every store give an expiry the same revision, each at its own time. Only the row
// changes, so that watchers do not hear of the deletion twice.
void AdoptDeletionTime(std::string key, Meta meta, const Head& tombstone, Change& change) {
  if (meta.updated_ms == tombstone.time_ms) return;
  meta.updated_ms = tombstone.time_ms;
  change.writes.push_back({Column::kPrimary, std::move(key), EncodeRecord(meta, "")});
}

// An edit of an erased document may quote it.
void DropBody(RejectedChange& rejected) {
  if (rejected.mutation.op == MutationOp::kPut)
    rejected.mutation.document = Document{{"_id", rejected.mutation.id}}.bytes();
}

absl::Status DropBodiesOfDeadLetters(Fiber& fiber, const machine::StoreView& view,
                                     uint32_t collection, const std::string& id,
                                     const std::vector<LocalErasure>& erasures, Change& change) {
  const auto row = view.NewIterator(Column::kHistory);
  for (row->Seek(fiber, kRejectedPrefix); row->Valid() && row->key().starts_with(kRejectedPrefix);
       row->Next(fiber)) {
    ASSIGN_OR_RETURN(RejectedChange rejected, DecodeRejected(row->value()));
    if (rejected.mutation.collection != collection || KeyOf(rejected.mutation.id) != id) continue;
    // An edit of an erased version may be newer than the purge, which a late one would then spare.
    const Revision rev = rejected.why.code == "E_DELETED" ? Revision() : rejected.mutation.rev;
    if (!Takes(erasures, rev, rejected.mutation.document)) continue;
    DropBody(rejected);
    rejected.why.detail = "the document was erased";
    change.writes.push_back({Column::kHistory, std::string(row->key()), EncodeRejected(rejected)});
    change.erases = true;
  }
  return row->status();
}

// It keeps its number and revision, which the hub may know.
void EraseQueued(uint64_t number, Mutation& queued, Change& change, std::string note = "") {
  if (queued.op == MutationOp::kPut) {
    queued.op = MutationOp::kDelete;
    queued.expires_ms = 0;
    queued.document.clear();
  }
  // Without the merge request: a short text can be guessed from its hash.
  PutQueued(number, queued, change, std::move(note));
}

// The revision of the document as a hub last reported it, or none.
absl::StatusOr<Revision> ReadConfirmedRevision(Fiber& fiber, const machine::StoreView& view,
                                               uint32_t collection, const std::string& id) {
  ASSIGN_OR_RETURN(const auto base, view.Get(fiber, Column::kHistory, BaseKey(collection, id)));
  if (base) {
    ASSIGN_OR_RETURN(const Heads heads, DecodeHeads(*base));
    return heads.all.empty() ? Revision() : heads.winner()->rev;
  }
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, DocumentKey(collection, id)));
  if (!row) return Revision();
  ASSIGN_OR_RETURN(const Record record, DecodeRecord(*row));
  return record.meta.rev;
}

// The erasures of a kPull that the store has yet to carry out. The mutation resolves the filtered
// ones, which are in their row by now.
absl::StatusOr<std::vector<LocalErasure>> ReadNewErasures(Fiber& fiber,
                                                          const machine::StoreView& view,
                                                          const Mutation& pull,
                                                          const Heads& pulled) {
  std::vector<LocalErasure> erasures;
  if (pulled.erased.none() && pull.resolves.empty()) return erasures;
  const std::string id = KeyOf(pull.id);
  ASSIGN_OR_RETURN(std::vector<Erasure> known, ReadErasures(fiber, view, pull.collection, id));
  const Erasure unfiltered{pulled.erased};
  if (!unfiltered.rev.none() && !std::ranges::contains(known, unfiltered))
    erasures.push_back({unfiltered});
  if (pull.resolves.empty()) return erasures;
  ASSIGN_OR_RETURN(const Revision confirmed,
                   ReadConfirmedRevision(fiber, view, pull.collection, id));
  for (Erasure& purge : known) {
    if (purge.filters.empty() || !std::ranges::contains(pull.resolves, purge.rev)) continue;
    // While the purge is the hub's last word, a newer version here is one that a restore has lost.
    const bool is_last_word = pulled.winner() != nullptr && pulled.winner()->rev == purge.rev;
    const bool is_late = !is_last_word && confirmed > NewestErased(purge);
    erasures.push_back({std::move(purge), is_late});
  }
  return erasures;
}

// The pulled heads may bring an erasure for which the hub will reject queued changes of the
// document. A store that cannot push never hears that verdict, and would keep showing the text.
// Returns the number of the last such change, or 0.
absl::StatusOr<uint64_t> FindErasedChanges(Fiber& fiber, const machine::StoreView& view,
                                           const Mutation& pull, const Heads& pulled,
                                           const std::vector<LocalErasure>& erasures,
                                           bool is_hub_restored) {
  uint64_t last = 0;
  if (erasures.empty()) return last;
  const std::string prefix = QueuedOfPrefix(pull.collection, KeyOf(pull.id));
  const auto queue = view.NewIterator(Column::kHistory);
  for (queue->Seek(fiber, prefix); queue->Valid() && queue->key().starts_with(prefix);
       queue->Next(fiber)) {
    if (IsErasedChange(queue->value())) continue;
    const uint64_t number = FromBigEndian(queue->key().substr(prefix.size()));
    ASSIGN_OR_RETURN(auto queued, QueuedAt(fiber, view, number));
    if (!queued) return absl::DataLossError("documents: a queued change is missing");
    const Edit edit = EditOf(*std::move(queued));
    const auto says = [&](std::string_view field) {
      return !queue->value().empty() && FindField(queue->value(), field).has_value();
    };
    Revision erased;
    for (const auto& [erasure, is_late] : erasures) {
      if (!is_late && Covers(erasure, edit.head.document)) erased = erasure.rev;
    }
    const bool is_new = (edit.base.none() || says(kInsertsField)) && !says(kRestoresField);
    if (erased.none() || (is_new && edit.head.rev > erased)) return last;
    // A restored hub may have repeated a purge that is older than the edited version.
    const bool may_follow = is_hub_restored && last == 0 && edit.base > erased;
    if (may_follow || says("upload") || IsPurge(edit) || pulled.Find(edit.head.rev) != nullptr ||
        pulled.Find(edit.base) != nullptr)
      return 0;
    last = number;
  }
  RETURN_IF_ERROR(queue->status());
  return last;
}

// The erasure whose text a change that the hub has rejected as late may quote, or null.
const Erasure* FindQuotedErasure(const std::vector<Erasure>& erasures,
                                 const RejectedChange& rejected) {
  if (erasures.empty() || rejected.mutation.op != MutationOp::kPut) return nullptr;
  const bool is_quoted =
      rejected.why.code == "E_DELETED" && Covers(erasures.back(), rejected.mutation.document);
  return is_quoted ? &erasures.back() : nullptr;
}

}  // namespace

absl::StatusOr<Revision> ReadLastQueuedPurge(Fiber& fiber, const machine::StoreView& view,
                                             uint32_t collection, const std::string& id) {
  Revision last;
  const std::string prefix = QueuedOfPrefix(collection, id);
  const auto queue = view.NewIterator(Column::kHistory);
  for (queue->Seek(fiber, prefix); queue->Valid() && queue->key().starts_with(prefix);
       queue->Next(fiber)) {
    ASSIGN_OR_RETURN(const auto queued,
                     QueuedAt(fiber, view, FromBigEndian(queue->key().substr(prefix.size()))));
    if (queued && IsPurge(EditOf(*queued))) last = queued->rev;
  }
  RETURN_IF_ERROR(queue->status());
  return last;
}

absl::StatusOr<bool> HasQueuedPurge(Fiber& fiber, const machine::StoreView& view, uint64_t from) {
  size_t met = 0;
  const auto queue = view.NewIterator(Column::kHistory);
  for (queue->Seek(fiber, QueueKey(from)); queue->Valid() && queue->key().starts_with(kQueuePrefix);
       queue->Next(fiber)) {
    if (++met % kChangesPerYield == 0) fiber.Yield();
    ASSIGN_OR_RETURN(Mutation queued, DecodeMutation(queue->value()));
    if (IsPurge(EditOf(std::move(queued)))) return true;
  }
  RETURN_IF_ERROR(queue->status());
  return false;
}

absl::StatusOr<std::set<uint64_t>> FindWaitingPurges(Fiber& fiber, const machine::StoreView& view,
                                                     uint64_t from) {
  std::set<uint64_t> purges;
  size_t met = 0;
  bool waits = false;
  const auto queue = view.NewIterator(Column::kHistory);
  for (queue->Seek(fiber, QueueKey(from)); queue->Valid() && queue->key().starts_with(kQueuePrefix);
       queue->Next(fiber)) {
    if (++met % kChangesPerYield == 0) fiber.Yield();
    ASSIGN_OR_RETURN(const Mutation queued, DecodeMutation(queue->value()));
    if (queued.op == MutationOp::kPut || !IsPurge(EditOf(queued))) continue;
    ASSIGN_OR_RETURN(const auto numbers, ReadDeletionsUpTo(fiber, view, queued, from));
    if (numbers.empty()) continue;
    purges.insert(numbers.begin(), numbers.end());
    waits = purges.size() < met;
  }
  RETURN_IF_ERROR(queue->status());
  if (!waits) purges.clear();
  return purges;
}

absl::Status PurgeSyncRows(Fiber& fiber, const machine::StoreView& view, Change& change) {
  const uint32_t collection = change.mutation.collection;
  const std::string id = KeyOf(change.mutation.id);
  const std::string prefix = QueuedOfPrefix(collection, id);
  const auto queue = view.NewIterator(Column::kHistory);
  for (queue->Seek(fiber, prefix); queue->Valid() && queue->key().starts_with(prefix);
       queue->Next(fiber)) {
    const uint64_t number = FromBigEndian(queue->key().substr(prefix.size()));
    ASSIGN_OR_RETURN(auto queued, QueuedAt(fiber, view, number));
    if (queued && !IsErasedChange(queue->value())) EraseQueued(number, *queued, change);
  }
  RETURN_IF_ERROR(queue->status());
  ASSIGN_OR_RETURN(const auto old_base, view.Get(fiber, Column::kHistory, BaseKey(collection, id)));
  if (!old_base) return absl::DataLossError("documents: a queued purge has no base");
  ASSIGN_OR_RETURN(Heads base, DecodeHeads(*old_base));
  for (Head& head : base.all) head = {head.rev, true, head.time_ms, 0, ""};
  std::string row;
  EncodeHeads(base, row);
  change.writes.push_back({Column::kHistory, BaseKey(collection, id), std::move(row)});
  return DropBodiesOfDeadLetters(fiber, view, collection, id, {LocalErasure()}, change);
}

absl::Status Applier::PrepareSync(Fiber& fiber, const machine::StoreView& view,
                                  Change& change) const {
  switch (change.mutation.op) {
    case MutationOp::kSyncEnable: {
      SyncState sync = state_.sync;
      sync.scope =
          std::make_shared<const SyncScope>(SyncScope::FromDocument(change.mutation.document));
      // Only the hub knows what a registered filter matches.
      sync.has_first_filter = state_.sync.scope == nullptr && sync.scope->filter_id == 0;
      for (const auto& [name, info] : catalog_->collections) {
        if (sync.enqueued && sync.Covers(name) && !state_.sync.Covers(name))
          RETURN_IF_ERROR(DropUnsharedTombstones(fiber, view, info->id, change));
      }
      change.sync = std::move(sync);
      return absl::OkStatus();
    }
    case MutationOp::kSyncProgress:
      return PrepareProgress(fiber, view, change);
    case MutationOp::kSyncEnqueue:
      return PrepareEnqueue(fiber, view, change);
    case MutationOp::kPull:
      return PreparePull(fiber, view, change);
    case MutationOp::kSyncRequeue:
      return PrepareRequeue(fiber, view, state_.sync, change);
    case MutationOp::kSyncReject:
      return PrepareReject(fiber, view, change);
    case MutationOp::kSyncRestamp:
      return PrepareRestamp(fiber, view, change);
    case MutationOp::kSyncRejoin:
      return PrepareRejoin(fiber, view, change);
    default:
      return absl::DataLossError("documents: a mutation of an unknown kind");
  }
}

absl::Status Applier::PrepareProgress(Fiber& fiber, const machine::StoreView& view,
                                      Change& change) const {
  const std::string_view document = change.mutation.document;
  SyncState sync = state_.sync;
  sync.epoch = static_cast<uint64_t>(FindField(document, "epoch")->int64());
  sync.checkpoint = static_cast<uint64_t>(FindField(document, "checkpoint")->int64());
  sync.reconciling = FindField(document, "reconciling")->boolean();
  sync.clock_offset_ms = FindField(document, "offset")->int64();
  if (const auto lineage = FindField(document, "lineage"))
    sync.lineage = HubLineage::FromDocument(lineage->bytes);
  const bool moves = sync.epoch != state_.sync.epoch || sync.checkpoint != state_.sync.checkpoint;
  sync.has_all_purges =
      FindField(document, "all_purges").has_value() || (sync.has_all_purges && !moves);
  change.sync = std::move(sync);
  if (const auto catalog = FindField(document, "catalog")) {
    change.writes.push_back(
        {Column::kHistory, std::string(kSharedCatalogKey), std::string(catalog->bytes)});
  }
  if (const auto purges = FindField(document, kFilteredPurgesField)) {
    change.writes.push_back(
        {Column::kHistory, FilteredPurgesKey(change.mutation.collection, KeyOf(change.mutation.id)),
         std::string(purges->bytes)});
  }
  if (const auto purge = FindField(document, kWithheldPurgeField)) {
    return PrepareWithheldPurge(fiber, view, state_, change.mutation.collection,
                                KeyOf(change.mutation.id), purge->bytes, change);
  }
  if (const auto from = FindField(document, kPurgesFirstField))
    return PutPurgesFirst(fiber, view, static_cast<uint64_t>(from->int64()), change);
  if (!FindField(document, "restarts")->boolean()) return absl::OkStatus();
  if (change.sync->lineage.is_broken) RETURN_IF_ERROR(MarkQueuedPurges(fiber, view, change));
  RETURN_IF_ERROR(ForgetWithheldPurges(fiber, view, change));
  const auto iterator = view.NewIterator(Column::kHistory);
  for (iterator->Seek(fiber, kBasePrefix); iterator->Valid(); iterator->Next(fiber)) {
    if (iterator->key().substr(0, kBasePrefix.size()) != kBasePrefix) break;
    ASSIGN_OR_RETURN(Heads heads, DecodeHeads(iterator->value()));
    heads.sequence = 0;
    std::string row;
    EncodeHeads(heads, row);
    change.writes.push_back({Column::kHistory, std::string(iterator->key()), std::move(row)});
  }
  return iterator->status();
}

// In the batch of the document itself: no crash can separate them.
absl::Status Applier::PrepareQueued(Fiber& fiber, const machine::StoreView& view,
                                    const CollectionInfo& info,
                                    const std::optional<std::string>& old_row,
                                    const Mutation& mutation, Change& change) const {
  const std::string base_key = BaseKey(info.id, KeyOf(mutation.id));
  ASSIGN_OR_RETURN(const auto base_row, view.Get(fiber, Column::kHistory, base_key));
  SyncState sync = change.sync ? *change.sync : state_.sync;
  std::optional<Mutation> as_first_version;
  if (!base_row) {
    Heads base;
    if (old_row) {
      ASSIGN_OR_RETURN(const Record old, DecodeRecord(*old_row));
      if (sync.enqueued) {
        base.all.push_back(HeadOf(old));
      } else if (!old.meta.deleted) {
        // Its turn to be queued had not come yet, and now would not.
        PutQueued(sync.next_number++, VersionOf(info, old), change);
        ++sync.queued;
        NoteHeldDocument(old.document, sync);
      } else if (mutation.op == MutationOp::kPut) {
        // No hub knows this tombstone, and one would take the insertion for a late edit.
        as_first_version = mutation;
        as_first_version->base = Revision();
      }
    }
    std::string row;
    EncodeHeads(base, row);
    change.writes.push_back({Column::kHistory, base_key, std::move(row)});
  }
  std::string merge_request;
  if (old_row && !KeepsTimeOfBase(mutation)) {
    ASSIGN_OR_RETURN(merge_request,
                     DescribeChange(fiber, view, info, *old_row, base_row, mutation));
  } else if (!old_row && state_.sync.enqueued && mutation.op == MutationOp::kPut) {
    // The history may outlive the tombstone.
    ASSIGN_OR_RETURN(const Document restore, DescribeRestore(fiber, view, std::nullopt, mutation));
    if (!restore.empty()) merge_request = restore.bytes();
  }
  PutQueued(sync.next_number, as_first_version ? *as_first_version : mutation, change,
            std::move(merge_request));
  ++sync.next_number;
  ++sync.queued;
  if (mutation.op == MutationOp::kPut) NoteHeldDocument(mutation.document, sync);
  change.sync = std::move(sync);
  return absl::OkStatus();
}

// Documents that were there before the store was synced are changes, too. Tombstones are not, and
// go: nobody else has had those documents.
absl::Status Applier::PrepareEnqueue(Fiber& fiber, const machine::StoreView& view,
                                     Change& change) const {
  const auto iterator = view.NewIterator(Column::kPrimary);
  SyncState sync = state_.sync;
  sync.enqueued = true;
  size_t met = 0;
  std::string from = sync.enqueue_cursor;
  if (!from.empty()) from.push_back('\0');
  for (iterator->Seek(fiber, from); iterator->Valid(); iterator->Next(fiber)) {
    if (met++ == kEnqueueChunk()) {
      sync.enqueued = false;
      break;
    }
    sync.enqueue_cursor = std::string(iterator->key());
    const auto collection = static_cast<uint32_t>(FromBigEndian(iterator->key().substr(0, 4)));
    const CollectionInfo* const info = catalog_->Find(collection);
    if (info == nullptr || !sync.Covers(info->name)) continue;
    const std::string base_key = BaseKey(collection, iterator->key().substr(4));
    ASSIGN_OR_RETURN(const auto base_row, view.Get(fiber, Column::kHistory, base_key));
    if (base_row) continue;  // it was changed since
    ASSIGN_OR_RETURN(const Record record, DecodeRecord(iterator->value()));
    if (record.meta.deleted) {
      change.writes.push_back({Column::kPrimary, std::string(iterator->key()), std::nullopt});
      continue;
    }
    change.sync = std::move(sync);
    RETURN_IF_ERROR(
        PrepareQueued(fiber, view, *info, std::nullopt, VersionOf(*info, record), change));
    sync = *std::move(change.sync);
  }
  RETURN_IF_ERROR(iterator->status());
  if (sync.enqueued) sync.enqueue_cursor.clear();
  change.sync = std::move(sync);
  return absl::OkStatus();
}

absl::Status Applier::PreparePull(Fiber& fiber, const machine::StoreView& view,
                                  Change& change) const {
  const CollectionInfo* const info = catalog_->Find(change.mutation.collection);
  if (info == nullptr) return absl::DataLossError("documents: a mutation of an unknown collection");
  ASSIGN_OR_RETURN(const PulledDocument pulled, DecodePulled(change.mutation.document));
  std::string document = std::move(change.mutation.document);
  change.mutation.document.clear();
  change.told = change.mutation;
  change.mutation.document = std::move(document);
  change.sync = state_.sync;
  for (const Head& head : pulled.heads.all) {
    change.sync->seen = std::max(change.sync->seen, head.rev);
    // The hub tests only the winner against the filter.
    if (&head != pulled.heads.winner() && !head.deleted)
      NoteHeldDocument(head.document, *change.sync);
  }
  ASSIGN_OR_RETURN(const std::vector<LocalErasure> erasures,
                   ReadNewErasures(fiber, view, change.mutation, pulled.heads));
  ASSIGN_OR_RETURN(const uint64_t last_erased,
                   FindErasedChanges(fiber, view, change.mutation, pulled.heads, erasures,
                                     state_.sync.lineage.is_broken));
  RETURN_IF_ERROR(Rebase(fiber, view, *info, change.mutation.id, pulled.heads, pulled.dropped,
                         change, last_erased));
  change.erases = change.erases || last_erased != 0;
  const std::string id = KeyOf(change.mutation.id);
  // Queued bookkeeping has the content too, and may be dropped after the erasure was carried out.
  const Head* const winner = pulled.heads.winner();
  if (!pulled.dropped.empty() && winner != nullptr && winner->deleted) {
    ASSIGN_OR_RETURN(const Erasure last, ReadLastErasure(fiber, view, info->id, id));
    change.erases = change.erases || winner->rev == pulled.heads.erased || winner->rev == last.rev;
  }
  if (!pulled.dropped.empty() && (winner == nullptr || winner->deleted)) {
    ASSIGN_OR_RETURN(const Revision withheld, ReadWithheldPurge(fiber, view, info->id, id));
    change.erases = change.erases || !withheld.none();
  }
  if (erasures.empty()) return absl::OkStatus();
  return CarryOutErasure(fiber, view, info->id, id, erasures, change);
}

// Once: what comes later is another life of the document. (The hub tells of the erasure for as long
// as there is one: who was away then may hear of it now.)
absl::Status Applier::CarryOutErasure(Fiber& fiber, const machine::StoreView& view,
                                      uint32_t collection, const std::string& id,
                                      const std::vector<LocalErasure>& erasures,
                                      Change& change) const {
  if (const Erasure& first = erasures[0].erasure; first.filters.empty()) {
    std::string row;
    first.rev.AppendTo(row);
    change.writes.push_back({Column::kHistory, ErasedKey(collection, id), std::move(row)});
  }
  change.writes.push_back({Column::kHistory, ErasedIdKey(collection, id),
                           Document{{"_id", change.mutation.id}}.bytes()});
  // A write that raced with an earlier erasure has left a document without versions.
  change.erases = change.erases || std::ranges::any_of(change.writes, [](const auto& write) {
                    return write.column == Column::kPrimary && !write.value;
                  });
  RETURN_IF_ERROR(DropBodiesOfDeadLetters(fiber, view, collection, id, erasures, change));
  return EraseVersions(fiber, view, collection, id, erasures, change);
}

absl::Status Applier::Rebase(Fiber& fiber, const machine::StoreView& view,
                             const CollectionInfo& info, ValueRef id, const Heads& base,
                             const std::vector<uint64_t>& dropped, Change& change,
                             uint64_t last_erased) const {
  const std::string key = KeyOf(id);
  const std::string base_key = BaseKey(info.id, key);
  ASSIGN_OR_RETURN(const auto old_base, view.Get(fiber, Column::kHistory, base_key));
  Heads heads = base;
  size_t left = 0;
  bool has_bookkeeping = false;
  if (old_base) {
    const std::string prefix = QueuedOfPrefix(info.id, key);
    const auto iterator = view.NewIterator(Column::kHistory);
    for (iterator->Seek(fiber, prefix); iterator->Valid(); iterator->Next(fiber)) {
      if (iterator->key().substr(0, prefix.size()) != prefix) break;
      const uint64_t number = FromBigEndian(iterator->key().substr(prefix.size()));
      ASSIGN_OR_RETURN(auto mutation, QueuedAt(fiber, view, number));
      if (!mutation) return absl::DataLossError("documents: a queued change is missing");
      has_bookkeeping = has_bookkeeping || KeepsTimeOfBase(*mutation);
      if (std::find(dropped.begin(), dropped.end(), number) != dropped.end()) {
        DropQueued(number, *mutation, change);
        --change.sync->queued;
        // Planted bug M255: what has left the queue and the store was never there.
        if (!mutant::Enabled(mutant::kM255MendedClockRepeats))
          change.sync->seen = std::max(change.sync->seen, mutation->rev);
      } else {
        ++left;
        if (IsErasedChange(iterator->value())) continue;
        if (number <= last_erased) {
          const bool was_edit = mutation->op == MutationOp::kPut;
          // The hub must reject the change, or it would be lost without a dead letter. Before its
          // upgrade, the hub takes an insertion that is older than the erasure, and edits of that.
          // It always rejects an unknown base.
          if (!KeepsTimeOfBase(*mutation)) mutation->base = {1, 0, mutation->rev.node};
          EraseQueued(number, *mutation, change, NoteOfErasedChange(was_edit));
          continue;
        }
        Edit edit = EditOf(*std::move(mutation));
        if (FollowBookkeeping(heads, edit)) heads.Apply(edit);
      }
    }
    RETURN_IF_ERROR(iterator->status());
  }
  if (left > 0 || base.all.size() > 1) {
    std::string row;
    EncodeHeads(base, row);
    change.writes.push_back({Column::kHistory, base_key, std::move(row)});
  } else if (old_base) {
    change.writes.push_back({Column::kHistory, base_key, std::nullopt});
  }
  ASSIGN_OR_RETURN(const auto old_row,
                   view.Get(fiber, Column::kPrimary, DocumentKey(info.id, key)));
  const Head* const winner = heads.winner();
  if (winner == nullptr)
    return old_row ? RemoveDocument(fiber, view, info, id, *old_row, change) : absl::OkStatus();
  if (old_row) {
    ASSIGN_OR_RETURN(const Record old, DecodeRecord(*old_row));
    if (old.meta.deleted && winner->deleted && old.meta.rev == winner->rev) {
      AdoptDeletionTime(DocumentKey(info.id, key), old.meta, *winner, change);
      return absl::OkStatus();
    }
    // Another store's bookkeeping may have drawn the same revision.
    const bool may_differ = has_bookkeeping || old.meta.deleted != winner->deleted;
    if (may_differ ? HeadOf(old) == *winner : old.meta.rev == winner->rev) return absl::OkStatus();
  }
  Mutation told;
  told.op = winner->deleted ? MutationOp::kDelete : MutationOp::kPut;
  told.collection = info.id;
  told.rev = winner->rev;
  told.time_ms = winner->time_ms;
  told.expires_ms = winner->expires_ms;
  told.id = id;
  told.document = winner->document;
  told.is_remote = true;
  change.told = std::move(told);
  return PrepareRows(fiber, view, info, *change.told, old_row, change);
}

// It has left the scope: there is no row and no tombstone, which would be a change.
absl::Status Applier::RemoveDocument(Fiber& fiber, const machine::StoreView& view,
                                     const CollectionInfo& info, ValueRef id,
                                     const std::string& old_row, Change& change) const {
  const std::string key = KeyOf(id);
  ASSIGN_OR_RETURN(const Record old, DecodeRecord(old_row));
  RETURN_IF_ERROR(PrepareEntries(fiber, view, info, key, old.document, "", true, change));
  if (old.meta.expires_ms != 0) {
    change.writes.push_back(
        {Column::kIndex, ExpiryKey(old.meta.expires_ms, info.id, key), std::nullopt});
  }
  change.writes.push_back({Column::kPrimary, DocumentKey(info.id, key), std::nullopt});
  change.writes.push_back({Column::kHistory, VersionKey(info.id, key, state_.sequence + 1), ""});
  Mutation told;
  told.op = MutationOp::kDelete;
  told.collection = info.id;
  told.rev = old.meta.rev;
  told.time_ms = change.mutation.time_ms;
  told.id = id;
  told.is_remote = true;
  change.told = std::move(told);
  return absl::OkStatus();
}

absl::Status Applier::PrepareReject(Fiber& fiber, const machine::StoreView& view,
                                    Change& change) const {
  const std::string_view document = change.mutation.document;
  RejectedChange rejected;
  rejected.why.number = static_cast<uint64_t>(FindField(document, "number")->int64());
  rejected.why.code = FindField(document, "code")->string();
  rejected.why.detail = FindField(document, "detail")->string();
  ASSIGN_OR_RETURN(const auto queued, QueuedAt(fiber, view, rejected.why.number));
  if (!queued) return absl::OkStatus();
  rejected.mutation = *queued;
  const std::string id = KeyOf(queued->id);
  ASSIGN_OR_RETURN(const auto erasures, ReadErasures(fiber, view, queued->collection, id));
  ASSIGN_OR_RETURN(
      const auto note,
      view.Get(fiber, Column::kHistory, QueuedOfKey(queued->collection, id, rejected.why.number)));
  const Erasure* const quoted = FindQuotedErasure(erasures, rejected);
  const bool was_edit = note == NoteOfErasedChange(/*was_edit=*/true);
  if (was_edit) rejected.mutation.op = MutationOp::kPut;
  if (was_edit || quoted != nullptr) DropBody(rejected);
  // Nobody misses a change that this store has purged since.
  ASSIGN_OR_RETURN(const Revision purge, ReadLastQueuedPurge(fiber, view, queued->collection, id));
  const bool is_purged = rejected.why.code == "E_DELETED" && !was_edit && purge > queued->rev;
  change.sync = state_.sync;
  if (!is_purged) {
    change.writes.push_back(
        {Column::kHistory, RejectedKey(++change.sync->rejected), EncodeRejected(rejected)});
  }
  const CollectionInfo* const info = catalog_->Find(queued->collection);
  CHECK(info != nullptr);
  ASSIGN_OR_RETURN(const auto base_row,
                   view.Get(fiber, Column::kHistory, BaseKey(info->id, KeyOf(queued->id))));
  if (!base_row) return absl::DataLossError("documents: a queued change has no base");
  ASSIGN_OR_RETURN(const Heads base, DecodeHeads(*base_row));
  RETURN_IF_ERROR(Rebase(fiber, view, *info, queued->id, base, {rejected.why.number}, change));
  // It may have been made of what was erased.
  change.erases = !erasures.empty();
  // For other changes, the history may by now be that of a new document with this id.
  if (quoted == nullptr || is_purged) return absl::OkStatus();
  const LocalErasure of_quotes{{.rev = {}, .filters = quoted->filters}};
  return EraseVersions(fiber, view, info->id, id, {of_quotes}, change);
}

// Nobody has seen these revisions: they were ahead of the hub's clock, and refused for that.
absl::Status Applier::PrepareRestamp(Fiber& fiber, const machine::StoreView& view,
                                     Change& change) const {
  std::map<uint64_t, Revision> by_number;
  ElementReader reader(*FindField(change.mutation.document, "revs"));
  Element element;
  while (reader.Next(&element)) {
    const auto number = static_cast<uint64_t>(FindField(element.value, "number")->int64());
    by_number[number] = *Revision::FromText(FindField(element.value, "rev")->string());
  }
  const auto limit = static_cast<uint64_t>(FindField(change.mutation.document, "limit")->int64());
  std::map<Revision, Revision> renamed;
  ASSIGN_OR_RETURN(std::vector<QueuedChange> queued, AllQueued(fiber, view));
  const auto rename = [&](Revision& rev) {
    const auto found = renamed.find(rev);
    if (found != renamed.end()) rev = found->second;
  };
  for (QueuedChange& one : queued) {
    const auto found = by_number.find(one.number);
    if (found != by_number.end()) renamed[one.mutation.rev] = found->second;
    rename(one.mutation.rev);
    rename(one.mutation.base);
    // Release 0.5.0 may have queued a tombstone from before the first sync as a base, which no hub
    // knows. The hub would reject a change that precedes its base.
    if (one.mutation.base.ms > limit) one.mutation.base = Revision();
    for (Revision& rev : one.mutation.resolves) rename(rev);
    RETURN_IF_ERROR(PutQueuedAs(fiber, view, one.number, one, change));
  }
  // Documents that are nobody else's business may be ahead of time, too; the next change of such a
  // one must be later than it.
  const auto iterator = view.NewIterator(Column::kPrimary);
  for (iterator->Seek(fiber, ""); iterator->Valid(); iterator->Next(fiber)) {
    ASSIGN_OR_RETURN(Record record, DecodeRecord(iterator->value()));
    const auto found = renamed.find(record.meta.rev);
    if (found == renamed.end() && record.meta.rev.ms <= limit) continue;
    record.meta.rev = found == renamed.end() ? change.mutation.rev : found->second;
    change.writes.push_back({Column::kPrimary, std::string(iterator->key()),
                             EncodeRecord(record.meta, record.document)});
  }
  return iterator->status();
}

// Numbers begin again: the hub knows nothing of this node.
absl::Status Applier::PrepareRejoin(Fiber& fiber, const machine::StoreView& view,
                                    Change& change) const {
  ASSIGN_OR_RETURN(const std::vector<QueuedChange> queued, AllQueued(fiber, view));
  SyncState sync = state_.sync;
  sync.next_number = 1;
  for (const QueuedChange& one : queued) DropQueued(one.number, one.mutation, change);
  for (const QueuedChange& one : queued)
    RETURN_IF_ERROR(PutQueuedAs(fiber, view, sync.next_number++, one, change));
  change.sync = std::move(sync);
  return absl::OkStatus();
}

}  // namespace lockstep::docs
