#include "kv/partitions/router.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/node/peers/node_methods.h"
#include "framework/node/timeouts.h"
#include "framework/raft/configuration.h"
#include "kv/partitions/proto/partition.pb.h"

namespace lockstep::ranges {
namespace {

constexpr Duration kNotOpenPause = Milliseconds(20);
// Another replica may know a leader.
constexpr Duration kRemotePatience = Milliseconds(300);
constexpr limits::Tunable<size_t> kBusyCalls{"ranges.busy_remote_calls", 8, 1, 2};

// A group that was made a moment ago may not be open on this node yet.
bool AwaitLeaderOf(Fiber& fiber, replica::GroupClient& group, MonoTime until) {
  while (!group.AwaitLeader(fiber, until)) {
    if (fiber.now() + kNotOpenPause >= until) return false;
    fiber.SleepFor(kNotOpenPause);
  }
  return true;
}

absl::StatusOr<std::string> DescribeReplica(Fiber& /*fiber*/, replica::Replica& replica) {
  if (const absl::Status readable = replica.CheckReadable(); !readable.ok())
    return absl::FailedPreconditionError(readable.message());
  const replica::ReplicaStatus status = replica.status();
  internal::ReplicaDescription out;
  out.set_leader(status.leader.value());
  out.set_applied(status.applied.value());
  for (const NodeId node : status.configuration.voters) out.add_voters(node.value());
  for (const NodeId node : raft::Members(status.configuration)) out.add_members(node.value());
  out.set_disk_bytes(replica.store_bytes());
  out.set_last_index(status.last_index.value());
  out.set_last_term(replica.raft().TermAt(status.last_index).value());
  return out.SerializeAsString();
}

}  // namespace

Router::Router(runtime::Environment& environment, const replica::GroupClient& any)
    : placement::Router(environment.node, any, replica::kReplicaMethod, kBusyCalls) {}

void Router::SetMap(std::shared_ptr<const PartitionMap> map) {
  map_ = std::move(map);
  std::set<NodeId> leaders;
  for (const Partition& one : map_->partitions()) {
    if (!one.nodes.empty()) leaders.insert(one.nodes.front());
  }
  NoteRoutes(std::move(leaders));
}

const std::vector<NodeId>* Router::NodesOf(GroupId group) const {
  return map_ == nullptr ? nullptr : map_->NodesOf(group);
}

absl::Status Router::Unreachable(GroupId /*group*/, const absl::Status& last) const {
  return absl::UnavailableError(last.message());
}

absl::StatusOr<std::string> Router::Execute(Fiber& fiber, internal::ReplicaRequest& request,
                                            Duration patience, MonoTime deadline) {
  replica::GroupClient group = any().Of(GroupId(request.group()));
  const MonoTime until = std::min(deadline, fiber.now() + patience);
  if (request.has_command()) {
    // Without a leader the command would wait, and its outcome would be unknown at the deadline.
    if (!AwaitLeaderOf(fiber, group, until)) return absl::UnavailableError("no leader");
    return group.Propose(
        fiber, std::move(*request.mutable_command()), deadline,
        request.is_upkeep() ? machine::Purpose::kUpkeep : machine::Purpose::kRequest);
  }
  if (const WallTime stamp{request.catch_up()}; stamp.ns != 0) {
    absl::Status status = group.CatchUpWithAccepted(fiber, stamp, deadline);
    if (absl::IsUnavailable(status) && AwaitLeaderOf(fiber, group, until)) {
      status = group.CatchUpWithAccepted(fiber, stamp, deadline);
    }
    if (!status.ok()) return absl::UnavailableError("no leader");
  }
  if (request.applies_whole_log()) {
    RETURN_IF_ERROR(group.Ask(fiber, deadline, [deadline](Fiber& own, replica::Replica& replica) {
      if (replica.AwaitApplied(own, replica.SealLog(), deadline)) return absl::OkStatus();
      return absl::UnavailableError("the replica is still applying its log");
    }));
  }
  if (!request.has_query() && !request.describe()) return "";
  const MonoTime soon = fiber.now() + replica::kLocalTimeout;
  // FAILED_PRECONDITION tells a repair to do without this copy. A replica that is not open yet, or
  // whose shard is slow, may have the newest one.
  if (request.describe()) return group.Ask(fiber, soon, DescribeReplica);
  auto reply = group.Query(fiber, std::move(*request.mutable_query()),
                           replica::Consistency::kSerializable, soon);
  if (!reply.ok()) return absl::FailedPreconditionError(reply.status().message());
  return reply;
}

absl::StatusOr<std::string> Router::Call(Fiber& fiber, internal::ReplicaRequest request,
                                         MonoTime deadline) {
  const bool is_command = request.has_command();
  const auto run_here = [&] { return Execute(fiber, request, kLeaderPatience, deadline); };
  const auto encode = [&] { return request.SerializeAsString(); };
  const auto judge = [&](const absl::Status& error, bool is_local) {
    // Execute has waited for a leader, and has used up the request.
    if (is_local) return Verdict::kAnswer;
    if (!is_command || absl::IsUnavailable(error)) return Verdict::kRetry;
    if (!absl::IsResourceExhausted(error)) return Verdict::kFailed;
    return absl::StartsWith(error.message(), kDiskIsShort) ? Verdict::kNoSpace : Verdict::kAnswer;
  };
  return Route(fiber,
               {.group = GroupId(request.group()),
                .is_command = is_command,
                .is_upkeep = request.is_upkeep(),
                .is_brief = !is_command,
                .retries_until = std::min(deadline, fiber.now() + kLeaderPatience),
                .run_here = run_here,
                .encode = encode,
                .judge = judge},
               deadline);
}

absl::StatusOr<std::string> Router::CallAt(Fiber& fiber, NodeId node,
                                           internal::ReplicaRequest request, MonoTime deadline) {
  if (node == self()) return Execute(fiber, request, kLeaderPatience, deadline);
  return any().node_calls().Call(fiber, node, replica::kReplicaMethod, request.SerializeAsString(),
                                 deadline);
}

void Router::Serve(Fiber& fiber, const CheckSpace& check_space) {
  const replica::NodeCalls::Handler answer = [&](Fiber& own, const std::string& bytes,
                                                 MonoTime deadline) -> absl::StatusOr<std::string> {
    internal::ReplicaRequest request;
    if (!request.ParseFromString(bytes)) return absl::UnavailableError("a malformed request");
    if (request.adds_values()) RETURN_IF_ERROR(check_space(own, bytes.size()));
    return Execute(own, request, kRemotePatience, deadline);
  };
  ServeCalls(fiber, answer);
}

}  // namespace lockstep::ranges
