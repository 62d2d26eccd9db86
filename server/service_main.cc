// lockstep::Serve: the command line of a service.
#include <google/protobuf/stubs/common.h>
#if GOOGLE_PROTOBUF_VERSION < 4022000
#include <google/protobuf/stubs/logging.h>
#endif
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cstdio>
#include <filesystem>
#include <map>
#include <optional>
#include <system_error>
#include <variant>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/substitute.h"
#include "disk/access_probes.h"
#include "framework/arguments/arguments.h"
#include "framework/backups/typed_time.h"
#include "framework/base/status_macros.h"
#include "lockstep/serve.h"
#include "server/admin/token_file.h"
#include "server/config/serve_flags.h"
#include "server/config/service_plan.h"
#include "server/deploy_check.h"
#include "server/directory/service_restore.h"
#include "server/process/serve_process.h"
#include "server/replay.h"

namespace lockstep {
namespace {

// $0 is the program, $1 the prefix of its variables.
constexpr char kServiceFooter[] = R"(
A flag overrides its variable ($1DATA_DIR for --data-dir), which overrides --config-file.
Without --admin-token-file and --admin-cert-cn, admin calls work only over loopback.

Examples:
  $0 --name n1
  $0 --name n2 --listen-client-urls http://127.0.0.1:2479 \
      --listen-peer-urls http://127.0.0.1:2480 --join http://127.0.0.1:2379
  lockstep status --endpoints 127.0.0.1:2379,127.0.0.1:2479

Exit status: 0 stopped by SIGINT or SIGTERM, or removed from its cluster; 1 the node failed; 2 bad flags.)";

std::string VariablePrefixOf(std::string service) {
  std::ranges::replace_if(
      service, [](char c) { return !absl::ascii_isalnum(c); }, '_');
  return absl::AsciiStrToUpper(service) + "_";
}

bool IsFlagName(const std::string& name) {
  return name.size() > 1 && absl::ascii_islower(name.front()) &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") == std::string::npos;
}

std::vector<std::string> TextValuesOf(const Setting& row) {
  if (const auto* const list = std::get_if<std::vector<std::string>*>(&row.value)) return **list;
  const auto* const text = std::get_if<std::string*>(&row.value);
  return text == nullptr || (*text)->empty() ? std::vector<std::string>() : std::vector{**text};
}

using SettingValue = std::variant<std::string, int64_t, bool, Duration, std::vector<std::string>>;

// The library's own checks read nothing but their argument, so they can run on any thread.
bool IsLibraryCheck(const Setting::Check& check) {
  return std::ranges::any_of(
      std::array{Setting::Between(0, 0), Setting::NotNegative(), Setting::OneOf({})},
      [&](const Setting::Check& own) { return own.target_type() == check.target_type(); });
}

class ServiceCommand final {
 public:
  ServiceCommand(const std::string& program, const NodeService& service,
                 const ServeOptions& options)
      : service_(service),
        options_(options),
        flags_(VariablePrefixOf(service.name()), server::ServeFlags::FileRule::kUnderlies),
        app_(options.description.empty() ? "Runs one member of the service " + service.name()
                                         : options.description,
             program) {
    app_.footer(absl::Substitute(kServiceFooter, program, VariablePrefixOf(service.name())));
    app_.set_version_flag(
        "--version",
        absl::StrCat(service.name(), " ", options.version, options.version.empty() ? "" : " ",
                     "(lockstep " LOCKSTEP_VERSION ")"),
        "Print version information");
    app_.add_option("--restore-from", backups_,
                    "Create --data-dir from this backup, and exit. Repeat it for the backups of "
                    "several stopped members");
    app_.add_option("--encrypt-key-file", backup_key_file_)->group("");
    AdaptNodeFlags();
  }

  int Run(const std::vector<std::string>& words) {
    if (const absl::Status added = AddServiceFlags(); !added.ok()) {
      Report(std::string(added.message()));
      return server::kExitBadFlags;
    }
    for (const Setting& row : service_rows_)
      defaults_.push_back(std::visit([](auto* value) { return SettingValue(*value); }, row.value));
    flags_.AddTo(app_);
    AddReplayFlags();
    AddDeployFlags();
    AddArchiveFlags();
    if (const std::optional<int> done = cli::ParseArguments(app_, words)) return *done;
    absl::StatusOr<server::ServePlan> plan = Plan();
    if (plan.ok() && !plan->only_checks && is_restore()) return Restore(*plan);
    if (plan.ok() && !plan->only_checks && is_replay()) return Replay(*plan);
    if (plan.ok() && checks_deploy()) return CheckDeploy(*plan);
    if (plan.ok() && prints_manifest_) return PrintManifest(*plan);
    NoteServiceFiles();
    if (plan.ok()) {
      plan->plan_again = [this](server::NextProgram next) {
        return ServiceCommand(app_.get_name(), service_, options_).PlanLike(*this, next);
      };
    }
    return server::ServeProcess(plan, service_, [this](const std::string& text) { Report(text); });
  }

 private:
  bool is_restore() const { return app_.count("--restore-from") > 0; }

  bool is_replay() const { return !replay_.sources.empty(); }

  bool checks_deploy() const { return deploy_option_->count() > 0; }

  // A released service may have a flag of its own with such a name, and keeps it.
  std::string FreeFlagName(const std::string& name) {
    return (flags_.Find(name) != nullptr ? "--lockstep-" : "--") + name;
  }

  void AddDeployFlags() {
    deploy_option_ =
        app_.add_option(
                FreeFlagName("check-deploy"), deploy_source_,
                "Check this program against a backup or an earlier manifest, and exit. With "
                "a backup it runs every migration. Exit status: 0 safe, 1 not safe")
            ->type_name("FILE")
            ->group("Deploys");
    app_.add_flag(FreeFlagName("print-manifest"), prints_manifest_,
                  "Print the types and functions on which stored data depends, and exit")
        ->group("Deploys");
  }

  void AddArchiveFlags() {
    app_.add_option(FreeFlagName("at"), at_,
                    "With --restore-from, --check-deploy or --replay of a schedule's target: read "
                    "its log archive up to this time, or to its end with 'latest'")
        ->type_name("TIME")
        ->group("Log archive");
    app_.add_option(FreeFlagName("before"), before_,
                    "Like --at, but stop just before the log entry GROUP:INDEX")
        ->group("Log archive");
  }

  void AddReplayFlags() {
    const auto add = [&](const std::string& name, auto& value, const char* help) {
      return app_.add_option(FreeFlagName(name), value, help)->group("Replay");
    };
    add("replay", replay_.sources,
        "Print what each logged command of a stopped data directory changes, and exit. A backup "
        "before the directory gives an earlier start");
    replay_options_ = {
        add("replay-from", replay_from_,
            "Index of the first entry to print, or its time with a zone"),
        add("replay-until", replay_.last, "Index of the last entry to apply"),
        add("replay-slot", replay_.slot, "Replay only this slot; 0 is the main group"),
        add("replay-break", replay_.breaks_at, "Under gdb, stop before the entry with this index")};
    for (CLI::Option* const option : replay_options_) option->type_name("NUMBER");
    replay_options_.front()->type_name("START");
  }

  absl::Status ParseReplayFrom() {
    if (replay_from_.empty()) return absl::OkStatus();
    // As for the other numbers, so that 0x10 and 1_000 work.
    if (CLI::detail::lexical_cast(replay_from_, replay_.first_printed)) return absl::OkStatus();
    const std::optional<backups::TypedTime> typed = backups::ParseTypedTime(replay_from_);
    if (!typed || !typed->has_zone) {
      return absl::InvalidArgumentError(
          "--replay-from needs an entry's index, or a time with its zone such as "
          "2027-01-05T14:03:00Z");
    }
    replay_.first_printed = 0;
    replay_.printed_since = typed->time;
    return absl::OkStatus();
  }

  void AdaptNodeFlags() {
    flags_.settings().node.initial_cluster_token = service_.name();
    const std::vector<Setting> table = {
        {"admin-token-file", &token_file_,
         "File whose first line is the token for admin calls and --join"},
        {"admin-cert-cn", &admin_.common_names,
         "Common names of client certificates that may make admin calls"},
        {"hold-outbox", &flags_.settings().hold_outbox,
         "With --restore-from or --force-new-cluster: deliver no message until `lockstep outbox "
         "release`"},
    };
    flags_.Add("Administration", table);
    flags_.Find("advertise-client-urls")->row.default_text = "--listen-client-urls";
    flags_.Find("initial-advertise-peer-urls")->row.default_text = "--listen-peer-urls";
    flags_.Find("backup-key-file")->row.help =
        "File with the 256-bit key of the backups that this program writes or reads";
    flags_.Find("disk-reserve-bytes")->row.help = "Free disk space below which /health fails";
  }

  // A released service may have a flag of its own with one of these names, and keeps it.
  bool YieldsToService(const server::ServeFlags::Flag& flag) {
    return flag.row.name == "zone" || flag.row.name == "check-restart" ||
           flag.group == "Encryption at rest" ||
           std::ranges::any_of(server::DialingTlsTable(flags_.settings()),
                               [&](const Setting& row) { return row.value == flag.row.value; });
  }

  absl::Status AddServiceFlag(const char* declarer, const Setting& row) {
    const auto bad = [&](const char* why) {
      return absl::InvalidArgumentError(
          absl::StrCat(declarer, ": the flag '", row.name, "' ", why));
    };
    if (!IsFlagName(row.name)) return bad("needs a name such as webhook-url");
    if (auto* const own = flags_.Find(row.name); own != nullptr && YieldsToService(*own))
      own->row.name = "lockstep-" + row.name;
    if (flags_.Find(row.name) != nullptr || app_.get_option_no_throw("--" + row.name) != nullptr)
      return bad("exists already: choose another name");
    if (std::visit([](auto* value) { return value == nullptr; }, row.value))
      return bad("has no variable");
    flags_.Add("Service", {row});
    service_rows_.push_back(row);
    return absl::OkStatus();
  }

  absl::Status AddServiceFlags() {
    for (const ServeOptions::Flag& flag : options_.flags) {
      RETURN_IF_ERROR(AddServiceFlag("ServeOptions", {flag.name, flag.value, flag.help}));
      flags_.Find(flag.name)->shows_default = false;
    }
    for (const Setting& row : service_.DeclareSettings())
      RETURN_IF_ERROR(AddServiceFlag("DeclareSettings", row));
    if (ClientLimits* const limits = service_.enforced_limits()) AddLimitFlags(*limits);
    return absl::OkStatus();
  }

  void AddLimitFlags(ClientLimits& limits) {
    has_limits_ = true;
    for (const Setting& row : server::LimitTable(limits)) {
      // A released service may have a flag of its own with this name.
      if (flags_.Find(row.name) == nullptr) flags_.Add("Client limits", {row});
    }
  }

  // A service does not say which of its flags name files, so those count that name one now.
  void NoteServiceFiles() {
    for (const Setting& row : service_rows_) {
      const auto is_file = [](const std::string& path) {
        std::error_code ignored;
        return std::filesystem::is_regular_file(path, ignored) &&
               disk::ProbeReadingBlocking(path).ok();
      };
      if (const auto values = TextValuesOf(row);
          !values.empty() && std::ranges::all_of(values, is_file))
        service_files_[row.name] = values;
    }
  }

  // The service uses its variables meanwhile, so they have stand-ins here. A check that it has
  // written itself may read or change the variables, and does not run.
  absl::StatusOr<server::ServePlan> PlanLike(const ServiceCommand& running,
                                             server::NextProgram next) {
    std::vector<SettingValue> values = running.defaults_;
    for (size_t i = 0; i < values.size(); ++i) {
      const Setting& row = running.service_rows_[i];
      Setting stand_in{
          row.name, std::visit([](auto& value) { return Setting::Variable(&value); }, values[i])};
      if (next == server::NextProgram::kSame && IsLibraryCheck(row.check))
        stand_in.check = row.check;
      RETURN_IF_ERROR(AddServiceFlag("", stand_in));
    }
    ClientLimits limits;
    if (running.has_limits_) AddLimitFlags(limits);
    flags_.Retype(running.flags_, next);
    RETURN_IF_ERROR(Resolve(running.environment_));
    for (const auto& [name, files] : running.service_files_) {
      const server::ServeFlags::Flag& flag = *flags_.Find(name);
      for (const std::string& file : flag.value ? TextValuesOf(flag.row) : files) {
        if (const absl::Status read = disk::ProbeReadingBlocking(file); !read.ok())
          return absl::InvalidArgumentError(absl::StrCat("--", name, ": ", read.message()));
      }
    }
    return server::ServicePlanOf(service_.name(), flags_.settings(), admin_);
  }

  absl::Status Resolve(const std::vector<std::string>& environment) {
    RETURN_IF_ERROR(flags_.Resolve(environment));
    if (flags_.Find("admin-token-file")->value) {
      // An unset shell variable must not turn authentication off.
      if (token_file_.empty()) return absl::InvalidArgumentError("--admin-token-file is empty");
      ASSIGN_OR_RETURN(admin_.token, server::ReadToken(token_file_));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<server::ServePlan> Plan() {
    for (char** variable = environ; *variable != nullptr; ++variable)
      environment_.emplace_back(*variable);
    RETURN_IF_ERROR(Resolve(environment_));
    // The shell may have a member's variables, and these are no members.
    if (is_replay() || checks_deploy() || prints_manifest_)
      flags_.settings().node.initial_cluster.clear();
    if (is_replay() && is_restore())
      return absl::InvalidArgumentError("--replay excludes --restore-from");
    if (int{is_replay() || is_restore()} + int{checks_deploy()} + int{prints_manifest_} > 1) {
      return absl::InvalidArgumentError(
          "pass only one of --check-deploy, --print-manifest, --replay and --restore-from");
    }
    for (const CLI::Option* const option : replay_options_) {
      if (option->count() > 0 && !is_replay())
        return absl::InvalidArgumentError(option->get_name() + " requires --replay");
    }
    RETURN_IF_ERROR(ParseReplayFrom());
    if (!backup_key_file_.empty() && !is_restore() && !is_replay() && !checks_deploy())
      return absl::InvalidArgumentError("--encrypt-key-file requires --restore-from or --replay");
    if (is_restore() && !flags_.settings().join.empty()) {
      return absl::InvalidArgumentError("--restore-from starts a new cluster: leave out --join");
    }
    if (flags_.settings().hold_outbox && !is_restore() && !flags_.settings().force_new_cluster) {
      return absl::InvalidArgumentError(
          "--hold-outbox needs --restore-from or --force-new-cluster; the hold then lasts without "
          "the flag");
    }
    ASSIGN_OR_RETURN(const auto point, backups::RestorePoint::Parse(at_, before_));
    if (point && backups_.size() != 1 && !is_replay() && !checks_deploy()) {
      return absl::InvalidArgumentError(
          "--at and --before need --check-deploy, --replay or one --restore-from");
    }
    if (options_.check) RETURN_IF_ERROR(options_.check());
    ASSIGN_OR_RETURN(server::ServePlan plan,
                     server::ServicePlanOf(service_.name(), flags_.settings(), admin_));
    plan.restore_point = point;
    return plan;
  }

  int Restore(const server::ServePlan& plan) const {
    std::string replayed;
    const absl::Status restored = server::RestoreServiceBlocking(
        backups_, backup_key_file_, plan, service_,
        [this](const std::string& text) { Report("warning: " + text); }, &replayed);
    if (!restored.ok()) {
      Report(
          absl::StrCat("cannot restore ", absl::StrJoin(backups_, ", "), ": ", restored.message()));
      return server::kExitNodeFailed;
    }
    if (!replayed.empty()) PrintLine(stdout, replayed);
    std::printf("restored to %s; start the member without --restore-from\n", plan.data_dir.c_str());
    return 0;
  }

  int Replay(const server::ServePlan& plan) {
    replay_.backup_key_file = backup_key_file_;
    const absl::Status replayed = server::ReplayBlocking(
        replay_, plan, service_, [this](const std::string& text) { Report(text); });
    if (!replayed.ok()) Report(absl::StrCat("cannot replay: ", replayed.message()));
    return replayed.ok() ? 0 : server::kExitNodeFailed;
  }

  int CheckDeploy(const server::ServePlan& plan) const {
    const auto verdict = server::CheckDeployBlocking(
        deploy_source_, backup_key_file_, plan, service_,
        [this](const std::string& text) { Report("warning: " + text); });
    if (!verdict.ok()) {
      Report(absl::StrCat("cannot check ", deploy_source_, ": ", verdict.status().message()));
      return server::kExitBadFlags;
    }
    const bool is_safe = verdict->problems.empty();
    PrintLine(stdout, is_safe ? "safe to deploy" : "not safe to deploy");
    for (const std::string& line : is_safe ? verdict->notes : verdict->problems)
      PrintLine(stdout, "- " + line);
    return is_safe ? 0 : server::kExitNodeFailed;
  }

  int PrintManifest(const server::ServePlan& plan) const {
    const absl::StatusOr<std::string> manifest = server::ManifestOf(plan, service_);
    if (!manifest.ok()) {
      Report(std::string(manifest.status().message()));
      return server::kExitBadFlags;
    }
    if (std::fputs(manifest->c_str(), stdout) >= 0 && std::fflush(stdout) == 0) return 0;
    Report("cannot write the manifest to standard output; is the disk full?");
    return server::kExitNodeFailed;
  }

  void Report(const std::string& text) const { PrintLine(stderr, app_.get_name() + ": " + text); }

  // The text may quote a row or another server, which must not control the terminal.
  static void PrintLine(std::FILE* stream, std::string text) {
    std::ranges::replace_if(text, absl::ascii_iscntrl, ' ');
    std::fprintf(stream, "%s\n", text.c_str());
  }

  const NodeService& service_;
  const ServeOptions& options_;
  server::ServeFlags flags_;
  CLI::App app_;
  server::AdminAccess admin_;
  std::string token_file_;
  server::ReplayPlan replay_;
  std::string replay_from_;
  std::vector<CLI::Option*> replay_options_;
  std::vector<std::string> backups_;
  std::string backup_key_file_;
  CLI::Option* deploy_option_ = nullptr;
  std::string deploy_source_;
  std::optional<std::string> at_;
  std::optional<std::string> before_;
  bool prints_manifest_ = false;
  std::vector<std::string> environment_;
  std::vector<Setting> service_rows_;
  std::vector<SettingValue> defaults_;                             // of `service_rows_`
  std::map<std::string, std::vector<std::string>> service_files_;  // by flag
  bool has_limits_ = false;
};

}  // namespace

int Serve(int argc, const char* const* argv, const NodeService& service,
          const ServeOptions& options) {
  // protobuf would print a line for each malformed request into the JSON log. Later versions
  // use Abseil's log, whose level is for the service's own program to set.
#if GOOGLE_PROTOBUF_VERSION < 4022000
  const google::protobuf::LogSilencer silencer;
#endif
  const std::string path = argc > 0 ? argv[0] : service.name();
  return ServiceCommand(path.substr(path.rfind('/') + 1), service, options)
      .Run({argv + std::min(argc, 1), argv + argc});
}

}  // namespace lockstep
