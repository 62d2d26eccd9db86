// Founding: makes a new cluster agree on its versions before it executes a command or answers a
// linearizable read, and makes its further groups adopt them (docs/decisions/0133).
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_FOUNDING_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_FOUNDING_H_

#include <cstdint>
#include <functional>

#include "framework/replica/replica.h"

namespace lockstep::replica {

// From this protocol version on, further groups adopt the versions of the main group.
inline constexpr uint32_t kAdoptionVersion = 9;

// What the main group has agreed on. 0: it is not founded, or this node does not know yet.
struct ClusterVersions final {
  uint32_t protocol = 0;
  uint32_t machine = 0;

  bool operator==(const ClusterVersions&) const = default;
};

// What the main group knows of the members' builds (build_check.h).
struct ClusterBuild final {
  uint64_t build = 0;  // of the main group; 0: it has none
  // All other members are connected, and none of them runs this member's build.
  bool is_alone = false;

  bool operator==(const ClusterBuild&) const = default;
};

// Why a replica needs this member to go on with its present program.
struct ProgramNeed final {
  bool must_replay = false;  // its store lacks entries that another build may refuse
  bool is_needed = false;    // the others may need its outcomes, its state or its vote

  bool operator==(const ProgramNeed&) const = default;
};

struct FoundingOptions final {
  // For the main group. Without it, a new group begins at the oldest protocol version.
  bool founds = false;
  // A state machine at version 1 is raised: in the main group to the highest that the founders
  // support, and in a further group to that of the main group.
  bool raises_machine = false;
  // For the main group. May be null.
  std::function<void(ClusterVersions)> on_agreed{};
  // Only a further group has it. Returns the newest that `on_agreed` was told.
  std::function<ClusterVersions()> cluster_versions{};
  // The same two for the build.
  std::function<void(ClusterBuild)> on_build{};
  std::function<ClusterBuild()> cluster_build{};
  // Each group has both, or neither. The second returns the needs of all replicas of the node.
  std::function<void(GroupId, ProgramNeed)> on_need{};
  std::function<ProgramNeed()> node_need{};
};

// The main group is new until its member list first changes, which every node causes by registering
// its data directory. That change waits for the agreements, and everything else waits for it. So
// the replicated state alone tells the next leader to finish an interrupted founding.
//
// Owned by the Replica. Everything is borrowed.
class Founding final {
 public:
  Founding(Replica& replica, const ReplicaOptions& options, VersionAgreement& versions,
           const Applier& applier);

  // Before all other calls. Suspends.
  absl::Status Load(Fiber& fiber);
  bool is_pending() const { return !founded_.is_set(); }
  // Returns once the group is founded, by this replica or by another leader.
  void Run(Fiber& fiber);
  // After a batch or a snapshot.
  void OnApplied();

  // Each suspends until such a request may go ahead. Errors as Replica::Propose.
  absl::Status BeforeCommand(Fiber& fiber, MonoTime deadline);
  absl::Status BeforeRead(Fiber& fiber, MonoTime deadline);
  absl::Status BeforeMemberChange(Fiber& fiber, MonoTime deadline);

  // Whether the payload is an agreement that needs no word from each member.
  bool Covers(const raft::Payload& payload) const;

 private:
  bool LeadsWithWholeLog() const;
  absl::Status AgreeOnVersions(Fiber& fiber);
  absl::Status AdoptClusterVersions(Fiber& fiber, MonoTime deadline);
  // What this further group should agree on; 0 where it lacks nothing.
  ClusterVersions MissingVersions() const;
  bool HasFirstMachineVersion() const;

  Replica& replica_;
  const ReplicaOptions& replica_options_;
  const FoundingOptions options_;
  VersionAgreement& versions_;
  const Applier& applier_;
  bool is_restored_ = false;
  uint32_t chosen_protocol_ = 0;  // by this replica, as the leader of a new group
  ClusterVersions told_;
  fiber::Event agreed_;
  fiber::Event founded_;
  fiber::Semaphore adopting_{1};
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_FOUNDING_H_
