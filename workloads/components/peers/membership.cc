// The decisions about members, over generated states: which peer may connect, which member is
// spare, and which of two rival clusters gives way.
#include <bit>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "framework/node/directory/identity.h"
#include "framework/node/peers/node_members.h"
#include "framework/node/safety/census.h"
#include "framework/node/safety/rivalry.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

replica::Member StartedMember(uint64_t id) {
  return {NodeId(id), Text("n", id), {Text("n", id, ":1")}, {}, false, {100 + id}};
}

class MembershipTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = MembershipTrial;
    Steps(900, {&Self::Admit, &Self::CountCopies, &Self::MeetRival});
    Steps(100, {&Self::CountCopiesOfAllMembers});
  }

 private:
  using Refusal = wire::HelloRefusal;

  // This node is 1. Node 2 is a member, 3 was removed, and 4 is unknown.
  void Admit() {
    const bool is_wiped = OneIn(5);
    const uint64_t directory = is_wiped ? 7 : 101;
    const replica::PeerRecords records(environment_.disk, "shard-0");
    replica::NodeMembers members({ClusterId(5), NodeId(1), ShardId(0), directory}, records);
    Expect("a node without a list knows nobody",
           members.CheckSelf().ok() && members.Addresses().empty() &&
               members.DirectoryOf(NodeId(2)) == 0 && !members.SetLeaders({NodeId(3)}));
    const bool is_own_list = !OneIn(4);
    members.SetList(std::make_shared<replica::MemberList>(replica::MemberList{
                        2, {StartedMember(1), StartedMember(2)}, {{StartedMember(3), {}}}, {}}),
                    is_own_list ? replica::NodeMembers::Source::kOwnGroup
                                : replica::NodeMembers::Source::kOtherShard);
    const auto configured = Pick<std::set<NodeId>>({{}, {NodeId(2)}, {NodeId(2), NodeId(3)}});
    members.SetConfigured(configured);
    members.SetHistory(Pick({0, 8, 9}));
    const bool is_gone = is_own_list && configured.size() == 1;
    Equal("whether a node may run", members.CheckSelf().ok(), !is_wiped);
    Greet(members, is_gone);
    HearRefusal(members);
    const bool leads = OneIn(2);
    members.SetLeaders({NodeId(leads ? 3 : 2)});
    for (const uint64_t id : {1, 2, 4, 5}) members.AddGuest(NodeId(id), id == 5 ? "" : "guest:1");
    const std::string scheme = PickText({"", "https://"});
    Equal("whether a scheme is news", members.NoteScheme(NodeId(2), scheme + "x:1"),
          !scheme.empty());
    Expect("a known scheme or a guest's is not",
           !members.NoteScheme(NodeId(Pick({2, 4})), scheme + "x:1"));
    std::string dialed;
    for (const auto& [id, address] : members.Addresses()) dialed += address + " ";
    Equal("the dialed peers", dialed,
          Text(scheme, "n2:1 ", configured.size() == 2 || (leads && !is_gone) ? "n3:1 " : "",
               "guest:1 "));
    const size_t before = members.Addresses().size();
    for (uint64_t i = 0; i < 140; ++i) members.AddGuest(NodeId(10 + i / 2), "guest:1");
    Equal("the limit on guests", members.Addresses().size(), before + 63);
  }

  void Greet(const replica::NodeMembers& members, bool is_gone) {
    const uint64_t flaw = Below(10);
    const uint64_t peer = flaw == 0 ? 1 : flaw < 8 ? 2 : 2 + Below(3);
    Given(Text("flaw ", flaw, " of ", peer));
    wire::Hello hello;
    hello.node = NodeId(peer);
    hello.to = NodeId(flaw == 1 ? 2 : 1);
    hello.shard = ShardId(flaw == 2 ? 1 : 0);
    hello.cluster = ClusterId(flaw == 3 ? 6 : 5);
    hello.history = flaw == 4 ? 20 : Below(2) * members.history();
    hello.directory = flaw == 5 ? Below(2) : 100 + peer;
    hello.expected_directory = flaw == 6 ? 55 : Below(2) * members.self().directory;
    Refusal wanted = peer == 3 && is_gone ? Refusal::kRemoved : Refusal::kNone;
    if (flaw <= 2 || flaw == 6) wanted = Refusal::kNotMeant;
    if (flaw == 5) wanted = Refusal::kOtherDirectory;
    if (flaw == 3 || (members.history() != 0 && (flaw == 4 || (flaw == 6 && hello.history == 0))))
      wanted = Refusal::kOtherCluster;
    const replica::NodeMembers::Verdict verdict = members.Admit(hello);
    Equal("the answer to a hello", static_cast<int>(verdict.refusal), static_cast<int>(wanted));
    Equal("whether a hello stops the node", !verdict.fatal.ok(),
          flaw == 6 && wanted == Refusal::kNotMeant);
    Equal("whether a connection may stay", members.StillAdmits(hello.node, hello.directory),
          flaw != 5 && wanted != Refusal::kRemoved);
  }

  // Only a peer of the node's own history can stop it.
  void HearRefusal(const replica::NodeMembers& members) {
    const uint64_t own = members.history();
    const wire::HelloAnswer answer{
        Pick({Refusal::kRemoved, Refusal::kOtherDirectory, Refusal::kOutdated}),
        PickText({"", "this cluster was recovered"}), "", Pick<uint64_t>({0, own, 20})};
    bool stops = own == 0 || answer.history != 20;
    if (answer.history == 0 && answer.refusal == Refusal::kRemoved)
      stops = own != 9 && answer.error.empty();
    if (answer.history == 0 && answer.refusal == Refusal::kOtherDirectory) stops = own == 0;
    Equal("whether a refusal stops the node", !members.Heard(answer).ok(), stops);
    Equal("whether it counts as a removal", replica::WasRemoved(members.Heard(answer)),
          stops && answer.refusal == Refusal::kRemoved);
    Ok("another refusal",
       members.Heard({Pick({Refusal::kOtherCluster, Refusal::kNotMeant}), "", "", own}));
  }

  // Sets of the nodes 1 to 5 are bits here.
  static std::vector<NodeId> Nodes(uint64_t set) {
    std::vector<NodeId> nodes;
    for (; set != 0; set &= set - 1) nodes.emplace_back(std::countr_zero(set) + 1);
    return nodes;
  }
  static bool IsMajority(uint64_t some, uint64_t voters) {
    return 2 * std::popcount(some & voters) > std::popcount(voters);
  }

  void CountCopies() {
    const uint64_t voters = 1 + Below(31);
    const uint64_t outgoing = OneIn(4) ? 1 + Below(31) : voters;
    const uint64_t planned = OneIn(3) ? 1 + Below(31) : voters;
    const uint64_t current = UpTo(31);
    const uint64_t removed = OneIn(2) ? 0 : Below(32) & 30;
    const int copies = static_cast<int>(1 + Below(4));
    const bool replaces = OneIn(2);
    Given(Text(voters, " ", outgoing, " ", planned, " ", current, " ", removed));
    replica::Census census{
        {}, {{{GroupId(2), "g", Nodes(planned), Nodes(voters), static_cast<size_t>(copies)}}}};
    for (const NodeId id : Nodes(31 & ~removed))
      census.list.members.push_back(StartedMember(id.value()));
    for (const NodeId id : Nodes(removed))
      census.list.removed.push_back({StartedMember(id.value()), Nodes(replaces ? 1 : 0)});
    replica::GroupCopies& group = census.groups[0];
    group.configuration.voters = Nodes(voters);
    if (outgoing != voters) group.configuration.outgoing = Nodes(outgoing);
    for (const NodeId id : Nodes(current)) group.current.insert(id);
    if ((current & 2) == 0) group.diverged = {NodeId(2)};
    const auto both = [&](const auto& holds) { return holds(voters) && holds(outgoing); };
    const auto serves = [&](uint64_t running) {
      return both([&](uint64_t half) { return IsMajority(running, half); });
    };
    const auto has_copies = [&](uint64_t among) {
      return both([&](uint64_t half) { return std::popcount(half & among & ~removed) >= copies; });
    };
    const std::string missing = replica::Summarize(replica::MissingCopies(census));
    Equal("whether a group has all copies", missing.empty(),
          serves(current) && has_copies(current));
    if (!missing.empty())
      Equal(
          "what it is told",
          Text(absl::StrContains(missing, "no quorum"), absl::StrContains(missing, "state of n2")),
          Text(!serves(current), group.diverged.size()));
    // The questions are about node 1.
    const bool matters =
        ((voters | outgoing | (serves(current) ? planned & current : planned)) & 1) != 0;
    Equal("whether a member may stop", replica::RisksOfStopping(census, NodeId(1)).empty(),
          !matters ||
              (serves(current & 30) && (planned % 2 == 0 || IsMajority(current & 30, planned))));
    const bool hands_over = OneIn(2);
    const bool survives = both([&](uint64_t half) {
      return (hands_over && (half & ~current) == 0) || IsMajority(current & ~removed, half & 30);
    });
    Equal("whether it may be removed",
          replica::RisksOfRemoving(census, {NodeId(1)}, hands_over).empty(),
          !matters || (serves(current) && survives));
    const bool is_new = OneIn(3);
    const bool is_next = is_new || 5 - std::popcount(removed) <= copies ||
                         (replaces && ((voters | outgoing) & removed) != 0);
    const bool is_given_up = !serves(current) && !IsMajority(~removed, voters);
    Equal("whether it awaits a copy", replica::AwaitedCopies(census, NodeId(1), is_new).size(),
          (voters & outgoing & 1) != 0 ? serves(current) && current % 2 == 0
                                       : is_next && !is_given_up && !has_copies(31));
    Equal("what a stranger awaits", replica::AwaitedCopies(census, NodeId(9), is_new).size(), 0);
  }

  // A group without a placement wants a copy on each member that is not a learner.
  void CountCopiesOfAllMembers() {
    const uint64_t members = 1 | Below(32);
    const uint64_t learners = OneIn(2) ? 0 : Below(32) & members & 30;
    const uint64_t wanted = members & ~learners;
    const uint64_t voters = OneIn(2) ? wanted : (Below(32) & wanted) | std::bit_floor(wanted);
    const uint64_t current = UpTo(31) & members;
    Given(Text(members, " ", learners, " ", voters, " ", current));
    replica::Census census{{}, {{{GroupId(2), "g"}}}};
    for (const NodeId id : Nodes(members)) {
      census.list.members.push_back(StartedMember(id.value()));
      census.list.members.back().is_learner = (learners >> (id.value() - 1) & 1) != 0;
    }
    census.groups[0].configuration.voters = Nodes(voters);
    for (const NodeId id : Nodes(current)) census.groups[0].current.insert(id);
    const bool serves = IsMajority(current, voters);
    Equal("whether a group has all copies", replica::MissingCopies(census).empty(),
          (voters & current) == wanted);
    // The questions are about node 1. With a current copy it may become a voter at any moment.
    const uint64_t next = voters | (current & wanted);
    Equal("whether a member may stop", replica::RisksOfStopping(census, NodeId(1)).empty(),
          (serves && next % 2 == 0) ||
              (IsMajority(current & 30, voters) && IsMajority(current & 30, next)));
    Equal("whether it awaits a copy", replica::AwaitedCopies(census, NodeId(1), OneIn(2)).size(),
          voters % 2 == 0 || (serves && current % 2 == 0));
  }

  // Both sides have 10 commands of each group in common. The report takes its way over the wire.
  replica::RivalSide DrawSide(bool is_forced, uint64_t writes) {
    replica::HistoryReport report;
    report.cluster = {ClusterId(3),
                      replica::InitialList({StartedMember(1), StartedMember(2), StartedMember(3)})};
    if (is_forced)
      report.cluster = {replica::RestoredCluster(ClusterId(3), ""),
                        {2, {StartedMember(1)}, {{StartedMember(2), {}}}, {StartedMember(1)}}};
    report.tag = is_forced ? 5 : 3;
    report.is_restored = is_forced;
    report.is_established = OneIn(2);
    report.first_group = GroupId(1);
    const uint64_t further = UpTo(writes);
    for (const uint64_t id : {1, 2}) {
      replica::HistoryReport::Group& group = report.groups[GroupId(id)];
      group = {raft::Index(14 + (id == 1 ? writes - further : further)),
               {},
               {true, 4, {}, {{1, 0}, {2, 10}}}};
      if (is_forced) group.lineage.forks = {{3, 1, 10}};
    }
    const std::string bytes = replica::EncodeHistoryReport(report);
    Expect("a report that is cut off is refused",
           !replica::DecodeHistoryReport(bytes.substr(0, Below(bytes.size()))).ok());
    replica::RivalSide side{{}, {is_forced ? "n1:1" : "n2:1"}};
    side.report.cluster = report.cluster;
    side.report.Merge(Ok("a history report", replica::DecodeHistoryReport(bytes)));
    if (!is_forced && !OneIn(3)) side.running.insert("n3:1");
    return side;
  }

  void MeetRival() {
    const uint64_t forced_writes = Below(3);
    const uint64_t old_writes = Below(3);
    const replica::RivalSide forced = DrawSide(true, forced_writes);
    replica::RivalSide old = DrawSide(false, old_writes);
    const bool has_quorum = old.running.size() == 2;
    Given(Text(forced_writes, " against ", old_writes, " writes, quorum ", has_quorum));
    const replica::WritesSinceParting writes = replica::CountWrites(old.report, forced.report);
    Equal("the writes since the parting", writes.first_group + writes.other_groups, old_writes);
    Equal("whether a forced cluster was used", replica::HasWrittenSinceRecovery(forced.report),
          forced_writes > 0);
    const replica::Rivalry of_old = replica::JudgeRivalry(old, forced, OneIn(2));
    const replica::Rivalry of_forced = replica::JudgeRivalry(forced, old, false);
    Equal("whether the old cluster yields", of_old.yields,
          old_writes <= forced_writes && !(has_quorum && old.report.is_established));
    Equal("whether the forced cluster yields", of_forced.yields,
          has_quorum && forced_writes == 0 && old_writes > 0);
    Equal("who is superseded", Text(of_old.is_superseded, of_forced.is_superseded),
          Text(of_old.yields && forced_writes > 0, of_forced.yields));
    Equal("who is unhealthy", Text(of_old.fails_health, of_forced.fails_health),
          Text(!of_forced.yields, has_quorum && !of_old.yields));
    Contains("how to keep the old cluster", of_old.choices.at(0),
             has_quorum ? "member remove 1 " : "--force-new-cluster");
    Equal("whether its verdict must be deleted", absl::StrContains(of_old.choices[0], "GAVE_WAY"),
          of_old.is_superseded);
    Equal("whether an automatic cluster yields", replica::JudgeRivalry(forced, old, true).yields,
          has_quorum && !of_old.yields && forced_writes <= old_writes);
    // A release before 0.6.0 reports only its members.
    old.report = Ok("an older report",
                    replica::DecodeHistoryReport(replica::EncodeJoinInfo(old.report.cluster)));
    Equal("whether it yields to an older release",
          replica::JudgeRivalry(forced, old, OneIn(2)).yields, has_quorum && forced_writes == 0);
  }
};

}  // namespace

void TryMembership(const Setup& setup) { MembershipTrial(setup).Run(); }

}  // namespace lockstep::components
