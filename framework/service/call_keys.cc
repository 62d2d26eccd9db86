#include "framework/service/call_keys.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"

namespace lockstep::service {
namespace {

// Without the host, which may change while a message waits.
uint32_t RouteOfCall(std::string_view method, const edge::HttpUrl& url) {
  const std::string route = std::string(method) + " " + url.target.substr(0, url.target.find('?'));
  return static_cast<uint32_t>(base::Checksum64(route));
}

absl::Status AmbiguousCall(const char* why) {
  return absl::FailedPreconditionError(absl::StrCat(
      "the request was not sent, because ", why,
      "; if this repeats, give each call to that path an Idempotency-Key in PostOptions::headers"));
}

}  // namespace

CallKeys::CallKeys(std::string message_key, const std::vector<CallRecord>& earlier)
    : message_key_(std::move(message_key)) {
  for (const CallRecord& record : earlier) calls_.push_back({record});
}

size_t CallKeys::Find(const CallRecord& wanted) const {
  // A changed request is the call that follows those which this attempt has made.
  size_t next = calls_.size();
  for (size_t i = 0; i < calls_.size(); ++i) {
    const Call& call = calls_[i];
    if (call.record.route != wanted.route) continue;
    if (call.record.request == wanted.request && call.state != State::kMade) return i;
    next = call.state == State::kOfEarlierAttempt ? std::min(next, i) : calls_.size();
  }
  return next;
}

std::optional<std::string> CallKeys::KeyOfLookup(std::string_view method, const edge::HttpUrl& url,
                                                 std::string_view body) const {
  if (method != "GET" && method != "OPTIONS") return std::nullopt;
  const uint64_t request = base::Checksum64(body, base::Checksum64(url.target));
  return absl::StrCat(message_key_, "-", absl::Hex(request, absl::kZeroPad16));
}

absl::StatusOr<size_t> CallKeys::Begin(std::string_view method, const edge::HttpUrl& url,
                                       std::string_view body) {
  const CallRecord record{RouteOfCall(method, url),
                          base::Checksum64(body, base::Checksum64(url.address() + url.target))};
  const size_t call = Find(record);
  const bool is_known = call < calls_.size() && calls_[call].record.request == record.request;
  const auto has_lost_its_key = [&](const Call& other) {
    return other.record.route == record.route && other.displaced == record.request;
  };
  if (!is_known && std::ranges::any_of(calls_, has_lost_its_key))
    return AmbiguousCall("an earlier attempt sent it with the key that another request has now");
  const auto may_be_repeated = [&](const Call& other) {
    return other.has_timed_out && other.record.route == record.route && other.host == url.address();
  };
  const bool is_ambiguous = !is_known && std::ranges::any_of(calls_, may_be_repeated);

  std::optional<uint64_t> displaced;
  if (call == calls_.size()) {
    calls_.emplace_back();
  } else {
    displaced = is_known ? calls_[call].displaced : calls_[call].record.request;
  }
  CHECK(calls_[call].state != State::kMade) << "two calls would have one key";
  calls_[call] = {record, is_ambiguous ? State::kFailed : State::kMade, displaced, url.address()};
  if (!is_ambiguous) return call;
  return AmbiguousCall("it may be a changed repeat of one that has timed out");
}

void CallKeys::NoteFailure(size_t call, bool has_timed_out) {
  CHECK(calls_.at(call).state == State::kMade);
  calls_[call].state = State::kFailed;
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
  for (size_t i = 0; i < records.size(); ++i) {
    const Call& call = calls_[i];
    records[i] = {call.record.route, call.displaced.value_or(call.record.request)};
  }
  return records;
}

}  // namespace lockstep::service
