#include "framework/node/peers/link_meter.h"

#include <algorithm>
#include <utility>

namespace lockstep::replica {
namespace {

constexpr uint64_t kLossPercentMin = 5;
// A peer that vanishes costs about so many attempts before its connection is given up.
constexpr uint64_t kLostSegmentsMin = 6;
// In bytes per second. A link that carries less was down.
constexpr uint64_t kSlowLinkRateMin = 4096;

// A count shrinks when a segment turns out to have arrived after all, or when it wraps.
uint64_t Increase(uint64_t now, uint64_t before) { return now - std::min(now, before); }

}  // namespace

void LinkMeter::Note(MonoTime now, const runtime::DeliveryCounts& counts) {
  if (noted_at_ == MonoTime()) slice_begin_ = now;
  noted_at_ = now;
  const runtime::DeliveryCounts before = std::exchange(last_, counts);
  slice_.sent_segments += Increase(counts.sent_segments, before.sent_segments);
  slice_.lost_segments += Increase(counts.lost_segments, before.lost_segments);
  slice_.acknowledged_bytes += Increase(counts.acknowledged_bytes, before.acknowledged_bytes);
  slice_.receiver_full += counts.receiver_full - before.receiver_full;
  slice_.unsent_bytes += counts.unsent_bytes;
  ++samples_;
  if (now < slice_begin_ + kSlice) return;

  trouble_ = JudgeSlice(now);
  const LinkTrouble earlier = std::exchange(previous_, trouble_);
  const bool follows = now < earlier.until;
  if (!follows || earlier.loss_percent == 0) trouble_.loss_percent = 0;
  if (!follows || earlier.bytes_per_second == 0) trouble_.bytes_per_second = 0;
  slice_begin_ = now;
  slice_ = {};
  samples_ = 0;
}

LinkTrouble LinkMeter::JudgeSlice(MonoTime now) const {
  // Nothing is counted while no connection stands, and a bad link is often in that state.
  LinkTrouble found{.until = now + 3 * kSlice};
  const uint64_t percent = 100 * slice_.lost_segments /
                           std::max({slice_.sent_segments, slice_.lost_segments, uint64_t{1}});
  if (slice_.lost_segments >= kLostSegmentsMin && percent >= kLossPercentMin)
    found.loss_percent = percent;
  const Duration length = now - slice_begin_;
  const uint64_t rate = slice_.acknowledged_bytes / static_cast<uint64_t>(length / Seconds(1));
  // Data waits half a second for the link, and not because the peer reads slowly.
  if (rate >= kSlowLinkRateMin && slice_.unsent_bytes / samples_ > rate / 2 &&
      slice_.receiver_full < length / 4)
    found.bytes_per_second = rate;
  return found;
}

}  // namespace lockstep::replica
