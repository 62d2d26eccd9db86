#include "kv/api/maintenance_service.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "framework/node/freshest_state.h"
#include "framework/node/safety/giving_way.h"
#include "framework/node/storage/storage_watch.h"
#include "kv/api/errors.h"
#include "kv/api/quota/raised_alarms.h"
#include "kv/api/snapshot_messages.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_requests.h"

namespace lockstep::kv {
namespace {

using edge::GrpcStatus;
using replica::ReplicaStatus;

constexpr Refusal kNotLeader{GrpcCode::kFailedPrecondition, "etcdserver: not leader"};
constexpr Refusal kBadTransferee{GrpcCode::kFailedPrecondition,
                                 "etcdserver: bad leader transferee"};
constexpr Refusal kTransferTimedOut{GrpcCode::kUnavailable,
                                    "etcdserver: request timed out, leader transfer took too long"};

constexpr Refusal kNoVersion{GrpcCode::kInvalidArgument,
                             "etcdserver: wrong downgrade target version format"};
constexpr Refusal kNoTarget{GrpcCode::kInvalidArgument,
                            "etcdserver: invalid downgrade target version"};
constexpr Refusal kNoDowngrade{GrpcCode::kFailedPrecondition,
                               "etcdserver: no inflight downgrade job"};

// "3.5", "3.5.0" and "3.5.0-rc.1" are versions.
bool IsVersion(absl::string_view text) {
  const std::vector<absl::string_view> numbers =
      absl::StrSplit(text.substr(0, text.find_first_of("-+")), '.');
  const bool has_all = numbers.size() == 2 || numbers.size() == 3;
  return has_all && std::all_of(numbers.begin(), numbers.end(), [](absl::string_view number) {
           uint32_t value = 0;
           return absl::SimpleAtoi(number, &value);
         });
}

// What ails this member's replica.
std::vector<std::string> ErrorsOf(const absl::StatusOr<ReplicaStatus>& node, Caller& caller,
                                  const Call& call) {
  if (!node.ok()) return {std::string(node.status().message())};
  std::vector<std::string> errors;
  if (node->divergence) {
    // The message names a key, which only root is sure to have permission for.
    const Reply is_root =
        caller.Query(call, CommandKind::kAuthFacts, EncodeAuthRequest(AuthOp::kIsRoot, ""),
                     Caller::LocalDeadline(call.fiber));
    errors.push_back(is_root.ok() || node->divergence->is_conflict
                         ? node->divergence->message
                         : absl::StrCat("replicas have diverged at index ",
                                        node->divergence->index.value(), "; run lockstep doctor"));
  }
  if (node->awaits_state) {
    errors.emplace_back("the state of this member is being fetched from the leader");
  }
  if (node->abstains) {
    errors.emplace_back("the log of this member lost a part and has no vote meanwhile");
  }
  if (node->no_space)
    errors.push_back(absl::StrCat("memberID:", caller.self().value(), " alarm:NOSPACE "));
  return errors;
}

}  // namespace

void MaintenanceService::AddTo(Gate& gate) {
  gate.Add("/etcdserverpb.Maintenance/Alarm", this, &MaintenanceService::Alarm);
  gate.Add("/etcdserverpb.Maintenance/Defragment", this, &MaintenanceService::Defragment);
  gate.Add("/etcdserverpb.Maintenance/Status", this, &MaintenanceService::Status);
  gate.Add("/etcdserverpb.Maintenance/Hash", this, &MaintenanceService::Hash);
  gate.Add("/etcdserverpb.Maintenance/HashKV", this, &MaintenanceService::HashKv);
  gate.AddStreaming("/etcdserverpb.Maintenance/Snapshot", this, &MaintenanceService::Snapshot);
  gate.Add("/etcdserverpb.Maintenance/MoveLeader", this, &MaintenanceService::MoveLeader);
  gate.Add("/etcdserverpb.Maintenance/Downgrade", this, &MaintenanceService::Downgrade);
}

// ---- Alarms

GrpcStatus MaintenanceService::Alarm(const Call& call, const etcdserverpb::AlarmRequest& alarm) {
  if (!etcdserverpb::AlarmRequest::AlarmAction_IsValid(alarm.action()))
    return UnknownEnumValue("alarm action", alarm.action());
  if (!etcdserverpb::AlarmType_IsValid(alarm.alarm()))
    return UnknownEnumValue("alarm type", alarm.alarm());
  if (alarm.action() == etcdserverpb::AlarmRequest::GET) return ListAlarms(call, alarm);
  const Reply reply = caller_.Propose(call, CommandKind::kAlarm, alarm.SerializeAsString());
  if (!reply.ok()) return reply.status();
  etcdserverpb::AlarmResponse answer;
  return Parse(reply.response(), answer) ? AnswerAlarms(call, answer) : ToGrpcStatus(kMalformed);
}

// With a header, as from etcd 3.5 on. A member whose state is lost has no revision for it.
GrpcStatus MaintenanceService::AnswerAlarms(const Call& call, etcdserverpb::AlarmResponse& answer) {
  const Reply state = caller_.Query(call.fiber, EncodeCommand(CommandKind::kState, ""),
                                    Caller::LocalDeadline(call.fiber));
  etcdserverpb::AlarmResponse head;
  if (state.ok() && Parse(state.response(), head)) *answer.mutable_header() = head.header();
  return caller_.Answer(call, answer);
}

GrpcStatus MaintenanceService::ListAlarms(const Call& call,
                                          const etcdserverpb::AlarmRequest& request) {
  Fiber& fiber = call.fiber;
  const MonoTime deadline = caller_.Deadline(call);
  const ReplicaStatus node =
      caller_.group().Status(fiber, Caller::LocalDeadline(fiber)).value_or(ReplicaStatus());
  etcdserverpb::AlarmResponse answer;
  const absl::Status caught_up = replica::CatchUpWithOwnSide(fiber, caller_.group(), deadline);
  GrpcStatus listed = caught_up.ok() ? GetRaisedAlarms(fiber, caller_, request, deadline, answer)
                                     : ToGrpcStatus(caught_up);
  // Whose state is lost cannot tell what is raised, but can tell that.
  if (!listed.ok() && !node.awaits_state) return listed;
  AddOwnAlarms(fiber, node, request, answer);
  if (request.memberid() != 0) {
    auto& alarms = *answer.mutable_alarms();
    const auto is_other = [&](const auto& one) { return one.memberid() != request.memberid(); };
    alarms.erase(std::remove_if(alarms.begin(), alarms.end(), is_other), alarms.end());
  }
  return AnswerAlarms(call, answer);
}

// What ails this node alone is not raised for all, which would stop the cluster for it; it ends by
// itself.
void MaintenanceService::AddOwnAlarms(Fiber& fiber, const ReplicaStatus& node,
                                      const etcdserverpb::AlarmRequest& request,
                                      etcdserverpb::AlarmResponse& response) {
  const uint64_t self = caller_.self().value();
  const auto add = [&](etcdserverpb::AlarmType type) {
    if (request.alarm() != etcdserverpb::NONE && request.alarm() != type) return;
    for (const etcdserverpb::AlarmMember& known : response.alarms()) {
      if (known.memberid() == self && known.alarm() == type) return;
    }
    etcdserverpb::AlarmMember& alarm = *response.add_alarms();
    alarm.set_memberid(self);
    alarm.set_alarm(type);
  };
  if (node.no_space || space_.IsShort(fiber)) add(etcdserverpb::NOSPACE);
  if (node.awaits_state) add(etcdserverpb::CORRUPT);
}

// ---- Status: also answered by a member that lags or has no leader.

bool MaintenanceService::CatchUpForStatus(const Call& call) {
  constexpr Duration kWaitMax = Milliseconds(500);  // probes often give up after a second
  Fiber& fiber = call.fiber;
  const auto node = caller_.group().Status(fiber, Caller::LocalDeadline(fiber));
  if (!ErrorsOf(node, caller_, call).empty() || node->leader == NodeId(0)) return false;
  const Duration wait = std::min(kWaitMax, (caller_.Deadline(call) - fiber.now()) / 2);
  return caller_.CatchUp(fiber, fiber.now() + wait).ok();
}

GrpcStatus MaintenanceService::Status(const Call& call) {
  Fiber& fiber = call.fiber;
  const bool is_current = CatchUpForStatus(call);
  etcdserverpb::StatusResponse status;
  const Reply state =
      caller_.Query(fiber, EncodeCommand(CommandKind::kState, ""), caller_.Deadline(call));
  if (state.ok()) {
    if (!Parse(state.response(), status)) return ToGrpcStatus(kMalformed);
    caller_.FillHeader(fiber, *status.mutable_header());
  }
  const auto node = caller_.group().Status(fiber, Caller::LocalDeadline(fiber));
  const std::vector<std::string> errors = ErrorsOf(node, caller_, call);
  // A member whose state is lost says so.
  if (!state.ok() && errors.empty()) return state.status();
  status.set_version(version_);
  status.set_storageversion(version_);
  status.set_dbsizequota(space_.quota().bytes_max());
  if (node.ok()) FillStatus(fiber, *node, status);
  for (const std::string& error : errors) status.add_errors(error);
  AddErrors(call, status);
  if (!is_current && status.errors().empty())
    status.add_errors("this member has not caught up with a quorum; its revision may be stale");
  return Caller::AnswerAsIs(call, status);
}

void MaintenanceService::FillStatus(Fiber& fiber, const ReplicaStatus& node,
                                    etcdserverpb::StatusResponse& status) {
  const auto store_bytes = caller_.group().StoreBytes(fiber, Caller::LocalDeadline(fiber));
  status.set_dbsize(static_cast<int64_t>(space_.UsedBytes(fiber, store_bytes.value_or(0))));
  status.set_dbsizeinuse(status.dbsize());
  status.set_leader(node.leader.value());
  status.set_raftindex(node.last_index.value());
  status.set_raftterm(node.term.value());
  status.set_raftappliedindex(node.applied.value());
  const std::vector<NodeId>& learners = node.configuration.learners;
  status.set_islearner(std::find(learners.begin(), learners.end(), caller_.self()) !=
                       learners.end());
}

void MaintenanceService::AddErrors(const Call& call, etcdserverpb::StatusResponse& status) {
  Fiber& fiber = call.fiber;
  const auto storage = caller_.group().Storage(fiber, Caller::LocalDeadline(fiber));
  if (storage.ok()) {
    replica::StorageCounts sum;
    for (const replica::StorageCounts& shard : *storage) sum.Add(shard);
    for (const std::string& trouble : replica::DescribeTrouble(sum)) status.add_errors(trouble);
  }
  if (space_.IsShort(fiber)) {
    status.add_errors(
        absl::StrCat("memberID:", caller_.self().value(), " alarm:NOSPACE (its disk) "));
  }
  etcdserverpb::AlarmResponse raised;
  if (GetRaisedAlarms(fiber, caller_, {}, caller_.Deadline(call), raised).ok()) {
    for (const etcdserverpb::AlarmMember& alarm : raised.alarms()) {
      status.add_errors(DescribeAlarm(alarm));
    }
  }
  if (status.leader() == 0) status.add_errors(std::string(kNoLeader.text));
}

// ---- The rest

GrpcStatus MaintenanceService::Defragment(const Call& call) {
  const absl::Status begun =
      caller_.group().StartCompaction(call.fiber, Caller::LocalDeadline(call.fiber));
  if (!begun.ok()) return ToGrpcStatus(begun);
  call.response->clear();
  return {};
}

GrpcStatus MaintenanceService::AwaitFreshest(const Call& call) {
  const absl::Status fresh = replica::AwaitFreshestState(call.fiber, caller_.group(),
                                                         election_timeout_, caller_.Deadline(call));
  if (absl::IsDeadlineExceeded(fresh))
    return {edge::GrpcCode::kUnavailable, std::string(fresh.message())};
  return fresh.ok() ? GrpcStatus() : ToGrpcStatus(fresh);
}

GrpcStatus MaintenanceService::Hash(const Call& call) {
  if (GrpcStatus fresh = AwaitFreshest(call); !fresh.ok()) return fresh;
  const Reply reply = caller_.Query(call, CommandKind::kHashKv, "", caller_.Deadline(call));
  if (!reply.ok()) return reply.status();
  etcdserverpb::HashKVResponse known;
  if (!Parse(reply.response(), known)) return ToGrpcStatus(kMalformed);
  etcdserverpb::HashResponse answer;
  *answer.mutable_header() = known.header();
  answer.set_hash(known.hash());
  return caller_.Answer(call, answer);
}

GrpcStatus MaintenanceService::HashKv(const Call& call) {
  if (GrpcStatus fresh = AwaitFreshest(call); !fresh.ok()) return fresh;
  return caller_.Read(call, CommandKind::kHashKv, replica::Consistency::kSerializable);
}

// The group's own shard makes the messages.
GrpcStatus MaintenanceService::Snapshot(const Call& call, edge::GrpcServerStream& stream) {
  std::string request;  // says nothing
  if (!stream.Read(call.fiber, &request)) return ToGrpcStatus(kMalformed);
  if (GrpcStatus fresh = AwaitFreshest(call); !fresh.ok()) return fresh;
  uint64_t bytes = 0;
  const absl::Status sent = caller_.group().ReadState(
      call.fiber, SnapshotMessages(peer_scheme_), [&](Fiber& fiber, const std::string& message) {
        stream.Write(fiber, message);
        bytes += message.size();
      });
  if (sent.ok() && on_snapshot_) on_snapshot_(bytes);
  return GrpcStatus::Of(sent);
}

GrpcStatus MaintenanceService::MoveLeader(const Call& call,
                                          const etcdserverpb::MoveLeaderRequest& move) {
  const absl::Status moved = caller_.group().TransferLeadership(call.fiber, NodeId(move.targetid()),
                                                                caller_.Deadline(call));
  if (absl::IsFailedPrecondition(moved)) return ToGrpcStatus(kNotLeader);
  if (absl::IsInvalidArgument(moved)) return ToGrpcStatus(kBadTransferee);
  if (absl::IsDeadlineExceeded(moved)) return ToGrpcStatus(kTransferTimedOut);
  if (!moved.ok()) return ToGrpcStatus(moved);
  etcdserverpb::MoveLeaderResponse answer;
  return caller_.Answer(call, answer);
}

// There is no older etcd to go back to, whatever the version; `lockstep upgrade` has its own way.
GrpcStatus MaintenanceService::Downgrade(const Call&,
                                         const etcdserverpb::DowngradeRequest& downgrade) {
  if (downgrade.action() == etcdserverpb::DowngradeRequest::CANCEL) {
    return ToGrpcStatus(kNoDowngrade);
  }
  return ToGrpcStatus(IsVersion(downgrade.version()) ? kNoTarget : kNoVersion);
}

}  // namespace lockstep::kv
