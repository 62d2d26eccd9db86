// The oracle "lease: outage": time without service does not count against a lease, and afterwards
// its holder has a whole TTL to reconnect.
//
// It finds outages without the product's help: a new term, or a long time in which no replica
// applied a new entry. It assumes that any holder might have renewed.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_LEASE_OUTAGES_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_LEASE_OUTAGES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "framework/base/time.h"
#include "kv/proto/lease_commands.pb.h"
#include "sim/cluster/workload.h"
#include "workloads/cluster/mixed/referee.h"

namespace lockstep::mixed {

// Follows the log of one keyspace. Times are true times since the start of the run.
class LeaseOutages final {
 public:
  explicit LeaseOutages(const Referee& referee) : referee_(referee) {}

  // The first replica applies an entry. The other calls are about that entry.
  void OnEntry(Duration now, uint64_t term);
  void OnRenewed(int64_t id, Duration ttl);
  void OnRevoked(int64_t id) { leases_.erase(id); }
  // A tick took effect and left the leases in `ttls`. Returns what is wrong, if anything.
  std::optional<std::string> OnTick(const kv::internal::LeaseTick& tick,
                                    const std::map<int64_t, int64_t>& ttls);

  // A renewal that was sent at `called` was answered, and may never be in the log.
  void OnPromised(int64_t id, Duration called, Duration ttl);
  // The true time in which the fastest clock counts `time`.
  Duration Shortest(Duration time) const;

  // Whether the members have agreed on a protocol with grace periods.
  bool has_grace() const { return has_grace_; }
  void set_has_grace(bool has_grace) { has_grace_ = has_grace; }
  // The most that all outages together may add to the lease, besides their own duration.
  Duration GraceOf(int64_t id) const;

 private:
  struct Lease final {
    Duration window{0};      // in which its holder may reconnect
    Duration served_end{0};  // the earliest time at which it has had service for its TTL
    Duration grace_end{0};
    Duration grace_max{0};
    Duration promised_end{0};
    // Since the last tick or renewal:
    Duration longest_silence{0};
    bool saw_election = false;
  };

  const Referee& referee_;
  std::map<int64_t, Lease> leases_;
  Duration now_{0};
  Duration last_allowance_{0};
  int64_t margin_end_ = 0;    // in lease time
  Duration rescue_until_{0};  // a lease was due a moment before
  uint64_t term_ = 0;
  uint64_t graced_term_ = 0;
  bool has_grace_ = false;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_LEASE_OUTAGES_H_
