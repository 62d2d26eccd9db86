// FoundingOracle: on a node of a new cluster, every command and every linearizable read meets the
// newest protocol and state machine versions.
#ifndef LOCKSTEP_WORKLOADS_OPERATIONS_FOUNDING_ORACLE_H_
#define LOCKSTEP_WORKLOADS_OPERATIONS_FOUNDING_ORACLE_H_

#include <string_view>

#include "framework/node/group_client.h"
#include "framework/node/node_options.h"
#include "sim/scenario/stage.h"

namespace lockstep::operations {

// For one process. Borrows its arguments.
class FoundingOracle final : public replica::ReplicaObserver {
 public:
  FoundingOracle(sim::Stage& stage, replica::ShardDirectory& shards)
      : stage_(stage), shards_(shards) {}

  void Attach(replica::NodeOptions& options);
  bool has_applied_agreement() const { return has_applied_agreement_; }

 private:
  void Check(GroupId group, const char* request);

  void OnApplied(GroupId group, const raft::Entry& entry, std::string_view result) override;
  void OnStarted(GroupId, const raft::Raft&) override {}
  void OnStep(GroupId, const raft::Raft&, const raft::Effects&) override {}
  void OnDurable(GroupId, raft::WriteId) override {}
  void OnSend(GroupId, const raft::Message&) override {}
  void OnReceive(GroupId, const raft::Message&) override {}
  void OnInstalled(GroupId, const raft::SnapshotMeta&) override {}

  sim::Stage& stage_;
  replica::ShardDirectory& shards_;
  bool has_applied_agreement_ = false;
};

}  // namespace lockstep::operations

#endif  // LOCKSTEP_WORKLOADS_OPERATIONS_FOUNDING_ORACLE_H_
