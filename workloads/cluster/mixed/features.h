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
  kCompaction
};

// A value. Each seed leaves features out, because a mix of all would mask states that few reach.
class Features final {
 public:
  static Features Draw(uint64_t seed);
  static Features All() { return Features(~uint32_t{0}); }

  bool Has(Feature feature) const { return (bits_ >> static_cast<int>(feature) & 1) != 0; }
  // "kv+leases+auth"
  std::string ToString() const;

 private:
  explicit Features(uint32_t bits) : bits_(bits) {}

  uint32_t bits_;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_FEATURES_H_
