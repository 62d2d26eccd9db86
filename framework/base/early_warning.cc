#include "framework/base/early_warning.h"

#include <algorithm>
#include <array>

#include "absl/strings/str_cat.h"

namespace lockstep::base {
namespace {

constexpr Duration kMinute = Seconds(60);
constexpr Duration kHour = 60 * kMinute;
constexpr Duration kDay = 24 * kHour;
constexpr std::array kTrendSpans = {10 * kMinute, kHour, 6 * kHour};
constexpr int64_t kSpanParts = 4;
// A short burst, such as an import, says little about the next day.
constexpr int64_t kSpansAhead = 4;

static_assert(kExaminationPause < kTrendSpans.front() / kSpanParts, "each part needs a sample");

std::string Roughly(Duration time) {
  if (time >= 2 * kDay) return absl::StrCat((time + kDay / 2) / kDay, " days");
  if (time >= 2 * kHour) return absl::StrCat((time + kHour / 2) / kHour, " hours");
  const int64_t minutes = (time + kMinute / 2) / kMinute;
  return minutes > 1 ? absl::StrCat(minutes, " minutes") : "a minute";
}

}  // namespace

Forecast Trend::Note(MonoTime now, uint64_t used, uint64_t limit) {
  while (!samples_.empty() && now - samples_.front().time > kDay) samples_.pop_front();
  if (samples_.empty() || now - samples_.back().time >= kMinute) samples_.push_back({now, used});
  Forecast forecast;
  if (used >= limit) return forecast;
  for (const Duration span : kTrendSpans) {
    const std::optional<Duration> left = TimeLeft({now, used}, span, limit - used);
    if (!left) continue;
    forecast = {*left <= kSpansAhead * span,
                absl::StrCat("; at the rate of the last ", Roughly(span), " it is full in about ",
                             Roughly(*left))};
    if (forecast.is_soon) break;
  }
  return forecast;
}

std::optional<Duration> Trend::TimeLeft(Sample current, Duration span, uint64_t room) const {
  // The lowest use in each part leaves out temporary files.
  std::array<std::optional<Sample>, kSpanParts> lows;  // the newest part first
  lows.front() = current;
  uint64_t earlier_peak = 0;
  for (const Sample& sample : samples_) {
    const auto part = static_cast<size_t>((current.time - sample.time) / (span / kSpanParts));
    if (part >= lows.size()) {
      earlier_peak = std::max(earlier_peak, sample.used);
    } else if (std::optional<Sample>& low = lows[part]; !low || sample.used < low->used) {
      low = sample;
    }
  }
  if (std::ranges::count(lows, false, &std::optional<Sample>::has_value) > 0) return std::nullopt;
  const Sample first = *lows.back();
  const Sample last = *lows.front();
  // What has fallen from this level before may do so again.
  if (last.used <= std::max(first.used, earlier_peak)) return std::nullopt;
  const uint64_t grown = last.used - first.used;
  // Each of the three steps has at least a quarter of its share.
  for (size_t part = 1; part < lows.size(); ++part) {
    if (lows[part - 1]->used <= lows[part]->used + grown / 12) return std::nullopt;
  }
  // These bounds keep the products from overflowing.
  constexpr int64_t kScale = 1000;
  if (room / grown >= kScale || room > UINT64_MAX / kScale) return std::nullopt;
  return (last.time - first.time) / kScale * static_cast<int64_t>(room * kScale / grown);
}

bool ProcedureTimer::IsOverdue(MonoTime now, bool is_unfinished) {
  since_ = is_unfinished ? std::optional(since_.value_or(now)) : std::nullopt;
  return since_ && now - *since_ >= kHour;
}

}  // namespace lockstep::base
