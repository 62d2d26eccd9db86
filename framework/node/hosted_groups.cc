#include "framework/node/hosted_groups.h"

#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/node/client_port.h"
#include "framework/node/main_group_news.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/monitoring/node_metrics.h"
#include "framework/node/mutants.h"

namespace lockstep::replica {
namespace {

// Before the file GROUPS is written again, on a full disk for example.
constexpr Duration kRecordRetryPause = Seconds(1);
// A partition has few requests in a batch, and their results are small.
constexpr limits::Tunable<uint64_t> kPartitionResultsAtOnce{"node.acknowledged_results_batch", 32,
                                                            1, 8};

DrawStamps StampsOf(GroupClient clock) {
  return
      [clock](Fiber& fiber, uint64_t count, MonoTime deadline) mutable -> absl::StatusOr<int64_t> {
        ASSIGN_OR_RETURN(const uint64_t first, clock.AskLeader(fiber, count, deadline));
        return static_cast<int64_t>(first);
      };
}

}  // namespace

absl::Status HostedGroups::OpenOne(Fiber& fiber, const HostedGroup& group) {
  if (!options_.describe_hosted) {
    return absl::FailedPreconditionError(
        absl::StrCat("the data directory has group ", group.group.value(),
                     ", which this program cannot run: start the program that made it"));
  }
  runtime::Environment& environment = networks_.environment();
  ASSIGN_OR_RETURN(HostedService service, options_.describe_hosted(group, environment));
  ReplicaOptions replica = CommonReplicaOptions(options_);
  replica.group = group.group;
  replica.is_hosted = true;
  if (service.initial_machine_version > 0)
    replica.initial_machine_version = service.initial_machine_version;
  replica.founding = FurtherGroupFounding(environment, directory_, service.has_main_machine);
  FollowRivalWatch(directory_.public_id(), replica);
  replica.keeps_removed = service.keeps_removed;
  replica.newest_members =
      [first = GroupClient(environment, directory_, options_.group)](
          Fiber& asking,
          MonoTime deadline) mutable -> absl::StatusOr<std::shared_ptr<const MemberList>> {
    // In one question, because the shard may open its store again between two.
    return first.Ask(
        asking, deadline,
        [deadline](Fiber& serving,
                   Replica& main) -> absl::StatusOr<std::shared_ptr<const MemberList>> {
          RETURN_IF_ERROR(main.CatchUp(serving, deadline));
          return main.members();
        });
  };
  if (service.newest_placement) {
    replica.newest_placement = [find = std::move(service.newest_placement),
                                own = GroupClient(environment, directory_, group.group)](
                                   Fiber& asking, MonoTime deadline) {
      return find(asking, own, deadline);
    };
  }
  replica.bootstrap.voters = group.voters;
  if (mutant::Enabled(mutant::kM459HostedGroupBeginsWithMembersOfNow)) {
    replica.bootstrap.voters.clear();
    for (const Member& one : shard_.members()->members) replica.bootstrap.voters.push_back(one.id);
  }
  replica.bootstrap = service.ids.ReplicasAt(std::move(replica.bootstrap));
  replica.ids = std::move(service.ids);
  replica.office = std::move(service.office);
  if (service.clock) {
    replica.draw_stamps = StampsOf(GroupClient(environment, directory_, *service.clock));
    replica.has_segments = true;
    replica.proposals.acknowledged_at_once = kPartitionResultsAtOnce();
  }
  if (service.quiesces) replica.raft.quiesce_ticks = 2 * replica.raft.election_ticks;
  return shard_.AddGroup(fiber, replica, std::move(service.machine)).status();
}

absl::Status HostedGroups::OpenRecorded(Fiber& fiber) {
  for (const HostedGroup& group : shard_.hosted().groups()) RETURN_IF_ERROR(OpenOne(fiber, group));
  return absl::OkStatus();
}

absl::Status HostedGroups::OpenWanted(Fiber& fiber) {
  runtime::Environment& environment = networks_.environment();
  ShardDirectory::Slot& slot = directory_.slot(environment.shard);
  for (;;) {
    std::vector<HostedGroup> missing;
    for (const auto& [id, group] : slot.wanted) {
      if (shard_.group(id) == nullptr) missing.push_back(group);
    }
    if (missing.empty()) {
      slot.more_wanted.Wait(fiber);
      continue;
    }
    if (const absl::Status recorded = shard_.hosted().Add(fiber, missing); !recorded.ok()) {
      environment.trace.Emit(runtime::TraceLevel::kWarning, "groups.not_recorded",
                             {{"status", recorded.ToString()}});
      fiber.SleepFor(kRecordRetryPause);
      continue;
    }
    for (const HostedGroup& group : missing) RETURN_IF_ERROR(OpenOne(fiber, group));
  }
}

void HostedGroups::Open(const std::vector<HostedGroup>& groups) {
  std::vector<std::vector<HostedGroup>> by_shard(directory_.shard_count());
  for (const HostedGroup& one : groups) {
    by_shard[directory_.ShardOf(one.group).value()].push_back(one);
  }
  for (uint32_t i = 0; i < by_shard.size(); ++i) {
    if (by_shard[i].empty()) continue;
    networks_.environment().mailbox.Post(
        ShardId(i), [&slot = directory_.slot(ShardId(i)), wanted = std::move(by_shard[i])] {
          for (const HostedGroup& one : wanted) slot.wanted.emplace(one.group, one);
          slot.more_wanted.WakeAll();
        });
  }
}

absl::Status HostedGroups::Serve(Fiber& fiber, const NodeOptions& options) {
  if (stop_until_) return absl::OkStatus();
  ++serving_;
  const absl::Cleanup leave = [this] {
    --serving_;
    changed_.WakeAll();
  };
  runtime::Environment& environment = networks_.environment();
  GroupModules modules(environment, directory_, GroupLikeFirst(options, options.group), &options);
  NodeMetrics pages(modules.client(), environment, options);
  pages.AddConnections(networks_.connections());
  modules.AddPages(pages);
  const std::unique_ptr<ClientPort> port = modules.MakePort(pages, port_budget_.ForFurtherPort());
  pages.metrics().AddGroup(std::bind_front(&ClientPort::CollectMetrics, port.get()));
  modules.AddMetrics(*port);
  RETURN_IF_ERROR(port->Listen(networks_.clients(), options.client_listen));
  RETURN_IF_ERROR(port->Listen(networks_.plain(), options.client_listen_plain));
  fiber::Scope work(environment.scheduler);
  port->Spawn(work);
  modules.Spawn(work);
  while (!stop_until_) changed_.Wait(fiber);
  work.Cancel();
  port->StopListening();
  port->Shutdown(fiber, *stop_until_);
  return absl::OkStatus();
}

void HostedGroups::StopServing(MonoTime until) {
  stop_until_ = until;
  changed_.WakeAll();
}

void HostedGroups::AwaitStopped(Fiber& fiber) {
  while (serving_ > 0 && changed_.Wait(fiber, *stop_until_)) {
  }
}

}  // namespace lockstep::replica
