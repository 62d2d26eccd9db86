#include "framework/service/outbox_history.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "framework/service/service_format.h"

namespace lockstep::service {

void NoteMessageHistory(Rows& rows, uint64_t id) {
  const uint64_t history = rows.History().id;
  if (history == 0) return;
  const std::string known = rows.Get(kMessageHistoriesKey).value_or("");
  if (!known.ends_with(Pack(history))) rows.Set(kMessageHistoriesKey, known + Pack(id, history));
}

OutboxHistory::OutboxHistory(const Rows& rows) : current_(rows.History()) {
  constexpr size_t kPairBytes = 2 * sizeof(uint64_t);
  const std::string known = rows.Get(kMessageHistoriesKey).value_or("");
  for (size_t at = 0; at < known.size(); at += kPairBytes) {
    uint64_t first = 0;
    uint64_t history = 0;
    Unpack(known.substr(at, kPairBytes), first, history);
    histories_[first] = history;
  }
}

std::string OutboxHistory::KeyOf(uint64_t id) const {
  const auto later = histories_.upper_bound(id);
  if (later == histories_.begin()) return absl::StrCat(id);
  return absl::StrCat(absl::Hex(std::prev(later)->second, absl::kZeroPad16), "-", id);
}

// A restore sets the term back. No cluster has had an election every millisecond.
uint64_t OutboxHistory::FencingToken(uint64_t term) const {
  if (!current_.is_restored()) return term;
  return term + static_cast<uint64_t>(std::max<int64_t>(0, current_.first_time.ns / 1'000'000));
}

}  // namespace lockstep::service
