// Two clusters from a family of restores and forced recoveries meet. The model knows each command
// of each history, so it knows what either side would lose by giving way.
#include "framework/node/safety/rivalry.h"

#include <algorithm>

#include "framework/node/directory/identity.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class RivalryTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    Steps(150, {&RivalryTrial::MeetRelative, &RivalryTrial::MeetRelative,
                &RivalryTrial::MeetOlderRelease});
  }

 private:
  using Report = replica::HistoryReport;
  static constexpr GroupId kFirst{1};
  static constexpr GroupId kIdle{2};

  struct History final {
    ClusterId cluster;
    uint64_t tag = 0;
    std::vector<uint64_t> commands{};  // each is unique
    replica::Lineage lineage{};
  };

  void Write(History& history) {
    for (int64_t left = Pick({0, 0, 1, 3}); left > 0; --left)
      history.commands.push_back(++numbers_);
  }

  History Found(uint64_t cluster) {
    History history{ClusterId(cluster), 2 * ++numbers_};
    history.lineage.elections = {{1, 0}};
    Write(history);
    return history;
  }

  // It may lack the parent's newest commands.
  History Recover(const History& parent) {
    History child = parent;
    const replica::Lineage::Election last = parent.lineage.elections.back();
    child.commands.resize(last.commands + UpTo(parent.commands.size() - last.commands));
    child.cluster = replica::RestoredCluster(parent.cluster, Word());
    child.tag = 2 * ++numbers_;
    child.lineage.AddFork({parent.tag, last.term, child.commands.size()});
    child.lineage.elections.push_back({last.term + 1, child.commands.size()});
    Write(child);
    return child;
  }

  static uint64_t WritesOnlyIn(const History& one, const History& other) {
    return static_cast<uint64_t>(one.commands.end() -
                                 std::ranges::mismatch(one.commands, other.commands).in1);
  }

  static replica::Member MemberWith(uint64_t id) {
    return {NodeId(id), Text("n", id), {Text("n", id, ":2380")}, {}, false, {id}};
  }

  replica::RivalSide SideOf(const History& history) {
    replica::RivalSide side;
    Report& report = side.report;
    report.cluster = {history.cluster, replica::InitialList({MemberWith(1)})};
    for (uint64_t id = 2; id <= 3; ++id) {
      if (OneIn(4)) continue;
      replica::Member& member = report.cluster.list.members.emplace_back(MemberWith(id));
      member.is_learner = OneIn(5);
      if (OneIn(5)) member.directories.clear();
    }
    for (const replica::Member& member : report.cluster.list.members) {
      if (!OneIn(3)) side.running.insert(member.peers[0]);
    }
    report.tag = history.tag;
    report.is_restored = !history.lineage.forks.empty();
    report.has_leader = OneIn(2);
    report.is_established = OneIn(2);
    report.first_group = kFirst;
    report.groups[kFirst] = {raft::Index(history.commands.size()), {}, history.lineage};
    if (OneIn(3)) report.groups[kIdle].lineage.forks = history.lineage.forks;
    const std::string bytes = replica::EncodeHistoryReport(report);
    Expect("a truncated report is refused",
           !replica::DecodeHistoryReport(bytes.substr(0, Below(bytes.size()))).ok());
    report = Ok("a report", replica::DecodeHistoryReport(bytes));
    return side;
  }

  void MeetRelative() {
    std::vector<History> family = {Found(1)};
    if (OneIn(3)) family.push_back(Found(1 + Below(2)));
    for (int64_t left = Between(1, 3); left > 0; --left)
      family.push_back(Recover(PickFrom(family)));
    const size_t first = Below(family.size());
    const History pair[] = {family[first],
                            family[(first + 1 + Below(family.size() - 1)) % family.size()]};
    const replica::RivalSide sides[] = {SideOf(pair[0]), SideOf(pair[1])};
    const bool is_auto = OneIn(2);
    int yielding = 0;
    for (const size_t own : {size_t{0}, size_t{1}}) {
      const size_t other = 1 - own;
      const uint64_t lost = WritesOnlyIn(pair[own], pair[other]);
      const uint64_t gained = WritesOnlyIn(pair[other], pair[own]);
      const replica::Rivalry verdict = replica::JudgeRivalry(sides[own], sides[other], is_auto);
      Given(verdict.Describe());
      const auto writes = replica::CountWrites(sides[own].report, sides[other].report);
      Equal("the writes since they parted", writes.first_group + writes.other_groups, lost);
      Expect("the side with more writes goes on", !verdict.yields || lost <= gained);
      Expect("a superseded side yields, and lacks writes",
             !verdict.is_superseded || (verdict.yields && gained > 0));
      Expect("a side that cannot serve is unhealthy",
             verdict.fails_health || (!verdict.yields && sides[own].HasQuorum()));
      // Without a leader, the rival may only be down for now. That cannot explain writes beside a
      // second founding of the same cluster.
      const bool is_founded_twice =
          pair[own].cluster == pair[other].cluster && pair[own].lineage.forks.empty();
      Equal("whether the verdict may replace a stored one", verdict.is_conclusive,
            sides[other].report.has_leader || (is_founded_twice && lost > 0));
      yielding += (is_auto ? verdict.is_superseded : verdict.yields) ? 1 : 0;
    }
    Expect("one side may go on", yielding < 2);
  }

  // Its members report only their list.
  void MeetOlderRelease() {
    const History old = Found(1);
    const History forced = Recover(old);
    replica::RivalSide own = SideOf(forced);
    own.report.cluster.list = replica::InitialList({MemberWith(1)});
    own.report.cluster.list.removed = {{MemberWith(2), {}}, {MemberWith(3), {}}};
    const replica::JoinInfo told{
        old.cluster, replica::InitialList({MemberWith(1), MemberWith(2), MemberWith(3)})};
    replica::RivalSide rival{
        Ok("an old report", replica::DecodeHistoryReport(replica::EncodeJoinInfo(told))),
        {"n2:2380"}};
    const bool has_majority = !OneIn(3);
    if (has_majority) rival.running.insert("n3:2380");
    const replica::Rivalry verdict = replica::JudgeRivalry(own, rival, /*is_auto=*/false);
    Given(verdict.Describe());
    Equal("whether it yields", verdict.yields, has_majority && WritesOnlyIn(forced, old) == 0);
    Expect("a rival that cannot count its writes supersedes nobody",
           !verdict.is_superseded && !verdict.is_conclusive);
    Expect("a side that cannot count its writes decides nothing",
           !replica::JudgeRivalry(rival, own, /*is_auto=*/false).is_conclusive);
  }

  uint64_t numbers_ = 100;
};

}  // namespace

void TryRivalry(const Setup& setup) { RivalryTrial(setup).Run(); }

}  // namespace lockstep::components
