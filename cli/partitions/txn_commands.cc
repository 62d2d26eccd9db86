// `lockstep txn begin` and what follows: one transaction over several processes.
#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <memory>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "cli/client_settings.h"
#include "cli/partitions/commands.h"
#include "cli/partitions/ranges_session.h"
#include "cli/partitions/txn_file.h"
#include "cli/printed_text.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/proto/limit_checks.h"
#include "net/system_devices.h"

namespace lockstep::cli {
namespace {

constexpr char kTxnFooter[] = R"(
Without a subcommand, this is etcdctl's txn on the etcd keyspace. The subcommands build a
transaction on the partitioned keyspace. It is buffered in a file and must be committed within 60
s:

  export LOCKSTEP_KEYSPACE=partitions    # so that get and put see the same keys
  lockstep txn begin --endpoints 10.0.0.1:2379,10.0.0.2:2379
  lockstep txn get alice
  lockstep txn put alice 70
  lockstep txn add zoe 30
  lockstep txn commit

Exit status of the subcommands: 0 success; 1 failure (nothing was applied); 2 usage error; 3 no
endpoint is reachable; 4 the outcome is unknown: run commit or status again.)";

// One run of one subcommand. `saved` is there for all but `begin`.
struct TxnStep final {
  Fiber& fiber;
  ranges::Client& client;
  const RangesFlags& flags;
  const TxnFile& file;
  std::optional<SavedTransaction>& saved;
  bool is_forced = false;

  ranges::Transaction& transaction() { return saved->transaction; }
};

absl::Status CheckIsOpen(const TxnStep& step) {
  if (!step.saved->is_sent) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the transaction was sent, and its outcome is unknown: run lockstep txn status");
}

void PrintState(const TxnStep& step, const char* state) {
  const ranges::Transaction& transaction = step.saved->transaction;
  const std::string id = absl::BytesToHexString(transaction.id());
  const size_t reads = transaction.read_keys().size() + transaction.read_ranges().size();
  if (step.flags.form == "json") {
    const boost::json::object answer = {{"id", id},
                                        {"state", state},
                                        {"read_stamp", absl::StrCat(transaction.read_stamp())},
                                        {"reads", reads},
                                        {"writes", transaction.writes().size()}};
    return WriteOutput(boost::json::serialize(answer) + "\n");
  }
  WriteOutput(absl::StrCat("transaction ", id, " is ", state, ": ", reads, " reads at ",
                           transaction.read_stamp(), ", ", transaction.writes().size(),
                           " writes\n"));
}

void NoteDefaultKeyspace(const TxnStep& step) {
  if (!step.flags.keyspace.empty()) return;
  PrintError("txn",
             "note: this transaction uses the keyspace partitions, but get and put default to "
             "main. Set LOCKSTEP_KEYSPACE=partitions, or pass --keyspace partitions");
}

absl::Status StepBegin(TxnStep& step) {
  if (step.saved) {
    return absl::FailedPreconditionError(
        step.file.path() +
        " has a transaction: commit or abort it, or name another file with --txn");
  }
  ASSIGN_OR_RETURN(ranges::Transaction transaction, step.client.Begin(step.fiber));
  step.saved = SavedTransaction{std::move(transaction), step.flags.client.endpoints};
  RETURN_IF_ERROR(step.file.Write(*step.saved));
  PrintState(step, "open");
  NoteDefaultKeyspace(step);
  return absl::OkStatus();
}

// What no node would take is refused now, so that the transaction can still be committed.
absl::Status AppendWrite(TxnStep& step, ranges::Write write) {
  RETURN_IF_ERROR(CheckIsOpen(step));
  RETURN_IF_ERROR(ranges::CheckWrite(static_cast<int>(write.op), write.key, write.value));
  step.transaction().Append(std::move(write));
  RETURN_IF_ERROR(ranges::CheckTransactionBytes(step.transaction().Serialize(true).size()));
  return step.file.Write(*step.saved);
}

absl::Status StepPut(TxnStep& step) { return AppendWrite(step, PutOf(step.flags)); }

absl::Status StepAdd(TxnStep& step) {
  return AppendWrite(step, {ranges::Write::Op::kAdd, step.flags.words[0], step.flags.words[1]});
}

absl::Status StepDelete(TxnStep& step) {
  ASSIGN_OR_RETURN(ranges::Write deletion, DeletionOf(step.flags));
  return AppendWrite(step, std::move(deletion));
}

// The read is saved before it is shown: the commit has to check all that the user has seen.
absl::Status ShowRead(TxnStep& step, const std::vector<ranges::Row>& rows) {
  RETURN_IF_ERROR(step.file.Write(*step.saved));
  PrintRows(step.flags, step.transaction().read_stamp(), rows);
  return absl::OkStatus();
}

absl::Status StepGet(TxnStep& step) {
  RETURN_IF_ERROR(CheckIsOpen(step));
  ASSIGN_OR_RETURN(const std::optional<ranges::Row> row,
                   step.client.Get(step.fiber, step.transaction(), step.flags.words[0]));
  return ShowRead(step, row ? std::vector{*row} : std::vector<ranges::Row>());
}

absl::Status StepRange(TxnStep& step) {
  RETURN_IF_ERROR(CheckIsOpen(step));
  ASSIGN_OR_RETURN(const ranges::Span span, SpanOf(step.flags));
  ASSIGN_OR_RETURN(const std::vector<ranges::Row> rows,
                   step.client.GetRange(step.fiber, step.transaction(), span, step.flags.range));
  return ShowRead(step, rows);
}

// An id is sent once, so a transaction that has not happened goes on under another.
absl::Status RenewId(TxnStep& step) {
  step.transaction().set_id(ranges::MakeId(ranges::StampOfId(step.transaction().id()),
                                           net::SystemRandom().Draw("ranges.id")));
  return step.file.Write(*step.saved);
}

absl::Status Reopen(TxnStep& step) {
  step.saved->is_sent = false;
  return RenewId(step);
}

absl::Status EndCommitted(TxnStep& step, const ranges::Committed& committed) {
  PrintCommitted(step.flags, committed);
  NoteDefaultKeyspace(step);
  // If the file stays, the next commit finds the same outcome.
  if (const absl::Status removed = step.file.Remove(); !removed.ok())
    PrintError("txn", std::string(removed.message()));
  return absl::OkStatus();
}

// Returns whether it is committed, and says so then. Otherwise it is open afterwards.
absl::StatusOr<bool> FindOutcome(TxnStep& step) {
  if (!step.saved->is_sent) return false;
  const absl::StatusOr<std::optional<ranges::Stamp>> outcome =
      step.client.AskOutcome(step.fiber, step.transaction());
  if (!outcome.ok()) {
    return absl::DeadlineExceededError(
        "the outcome is unknown: " + ranges::WithoutAssurance(outcome.status()) +
        "; ask again, or forget it with lockstep txn abort --force");
  }
  RETURN_IF_ERROR(*outcome ? EndCommitted(step, {**outcome}) : Reopen(step));
  return outcome->has_value();
}

absl::Status StepCommit(TxnStep& step) {
  ASSIGN_OR_RETURN(const bool was_committed, FindOutcome(step));
  if (was_committed) return absl::OkStatus();
  step.saved->is_sent = !step.transaction().writes().empty();
  RETURN_IF_ERROR(step.file.Write(*step.saved));
  // Even its own earlier attempt may hold locks for a few seconds after it was given up.
  const absl::StatusOr<ranges::Committed> committed =
      step.client.CommitPastLocks(step.fiber, step.transaction(), [&] { return RenewId(step); });
  if (committed.ok()) return EndCommitted(step, *committed);
  const absl::Status& status = committed.status();
  const auto with = [&](const char* advice) {
    return absl::Status(status.code(), std::string(status.message()) + advice);
  };
  if (absl::IsDeadlineExceeded(status))
    return with("; run lockstep txn commit again, which is safe");
  const bool is_over =
      (absl::IsAborted(status) && !ranges::IsLockConflict(status)) || absl::IsOutOfRange(status);
  RETURN_IF_ERROR(is_over ? step.file.Remove() : Reopen(step));
  return with(is_over ? "; the transaction is aborted" : "; the transaction is still open");
}

absl::Status StepAbort(TxnStep& step) {
  if (step.is_forced) return step.file.Remove();
  ASSIGN_OR_RETURN(const bool was_committed, FindOutcome(step));
  if (was_committed)
    return absl::FailedPreconditionError("it is too late: the transaction is committed");
  RETURN_IF_ERROR(step.file.Remove());
  PrintState(step, "aborted");
  return absl::OkStatus();
}

absl::Status StepStatus(TxnStep& step) {
  ASSIGN_OR_RETURN(const bool was_committed, FindOutcome(step));
  if (!was_committed) PrintState(step, "open");
  return absl::OkStatus();
}

struct TxnCommand final {
  const CLI::App* app = nullptr;
  absl::Status (*step)(TxnStep&) = nullptr;
  RangesFlags flags;
  std::string path;
  bool is_forced = false;
};

int RunTxnStep(TxnCommand& command) {
  const std::string what = "txn " + command.app->get_name();
  const auto fail = [&](const std::string& why, int code) { return PrintError(what, why), code; };
  // They would be those of etcdctl's txn, and have no effect.
  if (!command.app->get_parent()->parse_order().empty())
    return fail("flags go behind " + command.app->get_name(), kExitUsage);
  if (const absl::Status fits = CheckIsForPartitions(command.flags); !fits.ok())
    return fail(std::string(fits.message()), kExitUsage);
  if (command.path.empty())
    return fail("there is no home directory for the transaction's file: name one with --txn",
                kExitUsage);
  const absl::StatusOr<std::unique_ptr<TxnFile>> file = TxnFile::Lock(command.path);
  if (!file.ok()) return fail(std::string(file.status().message()), kExitFailed);
  absl::StatusOr<std::optional<SavedTransaction>> saved = (*file)->Read();
  if (!saved.ok()) return fail(std::string(saved.status().message()), kExitFailed);
  if (!*saved && command.step != StepBegin)
    return fail(command.path + " has no transaction: run lockstep txn begin", kExitFailed);
  if (*saved && command.app->count("--endpoints") == 0)
    command.flags.client.endpoints = (*saved)->endpoints;
  return RunRanges(what, command.flags.client, [&](Fiber& fiber, ranges::Client& client) {
    TxnStep step{fiber, client, command.flags, **file, *saved, command.is_forced};
    return command.step(step);
  });
}

std::string DefaultTxnPath(const std::vector<std::string>& environment) {
  for (const auto& [variable, below] : {std::pair("XDG_STATE_HOME=", "/lockstep/txn"),
                                        std::pair("HOME=", "/.local/state/lockstep/txn")}) {
    for (absl::string_view entry : environment) {
      if (absl::ConsumePrefix(&entry, variable) && !entry.empty())
        return absl::StrCat(entry, below);
    }
  }
  return "";
}

}  // namespace

std::vector<Command> AddTxnSteps(CLI::App& txn, const std::vector<std::string>& environment) {
  txn.require_subcommand(0, 1);
  txn.footer(kTxnFooter);
  std::vector<Command> commands;
  const auto add = [&](const char* name, const char* help, absl::Status (*step)(TxnStep&),
                       const char* words = "", int least = 0, int most = 0) {
    const auto command = std::make_shared<TxnCommand>();
    CLI::App* const app = txn.add_subcommand(name, help);
    *command = {app, step, {}, DefaultTxnPath(environment)};
    AddRangesFlags(*app, command->flags, words, least, most);
    app->add_option("--txn", command->path,
                    "Transaction file (default: $LOCKSTEP_TXN or ~/.local/state/lockstep/txn)")
        ->group(kConnectionOptions);
    commands.push_back({app, [command] { return RunTxnStep(*command); }});
    return std::pair(app, command.get());
  };
  add("begin", "Begin a transaction on the partitioned keyspace", StepBegin);
  auto [app, command] =
      add("get", "Print a key, with the transaction's own writes", StepGet, "KEY", 1, 1);
  AddRowFlags(*app, command->flags);
  std::tie(app, command) =
      add("range", "Print the keys from BEGIN up to END", StepRange, "[BEGIN [END]]", 0, 2);
  AddSpanFlags(*app, command->flags);
  add("put", "Set a key on commit; reads the value from standard input if it is omitted", StepPut,
      "KEY [VALUE]", 1, 2);
  add("add", "Add to a number on commit, without reading it", StepAdd, "KEY NUMBER", 2, 2);
  std::tie(app, command) = add("delete", "Delete a key, or the keys from KEY up to END, on commit",
                               StepDelete, "KEY [END]", 1, 2);
  app->add_flag("--prefix", command->flags.is_prefix, "All keys that begin with KEY");
  add("commit", "Commit the transaction; safe to retry after an unknown outcome", StepCommit);
  std::tie(app, command) = add("abort", "Abort the transaction", StepAbort);
  app->add_flag("--force", command->is_forced,
                "Discard the transaction even if its outcome is unknown");
  add("status", "Show whether the transaction is open, or resolve its outcome", StepStatus);
  return commands;
}

}  // namespace lockstep::cli
