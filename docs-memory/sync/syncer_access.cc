// What the Syncer does about a token that does not allow everything.
#include <algorithm>
#include <map>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/store/bookkeeping.h"
#include "docs-memory/store/scope_change.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/sync/erased_store.h"
#include "docs-memory/sync/outside_filter.h"
#include "docs-memory/sync/syncer.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr Duration kAccessTimeout = Seconds(3);
// Of one read of the queue, and of one write.
constexpr size_t kHeldPerStep = 200;

// By collection and key of the id, without their documents.
using HeldChanges = std::map<std::pair<std::string, std::string>, std::vector<QueuedChange>>;

// Nothing if a user's write is queued.
absl::StatusOr<std::optional<HeldChanges>> ReadHeld(Fiber& fiber, const ReadState& state) {
  HeldChanges held;
  for (uint64_t from = 0;;) {
    ASSIGN_OR_RETURN(auto queued, ReadQueue(fiber, state, from, kHeldPerStep, kPushBytesMax));
    if (queued.empty()) return std::optional(std::move(held));
    from = queued.back().number + 1;
    for (QueuedChange& change : queued) {
      const std::string& name = state.catalog->Find(change.mutation.collection)->name;
      if (!IsDispensable(name, change.mutation)) return std::optional<HeldChanges>();
      change.mutation.document.clear();
      held[{name, KeyOf(change.mutation.id)}].push_back(change);
    }
  }
}

// The numbers of the changes that the hub's `heads`, or a later one of `changes`, have superseded.
std::vector<uint64_t> SupersededAmong(const std::vector<QueuedChange>& changes, Heads heads) {
  std::vector<uint64_t> numbers;
  std::vector<const QueuedChange*> applied;
  for (const QueuedChange& change : changes) {
    Edit edit = EditOf(change.mutation);
    const bool is_renewed =
        change.mutation.op == MutationOp::kExpire && heads.Find(edit.base) == nullptr;
    if (is_renewed || !FollowBookkeeping(heads, edit) || !heads.Apply(edit)) {
      numbers.push_back(change.number);
    } else if (IsSameWrite(edit.head.rev, edit.base)) {
      applied.push_back(&change);
    }
  }
  for (size_t i = 1; i < applied.size(); ++i) {
    if (IsSameWrite(applied[i - 1]->mutation.rev, applied[i]->mutation.rev))
      numbers.push_back(applied[i - 1]->number);
  }
  return numbers;
}

// Released hubs have no code of its own for this refusal.
bool IsForFilter(const WireError& refusal) {
  return refusal.code == "E_FORBIDDEN" && absl::StrContains(refusal.message, "filter");
}

}  // namespace

absl::StatusOr<WireError> Syncer::Probe(Fiber& fiber, const SyncScope& scope, Duration timeout) {
  PullRequest request;
  request.tenant = scope.tenant;
  request.space = scope.space;
  request.filter = scope.filter;
  request.filter_id = scope.filter_id;
  request.node = store_.state()->state.node;
  request.own_from = state().next_number;
  request.count_max = 1;
  // From the beginning, every sync would download the namespace's oldest document again. In a known
  // scope, callers heed only a refusal for the token's filters, which the hub checks first.
  if (state().scope != nullptr && IsAcceptedByHub(state()) && *state().scope == scope) {
    request.epoch = state().epoch != 0 ? state().epoch : Lineage().epoch;
    request.since = state().checkpoint;
  }
  absl::Status failure;
  for (size_t i = 0; i < options_.hub.addresses.size(); ++i) {
    ++status_.requests;
    auto answer = pull_client_.Pull(fiber, request, fiber.now() + timeout);
    // The probe before this one may have used up a low rate.
    if (answer.ok() && answer->refusal.code == "E_RATE") {
      fiber.SleepFor(std::min(timeout, Milliseconds(answer->refusal.retry_after_ms)));
      answer = pull_client_.Pull(fiber, request, fiber.now() + timeout);
    }
    if (answer.ok() && answer->refusal.code == "E_BEHIND") return WireError();
    if (answer.ok() && !answer->refusal.retryable && answer->refusal.status < 500)
      return answer->refusal;
    failure = answer.ok() ? FailPull(answer->refusal) : answer.status();
  }
  return failure;
}

absl::Status Syncer::CheckAccess(Fiber& fiber) {
  const ReadStateRef read = store_.state();
  const SyncState& sync = read->state.sync;
  const SyncScope& scope = options_.scope;
  RETURN_IF_ERROR(CheckScopeChange(sync, *read->catalog, scope));
  if (IsErasedStore(sync)) return EraseStore(fiber, store_);
  const bool is_new = sync.scope == nullptr || !IsAcceptedByHub(sync) || *sync.scope != scope;
  checks_first_push_ = !scope.filter.empty();
  // An unfiltered store may have been given a token with filters, whose pushes the hub rejects.
  if (!is_new && (sync.queued == 0 || !scope.filter.empty())) return absl::OkStatus();
  const auto refusal = Probe(fiber, scope, std::min(options_.timeout, kAccessTimeout));
  if (refusal.ok() && !refusal->code.empty() && (is_new || IsForFilter(*refusal))) {
    const absl::Status refused = FailPull(*refusal);
    return OrdersErasure(refused) ? EraseStore(fiber, store_) : refused;
  }
  checks_first_push_ = checks_first_push_ || !refusal.ok();
  // Only a first sync may begin offline: later, there is a working scope to lose.
  if (is_new && IsAcceptedByHub(sync)) RETURN_IF_ERROR(refusal.status());
  const ReadStateRef newest = store_.state();
  absl::Status outside = CheckNothingOutsideFilter(fiber, *newest, scope);
  if (!absl::IsPermissionDenied(outside)) return outside;
  ASSIGN_OR_RETURN(const bool is_filtered, IsTokenFiltered(fiber));
  if (!is_filtered) return absl::OkStatus();
  const bool is_first = !IsAcceptedByHub(newest->state.sync);
  ASSIGN_OR_RETURN(const bool is_mixed, AreCollectionsMixed(fiber, *newest, scope));
  return is_first && is_mixed ? absl::OkStatus() : outside;
}

absl::Status Syncer::CheckFirstPush(Fiber& fiber) {
  const ReadStateRef read = store_.state();
  if (!checks_first_push_ || read->state.sync.queued == 0) return absl::OkStatus();
  if (options_.scope.filter.empty()) {
    // CheckAccess got no answer, so the token may still turn out to have filters.
    const Duration timeout = options_.timeout / std::ssize(options_.hub.addresses);
    ASSIGN_OR_RETURN(const WireError refusal, Probe(fiber, options_.scope, timeout));
    checks_first_push_ = IsForFilter(refusal);
    return checks_first_push_ ? FailPull(refusal) : absl::OkStatus();
  }
  ASSIGN_OR_RETURN(const uint64_t first, FirstNumber(fiber, *read));
  if (first > 1) return absl::OkStatus();
  absl::Status outside = CheckNoNewDocumentOutside(fiber, *read, options_.scope);
  if (!absl::IsPermissionDenied(outside)) return outside;
  ASSIGN_OR_RETURN(const bool is_filtered, IsTokenFiltered(fiber));
  if (!is_filtered) return absl::OkStatus();
  RETURN_IF_ERROR(PullAll(fiber, PullWait::kLinear));
  return outside;
}

absl::StatusOr<bool> Syncer::IsTokenFiltered(Fiber& fiber) {
  SyncScope unfiltered = options_.scope;
  unfiltered.filter = Document();
  unfiltered.filter_id = 0;
  ASSIGN_OR_RETURN(const WireError refusal, Probe(fiber, unfiltered, options_.timeout));
  return IsForFilter(refusal);
}

void Syncer::AwaitAccess(Fiber& fiber) {
  int failures = 0;
  for (;;) {
    const uint64_t counted = status_.failures;
    absl::Status access = CheckAccess(fiber);
    if (access.ok()) access = Prepare(fiber);
    if (access.ok()) access = CheckFirstPush(fiber);
    if (access.ok()) return;
    status_.failures = counted + 1;
    BackOff(fiber, access, &failures);
  }
}

absl::StatusOr<bool> Syncer::HoldBookkeeping(Fiber& fiber) {
  CHECK(applying_.Acquire(fiber));
  const absl::Cleanup release = [this] { applying_.Release(); };
  const ReadStateRef read = store_.state();
  ASSIGN_OR_RETURN(const auto held, ReadHeld(fiber, *read));
  if (!held) return false;
  SyncInput input;
  for (const auto& [name, changes] : *held) {
    const Value& id = changes[0].mutation.id;
    ASSIGN_OR_RETURN(auto document, ReadQueuedDocument(fiber, *read, name.first, id));
    if (!document.base) continue;
    std::vector<uint64_t> dropped = SupersededAmong(changes, *document.base);
    if (dropped.empty()) continue;
    input.documents.push_back({PulledDocument::Kind::kState, name.first, id,
                               *std::move(document.base), std::move(dropped)});
    if (input.documents.size() == kHeldPerStep)
      RETURN_IF_ERROR(ApplyPulled(fiber, std::exchange(input, {})));
  }
  if (!input.documents.empty()) RETURN_IF_ERROR(ApplyPulled(fiber, std::move(input)));
  return true;
}

}  // namespace lockstep::docs
