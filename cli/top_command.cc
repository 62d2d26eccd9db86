#include "cli/top_command.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cli/client_command.h"
#include "cli/keyspace.h"
#include "cli/printed_text.h"
#include "cli/top_text.h"

namespace lockstep::cli {
namespace {

constexpr char kTopFooter[] = R"(
Examples:
  lockstep top --endpoints 10.0.0.1:2379 --user root
  lockstep top --sort bytes --window 10 -w json

One endpoint is enough: the command finds the other members and adds up their requests. It refreshes
on a terminal, and otherwise prints once. Root and the admin token see every request; another user
sees their own.)";

struct TopFlags final {
  ClientOptions client;
  std::string keyspace;
  std::string order = "any";
  std::string format = "simple";
  std::string interval = "2s";
  int window_seconds = 30;
  size_t limit = 10;
  bool is_once = false;
};

// Shows as many rows of each table as fit, and never scrolls.
void DrawTopScreen(absl::StatusOr<console::LoadSurvey> survey, const TopFlags& flags) {
  winsize size{};
  if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0 || size.ws_col == 0)
    size = {.ws_row = 24, .ws_col = 80, .ws_xpixel = 0, .ws_ypixel = 0};
  std::string text = absl::StrCat("No member answers; trying again.\n", survey.status().message());
  for (size_t limit = flags.limit; survey.ok() && limit > 0; --limit) {
    RankLoad(flags.order, limit, *survey);
    text = LoadAsText(*survey);
    if (std::ranges::count(text, '\n') < size.ws_row) break;
  }
  std::string screen = "\x1b[H";
  int rows_left = size.ws_row;
  for (const absl::string_view line : absl::StrSplit(text, '\n', absl::AllowEmpty())) {
    if (--rows_left == 0) break;
    absl::StrAppend(&screen, "\x1b[2K", ForTerminal(std::string(line.substr(0, size.ws_col))),
                    "\n");
  }
  WriteBytes(screen + "\x1b[J");
}

int ReportTopFailure(const absl::Status& failure) {
  const char* const advice = failure.message() == "etcdserver: user name is empty"
                                 ? " (authentication is enabled: pass --user)"
                                 : "";
  PrintError("top", ForTerminal(absl::StrCat(failure.message(), advice)));
  const bool is_unreachable = absl::IsUnavailable(failure) || absl::IsDeadlineExceeded(failure);
  return is_unreachable ? kExitUnreachable : kExitFailed;
}

int ShowTop(Fiber& fiber, Client& client, const TopFlags& flags, Duration interval) {
  const auto cluster = console::Cluster::Open(fiber, client.loop(), client.options());
  if (!cluster.ok()) return ReportTopFailure(cluster.status());
  const auto ask = [&] {
    (*cluster)->Survey(fiber);
    return console::SurveyLoad(fiber, **cluster, flags.window_seconds);
  };
  absl::StatusOr<console::LoadSurvey> survey = ask();
  if (!survey.ok()) return ReportTopFailure(survey.status());
  if (flags.is_once || flags.format == "json" || isatty(STDOUT_FILENO) == 0) {
    RankLoad(flags.order, flags.limit, *survey);
    WriteOutput(flags.format == "json" ? LoadAsJson(*survey) + "\n" : LoadAsText(*survey));
    return kExitOk;
  }
  for (;; survey = ask()) {
    DrawTopScreen(survey, flags);
    fiber.SleepFor(interval);
  }
}

int RunTop(TopFlags& flags) {
  const absl::StatusOr<Duration> interval = server::ParseTimeout("--interval", flags.interval);
  if (!interval.ok()) {
    PrintError("top", std::string(interval.status().message()));
    return kExitUsage;
  }
  // The partitions are served by main's port.
  if (flags.keyspace != kPartitionsKeyspace) {
    if (const int code = EnterEtcdKeyspace("top", flags.keyspace, flags.client); code != kExitOk)
      return code;
  }
  return RunClient("top", flags.client, [&](Fiber& fiber, Client& client) {
    return ShowTop(fiber, client, flags, *interval);
  });
}

}  // namespace

Command AddTop(CLI::App& root) {
  CLI::App* const app = root.add_subcommand(
      "top", "Show the heaviest clients, methods and key prefixes, and slow requests");
  const auto flags = std::make_shared<TopFlags>();
  app->add_option("--sort", flags->order, "What ranks a row; any is its largest share of the three")
      ->check(CLI::IsMember({"any", "requests", "bytes", "time"}))
      ->capture_default_str();
  app->add_option("--window", flags->window_seconds, "Seconds to look back, plus up to 10 more")
      ->check(CLI::Range(1, 60))
      ->capture_default_str();
  app->add_option("--limit", flags->limit, "Rows per table")
      ->check(CLI::Range(1, 50))
      ->capture_default_str();
  app->add_option("--interval", flags->interval, "Time between refreshes on a terminal")
      ->capture_default_str();
  app->add_flag("--once", flags->is_once, "Print once, also on a terminal");
  app->add_option("-w,--write-out", flags->format, "Output format")
      ->check(CLI::IsMember({"simple", "json"}))
      ->capture_default_str();
  AddKeyspaceFlag(*app, flags->keyspace);
  AddClientFlags(*app, flags->client);
  app->footer(kTopFooter);
  return {app, [flags] { return RunTop(*flags); }};
}

}  // namespace lockstep::cli
