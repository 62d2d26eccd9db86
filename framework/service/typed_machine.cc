#include "framework/service/typed_machine.h"

#include <exception>
#include <new>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/calls/call_format.h"
#include "framework/fiber/sync.h"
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

class TypedMachine final : public machine::StateMachine {
 public:
  explicit TypedMachine(Handlers handlers) : handlers_(handlers) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    return CatchStoreFailure([&]() -> absl::StatusOr<std::string> {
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
      HandlerRun run(fiber, context, handlers_, cache_);
      const absl::StatusOr<std::string> response = Call(run, call, /*is_query=*/false);
      if (response.ok() && !run.wait()) run.WriteTo(context.store());
      return ResultOf(run, response);
    });
  }

  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    return CatchStoreFailure([&]() -> absl::StatusOr<std::string> {
      CallParts call = SplitRequest(request);
      if (call.method == kEventsQuery) return ReadEvents(Rows(fiber, view), call.message);
      HandlerRun::Position position{.version = 0, .index = kDryRunIndex};
      ASSIGN_OR_RETURN(position.version, machine::ReadMachineVersion(fiber, view));
      const bool is_dry_run = call.method == kDryRunQuery;
      if (is_dry_run) {
        Unpack(call.message.substr(0, sizeof(int64_t)), position.time.ns);
        call = SplitRequest(call.message.substr(sizeof(int64_t)));
      }
      HandlerRun run(fiber, view, handlers_, position);
      return ResultOf(run, Call(run, call, !is_dry_run));
    });
  }

  absl::Status Load(Fiber&, const machine::StoreView&) override {
    cache_ = RowCache();
    return absl::OkStatus();
  }

  void RunLeaderDuty(Fiber& fiber, machine::LeaderContext& leader) override {
    const bool has_outbox = !handlers_.all(Handlers::Kind::kOutbox).empty();
    if (!has_outbox && handlers_.all(Handlers::Kind::kTimer).empty()) return;
    fiber::Scope duties(fiber.scheduler());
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
    HandlerRun run(fiber, view, handlers_, {version});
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
    HandlerRun run(fiber, context.store(), handlers_, {version, context.index(), context.time()},
                   &cache_);
    const auto migrate = [&] {
      handlers_.service().Migrate(run, version);
      run.WriteTo(context.store());
      return absl::OkStatus();
    };
    return CatchStoreFailure([&] { return run.Guard(migrate); });
  }

 private:
  absl::StatusOr<std::string> Call(HandlerRun& run, const CallParts& call, bool is_query) const {
    ASSIGN_OR_RETURN(const auto* handler,
                     handlers_.FindMethod(call.method, is_query, run.version()));
    return run.Guard([&] { return handler->run(handlers_.service(), run, call.message); });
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
    } else if (const absl::Status status = CallTimer(fiber, id, context); !status.ok()) {
      StoreTimer(rows, id, kFailedTimerDelay, context.index());
      timer_failure_ = absl::InternalError(
          absl::StrCat("the timer ", Quoted(id.name), " failed for the key ", Quoted(id.key),
                       " at index ", context.index(), ": ", status.message()));
      timer_failed_.WakeAll();
    }
    rows.WriteTo(context.store());
  }

  // An exception must not stop the replica: if the tick were skipped, the next one would throw.
  absl::Status CallTimer(Fiber& fiber, const TimerId& id, machine::ApplyContext& context) {
    HandlerRun run(fiber, context, handlers_, cache_);
    const auto* handler = handlers_.Find(Handlers::Kind::kTimer, id.name, run.version());
    if (handler == nullptr) return absl::UnimplementedError("this program has no handler for it");
    try {
      RETURN_IF_ERROR(
          run.Guard([&] { return handler->run(handlers_.service(), run, id.key); }).status());
    } catch (const std::bad_alloc&) {
      throw;  // lint: allow(throw) other replicas may have had the memory
    } catch (const std::exception& error) {
      return absl::InternalError(error.what());
    }
    if (run.wait()) return absl::InternalError("a timer's handler cannot call WaitFor");
    run.WriteTo(context.store());
    return absl::OkStatus();
  }

  const Handlers handlers_;
  RowCache cache_;
  absl::Status timer_failure_;  // the latest; for the log and for simulations
  fiber::WaitQueue timer_failed_;
};

}  // namespace

std::unique_ptr<machine::StateMachine> MakeTypedMachine(Handlers handlers) {
  return std::make_unique<TypedMachine>(handlers);
}

}  // namespace lockstep::service
