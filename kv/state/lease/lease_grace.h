// LeaseGrace: the time that holders get to reconnect after an outage (decision 130).
#ifndef LOCKSTEP_KV_STATE_LEASE_LEASE_GRACE_H_
#define LOCKSTEP_KV_STATE_LEASE_LEASE_GRACE_H_

#include <algorithm>
#include <cstdint>

namespace lockstep::kv {

// Before this protocol version, replicas ignore LeaseTick::grace_margin.
inline constexpr uint32_t kLeaseGraceVersion = 9;

// Replicated state about the latest outage. All numbers are milliseconds of lease time.
struct LeaseGrace final {
  // gRPC clients wait up to 120 s, plus 20% of jitter, between attempts to connect.
  static constexpr int64_t kReconnectMax = 150'000;
  // Every leader's margin is at least this, whatever its settings. Lessor::Promise relies on it.
  static constexpr int64_t kMarginMin = 2000;

  int64_t resumed_at = 0;  // 0: there was no outage
  int64_t margin = 0;

  // When a lease expires that would otherwise expire at `end`.
  // The grace period starts no later than `end`, so any number of outages add at most one period.
  // A renewal does not cut the period short, because the previous leader may have promised it.
  int64_t Extend(int64_t ttl, int64_t end) const {
    if (resumed_at == 0) return end;
    return std::max(end, std::min(resumed_at, end) + std::min(ttl, kReconnectMax) + margin);
  }

  // The state after another outage. A leader with a smaller margin shortens no running period.
  LeaseGrace Next(int64_t time, int64_t next_margin) const {
    const bool is_running = time < resumed_at + kReconnectMax + margin;
    return {time, is_running ? std::max(margin, next_margin) : next_margin};
  }
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_LEASE_LEASE_GRACE_H_
