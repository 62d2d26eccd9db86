#include "framework/replica/majority_clock.h"

#include <algorithm>
#include <chrono>

namespace lockstep::replica {
namespace {

// A peer's reading is late by the network's delay. Within this, the local clock is the better one.
constexpr Duration kOwnClockTolerance = Seconds(1);

}  // namespace

std::optional<WallTime> MajorityClock::Read(const Readings& readings) {
  const absl::Span<WallTime> known = readings.known;
  const size_t majority = readings.voters / 2 + 1;
  if (known.size() < majority) return std::nullopt;
  std::sort(known.begin(), known.end());
  const WallTime continued =
      std::max(readings.last_entry, last_ + (readings.now - last_at_.value_or(readings.now)));
  last_ = std::clamp(continued, known[known.size() - majority], known[majority - 1]);
  last_at_ = readings.now;
  return std::chrono::abs(readings.own - last_) <= kOwnClockTolerance ? readings.own : last_;
}

}  // namespace lockstep::replica
