#include "cli/standby_command.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <optional>
#include <ranges>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/backup/backup_command.h"
#include "cli/client_command.h"
#include "cli/printed_text.h"
#include "cli/table.h"
#include "framework/backups/log/restore_point.h"
#include "framework/backups/standby/promotion.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/parallel.h"
#include "framework/health/standby_report.h"
#include "kv/standby/etcd_promotion.h"
#include "net/system_devices.h"
#include "server/backups/located_archive.h"
#include "server/config/serve_plan.h"

namespace lockstep::cli {
namespace {

using health::StandbyReport;
using StandbyReports = std::vector<absl::StatusOr<StandbyReport>>;  // by endpoint

constexpr char kPromoteName[] = "standby promote";
constexpr char kPromoteFooter[] = R"(
Examples:
  lockstep standby promote s3://backups/prod --endpoints 10.1.0.1:2379,10.1.0.2:2379,10.1.0.3:2379
  lockstep standby promote s3://backups/prod --force --endpoints ...
  lockstep standby promote https://etcd1:2379 --endpoints ...

Without --force, all members of the primary stop serving first, and nothing is lost. If they do not
in 30 s, they serve again. With --force, the writes that the archive lacks are lost, and the outbox
is held. The command can be repeated.

With etcd's URL, the command raises the alarm CORRUPT in etcd, which then refuses all writes.)";

// The primary serves no client meanwhile.
constexpr Duration kFenceTimeout = Seconds(30);
constexpr Duration kTakeoverTimeout = Seconds(60);
// It may begin with a comparison of all keys.
constexpr Duration kEtcdSwitchTimeout = Seconds(600);
constexpr Duration kTakeoverLookPause = Milliseconds(50);

struct PromoteFlags final {
  ClientOptions client;
  std::string target;
  std::string key_file;
  bool is_forced = false;
  bool cancels = false;
};

StandbyReports AskStandbys(Fiber& fiber, Client& client) {
  StandbyReports reports(client.endpoints().size());
  fiber::RunInParallel(fiber, "standby.ask", reports.size(), [&](Fiber& own, size_t at) {
    const absl::StatusOr<std::string> page = client.GetPage(own, at, health::kStandbyPath);
    reports[at] = page.ok() ? StandbyReport::Parse(*page) : page.status();
    if (absl::IsNotFound(page.status()))
      reports[at] = absl::NotFoundError("it lacks --standby-of, or is promoted already");
  });
  return reports;
}

std::string FormatStandbys(const Client& client, const StandbyReports& reports) {
  const bool has_hashes = std::ranges::any_of(
      reports, [](const auto& one) { return one.ok() && one->hash_revision.has_value(); });
  std::vector<std::vector<std::string>> rows;
  for (const auto& [endpoint, one] : std::views::zip(client.endpoints(), reports)) {
    if (!one.ok()) {
      rows.push_back({endpoint, "", "", "", "", std::string(one.status().message())});
      continue;
    }
    rows.push_back({endpoint, one->name, one->is_current ? "current" : one->phase,
                    one->until == WallTime() ? "" : backups::FormatInstant(one->until),
                    absl::StrCat(one->lag / Milliseconds(1), " ms"), one->problem});
  }
  std::vector<std::string> header{"ENDPOINT",         "NAME", "STATE",
                                  "HAS WRITES UNTIL", "LAG",  "PROBLEM"};
  if (!has_hashes) return FormatTable(header, rows);
  header.insert(header.end() - 1, "HASH EQUAL AT");
  for (auto&& [row, one] : std::views::zip(rows, reports)) {
    const int64_t revision = one.ok() ? one->hash_revision.value_or(0) : 0;
    row.insert(row.end() - 1, revision == 0 ? "" : absl::StrCat("revision ", revision));
  }
  return FormatTable(header, rows);
}

int PrintStandbys(Fiber& fiber, Client& client, const std::string& format) {
  const StandbyReports reports = AskStandbys(fiber, client);
  if (format == "json") {
    std::vector<std::string> objects;
    for (const auto& [endpoint, one] : std::views::zip(client.endpoints(), reports)) {
      if (one.ok()) objects.push_back(one->ToJson());
      if (!one.ok())
        PrintError("standby status", absl::StrCat(endpoint, ": ", one.status().message()));
    }
    WriteOutput("[" + absl::StrJoin(objects, ",") + "]\n");
  } else {
    WriteOutput(FormatStandbys(client, reports));
    if (std::ranges::any_of(reports,
                            [](const auto& one) { return one.ok() && !one->problem.empty(); }))
      WriteOutput("A member logs the cause of a problem as standby.stalled.\n");
  }
  if (std::ranges::all_of(reports, [](const auto& one) { return one.ok() && one->is_current; }))
    return kExitOk;
  const auto has_answered = [](const auto& one) {
    return one.ok() || absl::IsNotFound(one.status());
  };
  return std::ranges::any_of(reports, has_answered) ? kExitFailed : kExitUnreachable;
}

// Returns the report of one member, with the earliest `until` of those that can take over.
absl::StatusOr<StandbyReport> ChooseStandby(const Client& client, const StandbyReports& reports,
                                            const PromoteFlags& flags) {
  const auto refuse = [&](const std::string& why) {
    WriteOutput(FormatStandbys(client, reports));
    return absl::FailedPreconditionError(why);
  };
  std::optional<StandbyReport> chosen;
  std::set<std::string> ready;
  for (const auto& one : reports) {
    if (!one.ok() || one->history == 0) continue;
    if (chosen && (chosen->standby != one->standby || chosen->history != one->history)) {
      return refuse(
          "these members follow different clusters, or differ in --initial-cluster or "
          "--initial-cluster-token");
    }
    if (!chosen) chosen = *one;
    // Only a member that has applied the archive has shown that it can.
    if (!(flags.is_forced ? one->has_archive : one->is_current)) continue;
    chosen->until = ready.empty() ? one->until : std::min(chosen->until, one->until);
    ready.insert(one->name);
  }
  if (!chosen) return refuse("no endpoint is a standby that has found its primary's archive");
  if (2 * ready.size() > chosen->members) return *std::move(chosen);
  return refuse(absl::StrCat(
      "a majority of the standby's ", chosen->members, " members must ",
      flags.is_forced ? "have applied the archive" : "be current", ", but only ", ready.size(),
      " of these ", flags.is_forced ? "have" : "are",
      ". Name them all in --endpoints, and wait for those that are loading. If the archive is "
      "damaged, `lockstep backup verify TARGET --at latest` names the last good instant"));
}

absl::StatusOr<backups::Cut> FenceAndPromote(Fiber& fiber, backups::Switch& handover,
                                             const StandbyReport& standby, bool is_forced) {
  ASSIGN_OR_RETURN(const backups::SwitchId id,
                   handover.Request(fiber, standby.standby, standby.until));
  if (!is_forced) {
    WriteOutput(
        "The primary stops serving now. If this command is interrupted, run it again, or with "
        "--cancel.\n");
  }
  // A forced switch trusts no earlier end, because an operator may have lifted the fence by hand.
  const absl::StatusOr<backups::Cut> cut =
      is_forced ? handover.ReadEnd(fiber, standby.until)
                : handover.AwaitEnd(fiber, id, fiber.now() + kFenceTimeout);
  if (!cut.ok()) {
    const absl::Status cancelled = handover.Cancel(fiber);
    return absl::UnavailableError(absl::StrCat(
        cut.status().message(), ". ",
        cancelled.ok() ? "The switch is cancelled, and the primary serves again."
                       : absl::StrCat("Run this with --cancel, which has failed here (",
                                      cancelled.message(), ")."),
        is_forced ? "" : " If the primary is lost, pass --force"));
  }
  absl::StatusOr<backups::Cut> promoted = handover.Promote(fiber, id, *cut);
  if (promoted.ok()) return promoted;
  return absl::UnavailableError(
      absl::StrCat(promoted.status().message(), ". The primary is fenced: run this command again"));
}

absl::Status AwaitTakeover(Fiber& fiber, Client& client) {
  for (const MonoTime deadline = fiber.now() + kTakeoverTimeout; fiber.now() < deadline;) {
    bool serves = false;
    fiber::RunInParallel(fiber, "standby.ask", client.endpoints().size(),
                         [&](Fiber& own, size_t at) {
                           const bool is_ready = client.GetPage(own, at, "/readyz").ok();
                           serves |= is_ready;
                         });
    if (serves) return absl::OkStatus();
    fiber.SleepFor(kTakeoverLookPause);
  }
  WriteOutput(FormatStandbys(client, AskStandbys(fiber, client)));
  return absl::DeadlineExceededError(
      "the standby is promoted, but does not serve yet. Its members go on by themselves; see their "
      "logs");
}

absl::Status PromoteStandby(Fiber& fiber, Client& client, const PromoteFlags& flags,
                            const backups::Key& key) {
  ASSIGN_OR_RETURN(const auto target,
                   server::OpenArchiveTarget(
                       fiber, {client.loop().devices(), client.loop().offload()}, flags.target));
  net::SystemRandom random;
  if (flags.cancels) {
    RETURN_IF_ERROR(backups::CancelSwitches(fiber, *target, key, random));
    WriteOutput("The switch is cancelled, and the primary serves again.\n");
    return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(const StandbyReport standby,
                   ChooseStandby(client, AskStandbys(fiber, client), flags));
  backups::Switch handover(*target, key, random, standby.history);
  ASSIGN_OR_RETURN(const backups::Cut cut,
                   FenceAndPromote(fiber, handover, standby, flags.is_forced));
  RETURN_IF_ERROR(AwaitTakeover(fiber, client));
  WriteOutput(cut.is_lossless
                  ? "The standby serves, and has every write. Send clients there, and stop the old "
                    "primary.\n"
                  : "The standby serves, with all that the archive had. Keep the old primary "
                    "stopped, and read the recovery.report lines in a member's log.\n");
  return absl::OkStatus();
}

absl::Status SwitchFromEtcd(Fiber& fiber, Client& client, const PromoteFlags& flags) {
  const MonoTime deadline = fiber.now() + kEtcdSwitchTimeout;
  if (flags.cancels) {
    RETURN_IF_ERROR(kv::CancelEtcdSwitch(fiber, client, deadline));
    WriteOutput("This standby runs no switch, and has no fence in etcd.\n");
    return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(const kv::StandbyState state,
                   kv::PromoteEtcdStandby(fiber, client, flags.target, flags.is_forced, deadline));
  WriteOutput(
      state.is_lossless()
          ? "The standby serves, and has every write. Send clients there, and stop etcd now: it "
            "still answers reads, renews leases, and lets anybody change its users.\n"
            "etcd is fenced by its alarms. `etcdctl alarm disarm` lifts them, but etcd lacks all "
            "writes from now on.\n"
          : "The standby serves, with all that it had. Its revision has jumped, so watches "
            "start over. Keep etcd stopped: it is not fenced.\n");
  return absl::OkStatus();
}

int RunPromote(const PromoteFlags& flags) {
  if (server::NamesEtcd(flags.target)) {
    return RunClient(kPromoteName, flags.client, [&](Fiber& fiber, Client& client) {
      return EndBackupCommand(kPromoteName, SwitchFromEtcd(fiber, client, flags));
    });
  }
  const auto key = server::ReadBackupKeyBlocking("--backup-key-file", flags.key_file);
  const absl::Status checked =
      key.ok() ? server::CheckLocationBlocking(flags.target) : key.status();
  if (!checked.ok()) return EndBackupCommand(kPromoteName, checked);
  return RunClient(kPromoteName, flags.client, [&](Fiber& fiber, Client& client) {
    return EndBackupCommand(kPromoteName, PromoteStandby(fiber, client, flags, *key));
  });
}

Command AddStandbyStatus(CLI::App& group) {
  CLI::App* const app = group.add_subcommand(
      "status", "Show how far the members are; exit with 0 if all are current");
  auto options = std::make_shared<ClientOptions>();
  auto format = std::make_shared<std::string>("table");
  AddClientFlags(*app, *options);
  app->add_option("-w,--write-out", *format, "Output format")
      ->check(CLI::IsMember({"table", "json"}))
      ->capture_default_str();
  return {app, [options, format] {
            return RunClient("standby status", *options, [&](Fiber& fiber, Client& client) {
              return PrintStandbys(fiber, client, *format);
            });
          }};
}

Command AddStandbyPromote(CLI::App& group) {
  CLI::App* const app = group.add_subcommand("promote", "Let a standby take over from its primary");
  auto flags = std::make_shared<PromoteFlags>();
  app->add_option("target", flags->target, "The directory, s3:// prefix or URL of --standby-of")
      ->required();
  app->add_option("--backup-key-file", flags->key_file, "File with the key of the log archive");
  CLI::Option* const force =
      app->add_flag("--force", flags->is_forced, "Do not wait for the primary, which is lost");
  app->add_flag("--cancel", flags->cancels, "Let the primary serve again after an interruption")
      ->excludes(force);
  AddClientFlags(*app, flags->client);
  app->footer(kPromoteFooter);
  return {app, [flags] { return RunPromote(*flags); }};
}

}  // namespace

std::vector<Command> AddStandby(CLI::App& root) {
  CLI::App* const group =
      root.add_subcommand("standby", "Show and promote a cluster that runs with --standby-of");
  group->require_subcommand(1);
  return {AddStandbyStatus(*group), AddStandbyPromote(*group)};
}

}  // namespace lockstep::cli
