#include "framework/service/typed_machine.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/calls/call_format.h"
#include "framework/fiber/sync.h"
#include "framework/machine/migration.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/handler_run.h"
#include "framework/service/outbox.h"
#include "framework/service/service_format.h"
#include "framework/service/timers.h"

namespace lockstep::service {
namespace {

// Replicas must agree on it.
constexpr Duration kFailedTimerDelay = Seconds(10);
// Higher than that of any command, so a key made of it is unused.
constexpr uint64_t kDryRunIndex = uint64_t{1} << 62;
// Any client may be able to make a handler fail.
constexpr Duration kFailureLogPause = Milliseconds(100);

class TypedMachine final : public machine::StateMachine {
 public:
  explicit TypedMachine(Handlers handlers) : handlers_(handlers) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    return CatchStoreFailure([&]() -> absl::StatusOr<std::string> {
      types_.WriteAdopted(fiber, context.store(), context.machine_version());
      const CallParts call = SplitRequest(command);
      if (call.method == kTickCommand) {
        return ApplyTick(fiber, context.store(), call.message,
                         [&](const TimerId& id) { Fire(fiber, id, context); });
      }
      if (call.method == kDeliveredCommand) {
        Rows rows(fiber, context.store());
        ApplyDelivered(rows, call.message, context.index());
        rows.WriteTo(context.store());
        return std::string();
      }
      HandlerRun run = RunAt(fiber, context, RunKind::kCommand);
      absl::StatusOr<std::string> response;
      if (const auto failure = run.Try([&] { response = CallCommand(run, call); })) {
        ReportFailure("the command " + Quoted(call.method), context, *failure);
        response = absl::InternalError(failure->detail.empty()
                                           ? failure->message
                                           : failure->message +
                                                 "; see handler.failed in the leader's log");
      }
      if (response.ok() && !run.wait()) run.WriteTo(context.store());
      return ResultOf(run, response);
    });
  }

  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    return CatchStoreFailure([&]() -> absl::StatusOr<std::string> {
      CallParts call = SplitRequest(request);
      if (call.method == kEventsQuery) return ReadEvents(Rows(fiber, view), call.message);
      if (call.method == kMismatchQuery) return types_.mismatch;
      HandlerRun::Position position{.version = 0, .index = kDryRunIndex};
      ASSIGN_OR_RETURN(position.version, machine::ReadMachineVersion(fiber, view));
      const bool wants_growth = call.method == kGrowthQuery;
      const bool is_dry_run = wants_growth || call.method == kDryRunQuery;
      if (is_dry_run) {
        Unpack(call.message.substr(0, sizeof(int64_t)), position.time.ns);
        call = SplitRequest(call.message.substr(sizeof(int64_t)));
      }
      HandlerRun run(fiber, view, handlers_, RunKind::kQuery, position, types_);
      if (!is_dry_run) return ResultOf(run, CallQuery(run, call));
      // The caller only wants to know whether the command would wait, or add data.
      absl::StatusOr<std::string> response;
      if (const auto failure = run.Try([&] { response = CallCommand(run, call); }))
        response = absl::InternalError(failure->message);
      if (!wants_growth) return ResultOf(run, response);
      const bool writes = response.ok() && !run.wait();
      return std::string(1, static_cast<char>(writes ? run.Growth() : access::Growth::kNone));
    });
  }

  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override {
    cache_ = RowCache();
    types_ = SchemaCache();
    ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, view));
    HandlerRun run(fiber, view, handlers_, RunKind::kQuery, {version}, types_);
    return CatchStoreFailure([&] {
      if (const auto mismatch = run.schema().CheckProgram()) {
        return absl::FailedPreconditionError(
            absl::StrCat("this program does not match the stored schema: ", *mismatch,
                         ". The data is unchanged: start the previous program. To change a type, "
                         "raise the version and convert the rows in Migrate; to abandon rows, call "
                         "Service::IgnoreStoredType"));
      }
      run.schema().AdoptDeclared();
      return absl::OkStatus();
    });
  }

  void RunLeaderDuty(Fiber& fiber, machine::LeaderContext& leader) override {
    const bool has_outbox = !handlers_.all(Handlers::Kind::kOutbox).empty();
    if (!has_outbox && handlers_.all(Handlers::Kind::kTimer).empty())
      return LogFailures(fiber, leader);
    fiber::Scope duties(fiber.scheduler());
    duties.Spawn("service.failures", [&](Fiber& own) { LogFailures(own, leader); });
    duties.Spawn("service.timers", [&](Fiber& own) { RunTicker(own, leader); });
    if (has_outbox) {
      duties.Spawn("service.outbox", [&](Fiber& own) { RunCourier(own, leader, handlers_); });
    }
    while (timer_failed_.Wait(fiber)) {
      leader.environment().trace.Emit(runtime::TraceLevel::kError, "timer.failed",
                                      {{"error", timer_failure_.message()}});
    }
  }

  std::string DescribeCommand(std::string_view command) const override {
    const CallParts call = SplitRequest(command);
    if (call.method == kTickCommand) return "a tick of the timers";
    if (call.method == kDeliveredCommand) return "outcomes of the outbox";
    return absl::StrCat(Quoted(call.method), " of ", call.message.size(), " bytes");
  }

  absl::Status CheckInvariants(Fiber& fiber, const machine::StoreView& view) override {
    RETURN_IF_ERROR(timer_failure_);
    ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, view));
    HandlerRun run(fiber, view, handlers_, RunKind::kQuery, {version}, types_);
    return CatchStoreFailure(
        [&] { return run.Guard([&] { return handlers_.service().CheckInvariants(run); }); });
  }

  uint32_t HighestMachineVersion() const override { return handlers_.version(); }

  uint32_t MachineVersionNeeded(std::string_view command) const override {
    const std::string_view method = SplitRequest(command).method;
    const bool is_own = method == kTickCommand || method == kDeliveredCommand;
    return is_own ? machine::kFirstMachineVersion : handlers_.FirstVersion(method);
  }

  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                       machine::ApplyContext& context) override {
    return CatchStoreFailure([&] {
      types_.WriteAdopted(fiber, context.store(), version - 1);
      HandlerRun run = RunAt(fiber, context, RunKind::kMigration);
      if (const auto failure = run.Try([&] { run.MigrateTo(version); })) {
        ReportFailure(absl::StrCat("the migration to version ", version), context, *failure);
        return machine::RefuseMigration();
      }
      run.WriteTo(context.store());
      types_ = SchemaCache();
      return absl::OkStatus();
    });
  }

  absl::Status TryMigration(Fiber& fiber, const machine::StoreView& view, WallTime now,
                            MonoTime deadline) override {
    // A handler that does not suspend can use up the caller's time. The next attempt goes ahead.
    if (std::exchange(is_trial_slow_, true)) return absl::OkStatus();
    absl::Status outcome;
    fiber::Event done;
    fiber::Scope trial(fiber.scheduler());
    trial.Spawn("service.trial", [&](Fiber& own) {
      const auto thrown = replica::ExceptionOf(
          [&] { outcome = CatchStoreFailure([&] { return RunTrial(own, view, now); }); });
      if (thrown)
        outcome = absl::ResourceExhaustedError("the trial of the migration threw " + *thrown);
      // The loop's clock has stood still meanwhile.
      own.SleepFor(Duration(1));
      done.Set();
    });
    done.Wait(fiber, deadline);
    is_trial_slow_ = outcome.ok() && fiber.now() >= deadline;
    return outcome;
  }

 private:
  HandlerRun RunAt(Fiber& fiber, machine::ApplyContext& context, RunKind kind) {
    const HandlerRun::Position position{context.machine_version(), context.index(), context.time(),
                                        context.protocol_version() >= kCheckedValuesVersion};
    return {fiber, context.store(), handlers_, kind, position, types_, &cache_};
  }

  absl::Status RunTrial(Fiber& fiber, const machine::StoreView& view, WallTime now) {
    ASSIGN_OR_RETURN(const uint32_t from, machine::ReadMachineVersion(fiber, view));
    SchemaCache types;
    HandlerRun run(fiber, view, handlers_, RunKind::kMigration, {from, kDryRunIndex, now}, types);
    const auto failure = run.Try([&] {
      while (run.version() < handlers_.version()) run.MigrateTo(run.version() + 1);
    });
    if (!failure) return absl::OkStatus();
    const std::string message =
        absl::StrCat("the migration to version ", run.version(), " failed: ", failure->ToString(),
                     ". The cluster stays at version ", from,
                     "; correct the program or the rows, and try again");
    Log(message);
    return absl::FailedPreconditionError(message);
  }

  absl::StatusOr<std::string> CallCommand(HandlerRun& run, const CallParts& call) const {
    ASSIGN_OR_RETURN(const auto* handler,
                     handlers_.FindMethod(call.method, /*is_query=*/false, run.version()));
    return run.RunCommand(*handler, call);
  }

  absl::StatusOr<std::string> CallQuery(HandlerRun& run, const CallParts& call) const {
    ASSIGN_OR_RETURN(const auto* handler,
                     handlers_.FindMethod(call.method, /*is_query=*/true, run.version()));
    return run.Guard([&] { return handler->run(handlers_.service(), run, call.message); });
  }

  void ReportFailure(const std::string& what, const machine::ApplyContext& context,
                     const HandlerFailure& failure) {
    Log(absl::StrCat(what, " failed at index ", context.index(), ": ", failure.ToString()));
  }

  void Log(std::string failure) {
    unlogged_failure_ = std::move(failure);
    handler_failed_.WakeAll();
  }

  void LogFailures(Fiber& fiber, machine::LeaderContext& leader) {
    for (;; fiber.SleepFor(kFailureLogPause)) {
      while (unlogged_failure_.empty()) handler_failed_.Wait(fiber);
      const std::string failure = std::exchange(unlogged_failure_, {});
      leader.environment().trace.Emit(runtime::TraceLevel::kError, "handler.failed",
                                      {{"error", failure}});
    }
  }

  static std::string ResultOf(const HandlerRun& run, const absl::StatusOr<std::string>& response) {
    const bool waits = run.wait() && run.wait()->timeout > Duration(0);
    return waits ? EncodeWait(*run.wait()) + EncodeResult(response) : EncodeResult(response);
  }

  static std::string ReadEvents(const Rows& rows, std::string_view buckets) {
    std::string indexes;
    for (size_t at = 0; at < buckets.size(); at += sizeof(uint64_t)) {
      const std::string bucket(buckets.substr(at, sizeof(uint64_t)));
      indexes += Pack(rows.GetNumber(kEventBuckets + bucket));
    }
    return indexes;
  }

  void Fire(Fiber& fiber, const TimerId& id, machine::ApplyContext& context) {
    Rows rows(fiber, context.store());
    if (id.name == kRedeliveryTimer) {
      RequeueMessage(rows, id.key);
    } else if (const auto failure = CallTimer(fiber, id, context)) {
      StoreTimer(rows, id, kFailedTimerDelay, context.index());
      timer_failure_ = absl::InternalError(
          absl::StrCat("the timer ", Quoted(id.name), " failed for the key ", Quoted(id.key),
                       " at index ", context.index(), ": ", failure->ToString()));
      timer_failed_.WakeAll();
    }
    rows.WriteTo(context.store());
  }

  std::optional<HandlerFailure> CallTimer(Fiber& fiber, const TimerId& id,
                                          machine::ApplyContext& context) {
    HandlerRun run = RunAt(fiber, context, RunKind::kCommand);
    std::optional<HandlerFailure> failure = run.Try([&] { run.RunTimer(id.name, id.key); });
    if (!failure) run.WriteTo(context.store());
    return failure;
  }

  const Handlers handlers_;
  RowCache cache_;
  SchemaCache types_;
  bool is_trial_slow_ = false;
  std::string unlogged_failure_;  // the latest of a command or migration
  fiber::WaitQueue handler_failed_;
  absl::Status timer_failure_;  // the latest; for the log and for simulations
  fiber::WaitQueue timer_failed_;
};

}  // namespace

std::unique_ptr<machine::StateMachine> MakeTypedMachine(Handlers handlers) {
  return std::make_unique<TypedMachine>(handlers);
}

}  // namespace lockstep::service
