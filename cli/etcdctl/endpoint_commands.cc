// endpoint, defrag and move-leader: what is asked of each endpoint by itself.
#include <cstdio>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "cli/etcdctl/commands.h"
#include "cli/etcdctl/definition.h"
#include "cli/etcdctl/each_endpoint.h"
#include "cli/etcdctl/ids.h"
#include "cli/printed_text.h"
#include "cli/table.h"

namespace lockstep::cli {
namespace {

namespace pb = etcdserverpb;

struct EndpointFlags final : CommonFlags {
  bool is_cluster = false;
  int64_t revision = 0;
  std::string target;
};

// Runs `work` with a client of the endpoints that are meant: those of --endpoints or, with
// --cluster, of all members.
int RunForEndpoints(const Console& console, const EndpointFlags& flags,
                    const std::function<int(Fiber&, Client&)>& work) {
  return console.Run([&](Fiber& fiber, Client& client) {
    if (!flags.is_cluster) return work(fiber, client);
    const auto members =
        Ask<pb::MemberListResponse>(fiber, client, "/etcdserverpb.Cluster/MemberList",
                                    pb::MemberListRequest(), Client::Retry::kUntilAnswer);
    if (!members.ok()) return console.Fail(members.status());
    ClientOptions options = client.options();
    options.endpoints.clear();
    for (const pb::Member& member : members->members()) {
      options.endpoints.insert(options.endpoints.end(), member.clienturls().begin(),
                               member.clienturls().end());
    }
    if (options.endpoints.empty()) {
      return console.Fail(kExitFailed, "no member has said yet where clients reach it");
    }
    const auto all = Client::Open(fiber, client.loop(), options);
    return all.ok() ? work(fiber, **all) : console.Fail(all.status());
  });
}

// A line for each endpoint that has answered, in any form, and one on standard error for the
// others. Returns the exit code.
template <typename Response>
int Report(const Console& console, const std::vector<Told<Response>>& all, const std::string& noun,
           const char* json_name, const std::vector<std::string>& header,
           const std::function<std::vector<std::string>(const Told<Response>&)>& row,
           const std::function<std::string(const Told<Response>&)>& fields) {
  std::vector<std::vector<std::string>> rows;
  std::vector<std::string> json;
  std::string lines;
  for (const Told<Response>& told : all) {
    if (!told.failure.empty()) {
      console.Note(absl::StrCat("Failed to get the ", noun, " of endpoint ", told.endpoint, " (",
                                told.failure, ")"));
      continue;
    }
    rows.push_back(row(told));
    json.push_back(absl::StrCat("{\"Endpoint\":", JsonOfText(told.endpoint), ",\"", json_name,
                                "\":", JsonOf(told.response), "}"));
    lines += fields(told);
  }
  if (console.form() == "json") {
    console.WriteJson(absl::StrCat("[", absl::StrJoin(json, ","), "]"));
  } else if (console.form() == "fields") {
    console.Write(lines);
  } else {
    console.Write(console.Rows(header, rows));
  }
  if (rows.empty()) return console.exit_code(kExitUnreachable);
  return console.exit_code(rows.size() == all.size() ? kExitOk : kExitFailed);
}

const char* TrueOrFalse(bool fact) { return fact ? "true" : "false"; }

int RunStatus(const Console& console, const EndpointFlags& flags) {
  using ToldStatus = Told<pb::StatusResponse>;
  const auto row = [](const ToldStatus& told) -> std::vector<std::string> {
    const pb::StatusResponse& status = told.response;
    auto cells = StatusRow(told, status.version(), TrueOrFalse(status.islearner()));
    cells.push_back(absl::StrJoin(status.errors(), ", "));
    return cells;
  };
  const auto fields = [&](const ToldStatus& told) {
    return absl::StrCat(FieldsOf(told.response, console.is_hex()),
                        "\"Endpoint\" : ", GoQuote(told.endpoint), "\n\n");
  };
  return RunForEndpoints(console, flags, [&](Fiber& fiber, Client& client) {
    return Report<pb::StatusResponse>(
        console, AskStatuses<pb::StatusResponse>(fiber, client), "status", "Status",
        {"ENDPOINT", "ID", "VERSION", "DB SIZE", "IS LEADER", "IS LEARNER", "RAFT TERM",
         "RAFT INDEX", "RAFT APPLIED INDEX", "ERRORS"},
        row, fields);
  });
}

int RunHashKv(const Console& console, const EndpointFlags& flags) {
  using ToldHash = Told<pb::HashKVResponse>;
  pb::HashKVRequest request;
  request.set_revision(flags.revision);
  const auto row = [](const ToldHash& told) -> std::vector<std::string> {
    return {told.endpoint, absl::StrCat(told.response.hash())};
  };
  const auto fields = [&](const ToldHash& told) {
    return absl::StrCat(FieldsOf(told.response, console.is_hex()),
                        "\"Endpoint\" : ", GoQuote(told.endpoint),
                        "\n\"Hash\" : ", told.response.hash(), "\n\n");
  };
  return RunForEndpoints(console, flags, [&](Fiber& fiber, Client& client) {
    const std::vector<ToldHash> all =
        AskAll<pb::HashKVResponse>(fiber, client, [&](Fiber& asking, size_t at, ToldHash& told) {
          AskEndpoint(asking, client, at, "/etcdserverpb.Maintenance/HashKV", request, told);
        });
    return Report<pb::HashKVResponse>(console, all, "hash", "HashKV", {"ENDPOINT", "HASH"}, row,
                                      fields);
  });
}

// ---- health

using Health = Told<pb::RangeResponse>;

// A read that needs a quorum; then the alarms.
void AskHealth(Fiber& fiber, Client& client, size_t at, Health& health) {
  pb::RangeRequest request;
  request.set_key("health");
  AskEndpoint(fiber, client, at, "/etcdserverpb.KV/Range", request, health);
  // (Who may not read is told so by a cluster that works.)
  if (health.failure == "etcdserver: permission denied") health.failure.clear();
  if (!health.failure.empty()) return;
  Told<pb::AlarmResponse> alarms;
  AskEndpoint(fiber, client, at, "/etcdserverpb.Maintenance/Alarm", pb::AlarmRequest(), alarms);
  if (!alarms.failure.empty()) {
    health.failure = "Unable to fetch the alarm list";
  } else if (alarms.response.alarms_size() > 0) {
    health.failure = "Active Alarm(s): ";
    for (const pb::AlarmMember& alarm : alarms.response.alarms()) {
      absl::StrAppend(&health.failure, pb::AlarmType_Name(alarm.alarm()), " ");
    }
  }
}

// As Go writes it.
std::string TookText(const Duration took) {
  return absl::StrReplaceAll(absl::FormatDuration(absl::FromChrono(took)), {{"us", "\u00b5s"}});
}

std::string HealthJson(const Health& health) {
  const bool is_healthy = health.failure.empty();
  std::string json = absl::StrCat("{\"endpoint\":", JsonOfText(health.endpoint),
                                  ",\"health\":", TrueOrFalse(is_healthy),
                                  ",\"took\":", JsonOfText(TookText(health.took)));
  if (!is_healthy) absl::StrAppend(&json, ",\"error\":", JsonOfText(health.failure));
  return json + "}";
}

void PrintHealth(const Console& console, const std::vector<Health>& all) {
  std::vector<std::string> json;
  std::vector<std::vector<std::string>> rows;
  for (const Health& health : all) {
    const std::string took = TookText(health.took);
    const bool is_healthy = health.failure.empty();
    json.push_back(HealthJson(health));
    rows.push_back({health.endpoint, TrueOrFalse(is_healthy), took, health.failure});
    if (console.form() == "fields") {
      console.Write(absl::StrCat("\"Endpoint\" : ", GoQuote(health.endpoint),
                                 "\n\"Health\" : ", TrueOrFalse(is_healthy), "\n\"Took\" : ", took,
                                 "\n\"Error\" : ", health.failure, "\n\n"));
    } else if (console.form() == "simple" && is_healthy) {
      console.Write(absl::StrCat(
          health.endpoint, " is healthy: successfully committed proposal: took = ", took, "\n"));
    } else if (console.form() == "simple") {
      console.Note(absl::StrCat(health.endpoint,
                                " is unhealthy: failed to commit proposal: ", health.failure));
    }
  }
  if (console.form() == "json") {
    console.WriteJson(absl::StrCat("[", absl::StrJoin(json, ","), "]"));
  } else if (console.form() == "table") {
    console.Write(FormatTable({"ENDPOINT", "HEALTH", "TOOK", "ERROR"}, rows));
  }
}

int RunHealth(const Console& console, const EndpointFlags& flags) {
  return RunForEndpoints(console, flags, [&](Fiber& fiber, Client& client) {
    const std::vector<Health> all = AskAll<pb::RangeResponse>(
        fiber, client,
        [&](Fiber& asking, size_t at, Health& health) { AskHealth(asking, client, at, health); });
    PrintHealth(console, all);
    for (const Health& health : all) {
      if (!health.failure.empty()) return console.Fail(kExitFailed, "unhealthy cluster");
    }
    return static_cast<int>(kExitOk);
  });
}

// ---- defrag, move-leader

// One after the other: a member of etcd answers nobody meanwhile.
int RunDefrag(const Console& console, const EndpointFlags& flags) {
  return RunForEndpoints(console, flags, [&](Fiber& fiber, Client& client) {
    size_t failures = 0;
    for (size_t i = 0; i < client.endpoints().size(); ++i) {
      Told<pb::DefragmentResponse> told;
      AskEndpoint(fiber, client, i, "/etcdserverpb.Maintenance/Defragment", pb::DefragmentRequest(),
                  told);
      if (told.failure.empty()) {
        console.Write(absl::StrCat("Finished defragmenting etcd member[", told.endpoint, "]\n"));
        continue;
      }
      ++failures;
      console.Note(absl::StrCat("Failed to defragment etcd member[", told.endpoint, "] (",
                                told.failure, ")"));
    }
    return console.exit_code(failures == 0 ? kExitOk : kExitFailed);
  });
}

int RunMoveLeader(const Console& console, const EndpointFlags& flags) {
  const absl::StatusOr<uint64_t> target = ParseMemberId(flags.target);
  if (!target.ok()) return console.Fail(target.status());
  pb::MoveLeaderRequest request;
  request.set_targetid(*target);
  return console.Run([&](Fiber& fiber, Client& client) {
    std::string failures;
    size_t reached = 0;
    for (size_t i = 0; i < client.endpoints().size(); ++i) {
      Told<pb::StatusResponse> status;
      AskEndpoint(fiber, client, i, "/etcdserverpb.Maintenance/Status", pb::StatusRequest(),
                  status);
      if (!status.failure.empty()) {
        absl::StrAppend(&failures, "; ", status.endpoint, ": ", status.failure);
        continue;
      }
      ++reached;
      const uint64_t leader = status.response.leader();
      if (status.response.header().member_id() != leader) continue;
      Told<pb::MoveLeaderResponse> moved;
      AskEndpoint(fiber, client, i, "/etcdserverpb.Maintenance/MoveLeader", request, moved);
      if (!moved.failure.empty()) return console.Fail(kExitFailed, moved.failure);
      console.Answer(moved.response, [&](const pb::MoveLeaderResponse&) {
        return absl::StrCat("Leadership transferred from ", absl::Hex(leader), " to ",
                            absl::Hex(*target), "\n");
      });
      return static_cast<int>(kExitOk);
    }
    return console.Fail(reached == 0 ? kExitUnreachable : kExitFailed,
                        absl::StrCat("no leader endpoint given at [",
                                     absl::StrJoin(client.endpoints(), " "), "]", failures));
  });
}

// ---- flags

void AddClusterFlag(CLI::App& app, EndpointFlags& flags) {
  app.add_flag("--cluster", flags.is_cluster,
               "Use the endpoints of all members in the member list");
}

void AddHashFlags(CLI::App& app, EndpointFlags& flags) {
  AddClusterFlag(app, flags);
  app.add_option("--rev", flags.revision, "Hash up to this revision (default: the latest)");
}

void AddTarget(CLI::App& app, EndpointFlags& flags) {
  app.add_option("ID", flags.target, "Member ID of the new leader, in hexadecimal")->required();
}

}  // namespace

std::vector<Command> AddEndpointCommands(CLI::App& root, const Manner& manner) {
  CLI::App& group =
      DefineGroup(root, "endpoint", "Show the health, status or hash of each endpoint");
  return {
      Define(group, manner, "health", "Check that each endpoint responds and can reach a quorum",
             Forms::kAllButProtobuf, AddClusterFlag, RunHealth),
      Define(group, manner, "status", "Print each endpoint's version, size, term and leader",
             Forms::kAllButProtobuf, AddClusterFlag, RunStatus),
      Define(group, manner, "hashkv", "Print a hash of each endpoint's keys, for comparing members",
             Forms::kAllButProtobuf, AddHashFlags, RunHashKv),
      Define(root, manner, "defrag", "Reclaim unused disk space on the endpoints", Forms::kAny,
             AddClusterFlag, RunDefrag),
      Define(root, manner, "move-leader", "Transfer leadership to another member (etcdctl's form)",
             Forms::kAllButTable, AddTarget, RunMoveLeader),
  };
}

}  // namespace lockstep::cli
