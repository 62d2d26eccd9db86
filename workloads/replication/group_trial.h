// GroupTrial: random clients, operators and faults against a BareGroup.
//
// Its members differ in builds, settings, versions and the parts that they have. Unless they run
// one build with different settings, all of them must show one history (ChainLedger). If they do,
// no two with different states may go on serving. A process may end only for a cause that the trial
// has given it, and once all causes are gone the group must serve at every member.
#ifndef LOCKSTEP_WORKLOADS_REPLICATION_GROUP_TRIAL_H_
#define LOCKSTEP_WORKLOADS_REPLICATION_GROUP_TRIAL_H_

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "framework/replica/entry_decision.h"
#include "framework/replica/founding.h"
#include "workloads/replication/bare_group.h"

namespace lockstep::replication {

class GroupTrial final {
 public:
  explicit GroupTrial(Trial& trial);
  void Run(uint64_t last_step);

 private:
  // How the members' programs treat a salted command.
  enum class Salts : uint8_t { kAlike, kBySetting, kByBuild };
  static constexpr uint64_t kBuilds = 3;

  struct Action final {
    uint64_t weight;
    void (GroupTrial::*run)(BareMember&);
  };

  // group_trial.cc
  void Configure(BareMember& member);
  std::shared_ptr<const replica::FoundingOptions> FoundingOf(BareMember& member);
  void Deploy(BareMember& member, uint64_t build);
  void OnOpened(BareMember& member, Fiber& fiber, replica::Replica& replica);
  bool MayHaveEnded(BareMember& member, const std::string& message);
  void Step();
  void CheckStatus(BareMember& member);
  void Calm();
  void Nurse(BareMember& member, uint64_t round);
  void FollowRefusal(BareMember& member);
  bool AwaitsMember();
  bool Serves();
  std::string DescribeMembers();
  void CheckOneStateServes();
  bool is_one_history() const { return salts_ != Salts::kBySetting; }
  bool BelongsToGroup(const BareMember& member) const;

  // group_trial_clients.cc
  std::string NewCommand(Link link);
  void Propose(BareMember& member, const std::string& command, Duration patience,
               machine::Purpose purpose = machine::Purpose::kRequest, uint64_t client = 0);
  void JudgeAnswer(const std::string& command, const absl::StatusOr<std::string>& result);
  void Write(BareMember& member);
  void WriteWithKey(BareMember& member);
  void Flood(BareMember& member);
  void Read(BareMember& member);
  void AskLeader(BareMember& member);
  void SendStrayFrame(BareMember& member);
  void SendStrayMessage(BareMember& member);

  // group_trial_operators.cc
  void Restart(BareMember& member);
  void RollOut(BareMember& member);
  void RollOutPastLaggard(BareMember& member);
  void Halt(BareMember& member);
  void StartAll(BareMember& member);
  void StartMistakenly(BareMember& member);
  void Upgrade(BareMember& member);
  void ChangeMembers(BareMember& member);
  void Move(BareMember& member);
  void Transfer(BareMember& member);
  void Decide(BareMember& member);
  std::optional<replica::EntryToken> ChooseEntry(BareMember& leader);
  std::optional<replica::EntryDecision> SafeSkip(const replica::EntryToken& entry);
  void EndHold(BareMember& member);
  void DisturbPaths(BareMember& member);
  void DisturbStorage(BareMember& member);
  void DisturbState(BareMember& member);
  void DisturbNode(BareMember& member);
  static void Repair(BareMember& member);
  void AwaitOff(BareMember& member);

  Trial& trial_;
  const Salts salts_ = static_cast<Salts>(std::min<uint64_t>(trial_.Below(7) / 2, 2));
  // Without it, a member may lack a journal or speak an old protocol, and its disk may fail.
  const bool is_guarded_ = salts_ != Salts::kAlike || trial_.OneIn(3);
  const bool is_hosted_ = trial_.OneIn(4);
  const bool has_crashes_ = salts_ != Salts::kBySetting && trial_.OneIn(3);
  // Otherwise no probation keeps different settings from diverging.
  const bool compares_builds_ = salts_ != Salts::kBySetting || trial_.OneIn(3);
  const bool is_typed_ = compares_builds_ && trial_.OneIn(2);
  const bool has_slots_ = is_typed_ && trial_.OneIn(3);
  const bool has_office_ = trial_.OneIn(6);
  const bool founds_ = is_guarded_ || trial_.OneIn(2);
  const uint64_t founders_ = trial_.OneIn(4) ? 1 + trial_.Below(5) : 3;
  const uint32_t first_version_ = trial_.OneIn(4) ? 2 : 1;
  std::array<ChainProgram, kBuilds> programs_;
  replica::ReplicaOptions common_;
  std::vector<Action> actions_;

  ChainLedger ledger_{trial_};
  uint64_t commands_ = 0;
  uint64_t newest_value_ = 0;  // that the office has handed out
  std::shared_ptr<const replica::MemberList> hosts_;
  replica::Placement placement_;
  std::set<NodeId> started_;
  std::set<NodeId> removed_;
  std::set<NodeId> probed_;  // these have answered since the trial has become calm
  std::map<NodeId, replica::ProgramNeed> needs_;
  std::map<NodeId, bool> was_injected_;  // a failure of its disk or store
  // Since the trial has become calm, the builds whose replay a member has refused.
  std::map<NodeId, std::set<uint64_t>> refused_builds_;
  std::set<NodeId> told_to_repair_;  // if the other builds are refused too
  bool has_lost_data_ = false;
  bool has_conflict_ = false;
  bool has_malformed_rows_ = false;
  bool is_lone_state_lost_ = false;
  BareGroup group_{trial_, std::max<uint64_t>(founders_, 3 + trial_.Below(3))};
};

}  // namespace lockstep::replication

#endif  // LOCKSTEP_WORKLOADS_REPLICATION_GROUP_TRIAL_H_
