#include "framework/diagnostics/restart_module.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/status_macros.h"
#include "framework/diagnostics/member_report.h"
#include "framework/fiber/parallel.h"
#include "framework/node/peers/node_methods.h"
#include "framework/node/safety/restart_calls.h"
#include "framework/node/timeouts.h"
#include "lockstep/module.h"

namespace lockstep::diagnostics {
namespace {

using replica::Member;

constexpr Duration kRehearsalPause = Seconds(20);
// Each port costs four handshakes, so a large cluster rehearses less often.
constexpr Duration kRehearsalPausePerPort = Seconds(2);
// Before a finding is confirmed, and between rehearsals on request. Files are replaced one by one.
constexpr Duration kShortRehearsalPause = Milliseconds(100);
constexpr Duration kDialBackTimeout = Seconds(7);
constexpr Duration kStuckStart = Seconds(20);

constexpr char kNetworkAdvice[] =
    "Look at firewalls, proxies, DNS and the MTU between the two. Restart neither until then: only "
    "their old connections work.";

std::string NameOfMember(const Member& member) {
  return member.name.empty() ? ShownId(member.id) : member.name;
}

std::string ProblemOf(const Obstacle& obstacle) {
  return "it would not come back from a restart: " + obstacle.cause;
}

class RestartModule final : public Module {
 public:
  RestartModule(const ModuleHost& host, StartRehearsal rehearse, ClusterId cluster)
      : rehearse_(std::move(rehearse)),
        cluster_(cluster),
        group_(host.group.client()),
        environment_(host.environment) {}

  void AddHealthChecks(HealthChecks& checks) override {
    checks.AddConditions([this](Fiber& fiber, std::vector<Condition>& found) {
      for (const Obstacle& one : Obstacles(fiber.now()))
        found.push_back({one.severity, kCannotRestart, ProblemOf(one), {{one.way_out}}});
      if (ended_ >= overdue_) return;
      found.push_back({Condition::Severity::kUnknown,
                       "not_examined",
                       "its rehearsal of a restart has not ended in time",
                       {{"Run lockstep doctor again."}}});
    });
  }

  void Spawn(fiber::Scope& work) override {
    work.Spawn("restart.rehearse", [this](Fiber& fiber) { Run(fiber); });
    work.Spawn("restart.answer", [this](Fiber& fiber) {
      group_.node_calls().Serve(fiber, replica::kRehearsalMethod,
                                [this](Fiber& own, auto, MonoTime at) { return Answer(own, at); });
    });
    work.Spawn("restart.dial_back", [this](Fiber& fiber) {
      group_.node_calls().Serve(fiber, replica::kDialBackMethod,
                                std::bind_front(&RestartModule::DialBack, this));
    });
  }

  void WriteMetrics(Fiber& fiber, edge::MetricText& text) override {
    text.Gauge("lockstep_restart_obstacles",
               "Reasons for which this member would not come back from a restart",
               std::ssize(Obstacles(fiber.now())));
  }

 private:
  void Run(Fiber& fiber) {
    for (Duration pause = kRehearsalPause;; fiber.SleepFor(kShortRehearsalPause)) {
      wanted_.Wait(fiber, fiber.now() + pause);
      wanted_.Reset();
      ++begun_;
      if (const auto list = group_.Members(fiber, fiber.now() + replica::kLocalTimeout);
          list.ok()) {
        obstacles_ = Rehearse(fiber, **list);
        Duration for_ports(0);
        for (const Member& member : (*list)->members)
          for_ports += std::ssize(member.peers) * kRehearsalPausePerPort;
        pause = std::max(kRehearsalPause, for_ports);
      }
      ended_ = begun_;
      has_ended_.WakeAll();
    }
  }

  std::vector<Obstacle> Rehearse(Fiber& fiber, const replica::MemberList& list) {
    reads_since_ = fiber.now();
    RehearsedStart start = rehearse_(fiber, environment_, list);
    if (!start.obstacles.empty()) {
      fiber.SleepFor(kShortRehearsalPause);
      start = rehearse_(fiber, environment_, list);
    }
    reads_since_.reset();
    return start.obstacles.empty() ? TryLinks(fiber, list, start) : start.obstacles;
  }

  // A failure counts only while the old connections work: a peer that is down is another finding.
  std::vector<Obstacle> TryLinks(Fiber& fiber, const replica::MemberList& list,
                                 const RehearsedStart& start) {
    std::vector<Member> peers = list.members;
    std::erase_if(peers, [this](const Member& one) { return one.id == environment_.node; });
    runtime::Network& network = start.peers != nullptr ? *start.peers : environment_.network;
    replica::NodeCalls& calls = group_.node_calls();
    // A member without any connection may be cut off by its own certificate.
    const bool is_alone =
        std::ranges::all_of(peers, [&](const Member& one) { return calls.VersionOf(one.id) == 0; });
    std::vector<std::optional<Obstacle>> found(2 * peers.size());
    fiber::RunInParallel(fiber, "restart.link", found.size(), [&](Fiber& own, size_t i) {
      const Member& peer = peers[i / 2];
      if (!is_alone && !replica::IsAnswering(own, calls, peer.id)) return;
      if (i % 2 == 1) {
        if (start.keeps_peer_port) found[i] = AskToDialBack(own, peer);
        return;
      }
      const PeerProbe probe = ProbePeer(own, network, peer.peers, cluster_);
      if (probe.failure.empty()) return;
      if (is_alone ? probe.is_refusal : replica::IsAnswering(own, calls, peer.id))
        found[i] = FailedDial(peer, probe);
    });
    std::vector<Obstacle> obstacles;
    for (const std::optional<Obstacle>& one : found) {
      if (one) obstacles.push_back(*one);
    }
    return obstacles;
  }

  std::optional<Obstacle> AskToDialBack(Fiber& fiber, const Member& peer) {
    const std::string failure =
        group_.node_calls()
            .Call(fiber, peer.id, replica::kDialBackMethod, ShownId(environment_.node),
                  fiber.now() + kDialBackTimeout)
            .value_or("");
    if (failure.empty()) return std::nullopt;
    return Obstacle{
        absl::StrCat(NameOfMember(peer), " cannot open a new connection to it: ", failure),
        absl::StrCat("If TLS fails, correct the certificates or the trusted CAs. ", kNetworkAdvice),
        Condition::Severity::kWarning};
  }

  // It dials only what its own member list says.
  absl::StatusOr<std::string> DialBack(Fiber& fiber, const std::string& request,
                                       MonoTime deadline) {
    uint64_t id = 0;
    if (!absl::SimpleHexAtoi(request, &id)) return "";
    ASSIGN_OR_RETURN(const auto list, group_.Members(fiber, deadline));
    const Member* const member = list->Find(NodeId(id));
    if (member == nullptr) return "";
    return ProbePeer(fiber, environment_.network, member->peers, cluster_).failure;
  }

  // Waits for a rehearsal that begins after the request.
  std::string Answer(Fiber& fiber, MonoTime deadline) {
    const uint64_t awaited = begun_ + 1;
    const MonoTime until = deadline - (deadline - fiber.now()) / 8;
    wanted_.Set();
    while (ended_ < awaited && has_ended_.Wait(fiber, until)) {
    }
    overdue_ = std::max(overdue_, awaited);
    std::vector<std::string> sentences;
    for (const Obstacle& one : Obstacles(fiber.now()))
      sentences.push_back(absl::StrCat(ProblemOf(one), ". ", one.way_out));
    if (!sentences.empty() || ended_ >= awaited) return absl::StrJoin(sentences, " Also, ");
    return "its rehearsal of a restart has not ended in time: run lockstep doctor, or try again "
           "with a longer --command-timeout";
  }

  std::vector<Obstacle> Obstacles(MonoTime now) const {
    if (!reads_since_ || now - *reads_since_ < kStuckStart) return obstacles_;
    return {
        {"it hangs while it reads its files or syncs a new one",
         "On its host, look for a disk, a network mount or a DNS server that does not answer."}};
  }

  const StartRehearsal rehearse_;
  const ClusterId cluster_;
  replica::GroupClient& group_;
  runtime::Environment& environment_;
  std::vector<Obstacle> obstacles_;
  std::optional<MonoTime> reads_since_;  // while `rehearse_` runs
  uint64_t begun_ = 0;
  uint64_t ended_ = 0;
  uint64_t overdue_ = 0;  // the last rehearsal that a request has stopped waiting for
  fiber::Event wanted_;
  fiber::WaitQueue has_ended_;
};

}  // namespace

void AddRestartCheck(replica::NodeOptions& node, StartRehearsal rehearse) {
  AddModule(node, {.start = [rehearse = std::move(rehearse),
                             cluster = node.cluster](const ModuleHost& host) {
              if (host.is_first_group) host.Start<RestartModule>(rehearse, cluster);
            }});
}

Obstacle FailedDial(const Member& peer, const PeerProbe& probe) {
  return {absl::StrCat("a new connection to ", NameOfMember(peer), " fails: ", probe.failure),
          probe.is_refusal
              ? "Put back the peer certificate and CAs that worked, or have both members trust "
                "each other's CA and name (docs/operations/tls.md)."
              : kNetworkAdvice,
          Condition::Severity::kWarning};
}

}  // namespace lockstep::diagnostics
