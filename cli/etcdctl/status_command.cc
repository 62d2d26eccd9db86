// `lockstep status`: `endpoint status` for any service.
#include <boost/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/etcdctl/commands.h"
#include "cli/etcdctl/definition.h"
#include "cli/etcdctl/each_endpoint.h"
#include "server/admin/admin.pb.h"

namespace lockstep::cli {
namespace {

constexpr char kStatusFooter[] = R"(
Examples:
  lockstep status
  lockstep status --endpoints 10.0.0.1:2379,10.0.0.2:2379 -w json
  until lockstep status --quiet; do sleep 1; done

Exit status: 0 every endpoint responded and has a leader; 1 some endpoint did not respond or has
no leader; 2 usage error; 3 no endpoint responded.)";

struct StatusFlags final : CommonFlags {
  bool is_quiet = false;
};

using EndpointStatus = Told<adminpb::StatusResponse>;

// "counter 1", or "counter 1 (supports 2)" during an upgrade.
std::string VersionCell(const adminpb::StatusResponse& status) {
  if (status.header().service().empty()) return status.version();
  std::string text = absl::StrCat(status.header().service(), " ", status.machine_version());
  if (status.highest_machine_version() > status.machine_version()) {
    absl::StrAppend(&text, " (supports ", status.highest_machine_version(), ")");
  }
  return text;
}

std::string AsTable(const std::vector<EndpointStatus>& all) {
  std::vector<std::vector<std::string>> rows;
  for (const EndpointStatus& one : all) {
    if (!one.failure.empty()) continue;
    rows.push_back(
        StatusRow(one, VersionCell(one.response), absl::StrCat(absl::Hex(one.response.leader()))));
  }
  return FormatTable({"ENDPOINT", "ID", "VERSION", "DB SIZE", "IS LEADER", "LEADER", "RAFT TERM",
                      "RAFT INDEX", "APPLIED INDEX"},
                     rows);
}

// What every node says of itself besides: alarms, and what its disk has done.
std::string ErrorLines(const std::vector<EndpointStatus>& all) {
  std::string lines;
  for (const EndpointStatus& one : all) {
    for (const std::string& error : one.response.errors()) {
      absl::StrAppend(&lines, one.endpoint, ": ", error, "\n");
    }
  }
  return lines;
}

std::string AsJson(const std::vector<EndpointStatus>& all) {
  boost::json::array json;
  for (const EndpointStatus& one : all) {
    boost::json::object line{{"endpoint", one.endpoint}};
    if (!one.failure.empty()) {
      line["error"] = one.failure;
    } else {
      const adminpb::StatusResponse& status = one.response;
      line["cluster_id"] = status.header().cluster_id();
      line["member_id"] = status.header().member_id();
      line["version"] = status.version();
      line["db_size"] = status.dbsize();
      line["leader"] = status.leader();
      line["raft_term"] = status.raftterm();
      line["raft_index"] = status.raftindex();
      line["raft_applied_index"] = status.raftappliedindex();
      if (status.header().service().empty()) {
        line["revision"] = status.header().revision();
      } else {
        line["service"] = status.header().service();
        line["protocol_version"] = status.protocol_version();
        line["machine_version"] = status.machine_version();
        line["highest_machine_version"] = status.highest_machine_version();
        line["diverged_index"] = status.diverged_index();
      }
      boost::json::array errors;
      for (const std::string& error : status.errors()) errors.emplace_back(error);
      line["errors"] = std::move(errors);
    }
    json.push_back(std::move(line));
  }
  return absl::StrCat(boost::json::serialize(json), "\n");
}

int RunNodeStatus(const Console& console, const StatusFlags& flags) {
  return console.Run([&](Fiber& fiber, Client& client) {
    const auto all = AskStatuses<adminpb::StatusResponse>(fiber, client);
    if (!flags.is_quiet)
      console.Write(flags.form == "json" ? AsJson(all) : AsTable(all) + ErrorLines(all));
    bool is_answered = false;
    ExitCode code = kExitOk;
    for (const EndpointStatus& one : all) {
      is_answered |= one.failure.empty();
      if (one.failure.empty() && one.response.leader() != 0) continue;
      code = kExitFailed;
      if (flags.is_quiet) continue;
      PrintError("status",
                 one.endpoint + ": " + (one.failure.empty() ? "it knows no leader" : one.failure));
    }
    return is_answered ? code : kExitUnreachable;
  });
}

void AddStatusFlags(CLI::App& app, StatusFlags& flags) {
  flags.form = "table";
  app.add_option("-w,--write-out", flags.form, "Output format: table or json")
      ->check(CLI::IsMember({"table", "json"}))
      ->capture_default_str();
  app.add_flag("-q,--quiet", flags.is_quiet, "No output, only the exit status");
  app.footer(kStatusFooter);
}

}  // namespace

Command AddStatus(CLI::App& root, const Manner& manner) {
  return Define(root, manner, "status", "Show the status of each node", Forms::kOwn, AddStatusFlags,
                RunNodeStatus);
}

}  // namespace lockstep::cli
