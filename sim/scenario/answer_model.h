// AnswerModel: the default model of one group. It replays the log and checks what clients are told.
//
// An operation takes effect at the instant at which the first replica applies it. The log gives the
// order, so no search is needed: an answer must come from an instant between call and return.
#ifndef LOCKSTEP_SIM_SCENARIO_ANSWER_MODEL_H_
#define LOCKSTEP_SIM_SCENARIO_ANSWER_MODEL_H_

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/scenario/call_text.h"
#include "sim/scenario/handler_events.h"
#include "sim/scenario/notify_check.h"
#include "sim/scenario/replayed_machine.h"
#include "sim/scenario/script.h"
#include "sim/scenario/settings_check.h"

namespace lockstep::sim {

// What a handler can know of its log entry.
struct EntryFacts final {
  uint64_t index = 1;
  WallTime time{};
  uint32_t version = machine::kFirstMachineVersion;
  uint32_t protocol = 0;
};

// Follows the model of a typed service.
class ModelListener {
 public:
  virtual ~ModelListener() = default;
  virtual void BeforeRequest(uint32_t slot, const std::string& request, bool is_query,
                             const EntryFacts& next) = 0;
  virtual void AfterCommand(uint32_t slot, std::string_view command,
                            const ReplayedMachine::Outcome& outcome) = 0;
  virtual void AfterQuery(uint32_t slot, std::string_view request, Met met) = 0;
  virtual void AfterMigration(uint32_t version) = 0;
};

// Reports to the script. Nothing here suspends.
class AnswerModel final {
 public:
  struct Options final {
    bool is_typed = false;
    uint32_t slot = 0;
    uint64_t commands_per_invariant_check = 1;
    std::function<void()> on_new_state{};
    CallText text{};
  };

  // `script` is borrowed.
  explicit AnswerModel(Script& script) : script_(script) {}
  AnswerModel(Script& script, Options options) : script_(script), options_(std::move(options)) {}

  // Call it for the service, and then for its old version if there is one.
  void AddMachine(std::unique_ptr<machine::StateMachine> machine, size_t stack_bytes);

  // Call it after the first AddMachine.
  void AddSettingsCheck(std::unique_ptr<SettingsCheck> check);

  // A client sends the operation. `id` is new. `caller` names client and time for reports.
  void OnCall(uint64_t id, const Operation& operation, std::string caller,
              bool authenticates = false);
  // With `authenticates`: the service may see the call as these bytes, which name a principal.
  void AllowRequest(uint64_t id, const std::string& request);
  void OnReturn(uint64_t id, const absl::StatusOr<std::string>& answer);
  // A leader's duty proposes the command, which clients may send, too.
  void OnOwnProposal(const std::string& command);
  // A typed service retries such a timer for ever, and only logs the error.
  void OnTimerFailed(std::string_view error);
  void OnHandlerFailed(std::string_view error);
  // Each replica calls these two, also when it replays its log.
  void OnApplied(std::string_view command, std::string_view result,
                 const machine::ApplyContext& entry);
  void OnMigrated(uint32_t version, const machine::ApplyContext& entry);

  // A replica has begun to lead.
  void OnLeader(uint64_t term);

  // For runs whose clocks drift more than read leases allow. A typed service must still answer from
  // some earlier state.
  void AllowStaleReads();
  // Only a deposed leader can miss a command.
  bool MayReadStale() const { return allows_stale_reads_ && last_term_ > first_term_; }
  // The answers in all states since AllowStaleReads.
  std::set<std::string> PastAnswers(const std::string& query);
  // Whether OnReturn would accept the answer without an exemption.
  bool Fits(uint64_t id, const std::string& answer);
  void set_listener(ModelListener& listener) { listener_ = &listener; }
  // Also hears the verdict if the old and the new program apply an entry differently.
  void set_on_changed_program(std::function<void(const checkers::Violation&)> hear) {
    on_changed_program_ = std::move(hear);
  }
  // Ignores all later entries: a recovery drill starts another log.
  void Close() { is_closed_ = true; }
  std::string Describe(std::string_view command) const;
  const CallText& text() const { return options_.text; }
  bool is_running() const { return !is_closed_ && !script_.violation(); }
  bool was_upgraded() const { return was_upgraded_; }
  // Of the newest version.
  ReplayedMachine& machine() { return machines_.front(); }
  // Of the last command.
  WallTime time() const { return time_; }
  bool has_commands() const { return index_ > 0; }
  // Counts the commands that may go on without clients: of timers, a duty, or another host.
  uint64_t background_commands() const { return background_commands_; }
  // Of a command that would follow at once.
  const EntryFacts& next_entry() const { return next_entry_; }

 private:
  // Describing a command is slow, and only a failure needs it.
  using Cause = absl::FunctionRef<std::string()>;
  struct Execution final {
    std::string request;
    ReplayedMachine::Outcome outcome;
  };
  // Of all commands with the same bytes, whatever their principals.
  struct Tally final {
    uint64_t sent = 0;
    uint64_t executed = 0;
    std::map<uint64_t, Execution> unanswered;  // by index
  };
  struct OpenCall final {
    Operation operation;
    std::string caller;
    uint64_t after_index = 0;          // the last command that was applied before the call
    bool may_be_refused = false;       // its version was not agreed then
    std::set<std::string> requests{};  // as the machine may get it
    std::set<std::string> answers{};   // of a query, in the states since the call
    std::string exception{};           // of a query, in one of those states
  };

  bool IsTooNew(std::string_view command) const;
  void Count(std::string_view command, ReplayedMachine::Outcome outcome);
  // Of the newest version. Nothing after a failure.
  std::optional<ReplayedMachine::Outcome> Replay(std::string_view command, std::string_view result,
                                                 const machine::ApplyContext& entry, Cause cause);
  // Returns whether the two programs agree.
  bool ComparePrograms(std::string_view command, const ReplayedMachine::Outcome& newer,
                       const ReplayedMachine::Outcome& older, Cause cause);
  std::string DescribeRow(const machine::AppliedCommand::Change& row);
  void CheckHandlers(Cause cause);
  std::optional<uint64_t> FindExecution(const OpenCall& call, const std::string& answer);
  bool IsStale(const OpenCall& query, const std::string& answer);
  void OnNewState(Cause cause);
  void Evaluate(OpenCall& query);
  void EvaluateRequest(OpenCall& query, const std::string& request);
  void CheckCommandAnswer(const OpenCall& call, const std::string& answer);
  void CheckQueryAnswer(const OpenCall& call, const std::string& answer);
  void Report(const char* oracle, std::string verdict);
  // Reports an error, with the command or query that led to it.
  void Expect(const absl::Status& status, const char* oracle, Cause cause);

  Script& script_;
  const Options options_;
  std::unique_ptr<SettingsCheck> settings_;  // may be null
  NotifyCheck notifications_;
  std::deque<ReplayedMachine> machines_;  // the newest first
  std::map<std::string, Tally, std::less<>> commands_;
  std::map<uint64_t, OpenCall> calls_;
  std::vector<std::unique_ptr<machine::StoreView>> past_states_;  // if reads may be stale
  ModelListener* listener_ = nullptr;
  std::function<void(const checkers::Violation&)> on_changed_program_;  // may be null
  EntryFacts next_entry_;
  uint64_t first_term_ = UINT64_MAX;  // that had a leader
  uint64_t last_term_ = 0;
  uint64_t index_ = 0;
  uint64_t states_ = 0;
  uint64_t background_commands_ = 0;
  WallTime time_;
  uint32_t version_ = machine::kFirstMachineVersion;
  bool allows_stale_reads_ = false;
  bool was_upgraded_ = false;
  bool is_closed_ = false;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_ANSWER_MODEL_H_
