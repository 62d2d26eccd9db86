// MachineScript: one KvMachine on a store in memory, side by side with the reference model.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MACHINE_SCRIPT_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MACHINE_SCRIPT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "framework/store/memory_store.h"
#include "kv/state/auth/auth_actor.h"
#include "kv/state/kv_machine.h"
#include "workloads/cluster/conformance/requests.h"
#include "workloads/cluster/conformance/script.h"
#include "workloads/cluster/mixed/keyspace_model.h"
#include "workloads/kv/kv_workload.h"

namespace lockstep::mixed {

inline const Login kMember{.is_member = true};
// A restore may begin by deleting this key, and compacting at that revision.
inline constexpr char kLastDeletedKey[] = "last";

struct ScriptContext final : machine::ApplyContext {
  ScriptContext(machine::StoreTransaction& its_rows, WallTime its_now, bool awaits)
      : rows(its_rows), now(its_now), has_caller(awaits) {}
  machine::StoreTransaction& store() override { return rows; }
  uint64_t index() const override { return 1; }
  uint64_t term() const override { return 1; }
  WallTime time() const override { return now; }
  void Publish(std::string) override {}
  bool is_awaited() const override { return has_caller; }
  void Answer(std::string full) override { answer = std::move(full); }

  machine::StoreTransaction& rows;
  WallTime now;
  bool has_caller;
  std::optional<std::string> answer;
};

inline std::string OnBehalfOf(const Login& login, const std::string& command) {
  if (login.is_member) return kv::PutActor(kv::Actor::Node(), command);
  return login.user.empty() ? command
                            : kv::PutActor(kv::Actor::User(login.user, login.revision), command);
}

// Any read of the store may fail. The machine must then fail too, or still give the right answer.
class MachineScript final : public Script {
 public:
  explicit MachineScript(const Context& context);

  // These return the machine's answer. A query reads `view`, or else the newest state.
  Answer Apply(const Login& login, const std::string& command);
  Answer Query(const Login& login, const std::string& query,
               const machine::StoreView* view = nullptr);
  // These also compare it with the model's.
  void Write(const Login& login, const std::string& command);
  void Read(const Login& login, const std::string& query);
  void JudgeSized(const std::string& request, const Answer& actual, const Answer& expected,
                  size_t bytes_max, const kv::Refusal& too_large);
  // As after a restart, or after a snapshot that another replica made.
  void Reload();

  Login DrawLogin();
  std::string Key();
  std::string Value();
  int64_t Lease() { return OneOf<int64_t>({-1, 1, 2, 3, 4, 256}); }
  // Near the compaction, near the newest revision, or between them.
  int64_t Revision();
  int64_t revision() const { return model.keys().revision(); }
  int64_t compacted() const { return model.keys().compacted(); }

  store::MemoryStore store;
  std::unique_ptr<machine::GroupStore> rows = store.Group(GroupId(1));
  kv::ResponseLimits limits;
  std::unique_ptr<kv::KvMachine> machine;
  kv::KvWorkload requests;
  KeyspaceModel model;
  std::vector<mvccpb::Event> events;  // all, also compacted ones
  // An earlier state, which a slow query may still read.
  std::unique_ptr<machine::StoreView> old_view = rows->Snapshot();
  KeyspaceModel old_model;
  kv::internal::HashReports hash_reports;
  int64_t followed = 1;  // a synced watcher has all events up to this revision

 private:
  int DrawFailingRead(size_t percent);
  void JudgeCounts(const std::string& command, const Answer& answer, const KeyspaceModel& before);

  kv::KvCounts counts_before_;  // the last command
  bool is_awaited_ = false;
  std::optional<std::string> full_answer_;
};

struct MachineStep final {
  size_t weight;  // each script multiplies it by a factor of its own
  void (*run)(MachineScript& script);
};

// Each is in the source file of its name.
std::vector<MachineStep> MachineCommands();
std::vector<MachineStep> MachineQueries();
std::vector<MachineStep> MachineStorage();
// These run near the end, each as often as its weight says.
std::vector<MachineStep> MachineDamage();
std::vector<MachineStep> MachineFormats();
std::vector<MachineStep> MachineTwins();
std::vector<MachineStep> MachineStandby();
// Replaces the script's store with a restored one, so it must come last.
void RestoreMachine(MachineScript& script);
// Compares all users, roles, leases, alarms and keys with the model.
void ReadWholeMachine(MachineScript& script);

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MACHINE_SCRIPT_H_
