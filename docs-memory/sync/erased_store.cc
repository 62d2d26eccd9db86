#include "docs-memory/sync/erased_store.h"

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/store/sync_reader.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

constexpr char kErasurePayload[] = "lockstep/docs.erase";
constexpr limits::Tunable<size_t> kErasedPerWrite{"sync.erased_per_write", 500, 1, 4};
constexpr size_t kErasedQueueBytes = size_t{4} << 20;

// Finds every document of which the store has content anywhere.
class ErasedDocuments final {
 public:
  explicit ErasedDocuments(const ReadState& state) : state_(state) {}

  absl::Status Find(Fiber& fiber) {
    for (const auto& entry : state_.catalog->collections) {
      const CollectionInfo& info = *entry.second;
      RETURN_IF_ERROR(VisitRows(fiber, state_, info, [&](std::string_view, const Record& record) {
        if (!record.meta.deleted) Note(info.id, Value(*FindField(record.document, "_id")));
      }));
    }
    ASSIGN_OR_RETURN(const auto conflicts, ReadConflicts(fiber, state_, SIZE_MAX));
    for (const ConflictedDocument& one : conflicts)
      Note(state_.catalog->Find(one.collection)->id, one.id);
    ASSIGN_OR_RETURN(const auto rejected, ReadRejected(fiber, state_, SIZE_MAX));
    for (const RejectedChange& one : rejected) {
      const Document bodiless{{"_id", one.mutation.id}};
      if (one.mutation.document.size() > bodiless.bytes().size())
        Note(one.mutation.collection, one.mutation.id);
    }
    RETURN_IF_ERROR(FindQueued(fiber));
    return FindInHistory(fiber);
  }

  std::map<std::pair<uint32_t, std::string>, PulledDocument>& found() { return found_; }

 private:
  // Null if the collection is not synced.
  PulledDocument* Note(uint32_t collection, const Value& id) {
    const CollectionInfo* const info = state_.catalog->Find(collection);
    if (info == nullptr || !state_.state.sync.Covers(info->name)) return nullptr;
    PulledDocument& document = found_[{collection, KeyOf(id)}];
    document.kind = PulledDocument::Kind::kRemove;
    document.collection = info->name;
    document.id = id;
    // A store carries out each erasure once, so this one must differ from all earlier ones.
    document.heads.erased = {1, 0, state_.state.sequence};
    return &document;
  }

  absl::Status FindQueued(Fiber& fiber) {
    for (uint64_t from = 0;;) {
      ASSIGN_OR_RETURN(const auto queued,
                       ReadQueue(fiber, state_, from, kErasedPerWrite(), kErasedQueueBytes));
      if (queued.empty()) return absl::OkStatus();
      from = queued.back().number + 1;
      for (const QueuedChange& one : queued) {
        if (PulledDocument* const document = Note(one.mutation.collection, one.mutation.id))
          document->dropped.push_back(one.number);
      }
    }
  }

  absl::Status FindInHistory(Fiber& fiber) {
    const std::string end = OplogKey(state_.state.sequence + 1);
    const auto row = state_.view->NewIterator(machine::Column::kHistory);
    for (row->Seek(fiber, OplogKey(0)); row->Valid() && row->key() < end; row->Next(fiber)) {
      ASSIGN_OR_RETURN(const Mutation change, DecodeOplogRow(row->value()));
      if (change.op == MutationOp::kPut) Note(change.collection, change.id);
    }
    return row->status();
  }

  const ReadState& state_;
  std::map<std::pair<uint32_t, std::string>, PulledDocument> found_;
};

absl::Status WriteErasure(Fiber& fiber, Store& store, SyncInput input, Durability durability) {
  Operation operation;
  operation.kind = Operation::Kind::kSyncApply;
  operation.sync_input = std::make_shared<const SyncInput>(std::move(input));
  operation.options.durability = durability;
  return store.Write(fiber, std::move(operation)).status();
}

absl::Status MarkErased(Fiber& fiber, Store& store) {
  const SyncState sync = store.state()->state.sync;
  SyncInput input;
  input.progress = SyncProgress{.epoch = sync.epoch,
                                .checkpoint = sync.checkpoint,
                                .clock_offset_ms = sync.clock_offset_ms,
                                .lineage = HubLineage{sync.epoch, kErasedLineage}};
  return WriteErasure(fiber, store, std::move(input), Durability::kSync);
}

}  // namespace

absl::Status WithErasureOrder(absl::Status refusal) {
  refusal.SetPayload(kErasurePayload, absl::Cord());
  return refusal;
}

bool OrdersErasure(const absl::Status& status) {
  return status.GetPayload(kErasurePayload).has_value();
}

absl::Status EraseStore(Fiber& fiber, Store& store) {
  // An interrupted sync may have left writes in the queue.
  RETURN_IF_ERROR(store.Sync(fiber));
  if (!IsErasedStore(store.state()->state.sync)) RETURN_IF_ERROR(MarkErased(fiber, store));
  ReadStateRef state = store.state();
  ErasedDocuments documents(*state);
  RETURN_IF_ERROR(documents.Find(fiber));
  // It would keep the old files open.
  state.reset();
  SyncInput input;
  size_t left = documents.found().size();
  for (auto& [name, document] : documents.found()) {
    input.documents.push_back(std::move(document));
    if (--left > 0 && input.documents.size() < kErasedPerWrite()) continue;
    // Only a durable write rewrites the files, and once is enough.
    RETURN_IF_ERROR(WriteErasure(fiber, store, std::exchange(input, {}),
                                 left == 0 ? Durability::kSync : Durability::kAsync));
  }
  return ErasedStoreError();
}

}  // namespace lockstep::docs
