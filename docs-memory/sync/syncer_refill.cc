// How a store gives a restored or replaced hub the versions that it lacks.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/store/document_past.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/sync/syncer.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

// Of one write of documents that the hub lacks.
constexpr limits::Tunable<size_t> kRefillCountMax{"sync.refill_documents", 500, 1, 4};
constexpr limits::Tunable<size_t> kRefillBytesMax{"sync.refill_bytes", size_t{4} << 20, 1, 512};

// Whether the last word of a hub on the document was a deletion, and changes to it are queued.
absl::StatusOr<bool> IsDeletedUnderQueue(Fiber& fiber, const ReadState& state,
                                         const PulledDocument& document) {
  ASSIGN_OR_RETURN(const QueuedDocument queued,
                   ReadQueuedDocument(fiber, state, document.collection, document.id));
  return queued.base && !queued.numbers.empty() &&
         std::ranges::all_of(queued.base->all, &Head::deleted);
}

}  // namespace

HubLineage Syncer::Lineage() const {
  const SyncState& sync = state();
  if (sync.lineage != HubLineage()) return sync.lineage;
  // An older program does not record why it began to pull everything again.
  return {.epoch = sync.epoch, .is_broken = sync.reconciling && !sync.seen.none()};
}

// An empty push shows whether the token may push, and which of this node's numbers the hub has.
absl::Status Syncer::PrepareRefill(Fiber& fiber) {
  const uint64_t life = life_;
  const ReadStateRef read = store_.state();
  ++status_.requests;
  const auto answer =
      pull_client_.Push(fiber, EmptyPush(read->state.node), fiber.now() + options_.timeout);
  if (!answer.ok()) ++status_.failures;
  RETURN_IF_ERROR(answer.status());
  RefillRules rules{.missing = options_.missing, .may_push = answer->refusal.code.empty()};
  if (!rules.may_push && answer->refusal.status != 403) return FailPull(answer->refusal);
  ASSIGN_OR_RETURN(const auto rejected, ReadRejected(fiber, *read, SIZE_MAX));
  for (const RejectedChange& change : rejected) rules.rejected.insert(change.mutation.rev);
  ASSIGN_OR_RETURN(const uint64_t first, FirstNumber(fiber, *read));
  if (IsPast(life)) return absl::OkStatus();
  reconciled_.refill = std::move(rules);
  // Renumbering rewrites the whole queue, so it is done while the queue is short.
  const bool has_gap = reconciled_.refill->may_push && answer->value.last_number + 1 < first;
  return has_gap ? Rejoin(fiber, life) : absl::OkStatus();
}

absl::StatusOr<bool> Syncer::Refill(Fiber& fiber, const ReadState& state,
                                    const KnownVersions& known, PulledDocument& document) {
  ASSIGN_OR_RETURN(RefillVerdict verdict,
                   FindLostVersions(fiber, state, *reconciled_.refill, known, document));
  // The hub refuses a filtered token's upload over a version outside its filters.
  const bool is_outside = document.kind == PulledDocument::Kind::kRemove && !known.revs.empty();
  if (is_outside && !document.lost.empty() && !verdict.is_undecided) {
    RefillRules read_only = *reconciled_.refill;
    read_only.may_push = false;
    PulledDocument unsent = document;
    ASSIGN_OR_RETURN(const RefillVerdict without_upload,
                     FindLostVersions(fiber, state, read_only, known, unsent));
    if (without_upload.is_undecided && !reconciled_.is_token_filtered) {
      ASSIGN_OR_RETURN(reconciled_.is_token_filtered, IsTokenFiltered(fiber));
    }
    verdict.is_undecided = without_upload.is_undecided && reconciled_.is_token_filtered == true;
  }
  std::string name = absl::StrCat(ToText(document.id), " in ", document.collection);
  if (verdict.hub_has_erased_text) {
    environment_.trace.Emit(
        runtime::TraceLevel::kError, "docs.sync.erase_again",
        {{"document", name},
         {"advice", "the hub has lost the erasure of this document: repeat POST /v1/erase"}});
  }
  reconciled_.undecided.erase(name);
  if (verdict.is_undecided) reconciled_.undecided.insert(std::move(name));
  return !verdict.is_undecided;
}

absl::Status Syncer::RefillAbsent(Fiber& fiber, const PullAnswer& last_page) {
  const ReadStateRef read = store_.state();
  SyncInput absent;
  RETURN_IF_ERROR(FindAbsent(fiber, *read, last_page.checkpoint, absent));
  // Tombstones are uploaded too, or a store that is behind would bring their documents back.
  const size_t first_tombstone = absent.documents.size();
  for (const auto& [name, info] : read->catalog->collections) {
    if (!options_.scope.Covers(name)) continue;
    ASSIGN_OR_RETURN(std::vector<Value> ids, ReadDeletedIds(fiber, *read, *info));
    for (Value& id : ids) {
      if (reconciled_.met.contains({name, KeyOf(id)})) continue;
      absent.documents.push_back({PulledDocument::Kind::kRemove, name, std::move(id), {}, {}});
    }
  }
  KnownVersions known{.grave = last_page.grave};
  // An older hub says that it has purged tombstones, but not how new they were.
  if (last_page.lineage.empty() && last_page.floor > 0) known.grave.ms = kRevisionMsMax;
  std::set<std::pair<std::string, std::string>> done;
  SyncInput batch;
  size_t bytes = 0;
  for (size_t i = 0; i < absent.documents.size(); ++i) {
    PulledDocument document = std::move(absent.documents[i]);
    if (!done.emplace(document.collection, KeyOf(document.id)).second) continue;
    ASSIGN_OR_RETURN(const bool is_decided, Refill(fiber, *read, known, document));
    if (!is_decided || (i >= first_tombstone && document.lost.empty())) continue;
    if (document.lost.empty() && document.dropped.empty()) {
      // Without the tombstone, an older queued change would show the document again.
      ASSIGN_OR_RETURN(const bool is_deleted, IsDeletedUnderQueue(fiber, *read, document));
      if (is_deleted) continue;
    }
    for (const Edit& edit : document.lost) bytes += edit.head.document.size();
    batch.documents.push_back(std::move(document));
    if (batch.documents.size() < kRefillCountMax() && bytes < kRefillBytesMax()) continue;
    RETURN_IF_ERROR(ApplyPulled(fiber, std::exchange(batch, {})));
    bytes = 0;
  }
  return batch.documents.empty() ? absl::OkStatus() : ApplyPulled(fiber, std::move(batch));
}

absl::Status Syncer::FinishRefill(Fiber& fiber, const PullAnswer& last_page) {
  RETURN_IF_ERROR(RefillAbsent(fiber, last_page));
  if (!reconciled_.undecided.empty()) {
    // The next attempt compares everything again: another store may have uploaded these by then.
    const Reconciled stopped = std::exchange(reconciled_, Reconciled());
    const char* advice =
        "The hub may have deleted them: run `lockstep docs sync` with `--missing upload` to keep "
        "them";
    if (!stopped.refill->may_push) {
      advice =
          "This token cannot push: sync a store that can, or run `lockstep docs sync` with such a "
          "token";
    } else if (stopped.is_token_filtered == true) {
      advice =
          "The hub has older versions outside this token's filters: first sync a store whose token "
          "covers them, or run `lockstep docs sync` with such a token";
    }
    return Error(ErrorCode::kSynced, "", "",
                 absl::StrCat("the hub was restored or replaced and lacks the local version of ",
                              stopped.undecided.size(), " document(s), such as ",
                              *stopped.undecided.begin(), ". They are unchanged here. ", advice,
                              ", or with `--missing drop` to take the hub's state"));
  }
  SyncInput input;
  input.progress = SyncProgress{.epoch = last_page.epoch,
                                .checkpoint = last_page.checkpoint,
                                .clock_offset_ms = state().clock_offset_ms,
                                .lineage = HubLineage{last_page.epoch, Lineage().mark},
                                .has_all_purges = last_page.has_filtered_purges.has_value()};
  RETURN_IF_ERROR(Apply(fiber, std::move(input)));
  must_push_ = state().queued > 0;
  return absl::OkStatus();
}

}  // namespace lockstep::docs
