#include "framework/node/safety/census.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/members/peer_address.h"
#include "framework/raft/configuration.h"

namespace lockstep::replica {
namespace {

constexpr ptrdiff_t kRisksShownMax = 3;

using VoterSet = std::vector<NodeId>;

bool IsAmong(const VoterSet& voters, NodeId node) { return std::ranges::count(voters, node) > 0; }

// Questions about one group.
class CopyCount final {
 public:
  CopyCount(const MemberList& list, const GroupCopies& group) : list_(list), group_(group) {}

  bool HasQuorum() const {
    return std::ranges::all_of(Halves(),
                               [&](const VoterSet& half) { return HasMajority(half, {}); });
  }

  bool ReliesOn(NodeId node) const {
    if (raft::IsVoter(group_.configuration, node)) return true;
    if (HasQuorum()) return IsCurrent(node) && IsAmong(NextVoters(), node);
    // The configuration may be stale, and any copy may be the newest.
    if (is_placed()) return IsAmong(group_.plan.voters, node) || IsAmong(group_.plan.serving, node);
    const Member* const member = list_.Find(node);
    return member != nullptr && member->has_started();
  }

  bool SurvivesStop(NodeId node) const {
    std::vector<VoterSet> quorums = Halves();
    // The leader may switch to these at any moment.
    if (IsAmong(NextVoters(), node)) quorums.push_back(NextVoters());
    return std::ranges::all_of(quorums,
                               [&](const VoterSet& one) { return HasMajority(one, {node}); });
  }

  bool SurvivesRemoval(const std::set<NodeId>& nodes, bool hands_over) const {
    std::set<NodeId> leaving = nodes;
    for (const RemovedMember& removed : list_.removed) leaving.insert(removed.member.id);
    return HasQuorum() && std::ranges::all_of(Halves(), [&](VoterSet half) {
             if (hands_over && CountCurrent(half, {}) == half.size()) return true;
             std::erase_if(half, [&](NodeId id) { return nodes.contains(id); });
             return HasMajority(half, leaving);
           });
  }

  bool HasAllCopies() const {
    return std::ranges::all_of(Halves(), [&](const VoterSet& half) {
      return CountCurrent(Staying(half), {}) >= WantedCopies();
    });
  }

  bool IsAwaitedBy(const Member& self, bool is_new) const {
    const auto votes = [&](const VoterSet& half) { return IsAmong(half, self.id); };
    if (std::ranges::all_of(Halves(), votes)) return HasQuorum() && !IsCurrent(self.id);
    const VoterSet& voters = group_.configuration.voters;
    // An operator has given up its quorum, so no repair will come.
    if (is_placed() && !HasQuorum() &&
        2 * Staying(group_.plan.serving).size() <= group_.plan.serving.size() &&
        2 * Staying(voters).size() <= voters.size())
      return false;
    if (!is_placed()) return true;
    const auto is_short = [&](const VoterSet& half) {
      return Staying(half).size() < WantedCopies();
    };
    // Other members stay ready during a repair, or a restart of all would leave no one to serve.
    return std::ranges::any_of(Halves(), is_short) &&
           (is_new || list_.members.size() <= WantedCopies() || HasPredecessorOf(self));
  }

  size_t WantedCopies() const {
    if (is_placed()) return group_.plan.copies;
    return static_cast<size_t>(std::ranges::count(list_.members, false, &Member::is_learner));
  }

  std::string Describe(const std::string& risk) const {
    std::set<std::string> voters;
    for (const VoterSet& half : Halves()) {
      for (const NodeId id : half) voters.insert(DescribeVoter(id));
    }
    std::set<std::string> diverged;
    for (const NodeId id : group_.diverged) diverged.insert(NameOf(id));
    const std::string advice = diverged.empty() ? ""
                                                : absl::StrCat("; repair the diverged state of ",
                                                               absl::StrJoin(diverged, ", "),
                                                               " first (see lockstep doctor)");
    const char* const outage =
        group_.held.empty() ? "has no quorum" : "is held at an entry (see lockstep doctor)";
    return absl::StrCat(group_.plan.name, " ", HasQuorum() ? risk : outage, ": its voters are ",
                        voters.empty() ? "unknown" : absl::StrJoin(voters, ", "), advice);
  }

 private:
  bool is_placed() const { return !group_.plan.voters.empty(); }
  bool IsCurrent(NodeId id) const { return group_.current.contains(id); }

  std::vector<VoterSet> Halves() const {
    std::vector<VoterSet> halves = {group_.configuration.voters};
    if (group_.configuration.joint()) halves.push_back(group_.configuration.outgoing);
    return halves;
  }

  VoterSet NextVoters() const {
    if (is_placed()) return group_.plan.voters;
    VoterSet next;
    for (const Member& member : list_.members) {
      if (!member.is_learner &&
          (IsCurrent(member.id) || raft::IsVoter(group_.configuration, member.id)))
        next.push_back(member.id);
    }
    return next;
  }

  VoterSet Staying(VoterSet voters) const {
    std::erase_if(voters, [&](NodeId id) { return list_.FindRemoved(id) != nullptr; });
    return voters;
  }

  size_t CountCurrent(const VoterSet& voters, const std::set<NodeId>& except) const {
    return static_cast<size_t>(std::ranges::count_if(
        voters, [&](NodeId id) { return IsCurrent(id) && !except.contains(id); }));
  }

  bool HasMajority(const VoterSet& voters, const std::set<NodeId>& except) const {
    return 2 * CountCurrent(voters, except) > voters.size();
  }

  bool HasPredecessorOf(const Member& self) const {
    return std::ranges::any_of(list_.removed, [&](const RemovedMember& old) {
      return raft::IsVoter(group_.configuration, old.member.id) &&
             (IsAmong(old.until, self.id) ||
              std::ranges::equal(old.member.peers, self.peers, IsSameSocket));
    });
  }

  std::string NameOf(NodeId id) const {
    const Member* const member = list_.FindAny(id);
    return member == nullptr || member->name.empty() ? absl::StrCat(absl::Hex(id.value()))
                                                     : member->name;
  }

  std::string DescribeVoter(NodeId id) const {
    const std::string name = NameOf(id);
    if (group_.diverged.contains(id)) return name + " (diverged)";
    if (list_.FindRemoved(id) != nullptr) return name + " (removed)";
    if (group_.held.contains(id)) return name + " (held)";
    return name + (IsCurrent(id) || !HasQuorum() ? "" : " (down or behind)");
  }

  const MemberList& list_;
  const GroupCopies& group_;
};

GroupCopies WithoutHeldCopies(GroupCopies group) {
  for (const NodeId node : group.held) group.current.erase(node);
  return group;
}

}  // namespace

Risks RisksOfStopping(const Census& census, NodeId node) {
  Risks risks;
  for (const GroupCopies& group : census.groups) {
    const GroupCopies counted = group.held == group.current ? group : WithoutHeldCopies(group);
    const CopyCount count(census.list, counted);
    if (count.ReliesOn(node) && !count.SurvivesStop(node))
      risks.push_back(count.Describe("would lose its quorum"));
  }
  return risks;
}

Risks RisksOfRemoving(const Census& census, const std::set<NodeId>& nodes, bool hands_over) {
  Risks risks;
  for (const GroupCopies& group : census.groups) {
    const GroupCopies counted = WithoutHeldCopies(group);
    const CopyCount count(census.list, counted);
    const bool is_affected =
        std::ranges::any_of(nodes, [&](NodeId id) { return count.ReliesOn(id); });
    if (is_affected && !count.SurvivesRemoval(nodes, hands_over))
      risks.push_back(count.Describe("would have too few copies"));
  }
  return risks;
}

std::string DescribeMissingCopies(const MemberList& list, const GroupCopies& group) {
  const CopyCount count(list, group);
  if (count.HasQuorum() && count.HasAllCopies()) return "";
  return count.Describe(absl::StrCat("has fewer than ", count.WantedCopies(), " current copies"));
}

Risks MissingCopies(const Census& census) {
  Risks risks;
  for (const GroupCopies& group : census.groups) {
    if (std::string risk = DescribeMissingCopies(census.list, WithoutHeldCopies(group));
        !risk.empty())
      risks.push_back(std::move(risk));
  }
  return risks;
}

Risks AwaitedCopies(const Census& census, NodeId self, bool is_new) {
  Risks risks;
  const Member* const member = census.list.Find(self);
  if (member == nullptr) return risks;
  for (const GroupCopies& group : census.groups) {
    const CopyCount count(census.list, group);
    if (count.IsAwaitedBy(*member, is_new))
      risks.push_back(count.Describe("is waiting for a copy"));
  }
  return risks;
}

std::string Summarize(const Risks& risks) {
  const ptrdiff_t shown = std::min(std::ssize(risks), kRisksShownMax);
  std::string text = absl::StrJoin(risks.begin(), risks.begin() + shown, "; ");
  if (shown < std::ssize(risks))
    absl::StrAppend(&text, "; and ", std::ssize(risks) - shown, " more");
  return text;
}

}  // namespace lockstep::replica
