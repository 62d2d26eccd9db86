#include "framework/telemetry/load_log.h"

#include <algorithm>

namespace lockstep::telemetry {
namespace {

// A shard that opens its store again starts its counters again.
uint64_t Increase(uint64_t before, uint64_t now) { return now - std::min(before, now); }

}  // namespace

Load LoadLog::Window::Total() const {
  Load total;
  for (const Tally* const tally : tallies) total.Add(tally->total);
  return total;
}

void LoadLog::Add(Tally tally) {
  points_.front().traffic.Add(tally.traffic);
  AddSlowRequests(std::exchange(tally.slow, {}), slow_);
  if (!tallies_.front().total.is_empty()) return tallies_.front().Merge(tally);
  tallies_.front() = std::move(tally);
}

void LoadLog::Note(const MemberCounters& counters) {
  const std::optional<MemberCounters> before = std::exchange(counters_, counters);
  if (!before) return;
  Point& point = points_.front();
  if (before->commits && counters.commits)
    point.commits += Increase(*before->commits, *counters.commits);
  point.fsyncs += Increase(before->fsyncs, counters.fsyncs);
  point.fsync_micros += Increase(before->fsync_micros, counters.fsync_micros);
}

void LoadLog::BeginSlice(MonoTime now) {
  tallies_.front().Shrink();
  tallies_.emplace_front();
  points_.push_front({now});
  if (std::ssize(tallies_) > kLoadWindowMax / kLoadSlice + 1) tallies_.pop_back();
  if (std::ssize(points_) > kLoadHistory / kLoadSlice + 1) points_.pop_back();
  std::erase_if(slow_, [now](const SlowRequest& one) { return now - one.end > kLoadHistory; });
}

bool LoadLog::KeepsRefusing() const {
  constexpr uint64_t kRefusalsMin = 5;
  const auto refuses = [&](size_t slice, uint64_t count) {
    const Traffic& traffic = points_[slice].traffic;
    return traffic.refused >= count && 4 * traffic.refused >= traffic.requests;
  };
  return points_.size() > 2 && refuses(0, 0) && refuses(1, kRefusalsMin) &&
         refuses(2, kRefusalsMin);
}

LoadLog::Window LoadLog::Last(Duration length, MonoTime now) const {
  Window window;
  for (size_t i = 0; i < tallies_.size() && window.length < length; ++i) {
    window.tallies.push_back(&tallies_[i]);
    window.length = now - points_[i].begin;
  }
  return window;
}

}  // namespace lockstep::telemetry
