#include "kv/partitions/meter.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/proto/partition.pb.h"

namespace lockstep::ranges {
namespace {

constexpr Duration kMeterScanPause = Milliseconds(5);
constexpr uint64_t kLoadSmoothing = 4;  // in looks
constexpr uint64_t kRateMillisecondsMin = 200;
// The size of a quiet partition may be off by one part in so many, which spares it most scans.
constexpr uint64_t kSizeErrorShare = 32;

}  // namespace

void Meter::Count(Fiber& fiber, const Partition& partition) {
  internal::Query query;
  query.set_usage(true);
  absl::StatusOr<internal::Answer> answer;
  if (partitions_.LeadsHere(fiber, partition)) answer = partitions_.Query(fiber, partition, query);
  Metered& metered = metered_[partition.group];
  bool has_led = std::exchange(metered.leads, answer.ok());
  if (!answer.ok()) return;
  const internal::Usage& usage = answer->usage();
  const Counters now{usage.loaded_at(),     usage.epoch(),       usage.requests(),
                     usage.written_bytes(), usage.swept_bytes(), fiber.now()};
  const Counters before = std::exchange(metered.last, now);
  if (now.loaded_at != before.loaded_at || now.epoch != before.epoch ||
      now.requests < before.requests || now.written < before.written || now.swept < before.swept) {
    metered.scanned.reset();
    metered.reading = {now.epoch};
    has_led = false;
  }
  metered.is_quiet = has_led && now.MovedSince(before) == 0;
  if (!has_led) {
    metered.rated = now;
    metered.has_rate = false;
  }
  metered.reading.load_key = usage.load_key();
  // A scan counts too, which may be a moment after the last look.
  const auto ms = static_cast<uint64_t>((now.at - metered.rated.at) / Milliseconds(1));
  if (ms < kRateMillisecondsMin) return;
  const uint64_t rate = (now.requests - std::exchange(metered.rated, now).requests) * 1000 / ms;
  uint64_t& load = metered.reading.load;
  // It rises slowly and falls fast, so that a burst moves nothing.
  load = std::exchange(metered.has_rate, true)
             ? std::min((load * (kLoadSmoothing - 1) + rate) / kLoadSmoothing, load / 4 + 2 * rate)
             : rate;
}

bool Meter::IsScanDue(const Metered& metered) {
  if (!metered.scanned) return true;
  if (metered.last.MovedSince(*metered.scanned) > metered.reading.bytes / 2) return true;
  // A scan misses what is written behind it. And the swept bytes include rows that no scan counts:
  // the records of transactions, and the rows that a split has handed over.
  const uint64_t error = metered.moved_during_scan + metered.last.swept - metered.scanned->swept;
  if (!metered.is_quiet || error <= metered.reading.bytes / kSizeErrorShare) return false;
  marks::Reach({"ranges.size_corrected"});
  return true;
}

absl::Status Meter::ScanIfDue(Fiber& fiber, GroupId group, Metered& metered) {
  if (!IsScanDue(metered)) return absl::OkStatus();
  const Counters begun = metered.last;
  std::vector<std::pair<uint64_t, std::string>> keys;  // with the bytes before them
  uint64_t bytes = 0;
  internal::Query query;
  query.set_measure_from("");
  for (;; fiber.SleepFor(kMeterScanPause)) {
    ASSIGN_OR_RETURN(const internal::Answer answer,
                     partitions_.Query(fiber, {group, Span::None()}, query));
    for (const internal::SizeSample& sample : answer.sizes()) {
      // Thinned out, because a partition that has never split may be huge.
      const bool is_far = keys.empty() || bytes - keys.back().first >= bytes / 64;
      if (is_far && !sample.split_key().empty()) keys.emplace_back(bytes, sample.split_key());
      bytes += sample.bytes();
    }
    if (answer.next().empty()) break;
    query.set_measure_from(answer.next());
  }
  Count(fiber, {group, Span::None()});
  const Counters& now = metered.last;
  if (now.loaded_at != begun.loaded_at || now.epoch != begun.epoch || now.written < begun.written ||
      now.swept < begun.swept)
    return absl::OkStatus();
  const auto middle = std::ranges::min_element(
      keys, {}, [&](const auto& key) { return std::max(key.first, bytes - key.first); });
  metered.scanned = now;
  metered.moved_during_scan = now.MovedSince(begun);
  metered.reading.bytes = bytes;
  metered.reading.size_key = middle == keys.end() ? "" : middle->second;
  return absl::OkStatus();
}

void Meter::Run(Fiber& fiber, Duration pause) {
  fiber::WaitQueue counted;
  fiber::Scope scans(fiber.scheduler());
  scans.Spawn("ranges.measure", [&](Fiber& own) {
    for (;;) {
      counted.Wait(own);
      for (auto& [group, metered] : metered_) {
        if (metered.leads) ScanIfDue(own, group, metered).IgnoreError();
      }
    }
  });
  for (;; fiber.SleepFor(pause)) {
    const std::shared_ptr<const PartitionMap> map = partitions_.router().map();
    for (const Partition& partition : map->partitions()) Count(fiber, partition);
    counted.WakeAll();
  }
}

std::map<GroupId, Reading> Meter::Readings() const {
  std::map<GroupId, Reading> readings;
  for (const auto& [group, metered] : metered_) {
    const std::optional<Counters>& scanned = metered.scanned;
    if (!metered.leads || !metered.has_rate || !scanned) continue;
    Reading& reading = readings[group] = metered.reading;
    reading.bytes += metered.last.written - scanned->written;
    reading.bytes -= std::min(reading.bytes, metered.last.swept - scanned->swept);
  }
  return readings;
}

}  // namespace lockstep::ranges
