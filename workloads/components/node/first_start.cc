// What a server asks others before its node starts: the SRV records of its cluster, and whether
// --force-new-cluster would remove running members. The workload `operations` has the bootstrap.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "framework/node/peers/join.h"
#include "server/bootstrap/force_check.h"
#include "server/bootstrap/srv_records.h"
#include "workloads/components/node/fleet.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class FirstStartTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    Steps(30, [this] { ReadSrvAnswer(); });
    Fleet& fleet = setup_.stage.scenario().Make<Fleet>(setup_.stage, size_t{3});
    for (size_t member = 0; member < fleet.size(); ++member) fleet.Start(member, QuietOptions());
    fleet.AwaitLeader(fiber_);
    AwaitAllStarted();
    for (size_t member = 0; member < fleet.size(); ++member) {
      Ok("a stop", fleet.Stop(fiber_, member));
      Steps(8, [&] { Force(fleet.size() - member - 1); });
    }
    fleet.PowerOff(fiber_);
  }

 private:
  static std::string Number(uint64_t value) {
    return {static_cast<char>(value >> 8), static_cast<char>(value)};
  }

  static std::string Record(uint64_t type, const std::string& data) {
    // The root as its name, the class IN, and no time to live.
    return '\0' + Number(type) + Number(1) + Number(0) + Number(0) + Number(data.size()) + data;
  }

  static std::string SrvRecord(uint64_t priority, uint64_t weight, const std::string& host) {
    const std::string name = host.empty() ? "" : static_cast<char>(host.size()) + host;
    return Record(33, Number(priority) + Number(weight) + Number(2380) + name + '\0');
  }

  static std::string Answer(const std::vector<std::string>& records) {
    return Number(1) + Number(0x8180) + Number(0) + Number(records.size()) + Number(0) + Number(0) +
           absl::StrJoin(records, "");
  }

  void ReadSrvAnswer() {
    // Neither an address nor the target "." names a member.
    std::vector<std::string> records = {Record(1, "abcd"), SrvRecord(0, 0, "")};
    std::vector<std::string> wanted;
    uint64_t priority = 0;
    uint64_t weight = 1000;
    for (uint64_t left = Below(5); left > 0; --left) {
      if (OneIn(2)) {
        weight -= 1 + Below(100);
      } else {
        ++priority;
        weight = 1000;
      }
      const std::string host = Word();
      wanted.push_back(Text("n", host, ":2380"));
      const auto place = static_cast<ptrdiff_t>(Below(records.size() + 1));
      records.insert(records.begin() + place, SrvRecord(priority, weight, "N" + host));
    }
    const std::string answer = Answer(records);
    Equal("the members in DNS", absl::StrJoin(Ok("records", server::ParseSrvRecords(answer)), ","),
          absl::StrJoin(wanted, ","));
    const std::string cut = answer.substr(0, Below(answer.size()));
    records.push_back(
        PickText({SrvRecord(0, 0, "a,b"), Record(33, "short"), Record(33, "123456\xff\xff")}));
    for (const std::string& bad : {cut, Answer(records)}) {
      HasCode("a malformed DNS answer", server::ParseSrvRecords(bad).status(),
              absl::StatusCode::kInvalidArgument);
    }
  }

  // A member that has never started does not count towards a majority.
  void AwaitAllStarted() {
    for (int i = 0;; ++i, Sleep()) {
      Expect("all members publish that they have started", i < 100);
      cluster_ = Ok("a member list", replica::AskForJoinInfo(fiber_, environment_.network,
                                                             "n1:2380", now() + Seconds(1)));
      if (std::ranges::all_of(cluster_.list.members, &replica::Member::has_started)) return;
    }
  }

  // The member n1 has stopped, and `running` others have not.
  void Force(size_t running) {
    server::ForcedMember member{.cluster = cluster_, .id = NodeId(1), .is_flag_left_on = OneIn(2)};
    const std::string oddity = PickText({"", "", "", "old list", "copy", "other cluster", "alone"});
    replica::NodeOptions node;
    node.peer_listen = node.peer_advertise = {"n1:2381"};
    if (oddity != "copy") (OneIn(2) ? node.peer_listen : node.peer_advertise) = {"n1:2380"};
    if (oddity == "old list") member.cluster.list.version = 0;
    if (oddity == "other cluster") member.cluster.cluster = ClusterId(77);
    if (oddity == "alone") member.cluster.list.members.resize(1);
    Given(Text(oddity, " with ", running, member.is_flag_left_on ? ", flag left on" : ""));
    const auto verdict = server::MayForceNewCluster(fiber_, environment_.network, node, member);
    const bool has_quorum = running > 0 && (oddity.empty() || oddity == "old list");
    if (oddity == "alone" || has_quorum == member.is_flag_left_on)
      return Equal("whether a recovery begins", Ok("a forced start", verdict), !has_quorum);
    HasCode("a mistaken recovery", verdict.status(), absl::StatusCode::kFailedPrecondition);
    Contains("the way out", Text(verdict.status()),
             has_quorum ? "stop all others first" : "delete the file FORCED");
  }

  replica::JoinInfo cluster_;
};

}  // namespace

void TryFirstStart(const Setup& setup) { FirstStartTrial(setup).Run(); }

}  // namespace lockstep::components
