// ScriptedGroup: the hub's state machine without a log, as a group that can lag and fail.
#ifndef LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_SCRIPTED_GROUP_H_
#define LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_SCRIPTED_GROUP_H_

#include <functional>
#include <memory>
#include <string>

#include "docs-memory/hub/hub_machine.h"
#include "framework/node/group_client.h"
#include "framework/store/memory_store.h"
#include "tests/docs-memory/sync/dialogue/host.h"

namespace lockstep::docs::dialogue {

class ScriptedGroup final : public replica::GroupClient, private machine::Proposer {
 public:
  ScriptedGroup(Script& script, Host& host, replica::ShardDirectory& directory);

  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string command, MonoTime deadline,
                                      machine::Purpose purpose) override;
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string request,
                                    replica::Consistency consistency, MonoTime deadline) override;
  absl::Status CatchUp(Fiber& fiber, MonoTime deadline, Duration max_staleness) override;
  absl::StatusOr<raft::Index> AwaitApplied(Fiber& fiber, raft::Index at_least,
                                           MonoTime deadline) override;
  absl::StatusOr<replica::ReplicaStatus> Status(Fiber& fiber, MonoTime deadline) override;
  absl::Status EnsureAgreed(Fiber& fiber, uint32_t version, MonoTime deadline) override;

 private:
  // For the leader's duty.
  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string command,
                                      MonoTime deadline) override;
  // Runs `work` once for each of its reads, which fails. Prints a line if it hides that failure.
  void FailEachRead(const std::function<absl::Status(machine::StoreTransaction&)>& work);
  void AddRowCommands();
  void Restore(Fiber& fiber, const machine::StoreView& from);
  void DamageEachRow(Fiber& fiber, std::string line);

  Script& script_;
  Host& host_;
  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> rows_ = store_.Group(GroupId(1));
  std::shared_ptr<const machine::StoreView> backup_;
  std::shared_ptr<const machine::StoreView>
      lagging_;  // what queries see until this node catches up
  HubMachine machine_;
  uint32_t machine_version_ = machine::kFirstMachineVersion;
  replica::ReplicaStatus status_;
  fiber::WaitQueue applied_;
  bool checks_ = true;
};

}  // namespace lockstep::docs::dialogue

#endif  // LOCKSTEP_TESTS_DOCS_MEMORY_SYNC_DIALOGUE_SCRIPTED_GROUP_H_
