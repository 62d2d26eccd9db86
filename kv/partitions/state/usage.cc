#include "kv/partitions/state/usage.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/state/rows.h"

namespace lockstep::ranges {
namespace {

constexpr uint64_t kRequestsPerSample = 8;
constexpr size_t kSampledKeys = 96;
constexpr size_t kSampledKeyBytes = 256;
constexpr size_t kSamplesPerPage = 8;
constexpr limits::Tunable<size_t> kMeasuredBytes{"ranges.measure_page_bytes", size_t{256} << 10,
                                                 256, 4096};

// The shortest key after `left` and up to `right`. REQUIRES: left < right.
std::string Separator(const std::string& left, const std::string& right) {
  return {right.begin(), std::ranges::mismatch(left, right).in2 + 1};
}

}  // namespace

void RequestSampler::Note(const std::string& key) {
  // A fixed stride could fall in step with a client's loop.
  if (base::Mix64(++count_) % kRequestsPerSample != 0) return;
  keys_.push_back(key.substr(0, kSampledKeyBytes));
  if (keys_.size() > kSampledKeys) keys_.pop_front();
}

std::string RequestSampler::SplitKey(const Span& range) const {
  std::vector<std::string> keys;
  std::ranges::copy_if(keys_, std::back_inserter(keys),
                       [&](const std::string& key) { return range.Contains(key); });
  // The older half chooses the key, and the newer half has to confirm it.
  const std::ptrdiff_t half = std::ssize(keys) / 2;
  if (half < 2) return "";
  std::sort(keys.begin(), keys.begin() + half);
  const std::string& median = *(keys.begin() + half / 2);
  for (const std::string& candidate : {median, median + '\0'}) {
    const auto left = std::count_if(keys.end() - half, keys.end(),
                                    [&](const std::string& key) { return key < candidate; });
    if (std::min(left, half - left) * 5 >= half) return candidate;
  }
  return "";
}

absl::Status MeasureRows(Fiber& fiber, const machine::StoreView& view, const Span& range,
                         const std::string& from, internal::Answer& answer) {
  const Span bounds = RowsOfSpan(range);
  ASSIGN_OR_RETURN(std::vector<machine::Row> rows,
                   view.ReadRows(fiber, kVersions, std::max(from, bounds.begin), kMeasuredBytes()));
  std::erase_if(rows, [&](const machine::Row& row) { return !bounds.Contains(row.key); });
  if (rows.empty()) return absl::OkStatus();
  answer.set_next(rows.back().key + '\0');
  std::optional<std::string> previous;
  if (const auto place = SplitRowKey(from); place.ok()) previous = place->key;
  internal::SizeSample* sample = answer.add_sizes();
  size_t due = 0;
  for (size_t i = 0; i < rows.size(); ++i) {
    ASSIGN_OR_RETURN(RowPlace place, SplitRowKey(rows[i].key));
    if (i >= due && previous && *previous < place.key) {
      sample = answer.add_sizes();
      sample->set_split_key(Separator(*previous, place.key));
      due = i + rows.size() / kSamplesPerPage;
    }
    sample->set_bytes(sample->bytes() + rows[i].key.size() + rows[i].value.size());
    previous = std::move(place.key);
  }
  return absl::OkStatus();
}

}  // namespace lockstep::ranges
