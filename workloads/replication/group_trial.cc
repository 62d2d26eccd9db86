#include "workloads/replication/group_trial.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "framework/base/marks.h"
#include "framework/raft/configuration.h"
#include "framework/replica/divergence_alarm.h"
#include "framework/replica/entry_hold.h"
#include "framework/replica/group_build.h"
#include "framework/replica/malformed_row.h"
#include "framework/replica/replay_check.h"
#include "sim/cluster/exemptions.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

using replica::Replica;

constexpr uint64_t kGroupSteps = 60;
constexpr uint64_t kGroupsPerSeed = 3;
constexpr uint64_t kCalmRounds = 60;
constexpr Duration kCalmRound = Seconds(3);

// Its values rise with the term, and within one.
class CountingOffice final : public replica::LeaderOffice {
 public:
  void Hold(Fiber&, Replica&) override {}
  absl::StatusOr<uint64_t> Answer(Fiber&, Replica& replica, uint64_t count, MonoTime) override {
    return (replica.raft().term().value() << 32) + std::exchange(next_, next_ + count);
  }

 private:
  uint64_t next_ = 0;
};

replica::Member BareListing(NodeId id) {
  return {id, "", {absl::StrCat("b", id.value(), ":1")}, {}, false, {}};
}

}  // namespace

GroupTrial::GroupTrial(Trial& trial) : trial_(trial) {
  const bool salts_only_results = salts_ == Salts::kBySetting && trial.OneIn(3);
  for (uint64_t build = 0; build < kBuilds; ++build) {
    ChainProgram& program = programs_.at(build);
    if (salts_ == Salts::kByBuild) program.salt = trial.Below(build + 1);
    program.version = build > 0 && trial.OneIn(2) ? 2 : first_version_;
    program.crashes = has_crashes_ && (build == 0 || trial.OneIn(2));
    program.is_picky = salts_ == Salts::kByBuild && trial.OneIn(4);
    program.is_typed = is_typed_ || (is_hosted_ && is_guarded_ && compares_builds_);
    program.salts_only_results = salts_only_results;
    program.has_slots = has_slots_;
    program.types = trial.OneIn(4) ? "other" : "";
  }
  common_.group = GroupId(3);
  common_.is_hosted = is_hosted_;
  common_.raft.election_ticks = 8;
  common_.raft.heartbeat_ticks = common_.raft.lost_leader_ticks = 2;
  if (trial.OneIn(3)) common_.raft.quiesce_ticks = 8;
  if (trial.OneIn(4)) common_.raft.unapplied_max = 4;
  if (trial.OneIn(3)) common_.proposals.count_max = 8;
  if (trial.OneIn(3)) common_.proposals.waiting_bytes_max = 65'536;
  common_.log_bytes_retained = uint64_t{256} << (2 * trial.Below(4));
  common_.hash_history_bytes = trial.Below(2) * 65'536;
  common_.replay.compares_builds = compares_builds_;
  common_.initial_machine_version = first_version_;
  std::vector<replica::Member> founders;
  std::vector<replica::Member> hosts;
  for (BareMember& member : group_.members()) {
    hosts.push_back(BareListing(member.id()));
    hosts.back().directories = {member.id().value()};
    if (member.id().value() > founders_) continue;
    founders.push_back(BareListing(member.id()));
    common_.bootstrap.voters.push_back(member.id());
  }
  common_.members = replica::InitialList(founders);
  replica::MemberList listed = replica::InitialList(hosts);
  listed.version = 1;
  hosts_ = std::make_shared<const replica::MemberList>(listed);
  placement_ = {1, common_.bootstrap.voters};
  for (BareMember& member : group_.members()) Configure(member);

  group_.on_opened = std::bind_front(&GroupTrial::OnOpened, this);
  group_.on_ended = [this](BareMember& member) {
    trial_.Expect(member.ended().ok() || MayHaveEnded(member, member.ended().ToString()), "member ",
                  member.id().value(), " ends with ", member.ended().ToString());
  };
  group_.on_alarm = [this](std::string_view message) {
    trial_.Expect(!is_one_history(), "a false alarm: ", std::string(message));
  };

  // Each group leaves out some kinds of steps, and so goes deeper with the others.
  actions_ = {{16, &GroupTrial::Write}, {3, &GroupTrial::Read}, {4, &GroupTrial::StartAll}};
  const std::vector<Action> optional = {
      {2, &GroupTrial::WriteWithKey},
      {2, &GroupTrial::Flood},
      {has_office_ ? 3U : 1U, &GroupTrial::AskLeader},
      {2, &GroupTrial::SendStrayFrame},
      {2, &GroupTrial::SendStrayMessage},
      {8, &GroupTrial::Restart},
      {2, &GroupTrial::RollOut},
      {salts_ == Salts::kByBuild ? 2U : 0U, &GroupTrial::RollOutPastLaggard},
      {3, &GroupTrial::Halt},
      {1, &GroupTrial::StartMistakenly},
      {3, &GroupTrial::Upgrade},
      {7, is_hosted_ ? &GroupTrial::Move : &GroupTrial::ChangeMembers},
      {2, &GroupTrial::Transfer},
      {has_crashes_ ? 6U : 1U, &GroupTrial::Decide},
      {6, &GroupTrial::DisturbPaths},
      {3, &GroupTrial::DisturbStorage},
      {3, &GroupTrial::DisturbState},
      {2, &GroupTrial::DisturbNode}};
  for (const Action& action : optional) {
    if (!trial.OneIn(3)) actions_.push_back(action);
  }
}

void GroupTrial::Configure(BareMember& member) {
  BareSettings& settings = member.settings();
  replica::ReplicaOptions& options = settings.options = common_;
  settings.is_observed = trial_.OneIn(2);
  if (trial_.OneIn(3)) settings.claimed_store_bytes = uint64_t{4} << (20 + 7 * trial_.Below(2));
  if (has_office_) options.office = std::make_shared<CountingOffice>();
  if (trial_.OneIn(2)) {
    options.gives_way = [&settings] { return settings.conditions.gives_way; };
    options.looks_for_rivals = [&settings] { return settings.conditions.looks_for_rivals; };
  }
  if (is_hosted_) {
    options.newest_members = [this](Fiber&, MonoTime) { return hosts_; };
    options.newest_placement = [this](Fiber&, MonoTime) { return placement_; };
  }
  if (founds_) options.founding = FoundingOf(member);
  if (!is_guarded_) {
    settings.has_journal = !trial_.OneIn(3);
    options.replay.is_guarded = !trial_.OneIn(3);
    if (trial_.OneIn(4)) options.protocol_version_max -= 1 + static_cast<uint32_t>(trial_.Below(3));
  }
  Deploy(member, 0);
}

std::shared_ptr<const replica::FoundingOptions> GroupTrial::FoundingOf(BareMember& member) {
  auto founding = std::make_shared<replica::FoundingOptions>();
  founding->raises_machine = !has_slots_ && trial_.OneIn(2);
  if (is_hosted_ || trial_.OneIn(2)) {
    founding->on_need = [this, &member](GroupId, replica::ProgramNeed need) {
      needs_[member.id()] = need;
    };
    founding->node_need = [this, &member] { return needs_[member.id()]; };
  }
  if (!is_hosted_) {
    founding->founds = true;
    return founding;
  }
  founding->cluster_versions = [this] {
    replica::ClusterVersions common{wire::kProtocolVersion, 2};
    for (BareMember& one : group_.members()) {
      common.protocol = std::min(common.protocol, one.settings().options.protocol_version_max);
      common.machine = std::min(common.machine, one.settings().program.version);
    }
    return common;
  };
  founding->cluster_build = [this, &member] {
    const uint64_t own = member.settings().options.replay.build;
    const bool is_alone = std::ranges::all_of(group_.members(), [&](BareMember& other) {
      return &other == &member || (group_.AreConnected(member.id(), other.id()) &&
                                   other.settings().options.replay.build != own);
    });
    return replica::ClusterBuild{is_guarded_ ? 1U : 0U, is_alone};
  };
  return founding;
}

void GroupTrial::Deploy(BareMember& member, uint64_t build) {
  BareSettings& settings = member.settings();
  settings.program = programs_.at(build);
  replica::ReplicaOptions& options = settings.options;
  options.replay.build = salts_ == Salts::kBySetting ? 1 : build + 1;
  if (salts_ == Salts::kBySetting) settings.program.salt = build;
  if (!is_guarded_ && trial_.OneIn(8)) options.replay.build = 0;
  options.hashes_state = options.protocol_version_max >= wire::kStateReportsVersion &&
                         (options.replay.is_guarded || trial_.OneIn(2));
  options.replay.accepted.clear();
  // The operator's word is true here.
  if (salts_ != Salts::kAlike || has_crashes_ || !trial_.OneIn(3)) return;
  for (uint64_t any = 1; any <= kBuilds; ++any)
    options.replay.accepted.push_back(replica::BuildToken(any));
}

void GroupTrial::OnOpened(BareMember& member, Fiber& fiber, Replica& replica) {
  replica.SetSubscriber([this](raft::Index index, const std::string& event) {
    if (is_one_history()) ledger_.OnVisible(index, event);
  });
  if (is_hosted_) {
    for (replica.SetWanted(hosts_);; fiber.SleepFor(Seconds(1))) replica.SetPlacement(placement_);
  }
  replica::MemberChange change{{{replica::MemberStep::Kind::kRegister, {}}}};
  change.steps[0].member.id = member.id();
  change.steps[0].member.directories = {member.id().value()};
  for (;; fiber.SleepFor(Seconds(1))) {
    const replica::Member* const listed = replica.members()->Find(member.id());
    if (listed != nullptr && listed->has_started()) return;
    replica.ChangeMembers(fiber, change, fiber.now() + Seconds(2)).IgnoreError();
  }
}

bool GroupTrial::MayHaveEnded(BareMember& member, const std::string& message) {
  const BareSettings& settings = member.settings();
  const auto says = [&](const char* part) { return absl::StrContains(message, part); };
  if (says("injected")) return was_injected_[member.id()];
  if (replica::IsRefusedReplay(member.ended()))
    return salts_ != Salts::kAlike || has_crashes_ || says("since an unclean stop");
  if (says("Apply threw")) return settings.program.crashes;
  if (says("speaks only up to"))
    return settings.options.protocol_version_max < wire::kProtocolVersion;
  if (says("this program is too old")) return settings.program.version == 1;
  if (says("another salt")) return settings.program.is_picky;
  if (says("No space") || says("no space")) return was_injected_[member.id()];
  // A lone voter has nobody to ask for a state.
  if (replica::IsMalformedRow(member.ended()) || says("a malformed chain"))
    return has_malformed_rows_;
  if (replica::NeedsOtherState(member.ended())) return is_guarded_ || has_crashes_;
  if (says("there is no other voter")) return is_lone_state_lost_ = true;
  return settings.edit_log != nullptr || !settings.options.skip_entries.empty();
}

void GroupTrial::Run(uint64_t last_step) {
  for (BareMember& member : group_.members()) {
    if (is_hosted_ || member.id().value() <= founders_) started_.insert(member.id());
  }
  StartAll(group_.members().front());
  // Until the group has a build, nothing compares outcomes.
  if (is_guarded_) {
    Propose(group_.members().front(), NewCommand(Link::kPlain), Seconds(1));
    group_.world().RunFor(Seconds(2));
    Propose(group_.members().front(), NewCommand(Link::kPlain), Seconds(1));
    group_.world().RunFor(Seconds(1));
  }
  while (trial_.NextStep(last_step)) Step();
  if (!trial_.has_failed()) Calm();
}

void GroupTrial::Step() {
  uint64_t all = 0;
  for (const Action& action : actions_) all += action.weight;
  uint64_t drawn = trial_.Below(all);
  const Action& chosen = *std::ranges::find_if(actions_, [&](const Action& action) {
    return std::exchange(drawn, drawn - action.weight) < action.weight;
  });
  (this->*chosen.run)(group_.member(trial_.OneOf(started_)));

  // The longer pauses outlast the timeouts for absent, silent and fetching voters.
  int64_t pause_ms = trial_.OneIn(2) ? 10 : 1000;
  if (trial_.OneIn(10)) pause_ms = 12'000;
  if (trial_.OneIn(150)) pause_ms = 70'000;
  group_.world().RunFor(Milliseconds(static_cast<int64_t>(trial_.Below(pause_ms))));
  for (BareMember& member : group_.members()) CheckStatus(member);
}

void GroupTrial::CheckStatus(BareMember& member) {
  Replica* const replica = member.replica();
  if (replica == nullptr) return;
  const std::optional<replica::Divergence>& divergence = replica->divergence();
  trial_.Expect(!is_one_history() || !divergence || divergence->message.contains("replay refused"),
                "a false alarm: ", divergence ? divergence->message : "");
  const auto trouble = replica::DivergenceAlarm::Of(*replica).builds().FindTrouble();
  trial_.Expect(
      !trouble || salts_ != Salts::kAlike || has_crashes_ || trouble->check != "build_differs",
      "equal builds are said to differ");
  trial_.Expect(!replica->is_dormant() || !replica->IsFlapping(), "a dormant replica flaps");
}

bool GroupTrial::BelongsToGroup(const BareMember& member) const {
  if (!is_hosted_) return started_.contains(member.id()) && !removed_.contains(member.id());
  return std::ranges::count(placement_.voters, member.id()) > 0;
}

void GroupTrial::Calm() {
  group_.HealPaths();
  for (BareMember& member : group_.members()) {
    BareSettings& settings = member.settings();
    settings.conditions = {.is_calm = true};
    settings.store_calls = {};
    settings.store_lacks_space = settings.spoils_snapshots = false;
    settings.compaction_pause = BareSettings().compaction_pause;
    member.disk().FailAfter(sim::FailingDisk::kNever);
    member.node().disk().set_capacity(group_.world().rates().capacity_bytes);
    member.node().Resume();
  }
  for (uint64_t round = 0; round < kCalmRounds && !trial_.has_failed(); ++round) {
    if (!is_one_history()) return CheckOneStateServes();
    for (const NodeId id : started_) Nurse(group_.member(id), round);
    if (Serves()) return;
  }
  trial_.Expect(sim::Exempts(is_lone_state_lost_, {"exemption.lone_state_lost"}),
                "the group does not serve again", DescribeMembers());
}

std::string GroupTrial::DescribeMembers() {
  std::string text;
  for (const NodeId id : started_) {
    BareMember& member = group_.member(id);
    absl::StrAppend(&text, "\nmember ", id.value(), ", build ",
                    member.settings().options.replay.build, ": ");
    if (const Replica* const replica = member.replica()) {
      const replica::ReplicaStatus status = replica->status();
      absl::StrAppend(&text, "leader ", status.leader.value(), ", applied ", status.applied.value(),
                      ", commit ", status.commit.value(), ", last ", status.last_index.value(),
                      raft::IsVoter(status.configuration, id) ? ", voter" : "",
                      status.abstains ? ", abstains" : "", ", ",
                      replica->CheckReadable().ToString());
    }
    const std::vector<std::string> lines = member.node().trace().Lines();
    size_t shown = 0;
    for (auto line = lines.rbegin(); line != lines.rend() && shown < 3; ++line, ++shown)
      absl::StrAppend(&text, "\n  ", *line);
  }
  return text;
}

// What an operator would do after reading the member's log.
void GroupTrial::Nurse(BareMember& member, uint64_t round) {
  if (!member.is_off()) {
    EndHold(member);
    // The message says to start the awaited member, or the previous program.
    if (round % 8 == member.id().value() + 2 && AwaitsMember()) {
      if (round > 8) Deploy(member, trial_.Below(kBuilds));
      member.Stop();
    }
    // If no member serves, one that has given up its state is told to restart with other code.
    Replica* const replica = member.replica();
    if (round % 6 != 5 || replica == nullptr || !probed_.empty() ||
        !replica::DivergenceAlarm::Of(*replica).keeps_malformed_rows())
      return;
    marks::Reach({"groups.restarted_without_state"});
    Deploy(member, trial_.Below(kBuilds));
    member.Stop();
    return;
  }
  BareSettings& settings = member.settings();
  settings.options.protocol_version_max = wire::kProtocolVersion;
  if (replica::IsRefusedReplay(member.ended())) FollowRefusal(member);
  settings.program.version = 2;
  member.Start();
}

// A replay may meet the outcomes of several builds, after a lost store or a peer's notice.
void GroupTrial::FollowRefusal(BareMember& member) {
  const uint64_t build = member.settings().options.replay.build;
  std::set<uint64_t>& refused = refused_builds_[member.id()];
  refused.insert(build);
  if (absl::StrContains(member.ended().message(), "refused too, repair this member"))
    told_to_repair_.insert(member.id());
  Deploy(member, build % kBuilds);
  // A repair needs another member's state.
  if (refused.size() < kBuilds || probed_.empty() || told_to_repair_.erase(member.id()) == 0)
    return;
  marks::Reach({"groups.repaired_after_refusals"});
  refused.clear();
  Repair(member);
}

bool GroupTrial::AwaitsMember() {
  return std::ranges::any_of(group_.members(), [](const BareMember& member) {
    if (member.replica() == nullptr) return false;
    const auto trouble = replica::DivergenceAlarm::Of(*member.replica()).builds().FindTrouble();
    return trouble && trouble->check == "member_awaited";
  });
}

bool GroupTrial::Serves() {
  for (BareMember& member : group_.members()) {
    member.Spawn([this, &member](Fiber& fiber, Replica& replica) {
      const std::string command = NewCommand(Link::kPlain);
      const auto result = replica.Propose(fiber, command, fiber.now() + Seconds(2));
      JudgeAnswer(command, result);
      if (result.ok()) probed_.insert(member.id());
    });
  }
  group_.world().RunFor(kCalmRound);
  const BareMember* const leader = group_.leader();
  if (leader == nullptr) return false;
  return std::ranges::all_of(group_.members(), [&](const BareMember& member) {
    const bool is_listed = leader->replica()->members()->Find(member.id()) != nullptr;
    return !BelongsToGroup(member) || !is_listed || probed_.contains(member.id());
  });
}

void GroupTrial::CheckOneStateServes() {
  for (int round = 0; round < 6; ++round) {
    StartAll(group_.members().front());
    for (BareMember& member : group_.members()) EndHold(member);
    Serves();
  }
  group_.world().RunFor(Seconds(10));
  const BareMember* const leader = group_.leader();
  if (leader == nullptr || sim::Exempts(has_conflict_, {"exemption.forged_conflict"})) return;
  const std::vector<NodeId> members = raft::Members(leader->replica()->raft().configuration());
  // Each side may yet be joined by the one that is down.
  const auto is_down = [this](NodeId id) { return group_.member(id).replica() == nullptr; };
  if (sim::Exempts(std::ranges::any_of(members, is_down), {"exemption.member_not_compared"}))
    return;
  std::map<raft::Index, std::string> served;
  for (const NodeId id : members) {
    group_.member(id).Spawn([&](Fiber& fiber, Replica& replica) {
      const auto state = replica.Query(fiber, "", replica::Consistency::kSerializable, fiber.now());
      if (!state.ok()) return;
      const std::string& first = served.try_emplace(replica.status().applied, *state).first->second;
      trial_.Expect(first == *state, "members serve both ", first, " and ", *state);
    });
  }
  group_.world().RunFor(Milliseconds(1));
}

void TryGroups(Trial& trial) {
  for (uint64_t group = 1; group <= kGroupsPerSeed && !trial.has_failed(); ++group)
    GroupTrial(trial).Run(group * kGroupSteps);
}

}  // namespace lockstep::replication
