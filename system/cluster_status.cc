#include "system/cluster_status.h"

#include "framework/base/status_macros.h"
#include "framework/members/member_change.h"
#include "framework/node/timeouts.h"
#include "ranges/proto/partition.pb.h"
#include "ranges/upkeep.h"
#include "system/config.h"
#include "system/proto/admin.pb.h"

namespace lockstep::system {
namespace {

using GroupStatus = admin::v1::StatusResponse::Group;

const char* ProblemOf(const replica::ReplicaStatus& status, const replica::MemberList& members) {
  if (status.leader == NodeId(0)) return "no leader";
  if (status.awaits_state) return "this node fetches its state";
  if (status.no_space) return "this node's disk is full";
  return replica::IsFinal(members, status.configuration) ? "" : "its members are changing";
}

GroupStatus& AddGroup(Fiber& fiber, replica::GroupClient client, const replica::MemberList& members,
                      admin::v1::StatusResponse& response) {
  GroupStatus& out = *response.add_groups();
  out.set_id(client.group().value());
  const MonoTime deadline = fiber.now() + replica::kLocalTimeout;
  const absl::StatusOr<replica::ReplicaStatus> status = client.Status(fiber, deadline);
  if (!status.ok()) {
    out.set_problem("not open on this node");
    return out;
  }
  out.set_leader(status->leader.value());
  out.set_applied(status->applied.value());
  for (const NodeId voter : status->configuration.voters) out.add_voters(voter.value());
  out.set_bytes(client.StoreBytes(fiber, deadline).value_or(0));
  out.set_problem(ProblemOf(*status, members));
  return out;
}

}  // namespace

absl::Status FillClusterStatus(Fiber& fiber, CatalogFollower& follower, const KeyspacePorts& ports,
                               ranges::Partitions& partitions,
                               admin::v1::StatusResponse& response) {
  replica::GroupClient& main = follower.main();
  ASSIGN_OR_RETURN(const auto members, main.Members(fiber, fiber.now() + replica::kLocalTimeout));
  for (const replica::Member& member : members->members) {
    admin::v1::StatusResponse::Node& node = *response.add_nodes();
    node.set_id(member.id.value());
    node.set_name(member.name);
    node.mutable_client_urls()->Add(member.client_urls.begin(), member.client_urls.end());
    node.set_is_learner(member.is_learner);
  }
  AddGroup(fiber, main, *members, response).set_keyspace(kMainKeyspace);
  if (members->founders.empty()) return absl::OkStatus();
  const Catalog catalog = follower.catalog();
  for (const auto& [name, group] : catalog.keyspaces) {
    GroupStatus& out = AddGroup(fiber, main.Of(group), *members, response);
    out.set_keyspace(name);
    out.set_port_offset(catalog.Setting(PortOffsetSetting(name)));
    if (out.problem().empty()) out.set_problem(ports.ProblemOf(name));
  }
  for (const ranges::Partition& partition : catalog.partitions) {
    GroupStatus& out = AddGroup(fiber, main.Of(partition.group), *members, response);
    out.set_begin(partition.range.begin);
    out.set_end(partition.range.end);
    const auto facts = ranges::FactsOf(fiber, partitions, partition);
    if (!facts.ok()) continue;
    out.set_locks(facts->locks());
    out.set_unfinished_votes(facts->unfinished_votes());
  }
  return absl::OkStatus();
}

}  // namespace lockstep::system
