// alarm and downgrade.
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/etcdctl/commands.h"
#include "cli/etcdctl/definition.h"

namespace lockstep::cli {
namespace {

namespace pb = etcdserverpb;

constexpr auto kOnce = Client::Retry::kIfUnseen;

struct ClusterFlags final : CommonFlags {
  std::string word;  // a version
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

// ---- flags

void AddNone(CLI::App&, ClusterFlags&) {}

void AddVersionWord(CLI::App& app, ClusterFlags& flags) {
  app.add_option("VERSION", flags.word, "Target version, such as 3.5")->required();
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

}  // namespace lockstep::cli
