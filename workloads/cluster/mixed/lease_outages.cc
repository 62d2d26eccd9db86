#include "workloads/cluster/mixed/lease_outages.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "workloads/kv/exemptions.h"

namespace lockstep::mixed {
namespace {

// The promises of docs/kv.md.
constexpr Duration kReconnectWindowMax = Seconds(150);
constexpr Duration kCountedOutage = Seconds(1);
constexpr Duration kCountedSilenceMax = kCountedOutage + Milliseconds(300);
// The pause between two ticks, and a stall of each that is just too short for an outage.
constexpr Duration kUnnoticedSilenceMax = Milliseconds(3500);
constexpr Duration kOutageRounding = Milliseconds(20);

}  // namespace

Duration LeaseOutages::Shortest(Duration time) const {
  return time - time / 1'000'000 * referee_.clocks.drift_ppm - kOutageRounding;
}

void LeaseOutages::OnEntry(Duration now, uint64_t term) {
  for (auto& [id, lease] : leases_) {
    lease.longest_silence = std::max(lease.longest_silence, now - now_);
    lease.saw_election |= term != term_;
    if (lease.served_end <= now) rescue_until_ = now + kCountedSilenceMax;
  }
  if (leases_.empty()) graced_term_ = term;
  now_ = now;
  term_ = term;
}

void LeaseOutages::OnRenewed(int64_t id, Duration ttl) {
  leases_[id] = {.window = std::min(ttl, kReconnectWindowMax), .served_end = now_ + Shortest(ttl)};
}

void LeaseOutages::OnPromised(int64_t id, Duration called, Duration ttl) {
  Duration& end = leases_.at(id).promised_end;
  end = std::max(end, called + Shortest(ttl));
}

std::optional<std::string> LeaseOutages::OnTick(const kv::internal::LeaseTick& tick,
                                                const std::map<int64_t, int64_t>& ttls) {
  const Duration allowance = Milliseconds(tick.until() - tick.to());
  const Duration in_flight = allowance + std::exchange(last_allowance_, allowance);
  // A tick that starts a grace period has the counted part of the outage after `to`.
  const Duration backdated =
      tick.grace_margin() == 0 ? Duration(0)
                               : std::clamp(kCountedOutage - Milliseconds(tick.to() - tick.from()),
                                            Duration(0), allowance);
  // Without faults, only a new leader has a reason, or one that may have promised a due lease.
  const bool may_extend = tick.grace_margin() > 0 &&
                          (std::exchange(graced_term_, term_) != term_ || now_ < rescue_until_ ||
                           referee_.IsExempt({"exemption.kv_lease_grace"}));
  if (may_extend) margin_end_ = std::max<int64_t>(margin_end_, tick.to() + tick.grace_margin());
  std::optional<std::string> verdict;
  for (auto& [id, lease] : leases_) {
    const Duration silence = Shortest(std::exchange(lease.longest_silence, {})) - in_flight;
    lease.served_end += std::max(Duration(0), silence + backdated - kCountedSilenceMax);
    const Duration left = std::max({lease.served_end, lease.grace_end, lease.promised_end}) - now_;
    if (!ttls.contains(id)) {
      marks::Sometimes(lease.grace_end > lease.served_end, {"kv.lease_ended_after_grace"});
      if (left > Duration(0))
        verdict = absl::StrCat("lease ", id, " expired although its holder had ", left.count(),
                               " ns left to renew it after an outage");
    }
    // A leader whose clock stood still cannot notice that it was paused.
    const bool had_outage =
        std::exchange(lease.saw_election, false) ||
        (silence > kUnnoticedSilenceMax && !kv::IsExemptByFrozenClock(referee_.world));
    if (had_outage && has_grace_)
      lease.grace_end = std::min(now_, lease.served_end) + Shortest(lease.window);
    if (may_extend) lease.grace_max = lease.window + Milliseconds(tick.grace_margin());
    // A lease that is granted or renewed within the margin gets the rest of it.
    lease.grace_max = std::max(lease.grace_max, Milliseconds(margin_end_ - tick.to()));
  }
  std::erase_if(leases_, [&](const auto& lease) { return !ttls.contains(lease.first); });
  return verdict;
}

Duration LeaseOutages::GraceOf(int64_t id) const {
  const auto found = leases_.find(id);
  if (found == leases_.end()) return Duration(0);
  const Duration grace = found->second.grace_max;
  return grace + grace / 1'000'000 * 2 * referee_.clocks.drift_ppm;
}

}  // namespace lockstep::mixed
