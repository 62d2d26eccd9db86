#include "sim/scenario/answer_model.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/service/service_format.h"
#include "sim/cluster/exemptions.h"
#include "sim/report/difference.h"

namespace lockstep::sim {
namespace {

using RowChange = machine::AppliedCommand::Change;

constexpr char kNewVersionAdvice[] =
    ". In a deploy, a member then exits with \"replay refused\" or gives up its state. Put the "
    "change under a new version, and keep the old behaviour until that is agreed "
    "(docs/operations/upgrade.md)";

// The first row that only one list has, or that they change differently. Null if there is none.
const RowChange* FindDifferingRow(const std::vector<RowChange>& one,
                                  const std::vector<RowChange>& other) {
  const auto write = [](const RowChange& row) { return std::tie(row.column, row.key, row.after); };
  const auto [left, right] = std::ranges::mismatch(one, other, {}, write, write);
  if (left == one.end()) return right == other.end() ? nullptr : &*right;
  if (right == other.end()) return &*left;
  return std::tie(right->column, right->key) < std::tie(left->column, left->key) ? &*right : &*left;
}

EntryFacts FactsOfEntry(const machine::ApplyContext& entry, uint64_t later_by) {
  return {entry.index() + later_by, entry.time(), entry.machine_version(),
          entry.protocol_version()};
}

}  // namespace

void AnswerModel::AddMachine(std::unique_ptr<machine::StateMachine> machine, size_t stack_bytes) {
  Expect(machines_.emplace_back(std::move(machine), stack_bytes).Load(), "replay",
         [] { return "Load"; });
  if (!options_.is_typed && machines_.size() == 1) return;
  for (ReplayedMachine& replayed : machines_) replayed.RecordChanges();
}

void AnswerModel::AddSettingsCheck(std::unique_ptr<SettingsCheck> check) {
  settings_ = std::move(check);
  machines_.front().RecordChanges();
}

std::string AnswerModel::Describe(std::string_view command) const {
  if (text().Decodes(command)) return text().Request(command);
  std::string words = machines_.front().machine().DescribeCommand(command);
  if (options_.is_typed) return words;
  return absl::StrCat(words, words.empty() ? "" : " ", ShowBytes(command));
}

bool AnswerModel::IsTooNew(std::string_view command) const {
  return machines_.front().machine().MachineVersionNeeded(command) > version_;
}

void AnswerModel::OnCall(uint64_t id, const Operation& operation, std::string caller,
                         bool authenticates) {
  OpenCall& call = calls_[id] = {operation, std::move(caller), index_};
  if (!authenticates) AllowRequest(id, operation.bytes);
  if (operation.is_query) return;
  call.may_be_refused = IsTooNew(operation.bytes);
  ++commands_[operation.bytes].sent;
}

void AnswerModel::AllowRequest(uint64_t id, const std::string& request) {
  OpenCall& call = calls_.at(id);
  if (!call.requests.insert(request).second || !call.operation.is_query) return;
  EvaluateRequest(call, request);
  if (listener_ != nullptr && is_running())
    listener_->BeforeRequest(options_.slot, request, /*is_query=*/true, next_entry_);
}

void AnswerModel::OnReturn(uint64_t id, const absl::StatusOr<std::string>& answer) {
  const OpenCall call = std::move(calls_.extract(id).mapped());
  if (!is_running()) return;
  if (answer.ok()) {
    call.operation.is_query ? CheckQueryAnswer(call, *answer) : CheckCommandAnswer(call, *answer);
  } else if (absl::IsInternal(answer.status()) && !call.exception.empty()) {
    Report("exception", absl::StrCat("Query threw an exception: ", call.exception, "; at ",
                                     text().Request(call.operation.bytes)));
  }
}

void AnswerModel::OnOwnProposal(const std::string& command) {
  ++commands_[command].sent;
  // A typed service's other proposals only finish what commands have begun.
  if (!options_.is_typed || service::SplitRequest(command).method == service::kTickCommand)
    ++background_commands_;
}

void AnswerModel::OnApplied(std::string_view command, std::string_view result,
                            const machine::ApplyContext& entry) {
  if (!is_running() || entry.index() <= index_) return;
  OnLeader(entry.term());
  // Only an old program that does not declare its commands gets one that is too new.
  if (IsTooNew(command)) return marks::Reach({"exemption.undeclared_command"});
  if (listener_ != nullptr)
    listener_->BeforeRequest(options_.slot, std::string(command), /*is_query=*/false,
                             FactsOfEntry(entry, 0));
  index_ = entry.index();
  time_ = entry.time();
  next_entry_ = FactsOfEntry(entry, 1);
  const auto step = [&] { return absl::StrCat("index ", index_, " (", Describe(command), ")"); };
  const std::optional<ReplayedMachine::Outcome> outcome = Replay(command, result, entry, step);
  if (!outcome) return;
  const auto cause = [&] { return step() + text().Effects(command, *outcome, time_, machine()); };
  if (options_.is_typed) notifications_.OnCommand(command, result, entry.time());
  // A user's model need not expect the steps of an upgrade, or the framework's records.
  const service::CallParts call = service::SplitRequest(options_.is_typed ? command : "");
  const bool is_bookkeeping = call.method == service::kUpgradeCommand ||
                              call.method == service::kCallsCommand ||
                              call.method == service::kTypesCommand ||
                              (call.method == service::kStartCommand && !call.message.empty());
  if (!IsWaitingResult(result) && !is_bookkeeping) {
    for (const auto& check : script_.parts().on_command) {
      Expect(check(command, result, entry), "model", cause);
    }
  }
  OnNewState(cause);
  CheckHandlers(cause);
  if (listener_ != nullptr) listener_->AfterCommand(options_.slot, command, *outcome);
}

std::optional<ReplayedMachine::Outcome> AnswerModel::Replay(std::string_view command,
                                                            std::string_view result,
                                                            const machine::ApplyContext& entry,
                                                            Cause cause) {
  std::vector<ReplayedMachine::Outcome> outcomes;
  for (ReplayedMachine& replayed : machines_) {
    auto outcome = replayed.Apply(command, entry);
    Expect(outcome.status(), "replay", cause);
    if (!outcome.ok()) return std::nullopt;
    outcomes.push_back(*std::move(outcome));
  }
  ReplayedMachine::Outcome& newest = outcomes.front();
  if (outcomes.size() > 1 && !ComparePrograms(command, newest, outcomes.back(), cause))
    return std::nullopt;
  if (newest.result != result) {
    Report("replay", absl::StrCat("a replica and a sequential replay of the log disagree: ",
                                  cause(), " returned ", text().Result(command, result), ", and ",
                                  text().Result(command, newest.result), " in the replay"));
    return std::nullopt;
  }
  if (settings_ != nullptr) Expect(settings_->Apply(command, entry, newest), "settings", cause);
  Count(command, {newest.result, newest.answer});
  return std::move(newest);
}

bool AnswerModel::ComparePrograms(std::string_view command, const ReplayedMachine::Outcome& newer,
                                  const ReplayedMachine::Outcome& older, Cause cause) {
  // Only members with the new program apply the steps of an upgrade for the first time.
  const bool is_upgrade =
      options_.is_typed && service::SplitRequest(command).method == service::kUpgradeCommand;
  const RowChange* const row =
      is_upgrade ? nullptr : FindDifferingRow(newer.changes, older.changes);
  if (newer.result != older.result) {
    Report("replay",
           absl::StrCat("the old and the new program return different results: ", cause(),
                        " is answered with ", text().Result(command, older.result),
                        " by the old version, and with ", text().Result(command, newer.result),
                        " by the new version", kNewVersionAdvice));
  } else if (row != nullptr) {
    Report("deterministic apply",
           absl::StrCat("the old and the new program write different rows: ", cause(),
                        " differs in ", DescribeRow(*row), kNewVersionAdvice));
  } else {
    return true;
  }
  if (const auto& found = script_.violation(); found && on_changed_program_)
    on_changed_program_(*found);
  return false;
}

std::string AnswerModel::DescribeRow(const RowChange& row) {
  if (!options_.is_typed) return absl::StrCat("key \"", absl::CHexEscape(row.key), "\"");
  if (row.column != machine::Column::kPrimary) return "a timer, a message or an index";
  return "the write " + text().Write(row.key, row.after, machine());
}

void AnswerModel::OnLeader(uint64_t term) {
  first_term_ = std::min(first_term_, term);
  last_term_ = std::max(last_term_, term);
}

// Only a leader logs a handler's mistake, and it may crash first.
void AnswerModel::CheckHandlers(Cause cause) {
  if (!options_.is_typed || script_.parts().allows_failed_handlers) return;
  const std::string mistake =
      machine().Query(internal::EncodeRequest(service::kFailureQuery, "")).value_or("");
  if (!mistake.empty()) Expect(absl::InternalError(mistake), "exception", cause);
}

void AnswerModel::OnTimerFailed(std::string_view error) {
  Report("exception", text().WithTypedKeys(std::string(error), machine()));
}

void AnswerModel::OnHandlerFailed(std::string_view error) {
  if (is_closed_) return marks::Reach({"exemption.failed_handler_after_recovery"});
  if (script_.parts().allows_failed_handlers) return marks::Reach({"exemption.failed_handler"});
  Report("exception", text().WithTypedKeys(std::string(error), machine()));
}

void AnswerModel::AllowStaleReads() {
  allows_stale_reads_ = true;
  if (options_.is_typed) past_states_.push_back(machine().Snapshot());
}

std::set<std::string> AnswerModel::PastAnswers(const std::string& query) {
  std::set<std::string> answers;
  for (const auto& state : past_states_) {
    for (ReplayedMachine& replayed : machines_) {
      if (auto answer = replayed.Query(query, *state); answer.ok())
        answers.insert(*std::move(answer));
    }
  }
  return answers;
}

void AnswerModel::OnMigrated(uint32_t version, const machine::ApplyContext& entry) {
  if (!is_running() || version <= version_) return;
  OnLeader(entry.term());
  version_ = version;
  next_entry_ = FactsOfEntry(entry, 1);
  next_entry_.version = version;
  was_upgraded_ = has_commands();
  if (machines_.back().machine().HighestMachineVersion() < version) machines_.pop_back();
  const auto cause = [&] { return absl::StrCat("the migration to version ", version); };
  for (ReplayedMachine& replayed : machines_) {
    Expect(replayed.Migrate(version, entry), "replay", cause);
  }
  if (settings_ != nullptr) settings_->Migrate(version, entry);
  notifications_.Forget();
  states_ = 0;
  OnNewState(cause);
  if (listener_ != nullptr) listener_->AfterMigration(version);
}

void AnswerModel::Count(std::string_view command, ReplayedMachine::Outcome outcome) {
  const auto known =
      commands_.find(options_.is_typed ? internal::WithoutPrincipal(command) : command);
  // It came through an API of the service's own.
  if (known == commands_.end()) {
    ++background_commands_;
    return marks::Sometimes(!options_.is_typed || text().Decodes(command),
                            {"exemption.foreign_command"});
  }
  Tally& tally = known->second;
  // An upgrade's coordinator sends these by a call, and a leader may propose the same by itself.
  const bool has_other_sender =
      options_.is_typed && service::SplitRequest(command).method == service::kTypesCommand;
  // A call that waits for an event runs several times without effect.
  if (!IsWaitingResult(outcome.result) && ++tally.executed > tally.sent &&
      !Exempts(has_other_sender, {"exemption.types_of_two_senders"})) {
    Report("exactly once",
           absl::StrCat("a command took effect more often than it was sent: ", Describe(command),
                        " has ", tally.executed, " executions and ", tally.sent, " calls"));
  }
  tally.unanswered[index_] = {std::string(command), std::move(outcome)};
}

void AnswerModel::OnNewState(Cause cause) {
  if (!past_states_.empty()) past_states_.push_back(machine().Snapshot());
  if (states_++ % options_.commands_per_invariant_check == 0)
    Expect(machines_.front().CheckInvariants(), "state invariants", cause);
  Expect(notifications_.Check(machines_.front()), "notify", cause);
  if (options_.on_new_state) options_.on_new_state();
  for (auto& [id, call] : calls_) {
    if (call.operation.is_query) Evaluate(call);
  }
}

void AnswerModel::Evaluate(OpenCall& query) {
  for (const std::string& request : query.requests) EvaluateRequest(query, request);
}

void AnswerModel::EvaluateRequest(OpenCall& query, const std::string& request) {
  // During an upgrade either version may answer.
  for (ReplayedMachine& replayed : machines_) {
    const absl::StatusOr<std::string> answer = replayed.Query(request);
    if (absl::IsUnknown(answer.status())) query.exception = std::string(answer.status().message());
    if (!answer.ok()) continue;
    query.answers.insert(*answer);
    if (options_.is_typed && &replayed == &machines_.front())
      notifications_.OnQuery(request, *answer);
    // Before the first command, a new cluster may not have run its migrations.
    if (&replayed != &machines_.front() || index_ == 0 || IsWaitingResult(*answer)) continue;
    for (const auto& check : script_.parts().on_query) {
      Expect(check(request, *answer), "model",
             [&] { return "the query " + text().Request(request); });
    }
  }
}

// Calls are matched in the order in which they return, so giving each the earliest execution that
// fits finds a matching whenever there is one.
std::optional<uint64_t> AnswerModel::FindExecution(const OpenCall& call,
                                                   const std::string& answer) {
  const auto& executions = commands_[call.operation.bytes].unanswered;
  for (auto one = executions.upper_bound(call.after_index); one != executions.end(); ++one) {
    const auto& [request, outcome] = one->second;
    if (call.requests.contains(request) && (outcome.result == answer || outcome.answer == answer))
      return one->first;
  }
  return std::nullopt;
}

bool AnswerModel::Fits(uint64_t id, const std::string& answer) {
  const OpenCall& call = calls_.at(id);
  return call.operation.is_query ? call.answers.contains(answer)
                                 : FindExecution(call, answer).has_value();
}

bool AnswerModel::IsStale(const OpenCall& query, const std::string& answer) {
  // A plain machine may keep its state in memory, and a migration changes the types of tables.
  if (!options_.is_typed || was_upgraded_) return true;
  return std::ranges::any_of(query.requests, [&](const std::string& request) {
    return PastAnswers(request).contains(answer);
  });
}

void AnswerModel::CheckCommandAnswer(const OpenCall& call, const std::string& answer) {
  auto& executions = commands_[call.operation.bytes].unanswered;
  const auto first = executions.upper_bound(call.after_index);
  if (const auto index = FindExecution(call, answer)) {
    executions.erase(*index);
  } else if (call.may_be_refused && !(options_.is_typed && internal::DecodeResult(answer).ok())) {
    marks::Reach({"exemption.version_not_agreed"});
  } else {
    Report("linearizability",
           absl::StrCat(
               Describe(call.operation.bytes), " of ", call.caller, " was answered with ",
               text().Result(call.operation.bytes, answer), ", but ",
               first == executions.end()
                   ? "it was not executed during the call"
                   : absl::StrCat("it returned ",
                                  text().Result(call.operation.bytes, first->second.outcome.result),
                                  call.requests.contains(first->second.request)
                                      ? ""
                                      : " for a principal that the caller does not have")));
  }
}

void AnswerModel::CheckQueryAnswer(const OpenCall& call, const std::string& answer) {
  if (listener_ != nullptr && !IsWaitingResult(answer)) {
    listener_->AfterQuery(options_.slot, call.operation.bytes,
                          internal::DecodeResult(answer).ok() ? Met::kSuccess : Met::kRefusal);
  }
  if (call.answers.contains(answer)) return;
  if (MayReadStale() && IsStale(call, answer))
    return marks::Reach({"exemption.stale_service_read"});
  const std::string& request = call.operation.bytes;
  const std::string found = text().Result(request, answer);
  std::string verdict = absl::StrCat("the query ", text().Request(request), " of ", call.caller,
                                     " was answered with ", found, ", which no state from index ",
                                     call.after_index, " to ", index_, " gives");
  if (!call.answers.empty()) {
    absl::StrAppend(&verdict, "; against one of them: ",
                    ShowDifference(found, text().Result(request, *call.answers.begin())));
  }
  // The nodes and the model share the service's object, so its members can mislead the model too.
  if (options_.is_typed)
    verdict += "; either can be wrong if a handler keeps state outside the tables";
  Report("linearizability", std::move(verdict));
}

void AnswerModel::Report(const char* oracle, std::string verdict) {
  script_.Report({oracle, std::move(verdict),
                  absl::StrCat("index ", index_,
                               options_.slot > 0 ? absl::StrCat(" of slot ", options_.slot) : "")});
}

void AnswerModel::Expect(const absl::Status& status, const char* oracle, Cause cause) {
  if (status.ok()) return;
  const std::string error = text().WithTypedKeys(std::string(status.message()), machine());
  Report(oracle, absl::StrCat(error, "; at ", cause()));
}

}  // namespace lockstep::sim
