#include "sim/scenario/answer_model.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/report/difference.h"

namespace lockstep::sim {

void AnswerModel::AddMachine(std::unique_ptr<machine::StateMachine> machine, size_t stack_bytes) {
  Expect(machines_.emplace_back(std::move(machine), stack_bytes).Load(), "replay",
         [] { return "Load"; });
}

void AnswerModel::AddSettingsCheck(std::unique_ptr<SettingsCheck> check) {
  settings_ = std::move(check);
  machines_.front().RecordChanges();
}

std::string AnswerModel::Describe(std::string_view command) const {
  if (text().Decodes(command)) return text().Request(command);
  const std::string words = machines_.front().machine().DescribeCommand(command);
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
  if (call.requests.insert(request).second && call.operation.is_query)
    EvaluateRequest(call, request);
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

void AnswerModel::OnApplied(std::string_view command, std::string_view result,
                            const machine::ApplyContext& entry) {
  // Only an old program that does not declare its commands gets one that is too new.
  if (!is_running() || entry.index() <= index_ || IsTooNew(command)) return;
  index_ = entry.index();
  time_ = entry.time();
  const auto cause = [&] { return absl::StrCat("index ", index_, " (", Describe(command), ")"); };
  for (ReplayedMachine& replayed : machines_) {
    const bool is_newest = &replayed == &machines_.front();
    auto outcome = replayed.Apply(command, entry);
    if (!outcome.ok()) return Expect(outcome.status(), "replay", cause);
    if (outcome->result != result) {
      const char* const by = machines_.size() == 1 ? ""
                             : is_newest           ? " by the new version"
                                                   : " by the old version";
      return Report("replay",
                    absl::StrCat("a replica and a sequential replay of the log disagree: ", cause(),
                                 " returned ", text().Result(command, result), ", and ",
                                 text().Result(command, outcome->result), " in the replay", by));
    }
    if (!is_newest) continue;
    if (settings_ != nullptr) Expect(settings_->Apply(command, entry, *outcome), "settings", cause);
    outcome->changes.clear();
    Count(command, *std::move(outcome));
  }
  if (options_.is_typed) notifications_.OnCommand(command, result, entry.time());
  if (!IsWaitingResult(result)) {
    for (const auto& check : script_.parts().on_command) {
      Expect(check(command, result, entry), "model", cause);
    }
  }
  OnNewState(cause);
}

void AnswerModel::OnMigrated(uint32_t version, const machine::ApplyContext& entry) {
  if (!is_running() || version <= version_) return;
  version_ = version;
  if (machines_.back().machine().HighestMachineVersion() < version) machines_.pop_back();
  const auto cause = [&] { return absl::StrCat("the migration to version ", version); };
  for (ReplayedMachine& replayed : machines_) {
    Expect(replayed.Migrate(version, entry), "replay", cause);
  }
  if (settings_ != nullptr) settings_->Migrate(version, entry);
  notifications_.Forget();
  states_ = 0;
  OnNewState(cause);
}

void AnswerModel::Count(std::string_view command, ReplayedMachine::Outcome outcome) {
  const auto known =
      commands_.find(options_.is_typed ? internal::WithoutPrincipal(command) : command);
  if (known == commands_.end()) return;  // it came through an API of the service's own
  Tally& tally = known->second;
  // A call that waits for an event runs several times without effect.
  if (!IsWaitingResult(outcome.result) && ++tally.executed > tally.sent) {
    Report("exactly once",
           absl::StrCat("a command took effect more often than it was sent: ", Describe(command),
                        " has ", tally.executed, " executions and ", tally.sent, " calls"));
  }
  tally.unanswered[index_] = {std::string(command), std::move(outcome)};
}

void AnswerModel::OnNewState(Cause cause) {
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
void AnswerModel::CheckCommandAnswer(const OpenCall& call, const std::string& answer) {
  auto& executions = commands_[call.operation.bytes].unanswered;
  const auto first = executions.upper_bound(call.after_index);
  const auto match = std::find_if(first, executions.end(), [&](const auto& execution) {
    const auto& [request, outcome] = execution.second;
    return call.requests.contains(request) &&
           (outcome.result == answer || outcome.answer == answer);
  });
  if (match != executions.end()) {
    executions.erase(match);
  } else if (!call.may_be_refused) {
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
  if (allows_stale_reads_ || call.answers.contains(answer)) return;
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
  if (!status.ok()) Report(oracle, absl::StrCat(status.message(), "; at ", cause()));
}

}  // namespace lockstep::sim
