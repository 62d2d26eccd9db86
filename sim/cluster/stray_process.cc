#include "sim/cluster/stray_process.h"

#include <utility>
#include <vector>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/node/directory/identity.h"
#include "framework/node/directory/outdated.h"
#include "framework/store/memory_store.h"

namespace lockstep::sim {
namespace {

constexpr Duration kStrayLook = Milliseconds(20);

class EmptyMachine final : public machine::StateMachine {
 public:
  absl::StatusOr<std::string> Apply(Fiber&, std::string_view, machine::ApplyContext&) override {
    return std::string();
  }
  absl::StatusOr<std::string> Query(Fiber&, std::string_view, const machine::StoreView&) override {
    return std::string();
  }
  absl::Status Load(Fiber&, const machine::StoreView&) override { return absl::OkStatus(); }
};

class RunningStray final {
 public:
  RunningStray(SimNode& node, StrayProcess stray, const marks::Mark& refused)
      : stray_(std::move(stray)),
        refused_(refused),
        shared_(stray_.shards),
        disk_(stray_.disk ? *stray_.disk : node.disk(), node.process()) {
    stray_.options.open_store = [this](Fiber&, runtime::Environment&, const std::string&) {
      stray_.on_opened();
      return std::unique_ptr<machine::OrderedStore>(std::make_unique<store::MemoryStore>());
    };
  }

  void RunShard(Fiber& fiber, runtime::Environment& given) {
    if (given.shard.value() >= stray_.shards) return;
    runtime::Environment environment{
        stray_.id, given.shard,   given.scheduler, given.clock,        given.random, given.network,
        disk_,     given.offload, given.mailbox,   given.fault_points, given.trace};
    fiber::Scope scope(given.scheduler);
    scope.Spawn("stray.node", [&](Fiber& running) {
      const absl::Status ended = Serve(running, environment);
      marks::Sometimes(absl::IsFailedPrecondition(ended), refused_);
      given.trace.Emit(runtime::TraceLevel::kInfo, "stray.ended", {{"status", ended.ToString()}});
      has_ended_ = true;
    });
    const MonoTime end = stray_.lifetime ? fiber.now() + *stray_.lifetime : kNoDeadline;
    for (; !has_ended_ && fiber.now() < end; fiber.SleepFor(kStrayLook)) {
      replica::Shard* const shard = shared_.directory.slot(given.shard).shard;
      if (shard == nullptr) continue;
      for (const GroupId group : shard->group_ids()) {
        if (shard->group(group)->leader() != NodeId(0)) stray_.on_led();
      }
    }
  }

 private:
  absl::Status Serve(Fiber& fiber, runtime::Environment& environment) {
    RETURN_IF_ERROR(
        replica::CheckLogIsPresent(fiber, disk_, replica::ShardPath(environment.shard)));
    fiber::Event never;
    return replica::RunNode(fiber, environment, stray_.options, shared_, never);
  }

  StrayProcess stray_;
  const marks::Mark refused_;
  replica::NodeShared shared_;
  SimDisk disk_;
  bool has_ended_ = false;  // one shard ends all, as in a server
};

}  // namespace

StrayProcess::StrayProcess(const replica::NodeOptions& member, const SimNode& node)
    : id(node.id()), shards(node.shard_count()) {
  options.cluster = member.cluster;
  options.members = member.members;
  options.peer_advertise = member.peer_advertise;
  options.peer_tls = member.peer_tls;
  options.tick = member.tick;
  options.raft = member.raft;
  options.log = member.log;
  options.scrub = member.scrub;
  options.divergence_check_interval = Duration(0);
  options.group = member.group;
  options.more_groups = member.more_groups;
  for (const replica::GroupOptions& group : member.groups)
    options.more_groups.push_back(group.group);
  options.make_machine = [] { return std::make_unique<EmptyMachine>(); };
  options.describe_hosted = [](const replica::HostedGroup&, runtime::Environment&) {
    return replica::HostedService{std::make_unique<EmptyMachine>()};
  };
}

void BootStray(SimNode& node, StrayProcess stray, const marks::Mark& refused) {
  CHECK_LE(stray.shards, node.shard_count());
  node.Boot(std::bind_front(&RunningStray::RunShard,
                            std::make_shared<RunningStray>(node, std::move(stray), refused)));
}

}  // namespace lockstep::sim
