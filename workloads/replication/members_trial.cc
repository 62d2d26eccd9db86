// Random changes of members against the rules, and the configurations that leaders derive from
// them.
#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "framework/members/member_change.h"
#include "framework/raft/configuration.h"
#include "workloads/replication/trial.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

using replica::Member;
using replica::MemberRefusal;
using replica::MemberStep;
using StepKind = MemberStep::Kind;

constexpr uint64_t kMemberSteps = 600;
constexpr size_t kMemberShards = 2;

// What the leader knows when it takes a change.
struct Circumstances final {
  std::set<NodeId> voters;
  std::map<NodeId, replica::MemberSight> sights;
  bool is_large = false;
};

struct Roster final {
  size_t CountLearners() const {
    return std::ranges::count_if(members, [](const auto& one) { return one.second.is_learner; });
  }

  MemberRefusal CheckPeers(const Member& member) const {
    if (member.peers.size() != kMemberShards) return MemberRefusal::kBadPeers;
    for (const auto& [id, other] : members) {
      if (id != member.id &&
          std::ranges::find_first_of(other.peers, member.peers) != other.peers.end())
        return MemberRefusal::kPeersExist;
    }
    return MemberRefusal::kNone;
  }

  MemberRefusal Add(const Member& member, bool is_large) {
    if (member.id == NodeId(0)) return MemberRefusal::kMalformed;
    if (members.contains(member.id) || successors.contains(member.id))
      return MemberRefusal::kIdExists;
    if (CheckPeers(member) != MemberRefusal::kNone) return CheckPeers(member);
    (members[member.id] = member).directories.clear();
    if (members.size() > (is_large ? 127U : 63U)) return MemberRefusal::kTooManyMembers;
    return member.is_learner ? CheckLearners(is_large) : MemberRefusal::kNone;
  }

  MemberRefusal CheckLearners(bool is_large) const {
    return is_large || CountLearners() <= 15 ? MemberRefusal::kNone
                                             : MemberRefusal::kTooManyLearners;
  }

  static MemberRefusal Register(Member& member, const std::vector<uint64_t>& directories) {
    if (directories.size() > kMemberShards) return MemberRefusal::kMalformed;
    member.directories.resize(kMemberShards);
    for (size_t i = 0; i < directories.size(); ++i) {
      if (member.directories[i] == 0) member.directories[i] = directories[i];
      if (directories[i] != 0 && directories[i] != member.directories[i])
        return MemberRefusal::kOtherDirectory;
    }
    return MemberRefusal::kNone;
  }

  MemberRefusal Found(const std::set<NodeId>& voters) {
    if (founders.empty())
      std::ranges::copy_if(voters, std::back_inserter(founders),
                           [&](NodeId id) { return members.contains(id); });
    return founders.empty() ? MemberRefusal::kNoVoterLeft : MemberRefusal::kNone;
  }

  static bool HasStarted(const Member& member) {
    return !member.directories.empty() && std::ranges::min(member.directories) > 0;
  }

  MemberRefusal Take(const MemberStep& step, Circumstances& now) {
    const Member& said = step.member;
    if (step.kind == StepKind::kAdd) return Add(said, now.is_large);
    if (step.kind == StepKind::kFound) return Found(now.voters);
    if (!members.contains(said.id)) return MemberRefusal::kNotFound;
    Member& member = members[said.id];
    switch (step.kind) {
      case StepKind::kRemove:
        members.erase(said.id);
        successors[said.id];
        return MemberRefusal::kNone;
      case StepKind::kPromote:
        if (!std::exchange(member.is_learner, false)) return MemberRefusal::kNotLearner;
        return now.sights[said.id].is_caught_up && HasStarted(member)
                   ? MemberRefusal::kNone
                   : MemberRefusal::kLearnerNotReady;
      case StepKind::kDemote:
        return std::exchange(member.is_learner, true) ? MemberRefusal::kNone
                                                      : CheckLearners(now.is_large);
      case StepKind::kUpdate:
        member.peers = said.peers;
        return CheckPeers(member);
      case StepKind::kPublish:
        member.name = said.name;
        member.client_urls = said.client_urls;
        return MemberRefusal::kNone;
      default:
        return Register(member, said.directories);
    }
  }

  // Leaves the roster half changed if it refuses.
  MemberRefusal Change(const std::vector<MemberStep>& steps, Circumstances now) {
    std::set<NodeId> voters = now.voters;
    std::vector<NodeId> added;
    bool moves_quorum = false;
    for (const MemberStep& step : steps) {
      if (const auto refusal = Take(step, now); refusal != MemberRefusal::kNone) return refusal;
      const bool leaves = step.kind == StepKind::kRemove || step.kind == StepKind::kDemote;
      moves_quorum |=
          step.kind == StepKind::kPromote || (leaves && now.voters.contains(step.member.id));
      if (step.kind == StepKind::kPromote) voters.insert(step.member.id);
      if (step.kind == StepKind::kAdd && !step.member.is_learner) added.push_back(step.member.id);
    }
    for (const MemberStep& step : steps) {
      if (step.kind == StepKind::kRemove) successors[step.member.id] = added;
    }
    std::erase_if(voters, [&](NodeId id) { return !WantsVote(id); });
    if (CountLearners() == members.size() || (moves_quorum && voters.empty()))
      return MemberRefusal::kNoVoterLeft;
    const auto active =
        std::ranges::count_if(voters, [&](NodeId id) { return now.sights[id].is_active; });
    return !moves_quorum || active > std::ssize(voters) / 2 ? MemberRefusal::kNone
                                                            : MemberRefusal::kUnhealthy;
  }

  bool WantsVote(NodeId id) const { return members.contains(id) && !members.at(id).is_learner; }
  bool operator==(const Roster&) const = default;

  std::map<NodeId, Member> members;
  std::map<NodeId, std::vector<NodeId>> successors;  // of the removed members
  std::vector<NodeId> founders;
};

Roster RosterOf(const replica::MemberList& list) {
  Roster roster;
  for (const Member& member : list.members) roster.members[member.id] = member;
  for (const replica::RemovedMember& removed : list.removed)
    roster.successors[removed.member.id] = removed.until;
  roster.founders = list.founders;
  return roster;
}

class MembersTrial final {
 public:
  explicit MembersTrial(Trial& trial) : trial_(trial) {
    constexpr std::array<uint64_t, 8> kSizes = {1, 1, 2, 3, 5, 30, 62, 126};
    std::vector<Member> initial;
    for (uint64_t count = trial.OneOf(kSizes); count > 0; --count) {
      initial.push_back(NewMember());
      configuration_.voters.push_back(initial.back().id);
    }
    std::ranges::sort(configuration_.voters);
    list_ = replica::InitialList(initial);
  }

  void Run() {
    while (trial_.NextStep(list_.initial.size() > 50 ? kMemberSteps / 3 : kMemberSteps)) {
      Change();
      if (trial_.OneIn(3)) Reconfigure();
      if (trial_.OneIn(8)) CheckEncodings();
    }
  }

 private:
  Member NewMember() {
    Member member;
    member.id = NodeId(trial_.Number());
    member.name = absl::StrCat("m", ++names_);
    member.peers = {member.name + ":1", member.name + ":2"};
    member.client_urls = {member.name};
    return member;
  }

  MemberStep DrawStep(bool is_first) {
    MemberStep step{static_cast<StepKind>(1 + trial_.Below(trial_.OneIn(4) ? 8 : 7)), NewMember()};
    if (step.kind == StepKind::kRemove && list_.members.size() <= list_.initial.size() &&
        !trial_.OneIn(4))
      step.kind = StepKind::kAdd;
    Member& member = step.member;
    if ((step.kind == StepKind::kAdd) == trial_.OneIn(16))
      member.id = trial_.OneOf(list_.members).id;
    if (!list_.removed.empty() && trial_.OneIn(20))
      member.id = trial_.OneOf(list_.removed).member.id;
    if (trial_.OneIn(50)) member.id = NodeId(0);
    if (trial_.OneIn(12)) member.peers[1] = trial_.OneOf(list_.members).peers[0];
    // A later step may find no member to compare the number with.
    if (is_first && trial_.OneIn(12)) member.peers.resize(trial_.Below(kMemberShards));
    member.is_learner = trial_.OneIn(2);
    member.directories.resize(trial_.OneIn(6) ? trial_.Below(4) : kMemberShards);
    for (uint64_t& directory : member.directories)
      directory = trial_.OneIn(6) ? trial_.Below(3) : 1;
    return step;
  }

  void Change() {
    replica::MemberChange change;
    do {
      change.steps.push_back(DrawStep(change.steps.empty()));
    } while (trial_.OneIn(3));
    Circumstances now{{configuration_.voters.begin(), configuration_.voters.end()},
                      {},
                      version_ >= 7 && !list_.founders.empty()};
    std::vector<replica::MemberSight> sights;
    for (const Member& member : list_.members) {
      if (!trial_.OneIn(10))
        sights.push_back(now.sights[member.id] = {member.id, !trial_.OneIn(4), !trial_.OneIn(4)});
    }
    const std::string bytes =
        replica::WithSights(replica::EncodeMemberChange(change), sights).value();
    const std::string cut = bytes.substr(0, trial_.Below(bytes.size()));
    trial_.Expect(!replica::DecodeMemberChange(cut) && !replica::WithSights(cut, {}) &&
                      replica::Grant(cut, configuration_, list_) == MemberRefusal::kMalformed,
                  "a truncated change is accepted");
    const Roster before = RosterOf(list_);
    const uint64_t version = list_.version;
    Roster after = before;
    const MemberRefusal expected = after.Change(change.steps, now);
    if (expected != MemberRefusal::kNone) after = before;
    const MemberRefusal refusal = replica::Grant(bytes, configuration_, list_, version_);
    trial_.Expect(replica::DecodeRefusal(replica::EncodeRefusal(refusal)) == expected,
                  "a change of members gets refusal ", static_cast<int>(refusal), " instead of ",
                  static_cast<int>(expected));
    trial_.Expect(RosterOf(list_) == after && list_.version == version + (after == before ? 0 : 1),
                  "a change leaves the wrong members");
    const auto in_full = std::ranges::count_if(
        list_.removed, [](const auto& one) { return !one.member.peers.empty(); });
    trial_.Expect(in_full == std::min<ptrdiff_t>(std::ssize(list_.removed), 16),
                  "the wrong removed members keep their addresses");
  }

  void Reconfigure() {
    const Roster roster = RosterOf(list_);
    const uint64_t salt = trial_.Number();
    const auto is_ready = [&](const Member& member) {
      return sim::KeyOf(salt, member.id.value()) % 4 != 0;
    };
    const auto voted = [&](NodeId id) { return raft::IsVoter(configuration_, id); };
    std::set<NodeId> voters;
    for (const auto& [id, member] : roster.members) {
      if (!member.is_learner && (voted(id) || (Roster::HasStarted(member) && is_ready(member))))
        voters.insert(id);
    }
    const auto is_awaited = [&](NodeId id) { return roster.WantsVote(id) && !voters.contains(id); };
    for (const auto& [id, successors] : roster.successors) {
      if (voted(id) && std::ranges::any_of(successors, is_awaited)) voters.insert(id);
    }
    if (std::ranges::none_of(voters, voted))
      voters.insert(configuration_.voters.begin(), configuration_.voters.end());
    configuration_ = replica::Wanted(list_, configuration_, is_ready);
    raft::CheckConfiguration(configuration_);
    trial_.Expect(std::ranges::equal(configuration_.voters, voters),
                  "a leader wants the wrong voters");
    const std::vector<NodeId> placed = raft::Members(configuration_);
    bool is_final = placed.size() == roster.members.size();
    for (const auto& [id, member] : roster.members) {
      trial_.Expect(std::ranges::count(placed, id) == 1, "a member has no place");
      is_final &= voters.contains(id) != member.is_learner;
    }
    trial_.Expect(replica::IsFinal(list_, configuration_) == is_final, "IsFinal is wrong");
  }

  // Returns what `bytes` decode to. A byte less or more must be refused.
  template <typename Decode>
  auto DecodeExactly(const std::string& bytes, const Decode& decode) {
    trial_.Expect(
        !decode(bytes.substr(0, trial_.Below(bytes.size()))).ok() && !decode(bytes + '\0').ok(),
        "members of the wrong length are accepted");
    return decode(bytes).value();
  }

  void CheckEncodings() {
    trial_.Expect(
        DecodeExactly(EncodeMemberList(list_), replica::DecodeMemberList) == list_ &&
            DecodeExactly(EncodeMembers(list_.members), replica::DecodeMembers) == list_.members &&
            DecodeExactly(replica::EncodeJoinInfo({ClusterId(7), list_}), replica::DecodeJoinInfo)
                    .list == list_,
        "members change in a round trip");
    replica::MemberList twice = list_;
    std::vector<Member>& members = trial_.OneIn(2) ? twice.members : twice.initial;
    members.push_back(members.back());
    trial_.Expect(!replica::DecodeMemberList(EncodeMemberList(twice)).ok() &&
                      !replica::DecodeMembers(EncodeMembers(members)).ok(),
                  "a member may be listed twice");
  }

  Trial& trial_;
  const uint32_t version_ = trial_.OneIn(2) ? 6 : 7;
  uint64_t names_ = 0;
  replica::MemberList list_;
  raft::Configuration configuration_;
};

}  // namespace

void TryMembers(Trial& trial) { MembersTrial(trial).Run(); }

}  // namespace lockstep::replication
