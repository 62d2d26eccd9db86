// `lockstep undo`: shows what has changed since a time or revision, and puts it back.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "cli/backup/snapshot_file.h"
#include "cli/client_command.h"
#include "cli/command.h"
#include "cli/keyspace.h"
#include "cli/kv/kv_requests.h"
#include "cli/printed_text.h"
#include "cli/undo_archive.h"
#include "cli/undo_text.h"
#include "framework/backups/typed_time.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/client/connected.h"
#include "kv/undo/archived_history.h"
#include "kv/undo/keyspace_history.h"
#include "kv/undo/partition_history.h"
#include "kv/undo/undo.h"
#include "net/system_devices.h"
#include "server/backups/locations.h"

namespace lockstep::cli {
namespace {

constexpr char kUndoFooter[] = R"(
Lists the keys that have changed since WHEN, and what would happen to each. With --yes it puts
them back as they were, by new writes that watches see. It needs the history, so run it before the
next compaction, or add --archive. After an interruption, run it again with the revisions that it
has printed.

WHEN is a revision, a time with its zone (2027-01-05T14:03:00Z), a time span ago (10m), or now.
With --since alone, a key comes back if its deletion is its only change. With --until, all changes
from --since to --until are undone, and a key that was changed after that is kept.
--command-timeout covers only the first call. For Kubernetes, read docs/operations/recovery.md first.

Examples:
  lockstep undo --prefix /app/ --since 3m
  lockstep undo --prefix /app/ --since 2027-01-05T14:03:00+01:00 --yes
  lockstep undo --prefix /app/ --since 1203 --until 1203 --yes    # one request
  lockstep undo /app/config --since 1h --until now --yes          # later edits too
  lockstep undo --prefix /app/ --since 2d --archive s3://backups/prod --backup-key-file backup.key

Exit status: 0 success; 1 failure, or a key was refused; 2 usage error; 3 no endpoint is reachable.)";

struct UndoFlags final {
  ClientOptions client;
  std::string keyspace;
  std::vector<std::string> words;
  bool is_prefix = false;
  std::string since;
  std::optional<std::string> until;
  bool ignores_leases = false;
  bool applies = false;
  std::optional<std::string> archive;
  std::string key_file;
};

std::optional<absl::Duration> ParseTimeSpan(const std::string& text) {
  constexpr absl::Duration kDay = absl::Hours(24);
  constexpr absl::Duration kLongestSpan = absl::Hours(24 * 365 * 50);
  absl::Duration span;
  if (int days = 0;
      text.ends_with('d') && absl::SimpleAtoi(text.substr(0, text.size() - 1), &days)) {
    span = kDay * days;
  } else if (!absl::ParseDuration(text, &span)) {
    return std::nullopt;
  }
  return span >= absl::Milliseconds(1) && span < kLongestSpan ? std::optional(span) : std::nullopt;
}

absl::StatusOr<undo::Moment> ParseMoment(const std::string& flag, const std::string& text) {
  using Kind = undo::Moment::Kind;
  if (text == "now") return undo::Moment{Kind::kAgo, 0};
  if (int64_t revision = 0; absl::SimpleAtoi(text, &revision)) {
    if (revision > 0) return undo::Moment{Kind::kRevision, revision};
    return absl::InvalidArgumentError(flag + " needs a revision from 1 on");
  }
  if (const std::optional<absl::Duration> ago = ParseTimeSpan(text))
    return undo::Moment{Kind::kAgo, absl::ToInt64Milliseconds(*ago)};
  if (const std::optional<backups::TypedTime> typed = backups::ParseTypedTime(text)) {
    if (typed->has_zone) {
      return undo::Moment{Kind::kTime, (typed->time - WallTime()) / Milliseconds(1),
                          typed->precision_ms};
    }
    return absl::InvalidArgumentError(absl::StrCat(
        flag, " ", GoQuote(text), " has no time zone: add Z for UTC, or an offset such as +01:00"));
  }
  return absl::InvalidArgumentError(absl::StrCat(
      flag, " ", GoQuote(text),
      " is not a revision, a time such as 2027-01-05T14:03:00Z, or a time span such as 10m"));
}

absl::StatusOr<undo::Request> UndoRequestOf(const UndoFlags& flags) {
  undo::Request request{.ignores_leases = flags.ignores_leases};
  const std::string& key = flags.words.front();
  if (flags.words.size() == 2) {
    request.span = {key, flags.words.back()};
    if (flags.is_prefix)
      return absl::InvalidArgumentError("--prefix goes with one word, the prefix");
    if (request.span.end <= key) return absl::InvalidArgumentError("END must be after KEY");
  } else if (flags.is_prefix) {
    request.span = {key, EndOfPrefix(key)};
  } else {
    if (key.empty())
      return absl::InvalidArgumentError("the key is empty; add --prefix for all keys");
    request.span = undo::Span::OfKey(key);
  }
  ASSIGN_OR_RETURN(request.since, ParseMoment("--since", flags.since));
  if (flags.until) {
    ASSIGN_OR_RETURN(request.until, ParseMoment("--until", *flags.until));
  }
  // Seconds or milliseconds since 1970 would be a stamp before all keys.
  constexpr int64_t kFirstLikelyStamp = 100'000'000'000'000'000;
  if (flags.keyspace == kPartitionsKeyspace &&
      request.since.kind == undo::Moment::Kind::kRevision &&
      request.since.value < kFirstLikelyStamp)
    return absl::InvalidArgumentError(
        "--since is too small for a stamp, which counts nanoseconds since 1970");
  if (!flags.archive) return request;
  if (flags.archive->empty() || flags.archive->ends_with(".backup"))
    return absl::InvalidArgumentError("--archive needs the directory or S3 prefix of a schedule");
  RETURN_IF_ERROR(server::CheckLocationBlocking(*flags.archive));
  return request;
}

int FailUndo(const absl::Status& status, const std::string& advice = "") {
  // The list comes first, also in a file that gets both streams.
  std::fflush(stdout);
  PrintError("undo", absl::StrCat(status.message(), advice));
  return absl::IsInvalidArgument(status) && advice.empty() ? kExitUsage : kExitFailed;
}

int RunUndoOn(Fiber& fiber, undo::History& history, const UndoFlags& flags,
              const undo::Request& request, const fiber::Event& stop) {
  undo::Undo undo(history, request, stop);
  UndoText text(history, request);
  const absl::Status planned =
      undo.MakePlan(fiber, flags.applies, [&](const undo::ChangedKey& key, undo::Action action) {
        std::fputs(text.Line(key, action).c_str(), stdout);
      });
  if (!planned.ok()) return FailUndo(planned);
  std::fputs(text.Summary(undo.plan()).c_str(), stdout);
  if (undo.plan().counts.empty() && flags.words.size() == 1 && !flags.is_prefix)
    std::puts("That was one key. Add --prefix for all keys that begin with it.");
  if (!text.has_writes()) return kExitOk;
  const std::string again = "run the command again with " + text.PinnedFlags(undo.plan());
  if (!flags.applies) {
    if (const absl::Status room = undo.CheckRoom(fiber); !room.ok()) return FailUndo(room);
    std::printf("Nothing was written. To do this, %s\n", again.c_str());
    return kExitOk;
  }
  // A command that is killed cannot say it later.
  std::printf("Writing. If this is interrupted, %s\n", again.c_str());
  // Nothing is written if the list has found no reader, as with `| head`.
  FinishOutput();
  const absl::Status applied =
      undo.Apply(fiber, [](const std::string& key, const std::string& reason) {
        std::fputs(UndoText::LeftOutLine(key, reason).c_str(), stdout);
      });
  std::fputs(UndoText::Summary(undo.outcome()).c_str(), stdout);
  if (!applied.ok())
    return FailUndo(applied, absl::IsOutOfRange(applied) ? "" : ". To go on, " + again);
  if (undo.outcome().refused == 0) return kExitOk;
  return FailUndo(absl::UnknownError("some keys were refused"), ". Remove the cause, and " + again);
}

// Only the archive knows the changes if the history cannot be read. One key tells for an etcd
// keyspace, but each partition is swept at its own time.
absl::StatusOr<bool> IsCompacted(Fiber& fiber, undo::History& history, undo::Request request,
                                 bool has_partitions, const fiber::Event& stop) {
  if (!has_partitions)
    request.span = undo::Span::OfKey(std::max(request.span.begin, std::string(1, '\0')));
  absl::Status planned =
      undo::Undo(history, request, stop)
          .MakePlan(fiber, /*will_apply=*/false, [](const auto&, undo::Action) {});
  if (planned.ok() || absl::IsOutOfRange(planned)) return !planned.ok();
  return planned;
}

// A replay of the archive blocks, so the client runs before it, and again afterwards.
class UndoRun final {
 public:
  UndoRun(const UndoFlags& flags, undo::Request request)
      : flags_(flags), client_options_(flags.client), request_(std::move(request)) {}

  int RunBlocking() {
    const absl::StatusOr<backups::Key> key = ReadSnapshotKey(flags_.key_file);
    if (!key.ok()) return FailUndo(key.status());
    const int exit_code = RunClientBlocking();
    if (!compacted_) return exit_code;
    PrintError("undo", "the history is compacted, so the log archive is replayed");
    auto archived = ReplayArchiveBlocking(*flags_.archive, *key, *compacted_, request_);
    if (!archived.ok()) return FailUndo(archived.status());
    archived_ = *std::move(archived);
    return RunClientBlocking();
  }

 private:
  int RunClientBlocking() {
    const absl::StatusOr<int> exit_code = WithClient(client_options_, server::Interrupts::kTell,
                                                     std::bind_front(&UndoRun::RunWith, this));
    return exit_code.ok() ? *exit_code : FailUndo(exit_code.status());
  }

  int RunWith(Fiber& fiber, Client& client) {
    // The user is prompted only once.
    client_options_.password = client.options().password;
    const bool has_partitions = flags_.keyspace == kPartitionsKeyspace;
    // The histories are patient, which a mistyped address does not deserve.
    const Client::Answer answer =
        client.AskAll(fiber, has_partitions ? ranges::kBeginMethod : undo::kTimesMethod, "",
                      Client::Retry::kUntilAnswer, client.deadline());
    if (!answer.ok()) {
      const bool is_old = !has_partitions && answer.last.code == edge::GrpcCode::kUnimplemented;
      PrintError("undo", is_old
                             ? "this endpoint is not a key-value store of Lockstep 0.6.0 or later"
                             : answer.failures);
      return ExitCodeOf(answer);
    }
    const fiber::Event& stop = client.loop().interrupted();
    kv::SteadyClient steady(client, "the cluster");
    undo::KeyspaceHistory keyspace(steady);
    if (!has_partitions) return RunOn(fiber, keyspace, keyspace, stop);
    net::SystemRandom random;
    ranges::Client partitions(ranges::EndpointsOver(client), random);
    undo::PartitionHistory history(partitions);
    return RunOn(fiber, history, keyspace, stop);
  }

  // `keyspace` is the etcd keyspace that the endpoints serve.
  template <typename LiveHistory>
  int RunOn(Fiber& fiber, LiveHistory& live, undo::KeyspaceHistory& keyspace,
            const fiber::Event& stop) {
    if (archived_) {
      undo::ArchivedHistory history(live, *std::move(archived_));
      return RunUndoOn(fiber, history, flags_, history.request(), stop);
    }
    const bool has_partitions = flags_.keyspace == kPartitionsKeyspace;
    const auto is_compacted =
        flags_.archive ? IsCompacted(fiber, live, request_, has_partitions, stop) : false;
    if (!is_compacted.ok()) return FailUndo(is_compacted.status());
    if (!*is_compacted) return RunUndoOn(fiber, live, flags_, request_, stop);
    absl::StatusOr<undo::KeyspaceState> state = keyspace.ReadState(fiber);
    if (!state.ok()) return FailUndo(state.status());
    if (has_partitions) {
      const absl::StatusOr<undo::Present> present = live.ReadPresent(fiber);
      if (!present.ok()) return FailUndo(present.status());
      *state = {state->cluster, undo::kAllPartitions, *present};
    }
    // An empty window checks the permission, and the replay may take long.
    const int64_t newest = state->present.revision;
    const absl::Status may_read =
        live.Scan(fiber, request_.span, {newest, newest}, [](auto) { return absl::OkStatus(); });
    if (absl::IsPermissionDenied(may_read)) return FailUndo(may_read);
    compacted_ = *state;
    return kExitOk;
  }

  const UndoFlags& flags_;
  ClientOptions client_options_;
  const undo::Request request_;
  std::optional<undo::KeyspaceState> compacted_;  // set if the archive is needed
  std::optional<undo::ArchivedChanges> archived_;
};

int RunUndo(UndoFlags& flags) {
  const absl::StatusOr<undo::Request> request = UndoRequestOf(flags);
  if (!request.ok()) return FailUndo(request.status());
  if (flags.keyspace != kPartitionsKeyspace) {
    const int entered = EnterEtcdKeyspace("undo", flags.keyspace, flags.client);
    if (entered != kExitOk) return entered;
  }
  return UndoRun(flags, *request).RunBlocking();
}

}  // namespace

Command AddUndo(CLI::App& root) {
  CLI::App* const app = root.add_subcommand("undo", "Put keys back as they were before a mistake");
  auto flags = std::make_shared<UndoFlags>();
  app->add_option("KEY", flags->words, "A key, a prefix, or the keys from KEY up to END")
      ->option_text("[END]")
      ->expected(1, 2)
      ->required();
  app->add_flag("--prefix", flags->is_prefix, "All keys that begin with KEY");
  app->add_option("--since", flags->since, "The first change to undo")
      ->option_text("WHEN")
      ->required();
  app->add_option("--until", flags->until,
                  "The last change to undo; without it, only deletions are undone")
      ->option_text("WHEN");
  app->add_flag("--ignore-leases", flags->ignores_leases,
                "Also put back keys whose lease has expired, without a lease, and undo keys that "
                "have a new lease");
  app->add_flag("--yes", flags->applies,
                "Write; without it, the command only shows what it would do");
  app->add_option("--archive", flags->archive,
                  "Directory or S3 URL of a log archive, for changes that are compacted")
      ->option_text("TARGET");
  AddKeyFlag(*app, flags->key_file);
  AddClientFlags(*app, flags->client);
  AddKeyspaceFlag(*app, flags->keyspace);
  app->footer(kUndoFooter);
  return {app, [flags] { return RunUndo(*flags); }};
}

}  // namespace lockstep::cli
