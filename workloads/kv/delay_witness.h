// DelayWitness: whether anything in the run so far may have stopped a node or delayed an answer.
#ifndef LOCKSTEP_WORKLOADS_KV_DELAY_WITNESS_H_
#define LOCKSTEP_WORKLOADS_KV_DELAY_WITNESS_H_

#include <algorithm>
#include <cstdint>

#include "workloads/kv/exemptions.h"

namespace lockstep::kv {

// Such a cluster may lose its leader or fall behind without any fault.
inline bool HasSlowDevices(const sim::FaultRates& rates) {
  constexpr uint64_t kMillisecond = 1'000'000;
  return rates.link_delay_ns > 2 * kMillisecond || rates.sync_ns > 5 * kMillisecond ||
         std::max({rates.link_jitter_ns, rates.offload_ns, rates.read_ns, rates.write_ns}) >
             kMillisecond ||
         rates.tick_ns < 20 * kMillisecond || rates.overload != 0;
}

// Something that holds requests up has happened, and it needs no fault.
inline bool HasMetDelay(sim::World& world) {
  constexpr marks::Mark kDelays[] = {{"tls.certificate_expired"},
                                     {"raft.yielded_to_priority"},
                                     {"raft.leader_without_quorum"},
                                     {"raft.election_undecided"},
                                     {"raft.lets_others_lead"},
                                     {"raft.snapshot_needed"},
                                     {"raft.too_much_uncommitted"},
                                     {"replica.log_is_full"},
                                     {"replica.append_held_off_by_full_log"},
                                     {"replica.too_many_pending"},
                                     {"replica.request_would_be_late"},
                                     {"replica.request_refused_by_leader"},
                                     {"sessions.command_postponed"}};
  const auto was_reached = [&](const marks::Mark& mark) { return sim::WasReached(world, mark); };
  return std::ranges::any_of(kDelays, was_reached);
}

// Make it when the run begins, because healing changes the rates.
class DelayWitness final {
 public:
  explicit DelayWitness(sim::World& world) : world_(world) {}

  bool MayBeStarting() const {
    const sim::FaultRates& rates = world_.rates();
    const Duration election(static_cast<int64_t>(rates.tick_ns * rates.election_ticks));
    return is_slow_ || world_.now() - began_ < Seconds(2) + 2 * election;
  }

  bool MayBeDown() const {
    return WasFaultInjected(world_) || sim::WasReached(world_, {"operator.change_sent"}) ||
           sim::WasReached(world_, {"upgrade.old_program_replaced"});
  }

  // Includes the two above.
  bool MayBeLate() const { return MayBeStarting() || MayBeDown() || HasMetDelay(world_); }

 private:
  sim::World& world_;
  const sim::VirtualTime began_ = world_.now();
  const bool is_slow_ = HasSlowDevices(world_.rates());
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_DELAY_WITNESS_H_
