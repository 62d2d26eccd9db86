#include "workloads/services/api_cluster.h"

#include "absl/strings/match.h"
#include "framework/diagnostics/health_module.h"
#include "framework/edge/http/http_client.h"
#include "framework/members/member_change.h"
#include "framework/node/admin_service.h"
#include "framework/node/backup/backup_service.h"
#include "framework/telemetry/options.h"
#include "lockstep/module.h"
#include "sim/cluster/simulated_store.h"
#include "workloads/kv/failing_group_calls.h"

namespace lockstep::services {
namespace {

// The bindings do not compile if a setting is added and not drawn.
Notebook::Options DrawSettings(Dice& dice) {
  Notebook::Options options;
  auto& [count, replicas, dead_after] = options.slots;
  count = dice.Pick({0u, 0u, 1u, 2u, 2u, 2u});
  replicas = dice.Pick({1u, 1u, 2u, 3u, 5u});
  dead_after = dice.Pick({Seconds(0), Seconds(300)});
  auto& [request_bytes, quota_bytes, user_rate, audit_log, hosts, origins] = options.limits;
  request_bytes = dice.Pick<int64_t>({-1, 0, 6000, 9000});
  quota_bytes = dice.Pick<int64_t>({-1, 0, 20'000});
  user_rate = dice.Pick<int64_t>({-1, 0, 0, 30});
  audit_log = dice.OneIn(3);
  hosts = dice.Pick<std::vector<std::string>>({{}, {"*"}, {"n1", "n2", "n3"}});
  origins = dice.Pick<std::vector<std::string>>({{}, {"*"}, {"http://page"}});
  options.authenticates_since = dice.Pick({0u, 1u, 1u, 2u, 2u});
  options.attempts_max = dice.Pick<uint64_t>({0, 1, 2, 2, 3});
  return options;
}

class Insider final : public Module {
 public:
  Insider(const ModuleHost& host, ApiCluster* cluster, ApiCluster::Member* member)
      : cluster_(*cluster),
        member_(*member),
        quota_(host.group, host.environment, service::Handlers(cluster->notebook)),
        groups_(host, service::Handlers(cluster->notebook), quota_) {
    member->groups = &groups_;
  }

  void Spawn(fiber::Scope& work) override { member_.work = &work; }
  void GuardMethods(edge::GrpcRegistry& methods) override {
    for (const auto& [name, method] : methods.methods()) cluster_.registered.insert(name);
    // As an administrator's guard does, which turns online backups on.
    methods.AddGuard(replica::kBackupMethod,
                     [](Fiber&, const edge::GrpcRequest&) { return edge::GrpcStatus(); });
  }

 private:
  ApiCluster& cluster_;
  ApiCluster::Member& member_;
  service::GroupQuota quota_;
  service::ServiceGroups groups_;
};

}  // namespace

ApiCluster::Member::Member(sim::Stage& stage, uint64_t id, const Service& service)
    : host(stage.AddHost({NodeId(id), absl::StrCat("n", id)})) {
  options.members[host.id()] = {host.name() + ":2380"};
  Deploy(service);
}

void ApiCluster::Member::Deploy(const Service& service) {
  options.members = std::exchange(options, {}).members;
  options.cluster = ClusterId(1);
  options.may_be_new_cluster = options.is_new_cluster = options.members.contains(host.id());
  if (!options.is_new_cluster)
    options.peer_listen = options.peer_advertise = {host.name() + ":2380"};
  options.name = host.name();
  options.client_listen = {address()};
  options.client_urls = {"http://" + address()};
  // The default timeouts, with fewer events.
  options.tick = Milliseconds(100);
  options.raft.heartbeat_ticks = 1;
  options.raft.election_ticks = 10;
  options.client_port.stream_queued_bytes_max = 16;
  options.log.segment_bytes = 64 << 10;
  options.open_store = sim::OpenSimulatedRocks(host);
  options.store_reader = sim::ReadSimulatedRocks(host);
  options.store_name = "db";
  options.telemetry = std::make_shared<telemetry::Options>();
  service.Configure(options);
  diagnostics::AddHealthModel(options, {});
}

absl::Status ApiCluster::Member::Join(Fiber& fiber, runtime::Network& network,
                                      const Member& founder, bool is_learner) {
  options.members = founder.options.members;
  const replica::Member added{host.id(), "", {host.name() + ":2380"}, {}, is_learner, {}};
  const std::string request =
      replica::EncodeMemberChange({{{replica::MemberStep::Kind::kAdd, added}}});
  edge::GrpcChannel channel(fiber.scheduler(), network, founder.address());
  ASSIGN_OR_RETURN(const std::string answer,
                   ResponseOf(channel.Call(fiber, "/lockstep.Group/ChangeMembers", request,
                                           {fiber.now() + kApiTimeout})));
  const auto is = [&](replica::MemberRefusal refusal) {
    return answer.starts_with(replica::EncodeRefusal(refusal));
  };
  return Require(is(replica::MemberRefusal::kNone) || is(replica::MemberRefusal::kIdExists),
                 "a new member is refused");
}

void ApiCluster::Member::Start(sim::Stage& stage) {
  options.is_new_cluster &= shared == nullptr;
  shared = std::make_unique<replica::NodeShared>(1);
  stage.Boot(host, [this](Fiber& fiber, runtime::Environment& own) {
    fiber::Event never;
    kv::FailingGroupCalls failing(own, good_group_calls);
    return replica::RunNode(fiber, failing.environment(), options, *shared, never);
  });
}

ApiCluster::ApiCluster(sim::Stage& own_stage) : stage(own_stage), settings(DrawSettings(dice)) {
  // The model forgets no key.
  stage.world().draws().FixLimit("idempotency.bytes", 1 << 20);
  for (size_t id = 1; id <= size; ++id) members.emplace_back(stage, id, notebook);
  for (Member& member : members) {
    for (const Member& peer : members)
      member.options.members[peer.host.id()] = {peer.host.name() + ":2380"};
    member.options.initial_machine_version = version;
    AddModule<Insider>(member.options, this, &member);
  }
}

void ApiCluster::Stop(Fiber& fiber, Member& member) {
  member.host.Kill();
  while (member.host.state() != sim::SimNode::State::kOff) fiber.SleepFor(Milliseconds(1));
}

absl::Status ApiCluster::RunAt(Fiber& fiber, sim::SimNode& host, const sim::Stage::Program& work) {
  const auto result = std::make_shared<std::optional<absl::Status>>();
  const auto run = [result, work](Fiber& own, runtime::Environment& there) {
    *result = work(own, there);
    return absl::OkStatus();
  };
  const auto member =
      std::ranges::find_if(members, [&](const Member& one) { return &one.host == &host; });
  const bool boots = !host.running();
  stage.After(host, Duration(0), [=, this, &host] {
    if (boots) return stage.Boot(host, run);
    member->work->Spawn("oracle.work", [run, &host](Fiber& own) {
      run(own, host.environment(ShardId(0))).IgnoreError();
    });
  });
  while (!*result || (boots && host.state() != sim::SimNode::State::kOff))
    fiber.SleepFor(Milliseconds(5));
  return **result;
}

void ApiCluster::Pace(Fiber& fiber) const {
  if (settings.limits.user_rate > 0) fiber.SleepFor(Seconds(2) / settings.limits.user_rate);
}

absl::StatusOr<std::string> ApiCluster::Call(Fiber& fiber, const std::string& address,
                                             const std::string& method, const std::string& request,
                                             Duration timeout) {
  edge::Metadata metadata;
  metadata.Add("authorization", "Bearer operator");
  edge::GrpcChannel channel(fiber.scheduler(), environment().network, address);
  return ResponseOf(channel.Call(fiber, method, request, {fiber.now() + timeout, &metadata}));
}

absl::StatusOr<edge::HttpResponse> ApiCluster::Http(Fiber& fiber, const std::string& address,
                                                    const edge::HttpRequest& request) {
  Pace(fiber);
  return edge::HttpClient(environment().network, address)
      .Send(fiber, request, fiber.now() + kApiTimeout);
}

absl::Status ApiCluster::AwaitDoctor(Fiber& fiber, const std::string& check, bool is_reported) {
  return Await(fiber, [&]() -> absl::Status {
    bool is_found = false;
    for (const Member& member : members) {
      ASSIGN_OR_RETURN(const std::string report,
                       Call(fiber, member.address(), replica::kDiagnoseMethod, ""));
      is_found |= absl::StrContains(report, absl::StrCat(R"("check":")", check, "\""));
    }
    return Same("report of " + check, is_found, is_reported);
  });
}

absl::Status ApiCluster::Await(Fiber& fiber, absl::FunctionRef<absl::Status()> attempt) {
  const MonoTime end = fiber.now() + Seconds(12);
  for (Duration pause = Milliseconds(100);; pause = std::min(2 * pause, Milliseconds(800))) {
    absl::Status status = attempt();
    if (status.ok() || fiber.now() >= end) return status;
    fiber.SleepFor(pause);
  }
}

}  // namespace lockstep::services
