// CommandRunner: applies the commands of one replica, those of clients and those of the framework.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_COMMAND_RUNNER_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_COMMAND_RUNNER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/fiber/sync.h"
#include "framework/service/handler_run.h"
#include "framework/service/outbox.h"
#include "framework/service/timers.h"
#include "framework/service/upgrade/upgrade_pause.h"

namespace lockstep::service {

// The results of a kBackfillCommand.
inline constexpr char kBackfillsDone[] = "done";
inline constexpr char kBackfillsGoOn[] = "more";

// The latest news of one kind, until the leader takes it.
class Notice final {
 public:
  void Set(std::string text = "") {
    text_ = std::move(text);
    arrived_.WakeAll();
  }
  std::string Await(Fiber& fiber) {
    while (!text_) arrived_.Wait(fiber);
    return std::exchange(text_, std::nullopt).value_or("");
  }

 private:
  std::optional<std::string> text_;
  fiber::WaitQueue arrived_;
};

// All fields are empty until a handler has failed.
struct ReportedFailure final {
  std::string handler;
  std::string place;  // " at index 7 of slot 3"
  std::string error;

  std::string ToString() const { return Describe(place); }
  // The same in all slots that fail for one cause.
  std::string WithoutPlace() const { return Describe(""); }

 private:
  std::string Describe(const std::string& where) const {
    return handler.empty() ? "" : handler + " failed" + where + ": " + error;
  }
};

// Borrows its arguments. Methods with a Fiber throw StoreFailed, and may suspend.
class CommandRunner final {
 public:
  CommandRunner(RunContext& context, HandlerOutput& output) : context_(context), output_(output) {}

  static bool IsOwnCommand(std::string_view method);
  // What a client's command would return. Writes nothing.
  absl::StatusOr<std::string> TryCommand(HandlerRun& run, const CallParts& call,
                                         std::optional<HandlerFailure>& failure) const;

  std::string Apply(Fiber& fiber, const CallParts& call, machine::ApplyContext& entry);
  // Returns false, and writes nothing of that step, if it fails or has to wait for a backfill. In a
  // pause, it first runs a short backfill of the step before to its end.
  bool Migrate(Fiber& fiber, uint32_t version, machine::ApplyContext& entry);
  // The state was replaced.
  void Forget();

  const ReportedFailure& last_failure() const { return last_failure_; }
  // Entries of this term are applied for the first time, so their handlers log and count. 0: none.
  void set_leading_term(uint64_t term) { leading_term_ = term; }
  Notice& backfills_due() { return backfills_due_; }
  Notice& version_raised() { return version_raised_; }
  Notice& handler_failure() { return handler_failure_; }
  Notice& timer_failure() { return timer_failure_; }
  // The latest, for simulations.
  const absl::Status& timer_status() const { return timer_status_; }

 private:
  HandlerRun RunAt(Fiber& fiber, machine::ApplyContext& entry, RunKind kind);
  void Finish(Fiber& fiber, HandlerRun& run, machine::ApplyContext& entry, bool has_succeeded);
  void Report(const std::string& what, const machine::ApplyContext& entry,
              const HandlerFailure& failure);
  std::optional<HandlerFailure> RunProcedure(Fiber& fiber, machine::ApplyContext& entry,
                                             const Handlers::Handler* handler,
                                             std::string_view bytes);

  bool IsPaused(Fiber& fiber, machine::ApplyContext& entry);
  void Prepare(Fiber& fiber, machine::ApplyContext& entry);
  void StoreSlotCount(Fiber& fiber, machine::ApplyContext& entry) const;
  void RunFirstStart(Fiber& fiber, machine::ApplyContext& entry);
  std::string ApplyCall(Fiber& fiber, const CallParts& call, machine::ApplyContext& entry);
  std::string ApplyLeaderTypes(Fiber& fiber, std::string_view message,
                               machine::ApplyContext& entry);
  std::string ApplyOwn(Fiber& fiber, const CallParts& call, machine::ApplyContext& entry,
                       Rows& rows);
  // As FireTimer.
  bool Fire(Fiber& fiber, const TimerId& id, const TimerState& state, machine::ApplyContext& entry);
  // As service::Settle. Writes `rows` first, so that the handler sees them.
  std::optional<HandlerFailure> Settle(Fiber& fiber, machine::ApplyContext& entry, Rows& rows,
                                       const StoredMessage& message,
                                       const absl::StatusOr<std::string>& answer);
  std::string ApplyOutcomes(Fiber& fiber, machine::ApplyContext& entry, Rows& rows,
                            const std::vector<Outcome>& outcomes);
  std::string ApplyBackfills(Fiber& fiber, machine::ApplyContext& entry, Rows& rows);
  void FinishShortBackfills(Fiber& fiber, uint32_t version, machine::ApplyContext& entry);

  RunContext& context_;
  const Handlers handlers_ = context_.handlers;
  HandlerOutput& output_;
  RowCache cache_;
  bool is_prepared_ = false;           // the rows exist that Prepare writes
  std::optional<UpgradePause> pause_;  // the row, once IsPaused has read it
  uint64_t leading_term_ = 0;
  Notice backfills_due_;
  Notice version_raised_;
  Notice handler_failure_;
  Notice timer_failure_;
  absl::Status timer_status_;
  ReportedFailure last_failure_;
};

// The result as the log stores it.
std::string ResultOf(const HandlerRun& run, const absl::StatusOr<std::string>& response);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_COMMAND_RUNNER_H_
