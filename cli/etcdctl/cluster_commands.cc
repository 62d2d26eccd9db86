// alarm, downgrade, and member as etcdctl has it.
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/etcdctl/commands.h"
#include "cli/etcdctl/definition.h"
#include "cli/etcdctl/ids.h"
#include "cli/printed_text.h"
#include "cli/table.h"

namespace lockstep::cli {
namespace {

namespace pb = etcdserverpb;

constexpr auto kOnce = Client::Retry::kIfUnseen;

struct ClusterFlags final : CommonFlags {
  std::string word;  // a version, a member's id, or a name
  std::string peer_urls;
  std::string consistency = "l";
  bool is_learner = false;
};

// ---- alarm

std::string AlarmText(const pb::AlarmResponse& response) {
  std::string text;
  for (const pb::AlarmMember& alarm : response.alarms()) {
    absl::StrAppend(&text, "memberID:", alarm.memberid(), " alarm:", AlarmType_Name(alarm.alarm()),
                    " \n");
  }
  return text;
}

int RunAlarmList(const Console& console, const ClusterFlags&) {
  return AskOnce<pb::AlarmResponse>(console, "/etcdserverpb.Maintenance/Alarm", pb::AlarmRequest(),
                                    Client::Retry::kUntilAnswer, AlarmText);
}

// Each alarm by itself, as etcd wants it; the answers are told as one.
int RunAlarmDisarm(const Console& console, const ClusterFlags&) {
  constexpr char kAlarm[] = "/etcdserverpb.Maintenance/Alarm";
  return console.Run([&](Fiber& fiber, Client& client) {
    const auto raised = Ask<pb::AlarmResponse>(fiber, client, kAlarm, pb::AlarmRequest(),
                                               Client::Retry::kUntilAnswer);
    if (!raised.ok()) return console.Fail(raised.status());
    pb::AlarmResponse disarmed;
    for (const pb::AlarmMember& alarm : raised->alarms()) {
      pb::AlarmRequest request;
      request.set_action(pb::AlarmRequest::DEACTIVATE);
      request.set_memberid(alarm.memberid());
      request.set_alarm(alarm.alarm());
      const auto one = Ask<pb::AlarmResponse>(fiber, client, kAlarm, request, kOnce);
      if (!one.ok()) return console.Fail(one.status());
      disarmed.mutable_alarms()->MergeFrom(one->alarms());
    }
    console.Answer(disarmed, AlarmText);
    return static_cast<int>(kExitOk);
  });
}

// ---- downgrade

int RunDowngrade(const Console& console, const ClusterFlags& flags,
                 pb::DowngradeRequest::DowngradeAction action, const char* name) {
  pb::DowngradeRequest request;
  request.set_action(action);
  request.set_version(flags.word);
  return AskOnce<pb::DowngradeResponse>(console, "/etcdserverpb.Maintenance/Downgrade", request,
                                        kOnce, [&](const pb::DowngradeResponse& response) {
                                          return absl::StrCat("Downgrade ", name,
                                                              " success, cluster version ",
                                                              response.version(), "\n");
                                        });
}

int RunDowngradeValidate(const Console& console, const ClusterFlags& flags) {
  return RunDowngrade(console, flags, pb::DowngradeRequest::VALIDATE, "validate");
}
int RunDowngradeEnable(const Console& console, const ClusterFlags& flags) {
  return RunDowngrade(console, flags, pb::DowngradeRequest::ENABLE, "enable");
}
int RunDowngradeCancel(const Console& console, const ClusterFlags& flags) {
  return RunDowngrade(console, flags, pb::DowngradeRequest::CANCEL, "cancel");
}

// ---- member

int RunMemberList(const Console& console, const ClusterFlags& flags) {
  if (flags.consistency != "l" && flags.consistency != "s") {
    return console.Fail(kExitUsage, absl::StrCat("--consistency '", flags.consistency,
                                                 "' is not l (linearizable) or s (serializable)"));
  }
  pb::MemberListRequest request;
  request.set_linearizable(flags.consistency == "l");
  return AskOnce<pb::MemberListResponse>(
      console, "/etcdserverpb.Cluster/MemberList", request, Client::Retry::kUntilAnswer,
      [&](const pb::MemberListResponse& list) {
        std::vector<std::vector<std::string>> rows;
        for (const pb::Member& member : list.members()) {
          rows.push_back({absl::StrCat(absl::Hex(member.id())),
                          member.name().empty() ? "unstarted" : "started", member.name(),
                          absl::StrJoin(member.peerurls(), ","),
                          absl::StrJoin(member.clienturls(), ","),
                          member.islearner() ? "true" : "false"});
        }
        if (console.form() == "table") {
          return FormatTable({"ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER"},
                             rows);
        }
        std::string text;
        for (const auto& row : rows) absl::StrAppend(&text, absl::StrJoin(row, ", "), "\n");
        return text;
      });
}

// What the new member is to be started with.
std::string AddedText(const pb::MemberAddResponse& added, const std::string& name,
                      const std::string& urls) {
  std::vector<std::string> cluster;
  for (const pb::Member& member : added.members()) {
    for (const std::string& url : member.peerurls()) {
      const bool is_new = member.id() == added.member().id();
      cluster.push_back(absl::StrCat(is_new ? name : member.name(), "=", url));
    }
  }
  return absl::StrFormat(
      "Member %16x added to cluster %16x\n\nETCD_NAME=%s\nETCD_INITIAL_CLUSTER=%s\n"
      "ETCD_INITIAL_ADVERTISE_PEER_URLS=%s\nETCD_INITIAL_CLUSTER_STATE=\"existing\"\n",
      added.member().id(), added.header().cluster_id(), GoQuote(name),
      GoQuote(absl::StrJoin(cluster, ",")), GoQuote(urls));
}

template <typename Request>
void SetUrls(const ClusterFlags& flags, Request& request) {
  for (const auto& url : absl::StrSplit(flags.peer_urls, ',')) {
    request.add_peerurls(std::string(url));
  }
}

int RunMemberAdd(const Console& console, const ClusterFlags& flags) {
  pb::MemberAddRequest request;
  SetUrls(flags, request);
  request.set_islearner(flags.is_learner);
  return AskOnce<pb::MemberAddResponse>(
      console, "/etcdserverpb.Cluster/MemberAdd", request, kOnce,
      [&](const auto& added) { return AddedText(added, flags.word, flags.peer_urls); });
}

// Of one member: sets its id and asks.
template <typename Response, typename Request>
int ChangeMember(const Console& console, const ClusterFlags& flags, const char* method,
                 Request request, const char* done) {
  const absl::StatusOr<uint64_t> id = ParseMemberId(flags.word);
  if (!id.ok()) return console.Fail(id.status());
  request.set_id(*id);
  return AskOnce<Response>(console, method, request, kOnce, [&](const Response& response) {
    return absl::StrFormat("Member %16x %s cluster %16x\n", *id, done,
                           response.header().cluster_id());
  });
}

int RunMemberRemove(const Console& console, const ClusterFlags& flags) {
  return ChangeMember<pb::MemberRemoveResponse>(console, flags,
                                                "/etcdserverpb.Cluster/MemberRemove",
                                                pb::MemberRemoveRequest(), "removed from");
}
int RunMemberPromote(const Console& console, const ClusterFlags& flags) {
  return ChangeMember<pb::MemberPromoteResponse>(console, flags,
                                                 "/etcdserverpb.Cluster/MemberPromote",
                                                 pb::MemberPromoteRequest(), "promoted in");
}
int RunMemberUpdate(const Console& console, const ClusterFlags& flags) {
  pb::MemberUpdateRequest request;
  SetUrls(flags, request);
  return ChangeMember<pb::MemberUpdateResponse>(
      console, flags, "/etcdserverpb.Cluster/MemberUpdate", request, "updated in");
}

// ---- flags

void AddNone(CLI::App&, ClusterFlags&) {}

void AddVersionWord(CLI::App& app, ClusterFlags& flags) {
  app.add_option("VERSION", flags.word, "Target version, such as 3.5")->required();
}

void AddMemberId(CLI::App& app, ClusterFlags& flags) {
  app.add_option("ID", flags.word, "Member ID in hexadecimal")->required();
}

void AddPeerUrls(CLI::App& app, ClusterFlags& flags) {
  app.add_option("--peer-urls", flags.peer_urls, "The member's peer URLs, separated by commas")
      ->required();
}

void AddNewMember(CLI::App& app, ClusterFlags& flags) {
  app.add_option("NAME", flags.word, "The new member's --name")->required();
  AddPeerUrls(app, flags);
  app.add_flag("--learner", flags.is_learner, "Add as a non-voting learner");
}

void AddChangedMember(CLI::App& app, ClusterFlags& flags) {
  AddMemberId(app, flags);
  AddPeerUrls(app, flags);
}

void AddListFlags(CLI::App& app, ClusterFlags& flags) {
  app.add_option("--consistency", flags.consistency,
                 "l: linearizable; s: serializable (the member's local state)")
      ->option_text("l|s (l)");
}

}  // namespace

std::vector<Command> AddClusterCommands(CLI::App& root, const Manner& manner) {
  CLI::App& alarm = DefineGroup(root, "alarm", "List and disarm alarms");
  CLI::App& downgrade =
      DefineGroup(root, "downgrade", "Downgrade an etcd cluster (not supported by Lockstep nodes)");
  constexpr Forms kForms = Forms::kAllButTable;
  return {
      Define(alarm, manner, "list", "List all alarms", kForms, AddNone, RunAlarmList),
      Define(alarm, manner, "disarm", "Disarm all alarms", kForms, AddNone, RunAlarmDisarm),
      Define(downgrade, manner, "validate", "Check whether the cluster can be downgraded", kForms,
             AddVersionWord, RunDowngradeValidate),
      Define(downgrade, manner, "enable", "Start a downgrade", kForms, AddVersionWord,
             RunDowngradeEnable),
      Define(downgrade, manner, "cancel", "Cancel a downgrade", kForms, AddNone,
             RunDowngradeCancel),
  };
}

std::vector<Command> AddMemberCommands(CLI::App& root, const Manner& manner) {
  CLI::App& group = DefineGroup(root, "member", "Add, remove and list members");
  constexpr Forms kForms = Forms::kAllButTable;
  return {
      Define(group, manner, "list", "List the members", Forms::kAll, AddListFlags, RunMemberList),
      Define(group, manner, "add", "Add a member", kForms, AddNewMember, RunMemberAdd),
      Define(group, manner, "remove", "Remove a member", kForms, AddMemberId, RunMemberRemove),
      Define(group, manner, "update", "Update a member's peer URLs", kForms, AddChangedMember,
             RunMemberUpdate),
      Define(group, manner, "promote", "Promote a learner to a voter", kForms, AddMemberId,
             RunMemberPromote),
  };
}

}  // namespace lockstep::cli
