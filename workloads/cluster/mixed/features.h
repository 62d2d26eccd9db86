// Features: the subset of the product that one seed of the workload `mixed` uses.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_FEATURES_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_FEATURES_H_

#include <cstdint>
#include <string>

namespace lockstep::mixed {

enum class Feature {
  kKv,
  kWatches,
  kLeases,
  kAuth,
  kLocks,
  kElections,
  kGateway,
  kKeyspaces,
  kPartitions,
  kAlarms,
  kAdmin,
  kBackups,
  kCompaction,
  // Only presets have the following. Their oracles need a run without most other features.
  kOldMembers,      // members may run an older release
  kLeaseTiming,     // predicted renewals are checked, and leases must expire on time despite faults
  kFreshDenials,    // a lagging node must not deny access to keys by its old permissions
  kUserRate,        // --user-rate-limit
  kUserSpace,       // --user-space-limit
  kAuditLog,        // acknowledged writes must be in the audit log
  kLastingWatches,  // watches resume on other nodes, and must catch up after healing
  kWatchLimit,      // few watches per connection
  kStreamLimit,     // few streams per node
  kKubernetes       // all clients are API servers
};

// The workloads of these names concentrate on one feature.
enum class Preset { kKubernetes, kLeases, kUsers, kWatches };

// A value. Each seed leaves features out, because a mix of all would mask states that few reach.
class Features final {
 public:
  static Features Draw(uint64_t seed);
  static Features Draw(uint64_t seed, Preset preset);
  // All that a seed without a preset may have.
  static Features All();

  Features With(Feature feature) const { return Features(bits_ | 1U << static_cast<int>(feature)); }
  bool Has(Feature feature) const { return (bits_ >> static_cast<int>(feature) & 1) != 0; }
  // "kv+leases+auth"
  std::string ToString() const;

 private:
  explicit Features(uint32_t bits) : bits_(bits) {}

  uint32_t bits_;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_FEATURES_H_
