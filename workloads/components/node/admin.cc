// Every method that a node registers, judged by its effect or by the replica's true state. A method
// without an oracle here fails the run.
#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "framework/edge/group_protocol.h"
#include "framework/health/report.h"
#include "framework/members/agreement.h"
#include "framework/node/admin_service.h"
#include "framework/node/backup/backup_file.h"
#include "framework/node/backup/backup_service.h"
#include "framework/node/monitoring/top_service.h"
#include "framework/telemetry/top.pb.h"
#include "server/admin/admin.pb.h"
#include "workloads/components/node/served_node.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class AdminTrial final : public ServedNodeTrial {
 public:
  using ServedNodeTrial::ServedNodeTrial;

  void Run() {
    state_.guards_changes = !is_http_only_ && OneIn(8);
    const bool is_new_cluster = state_.guards_changes || !OneIn(4);
    StartAll(is_new_cluster);
    if (!is_new_cluster) FinishUpgrade();
    std::set<std::string> methods = state_.methods;
    methods.insert(std::begin(replica::kUnaryAdminMethods), std::end(replica::kUnaryAdminMethods));
    methods.insert(replica::kBackupMethod);
    const auto oracles = Oracles();
    for (const std::string& method : methods)
      Expect("each method has an oracle in admin.cc", oracles.contains(method), method);
    Steps(40, [&] {
      DrawTroubles();
      method_ = PickFrom(methods);
      state_.guards_changes ? CheckGuard() : (this->*oracles.at(method_))();
    });
    Ok("a stop", fleet_.Stop(fiber_, member_));
    fleet_.PowerOff(fiber_);
  }

 private:
  using Self = AdminTrial;
  using enum edge::GrpcCode;
  static constexpr char kAgreeMethod[] = "/lockstep.Group/Agree";

  static std::map<std::string, void (Self::*)()> Oracles() {
    return {{replica::kStatusMethod, &Self::Status},
            {replica::kMemberListMethod, &Self::ListMembers},
            {replica::kMoveLeaderMethod, &Self::MoveLeader},
            {replica::kChangeMembersMethod, &Self::ChangeMembers},
            {kAgreeMethod, &Self::Agree},
            {replica::kLogLevelMethod, &Self::SetLogLevel},
            {replica::kDiagnoseMethod, &Self::Diagnose},
            {replica::kAcceptClockMethod, &Self::ChangeNothing},
            {replica::kReleaseOutboxMethod, &Self::ChangeNothing},
            {replica::kCheckMemberMethod, &Self::CheckMember},
            {replica::kResolveEntryMethod, &Self::ResolveEntry},
            {replica::kTopMethod, &Self::Top},
            {replica::kBackupMethod, &Self::Backup},
            {replica::kInspectMethod, &Self::IsForTypedServices},
            {replica::kResolveMessageMethod, &Self::IsForTypedServices},
            {replica::kPlaceMethod, &Self::IsForTypedServices},
            {edge::kGroupPropose, &Self::Propose},
            {edge::kGroupProposeOnce, &Self::Propose},
            {edge::kGroupQuery, &Self::Query},
            {"/grpc.health.v1.Health/Check", &Self::Health},
            {"/grpc.health.v1.Health/Watch", &Self::Health},
            {kModuleMethod, &Self::CallModule}};
  }

  std::string Ask(const std::string& request, edge::GrpcCode code = edge::GrpcCode::kOk,
                  const std::map<std::string, std::string>& headers = {}) {
    edge::Metadata metadata;
    for (const auto& [name, value] : headers) metadata.Add(name, value);
    const edge::GrpcResult result = Call(method_, request, metadata);
    Expect("a method's code", result.code == code,
           Text(edge::GrpcCodeName(result.code), " ", result.message));
    return result.response;
  }

  template <typename Message>
  Message AskFor(const std::string& request) {
    Message message;
    Expect("a response parses", message.ParseFromString(Ask(request)));
    return message;
  }

  void CheckGuard() {
    const bool is_admin = replica::IsUnaryAdminMethod(method_) || method_ == replica::kBackupMethod;
    if (is_admin && state_.methods.contains(method_) && method_ != replica::kChangeMembersMethod &&
        method_ != kAgreeMethod)
      Ask("", kPermissionDenied);
  }

  void IsForTypedServices() { Ask("", kUnimplemented); }
  void CallModule() {
    Equal("a module's answer", Ask("", state_.throws ? kInternal : kOk),
          state_.throws ? "" : "fine");
  }

  void FinishUpgrade() {
    method_ = replica::kDiagnoseMethod;
    const bool is_old = Truth().agreed_version < wire::kProtocolVersion;
    Equal("whether an upgrade is open", Ok("a report", health::ParseReport(Ask(""))).can_upgrade,
          is_old);
    method_ = replica::kAcceptClockMethod;
    if (Truth().agreed_version < 8) Ask("", kFailedPrecondition);
    method_ = edge::kGroupPropose;
    if (!is_http_only_) Equal("a command before an upgrade", Ask("old"), text_ = "old");
    method_ = kAgreeMethod;
    Agree();
  }

  void Agree() {
    member_ = fleet_.AwaitLeader(fiber_);
    Ask("x", kInvalidArgument);
    Expect("an unknown version is refused",
           !Call(method_, replica::EncodeVersion(wire::kProtocolVersion + 1)).ok());
    Ask(replica::EncodeVersion(wire::kProtocolVersion));
    Sleep(Milliseconds(300));
    Equal("the agreed version", Truth().agreed_version, wire::kProtocolVersion);
    Equal("the machine version",
          fleet_.Status(member_, GroupId(has_second_group_ ? 2 : 1))->machine_version, 2);
  }

  void Status() {
    Ask(PickText({"\020\001", "\b", "\b\001x"}), kInvalidArgument);
    const replica::ReplicaStatus before = Truth();
    const auto status = AskFor<adminpb::StatusResponse>("");
    Equal("a status",
          Text(status.header().member_id(), status.header().service(), status.header().raft_term(),
               " ", status.raftterm(), " ", status.leader(), status.islearner(),
               status.diverged_index()),
          Text(member_ + 1, "text", before.term.value(), " ", before.term.value(), " ",
               before.leader.value(), "00"));
    Equal("its versions",
          Text(status.protocol_version(), status.version(), status.machine_version(),
               status.highest_machine_version()),
          Text(wire::kProtocolVersion, 222));
    Expect("its indexes are current", before.applied.value() <= status.raftappliedindex() &&
                                          status.raftappliedindex() <= status.raftindex() &&
                                          status.raftindex() <= Truth().last_index.value());
    std::string errors;
    for (const std::string& error : status.errors())
      errors += error.ends_with("than its reserve") ? "" : error;
    Equal("its errors", errors, Alarm().empty() ? "" : "alarm:" + Alarm());
  }

  void ListMembers() { ExpectMembers(""); }

  void ExpectMembers(const std::string& more) {
    method_ = replica::kMemberListMethod;
    const auto list = AskFor<adminpb::MemberListResponse>(PickText({"", "\b\001"}));
    std::string got;
    std::string wanted;
    for (const adminpb::Member& one : list.members())
      got += Text(one.id(), one.name(), one.islearner(), absl::StrJoin(one.peerurls(), ""),
                  absl::StrJoin(one.clienturls(), ""));
    for (size_t id = 1; id <= fleet_.size(); ++id)
      wanted += Text(id, "n", id, 0, PeerScheme(), "n", id, ":2380http://n", id, ":2379");
    Equal("the member list", got, wanted + more);
  }

  const char* PeerScheme() const { return tls_ ? "https://" : "http://"; }

  void ChangeMembers() {
    using Kind = replica::MemberStep::Kind;
    using Refusal = replica::MemberRefusal;
    Ask("x", kInvalidArgument);
    const replica::Member learner{NodeId(++last_id_), "", {"server:2380"}, {}, true, {}};
    for (const auto& [kind, refusal] : {std::pair(Kind::kAdd, Refusal::kNone),
                                        {Kind::kPromote, Refusal::kLearnerNotReady},
                                        {Kind::kRemove, Refusal::kNone},
                                        {Kind::kRemove, Refusal::kNotFound}}) {
      method_ = replica::kChangeMembersMethod;
      const std::string answer = Ask(replica::EncodeMemberChange({{{kind, learner}}}));
      Expect("a change of members has its verdict",
             answer.starts_with(replica::EncodeRefusal(refusal)), answer);
      ExpectMembers(kind == Kind::kRemove ? "" : Text(last_id_, 1, PeerScheme(), "server:2380"));
    }
  }

  void MoveLeader() {
    member_ = fleet_.AwaitLeader(fiber_);

    Expect("a stranger cannot lead", !Call(method_, "\b\007").ok());
    const size_t target = Below(fleet_.size());
    Ask({'\b', static_cast<char>(target + 1)});
    Equal("the leader after a transfer", fleet_.AwaitLeader(fiber_), target);
  }

  void SetLogLevel() {
    const auto [name, level] = Pick<std::pair<std::string, size_t>>(
        {{"DEBUG", 0},
         {"info", 1},
         {PickText({"warn", "warning"}), 2},
         {PickText({"error", "dpanic", "panic", "fatal"}), 3}});
    for (const std::string& request : {name, std::string()}) {
      Equal("the reported log level", Ask(request),
            std::array{"debug", "info", "warn", "error"}[level]);
      Ask("loud", kInvalidArgument);
      Equal("the log level", static_cast<size_t>(state_.log_level), level);
    }
  }

  void Diagnose() {
    Ask("x", kInvalidArgument);
    const bool takes_census = OneIn(2);
    health::Report report = Ok("a report", health::ParseReport(Ask(takes_census ? "cluster" : "")));
    Equal("a member's report",
          Text(report.id, report.name, report.zone, report.leader, report.settings["colour"],
               report.is_disk_full, absl::StrJoin(report.alarms, ""), report.disk_reserve_bytes),
          Text(member_ + 1, Name(), "z", member_, Truth().leader.value(), "red", is_disk_short_,
               Alarm(), kReserveBytes));
    Expect("it invents no trouble", !report.can_upgrade && !report.holds_outbox &&
                                        !report.has_slow_fsync && !report.awaits_state &&
                                        !report.lacks_outcomes);
    Equal("failed modules",
          std::ranges::count(report.conditions, "module_failed", &Condition::check), state_.throws);
    Equal("connected voters",
          std::ranges::count_if(report.members,
                                [](const auto& one) { return one.is_voter && one.is_connected; }),
          fleet_.size());
    Equal("examined groups", report.groups.size(), !takes_census ? 0 : has_second_group_ ? 2 : 1);
    for (const health::Report::Group& group : report.groups)
      Equal("a group's copies",
            Text(group.voters.size(), group.current.size(), group.has_committed,
                 group.missing_copies),
            Text(fleet_.size(), fleet_.size(), true));
  }

  // The workloads `clocks` and `service` give these two methods something to do.
  void ChangeNothing() {
    Equal("the answering member", AskFor<adminpb::StatusResponse>("").header().member_id(),
          member_ + 1);
    Equal("the state", Ok("a query", fleet_.Ask(fiber_, member_)), text_);
  }

  void ResolveEntry() {
    Ask(PickText({"", "skip", "skip 1:2", "retry 1:2:00000000 all", "drop 1:2:00000000"}),
        kInvalidArgument);
    Ask(PickText({"skip 77:2:00000000 force", "retry 1:999999:00000000"}), kNotFound);
  }

  void CheckMember() {
    Ask("x", kInvalidArgument);
    Ask(PickText({"stop ", "stop x", "remove 7"}), kNotFound);
    Equal("missing copies", Ask(""), "");
    const std::string request = PickText({"stop n", "stop ", "remove n"}) + Text(member_ + 1);
    Equal("whether a member is spare", Ask(request).empty(), fleet_.size() == 3);
  }

  void Top() {
    Ask(PickText({"0", "61", "x"}), kInvalidArgument);
    AskFor<adminpb::TopResponse>("1");
    const auto before = AskFor<adminpb::TopResponse>(PickText({"", "60"}));
    const auto after = AskFor<adminpb::TopResponse>("");
    Equal("the requests between two reports",
          Text(after.member_id(), " ", after.total().requests() - before.total().requests()),
          Text(member_ + 1, " ", is_http_only_ ? 2 : 1));
    const auto history = AskFor<adminpb::TopResponse>("history");
    Expect("the history has the first fsyncs",
           history.history_size() > 0 && history.history().rbegin()->fsyncs() > 0);
  }

  absl::StatusOr<std::string> ReadStream(const std::string& request, bool is_endless) {
    edge::GrpcChannel channel(environment_.scheduler, environment_.network, Name() + ":2379");
    const auto stream = Ok("a stream", channel.OpenStream(fiber_, method_, {now() + Seconds(10)}));
    stream->Write(fiber_, request);
    stream->EndWrites();
    std::string bytes;
    for (std::string message; stream->Read(fiber_, &message); bytes += message) {
      if (is_endless) return message;
    }
    if (!stream->status().ok()) return absl::UnknownError(stream->status().message);
    return bytes;
  }

  absl::StatusOr<std::string> FetchBackup() {
    if (!is_http_only_) {
      Ask("x", kInvalidArgument);
      return ReadStream("", false);
    }
    edge::HttpRequest request{"GET", replica::kBackupPath, {}, ""};
    Equal("a backup without the token", SendHttp(request).status, 401);
    request.headers.Add("Token", "1");
    const edge::HttpResponse response = SendHttp(request);
    if (response.status != 200) return absl::UnknownError(response.body);
    return response.body;
  }

  void Backup() {
    text_ = Ok("a command", fleet_.Ask(fiber_, 0, Word()));
    if (!state_.is_ready)
      return Contains("a backup that a module refuses", Text(FetchBackup().status()), "not yet");
    std::string bytes = Ok("a backup", FetchBackup());
    Expect("a backup has the last write", absl::StrContains(bytes, text_));
    auto reader =
        Ok("a backup's manifest",
           replica::BackupReader::Open(fiber_, [&](Fiber&) { return std::exchange(bytes, ""); }));
    Ok("a backup's records", reader.Verify(fiber_));
    const replica::BackupManifest& manifest = reader.manifest();
    Equal("a backup's origin",
          Text(manifest.node.value(), manifest.service, manifest.timestamp, manifest.groups.size()),
          Text(member_ + 1, "text77", has_second_group_ ? 2 : 1));
  }

  void Propose() {
    Ask("x", kInvalidArgument, {{edge::kIdempotencyKeyHeader, PickText({"", Word(257), "a\tb"})}});
    Ask("x", kInvalidArgument,
        {{edge::kIdempotencyKeyHeader, "k"}, {edge::kSequenceHeader, PickText({"-1", "x"})}});
    const std::string key = Word(Pick({9, 256}));
    text_ += "once";
    for (int i = 0; i < 2; ++i)
      Equal("a repeated command",
            Ask("once", kOk,
                {{edge::kIdempotencyKeyHeader, key},
                 {edge::kQuorumTimeoutHeader, PickText({"2S", "x"})}}),
            text_);
    Equal("a command", Ask("+"), text_ += "+");
  }

  void Query() {
    Ask("", kInvalidArgument, {{"max-staleness-ms", PickText({"0", "86400001", "x"})}});
    Equal("a query", Ask(""), text_);
    Equal("a local query", Ask("", kOk, {{"consistency", "serializable"}}), text_);
    Equal("a query with a bound", Ask("", kOk, {{"max-staleness-ms", PickText({"1", "86400000"})}}),
          text_);
  }

  void Health() {
    Sleep(Milliseconds(250));  // so long a result is shared
    const std::string service = PickText({"", "liveness", "readiness", "t.Module"});
    const bool serves =
        service.empty() || service == "liveness" || (state_.is_ready && Alarm() != "CORRUPT");
    const std::string request = Text('\n', static_cast<char>(service.size()), service);
    Equal("a service's health", Ok("a health call", ReadStream(request, true)),
          serves ? "\b\001" : "\b\002");
    if (method_.ends_with("Check")) Ask(PickText({"\n\001t", "\n\001z"}), kNotFound);
  }

  std::string method_;
  std::string text_;
  uint64_t last_id_ = 10;
};

}  // namespace

void TryAdmin(const Setup& setup) { AdminTrial(setup).Run(); }

}  // namespace lockstep::components
