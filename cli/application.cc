#include "cli/application.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <optional>
#include <utility>

#include "cli/audit_command.h"
#include "cli/client_settings.h"
#include "cli/completion.h"
#include "cli/doctor/commands.h"
#include "cli/entry_command.h"
#include "cli/etcdctl/commands.h"
#include "cli/etcdctl/console.h"
#include "cli/partitions/commands.h"
#include "cli/service_command.h"
#include "cli/standby_command.h"
#include "cli/top_command.h"
#include "cli/ui_command.h"
#include "framework/arguments/arguments.h"

namespace lockstep::cli {
namespace {

constexpr char kProductSummary[] =
    "Lockstep: a framework for replicated state machines with a deterministic simulator,\n"
    "an etcd-compatible key-value store, and a document memory for agents.";
constexpr char kEtcdctlSummary[] = "An etcdctl-compatible client for Lockstep and etcd.";

constexpr char kFooter[] = R"(
Examples:
  lockstep serve --name n1 --data-dir /var/lib/lockstep/n1
  lockstep put greeting hello
  lockstep watch greeting
  lockstep status --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379
  lockstep ranges batch add a -1 add z 1
  lockstep new jobs
  lockstep sim --seeds 200
  lockstep check history.jsonl
  lockstep docs find data/memory facts '{"$text": {"$search": "green tea"}}'

Exit status: 0 success; 1 failure (details on standard error); 2 usage error; 3 no endpoint is
reachable; 4 a check reached its limits, or the outcome of a transaction is unknown.)";

// Help and completion show one name for each job, so they leave these out.
constexpr std::string_view kUnlisted[] = {"kv",       "range",       "delete",   "batch",
                                          "endpoint", "move-leader", "downgrade"};
constexpr char kUnlistedNote[] =
    "Every etcdctl command works under its own name too. docs/commands.md lists all other names.\n";

constexpr std::string_view kFrequentClients[] = {"kv",  "status", "member", "get",
                                                 "put", "del",    "txn"};

// Call this last: a subcommand that is added later would inherit its parent's heading and footer.
void GroupCommandsInHelp(CLI::App& root) {
  const std::pair<const char*, std::vector<std::string_view>> groups[] = {
      {"Key-value commands",
       {"get", "put", "del", "txn", "compaction", "watch", "lease", "lock", "elect", "ranges",
        "etcdctl"}},
      {"Cluster commands",
       {"serve", "status", "inspect", "member", "leader", "upgrade", "defrag", "alarm", "log-level",
        "clock", "entry", "service", "outbox", "admin", "doctor", "top", "ui"}},
      {"Development and testing commands", {"sim", "check", "new"}},
      {"Security commands", {"cert", "audit", "auth", "user", "role"}},
      {"Backup and migration commands",
       {"undo", "snapshot", "backup", "standby", "import", "make-mirror"}},
      {"Document memory commands", {"docs"}},
  };
  for (CLI::App* const command : root.get_subcommands([](CLI::App*) { return true; })) {
    command->group(std::ranges::count(kUnlisted, command->get_name()) != 0 ? "" : "Other commands");
    for (const auto& [heading, names] : groups) {
      if (std::ranges::count(names, command->get_name()) != 0) command->group(heading);
    }
  }
  root.footer(std::string(kUnlistedNote) + kFooter);
}

bool IsEtcdctl(const std::string& program) {
  return program.substr(program.rfind('/') + 1) == "etcdctl";
}

// `lockstep etcdctl ...`, where a link of that name is too much.
Command AddEtcdctlItself(CLI::App& root, const Manner& manner) {
  CLI::App* const app = root.add_subcommand(
      "etcdctl", "Run an etcdctl command, with etcdctl's output and exit codes");
  auto arguments = std::make_shared<std::vector<std::string>>();
  app->add_option("ARGUMENTS", *arguments, "See lockstep etcdctl --help");
  app->prefix_command();
  app->set_help_flag();
  return {app, [arguments, &manner] {
            return Application(manner.environment, "etcdctl").Run(*arguments);
          }};
}

}  // namespace

Application::Application(const std::vector<std::string>& environment, const std::string& program,
                         std::string_view first_word)
    : manner_(new Manner{.is_etcdctl = IsEtcdctl(program), .environment = environment}),
      app_(std::make_unique<CLI::App>(manner_->is_etcdctl ? kEtcdctlSummary : kProductSummary,
                                      manner_->is_etcdctl ? "etcdctl" : "lockstep")) {
  app_->require_subcommand(1);
  app_->set_version_flag("-v,--version", VersionText(), "Print version information");
  manner_->is_etcdctl ? AddAllOfEtcdctl() : AddAll(first_word);
}

Application::~Application() = default;

void Application::Add(std::vector<Command> commands) {
  for (Command& command : commands) commands_.push_back(std::move(command));
}

void Application::AddAll(std::string_view first_word) {
  app_->footer(kFooter);
  if (first_word == "serve") return Add({AddServe(*app_, manner_->environment)});
  if (first_word == "docs") return Add(AddDocs(*app_));
  // Clients get all of each other's commands, because they share one file of settings.
  const bool is_client = std::ranges::count(kFrequentClients, first_word) != 0;
  Add(AddKv(*app_, *manner_));
  Add({AddEtcdctlItself(*app_, *manner_)});  // help orders its groups by their first listed command
  if (!is_client) Add({AddServe(*app_, manner_->environment)});
  Add({AddStatus(*app_, *manner_), AddInspect(*app_)});
  Add(AddMember(*app_, *manner_));
  Add({AddTop(*app_), AddLogLevel(*app_), AddClock(*app_)});
  Add(AddServiceCommands(*app_));
  Add(AddEntryCommands(*app_));
  Add({AddLeader(*app_, *manner_), AddUpgrade(*app_), AddSim(*app_), AddCheck(*app_)});
  Add(AddCheckCommands(*app_->get_subcommand("check"), *manner_));
  Add(AddCert(*app_));
  Add({AddUndo(*app_)});
  Add(AddSnapshot(*app_));
  Add(AddBackup(*app_));
  Add(doctor::AddBackupSchedule(*app_->get_subcommand("backup")));
  Add(AddStandby(*app_));
  Add({doctor::AddDoctor(*app_)});
  Add({AddImport(*app_), AddAuditLog(*app_), AddNew(*app_)});
  if (!is_client) Add(AddDocs(*app_));
  Add(AddEtcdctl(*app_, *manner_));
  Add(AddTxnSteps(*app_->get_subcommand("txn"), manner_->environment));
  if (!is_client) Add(AddMoreKeyCommands(*app_, *manner_));
  if (!is_client) Add(AddRanges(*app_));
  if (!is_client) Add(AddAdmin(*app_));
  if (!is_client) Add({AddUi(*app_)});
  Add({AddCompletion(*app_), AddVersion(*app_)});
  GroupCommandsInHelp(*app_);
}

void Application::AddAllOfEtcdctl() {
  Add(AddEtcdctl(*app_, *manner_));
  Add(AddMemberCommands(*app_, *manner_));
  Add(AddSnapshot(*app_));
  CLI::App* const check =
      app_->add_subcommand("check", "Check a cluster's performance and memory use");
  check->require_subcommand(1);
  Add(AddCheckCommands(*check, *manner_));
  Add({AddCompletion(*app_), AddEtcdctlVersion(*app_)});
}

int Application::Run(const std::vector<std::string>& words) {
  if (!words.empty() && words.front() == kComplete) {
    for (const Candidate& one : Complete(*app_, {words.begin() + 1, words.end()})) {
      std::printf("%s\t%s\n", one.word.c_str(), one.about.c_str());
    }
    return kExitOk;
  }
  const Settings settings = ClientSettings(*app_, manner_->environment);
  if (const std::optional<int> done = ParseArguments(*app_, words, settings)) {
    constexpr int kBadArguments = 128;
    return manner_->is_etcdctl && *done != kExitOk ? kBadArguments : *done;
  }
  for (const Command& command : commands_) {
    // (`check perf` is below `check FILE`.)
    if (command.app->parsed() && command.app->get_subcommands().empty()) return command.run();
  }
  return kExitUsage;
}

}  // namespace lockstep::cli
