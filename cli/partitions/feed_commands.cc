#include "cli/partitions/feed_commands.h"

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <memory>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "cli/backup/clear_backup.h"
#include "cli/backup/snapshot_file.h"
#include "cli/partitions/ranges_session.h"
#include "cli/printed_text.h"
#include "cli/table.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/backup/chain_writer.h"
#include "kv/partitions/backup/restore.h"
#include "net/system_devices.h"
#include "server/backups/locations.h"

namespace lockstep::cli {
namespace {

constexpr Duration kFollowWait = Seconds(2);
constexpr Duration kFollowRetryPause = Seconds(1);

// As typed.
struct FeedCommand final {
  std::string name;
  RangesFlags flags;
  std::string after;
  std::string at;  // or --until
  std::string ttl = "72h";
  std::string interval = "10s";
  std::string key_file;
  uint64_t history = 0;
  bool follows = false;
  bool releases = false;
};

// The exit code, or a usage error.
using FeedExit = absl::StatusOr<int>;

void PrintEither(const FeedCommand& command, const std::string& text,
                 const boost::json::object& json) {
  WriteOutput(command.flags.form == "json" ? boost::json::serialize(json) + "\n" : text);
}

absl::StatusOr<Duration> HoldTtlOf(const FeedCommand& command) {
  absl::Duration ttl;
  if (absl::ParseDuration(command.ttl, &ttl) && ttl >= absl::Seconds(1) &&
      ttl <= absl::Hours(31 * 24))
    return absl::ToChronoNanoseconds(ttl);
  return absl::InvalidArgumentError("the TTL " + GoQuote(command.ttl) +
                                    " is not a duration from 1s to 744h");
}

// With --follow, a command that has worked once outlasts an outage.
absl::Status PauseOrFail(Fiber& fiber, const FeedCommand& command, bool has_worked,
                         const absl::Status& status) {
  if (!command.follows || !has_worked || !absl::IsUnavailable(status)) return status;
  PrintError(command.name, absl::StrCat(status.message(), "; retrying"));
  fiber.SleepFor(kFollowRetryPause);
  return absl::OkStatus();
}

void PrintChanges(const FeedCommand& command, const std::vector<ranges::Change>& changes,
                  const ranges::ChangeCursor& cursor) {
  if (command.flags.form == "json") {
    boost::json::array array;
    for (const ranges::Change& change : changes) {
      boost::json::object one = {{"key", absl::Base64Escape(change.key)},
                                 {"stamp", absl::StrCat(change.stamp)},
                                 {"deleted", !change.value}};
      if (change.value) one["value"] = absl::Base64Escape(*change.value);
      array.push_back(std::move(one));
    }
    return PrintEither(command, "",
                       {{"changes", std::move(array)},
                        {"complete_up_to", absl::StrCat(cursor.after)},
                        {"history", absl::StrCat(cursor.history)},
                        {"is_checkpoint", cursor.resume.empty()}});
  }
  std::string text;
  for (const ranges::Change& change : changes) {
    absl::StrAppend(&text, change.stamp, change.value ? " put " : " delete ", GoQuote(change.key),
                    change.value ? " " + GoQuote(*change.value) : "", "\n");
  }
  if (cursor.resume.empty()) absl::StrAppend(&text, cursor.after, " complete\n");
  WriteOutput(text);
}

FeedExit RunChanges(const FeedCommand& command) {
  ranges::ChangeCursor cursor;
  cursor.history = command.history;
  ranges::ChangeOptions options{.wait = command.follows ? kFollowWait : Duration()};
  ASSIGN_OR_RETURN(cursor.range, SpanOf(command.flags));
  ASSIGN_OR_RETURN(cursor.after, StampOf("--after", command.after));
  ASSIGN_OR_RETURN(options.until, StampOf("--until", command.at));
  return RunRanges(command.name, command.flags.client, [&](Fiber& fiber, ranges::Client& client) {
    for (bool has_worked = false;; has_worked = true) {
      const auto changes = client.ReadChanges(fiber, cursor, options);
      if (changes.ok()) PrintChanges(command, *changes, cursor);
      RETURN_IF_ERROR(PauseOrFail(fiber, command, has_worked, changes.status()));
      if (!command.follows && cursor.resume.empty()) return absl::OkStatus();
    }
  });
}

FeedExit RunHold(const FeedCommand& command) {
  ASSIGN_OR_RETURN(const ranges::Stamp at, StampOf("--at", command.at));
  ASSIGN_OR_RETURN(const Duration ttl, HoldTtlOf(command));
  const std::vector<std::string>& words = command.flags.words;
  if (words.empty() && (command.releases || at != 0))
    return absl::InvalidArgumentError("give the name of the hold");
  const auto call = [&](Fiber& fiber, ranges::Client& client) {
    if (words.empty()) return client.ListHolds(fiber);
    return command.releases ? client.ReleaseHold(fiber, words[0])
                            : client.SetHold(fiber, words[0], at, ttl);
  };
  return RunRanges(
      command.name, command.flags.client,
      [&](Fiber& fiber, ranges::Client& client) -> absl::Status {
        ASSIGN_OR_RETURN(const ranges::Holds holds, call(fiber, client));
        std::vector<std::vector<std::string>> rows;
        boost::json::array array;
        for (const ranges::Hold& hold : holds.all) {
          rows.push_back(
              {hold.name, ranges::TimeOfStamp(hold.stamp), ranges::TimeOfStamp(hold.expires)});
          array.push_back(boost::json::object{{"name", hold.name},
                                              {"stamp", absl::StrCat(hold.stamp)},
                                              {"expires", absl::StrCat(hold.expires)}});
        }
        PrintEither(command, FormatTable({"NAME", "HISTORY FROM", "EXPIRES"}, rows),
                    {{"holds", array}});
        return absl::OkStatus();
      });
}

enum class ChainUse { kRead, kWrite };

FeedExit WithChainStore(
    const FeedCommand& command, ChainUse use,
    const std::function<absl::Status(Fiber&, ranges::Client&, const ranges::ChainStore&)>& work) {
  std::string prefix = command.flags.words[0];
  if (prefix.empty()) return absl::InvalidArgumentError("the directory's name is empty");
  if (!prefix.ends_with('/')) prefix += '/';
  RETURN_IF_ERROR(server::CheckLocationBlocking(prefix));
  ASSIGN_OR_RETURN(const backups::Key key, ReadSnapshotKey(command.key_file));
  const auto run = [&](Fiber& fiber, ranges::Client& client, Client& nodes) -> absl::Status {
    const server::BackupDevices devices{nodes.loop().devices(), nodes.loop().offload()};
    ASSIGN_OR_RETURN(const auto target, server::OpenTarget(fiber, devices, prefix));
    if (use == ChainUse::kWrite && !key) WarnIfMemberIsEncrypted(fiber, command.name, nodes);
    return work(fiber, client, {*target, key});
  };
  return RunRangesOnLoop(command.name, command.flags.client, run);
}

FeedExit RunChainBackup(const FeedCommand& command) {
  ASSIGN_OR_RETURN(const Duration ttl, HoldTtlOf(command));
  ASSIGN_OR_RETURN(const Duration interval, server::ParseTimeout("--interval", command.interval));
  if (command.follows && interval >= ttl)
    return absl::InvalidArgumentError("--interval must be shorter than --hold-ttl");
  return WithChainStore(
      command, ChainUse::kWrite,
      [&](Fiber& fiber, ranges::Client& client, const ranges::ChainStore& store) {
        net::SystemRandom random;
        ranges::ChainWriter writer(client, store, random, ttl);
        for (bool has_worked = false;; has_worked = true) {
          const auto added = writer.Extend(fiber);
          RETURN_IF_ERROR(PauseOrFail(fiber, command, has_worked, added.status()));
          if (!added.ok()) continue;
          const ranges::ChainLink& link = added->link;
          PrintEither(command,
                      absl::StrCat("saved ", added->changes, link.after == 0 ? " keys" : " changes",
                                   ", complete up to ", ranges::TimeOfStamp(link.until), " (hold ",
                                   added->hold, ")\n"),
                      {{"file", link.FileName()},
                       {"changes", added->changes},
                       {"complete_up_to", absl::StrCat(link.until)},
                       {"hold", added->hold}});
          if (!command.follows) return absl::OkStatus();
          fiber.SleepFor(interval);
        }
      });
}

FeedExit RunChainVerify(const FeedCommand& command) {
  return WithChainStore(
      command, ChainUse::kRead,
      [&](Fiber& fiber, ranges::Client&, const ranges::ChainStore& store) -> absl::Status {
        ASSIGN_OR_RETURN(const auto chain, ranges::FindChain(fiber, store, 0));
        std::map<ranges::Stamp, uint64_t> counts;  // by the file's last stamp
        for (const ranges::ChainLink& link : chain) counts[link.until] = 0;
        RETURN_IF_ERROR(ranges::ReplayChain(fiber, store, chain, ranges::kNewest,
                                            [&](const ranges::Change& change) {
                                              ++counts.lower_bound(change.stamp)->second;
                                              return absl::OkStatus();
                                            }));
        std::vector<std::vector<std::string>> rows;
        boost::json::array array;
        for (const ranges::ChainLink& link : chain) {
          rows.push_back(
              {link.FileName(), ranges::TimeOfStamp(link.until), absl::StrCat(counts[link.until])});
          array.push_back(boost::json::object{{"file", link.FileName()},
                                              {"changes", counts[link.until]},
                                              {"complete_up_to", absl::StrCat(link.until)}});
        }
        PrintEither(command,
                    absl::StrCat(FormatTable({"FILE", "COMPLETE UP TO", "CHANGES"}, rows),
                                 "intact; restores any time from ", rows.front()[1], " to ",
                                 rows.back()[1], "\n"),
                    {{"files", array}});
        return absl::OkStatus();
      });
}

FeedExit RunChainRestore(const FeedCommand& command) {
  ASSIGN_OR_RETURN(const ranges::Stamp at, StampOf("--at", command.at));
  return WithChainStore(
      command, ChainUse::kRead,
      [&](Fiber& fiber, ranges::Client& client, const ranges::ChainStore& store) -> absl::Status {
        ASSIGN_OR_RETURN(const ranges::Stamp stamp, ranges::RestoreChain(fiber, client, store, at));
        PrintEither(command, "restored the state of " + ranges::TimeOfStamp(stamp) + "\n",
                    {{"restored", absl::StrCat(stamp)}});
        return absl::OkStatus();
      });
}

}  // namespace

void AddFeedCommands(CLI::App& ranges, std::vector<Command>& commands) {
  const auto add = [&](const char* name, const char* help, const char* words, int least, int most,
                       FeedExit (*run)(const FeedCommand&)) {
    const auto command = std::make_shared<FeedCommand>();
    command->name = absl::StrCat("ranges ", name);
    CLI::App* const app = ranges.add_subcommand(name, help);
    AddRangesFlags(*app, command->flags, words, least, most);
    commands.push_back({app, [command, run] {
                          const absl::Status fits = CheckIsForPartitions(command->flags);
                          const FeedExit code = fits.ok() ? run(*command) : fits;
                          if (!code.ok())
                            PrintError(command->name, std::string(code.status().message()));
                          return code.value_or(kExitUsage);
                        }});
    return std::pair(app, command.get());
  };
  auto [app, command] = add("changes", "Print the puts and deletions after a timestamp",
                            "[BEGIN [END]]", 0, 2, RunChanges);
  app->add_flag("--prefix", command->flags.is_prefix, "All keys that begin with BEGIN");
  app->add_option("--after", command->after,
                  "Start after this timestamp or RFC 3339 time (default: now)");
  app->add_option("--history", command->history,
                  "The history that --after belongs to, as -w json prints it; any other refuses")
      ->needs("--after");
  app->add_option("--until", command->at, "End at this timestamp or time (default: now)")
      ->needs("--after");
  app->add_flag("--follow", command->follows, "Keep printing new changes")->excludes("--until");

  std::tie(app, command) =
      add("hold", "Keep the history for a consumer of changes, or list such holds", "[NAME]", 0, 1,
          RunHold);
  app->add_option("--at", command->at,
                  "Keep it from this timestamp or RFC 3339 time (default: now)");
  app->add_option("--ttl", command->ttl, "Time until the hold expires")->capture_default_str();
  app->add_flag("--release", command->releases, "Remove the hold")->excludes("--at", "--ttl");

  std::tie(app, command) =
      add("backup", "Back up to a directory or S3 prefix: all keys first, then only changes", "DIR",
          1, 1, RunChainBackup);
  app->add_flag("--follow", command->follows, "Keep adding files");
  app->add_option("--interval", command->interval, "Pause between two files")
      ->capture_default_str()
      ->needs("--follow");
  app->add_option("--hold-ttl", command->ttl,
                  "How long the cluster keeps its history for the next run")
      ->capture_default_str();
  AddKeyFlag(*app, command->key_file);

  std::tie(app, command) =
      add("verify", "Check and list the files of an incremental backup; needs no cluster", "DIR", 1,
          1, RunChainVerify);
  AddKeyFlag(*app, command->key_file);

  std::tie(app, command) = add("restore", "Restore an incremental backup into empty partitions",
                               "DIR", 1, 1, RunChainRestore);
  app->add_option("--at", command->at,
                  "Timestamp or RFC 3339 time to restore (default: the newest)");
  AddKeyFlag(*app, command->key_file);
}

}  // namespace lockstep::cli
