#include "sim/scenario/answer_model.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace lockstep::sim {

std::string ShowBytes(std::string_view bytes) {
  constexpr size_t kShownBytes = 100;
  return absl::StrCat("'", absl::CHexEscape(std::string(bytes.substr(0, kShownBytes))),
                      bytes.size() > kShownBytes ? "'..." : "'");
}

void AnswerModel::AddMachine(std::unique_ptr<machine::StateMachine> machine, size_t stack_bytes) {
  Expect(machines_.emplace_back(std::move(machine), stack_bytes).Load(), "replay", "Load");
}

std::string AnswerModel::Describe(std::string_view command) const {
  const std::string words = machines_.front().machine().DescribeCommand(command);
  return absl::StrCat(words, words.empty() ? "" : " ", ShowBytes(command));
}

bool AnswerModel::IsTooNew(std::string_view command) const {
  return machines_.front().machine().MachineVersionNeeded(command) > version_;
}

void AnswerModel::OnCall(uint64_t id, const Operation& operation, std::string caller) {
  OpenCall& call = calls_[id] = {operation, std::move(caller), index_};
  if (operation.is_query) return Evaluate(call);
  call.may_be_refused = IsTooNew(operation.bytes);
  ++commands_[operation.bytes].sent;
}

void AnswerModel::OnReturn(uint64_t id, const absl::StatusOr<std::string>& answer) {
  const OpenCall call = std::move(calls_.extract(id).mapped());
  if (!is_running()) return;
  if (answer.ok()) {
    call.operation.is_query ? CheckQueryAnswer(call, *answer) : CheckCommandAnswer(call, *answer);
  } else if (absl::IsInternal(answer.status()) && !call.exception.empty()) {
    Report("exception", absl::StrCat("Query threw an exception: ", call.exception, "; at ",
                                     ShowBytes(call.operation.bytes)));
  }
}

void AnswerModel::OnApplied(std::string_view command, std::string_view result,
                            const machine::ApplyContext& entry) {
  // Only an old program that does not declare its commands gets one that is too new.
  if (!is_running() || entry.index() <= index_ || IsTooNew(command)) return;
  index_ = entry.index();
  const std::string cause = absl::StrCat("index ", index_, " (", Describe(command), ")");
  for (ReplayedMachine& replayed : machines_) {
    const bool is_newest = &replayed == &machines_.front();
    auto outcome = replayed.Apply(command, entry);
    if (!outcome.ok()) return Expect(outcome.status(), "replay", cause);
    if (outcome->result != result) {
      const char* const by = machines_.size() == 1 ? ""
                             : is_newest           ? " by the new version"
                                                   : " by the old version";
      return Report("replay",
                    absl::StrCat("a replica and a sequential replay of the log disagree: ", cause,
                                 " returned ", ShowBytes(result), ", and ",
                                 ShowBytes(outcome->result), " in the replay", by));
    }
    if (is_newest) Count(command, *std::move(outcome));
  }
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
  const std::string cause = absl::StrCat("the migration to version ", version);
  for (ReplayedMachine& replayed : machines_) {
    Expect(replayed.Migrate(version, entry), "replay", cause);
  }
  OnNewState(cause);
}

void AnswerModel::Count(std::string_view command, ReplayedMachine::Outcome outcome) {
  const auto known = commands_.find(command);
  if (known == commands_.end()) return;  // it came through an API of the service's own
  Tally& tally = known->second;
  // A call that waits for an event runs several times without effect.
  if (!IsWaitingResult(outcome.result) && ++tally.executed > tally.sent) {
    Report("exactly once",
           absl::StrCat("a command took effect more often than it was sent: ", Describe(command),
                        " has ", tally.executed, " executions and ", tally.sent, " calls"));
  }
  tally.unanswered[index_] = std::move(outcome);
}

void AnswerModel::OnNewState(const std::string& cause) {
  Expect(machines_.front().CheckInvariants(), "state invariants", cause);
  for (auto& [id, call] : calls_) {
    if (call.operation.is_query) Evaluate(call);
  }
}

void AnswerModel::Evaluate(OpenCall& query) {
  const std::string& request = query.operation.bytes;
  // During an upgrade either version may answer.
  for (ReplayedMachine& replayed : machines_) {
    const absl::StatusOr<std::string> answer = replayed.Query(request);
    if (absl::IsUnknown(answer.status())) query.exception = std::string(answer.status().message());
    if (!answer.ok()) continue;
    query.answers.insert(*answer);
    // Before the first command, a new cluster may not have run its migrations.
    if (&replayed != &machines_.front() || index_ == 0 || IsWaitingResult(*answer)) continue;
    for (const auto& check : script_.parts().on_query) {
      Expect(check(request, *answer), "model", "the query " + ShowBytes(request));
    }
  }
}

// Calls are matched in the order in which they return, so giving each the earliest execution that
// fits finds a matching whenever there is one.
void AnswerModel::CheckCommandAnswer(const OpenCall& call, const std::string& answer) {
  auto& executions = commands_[call.operation.bytes].unanswered;
  const auto first = executions.upper_bound(call.after_index);
  const auto match = std::find_if(first, executions.end(), [&](const auto& execution) {
    return execution.second.result == answer || execution.second.answer == answer;
  });
  if (match != executions.end()) {
    executions.erase(match);
  } else if (!call.may_be_refused) {
    Report("linearizability", absl::StrCat(Describe(call.operation.bytes), " of ", call.caller,
                                           " was answered with ", ShowBytes(answer), ", but ",
                                           first == executions.end()
                                               ? "it was not executed during the call"
                                               : "it returned " + ShowBytes(first->second.result)));
  }
}

void AnswerModel::CheckQueryAnswer(const OpenCall& call, const std::string& answer) {
  if (allows_stale_reads_ || call.answers.contains(answer)) return;
  Report(
      "linearizability",
      absl::StrCat(
          "the query ", ShowBytes(call.operation.bytes), " of ", call.caller, " was answered with ",
          ShowBytes(answer), ", which no state from index ", call.after_index, " to ", index_,
          " gives",
          call.answers.empty() ? "" : "; one of them gives " + ShowBytes(*call.answers.begin())));
}

void AnswerModel::Report(const char* oracle, std::string verdict) {
  script_.Report({oracle, std::move(verdict), absl::StrCat("index ", index_)});
}

void AnswerModel::Expect(const absl::Status& status, const char* oracle, const std::string& cause) {
  if (!status.ok()) Report(oracle, absl::StrCat(status.message(), "; at ", cause));
}

}  // namespace lockstep::sim
