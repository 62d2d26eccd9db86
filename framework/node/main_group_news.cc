#include "framework/node/main_group_news.h"

#include <algorithm>
#include <set>
#include <utility>

#include "framework/node/public_id.h"
#include "lockstep/module.h"

namespace lockstep::replica {
namespace {

bool MayFound(const NodeOptions& options) {
  return options.is_new_cluster || options.may_be_new_cluster;
}

template <typename Change>
void Announce(runtime::Environment& environment, ShardDirectory& directory, Change change) {
  for (ShardId shard(0); shard.value() < directory.shard_count(); ++shard) {
    const auto tell = [&slot = directory.slot(shard), change] { change(*slot.news); };
    if (shard == environment.shard) {
      tell();
    } else {
      environment.mailbox.Post(shard, tell);
    }
  }
}

std::shared_ptr<FoundingOptions> CommonFounding(runtime::Environment& environment,
                                                ShardDirectory& directory) {
  auto founding = std::make_shared<FoundingOptions>();
  founding->on_need = [&environment, &directory](GroupId group, ProgramNeed need) {
    Announce(environment, directory, [=](MainGroupNews& news) { news.needs[group] = need; });
  };
  founding->node_need = [&directory, &slot = directory.slot(environment.shard)] {
    // A shard that is still recovering may have entries that only this program can replay.
    ProgramNeed all{.must_replay = slot.news->opened.size() < directory.shard_count()};
    for (const auto& [group, need] : slot.news->needs) {
      all.must_replay |= need.must_replay;
      all.is_needed |= need.is_needed;
    }
    return all;
  };
  return founding;
}

}  // namespace

std::shared_ptr<const FoundingOptions> MainGroupFounding(runtime::Environment& environment,
                                                         ShardDirectory& directory,
                                                         const NodeOptions& options) {
  auto founding = CommonFounding(environment, directory);
  founding->founds = MayFound(options);
  founding->raises_machine = std::ranges::any_of(options.modules, &ModuleSpec::predates_versions);
  if (founding->founds || options.describe_hosted || !options.groups.empty() ||
      !options.more_groups.empty()) {
    founding->on_agreed = [&environment, &directory](ClusterVersions agreed) {
      Announce(environment, directory, [agreed](MainGroupNews& news) {
        // A shard that opens its store again replays older versions.
        news.protocol_version = std::max(news.protocol_version, agreed.protocol);
        news.machine_version = std::max(news.machine_version, agreed.machine);
      });
    };
    founding->on_build = [&environment, &directory](ClusterBuild build) {
      Announce(environment, directory, [build](MainGroupNews& news) { news.build = build; });
    };
  }
  return founding;
}

std::shared_ptr<const FoundingOptions> FurtherGroupFounding(runtime::Environment& environment,
                                                            ShardDirectory& directory,
                                                            bool has_main_machine) {
  auto founding = CommonFounding(environment, directory);
  const ShardId shard = environment.shard;
  founding->raises_machine = has_main_machine;
  founding->cluster_versions = [&slot = directory.slot(shard)] {
    return ClusterVersions{slot.news->protocol_version, slot.news->machine_version};
  };
  founding->cluster_build = [&slot = directory.slot(shard)] { return slot.news->build; };
  return founding;
}

void FollowRivalWatch(const PublicId& id, ReplicaOptions& replica) {
  replica.gives_way = [&id] { return id.gives_way(); };
  replica.looks_for_rivals = [&id] {
    return !id.has_looked_for_rivals() || id.awaits_fence_check();
  };
}

void InitializeMainVersions(const NodeOptions& options, ShardDirectory::Slot& slot) {
  if (!MayFound(options) && slot.news->protocol_version == 0)
    slot.news->protocol_version = wire::kProtocolVersionMin;
}

void AnnounceOpenedGroups(runtime::Environment& environment, ShardDirectory& directory) {
  Announce(environment, directory,
           [shard = environment.shard](MainGroupNews& news) { news.opened.insert(shard); });
}

absl::Status AwaitFirstState(Fiber& fiber, GroupClient& group, MonoTime deadline) {
  if (group.is_on_shard() &&
      (group.local().shard == nullptr || group.local().news->protocol_version > 0))
    return absl::OkStatus();
  return group.Ask(fiber, deadline, [deadline](Fiber& serving, Replica& replica) {
    // A member that has lost its state refuses the read by itself.
    if (replica.is_hosted() || !replica.CheckReadable().ok()) return absl::OkStatus();
    return replica.AwaitFounding(serving, deadline);
  });
}

void AnnounceDepartures(runtime::Environment& environment, ShardDirectory& directory,
                        const Replica& main) {
  if (environment.shard == ShardId(0) || main.members()->founders.empty()) return;
  std::set<NodeId> departing;
  for (const NodeId node : main.raft().AllMembers()) {
    if (main.members()->FindRemoved(node) != nullptr) departing.insert(node);
  }
  if (std::exchange(directory.slot(environment.shard).news->departing, departing) == departing)
    return;
  environment.mailbox.Post(ShardId(0), [&slot = directory.slot(ShardId(0)), departing] {
    slot.news->departing = departing;
    if (slot.shard != nullptr) slot.shard->SetDeparting(departing);
  });
}

}  // namespace lockstep::replica
