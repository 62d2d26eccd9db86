#include "framework/replica/proposals.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/limits.h"
#include "framework/base/random.h"
#include "framework/members/envelope.h"
#include "framework/replica/marks.h"
#include "framework/replica/mutants.h"
#include "framework/replica/proposal_tracker.h"

namespace lockstep::replica {
namespace {

// A request that is not answered waits no longer than so many times the first patience.
constexpr uint32_t kDoublingsMax = 3;
// How often it is decided anew how many are let in, and by how many more at least.
constexpr Duration kAdaptPause = Milliseconds(250);
constexpr size_t kShareStep = 8;
// So much that the largest request finds room beside small ones.
constexpr size_t kByteShareMin = 16;
static_assert(limits::kSentProposalBytesMax / Proposals::kShareWhole * kByteShareMin >
              limits::kRequestBytesMax);

// Nothing: the request was answered, or its deadline has come.
std::optional<std::string> AwaitPrediction(Fiber& fiber, fiber::Event& answered,
                                           const Envelope& request,
                                           const Proposals::Predictor& predict, MonoTime deadline) {
  // The first pause also limits how fast urgent entries pile up behind a long Apply.
  constexpr Duration kPauseMin = Milliseconds(5);
  const MonoTime began = fiber.now();
  for (;;) {
    const MonoTime next = fiber.now() + std::max(kPauseMin, (fiber.now() - began) / 4);
    if (next >= deadline || answered.Wait(fiber, next)) return std::nullopt;
    if (auto predicted = predict(request)) return predicted;
  }
}

}  // namespace

absl::StatusOr<std::string> Proposals::Propose(Fiber& fiber, std::string command, MonoTime deadline,
                                               machine::Purpose purpose, EnvelopeKind kind,
                                               const Predictor& predict) {
  ProposalTracker::Ticket ticket(tracker_, fiber);
  // Planted bug M228: upkeep waits its turn, which never comes.
  const bool is_upkeep =
      purpose != machine::Purpose::kRequest && !mutant::Enabled(mutant::kM228UpkeepRefused);
  if (pending_.empty() && fiber.now() - idle_since_ > limits_.wait_max / 2) {
    // What was known of answers is no longer so.
    share_ = std::max(share_, kShareFirst);
    last_wait_ = Duration(0);
  }
  Adapt(fiber.now(), false);
  // The other half is left for the request itself.
  const MonoTime patient_until = fiber.now() + (deadline - fiber.now()) / 2;
  if (!is_upkeep) AwaitTurn(fiber, command.size(), patient_until);
  const absl::Status refusal =
      is_upkeep ? RefusalOfUpkeep() : RefusalOf(fiber.now(), command.size(), deadline);
  // Planted bug M212: whoever is refused is sent all the same.
  if (!refusal.ok() && !mutant::Enabled(mutant::kM212RefusedAndSent)) return refusal;
  const RequestNumber number = next_;
  ++next_;
  ticket.Track(session_, number);
  auto owned = std::make_unique<Pending>();
  Pending& pending = *owned;
  pending.since = fiber.now();
  pending.patient_until = patient_until;
  pending.is_upkeep = is_upkeep;
  Envelope envelope{kind, session_, number, {}, {}, command};
  pending_[number] = std::move(owned);
  envelope.acked_below = acked_below();
  pending.payload = std::make_shared<const std::string>(EncodeEnvelope(envelope));
  std::string().swap(command);
  if (is_upkeep) {
    ++upkeep_count_;
  } else {
    request_bytes_ += pending.payload->size();
    if (watched_ == RequestNumber(0)) watched_ = number;
  }
  // Also when this fiber is unwound: nobody waits then, and the floor may move past it.
  struct Waiting {
    Proposals& all;
    RequestNumber number;
    Fiber& fiber;
    ~Waiting() { all.Forget(number, fiber.now()); }
  } waiting{*this, number, fiber};
  Queue(number, pending);
  work_.WakeOne();
  if (predict) {
    envelope.command = std::string_view(*pending.payload).substr(kEnvelopeHeaderBytes);
    auto predicted = AwaitPrediction(fiber, pending.done, envelope, predict, deadline);
    if (predicted) return *std::move(predicted);
  }
  const bool is_answered = pending.done.Wait(fiber, deadline);
  if (!refusal.ok()) return refusal;
  // (A refusal says nothing of how long answers take.)
  const bool is_refused = is_answered && absl::IsResourceExhausted(pending.result.status());
  if (number == watched_ && !is_refused) Adapt(fiber.now(), true);
  if (!is_answered) {
    return absl::DeadlineExceededError("the outcome is not known yet");
  }
  return std::move(pending.result);
}

void Proposals::AwaitTurn(Fiber& fiber, size_t bytes, MonoTime until) {
  // Not more than may be pending wait here, however small.
  const size_t counted = std::max(bytes, limits_.waiting_bytes_max / limits_.count_max);
  if (waiting_bytes_ + counted > limits_.waiting_bytes_max) return;
  struct Waiting {
    size_t& all;
    size_t bytes;
    ~Waiting() { all -= bytes; }
  } const waiting{waiting_bytes_, counted};
  waiting_bytes_ += counted;
  const auto must_wait = [&] {
    // One stall, such as an election, cuts the share. The queue behind it is no overload.
    const bool is_cut = share_ < kShareFirst && IsFull(bytes);
    if (is_cut && WaitNow(fiber.now()) < limits_.wait_max / 4 && !log_is_full_()) return true;
    return (log_is_full_() || is_cut || (request_count() > 0 && IsTooMuch(bytes))) &&
           !IsSlow(fiber.now());
  };
  while (must_wait()) {
    if (fiber.now() >= until) return;
    // (Nobody tells that the log has been full for too long.)
    turns_.Wait(fiber, std::min(until, fiber.now() + limits_.wait_max / 4));
  }
}

bool Proposals::IsSlow(MonoTime now) {
  if (!log_is_full_()) {
    full_since_.reset();
  } else if (!full_since_) {
    full_since_ = now;
  }
  // One flush of a full log takes a second on a slow machine, and a burst has to outlast it.
  return (full_since_ && now - *full_since_ >= limits_.wait_max) ||
         (share_ < kShareFirst && now - slow_since_ >= limits_.wait_max);
}

void Proposals::OnLogCut() {
  if (!log_is_full_()) full_since_.reset();
  turns_.WakeAll();
}

absl::Status Proposals::RefusalOf(MonoTime now, size_t bytes, MonoTime deadline) const {
  const bool is_full = IsFull(bytes);
  const bool is_late = IsTooLate(now, deadline);
  marks::Sometimes(is_full, kMarkTooManyPending);
  marks::Sometimes(is_late, kMarkWouldBeLate);
  if (log_is_full_()) return absl::ResourceExhaustedError("this node has too much to apply");
  if (mutant::Enabled(mutant::kM182PendingUncounted)) return absl::OkStatus();
  if (is_full) return absl::ResourceExhaustedError("too many requests are pending");
  if (is_late) return absl::ResourceExhaustedError("it would not be answered in time");
  return absl::OkStatus();
}

absl::Status Proposals::RefusalOfUpkeep() const {
  const bool is_full = upkeep_count_ >= limits::kPendingUpkeepMax ||
                       next_ - acked_below() >= ClientSessions::kWindowMax;
  if (is_full) return absl::ResourceExhaustedError("too much upkeep is pending");
  marks::Sometimes(IsFull(0), kMarkUpkeepLetIn);
  return absl::OkStatus();
}

// A single large request is let through when nothing else is pending.
bool Proposals::IsFull(size_t bytes) const {
  // Pending upkeep holds the session's window back too.
  if (next_ - acked_below() >= ClientSessions::kWindowMax - limits::kPendingUpkeepMax) return true;
  if (request_count() == 0) return false;
  return request_count() * kShareWhole >= limits_.count_max * share_ || IsTooMuch(bytes);
}

bool Proposals::IsTooMuch(size_t bytes) const {
  // Planted bug M224: only how many wait counts.
  if (mutant::Enabled(mutant::kM224PendingBytesUncounted)) return false;
  const size_t bytes_max =
      std::max(limits_.bytes_max / kShareWhole * std::max(share_, kByteShareMin),
               std::min(limits_.bytes_max, limits_.largest_bytes));
  return request_bytes_ + bytes > bytes_max;
}

Duration Proposals::WaitNow(MonoTime now) const {
  const auto it = pending_.find(watched_);
  return it == pending_.end() ? last_wait_ : std::max(last_wait_, now - it->second->since);
}

// Only where answers take long anyway: without a leader, say, a request waits for a moment.
bool Proposals::IsTooLate(MonoTime now, MonoTime deadline) const {
  const bool has_many = request_count() * kShareWhole > limits_.count_max;
  const bool has_much = request_bytes_ > limits_.bytes_max / kShareWhole;
  const bool is_late = share_ < kShareWhole && deadline - now < WaitNow(now);
  marks::Sometimes(is_late && has_much && !has_many, kMarkLargeWouldBeLate);
  return is_late && (has_many || has_much);
}

// What is pending now takes as long as the watched request waits. Of it so much is let in as takes
// half of wait_max.
void Proposals::Adapt(MonoTime now, bool is_answered) {
  if (!is_answered && now - adapted_ < kAdaptPause) return;
  const auto it = pending_.find(watched_);
  if (it == pending_.end()) return;
  const Duration waited = now - it->second->since;
  if (is_answered) last_wait_ = waited;
  if (now - adapted_ < kAdaptPause) return;
  const Duration wanted = limits_.wait_max / 2;
  if (waited > wanted) {
    const size_t used = std::max(request_count() * kShareWhole / limits_.count_max,
                                 request_bytes_ / (limits_.bytes_max / kShareWhole + 1));
    const auto fitting = static_cast<size_t>(static_cast<int64_t>(used) * (wanted.count() >> 10) /
                                             (waited.count() >> 10));
    if (share_ >= kShareFirst) slow_since_ = now;
    share_ = std::clamp(fitting, kShareMin, share_);
    turns_.WakeAll();
  } else if (is_answered && waited < wanted / 2) {
    share_ = std::min(kShareWhole, share_ + std::max(kShareStep, share_ / 4));
  } else {
    return;
  }
  adapted_ = now;
}

// What is not answered yet of upkeep goes before all requests.
void Proposals::Queue(RequestNumber number, const Pending& pending) {
  if (pending.is_upkeep) {
    unsent_.push_front(number);
  } else {
    unsent_.push_back(number);
  }
}

void Proposals::Forget(RequestNumber number, MonoTime now) {
  if (number == watched_) watched_ = RequestNumber(0);
  const auto it = pending_.find(number);
  if (it->second->is_upkeep) {
    --upkeep_count_;
  } else {
    request_bytes_ -= it->second->payload->size();
  }
  pending_.erase(it);
  idle_since_ = now;
  turns_.WakeAll();
}

RequestNumber Proposals::acked_below() const {
  const RequestNumber oldest = pending_.empty() ? next_ : pending_.begin()->first;
  return oldest - (oldest.value() - 1) % limits_.acknowledged_at_once;
}

Unsent Proposals::TakeUnsent(MonoTime now, size_t bytes_max) {
  Unsent taken;
  std::vector<wire::ForwardItem>& items = taken.items;
  if (!registered_ && !unsent_.empty()) {
    const Envelope envelope{EnvelopeKind::kRegister, session_, {}, {}, owner_, registration_};
    items.push_back(
        {RequestNumber(0), std::make_shared<const std::string>(EncodeEnvelope(envelope))});
  }
  size_t bytes = 0;
  while (!unsent_.empty() && bytes < bytes_max) {
    const RequestNumber number = unsent_.front();
    const auto it = pending_.find(number);
    const bool is_wanted = it != pending_.end() && !it->second->done.is_set();
    if (is_wanted && bytes == 0) taken.is_upkeep = it->second->is_upkeep;
    if (is_wanted && it->second->is_upkeep != taken.is_upkeep) break;
    unsent_.pop_front();
    if (!is_wanted) continue;
    it->second->sent_at = now;
    ++it->second->times_sent;
    ++it->second->copies_out;
    bytes += it->second->payload->size();
    items.push_back({number, it->second->payload});
  }
  return taken;
}

void Proposals::ResendAll() {
  unsent_.clear();
  for (const auto& [number, pending] : pending_) {
    if (!pending->done.is_set()) Queue(number, *pending);
  }
  marks::Sometimes(!unsent_.empty(), kMarkSentAgain);
  if (!unsent_.empty()) work_.WakeOne();
}

void Proposals::ResendOverdue(MonoTime now, Duration patience) {
  for (const auto& [number, pending] : pending_) {
    if (pending->sent_at == kNoDeadline || pending->done.is_set()) continue;
    CHECK_GT(pending->times_sent, 0u);
    // The backoff may end after the deadline, which would turn a refusal into an unknown outcome.
    const bool is_refused =
        pending->copies_out == 0 && absl::IsResourceExhausted(pending->result.status());
    if (is_refused && now >= pending->patient_until) {
      pending->done.Set();
      continue;
    }
    const uint32_t doublings = std::min(pending->times_sent - 1, kDoublingsMax);
    if (now - pending->sent_at < patience * (int64_t{1} << doublings)) continue;
    pending->sent_at = kNoDeadline;
    Queue(number, *pending);
  }
  if (!unsent_.empty()) work_.WakeOne();
}

void Proposals::OnRefused(const std::vector<RequestNumber>& numbers, bool is_overloaded,
                          MonoTime now) {
  for (const RequestNumber number : numbers) {
    const auto it = pending_.find(number);
    if (it == pending_.end() || it->second->done.is_set()) continue;
    if (it->second->copies_out > 0) --it->second->copies_out;
    // (Upkeep is sent again, until somebody takes it.)
    if (!is_overloaded || it->second->is_upkeep) continue;
    const bool is_known = it->second->copies_out == 0;
    marks::Sometimes(is_known, kMarkRefusedByLeader);
    const bool may_ask_again = now < it->second->patient_until && !IsSlow(now);
    if (!is_known) continue;
    it->second->result = absl::ResourceExhaustedError("the leader has too much to do");
    if (!may_ask_again) it->second->done.Set();
  }
}

void Proposals::OnApplied(std::vector<AppliedRequest>& requests) {
  for (AppliedRequest& request : requests) {
    if (request.session != session_) continue;
    if (request.number == RequestNumber(0)) {
      registered_ = true;
      continue;
    }
    // The registration comes before the requests, so the session was closed. A leader does not
    // open it again (late_registration.h).
    if (request.admission == Admission::kUnknownSession) return AbortAll();
    const auto it = pending_.find(request.number);
    if (it == pending_.end()) continue;
    Finish(*it->second, request.admission, std::move(request.result));
  }
}

void Proposals::OnSnapshotInstalled(const ClientSessions& sessions) {
  registered_ = sessions.Knows(session_);
  for (const auto& [number, pending] : pending_) {
    const std::string* result = sessions.Find(session_, number);
    marks::Sometimes(result != nullptr, kMarkAnswerInSnapshot);
    if (result != nullptr) Finish(*pending, Admission::kDuplicate, *result);
  }
}

void Proposals::Finish(Pending& pending, Admission admission, std::string result) {
  if (pending.done.is_set()) return;
  if (admission == Admission::kNew || admission == Admission::kDuplicate) {
    pending.result = std::move(result);
  } else {
    // Only a faulty peer's entry can move the session's window away from a pending request.
    pending.result = absl::InternalError(
        "the request was refused by its own session, and its outcome is unknown; restart this "
        "member");
  }
  pending.done.Set();
}

void Proposals::AbortAll() {
  for (const auto& [number, pending] : pending_) {
    if (pending->done.is_set()) continue;
    pending->result = absl::AbortedError("the session was superseded; the outcome is unknown");
    pending->done.Set();
  }
  unsent_.clear();
  session_ = SessionId(base::Mix64(session_.value() + 1));
  registered_ = false;
}

}  // namespace lockstep::replica
