#include "workloads/services/till_cluster.h"

#include "absl/strings/match.h"
#include "framework/edge/group_protocol.h"
#include "framework/node/admin_service.h"
#include "lockstep/module.h"

namespace lockstep::services {
namespace {

class TillInsider final : public Module {
 public:
  TillInsider(const ModuleHost& host, const Service* program, ApiCluster::Member* member)
      : member_(*member),
        quota_(host.group, host.environment, service::Handlers(*program)),
        groups_(host, service::Handlers(*program), quota_) {}

  void Spawn(fiber::Scope& work) override {
    member_.groups = &groups_;
    member_.work = &work;
  }
  void AddMethods(edge::GrpcRegistry& methods) override {
    methods.AddUnary("/tills.Extra/Ping", [](Fiber&, const edge::GrpcRequest&, std::string*) {
      return edge::GrpcStatus();
    });
  }

 private:
  ApiCluster::Member& member_;
  service::GroupQuota quota_;
  service::ServiceGroups groups_;
};

class HookedGroupCalls final : public runtime::FaultPoints {
 public:
  HookedGroupCalls(runtime::Environment& real, TillCluster& cluster, ApiCluster::Member& member)
      : real_(real), cluster_(cluster), member_(member) {}

  bool Fire(std::string_view site) override {
    if (site != "scripted.group_call_fails") return real_.fault_points.Fire(site);
    return cluster_.on_group_call(*real_.scheduler.current(), member_);
  }

 private:
  runtime::Environment& real_;
  TillCluster& cluster_;
  ApiCluster::Member& member_;
};

}  // namespace

TillCluster::TillCluster(sim::Stage& own_stage) : stage(own_stage) {
  // The model forgets no key.
  stage.world().draws().FixLimit("idempotency.bytes", 1 << 20);
  stage.world().draws().FixLimit("service.backfill_rows", 1);
  options.slots.count = dice.Pick({0u, 0u, 1u, 2u, 2u});
  options.slots.replicas = dice.Between(1u, 2u);
  options.has_inbox = dice.OneIn(2);
  options.stumbles = [this](uint32_t slot) {
    if (!has_stumbling_slot || slot != 1) return false;
    return members.front().host.environment(ShardId(0)).scheduler.current()->name() ==
           "replica.apply";
  };
  has_second_group = size == 1 && slots() == 0 && dice.OneIn(2);
  coins.resize(slots() + 1);
  for (uint32_t version = 1; version <= kLastVersion; ++version) {
    ClientLimits limits{.request_bytes = 10'000};
    // Then each command needs a trial run. A letter would be new data.
    if (version > 1 && !options.has_inbox) limits.quota_bytes = 1;
    if (lists_hosts) limits.hosts = {"n1", "n2", "own.example"};
    if (!lists_hosts) limits.origins = {"http://own.example"};
    programs.emplace_back(version, options).SetLimits(limits);
  }
  if (dice.OneIn(2)) programs[1].IgnoreStoredType("add-main");
  for (uint64_t id = 1; id <= size; ++id) members.emplace_back(stage, id, programs.front());
  for (Member& member : members) {
    for (const Member& peer : members)
      member.options.members[peer.host.id()] = {peer.host.name() + ":2380"};
  }
}

void TillCluster::Deploy(Fiber& fiber, Member& member, const Deployment& deployment) {
  if (member.shared != nullptr) ApiCluster::Stop(fiber, member);
  const Tills& program = programs.at(deployment.version - 1);
  member.Deploy(program);
  replica::NodeOptions& node = member.options;
  node.protocol_version_max = deployment.protocol_max;
  // Configure looks at the limit.
  program.Configure(node);
  if (has_second_group) {
    node.more_groups = {GroupId(2)};
    node.more_client_listen[GroupId(2)] = {member.host.name() + ":2381"};
  }
  if (&member != &members.front()) node.name.clear();
  if (deployment.has_modules) {
    AddModule(node, {.start = [&program, &member](const ModuleHost& host) {
                if (host.is_first_group) host.Start<TillInsider>(&program, &member);
              }});
  } else {
    node.make_http_beside = nullptr;
    node.modules.clear();
  }
  if (&member == &members.front()) {
    node.open_store = [this, open = node.open_store](Fiber& own, runtime::Environment& there,
                                                     const std::string& directory) {
      auto store = open(own, there, directory);
      if (store.ok()) first_store = store->get();
      return store;
    };
  }
  Start(member);
}

void TillCluster::Start(Member& member) {
  member.options.is_new_cluster &= member.shared == nullptr;
  member.shared = std::make_unique<replica::NodeShared>(1);
  member.work = nullptr;
  stage.Boot(member.host, [this, &member](Fiber& fiber, runtime::Environment& real) {
    HookedGroupCalls hook(real, *this, member);
    runtime::Environment hooked{real.node,    real.shard,   real.scheduler, real.clock,
                                real.random,  real.network, real.disk,      real.offload,
                                real.mailbox, hook,         real.trace};
    fiber::Event never;
    return replica::RunNode(fiber, hooked, member.options, *member.shared, never);
  });
}

absl::Status TillCluster::RunAt(Fiber& fiber, Member& member, const sim::Stage::Program& work) {
  const auto result = std::make_shared<std::optional<absl::Status>>();
  const auto run = [result, work](Fiber& own, runtime::Environment& there) {
    *result = work(own, there);
    return absl::OkStatus();
  };
  stage.After(member.host, Duration(0), [this, run, &member] {
    if (!member.host.running()) return stage.Boot(member.host, run);
    member.work->Spawn("service.inside", [run, &member](Fiber& own) {
      run(own, member.host.environment(ShardId(0))).IgnoreError();
    });
  });
  while (!*result) fiber.SleepFor(Milliseconds(5));
  return **result;
}

absl::Status TillCluster::Inside(Fiber& fiber, Member& member, const Work& work) {
  while (member.work == nullptr) fiber.SleepFor(Milliseconds(20));
  return RunAt(fiber, member, [&member, work](Fiber& own, runtime::Environment&) -> absl::Status {
    service::ServiceGroups& groups = *member.groups;
    if (groups.slots() > 0)
      RETURN_IF_ERROR(groups.ReadMap(own, /*is_linearizable=*/false, own.now() + Seconds(1)));
    return work(own, groups);
  });
}

absl::StatusOr<std::string> TillCluster::Send(Fiber& fiber, const Member& to,
                                              const std::string& method, const std::string& request,
                                              const edge::Metadata& metadata) {
  edge::GrpcChannel& channel = channels->at(to.host.id().value() - 1);
  return ResponseOf(channel.Call(fiber, method, request, {fiber.now() + Seconds(5), &metadata}));
}

absl::StatusOr<std::string> TillCluster::Insist(Fiber& fiber, bool is_query,
                                                const std::string& request) {
  edge::Metadata metadata;
  if (!is_query) metadata.Add(edge::kIdempotencyKeyHeader, absl::StrCat(++calls));
  for (const MonoTime end = fiber.now() + Seconds(60);; fiber.SleepFor(Milliseconds(100))) {
    absl::StatusOr<std::string> result =
        Send(fiber, dice.From(members), is_query ? edge::kGroupQuery : edge::kGroupProposeOnce,
             request, metadata);
    if (!Passes(result.status()) || fiber.now() >= end) return result;
  }
}

absl::Status TillCluster::AddCoinTo(Fiber& fiber, uint32_t slot) {
  ASSIGN_OR_RETURN(const uint64_t count, Call(fiber, AddCoin(slot, slots())));
  return Same("number of coins", count, ++coins[slot]);
}

absl::StatusOr<uint32_t> TillCluster::Settle(Fiber& fiber) {
  for (uint32_t slot = 0; slot <= slots(); ++slot) RETURN_IF_ERROR(AddCoinTo(fiber, slot));
  uint32_t version = 0;
  const auto compare = [&]() -> absl::Status {
    for (uint32_t slot = 0; slot <= slots(); ++slot) {
      ASSIGN_OR_RETURN(const Till till, Call(fiber, ReadTill(slot, slots())));
      RETURN_IF_ERROR(Require(till.version > 0, "a migration has not run exactly once"));
      if (slot == 0) version = till.version;
      RETURN_IF_ERROR(Same("version of a slot", till.version, version));
    }
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(ApiCluster::Await(fiber, compare));
  return version;
}

absl::Status TillCluster::AwaitFinding(Fiber& fiber, const Member& at, const std::string& check) {
  return ApiCluster::Await(fiber, [&] {
    const std::string report = Send(fiber, at, replica::kDiagnoseMethod, "").value_or("");
    return Require(absl::StrContains(report, check), "doctor lacks " + check + ": " + report);
  });
}

}  // namespace lockstep::services
