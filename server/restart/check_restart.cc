#include "server/restart/check_restart.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/fiber/parallel.h"
#include "server/admin/command_loop.h"
#include "server/restart/data_check.h"
#include "server/restart/host_rehearsal.h"
#include "server/restart/peer_rehearsal.h"
#include "server/serve_identity.h"
#include "server/standby/run_standby.h"

namespace lockstep::server {
namespace {

using diagnostics::PeerProbe;

std::vector<PeerProbe> ProbeMembers(Fiber& fiber, runtime::Network& network,
                                    const std::vector<replica::Member>& members,
                                    ClusterId cluster) {
  std::vector<PeerProbe> probes(members.size());
  fiber::RunInParallel(fiber, "restart.probe", members.size(), [&](Fiber& own, size_t i) {
    probes[i] = diagnostics::ProbePeer(own, network, members[i].peers, cluster);
  });
  return probes;
}

// The running process has the store, so the list comes from it or from a founding member. If none
// of them answers, it has just those.
replica::MemberList FindMembers(Fiber& fiber, runtime::Network& network,
                                const replica::NodeConfig& config) {
  replica::MemberList known;
  for (const auto& [id, peers] : config.node.members) {
    const auto name = config.node.names.find(id);
    known.members.push_back(
        {id, name == config.node.names.end() ? "" : name->second, peers, {}, false, {}});
  }
  if (known.Find(config.self) == nullptr)
    known.members.push_back(
        {config.self, config.node.name, config.node.peer_advertise, {}, false, {}});
  std::ranges::sort(known.members, {}, &replica::Member::id);
  std::vector<replica::Member> asked = known.members;
  asked.push_back({config.self, "", config.node.peer_listen, {}, false, {}});
  std::optional<replica::MemberList> newest;
  for (PeerProbe& probe : ProbeMembers(fiber, network, asked, config.node.cluster)) {
    if (probe.list && (!newest || probe.list->version > newest->version))
      newest = std::move(probe.list);
  }
  return newest.value_or(known);
}

void CheckPeers(Fiber& fiber, runtime::Network& network, const replica::NodeConfig& config,
                const replica::MemberList& list, RestartVerdict& verdict) {
  const auto probes = ProbeMembers(fiber, network, list.members, config.node.cluster);
  std::vector<diagnostics::Obstacle> silent;
  int margin = 0;
  for (size_t i = 0; i < probes.size(); ++i) {
    const replica::Member& member = list.members[i];
    const bool is_self = member.id == config.self;
    const bool has_answered = probes[i].failure.empty();
    if (!member.is_learner) margin += is_self || has_answered ? 1 : -1;
    if (is_self && has_answered) CheckStaysReachableBlocking(config, list, verdict.obstacles);
    if (is_self || has_answered) continue;
    (probes[i].is_refusal ? verdict.obstacles : silent)
        .push_back(diagnostics::FailedDial(member, probes[i]));
  }
  // From here, a member that is down and one behind a firewall look the same.
  for (diagnostics::Obstacle& one : silent) {
    if (margin > 0) {
      verdict.notes.push_back(one.cause + ". A majority answers without it");
    } else {
      verdict.obstacles.push_back(
          {one.cause,
           "It would reach no majority. Start that member, or look at firewalls, "
           "proxies, DNS and the scheme of the peer URLs."});
    }
  }
}

void NoteOtherUser(const std::string& data_dir, RestartVerdict& verdict) {
  struct stat lock {};
  if (stat((data_dir + "/LOCK").c_str(), &lock) != 0 || lock.st_uid == geteuid()) return;
  verdict.notes.push_back(absl::StrCat("the data belongs to user ", lock.st_uid,
                                       ", who may lack permissions that this check had"));
}

GroupMachines MachinesOf(const replica::NodeOptions& options) {
  GroupMachines machines;
  for (const auto& one :
       replica::GroupsOf(options).value_or(std::vector<replica::GroupOptions>())) {
    if (one.make_machine) machines[one.group] = one.make_machine();
  }
  return machines;
}

}  // namespace

RestartVerdict CheckRestartBlocking(ServePlan plan, const NodeService& service) {
  RestartVerdict verdict;
  const auto note = [&](const absl::Status& status) {
    if (!status.ok())
      verdict.obstacles.push_back({std::string(status.message()), kCorrectFilesAdvice});
  };
  NoteOtherUser(plan.data_dir, verdict);
  if (plan.prepare) note(plan.prepare());
  if (plan.standby_of.empty()) {
    note(CheckIsNoStandbyBlocking(plan.data_dir));
  } else if (!plan.config.is_restart) {
    verdict.notes.emplace_back(
        "a standby loads a backup at each start, and its target, key and ports were not tried");
    return verdict;
  }
  // The machines may borrow from the options.
  const replica::NodeOptions options =
      verdict.obstacles.empty() ? NodeOptionsOf(plan, service) : replica::NodeOptions();
  const GroupMachines machines = MachinesOf(options);
  CommandLoop loop;
  TlsTrials trials(loop.devices(), loop.offload());
  HostRehearsal host(plan, trials, loop.offload(), verdict.obstacles);
  loop.Run("restart.check", [&](Fiber& fiber) {
    host.CheckFiles(fiber, service.name());
    host.CheckPorts(fiber, nullptr);
    if (!verdict.obstacles.empty()) return;
    const auto network = host.PeerDialer(fiber);
    const replica::MemberList list = FindMembers(fiber, *network, plan.config);
    if (list.FindRemoved(plan.config.self) != nullptr) {
      return verdict.obstacles.push_back({"this member was removed from the cluster",
                                          "Start it with a new --data-dir and --join."});
    }
    host.CheckOwnCertificates(fiber, list);
    if (!verdict.obstacles.empty()) return;
    // A forced start does without the others. A list without a version has only the founders, who
    // may have left long ago.
    if (!plan.forces_new_cluster) {
      CheckPeers(fiber, *network, plan.config, list, verdict);
    } else if (list.version > 0) {
      CheckForcedStart(fiber, loop.offload(), *network, plan, list, verdict.obstacles);
    }
    CheckData(fiber, loop.offload(), *network, plan, list, machines, verdict);
  });
  // For a directory with data, this only asks the cluster of --join who it is.
  if (verdict.obstacles.empty() && plan.config.is_restart)
    note(SettleIdentity(plan.data_dir, plan, loop.devices().trace));
  return verdict;
}

}  // namespace lockstep::server
