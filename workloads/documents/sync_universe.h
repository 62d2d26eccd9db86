// Synced stores and their hub in a simulated universe: clients that write wherever they are, power
// losses, wrong clocks, cut links, a hub of three nodes with faults of its own, and a verdict.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_SYNC_UNIVERSE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_SYNC_UNIVERSE_H_

#include <cstdint>
#include <map>
#include <string>

#include "framework/base/time.h"

namespace lockstep::docs {

// From this seed on, clients of the JSON API write beside the stores (hub_writer.h), and indexes
// are synced.
inline constexpr uint64_t kFirstSeedWithHubWriters = 1'000'000;

struct SyncUniverseOptions final {
  uint64_t seed = 1;
  Duration disasters = Seconds(12);  // of virtual time; then all must converge
  Duration limit = Seconds(300);     // within which
  // The hub's nodes get those of sim/cluster/operator_mistakes.h. Stores restart with other flags,
  // are synced with the wrong namespace, get clocks that are years off, and drop their collection.
  bool operator_mistakes = false;
  // The seed chooses the scenario: restores, copies, damage and so on. Another variant keeps that
  // and draws the writes, the faults and their timing again.
  uint64_t variant = 0;
};

struct SyncUniverseReport final {
  std::string failure;  // empty: all is well
  uint64_t acknowledged = 0;
  uint64_t versions = 0;   // at the hub
  uint64_t conflicts = 0;  // documents with more than one head, in the end
  uint64_t rejected = 0;
  uint64_t power_losses = 0;  // of stores
  uint64_t restamped = 0;     // clocks that were too far ahead
  uint64_t requests = 0;
  uint64_t expired = 0;      // documents, by hubs
  uint64_t purged = 0;       // tombstones
  uint64_t restored = 0;     // hubs, from backups
  uint64_t full = 0;         // disks of stores
  uint64_t spoiled = 0;      // sectors of stores
  uint64_t replaced = 0;     // disks of stores, once their stores had said that they are damaged
  uint64_t copied = 0;       // disks of stores, to another's place, or to where they were
  uint64_t events = 0;       // told to who listens
  uint64_t erased = 0;       // documents, by the hub's operator
  uint64_t interrupted = 0;  // comparisons with the hub, by power losses
  uint64_t hub_writes = 0;   // by the JSON API
  uint64_t hub_replays = 0;  // of these, answered from a receipt
  int64_t virtual_ms = 0;
  uint64_t hash = 0;
  uint64_t wiped = 0;        // of the restored hubs, those that were set up empty
  uint64_t rolled_back = 0;  // hubs that were restored without a new epoch
  // The marks and fault classes that were reached, and how often.
  std::map<std::string, uint64_t> reached{};
};

// Runs the universe of that seed to its end. The stores, the syncers, HTTP in JSON and BSON, and
// the hub are what production runs. After healing: queues are empty; every store of a tenant has
// what the hub has, heads and bodies; every acknowledged write is at the hub or a dead letter; the
// heads are what nothing has replaced; what was deleted and purged stays away; the hub deletes only
// what has ended; no document of one tenant is at another's, none is where a filter keeps it away;
// no document went back or vanished at any store, even if the hub was restored or wiped; who
// listens to events over connections that end anywhere was told all of it; and the hub's replicas
// are equal.
SyncUniverseReport RunSyncUniverse(const SyncUniverseOptions& options);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_SYNC_UNIVERSE_H_
