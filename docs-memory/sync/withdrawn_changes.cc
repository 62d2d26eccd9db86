#include "docs-memory/sync/withdrawn_changes.h"

#include <map>
#include <string>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/store/sync_state.h"
#include "docs-memory/store/synced_purge.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

absl::StatusOr<bool> MayWithdraw(Fiber& fiber, const ReadState& state, const PushChange& change,
                                 bool is_too_large) {
  ASSIGN_OR_RETURN(const QueuedDocument queued,
                   ReadQueuedDocument(fiber, state, change.collection, change.id));
  if (queued.numbers.empty()) return false;
  ASSIGN_OR_RETURN(auto last, ReadQueuedChange(fiber, state, queued.numbers.back()));
  if (!last || !EditOf(*std::move(last)).head.deleted) return false;
  // The hub rejects the deletion too, so the version before this one returns. A quota may pass, so
  // it is worth that only if there is no such version.
  const Head* const before = queued.base ? queued.base->winner() : nullptr;
  return is_too_large ||
         (queued.numbers.front() == change.number && (before == nullptr || before->deleted));
}

// Only what the hub has now counts. Otherwise a store could fill it to the hard limit with
// documents that it has already deleted.
absl::StatusOr<size_t> BytesFreedBy(Fiber& fiber, const ReadState& state,
                                    const QueuedChange& change) {
  const std::string& collection = state.catalog->Find(change.mutation.collection)->name;
  ASSIGN_OR_RETURN(const QueuedDocument queued,
                   ReadQueuedDocument(fiber, state, collection, change.mutation.id));
  const Head* const base = queued.base ? queued.base->winner() : nullptr;
  const bool is_last = !queued.numbers.empty() && queued.numbers.back() == change.number;
  return is_last && base != nullptr ? base->document.size() : 0;
}

// The changes before a purge add no data if the hub has them, and only its answer was lost. Returns
// whether the request has changed.
bool EndAtLastPurge(PushRequest& request) {
  size_t count = request.changes.size();
  while (count > 0 && !IsPurge(request.changes[count - 1].edit)) --count;
  if (count == 0 || count == request.changes.size()) return false;
  request.changes.resize(count);
  return true;
}

}  // namespace

absl::StatusOr<bool> DoDeletionsFollow(Fiber& fiber, const ReadState& state,
                                       const PushRequest& request) {
  // A live sync looks again after each refusal.
  constexpr int kReadsMax = 100;
  // New documents that replace others are seldom of exactly their size.
  constexpr size_t kGrowthShare = 4;
  size_t added = 0;
  size_t freed = 0;
  std::map<std::pair<uint32_t, std::string>, size_t> sizes;  // of the last queued versions
  uint64_t next = request.changes.front().number;
  for (int reads = 0; reads < kReadsMax; ++reads, fiber.Yield()) {
    ASSIGN_OR_RETURN(const auto queued,
                     ReadQueue(fiber, state, next, kPushCountMax, kPushBytesMax));
    if (queued.empty()) break;
    next = queued.back().number + 1;
    for (const QueuedChange& change : queued) {
      if (change.mutation.op == MutationOp::kPut) {
        size_t& size = sizes[{change.mutation.collection, KeyOf(change.mutation.id)}];
        added -= std::exchange(size, change.mutation.document.size());
        added += size;
        continue;
      }
      ASSIGN_OR_RETURN(const size_t bytes, BytesFreedBy(fiber, state, change));
      freed += bytes;
      // The hub may cut off the end of a large request.
      if (freed + freed / kGrowthShare >= added && change.number >= request.changes.back().number)
        return true;
    }
  }
  return false;
}

absl::StatusOr<bool> WithdrawDeleted(Fiber& fiber, const ReadState& state, const WireError& refusal,
                                     PushRequest& request) {
  const bool is_too_large = refusal.code == "E_TOO_LARGE" && request.changes.size() == 1;
  if (!is_too_large && refusal.code != "E_QUOTA") return false;
  bool has_changed = false;
  for (size_t i = 0; i < request.changes.size(); ++i) {
    PushChange& change = request.changes[i];
    if (change.edit.head.deleted || change.is_oversized) continue;
    ASSIGN_OR_RETURN(const bool may_withdraw, MayWithdraw(fiber, state, change, is_too_large));
    if (!may_withdraw) {
      // The changes before this one add no data.
      if (i > 0) request.changes.resize(i);
      return i > 0 || EndAtLastPurge(request);
    }
    change.is_oversized = is_too_large;
    change.is_skipped = change.edit.head.deleted = !is_too_large;
    change.edit.head.document = Document().bytes();
    has_changed = true;
  }
  return has_changed;
}

}  // namespace lockstep::docs
