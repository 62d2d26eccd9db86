#include "framework/service/call_keys.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"

namespace lockstep::service {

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

size_t CallKeys::Begin(std::string_view method, const edge::HttpUrl& url, std::string_view body) {
  // Without the host, which may change while a message waits.
  const std::string route = std::string(method) + " " + url.target.substr(0, url.target.find('?'));
  const CallRecord record{static_cast<uint32_t>(base::Checksum64(route)),
                          base::Checksum64(body, base::Checksum64(url.address() + url.target))};
  const size_t call = Find(record);
  if (call == calls_.size()) calls_.emplace_back();
  CHECK(calls_[call].state != State::kMade) << "two calls would have one key";
  calls_[call] = {record, State::kMade};
  return call;
}

void CallKeys::NoteFailure(size_t call) {
  CHECK(calls_.at(call).state == State::kMade);
  calls_[call].state = State::kFailed;
}

std::string CallKeys::KeyOf(size_t call) const {
  if (call == 0) return message_key_;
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
