// What clients of the workload `mixed` do. Each table is in the source file of its name.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_OPERATIONS_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_OPERATIONS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "workloads/cluster/mixed/turn.h"

namespace lockstep::mixed {

struct Operation final {
  enum Trait : unsigned {
    kPrefersRoot = 1,
    kMainOnly = 2,  // other keyspaces do not serve it
  };

  Feature feature;
  uint32_t weight;  // each seed multiplies it by a factor of its own
  void (*run)(Turn& turn);
  unsigned traits = 0;
};

std::vector<Operation> KvOperations();
std::vector<Operation> LeaseOperations();
std::vector<Operation> AuthOperations();
std::vector<Operation> LockOperations();
std::vector<Operation> AdminOperations();
std::vector<Operation> CatalogOperations();
std::vector<Operation> BackupOperations();
std::vector<Operation> CacheOperations();
std::vector<Operation> QuotaOperations();
std::vector<Operation> Collisions();

// With Feature::kWatchLimit.
inline constexpr size_t kWatchesPerConnection = 4;

// All of the following suspend.

// Sets turn.login, to an outdated one if Authenticate fails.
void LogIn(Turn& turn, const std::string& user);
// The same for a drawn user. Sometimes the token is missing, outdated or of another keyspace.
void DrawLogin(Turn& turn, bool prefers_root);
// Creates root and two users with roles, and enables authentication.
void SetUpAuth(Turn& turn);
// Creates a user who may read and write the prefix, and also has a role that others keep changing.
void SetUpOwner(Turn& turn, const std::string& user, const std::string& prefix);
// Returns the lease's id, even if the grant failed.
int64_t GrantLease(Turn& turn);
// Reads the list of leases, and one of them.
void CheckLeases(Turn& turn);
// As Turn::Write. In some runs the request arrives again later, at any node.
Reply WriteAndRepeat(Turn& turn, const std::string& method, CommandKind kind,
                     const Message& request);
// For a node that has just restarted or become the leader: reads at the edges of what it keeps.
void ProbeEdges(Turn& turn);
// Reads all keys. False: the node did not return them.
bool ReadAllKeys(Turn& turn);
void DisarmAlarms(Turn& turn);
// One watch stream, for a few seconds.
void RunWatchStream(Turn& turn);
// When all other streams have ended, each node must accept as many as its limit allows.
void CheckRoomForStreams(Turn& turn);
// Compares the keyspace of a recovered cluster with the model's last state.
absl::Status CheckRecoveredKeyspace(Fiber& fiber, edge::GrpcChannel& channel,
                                    const Keyspace& keyspace, int64_t bump_min);
// Root's token, if the node issues one. The call is not judged.
edge::Metadata RootMetadata(Fiber& fiber, edge::GrpcChannel& channel);

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_OPERATIONS_H_
