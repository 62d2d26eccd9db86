// `lockstep admin`: keyspaces, partitions and settings of a running cluster.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/json.hpp>
#include <iterator>
#include <memory>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "cli/client_command.h"
#include "cli/partitions/commands.h"
#include "cli/partitions/status_text.h"
#include "cli/printed_text.h"
#include "cli/table.h"
#include "kv/cluster/config.h"
#include "kv/cluster/proto/admin.pb.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::cli {
namespace {

constexpr char kAdminFooter[] = R"(
Examples:
  lockstep admin keyspace create events --port-offset 100 --quota-bytes 1000000000
  lockstep admin partitions explain
  lockstep admin partitions split g n t
  lockstep admin node drain n4
  lockstep admin cluster status
  lockstep admin config list
  lockstep admin config set partitions/history-seconds 3600
  lockstep admin meta list _/cluster/nodes/

The first change starts the system group, which requires all members to be up. While
authentication is enabled, only root may run these commands.)";

constexpr char kConfigRows[] = "_/config/";
// Two hexadecimal digits tell so many partitions apart.
constexpr int kEvenPartitionsMax = 256;

struct AdminCommand final {
  std::string what;  // "admin init"
  ClientOptions client;
  std::string name;
  std::string value;
  std::string form = "table";
  int64_t port_offset = 0;
  int64_t quota_bytes = 0;
  bool is_closed = false;
  std::vector<std::string> split_at;
  int count = 0;
  std::string prefix;
  std::string from;
  std::string to;
};

int CallAdmin(const AdminCommand& command, const char* method,
              const google::protobuf::MessageLite& request, google::protobuf::MessageLite& response,
              Client::Retry retry) {
  return RunClient(command.what, command.client, [&](Fiber& fiber, Client& client) {
    return CallOrReport(fiber, client, command.what,
                        absl::StrCat("/lockstep.admin.v1.Admin/", method), request, retry,
                        response);
  });
}

int ChangeCluster(const AdminCommand& command, const char* method,
                  const google::protobuf::MessageLite& request, const std::string& done) {
  admin::v1::Empty response;
  const int code = CallAdmin(command, method, request, response, Client::Retry::kIfUnseen);
  if (code == kExitOk) WriteOutput(done + "\n");
  return code;
}

void WarnIfMainHasAuth(const AdminCommand& command, const std::string& text) {
  RunClient(command.what, command.client, [&](Fiber& fiber, Client& client) {
    etcdserverpb::AuthStatusResponse status;
    const int code =
        CallOrReport(fiber, client, command.what, "/etcdserverpb.Auth/AuthStatus",
                     etcdserverpb::AuthStatusRequest(), Client::Retry::kUntilAnswer, status);
    if (status.enabled())
      PrintError(command.what, "WARNING: main requires authentication, but " + text);
    return code;
  });
}

int RunAdminInit(const AdminCommand& command) {
  return ChangeCluster(command, "Init", admin::v1::Empty(), "the system group runs");
}

int RunKeyspaceCreate(const AdminCommand& command) {
  admin::v1::CreateKeyspaceRequest request;
  request.set_name(command.name);
  request.set_port_offset(command.port_offset);
  request.set_quota_bytes(command.quota_bytes);
  const std::string served =
      absl::StrFormat("keyspace %s is served at each member's client port %+d\n", command.name,
                      command.port_offset);
  if (command.is_closed) {
    return ChangeCluster(command, "CreateClosedKeyspace", request,
                         served +
                             "Authentication is enabled. Its only user is root, with the password "
                             "that root has in main.");
  }
  const int code = ChangeCluster(command, "CreateKeyspace", request,
                                 served +
                                     "It has users of its own: whoever reaches the port may use it "
                                     "until they are enabled there.");
  if (code == kExitOk) {
    WarnIfMainHasAuth(command, "the keyspace " + command.name +
                                   " is OPEN TO EVERYONE. Add root and run auth enable on its port "
                                   "now. With --closed, a keyspace is never open");
  }
  return code;
}

int RunPartitionsCreate(const AdminCommand& command) {
  if ((command.count == 0) == command.split_at.empty()) {
    PrintError(command.what, "give either --split-at or --count");
    return kExitUsage;
  }
  admin::v1::CreatePartitionsRequest request;
  request.add_bounds(command.from);
  for (const std::string& key : command.split_at) request.add_bounds(command.prefix + key);
  for (int i = 1; i < command.count; ++i)
    request.add_bounds(
        absl::StrFormat("%s%02x", command.prefix, i * kEvenPartitionsMax / command.count));
  request.add_bounds(command.to);
  return ChangeCluster(command, "CreatePartitions", request,
                       absl::StrCat("created ", request.bounds_size() - 1, " partitions"));
}

int RunConfigSet(const AdminCommand& command) {
  admin::v1::SetConfigRequest request;
  request.set_name(command.name.starts_with(kConfigRows)
                       ? command.name.substr(sizeof(kConfigRows) - 1)
                       : command.name);
  request.set_value(command.value);
  const int code = ChangeCluster(command, "SetConfig", request, "OK");
  if (code == kExitOk && request.name() == "keyspaces/system/port-offset" && command.value != "0") {
    WarnIfMainHasAuth(command, "everyone can read the system keyspace. Port offset 0 closes it");
  }
  return code;
}

// Prints the value of the row `key` alone, or all rows that begin with it.
int PrintSystemRows(const AdminCommand& command, const std::string& key, bool is_prefix,
                    size_t hidden) {
  admin::v1::ListRequest request;
  request.set_prefix(key);
  admin::v1::ListResponse response;
  const int code = CallAdmin(command, "List", request, response, Client::Retry::kUntilAnswer);
  if (code != kExitOk) return code;
  std::string text;
  for (const admin::v1::ListResponse::Row& row : response.rows()) {
    if (is_prefix) absl::StrAppend(&text, row.key().substr(hidden), " ");
    if (is_prefix || row.key() == key) absl::StrAppend(&text, row.value(), "\n");
  }
  WriteOutput(text);
  if (is_prefix || !text.empty()) return kExitOk;
  PrintError(command.what, GoQuote(key.substr(hidden)) + " is not set");
  return kExitFailed;
}

int RunConfigGet(const AdminCommand& command) {
  const std::string key =
      command.name.starts_with(kConfigRows) ? command.name : kConfigRows + command.name;
  return PrintSystemRows(command, key, command.name.empty(), sizeof(kConfigRows) - 1);
}

// `answer`: of a List of all rows.
absl::StatusOr<system::Catalog> CatalogOf(const Client::Answer& answer) {
  // Without a system group, nothing is set.
  if (answer.last.code == edge::GrpcCode::kFailedPrecondition) return system::Catalog();
  if (!answer.ok()) return absl::UnknownError(answer.failures);
  admin::v1::ListResponse response;
  if (!response.ParseFromString(answer.last.response))
    return absl::UnknownError("the answer is malformed");
  std::vector<system::SystemRow> rows;
  for (const admin::v1::ListResponse::Row& row : response.rows())
    rows.push_back({.key = row.key(), .value = row.value()});
  return system::ParseCatalog(rows);
}

std::string FormatSettings(const system::Catalog& catalog, bool as_json) {
  std::vector<std::vector<std::string>> rows;
  boost::json::array objects;
  for (const auto& [name, by_default, meaning] : system::DescribeSettings(catalog)) {
    const int64_t value = catalog.Setting(name, by_default.value_or(0));
    rows.push_back(
        {name, absl::StrCat(value), by_default ? absl::StrCat(*by_default) : "", meaning});
    boost::json::object object = {
        {"name", name}, {"value", value}, {"default", nullptr}, {"meaning", meaning}};
    if (by_default) object["default"] = *by_default;
    objects.push_back(std::move(object));
  }
  return as_json ? boost::json::serialize(objects) + "\n"
                 : FormatTable({"SETTING", "VALUE", "DEFAULT", "MEANING"}, rows);
}

int RunConfigList(const AdminCommand& command) {
  return RunClient(command.what, command.client, [&](Fiber& fiber, Client& client) -> int {
    const Client::Answer answer = client.Ask(fiber, "/lockstep.admin.v1.Admin/List",
                                             admin::v1::ListRequest(), Client::Retry::kUntilAnswer);
    const absl::StatusOr<system::Catalog> catalog = CatalogOf(answer);
    if (!catalog.ok()) {
      PrintError(command.what, std::string(catalog.status().message()));
      return answer.ok() ? kExitFailed : ExitCodeOf(answer);
    }
    WriteOutput(FormatSettings(*catalog, command.form == "json"));
    return kExitOk;
  });
}

int RunMetaList(const AdminCommand& command) {
  return PrintSystemRows(command, command.name, true, 0);
}
int RunMetaGet(const AdminCommand& command) {
  return PrintSystemRows(command, command.name, false, 0);
}

template <StatusPart kPart>
int RunAdminStatus(const AdminCommand& command) {
  admin::v1::StatusResponse status;
  const int code =
      CallAdmin(command, "Status", admin::v1::Empty(), status, Client::Retry::kUntilAnswer);
  if (code == kExitOk)
    WriteOutput(command.form == "json" ? StatusAsJson(status, kPart)
                                       : StatusAsTables(status, kPart));
  return code;
}

void AddFormFlag(CLI::App& app, AdminCommand& command) {
  app.add_option("-w,--write-out", command.form, "Output format")
      ->check(CLI::IsMember({"table", "json"}))
      ->option_text("table|json (table)");
}

void AddKeyspaceFlags(CLI::App& app, AdminCommand& command) {
  app.add_option("NAME", command.name, "Keyspace name: lowercase letters, digits and dashes")
      ->required();
  app.add_option("--port-offset", command.port_offset,
                 "Offset from each member's client port to this keyspace's port")
      ->required();
  app.add_option("--quota-bytes", command.quota_bytes,
                 "Storage quota, above which puts are rejected (0: 2 GiB; negative: no quota)");
  app.add_flag(
      "--closed", command.is_closed,
      "Enable authentication before its port opens; root gets the password of main's root");
}

void AddPartitionFlags(CLI::App& app, AdminCommand& command) {
  app.add_option("--split-at", command.split_at,
                 "Split keys between partitions, in order, separated by commas")
      ->delimiter(',');
  app.add_option(
         "--count", command.count,
         "Instead of --split-at: number of partitions, for keys that begin with two hex digits")
      ->check(CLI::Range(1, kEvenPartitionsMax));
  app.add_option("--prefix", command.prefix, "Prefix added to each split key");
  app.add_option("--from", command.from, "Lower bound of the keyspace, inclusive");
  app.add_option("--to", command.to, "Upper bound of the keyspace, exclusive");
}

void AddSettingWords(CLI::App& app, AdminCommand& command) {
  app.add_option("NAME", command.name, "Setting name; lockstep admin config list shows all")
      ->required();
  app.add_option("VALUE", command.value, "An integer")->required();
}

void AddOptionalName(CLI::App& app, AdminCommand& command) {
  app.add_option("NAME", command.name, "Name to look up (default: all)");
}
void AddRowKey(CLI::App& app, AdminCommand& command) {
  app.add_option("KEY", command.name, "Row key, such as _/clock/bound")->required();
}

}  // namespace

std::vector<Command> AddAdmin(CLI::App& root) {
  const auto group = [](CLI::App& parent, const char* name, const char* help) {
    CLI::App* const app = parent.add_subcommand(name, help);
    app->require_subcommand(1);
    return app;
  };
  CLI::App* const admin = group(root, "admin", "Manage keyspaces, partitions and cluster settings");
  admin->footer(kAdminFooter);
  std::vector<Command> commands;
  const auto add = [&](CLI::App* parent, const char* name, const char* help,
                       void (*add_flags)(CLI::App&, AdminCommand&),
                       int (*run)(const AdminCommand&)) {
    const auto command = std::make_shared<AdminCommand>();
    command->what = absl::StrCat(parent == admin ? "" : "admin ", parent->get_name(), " ", name);
    CLI::App* const app = parent->add_subcommand(name, help);
    if (add_flags != nullptr) add_flags(*app, *command);
    AddClientFlags(*app, command->client);
    commands.push_back({app, [command, run] { return run(*command); }});
  };
  add(admin, "init", "Start the system group; every other change does so too", nullptr,
      RunAdminInit);
  add(group(*admin, "cluster", "Show the state of the cluster"), "status",
      "Show nodes and Raft groups, as seen by the contacted node", AddFormFlag,
      RunAdminStatus<StatusPart::kAll>);
  CLI::App* const keyspace = group(*admin, "keyspace", "Manage additional etcd keyspaces");
  add(keyspace, "create", "Create a keyspace on all members; it cannot be removed",
      AddKeyspaceFlags, RunKeyspaceCreate);
  add(keyspace, "list", "List the keyspaces", AddFormFlag, RunAdminStatus<StatusPart::kKeyspaces>);
  CLI::App* const partitions =
      group(*admin, "partitions", "Show, split, merge and move partitions");
  add(partitions, "create", "Choose the first partitions; otherwise the first use creates one",
      AddPartitionFlags, RunPartitionsCreate);
  add(partitions, "list", "List the partitions", AddFormFlag,
      RunAdminStatus<StatusPart::kPartitions>);
  CLI::App* const node = group(*admin, "node", "Drain nodes and set their zones");
  std::ranges::move(AddLayoutCommands(*partitions, *node), std::back_inserter(commands));
  commands.push_back(AddPartitionRepair(*partitions));
  CLI::App* const config = group(*admin, "config", "Manage runtime settings");
  add(config, "list", "List all settings with their values and defaults", AddFormFlag,
      RunConfigList);
  add(config, "set", "Change a setting", AddSettingWords, RunConfigSet);
  add(config, "get", "Print one setting, or all that are set", AddOptionalName, RunConfigGet);
  CLI::App* const meta = group(*admin, "meta", "Read the system group's metadata");
  add(meta, "list", "Print the rows with the prefix NAME", AddOptionalName, RunMetaList);
  add(meta, "get", "Print one row", AddRowKey, RunMetaGet);
  return commands;
}

}  // namespace lockstep::cli
