#include "framework/service/call_keys.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"

namespace lockstep::service {
namespace {

bool HasHadShape(const CallRecord& record, uint32_t shape) {
  return record.shape == shape || record.later_shape == shape;
}

}  // namespace

CallKeys::CallKeys(std::string message_key, const std::vector<CallRecord>& earlier)
    : message_key_(std::move(message_key)) {
  for (const CallRecord& record : earlier) calls_.push_back({record, record});
}

std::optional<std::string> CallKeys::KeyOfLookup(std::string_view method, const edge::HttpUrl& url,
                                                 std::string_view body) const {
  if (method != "GET" && method != "OPTIONS") return std::nullopt;
  const uint64_t request = base::Checksum64(body, base::Checksum64(url.target));
  return absl::StrCat(message_key_, "-", absl::Hex(request, absl::kZeroPad16));
}

std::optional<size_t> CallKeys::FindFirst(uint32_t route, Filter matches) const {
  for (size_t i = 0; i < calls_.size(); ++i) {
    if (calls_[i].record.route == route && matches(calls_[i])) return i;
  }
  return std::nullopt;
}

std::optional<size_t> CallKeys::FindNext(uint32_t route, Filter matches) const {
  std::optional<size_t> next;
  for (size_t i = calls_.size(); i-- > 0;) {
    if (calls_[i].record.route != route || !matches(calls_[i])) continue;
    if (calls_[i].state != State::kOfEarlierAttempt) break;
    next = i;
  }
  return next;
}

std::optional<size_t> CallKeys::FindTaken(const CallRecord& wanted) const {
  const auto had_these_bytes = [&](const Call& call) {
    return call.record.request == wanted.request && call.current.request != wanted.request;
  };
  const auto had_this_shape = [&](const Call& call) {
    return call.record.shape == wanted.shape && call.current.shape != wanted.shape;
  };
  const auto had_these_values = [&](const Call& call) {
    return call.record.shape == wanted.shape && IsCloserTo(call.record, wanted, call.current);
  };
  std::optional<size_t> place = FindFirst(wanted.route, had_these_bytes);
  if (!place) place = FindFirst(wanted.route, had_this_shape);
  return place ? place : FindFirst(wanted.route, had_these_values);
}

std::optional<size_t> CallKeys::FindSkipped(const CallRecord& wanted, size_t place) const {
  const std::optional<size_t> first = FindFirst(wanted.route, [&](const Call& call) {
    return call.state == State::kOfEarlierAttempt && !call.record.is_unsent &&
           HasHadShape(call.record, wanted.shape);
  });
  return first && *first < place ? first : std::nullopt;
}

absl::StatusOr<size_t> CallKeys::Begin(std::string_view method, const edge::HttpUrl& url,
                                       std::string_view body) {
  const CallRecord wanted = RecordOfCall(method, url, body);
  // An unsent request has no claim to its place, because it may have been a repeat.
  const auto is_unchanged = [&](const Call& call) {
    return call.current.request == wanted.request && call.state != State::kMade &&
           !call.record.is_unsent;
  };
  std::optional<size_t> place = FindFirst(wanted.route, is_unchanged);
  if (!place) {
    const absl::StatusOr<size_t> placed = PlaceChanged(wanted);
    if (!placed.ok()) {
      RememberUnsent(wanted);
      return placed.status();
    }
    place = *placed;
  }
  Call& call = calls_.at(place.value());
  if (call.record.is_disputed) return DoubtDisputed(*place);
  CHECK(call.state != State::kMade) << "two calls would have one key";
  CHECK(call.state != State::kFailed || call.current.request == wanted.request)
      << "a request would take the key of another that has failed";
  CHECK_EQ(call.record.route, wanted.route) << "a request would take the key of another path";
  if (call.record.is_unsent) {
    call.record = wanted;
    call.is_first_use = true;
    has_changed_ = true;
  } else if (call.state == State::kFailed && !call.record.was_repeated) {
    call.record.was_repeated = true;
    has_changed_ = true;
  }
  call.current = wanted;
  call.state = State::kMade;
  call.has_timed_out = false;
  return *place;
}

void CallKeys::RememberUnsent(const CallRecord& wanted) {
  refused_.emplace(wanted.route, wanted.host);
  if (FindNext(wanted.route, [](const Call&) { return true; })) return;
  Call& call = calls_[Add(wanted)];
  call.record.is_unsent = true;
  call.state = State::kFailed;
}

bool CallKeys::IsOrderLost(const CallRecord& wanted, std::optional<size_t> place) const {
  const auto is_on_route = [&](const auto& refused) { return refused.first == wanted.route; };
  if (std::ranges::none_of(refused_, is_on_route)) return false;
  if (refused_.contains({wanted.route, wanted.host})) return true;
  // No record would tell the next attempt how many places the refused requests have taken.
  if (!place) return calls_.size() >= kRecordsMax;
  const CallRecord& record = calls_[*place].record;
  return record.is_unsent || refused_.contains({wanted.route, record.host});
}

std::optional<size_t> CallKeys::FindRepeatedTwin(const CallRecord& wanted) const {
  return FindFirst(wanted.route, [&](const Call& call) {
    return call.state == State::kMade && !call.is_first_use && call.record.was_repeated &&
           call.record.request == wanted.request;
  });
}

absl::StatusOr<size_t> CallKeys::PlaceChanged(const CallRecord& wanted) {
  // An unsent request may have been a repeat, so calls to other hosts do not count it.
  const std::optional<size_t> alike = FindNext(wanted.route, [&](const Call& call) {
    return HasHadShape(call.record, wanted.shape) &&
           (!call.record.is_unsent || call.record.host == wanted.host);
  });
  const std::optional<size_t> next = FindNext(wanted.route, [](const Call&) { return true; });
  const auto has_timed_out = [&](const Call& call) {
    return call.has_timed_out && call.current.host == wanted.host;
  };
  if (FindFirst(wanted.route, has_timed_out) || IsOrderLost(wanted, alike ? alike : next)) {
    return absl::FailedPreconditionError(
        "the request was not sent, because it may be a changed repeat of one that has timed out or "
        "was refused; if this repeats, give each call to that path an Idempotency-Key in "
        "PostOptions::headers");
  }
  if (const auto taken = FindTaken(wanted)) return ResolveCollision(*taken, wanted);
  // The request is either the next call with another body, or a call that has no place yet.
  if (alike && !calls_[*alike].record.is_unsent && FindRepeatedTwin(wanted))
    return DoubtOrder(*alike);
  RETURN_IF_ERROR(CheckOrder(wanted, alike));
  if (alike) return *alike;
  if (!next) return Add(wanted);
  if (calls_[*next].record.is_unsent) return *next;

  // Where one path serves calls of several kinds, new fields may well mean a new call.
  CallRecord& record = calls_[*next].record;
  const auto is_of_other_kind = [&](const Call& call) {
    return !call.record.is_unsent && !HasHadShape(call.record, record.shape);
  };
  if (FindFirst(wanted.route, is_of_other_kind)) {
    absl::Status doubt = DoubtShape(*next);
    // A request that the receiver drops does no harm, and the next one may show what it was.
    if (!record.was_accepted || record.host != wanted.host) return doubt;
    return *next;
  }
  NoteLaterShape(record, wanted);
  has_changed_ = true;
  return *next;
}

absl::Status CallKeys::CheckOrder(const CallRecord& wanted, std::optional<size_t> place) {
  // The handler may not have skipped that call. With a coarse time, it can have sent it with the
  // bytes that a later call had before, and this request would then be that later call.
  if (const auto skipped = FindSkipped(wanted, place.value_or(calls_.size())))
    return DoubtOrder(*skipped);
  if (!place) return absl::OkStatus();
  const CallRecord& by_order = calls_[*place].record;
  const std::optional<size_t> better = FindFirst(wanted.route, [&](const Call& call) {
    // An unsent request may have been a repeat, so its values say nothing of the next call.
    if (by_order.is_unsent && (call.record.is_unsent || call.record.host != wanted.host))
      return false;
    return call.state == State::kOfEarlierAttempt && HasHadShape(call.record, wanted.shape) &&
           (call.record.request == wanted.request || IsCloserTo(wanted, call.record, by_order));
  });
  return better ? DoubtOrder(*better) : absl::OkStatus();
}

absl::Status CallKeys::ResolveCollision(size_t place, const CallRecord& wanted) {
  has_changed_ = true;
  Call& call = calls_[place];
  const CallRecord added = call.current;
  const bool was_dropped = call.record.was_accepted && call.record.host == added.host;
  // If the time has gone back, the call that seems to be new may be one that is still to come, or
  // one for which a place is kept.
  const bool may_have_place =
      FindSkipped(added, calls_.size()) ||
      FindFirst(wanted.route, [](const Call& one) { return one.record.is_unsent; });
  if (!was_dropped || call.record.request != wanted.request || may_have_place) {
    call.record.is_disputed = true;
    return DoubtDisputed(place);
  }
  // Only once, because a call that changes in each attempt would take the place again and again.
  call.record.was_accepted = false;
  call.record.later_shape = call.record.shape;
  call.current = call.record;
  call.state = State::kFailed;
  Add(added);
  doubt_ = absl::FailedPreconditionError(
      "the request was not sent, because a new call to its path came first and took its key; the "
      "next attempt sends that call with a key of its own");
  return doubt_;
}

size_t CallKeys::Add(const CallRecord& record) {
  has_changed_ |= calls_.size() < kRecordsMax;
  calls_.push_back({.record = record, .current = record, .is_first_use = true});
  return calls_.size() - 1;
}

absl::Status CallKeys::DoubtOrder(size_t place) {
  doubt_ = absl::FailedPreconditionError(absl::StrCat(
      "the request was not sent, because the calls to its path do not come in their earlier order, "
      "and it may be the one that had the key ",
      KeyOf(place),
      ". If this repeats, give each of them an Idempotency-Key in PostOptions::headers"));
  return doubt_;
}

absl::Status CallKeys::DoubtShape(size_t place) {
  doubt_ = absl::FailedPreconditionError(absl::StrCat(
      "a request has other fields than the one that an earlier attempt sent to its path with the "
      "key ",
      KeyOf(place),
      ". Give it an Idempotency-Key in PostOptions::headers: that key if it is the same call, or "
      "else a new one"));
  return doubt_;
}

absl::Status CallKeys::DoubtDisputed(size_t place) {
  doubt_ = absl::FailedPreconditionError(absl::StrCat(
      "the request was not sent, because two different calls to its path have had the key ",
      KeyOf(place),
      ". Ask the receiver which one it has carried out. Then give both an Idempotency-Key in "
      "PostOptions::headers: this key to that call, and a new one to the other"));
  return doubt_;
}

void CallKeys::NoteSuccess(size_t call) {
  Call& made = calls_.at(call);
  CHECK(made.state != State::kOfEarlierAttempt) << "a call succeeds that was not made";
  made.record.was_accepted |= made.is_first_use && made.current.request == made.record.request;
}

void CallKeys::NoteFailure(size_t call, bool has_timed_out) {
  calls_.at(call).state = State::kFailed;
  calls_[call].has_timed_out = has_timed_out;
}

std::string CallKeys::KeyOf(size_t call) const {
  const uint32_t route = calls_.at(call).record.route;
  size_t place = 0;
  for (size_t i = 0; i <= call; ++i) place += calls_[i].record.route == route ? 1 : 0;
  return absl::StrCat(message_key_, "-", absl::Hex(route, absl::kZeroPad8), "-", place);
}

std::vector<CallRecord> CallKeys::Records() const {
  std::vector<CallRecord> records(std::min(calls_.size(), kRecordsMax));
  for (size_t i = 0; i < records.size(); ++i) records[i] = calls_[i].record;
  return records;
}

}  // namespace lockstep::service
