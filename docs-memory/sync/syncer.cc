#include "docs-memory/sync/syncer.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/store/bookkeeping.h"
#include "docs-memory/store/merge_request.h"
#include "docs-memory/store/portable.h"
#include "docs-memory/store/scope_change.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/store/synced_purge.h"
#include "docs-memory/store/withheld_purge.h"
#include "docs-memory/sync/erased_store.h"
#include "docs-memory/sync/marks.h"
#include "docs-memory/sync/mutants.h"
#include "docs-memory/sync/omitted_documents.h"
#include "docs-memory/sync/progress_check.h"
#include "docs-memory/sync/tunables.h"
#include "docs-memory/sync/withdrawn_changes.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

constexpr limits::TunableCap kPushBytesCap{"sync.push_bytes", 1, 1024};
// A clock that is off by less is taken for right.
constexpr int64_t kOffsetMsMin = 10'000;
// A wide offset replaces the device's clock, so it must be about as exact as one.
constexpr int64_t kWideOffsetMsMin = 1000;
constexpr int kBackOffDoublingsMax = 20;

class Held final {
 public:
  Held(Fiber& fiber, fiber::Semaphore& semaphore) : semaphore_(semaphore) {
    CHECK(semaphore_.Acquire(fiber));
  }
  Held(const Held&) = delete;
  Held& operator=(const Held&) = delete;
  ~Held() { semaphore_.Release(); }

 private:
  fiber::Semaphore& semaphore_;
};

PushChange ChangeOf(const ReadState& state, QueuedChange queued) {
  PushChange change;
  change.number = queued.number;
  change.collection = state.catalog->Find(queued.mutation.collection)->name;
  change.id = queued.mutation.id;
  change.edit = EditOf(std::move(queued.mutation));
  std::string& document = change.edit.head.document;
  if (!change.edit.head.deleted) document = ToPortable(std::move(document));
  // (The hub refuses it, and would not take a request with it in.)
  change.is_oversized = document.size() > kPortableBytesMax;
  if (change.is_oversized) document = Document().bytes();
  return change;
}

PulledDocument DocumentOf(const PulledChange& change) {
  PulledDocument document;
  document.kind = change.kind == PulledChange::Kind::kState ? PulledDocument::Kind::kState
                                                            : PulledDocument::Kind::kRemove;
  document.collection = change.collection;
  document.id = change.id;
  // Planted bug M281: names stay as they were on the wire.
  const bool forgets = mutant::Enabled(mutant::kM281NamesStayAsOnTheWire);
  document.heads = forgets ? change.heads : FromPortable(change.heads);
  document.filtered_purges = change.filtered_purges;
  return document;
}

// The hub repeats a withheld purge with each later change of the id. The store carries it out only
// once, because that destroys the stored recall index and may rewrite the files.
absl::StatusOr<bool> HasNewWithheldPurge(Fiber& fiber, const ReadState& state,
                                         const PulledChange& change) {
  if (change.withheld_purge.none() || state.state.sync.has_first_filter) return false;
  const CollectionInfo* const info = state.catalog->Find(change.collection);
  if (info == nullptr) return false;
  ASSIGN_OR_RETURN(const Revision done,
                   ReadWithheldPurge(fiber, *state.view, info->id, KeyOf(change.id)));
  return change.withheld_purge > done;
}

// Release 0.5.0 may have pulled a purge as a mere deletion, and the hub would not send it again.
bool MayLackPurges(const SyncState& sync, const PullAnswer& page) {
  return page.has_filtered_purges == true && !sync.has_all_purges && sync.checkpoint != 0;
}

// Rejected bookkeeping is dropped. But an older hub answers E_FORGOTTEN to all bookkeeping on an
// old version, and somebody has to notice that.
bool IsDeadLetter(const ReadState& state, const Mutation& queued, const ChangeVerdict& verdict) {
  if (verdict.verdict != Verdict::kRejected || verdict.code == kSuperseded) return false;
  if (IsUseCount(state.catalog->Find(queued.collection)->name, queued.id)) return false;
  return !KeepsTimeOfBase(queued) || verdict.code == "E_FORGOTTEN";
}

// How far the hub's time is ahead of the time that the store makes revisions of.
int64_t LeadOfHub(const Store& store, int64_t server_ms) {
  return server_ms - store.now_ms() - store.state()->state.sync.clock_offset_ms;
}

// The time in a push's answer may be a jump that the hub will undo, while revisions made of it
// would stay. But once other writers have followed it, a store that does not would lose every
// conflict.
bool MayFollowPush(const Store& store, int64_t server_ms) {
  const SyncState& sync = store.state()->state.sync;
  return LeadOfHub(store, server_ms) <= kClockErrorMsMax ||
         static_cast<int64_t>(sync.seen.ms) >
             store.now_ms() + sync.clock_offset_ms + kClockErrorMsMax;
}

bool IsOverLimit(std::string_view code) { return code == "E_QUOTA" || code == "E_TOO_LARGE"; }

// Waits after an E_RATE, for at most the timeout of a request.
void WaitForRate(Fiber& fiber, int64_t retry_after_ms, const SyncOptions& options) {
  const Duration asked = Milliseconds(retry_after_ms);
  fiber.SleepFor(std::max(options.retry_min, std::min(asked, options.timeout)));
}

// It waits for the token's rate. To start over would spend a low rate on the refused push each
// time.
absl::StatusOr<HubAnswer<PushAnswer>> PushAfterRefusal(Fiber& fiber, HubClient& hub,
                                                       const PushRequest& request,
                                                       const SyncOptions& options) {
  for (const MonoTime patient_until = fiber.now() + options.timeout;;) {
    ASSIGN_OR_RETURN(auto answer, hub.Push(fiber, request, fiber.now() + options.timeout));
    if (answer.refusal.code != "E_RATE" || fiber.now() >= patient_until) return answer;
    WaitForRate(fiber, answer.refusal.retry_after_ms, options);
  }
}

absl::Status CheckPurgesDone(const PushRequest& request, const PushAnswer& answer) {
  for (size_t i = 0; i < std::min(request.changes.size(), answer.verdicts.size()); ++i) {
    const PushChange& change = request.changes[i];
    const ChangeVerdict& verdict = answer.verdicts[i];
    if (!IsPurge(change.edit) || verdict.verdict != Verdict::kApplied || !verdict.detail.empty())
      continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "E_UPGRADE: the hub has deleted ", ToText(change.id), " in ", change.collection,
        ", but has not purged it. It does so when its upgrade is finished, unless a version is "
        "later than the purge. If the namespace has registered filters, purge it again after the "
        "upgrade. Its administrator can also POST /v1/erase. Sync again to continue"));
  }
  return absl::OkStatus();
}

// A purge that has only deleted must leave a dead letter, which outlasts a lost answer and a crash.
// The verdict keeps its sequence, so the deletion stays queued until the store has pulled it.
ChangeVerdict RejectUnfinishedPurge(ChangeVerdict verdict) {
  if (verdict.verdict == Verdict::kRejected || verdict.detail != kOnlyDeletedDetail) return verdict;
  verdict.verdict = Verdict::kRejected;
  verdict.code = "E_FORBIDDEN";
  verdict.detail =
      "the hub has deleted the document, but not purged it: it keeps a version outside this "
      "token's filters, or none that matches them. Old versions may remain there and in other "
      "stores. Purge it with a token without filters, or have the administrator POST /v1/erase";
  return verdict;
}

// The hub ignores a missing optional field, so nothing else would report a lost one.
void CheckPullRoundTrip(const PullRequest& sent) {
  // Options that are out of range do not decode, and the hub refuses them.
  const PullRequest got = DecodePullRequest(Encode(sent).view()).value_or(sent);
  CHECK(got.epoch == sent.epoch && (sent.epoch == 0 || got.since == sent.since) &&
        got.floor == sent.floor && got.own_from == sent.own_from && got.lineage == sent.lineage &&
        got.acknowledged == sent.acknowledged && got.collections == sent.collections &&
        got.is_linear == sent.is_linear && got.wants_versions == sent.wants_versions &&
        got.wants_filtered_purges == sent.wants_filtered_purges)
      << "a pull request changes when it is encoded and decoded";
}

SyncOptions Sorted(SyncOptions options) {
  std::sort(options.scope.collections.begin(), options.scope.collections.end());
  return options;
}

}  // namespace

Syncer::Syncer(Store& store, runtime::Environment& environment, runtime::Network& network,
               SyncOptions options)
    : store_(store),
      environment_(environment),
      options_(Sorted(std::move(options))),
      push_client_(network, options_.hub),
      pull_client_(network, options_.hub),
      catalog_client_(network, options_.hub) {}

absl::Status Syncer::Write(Fiber& fiber, Operation::Kind kind, int64_t hub_ms) {
  Operation operation;
  operation.kind = kind;
  operation.hub_ms = hub_ms;
  operation.sync_scope = std::make_shared<const SyncScope>(options_.scope);
  return store_.Write(fiber, std::move(operation)).status();
}

absl::Status Syncer::Apply(Fiber& fiber, SyncInput input) {
  Operation operation;
  operation.kind = Operation::Kind::kSyncApply;
  operation.sync_input = std::make_shared<const SyncInput>(std::move(input));
  return store_.Write(fiber, std::move(operation)).status();
}

absl::Status Syncer::Prepare(Fiber& fiber) {
  RETURN_IF_ERROR(Write(fiber, Operation::Kind::kSyncEnable));
  while (!state().enqueued) RETURN_IF_ERROR(Write(fiber, Operation::Kind::kSyncEnqueue));
  reported_ = state().checkpoint;
  return absl::OkStatus();
}

// Every node is asked twice: an election may be under way.
absl::Status Syncer::Once(Fiber& fiber) {
  RETURN_IF_ERROR(Prepare(fiber));
  if (IsErasedStore(state())) return EraseStore(fiber, store_);
  const int tries = 2 * static_cast<int>(options_.hub.addresses.size());
  hub_damage_ = absl::OkStatus();
  const MonoTime patient_until = fiber.now() + options_.timeout;
  for (int failures = 0;;) {
    is_throttled_ = false;
    absl::Status status = OnceThrough(fiber);
    // A restored hub may recognize this store only by its epoch, which those requests lack.
    if (CodeOf(status) == "E_AUTH" && Lineage().epoch != 0 &&
        (state().queued > 0 || state().reconciling)) {
      const auto refusal = Probe(fiber, options_.scope, options_.timeout);
      if (refusal.ok() && refusal->code == "E_ERASED") status = FailPull(*refusal);
    }
    if (OrdersErasure(status)) return EraseStore(fiber, store_);
    if (!IsHubFailure(status)) return status;
    // A sync takes more requests than a token with a low rate may make at once.
    if (is_throttled_ && fiber.now() < patient_until) {
      WaitForRate(fiber, std::exchange(retry_after_ms_, 0), options_);
      continue;
    }
    // (A node that is damaged may end before it is asked again.)
    if (failures + 1 >= tries) return hub_damage_.ok() ? status : hub_damage_;
    BackOff(fiber, status, &failures);
  }
}

absl::Status Syncer::OnceThrough(Fiber& fiber) {
  RETURN_IF_ERROR(CheckFirstPush(fiber));
  ProgressCheck progress;
  absl::Status pushed;
  do {
    RETURN_IF_ERROR(progress.Visit({state().checkpoint}));
    pushed = PushAll(fiber);
    // A hub that takes no more changes can still be read. A refused first sync binds nothing.
    const bool may_only_pull = is_push_forbidden_ && IsAcceptedByHub(state());
    // Only a pull takes an unfinished purge out of the queue.
    const bool awaits_upgrade = CodeOf(pushed) == "E_UPGRADE";
    if (!IsOverLimit(CodeOf(pushed)) && !may_only_pull && !awaits_upgrade) RETURN_IF_ERROR(pushed);
    absl::Status pulled = PullAll(fiber, PullWait::kLinear);
    // As in PushAfterRefusal.
    const MonoTime patient_until = fiber.now() + options_.timeout;
    while (!pushed.ok() && CodeOf(pulled) == "E_RATE" && fiber.now() < patient_until) {
      WaitForRate(fiber, std::exchange(retry_after_ms_, 0), options_);
      pulled = PullAll(fiber, PullWait::kLinear);
    }
    RETURN_IF_ERROR(pulled);
  } while (std::exchange(must_push_, false));
  if (is_push_forbidden_) RETURN_IF_ERROR(HoldBookkeeping(fiber).status());
  if (options_.shares_catalog) RETURN_IF_ERROR(ShareCatalog(fiber, pull_client_));
  pushed.Update(Report(fiber));
  return pushed;
}

void Syncer::Run(Fiber& fiber) {
  int failures = 0;
  for (absl::Status ready = Prepare(fiber); !ready.ok(); ready = Prepare(fiber))
    BackOff(fiber, ready, &failures);
  const auto erase = [&] {
    do {
      BackOff(fiber, EraseStore(fiber, store_), &failures);
    } while (status_.last_failure != ErasedStoreError());
    // The caller ends a live sync, and may still ask for its failure.
    for (;;) fiber.SleepFor(options_.retry_max);
  };
  if (IsErasedStore(state())) erase();
  std::optional<fiber::Scope> halves(std::in_place, environment_.scheduler);
  halves->Spawn("sync.push", [this](Fiber& pushing) {
    int failed = 0;
    for (;;) {
      const Sequence sequence = store_.state()->state.sequence;
      if (absl::Status pushed = PushAll(pushing); !pushed.ok()) {
        BackOff(pushing, pushed, &failed);
        continue;
      }
      failed = 0;
      // Otherwise every read would cost the hub a refusal in its audit trail.
      if (is_push_forbidden_) pushing.SleepFor(options_.retry_max);
      if (ReportDue() <= pushing.now()) (void)Report(pushing);
      store_.WaitForChange(pushing, sequence, ReportDue());
      // (It has no news any more.)
      if (!store_.status().health.ok()) pushing.SleepFor(options_.retry_max);
    }
  });
  if (options_.shares_catalog)
    halves->Spawn("sync.catalog", [this](Fiber& sharing) { KeepSharingCatalog(sharing); });
  int failed = 0;
  for (;;) {
    const uint64_t before = status_.pulled;
    // An idle hub answers a wait for news only at its end, and the store would seem to lag until
    // then.
    const absl::Status pulled =
        PullAll(fiber, status_.is_caught_up ? PullWait::kForNews : PullWait::kLinear);
    if (OrdersErasure(pulled)) break;
    if (pulled.ok() || status_.pulled > before) failed = 0;
    if (!pulled.ok()) BackOff(fiber, pulled, &failed);
  }
  halves.reset();
  erase();
}

// [AWS, Exponential Backoff and Jitter: "full jitter".]
void Syncer::BackOff(Fiber& fiber, const absl::Status& failure, int* failures) {
  status_.last_failure = failure;
  // (Stores go offline every day; what else there is, somebody has to look at.)
  const bool is_away = IsHubFailure(failure) && !absl::IsDataLoss(failure);
  environment_.trace.Emit(
      is_away ? runtime::TraceLevel::kInfo : runtime::TraceLevel::kError, "docs.sync.failed",
      {{"at", IsHubFailure(failure) ? "hub" : "store"}, {"error", std::string(failure.message())}});
  Duration bound = options_.retry_min;
  for (int i = 0; i < std::min(*failures, kBackOffDoublingsMax); ++i)
    bound = std::min(2 * bound, options_.retry_max);
  ++*failures;
  const uint64_t drawn =
      environment_.random.Below("docs.sync.retry", static_cast<uint64_t>(bound.count()) + 1);
  fiber.SleepFor(std::max<Duration>(Nanoseconds(static_cast<int64_t>(drawn)),
                                    Milliseconds(std::exchange(retry_after_ms_, 0))));
}

absl::Status Syncer::Refused(const WireError& refusal, const runtime::Address& by) {
  ++status_.failures;
  retry_after_ms_ = refusal.retry_after_ms;
  is_throttled_ = refusal.code == "E_RATE";
  std::string text = absl::StrCat(refusal.message, " (so says ", by, ")");
  if (!text.starts_with(refusal.code + ":")) text.insert(0, refusal.code + ": ");
  if (refusal.message.ends_with("this namespace"))
    absl::StrAppend(&text, "; this store asked for \"", options_.scope.space, "\"");
  if (refusal.code == "E_PARSE" && refusal.message.find("field 'ns'") != std::string::npos)
    text += "; for the subject of a JWT, use namespace_of or namespaceOf";
  if (refusal.code == "E_ERASED") {
    // A first sync with a mistyped namespace must not cost a store its documents.
    const auto& bound = state().scope;
    const bool is_users = bound != nullptr && bound->tenant == options_.scope.tenant &&
                          bound->space == options_.scope.space &&
                          (refusal.status == 410 || IsAcceptedByHub(state()));
    const absl::Status denied = absl::PermissionDeniedError(text);
    return is_users ? WithErasureOrder(denied) : denied;
  }
  if (refusal.code == "E_DAMAGED")
    return hub_damage_ = HubFailure(absl::StatusCode::kDataLoss, text);
  if (refusal.retryable || (refusal.status >= 500 && refusal.code != "E_QUOTA"))
    return HubFailure(absl::StatusCode::kUnavailable, text);
  if (refusal.status == 401 || refusal.status == 403) return absl::PermissionDeniedError(text);
  return absl::FailedPreconditionError(text);
}

// A clock that was wrong, for revisions, may be right by now, or the other way round.
absl::Status Syncer::FollowClock(Fiber& fiber, int64_t server_ms) {
  const Held held(fiber, applying_);
  const SyncState& sync = state();
  const int64_t offset = server_ms - store_.now_ms();
  const int64_t tolerance = offset > kClockErrorMsMax ? kWideOffsetMsMin : kOffsetMsMin;
  if (std::abs(offset - sync.clock_offset_ms) < tolerance) return absl::OkStatus();
  SyncInput input;
  input.progress = SyncProgress{sync.epoch, sync.checkpoint, sync.reconciling, offset};
  return Apply(fiber, std::move(input));
}

absl::Status Syncer::PushAll(Fiber& fiber) {
  is_push_forbidden_ = false;
  absl::StatusOr<bool> more = true;
  for (ProgressCheck progress; more.ok() && *more; more = PushSome(fiber))
    RETURN_IF_ERROR(progress.Visit({first_, LastVerdict(), skipped_from_}));
  if (!is_push_forbidden_) return more.status();
  ASSIGN_OR_RETURN(const bool is_held, HoldBookkeeping(fiber));
  return is_held ? absl::OkStatus() : more.status();
}

absl::Status Syncer::PullAll(Fiber& fiber, PullWait wait) {
  for (ProgressCheck progress;;) {
    ASSIGN_OR_RETURN(const bool more, PullPage(fiber, wait));
    if (!more) return absl::OkStatus();
    RETURN_IF_ERROR(progress.Visit({state().checkpoint, reconciled_.since, first_,
                                    std::max(next_verdict_page_, LastVerdict()), ended_}));
  }
}

MonoTime Syncer::ReportDue() const {
  const SyncState& sync = state();
  const bool has_news = !sync.reconciling && sync.epoch != 0 && sync.checkpoint != reported_;
  return has_news ? reported_at_ + options_.report_interval : kNoDeadline;
}

absl::Status Syncer::Report(Fiber& fiber) {
  if (ReportDue() == kNoDeadline) return absl::OkStatus();
  const ReadStateRef read = store_.state();
  // What is told to the hub is not taken back by a power loss.
  // Planted bug M208: it may be.
  const bool is_early = mutant::Enabled(mutant::kM208ReportedBeforeDurable);
  if (absl::Status synced = is_early ? absl::OkStatus() : store_.Sync(fiber); !synced.ok()) {
    reported_at_ = fiber.now();  // a full store refuses at once, and would be asked without end
    return synced;
  }
  PushRequest request = EmptyPush(read->state.node);
  request.epoch = read->state.sync.epoch;
  request.lineage = read->state.sync.lineage.mark;
  request.checkpoint = read->state.sync.checkpoint;
  ASSIGN_OR_RETURN(const uint64_t first, FirstNumber(fiber, *read));
  request.confirmed = first - 1;
  ++status_.requests;
  reported_at_ = fiber.now();
  const auto answer = push_client_.Push(fiber, request, fiber.now() + options_.timeout);
  RETURN_IF_ERROR(answer.status());
  // (Who may only pull is not waited for. Of another epoch the next pull hears.)
  if (answer->refusal.code.empty() || answer->refusal.status == 403) reported_ = request.checkpoint;
  // A store that has only pulled must know of a wide offset before its next write.
  const int64_t server_ms = answer->value.server_ms;
  const bool is_wide =
      std::max(server_ms - store_.now_ms(), state().clock_offset_ms) > kClockErrorMsMax;
  if (!answer->refusal.code.empty() || !is_wide || !MayFollowPush(store_, server_ms))
    return absl::OkStatus();
  return FollowClock(fiber, server_ms);
}

absl::StatusOr<bool> Syncer::PushSome(Fiber& fiber) {
  const ReadStateRef read = store_.state();
  const uint64_t life = life_;
  if (read->state.sync.queued == 0 || Lineage().is_broken) return false;
  ASSIGN_OR_RETURN(const uint64_t first, FirstNumber(fiber, *read));
  const uint64_t next = FirstWithoutVerdict(first);
  ASSIGN_OR_RETURN(auto queued,
                   ReadQueue(fiber, *read, next, options_.push_count, kPushBytesCap(push_bytes_)));
  if (queued.empty()) return false;
  // Planted bug M419: revisions are sent that the hub may refuse now and accept later.
  const auto ahead = std::find_if(queued.begin(), queued.end(), [this](const QueuedChange& change) {
    return IsAhead(change.mutation.rev) && !mutant::Enabled(mutant::kM419RestampRacesWithOldPush);
  });
  if (ahead == queued.begin()) {
    RETURN_IF_ERROR(AskHubTime(fiber, ahead->mutation.rev));
    return true;
  }
  queued.erase(ahead, queued.end());
  // Some of it may have been acknowledged before it was durable.
  RETURN_IF_ERROR(store_.Sync(fiber));
  PushRequest request = EmptyPush(read->state.node);
  request.confirmed = first - 1;
  request.epoch = KnownEpoch();
  request.lineage = read->state.sync.lineage.mark;
  request.checkpoint = read->state.sync.checkpoint;
  for (QueuedChange& change : queued) {
    ASSIGN_OR_RETURN(Document merge, ReadMergeRequest(fiber, *read, change));
    request.changes.emplace_back(ChangeOf(*read, std::move(change))).merge = std::move(merge);
  }
  if (base::AreCostlyChecksOn()) {
    CHECK(!request.changes.empty() && request.changes.size() <= options_.push_count)
        << "a push is empty or exceeds its limit";
    CHECK_LT(request.confirmed, request.changes.front().number)
        << "the hub would forget the verdict of a change that is still queued";
  }
  ++status_.requests;
  auto answer = push_client_.Push(fiber, request, fiber.now() + options_.timeout);
  if (answer.ok() && !IsPast(life)) {
    ASSIGN_OR_RETURN(const bool is_less, WithdrawDeleted(fiber, *read, answer->refusal, request));
    if (is_less) answer = PushAfterRefusal(fiber, push_client_, request, options_);
  }
  if (answer.ok() && !IsPast(life) && answer->refusal.code == "E_QUOTA") {
    ASSIGN_OR_RETURN(request.deletions_follow, DoDeletionsFollow(fiber, *read, request));
    if (request.deletions_follow && !IsPast(life))
      answer = PushAfterRefusal(fiber, push_client_, request, options_);
  }
  // Planted bug M62: what was sent has arrived.
  if (mutant::Enabled(mutant::kM62MarkedSyncedWhenSent) && !answer.ok()) {
    std::vector<ChangeVerdict> made_up;
    for (const PushChange& change : request.changes) made_up.emplace_back().number = change.number;
    TakeVerdicts(heard_epoch_, made_up);
    RETURN_IF_ERROR(Settle(fiber, life));
  }
  if (!answer.ok()) ++status_.failures;
  RETURN_IF_ERROR(answer.status());
  marks::Sometimes(IsPast(life), kMarkStaleAnswer);
  // (They are asked for once more, with those before them.)
  // Planted bug M201: they count, and those before them are never asked for.
  if (IsPast(life) && !mutant::Enabled(mutant::kM201VerdictsOfBefore)) return true;
  if (answer->refusal.code == "E_TOO_LARGE") {
    // Down to one change. If that is too large, the limit must be raised, and then batches fit
    // again.
    const bool can_halve = request.changes.size() > 1;
    push_bytes_ =
        can_halve ? std::min(push_bytes_, Encode(request).bytes().size()) / 2 : options_.push_bytes;
    if (can_halve) return true;
    absl::StrAppend(&answer->refusal.message, "; raise that limit, or delete ",
                    ToText(request.changes[0].id), " in ", request.changes[0].collection,
                    " from this store, which gives up its unpushed versions");
  }
  if (!answer->refusal.code.empty()) {
    RETURN_IF_ERROR(OnPushRefused(fiber, life, answer->refusal));
    return true;
  }
  hub_ms_ = answer->value.server_ms;
  // (Verdicts of another epoch would be compared with sequences of this one.)
  if (!IsKnown(answer->value.epoch)) {
    RETURN_IF_ERROR(StartReconciling(fiber, life));
    return true;
  }
  TakeVerdicts(answer->value.epoch, answer->value.verdicts);
  status_.pushed += answer->value.verdicts.size();
  reported_ = request.checkpoint;
  reported_at_ = fiber.now();
  // Planted bug M215: what was pushed counts as pulled, with all that others did before.
  if (mutant::Enabled(mutant::kM215PushMovesCheckpoint) && !answer->value.verdicts.empty()) {
    SyncInput input;
    input.progress = SyncProgress{answer->value.epoch, answer->value.verdicts.back().sequence,
                                  state().reconciling, state().clock_offset_ms};
    if (input.progress->checkpoint > state().checkpoint)
      RETURN_IF_ERROR(Apply(fiber, std::move(input)));
  }
  if (MayFollowPush(store_, answer->value.server_ms))
    RETURN_IF_ERROR(FollowClock(fiber, answer->value.server_ms));
  RETURN_IF_ERROR(Settle(fiber, life));
  if (answer->value.verdicts.empty())
    return HubFailure(absl::StatusCode::kUnavailable, "the hub has processed nothing of a push");
  RETURN_IF_ERROR(CheckPurgesDone(request, answer->value));
  return true;
}

PushRequest Syncer::EmptyPush(uint64_t node) const {
  PushRequest request;
  request.tenant = options_.scope.tenant;
  request.space = options_.scope.space;
  request.node = node;
  return request;
}

absl::Status Syncer::OnPushRefused(Fiber& fiber, uint64_t life, const WireError& refusal) {
  // The hub's time went back, as it can in a restore.
  if (refusal.code == "E_CLOCK_SKEW") return MendClock(fiber, refusal.server_ms);
  // The hub was restored from a backup, and knows the first of what is queued. (Under other numbers
  // it would not know them again, once it has forgotten these versions.)
  if (refusal.code == "E_GAP" && refusal.expected_number >= first_)
    return Skip(fiber, life, refusal.expected_number);
  // It knows less of this node than the node does, or something else: the hub was restored from a
  // backup, or the store was, or there are two of it.
  if (refusal.code == "E_GAP" || refusal.code == "E_NODE_REGRESSED") return Rejoin(fiber, life);
  if (refusal.code == "E_EPOCH") return StartReconciling(fiber, life);
  if (IsOverLimit(refusal.code)) {
    ASSIGN_OR_RETURN(const bool is_reordered, AdvancePurges(fiber, life));
    if (is_reordered) return absl::OkStatus();
  }
  return FailPush(refusal);
}

// A delayed push may still use the old numbers. The hub then takes the store for a copy of itself,
// and it rejoins.
absl::StatusOr<bool> Syncer::AdvancePurges(Fiber& fiber, uint64_t life) {
  const ReadStateRef read = store_.state();
  const auto has_waiting = [&](uint64_t from) -> absl::StatusOr<bool> {
    ASSIGN_OR_RETURN(const auto numbers, FindWaitingPurges(fiber, *read->view, from));
    return !numbers.empty();
  };
  const uint64_t refused = FirstWithoutVerdict(first_);
  // A live sync is refused again and again, so it looks only at what was queued since.
  bool may_wait = true;
  if (searched_for_purges_.first == refused) {
    ASSIGN_OR_RETURN(may_wait, HasQueuedPurge(fiber, *read->view, searched_for_purges_.second));
  }
  if (may_wait) {
    ASSIGN_OR_RETURN(may_wait, has_waiting(refused));
  }
  if (!may_wait) {
    if (!IsPast(life)) searched_for_purges_ = {refused, read->state.sync.next_number};
    return false;
  }
  // After a lost answer, only the hub knows which numbers are used up.
  ++status_.requests;
  const auto answer = PushAfterRefusal(fiber, push_client_, EmptyPush(read->state.node), options_);
  if (!answer.ok()) ++status_.failures;
  RETURN_IF_ERROR(answer.status());
  if (!answer->refusal.code.empty()) return FailPush(answer->refusal);
  const Held held(fiber, applying_);
  if (IsPast(life)) return true;
  const uint64_t from = FirstWithoutVerdict(answer->value.last_number + 1);
  ASSIGN_OR_RETURN(const bool waits, from == refused ? true : has_waiting(from));
  if (!waits) return false;
  Operation operation;
  operation.kind = Operation::Kind::kSyncApply;
  operation.update = Document{{kPurgesFirstField, Value(static_cast<int64_t>(from))}};
  const absl::Status moved = store_.Write(fiber, std::move(operation)).status();
  EndLife();
  RETURN_IF_ERROR(moved);
  return true;
}

absl::Status Syncer::FailPush(const WireError& refusal) {
  is_push_forbidden_ = refusal.code == "E_FORBIDDEN";
  const runtime::Address by = push_client_.address();
  if (refusal.retryable) push_client_.TryNextNode();
  WireError advised = refusal;
  if (is_push_forbidden_)
    advised.message += "; this store's changes stay queued until its token may push them";
  return Refused(advised, by);
}

absl::Status Syncer::FailPull(const WireError& refusal) {
  // Another node may have applied more.
  const runtime::Address by = pull_client_.address();
  if (refusal.retryable) pull_client_.TryNextNode();
  return Refused(refusal, by);
}

bool Syncer::IsAhead(const Revision& rev) const {
  return !hub_ms_ || rev.ms > RevisionMsLimit(*hub_ms_);
}

// An empty push tells the time of the hub's log, which judges revisions. A pull tells only the
// clock of the node that answers.
absl::Status Syncer::AskHubTime(Fiber& fiber, const Revision& next) {
  PushRequest request = EmptyPush(store_.state()->state.node);
  ++status_.requests;
  const auto answer = push_client_.Push(fiber, request, fiber.now() + options_.timeout);
  if (!answer.ok()) ++status_.failures;
  RETURN_IF_ERROR(answer.status());
  if (!answer->refusal.code.empty()) return FailPush(answer->refusal);
  hub_ms_ = answer->value.server_ms;
  return IsAhead(next) ? MendClock(fiber, *hub_ms_) : absl::OkStatus();
}

// Nobody has seen the changes whose revisions are ahead of time, so they may get others.
absl::Status Syncer::MendClock(Fiber& fiber, int64_t server_ms) {
  hub_ms_ = server_ms;
  const Held held(fiber, applying_);
  // Other stores hold that revision too, so only the hub can give way.
  if (const uint64_t seen_ms = state().seen.ms; seen_ms > RevisionMsLimit(server_ms)) {
    return absl::FailedPreconditionError(absl::StrCat(
        "E_CLOCK_SKEW: this store has synced revisions that are ",
        (static_cast<int64_t>(seen_ms) - server_ms) / 1000,
        " s ahead of the hub; its changes stay queued. If the hub's clock is right, its "
        "administrator must ",
        R"(POST /v1/revision-clock {"at_least_ms": )", seen_ms, "} (docs/operations/clocks.md)"));
  }
  environment_.trace.Emit(runtime::TraceLevel::kWarning, "docs.sync.clock",
                          {{"error", "E_CLOCK_SKEW"}, {"ahead_ms", store_.now_ms() - server_ms}});
  marks::Reach(kMarkClockRepaired);
  const SyncState& sync = state();
  SyncInput input;
  input.progress =
      SyncProgress{sync.epoch, sync.checkpoint, sync.reconciling, server_ms - store_.now_ms()};
  RETURN_IF_ERROR(Apply(fiber, std::move(input)));
  return Write(fiber, Operation::Kind::kSyncRestamp, server_ms);
}

// What both halves ask while that is being written they ask with what the store was before. So it
// is past at the end, and not sooner; nothing is made of their answers without `applying_`.
void Syncer::EndLife() {
  verdicts_.clear();
  next_verdict_page_ = 0;
  fresh_.clear();
  searched_for_purges_ = {};
  ++life_;
}

absl::Status Syncer::Rejoin(Fiber& fiber, uint64_t life) {
  const Held held(fiber, applying_);
  // (Both halves may have found out.)
  if (IsPast(life)) return absl::OkStatus();
  environment_.trace.Emit(runtime::TraceLevel::kWarning, "docs.sync.rejoin",
                          {{"node", store_.state()->state.node}});
  marks::Reach(kMarkRejoined);
  // Planted bug M250: what is asked in the meantime counts for whatever has its numbers then.
  const bool ends_early = mutant::Enabled(mutant::kM250VerdictsOutliveNumbers);
  if (ends_early) EndLife();
  const absl::Status joined = Write(fiber, Operation::Kind::kSyncRejoin);
  if (!ends_early) EndLife();
  return joined;
}

absl::StatusOr<bool> Syncer::AreOwn(Fiber& fiber, uint64_t from,
                                    const std::vector<ChangeVerdict>& verdicts) {
  const ReadStateRef read = store_.state();
  // The hub forgets verdicts once this node has confirmed them. If one of them is queued here, the
  // store is an older copy of itself.
  if (!verdicts.empty() && verdicts[0].number > from) {
    ASSIGN_OR_RETURN(const auto forgotten, ReadQueuedChange(fiber, *read, from));
    if (forgotten) return false;
  }
  for (const ChangeVerdict& verdict : verdicts) {
    if (verdict.rev.none()) continue;
    if (verdict.number >= read->state.sync.next_number) return false;
    ASSIGN_OR_RETURN(const auto queued, ReadQueuedChange(fiber, *read, verdict.number));
    if (queued && queued->rev != verdict.rev) return false;
  }
  return true;
}

void Syncer::TakeVerdicts(uint64_t epoch, const std::vector<ChangeVerdict>& verdicts) {
  heard_epoch_ = epoch;
  for (const ChangeVerdict& verdict : verdicts)
    verdicts_[verdict.number] = fresh_[verdict.number] = RejectUnfinishedPurge(verdict);
}

uint64_t Syncer::FirstWithoutVerdict(uint64_t first) const {
  return verdicts_.empty() ? first : std::max(first, verdicts_.rbegin()->first + 1);
}

// What has left the queue leaves traces in the store for a while, and looking from the beginning
// would walk over all of them again and again.
absl::StatusOr<uint64_t> Syncer::FirstNumber(Fiber& fiber, const ReadState& read) {
  if (read.state.sync.queued == 0) return read.state.sync.next_number;
  ASSIGN_OR_RETURN(const uint64_t first,
                   FirstQueued(fiber, read, read.state.node == numbered_ ? first_ : 1));
  // (A node that is not this one any more numbered differently.)
  if (read.state.node == store_.state()->state.node) {
    numbered_ = read.state.node;
    first_ = first;
  }
  return first;
}

// A page that came before has settled what it covers: so only new verdicts are looked at, and those
// of which nothing could be written (a disk may be full for a while).
absl::Status Syncer::Settle(Fiber& fiber, uint64_t life) {
  // Planted bug M101 has to look at all of them.
  if (mutant::Enabled(mutant::kM101DroppedAtPageCheckpoint)) fresh_ = verdicts_;
  if (fresh_.empty()) return absl::OkStatus();
  const Held held(fiber, applying_);
  if (IsPast(life) && !mutant::Enabled(mutant::kM201VerdictsOfBefore)) return absl::OkStatus();
  const ReadStateRef read = store_.state();
  const std::map<uint64_t, ChangeVerdict> fresh = fresh_;  // more may come meanwhile
  SyncInput input;
  std::map<std::pair<std::string, std::string>, PulledDocument> dropped;
  std::vector<uint64_t> settled;
  // No page has told of it yet.
  const auto is_early = [&](const ChangeVerdict& verdict) {
    return !read->state.sync.reconciling && verdict.sequence > read->state.sync.checkpoint;
  };
  for (const auto& [number, verdict] : fresh) {
    const SyncState& sync = read->state.sync;
    const bool at_once = mutant::Enabled(mutant::kM100DroppedWhenProcessed);
    if (is_early(verdict) && !at_once) continue;
    ASSIGN_OR_RETURN(const auto queued, ReadQueuedChange(fiber, *read, verdict.number));
    marks::Sometimes(verdict.code == "E_DELETED" || verdict.code == "E_FORGOTTEN",
                     kMarkChangeTooLate);
    const bool is_queued = queued.has_value();
    const bool is_dead_letter = is_queued && IsDeadLetter(*read, *queued, verdict);
    if (is_dead_letter) input.rejections.push_back({verdict.number, verdict.code, verdict.detail});
    if (!is_queued || is_dead_letter) {
      settled.push_back(verdict.number);
      continue;
    }
    const Mutation& mutation = *queued;
    const std::string& name = read->catalog->Find(mutation.collection)->name;
    ASSIGN_OR_RETURN(auto document, ReadQueuedDocument(fiber, *read, name, mutation.id));
    // (A rejection has the sequence 0.)
    const bool covered = document.base && document.base->sequence >= verdict.sequence;
    // Planted bugs M100 and M101: the two rules that look right and are not.
    const bool drops = covered || mutant::Enabled(mutant::kM100DroppedWhenProcessed) ||
                       (mutant::Enabled(mutant::kM101DroppedAtPageCheckpoint) &&
                        verdict.sequence <= sync.checkpoint);
    if (!drops || !document.base) continue;
    PulledDocument& same = dropped[{name, KeyOf(mutation.id)}];
    same.collection = name;
    same.id = mutation.id;
    same.heads = *std::move(document.base);
    same.dropped.push_back(verdict.number);
    settled.push_back(verdict.number);
  }
  for (auto& [key, document] : dropped) input.documents.push_back(std::move(document));
  const size_t rejected = input.rejections.size();
  // Planted bugs M100 and M101 test the simulation's oracle, so they must get past this check.
  if (base::AreCostlyChecksOn() && !mutant::Enabled(mutant::kM100DroppedWhenProcessed) &&
      !mutant::Enabled(mutant::kM101DroppedAtPageCheckpoint)) {
    for (const PulledDocument& document : input.documents) {
      CHECK(std::ranges::all_of(document.dropped, [&](uint64_t number) {
        return fresh.at(number).sequence <= document.heads.sequence;
      })) << "a queued change is dropped before a pulled state includes it";
    }
  }
  // A rejection can precede the first page. With a seen revision and no lineage, the store would
  // take the hub for restored (see Lineage), and upload documents that the hub has purged.
  if (const SyncState& sync = read->state.sync; rejected > 0 && Lineage() == HubLineage()) {
    input.progress =
        SyncProgress{sync.epoch, sync.checkpoint, sync.reconciling, sync.clock_offset_ms};
    input.progress->lineage = HubLineage{.epoch = heard_epoch_};
  }
  if (!input.documents.empty() || rejected > 0) RETURN_IF_ERROR(Apply(fiber, std::move(input)));
  status_.rejected += rejected;
  for (const uint64_t number : settled) verdicts_.erase(number);
  for (const auto& [number, verdict] : fresh) {
    // No page drops an unfinished purge, so it is looked at again after the next one.
    if (verdict.verdict != Verdict::kRejected || !is_early(verdict)) fresh_.erase(number);
  }
  return absl::OkStatus();
}

absl::Status Syncer::StartReconciling(Fiber& fiber, uint64_t life, HubHistory history) {
  const Held held(fiber, applying_);
  if (IsPast(life)) return absl::OkStatus();
  environment_.trace.Emit(runtime::TraceLevel::kWarning, "docs.sync.reconcile",
                          {{"epoch", state().epoch}, {"checkpoint", state().checkpoint}});
  marks::Sometimes(history == HubHistory::kBroken, kMarkHistoryBroken);
  ++status_.reconciled;
  status_.is_caught_up = false;
  SyncInput input;
  HubLineage lineage = Lineage();
  if (lineage.epoch == 0) lineage.epoch = heard_epoch_;
  if (history == HubHistory::kBroken) lineage = {.is_broken = true};
  input.progress = SyncProgress{0, 0, true, state().clock_offset_ms, true, lineage};
  const absl::Status begun = Apply(fiber, std::move(input));
  EndLife();
  reconciled_ = Reconciled();
  heard_epoch_ = floor_ = 0;
  return begun;
}

absl::StatusOr<HubAnswer<PullAnswer>> Syncer::FetchPage(Fiber& fiber, PullRequest request) {
  const auto pull = [&] {
    ++status_.requests;
    const MonoTime deadline = fiber.now() + options_.timeout + Milliseconds(request.wait_ms);
    return pull_client_.Pull(fiber, request, deadline);
  };
  request.omits_own = true;
  ASSIGN_OR_RETURN(auto answer, pull());
  const ReadStateRef read = store_.state();
  ASSIGN_OR_RETURN(const bool is_complete, FillInOmitted(fiber, *read, answer.value));
  if (is_complete) return answer;
  // The store is an older copy of itself, or a filter has removed the document from it.
  request.omits_own = false;
  ASSIGN_OR_RETURN(answer, pull());
  for (const PulledChange& change : answer.value.changes) {
    if (!change.omitted_hash.empty())
      return HubFailure(absl::StatusCode::kUnavailable, "the hub has omitted a requested document");
  }
  return answer;
}

absl::StatusOr<bool> Syncer::PullPage(Fiber& fiber, PullWait wait) {
  // What was pushed before anything was pulled may be gone again: only a comparison tells.
  if (state().epoch == 0 && !state().reconciling && state().queued > 0)
    RETURN_IF_ERROR(StartReconciling(fiber, life_, HubHistory::kUnchanged));
  while (Lineage().is_broken && !reconciled_.refill) RETURN_IF_ERROR(PrepareRefill(fiber));
  const ReadStateRef read = store_.state();
  const SyncState& sync = read->state.sync;
  const uint64_t life = life_;
  PullRequest request;
  request.tenant = options_.scope.tenant;
  request.space = options_.scope.space;
  request.collections = options_.scope.collections;
  request.filter = options_.scope.filter;
  request.filter_id = options_.scope.filter_id;
  request.node = read->state.node;
  request.epoch = sync.reconciling ? reconciled_.epoch : sync.epoch;
  request.since = sync.reconciling ? reconciled_.since : sync.checkpoint;
  request.count_max = options_.pull_count;
  request.floor = floor_;
  request.lineage = sync.lineage.mark;
  request.acknowledged = LastVerdict();
  request.wants_versions = reconciled_.refill.has_value();
  request.wants_filtered_purges = true;
  // (That something is absent is only known if no page is older than the one before.)
  request.is_linear = wait == PullWait::kLinear || sync.reconciling;
  if (wait == PullWait::kForNews && !sync.reconciling)
    request.wait_ms = options_.live_wait / Milliseconds(1);
  ASSIGN_OR_RETURN(const uint64_t first, FirstNumber(fiber, *read));
  request.own_from = std::max(FirstWithoutVerdict(first), next_verdict_page_);
  if (base::AreCostlyChecksOn()) CheckPullRoundTrip(request);
  const auto answer = FetchPage(fiber, request);
  if (!answer.ok()) {
    ++status_.failures;
    status_.is_caught_up = false;
    return answer.status();
  }
  marks::Sometimes(IsPast(life), kMarkStaleAnswer);
  if (IsPast(life) && !mutant::Enabled(mutant::kM202PageOfBefore)) return true;
  const WireError& refusal = answer->refusal;
  marks::Sometimes(refusal.code == "E_CHECKPOINT_TOO_OLD", kMarkCheckpointTooOld);
  if (refusal.code == "E_EPOCH" || refusal.code == "E_CHECKPOINT_TOO_OLD") {
    RETURN_IF_ERROR(StartReconciling(
        fiber, life, refusal.code == "E_EPOCH" ? HubHistory::kBroken : HubHistory::kUnchanged));
    return true;
  }
  if (!refusal.code.empty()) return FailPull(refusal);
  if (!IsKnown(answer->value.epoch)) {
    RETURN_IF_ERROR(StartReconciling(fiber, life));
    return true;
  }
  if (MayLackPurges(sync, answer->value)) {
    RETURN_IF_ERROR(StartReconciling(fiber, life, HubHistory::kUnchanged));
    return true;
  }
  ASSIGN_OR_RETURN(const bool are_own, AreOwn(fiber, request.own_from, answer->value.own));
  if (IsPast(life) && !mutant::Enabled(mutant::kM202PageOfBefore)) return true;
  if (!are_own) {
    RETURN_IF_ERROR(Rejoin(fiber, life));
    return true;
  }
  if (request.since == 0) floor_ = answer->value.floor;
  TakeVerdicts(answer->value.epoch, answer->value.own);
  if (sync.reconciling && answer->value.own.size() >= kPullVerdicts())
    next_verdict_page_ = answer->value.own.back().number + 1;
  ASSIGN_OR_RETURN(const bool is_applied, ApplyPage(fiber, life, answer->value));
  if (!is_applied) return true;
  RETURN_IF_ERROR(Settle(fiber, life));
  status_.pulled += answer->value.changes.size();
  bool more = answer->value.more || state().reconciling;
  if (!more) {
    // A pull's time leaves out provisional jumps, so it is this device's clock that is behind.
    if (LeadOfHub(store_, answer->value.server_ms) > kClockErrorMsMax)
      RETURN_IF_ERROR(FollowClock(fiber, answer->value.server_ms));
    ASSIGN_OR_RETURN(more, EndDocuments(fiber, answer->value.server_ms));
  }
  status_.is_caught_up = !more;
  if (!more) status_.caught_up_at = fiber.now();
  for (const PulledChange& change : answer->value.changes)
    status_.conflicts += change.heads.all.size() > 1 ? 1 : 0;
  return more;
}

absl::StatusOr<bool> Syncer::ApplyPage(Fiber& fiber, uint64_t life, const PullAnswer& answer) {
  const Held held(fiber, applying_);
  // Planted bug M202: a page of before is taken for the first, or the last, of what is pulled now.
  if (IsPast(life) && !mutant::Enabled(mutant::kM202PageOfBefore)) return false;
  const ReadStateRef read = store_.state();
  const SyncState& sync = read->state.sync;
  // (What was queued meanwhile may be pushed, deleted and purged before this page was made.)
  if (sync.epoch == 0 && !sync.reconciling && sync.queued > 0) return false;
  const bool refills = reconciled_.refill.has_value();
  if (refills) reconciled_.refill->hub_ms = answer.server_ms;
  if (base::AreCostlyChecksOn()) {
    CHECK(std::ranges::all_of(answer.changes, [](const PulledChange& change) {
      return change.omitted_hash.empty();
    })) << "a page would be applied without a document that the hub has omitted";
  }
  ASSIGN_OR_RETURN(SyncInput input, InputOf(fiber, *read, answer));
  // (With all verdicts, too: what has none by then comes later.)
  const bool goes_on = sync.reconciling && (answer.more || answer.own.size() >= kPullVerdicts());
  SyncProgress progress{answer.epoch, answer.checkpoint, false, sync.clock_offset_ms};
  if (sync.reconciling) {
    progress.reconciling = goes_on || refills;
    if (progress.reconciling) progress.epoch = progress.checkpoint = 0;
    if (!progress.reconciling) RETURN_IF_ERROR(FindAbsent(fiber, *read, answer.checkpoint, input));
  }
  // During an upgrade of the hub, only some of its nodes send a mark.
  progress.lineage = {answer.epoch, answer.lineage.empty() ? sync.lineage.mark : answer.lineage,
                      refills};
  progress.has_all_purges = !progress.reconciling && answer.has_filtered_purges.has_value();
  // Other namespaces move the mark too, which alone is not worth a write.
  const bool needs_mark = sync.reconciling || sync.lineage.mark.empty();
  const bool moves = progress.epoch != sync.epoch || progress.checkpoint != sync.checkpoint ||
                     progress.reconciling != sync.reconciling ||
                     (progress.has_all_purges && !sync.has_all_purges) ||
                     (needs_mark && progress.lineage != sync.lineage);
  if (moves) input.progress = progress;
  // Planted bug M103: the checkpoint first, then what it covers.
  if (mutant::Enabled(mutant::kM103CheckpointBeforeData) && input.progress) {
    SyncInput early;
    early.progress = std::exchange(input.progress, std::nullopt);
    RETURN_IF_ERROR(Apply(fiber, std::move(early)));
  }
  if (moves || !input.documents.empty()) RETURN_IF_ERROR(ApplyPulled(fiber, std::move(input)));
  if (refills && !goes_on) RETURN_IF_ERROR(FinishRefill(fiber, answer));
  Advance(answer, goes_on);
  return true;
}

absl::StatusOr<SyncInput> Syncer::InputOf(Fiber& fiber, const ReadState& read,
                                          const PullAnswer& answer) {
  const SyncState& sync = read.state.sync;
  SyncInput input;
  QueuedNumbers queued(read);
  for (const PulledChange& change : answer.changes) {
    if (sync.reconciling) reconciled_.met.insert({change.collection, KeyOf(change.id)});
    // Planted bug M216: what others have deleted stays.
    const Head* const winner = change.heads.winner();
    if (mutant::Enabled(mutant::kM216DeletionsNotPulled) && winner != nullptr && winner->deleted)
      continue;
    PulledDocument document = DocumentOf(change);
    ASSIGN_OR_RETURN(const bool is_withheld, HasNewWithheldPurge(fiber, read, change));
    if (is_withheld) document.withheld_purge = {change.withheld_purge, answer.token_filters};
    std::vector<uint64_t> numbers;
    if (sync.queued > 0 && !verdicts_.empty()) {
      ASSIGN_OR_RETURN(numbers, queued.Of(fiber, change.collection, change.id));
    }
    for (const uint64_t number : numbers) {
      const auto verdict = verdicts_.find(number);
      if (verdict == verdicts_.end() || verdict->second.verdict == Verdict::kRejected) continue;
      if (verdict->second.sequence <= change.heads.sequence) document.dropped.push_back(number);
    }
    if (reconciled_.refill) {
      ASSIGN_OR_RETURN(const bool is_decided, Refill(fiber, read, change.known, document));
      if (!is_decided) continue;
    }
    input.documents.push_back(std::move(document));
  }
  return input;
}

absl::Status Syncer::ApplyPulled(Fiber& fiber, SyncInput input) {
  std::vector<uint64_t> dropped;
  for (const PulledDocument& document : input.documents)
    dropped.insert(dropped.end(), document.dropped.begin(), document.dropped.end());
  RETURN_IF_ERROR(Apply(fiber, std::move(input)));
  for (const uint64_t number : dropped) verdicts_.erase(number);
  return absl::OkStatus();
}

// What is behind the page comes next. (Not before the page is written: it would never come again.)
void Syncer::Advance(const PullAnswer& answer, bool is_reconciling) {
  if (!is_reconciling) {
    reconciled_ = Reconciled();
    return;
  }
  reconciled_.epoch = answer.epoch;
  reconciled_.since = answer.checkpoint;
}

}  // namespace lockstep::docs
