#include "lockstep/in_memory_service.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/base/status_macros.h"
#include "framework/calls/routes.h"
#include "framework/service/channels.h"
#include "framework/service/command_runner.h"
#include "framework/service/service_format.h"
#include "framework/service/typed_machine.h"
#include "framework/service/upgrade/migration_trial.h"
#include "sim/scenario/replayed_machine.h"

namespace lockstep {
namespace {

constexpr size_t kTestStackBytes = size_t{1} << 20;
// Handlers that keep sending to each other would never let a method return.
constexpr int kSettlingRoundsMax = 100'000;

// The store comes from ReplayedMachine.
class TestEntry final : public machine::ApplyContext {
 public:
  machine::StoreTransaction& store() override { std::abort(); }
  uint64_t index() const override { return last_index; }
  uint64_t term() const override { return 1; }
  WallTime time() const override { return now; }
  void Publish(std::string /*event*/) override {}
  uint32_t machine_version() const override { return version; }

  uint64_t last_index = 0;
  WallTime now;
  uint32_t version = machine::kFirstMachineVersion;
};

}  // namespace

class InMemoryService::Groups final {
 public:
  Groups(std::shared_ptr<const Service> service, WallTime start) : service_(std::move(service)) {
    CHECK(!handlers().is_plain()) << "InMemoryService needs a service with handlers";
    entry_.now = start;
    for (uint32_t slot = 0; slot <= slots(); ++slot)
      machines_.emplace_back(MakeMachine(slot), kTestStackBytes);
    failures_.resize(machines_.size());
    for (sim::ReplayedMachine& machine : machines_) started_.Update(machine.Load());
    if (started_.ok()) started_ = Start();
  }

  WallTime time() const { return entry_.now; }

  absl::StatusOr<std::string> Run(bool is_query, std::string request, std::string_view token) {
    RETURN_IF_ERROR(started_);
    const service::CallParts call = service::SplitRequest(request);
    const Caller caller{call.method, is_query, token, ""};
    RETURN_IF_ERROR(service_->Authorize(caller));
    ASSIGN_OR_RETURN(const std::string found,
                     Query(0, service::kAuthenticateQuery, service::EncodeCaller(caller)));
    ASSIGN_OR_RETURN(const uint32_t slot, handlers().SlotOfCall(call.method, call.message));
    if (const auto result = service::Decoded<service::Identification>(found).result) {
      ASSIGN_OR_RETURN(const std::string_view principal, internal::DecodeResult(*result));
      request = service::WithPrincipal(principal, request);
    }
    if (is_query) return machines_[slot].Query(request);
    ASSIGN_OR_RETURN(std::string result, Apply(slot, request));
    RETURN_IF_ERROR(Settle());
    return result;
  }

  absl::Status Advance(Duration duration) {
    RETURN_IF_ERROR(started_);
    while (duration > Duration(0)) {
      Duration step = duration;
      for (uint32_t slot = 0; slot <= slots(); ++slot)
        step = std::min(step,
                        ReadRows(slot, std::bind_front(&Groups::NextTimer, this)).value_or(step));
      entry_.now = entry_.now + step;
      duration -= step;
      for (uint32_t slot = 0; slot <= slots(); ++slot) RETURN_IF_ERROR(Tick(slot, step));
      RETURN_IF_ERROR(Settle());
    }
    return absl::OkStatus();
  }

  absl::StatusOr<size_t> Deliver(
      std::string_view outbox,
      const std::function<absl::StatusOr<std::string>(std::string_view)>& receiver) {
    using Verdict = service::Outcome::Verdict;
    RETURN_IF_ERROR(started_);
    const auto* const handler = handlers().Find(service::Handlers::Kind::kOutbox, outbox);
    if (handler == nullptr) return absl::NotFoundError("the service has no such outbox");
    size_t attempts = 0;
    for (uint32_t slot = 0; slot <= slots(); ++slot) {
      std::string from;
      const auto next = [&](const service::Rows& rows) {
        return rows.Scan({.prefix = service::kQueuedMessages, .from = from, .limit = 1});
      };
      for (auto queued = ReadRows(slot, next); !queued.empty(); queued = ReadRows(slot, next)) {
        from = queued.front().key + '\0';
        const auto message = service::StoredMessage::Decode(queued.front().value);
        if (message.outbox != outbox) continue;
        ++attempts;
        const absl::StatusOr<std::string> answer = receiver(message.bytes);
        service::Outcome outcome{service::Decoded<uint64_t>(queued.front().key.substr(1)),
                                 Verdict::kDelivered, 0,
                                 answer.value_or(std::string(answer.status().message()))};
        if (!answer.ok())
          outcome.verdict = service::VerdictOfFailure(message, handler->attempts_max);
        RETURN_IF_ERROR(
            Apply(slot, service::kOutcomesCommand, service::Encoded(std::vector{outcome}))
                .status());
        RETURN_IF_ERROR(Settle());
      }
    }
    return attempts;
  }

  absl::Status Read(const std::function<void(View&)>& read, const std::optional<std::string>& key) {
    RETURN_IF_ERROR(started_);
    service::RunContext context{handlers(), key ? service::SlotOf(*key, slots()) : 0};
    absl::Status status;
    RETURN_IF_ERROR(machines_[context.slot].Read([&](Fiber& fiber, const machine::StoreView& view) {
      service::HandlerRun run(fiber, view, context, service::RunKind::kQuery, {entry_.version});
      status = run.Guard([&] {
        read(run);
        return absl::OkStatus();
      });
    }));
    return status;
  }

  absl::Status UpgradeTo(std::shared_ptr<const Service> service) {
    const service::Handlers next(*service);
    if (next.slots().count != slots() || next.version() < entry_.version)
      return absl::FailedPreconditionError(
          "an upgrade cannot lower the version or change the number of slots");
    const std::shared_ptr<const Service> old = std::exchange(service_, std::move(service));
    for (uint32_t slot = 0; slot <= slots(); ++slot) machines_[slot].Replace(MakeMachine(slot));
    for (sim::ReplayedMachine& machine : machines_) {
      if (started_ = machine.Load(); !started_.ok()) return started_;
    }
    // As in a cluster, the service goes on after a migration has failed.
    return Start();
  }

 private:
  service::Handlers handlers() const { return service::Handlers(*service_); }
  uint32_t slots() const { return handlers().slots().count; }
  std::unique_ptr<machine::StateMachine> MakeMachine(uint32_t slot) const {
    return service::MakeTypedMachine(handlers(), slot);
  }

  template <typename Function>
  std::invoke_result_t<Function, const service::Rows&> ReadRows(uint32_t slot,
                                                                const Function& read) {
    std::invoke_result_t<Function, const service::Rows&> result;
    CHECK_OK(machines_[slot].Read([&](Fiber& fiber, const machine::StoreView& view) {
      result = read(service::Rows(fiber, view));
    }));
    return result;
  }
  std::optional<Duration> NextTimer(const service::Rows& rows) const {
    return service::TimeToNextTimer(rows, entry_.now);
  }
  absl::StatusOr<std::string> Query(uint32_t slot, std::string_view name,
                                    std::string_view message) {
    return machines_[slot].Query(internal::EncodeRequest(name, message));
  }
  absl::StatusOr<std::string> Apply(uint32_t slot, std::string_view name,
                                    std::string_view message) {
    return Apply(slot, internal::EncodeRequest(name, message));
  }
  absl::StatusOr<std::string> Apply(uint32_t slot, const std::string& command) {
    ++entry_.last_index;
    ASSIGN_OR_RETURN(sim::ReplayedMachine::Outcome outcome, machines_[slot].Apply(command, entry_));
    RETURN_IF_ERROR(TakeFailure(slot));
    return std::move(outcome.result);
  }
  absl::Status TakeFailure(uint32_t slot) {
    ASSIGN_OR_RETURN(const std::string failure, Query(slot, service::kFailureQuery, ""));
    return std::exchange(failures_[slot], failure) == failure || failure.empty()
               ? absl::OkStatus()
               : absl::InternalError(failure);
  }
  absl::Status Tick(uint32_t slot, Duration elapsed) {
    const auto make = [&](const service::Rows& rows) {
      return service::MakeTick(rows, elapsed, entry_.last_index);
    };
    return Apply(slot, ReadRows(slot, make)).status();
  }

  absl::Status Start() {
    while (entry_.version < handlers().version()) {
      if (started_once_) RETURN_IF_ERROR(TryUpgrade());
      ++entry_.version;
      ++entry_.last_index;
      for (uint32_t slot = 0; slot <= slots(); ++slot) {
        const absl::Status migrated = machines_[slot].Migrate(entry_.version, entry_);
        if (!migrated.ok() && slot == 0) --entry_.version;
        RETURN_IF_ERROR(TakeFailure(slot));
        RETURN_IF_ERROR(migrated);
      }
      if (started_once_) RETURN_IF_ERROR(RunAllBackfills());
    }
    started_once_ = true;
    RETURN_IF_ERROR(RunAllBackfills());
    return Settle();
  }

  // As in a cluster, no group migrates unless all can.
  absl::Status TryUpgrade() {
    const std::string trial =
        service::Encoded(service::MigrationTrial{.version = handlers().version(),
                                                 .time_ns = entry_.now.ns,
                                                 .assumes_pause = true,
                                                 .protocol = entry_.protocol_version()});
    for (uint32_t slot = 0; slot <= slots(); ++slot) {
      ASSIGN_OR_RETURN(const std::string result, Query(slot, service::kTrialQuery, trial));
      const absl::StatusOr<uint32_t> reached = Request<uint32_t>::Decode(result);
      if (!reached.ok()) return absl::InternalError(reached.status().message());
      if (*reached == entry_.version)
        return absl::FailedPreconditionError("an earlier migration has stopped; correct it first");
    }
    return absl::OkStatus();
  }

  // One that stops does not hold up those of other groups.
  absl::Status RunAllBackfills() {
    absl::Status first_failure;
    for (uint32_t slot = 0; slot <= slots(); ++slot) first_failure.Update(RunBackfills(slot));
    return first_failure;
  }

  absl::Status RunBackfills(uint32_t slot) {
    for (;;) {
      ASSIGN_OR_RETURN(const std::string result, Apply(slot, service::kBackfillCommand, ""));
      if (result != service::kBackfillsGoOn) return absl::OkStatus();
    }
  }

  // Returns whether it has done anything.
  absl::StatusOr<bool> Step(uint32_t slot) {
    bool has_worked = false;
    const auto counts = ReadRows(slot, [&](const service::Rows& rows) {
      return service::ChannelCounts::Read(rows, slots());
    });
    for (uint32_t to = 0; to <= slots(); ++to) {
      if (counts.to[to].sent == counts.to[to].deleted) continue;
      has_worked = true;
      ASSIGN_OR_RETURN(const std::string batch,
                       Query(slot, service::kLettersQuery, service::Pack(to, uint64_t{0})));
      ASSIGN_OR_RETURN(const std::string received,
                       Apply(to, service::kReceiveCommand, service::Encoded(std::vector{batch})));
      const std::vector delivered{
          std::tuple(to, service::Decoded<std::vector<uint64_t>>(received).at(0))};
      RETURN_IF_ERROR(
          Apply(slot, service::kAcknowledgeCommand, service::Encoded(delivered)).status());
    }
    const auto needs_tick = [&](const service::Rows& rows) {
      return NextTimer(rows) == Duration(0) ||
             !rows.Scan({.prefix = service::kPendingTimers, .limit = 1}).empty();
    };
    if (!ReadRows(slot, needs_tick)) return has_worked;
    RETURN_IF_ERROR(Tick(slot, Duration(0)));
    return true;
  }

  absl::Status Settle() {
    for (int round = 0; round < kSettlingRoundsMax; ++round) {
      bool has_worked = false;
      for (uint32_t slot = 0; slot <= slots(); ++slot) {
        ASSIGN_OR_RETURN(const bool own, Step(slot));
        has_worked |= own;
      }
      if (has_worked) continue;
      for (sim::ReplayedMachine& machine : machines_) {
        if (const absl::Status holds = machine.CheckInvariants(); !holds.ok())
          return absl::InternalError(holds.message());
      }
      return absl::OkStatus();
    }
    return absl::InternalError("inbox messages or timers without a delay keep causing each other");
  }

  std::shared_ptr<const Service> service_;
  std::deque<sim::ReplayedMachine> machines_;  // by slot
  std::vector<std::string> failures_;          // the last one of each that was returned
  TestEntry entry_;
  absl::Status started_;
  bool started_once_ = false;  // a new cluster migrates before its first command
};

InMemoryService::InMemoryService(std::shared_ptr<const Service> service, WallTime start)
    : groups_(std::make_unique<Groups>(std::move(service), start)) {}
InMemoryService::InMemoryService(InMemoryService&&) noexcept = default;
InMemoryService& InMemoryService::operator=(InMemoryService&&) noexcept = default;
InMemoryService::~InMemoryService() = default;

absl::Status InMemoryService::Advance(Duration duration) { return groups_->Advance(duration); }

WallTime InMemoryService::time() const { return groups_->time(); }

absl::Status InMemoryService::Read(const std::function<void(View&)>& read,
                                   const std::optional<std::string>& key) {
  return groups_->Read(read, key);
}

absl::Status InMemoryService::UpgradeTo(std::shared_ptr<const Service> service) {
  return groups_->UpgradeTo(std::move(service));
}

absl::StatusOr<std::string> InMemoryService::Run(bool is_query, const std::string& request,
                                                 std::string_view token) {
  return groups_->Run(is_query, request, token);
}

absl::StatusOr<size_t> InMemoryService::DeliverBytes(
    std::string_view outbox,
    const std::function<absl::StatusOr<std::string>(std::string_view)>& receiver) {
  return groups_->Deliver(outbox, receiver);
}

}  // namespace lockstep
