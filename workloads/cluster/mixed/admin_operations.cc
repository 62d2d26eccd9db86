// Alarms, status, maintenance and members.
#include <algorithm>
#include <boost/json/parse.hpp>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/edge/http/http_client.h"
#include "framework/node/admin_service.h"
#include "framework/node/monitoring/top_service.h"
#include "framework/telemetry/top.pb.h"
#include "kv/cluster/partition_grants.h"
#include "workloads/cluster/mixed/operations.h"
#include "workloads/kv/exemptions.h"

namespace lockstep::mixed {
namespace {

const std::string kMaintenance = "/etcdserverpb.Maintenance/";
const std::string kCluster = "/etcdserverpb.Cluster/";
// No member has this id or a higher one.
constexpr uint64_t kStranger = 1000;

void SendAlarm(Turn& turn, pb::AlarmRequest::AlarmAction action, pb::AlarmType type,
               uint64_t member) {
  pb::AlarmRequest request;
  request.set_action(action);
  request.set_alarm(type);
  request.set_memberid(member);
  turn.Write(kMaintenance + "Alarm", CommandKind::kAlarm, request);
}

void RaiseAlarms(Turn& turn) {
  do {
    const pb::AlarmType type = turn.Chance(75) ? pb::NOSPACE : pb::CORRUPT;
    SendAlarm(turn, pb::AlarmRequest::ACTIVATE, type, kStranger + turn.Below(2));
  } while (turn.Chance(35));
}

void DisarmOne(Turn& turn) {
  if (turn.ledger.model().alarms().empty()) return;
  const auto [type, member] = turn.Pick(turn.ledger.model().alarms());
  SendAlarm(turn, pb::AlarmRequest::DEACTIVATE, type, member + (turn.Chance(10) ? 1 : 0));
}

// The simulator checks that a fault explains each loss (sim/cluster/loss_claims.h). A replica that
// installs a snapshot has no state either.
bool IsExemptByLostState(const Turn& turn) {
  return sim::Exempts(turn.stage.cluster.HasLackedState(turn.node),
                      {"exemption.kv_state_was_lost"});
}

void ListAlarms(Turn& turn) {
  pb::AlarmRequest request;
  if (turn.Chance(30)) request.set_alarm(pb::NOSPACE);
  Reply reply = turn.Call(kMaintenance + "Alarm", request.SerializeAsString());
  if (!turn.JudgeAccess(reply, reply.local, /*needs_root=*/false)) return;
  if (reply.ok()) {
    // A node adds the trouble of its own disk. Without its state it knows no other alarms.
    const auto response = Parse<pb::AlarmResponse>(reply.answer.body);
    for (const pb::AlarmMember& alarm : response.alarms()) {
      if (alarm.memberid() != turn.node + 1) continue;
      if (alarm.alarm() == pb::NOSPACE ? kv::IsExemptByFullDisk(turn.stage.referee.world)
                                       : IsExemptByLostState(turn))
        return;
    }
  }
  const std::string query = kv::EncodeCommand(CommandKind::kAlarms, request);
  turn.Judge(reply, reply.fresh,
             [&](const State& state) { return state.model.Try({.is_member = true}, query); });
}

// Like JudgeAccess, but etcd's MemberList also answers a client without a login.
bool JudgeDiscovery(Turn& turn, const Reply& reply) {
  if (!turn.login.user.empty() || !reply.method.starts_with("/etcdserverpb."))
    return turn.JudgeAccess(reply, reply.local, /*needs_root=*/false);
  return reply.is_definite;
}

std::string ErrorOfAlarm(pb::AlarmType type, uint64_t member) {
  return absl::StrCat("memberID:", member, " alarm:", pb::AlarmType_Name(type), " ");
}

bool IsStatusErrorExplained(const Turn& turn, const Reply& reply, const std::string& error) {
  const Referee& referee = turn.stage.referee;
  if (absl::StrContains(error, "alarm:")) {
    const auto is_raised = [&](const State& state) {
      return std::ranges::any_of(state.model.alarms(), [&](const auto& alarm) {
        return error == ErrorOfAlarm(alarm.first, alarm.second) ||
               error == "alarm:" + pb::AlarmType_Name(alarm.first);
      });
    };
    return turn.ledger.Any(reply.local, is_raised) ||
           (error.starts_with(ErrorOfAlarm(pb::NOSPACE, turn.node + 1)) &&
            kv::IsExemptByFullDisk(referee.world));
  }
  if (absl::StrContains(error, "fetch")) return IsExemptByLostState(turn);
  if (absl::StrContains(error, "disk is full")) return kv::IsExemptByFullDisk(referee.world);
  if (absl::StrContains(error, "diverged")) return kv::IsExemptByDestroyedData(referee.world);
  if (referee.IsExempt({"exemption.kv_status_has_errors"})) return true;
  const bool may_lag = absl::StrContains(error, "not caught up");
  const bool has_waited = referee.now_ns() - reply.called_ns > Milliseconds(100).count();
  return sim::Exempts(may_lag && has_waited, {"exemption.kv_short_timeout"}) ||
         sim::Exempts((may_lag || absl::StrContains(error, "no leader")) &&
                          turn.ledger.SawElection(reply.called_ns),
                      {"exemption.kv_election"});
}

// The framework's responses have etcd's layout.
void Status(Turn& turn) {
  const Reply reply =
      turn.Call(turn.Chance(70) ? kMaintenance + "Status" : replica::kStatusMethod, "");
  if (!turn.JudgeAccess(reply, reply.local, /*needs_root=*/false)) return;
  if (!reply.ok()) return turn.Require(false, reply, "was refused");
  const auto status = Parse<pb::StatusResponse>(reply.answer.body);
  for (const std::string& error : status.errors())
    turn.Require(IsStatusErrorExplained(turn, reply, error), reply,
                 "reports without a cause: " + error);
  // Any error takes the place of the warning that the revision may be stale.
  if (!status.errors().empty()) return;
  const int64_t revision = status.header().revision();
  const auto has_revision = [&](const State& state) {
    return revision == 0 || revision == state.model.keys().revision();
  };
  turn.Require(turn.ledger.Any(reply.fresh, has_revision) &&
                   status.raftappliedindex() >= turn.ledger.at(reply.local.first).index &&
                   status.raftappliedindex() <= status.raftindex(),
               reply, "reports a wrong revision or index");
  turn.Require(
      turn.ledger.Any(reply.local, [](const State& state) { return state.model.alarms().empty(); }),
      reply, "hides an alarm");
}

void Diagnose(Turn& turn) {
  const Reply reply = turn.Call(replica::kDiagnoseMethod, "");
  if (!turn.JudgeAccess(reply, reply.local, /*needs_root=*/true)) return;
  if (!reply.ok()) return turn.Require(false, reply, "was refused");
  const boost::json::value report = boost::json::parse(reply.answer.body);
  turn.Require(report.at("member").as_string() == absl::StrCat(absl::Hex(turn.node + 1)), reply,
               "names another member");
  const Referee& referee = turn.stage.referee;
  const auto applied = report.at("applied_index").to_number<uint64_t>();
  const bool awaits_state = report.at("awaits_state").as_bool();
  turn.Require(!awaits_state || IsExemptByLostState(turn), reply, "awaits a state that it has");
  turn.Require((awaits_state || applied >= turn.ledger.at(reply.local.first).index) &&
                   applied <= report.at("commit_index").to_number<uint64_t>(),
               reply, "reports a wrong index");
  turn.Require(!report.at("disk_full").as_bool() || kv::IsExemptByFullDisk(referee.world), reply,
               "reports a full disk that has space");
  turn.Require(
      report.at("divergences").as_array().empty() || kv::IsExemptByDestroyedData(referee.world),
      reply, "reports a divergence without corruption");
  const bool is_silent = report.at("alarms").as_array().empty();
  const auto has_alarms = [&](const State& state) {
    return state.model.alarms().empty() == is_silent;
  };
  // A node that cannot read its alarms in time lists none.
  turn.Require(
      turn.ledger.Any(reply.local, has_alarms) ||
          (is_silent && (awaits_state || referee.IsExempt({"exemption.kv_alarms_not_read"}))),
      reply, "reports wrong alarms");
}

// The keys of Top's reads name their keyspace and user: "k:OFFSET:USER.ID:".
void CheckNothingForeign(Turn& turn, const Reply& reply, const adminpb::TopResponse& top) {
  const auto ever = [&](const auto& check) {
    return turn.ledger.Any(reply.local,
                           [&](const State& state) { return check(state.model.auth()).code == 0; });
  };
  const std::string& user = top.only_user();
  std::string own = absl::StrCat("k:", turn.keyspace.port_offset, ":");
  if (user.empty()) {
    turn.Require(ever([&](const AuthModel& auth) { return auth.CheckRoot(turn.login); }), reply,
                 "shows all requests to a user who is not root");
  } else {
    turn.Require(user == turn.login.user && top.keyspaces().rows().empty(), reply,
                 "shows another user's view");
    for (const adminpb::TopRow& row : top.clients().rows())
      turn.Require(row.is_user() && row.name() == user, reply, "shows another client");
    for (const adminpb::TopSlowRequest& slow : top.slow())
      turn.Require(slow.user() == user, reply, "shows another client's slow request");
    absl::StrAppend(&own, user, ".");
  }
  for (const adminpb::TopRow& row : top.prefixes().rows()) {
    const std::string& name = row.name();
    turn.Require(!name.starts_with("k:") || name.starts_with(own) || own.starts_with(name), reply,
                 "shows a prefix of another user or keyspace");
    if (user.empty() || name.empty()) continue;
    const pb::RangeRequest all =
        PrefixRange(row.is_partitions() ? system::kGrantPrefix + name : name);
    const auto may_read = [&](const AuthModel& auth) {
      return auth.CheckRead(turn.login, all.key(), all.range_end());
    };
    turn.Require(ever(may_read), reply, "shows a prefix that the user may not read");
  }
}

void Top(Turn& turn) {
  const std::string prefix = absl::StrCat("k:", turn.keyspace.port_offset, ":", turn.login.user,
                                          ".", turn.Below(UINT64_MAX), ":");
  const uint64_t sent = turn.Below(4);
  uint64_t answered = 0;
  for (uint64_t i = 0; i < sent; ++i) {
    const Reply read =
        turn.Read("/etcdserverpb.KV/Range", CommandKind::kRange, PrefixRange(prefix));
    answered += read.ok() ? 1 : 0;
  }
  const Reply reply = turn.Call(replica::kTopMethod, "");
  if (!turn.JudgeAccess(reply, reply.local, /*needs_root=*/false)) return;
  if (!reply.ok()) return turn.Require(false, reply, "was refused");
  const auto top = Parse<adminpb::TopResponse>(reply.answer.body);
  CheckNothingForeign(turn, reply, top);
  uint64_t counted = 0;
  for (const adminpb::TopRow& row : top.prefixes().rows())
    counted += row.name() == prefix ? row.requests() : 0;
  turn.Require(counted <= sent, reply, "counts more requests than were sent");
  if (!top.only_user().empty()) return;
  turn.Require(counted + top.prefixes().error().requests() >= answered ||
                   turn.stage.referee.IsExempt({"exemption.kv_top_forgot"}),
               reply, "misses more requests than its stated error");
}

void Hash(Turn& turn) {
  const Reply reply = turn.Call(kMaintenance + "Hash", "");
  turn.Judge(reply, reply.freshest, [&](const State& state) {
    Answer answer = state.model.Try(turn.login, kv::EncodeCommand(CommandKind::kHashKv, ""));
    if (answer.code != 0) return answer;
    auto response = Parse<pb::HashKVResponse>(answer.body);
    response.clear_compact_revision();
    response.clear_hash_revision();
    return Ok(response);
  });
}

pb::Member DrawMember(Turn& turn) {
  const Ledger& main = turn.stage.cluster.main().ledger;
  return turn.Pick(*main.at(main.position()).members).second;
}

// A leader refuses proposals while it hands over. A call that was refused leaves no excuse behind.
Reply MoveLeader(Turn& turn, const std::string& method, const std::string& request) {
  using enum edge::GrpcCode;
  Referee& referee = turn.stage.referee;
  ++referee.leader_moves;
  Reply reply = turn.Call(method, request);
  --referee.leader_moves;
  const auto code = static_cast<edge::GrpcCode>(reply.answer.code);
  const bool may_go_on = code == kUnavailable || code == kDeadlineExceeded || code == kAborted;
  if (may_go_on || turn.ledger.SawElection(reply.called_ns)) referee.disturbance = kLeaderMoved;
  return reply;
}

// None of these may change what clients see.
void Maintain(Turn& turn) {
  pb::MoveLeaderRequest move;
  // A transfer may leave the group without a leader for an election timeout.
  Referee& referee = turn.stage.referee;
  move.set_targetid(referee.is_patient ? kStranger : DrawMember(turn).id());
  const std::pair<std::string, std::string> calls[] = {
      {kMaintenance + "Defragment", ""},
      {kMaintenance + "Downgrade", ""},
      {kMaintenance + "MoveLeader", move.SerializeAsString()},
      {replica::kMoveLeaderMethod, move.SerializeAsString()},
      {replica::kAcceptClockMethod, ""},
      {replica::kReleaseOutboxMethod, ""},
      {"/lockstep.Group/Agree", absl::StrCat(wire::kProtocolVersion)}};
  const auto [method, request] = turn.Pick(calls);
  const bool moves = !referee.is_patient && method.ends_with("MoveLeader");
  const Reply reply = moves ? MoveLeader(turn, method, request) : turn.Call(method, request);
  turn.JudgeAccess(reply, reply.local, /*needs_root=*/true);
}

void ListMembers(Turn& turn) {
  pb::MemberListRequest request;
  request.set_linearizable(true);
  Reply reply = turn.Call(turn.Chance(70) ? kCluster + "MemberList" : replica::kMemberListMethod,
                          request.SerializeAsString());
  if (!JudgeDiscovery(turn, reply)) return;
  bool hides_peers = true;
  if (reply.ok()) {
    auto response = Parse<pb::MemberListResponse>(reply.answer.body);
    for (pb::Member& member : *response.mutable_members()) {
      hides_peers &= member.peerurls().empty();
      for (std::string& url : *member.mutable_peerurls()) url.erase(0, url.rfind('/') + 1);
    }
    reply.answer = Ok(response);
    const auto explains = [&](const State& state) {
      return hides_peers == (turn.login.user.empty() && state.model.auth().is_enabled());
    };
    turn.Require(turn.ledger.Any(reply.local, explains), reply,
                 "shows peer URLs to the wrong clients");
  }
  turn.Judge(reply, reply.fresh, [&](const State& state) {
    pb::MemberListResponse response;
    for (const auto& [id, member] : *state.members) {
      pb::Member& listed = *response.add_members() = member;
      if (!hides_peers) continue;
      listed.clear_peerurls();
      listed.clear_id();
    }
    return Ok(response);
  });
}

// The simulator's operator makes the real changes, because it owns the spare machines.
void ChangeMembersWrongly(Turn& turn) {
  pb::MemberUpdateRequest stranger;
  stranger.set_id(kStranger);
  const std::string id = stranger.SerializeAsString();
  stranger.add_peerurls("http://n1:2380");
  const std::pair<std::string, std::string> calls[] = {
      {"MemberAdd", ""},
      {"MemberRemove", id},
      {"MemberPromote", id},
      {"MemberUpdate", stranger.SerializeAsString()}};
  const auto [method, request] = turn.Pick(calls);
  const Reply reply = turn.Call(kCluster + method, request);
  if (!turn.JudgeAccess(reply, reply.fresh, /*needs_root=*/true)) return;
  const auto code = request.empty() ? edge::GrpcCode::kInvalidArgument : edge::GrpcCode::kNotFound;
  turn.Require(reply.answer.code == static_cast<int>(code), reply, "was not refused properly");
}

void CheckHealth(Turn& turn) {
  const std::string serving = "\x08\x01";
  const Reply check = turn.Call("/grpc.health.v1.Health/Check", "");
  turn.Require(!check.is_definite || check.answer.body == serving, check,
               "does not report SERVING");
  turn.timeout = Milliseconds(50);
  const Reply watch = turn.Stream("/grpc.health.v1.Health/Watch", {""});
  turn.Require(watch.messages.empty() || watch.messages[0] == serving, watch,
               "does not report SERVING");
}

void ScrapeMetrics(Turn& turn) {
  Ledger& ledger = turn.ledger;
  const Ledger::Progress progress = ledger.progress(turn.node);
  edge::HttpClient client(turn.host.environment.network, turn.host.plan.endpoints[turn.node]);
  edge::HttpRequest request;
  request.target = "/metrics";
  const auto page = client.Send(turn.fiber, request, turn.fiber.now() + turn.timeout);
  if (!page.ok()) return;
  const auto fits = [&](const State& state) {
    return absl::StrContains(
        page->body, absl::StrCat("\netcd_debugging_mvcc_keys_total ",
                                 state.model.Rows(RangeOf(kZeroKey, kZeroKey)).size(), "\n"));
  };
  if (progress.applied == 0 ||
      ledger.Any({ledger.OldestAt(turn.node, progress), ledger.position()}, fits) ||
      turn.stage.referee.IsExempt({"exemption.kv_metrics"}))
    return;
  ledger.Fail("model: answer", "/metrics has a wrong number of keys");
}

}  // namespace

void DisarmAlarms(Turn& turn) {
  for (const auto& [type, member] : turn.ledger.model().alarms())
    SendAlarm(turn, pb::AlarmRequest::DEACTIVATE, type, member);
}

std::vector<Operation> AdminOperations() {
  using enum Feature;
  using enum Operation::Trait;
  return {{kAlarms, 4, RaiseAlarms, kPrefersRoot},
          {kAlarms, 40, DisarmOne, kPrefersRoot},
          {kAlarms, 15, ListAlarms},
          {kAdmin, 8, Status, kMainOnly},
          {kAdmin, 3, Diagnose, kPrefersRoot | kMainOnly},
          {kAdmin, 3, Hash},
          {kAdmin, 6, Top},
          {kAdmin, 10, Maintain, kPrefersRoot | kMainOnly},
          {kAdmin, 12, ListMembers, kMainOnly},
          {kAdmin, 6, ChangeMembersWrongly, kMainOnly},
          {kAdmin, 2, CheckHealth},
          {kAdmin, 2, ScrapeMetrics, kMainOnly}};
}

}  // namespace lockstep::mixed
