#include "framework/service/command_runner.h"

#include <algorithm>
#include <functional>
#include <set>
#include <tuple>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/machine/forwarding.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/channels.h"
#include "framework/service/handler_step.h"
#include "framework/service/leader_types.h"
#include "framework/service/method_records.h"
#include "framework/service/own_requests.h"
#include "framework/service/service_format.h"
#include "framework/service/slots/slot_map.h"
#include "framework/service/upgrade/patient_leader.h"

namespace lockstep::service {
namespace {

// Replicas must agree on it. A trial holds all that these batches write in memory.
constexpr int kPausedBatchesMax = 32;

// The entry of a migration, as the batches of the step before see it.
class EntryBeforeStep final : public machine::ForwardingContext {
 public:
  EntryBeforeStep(machine::ApplyContext& entry, uint32_t step)
      : ForwardingContext(entry), version_(step - 1) {}
  uint32_t machine_version() const override { return version_; }

 private:
  const uint32_t version_;
};

machine::Step StepOfBackfill(const std::string& id) {
  return {"a migration or index build", "", id};
}

// The errors of the crashes whose skip is still in force. Those keep calls away from the rows.
std::set<std::string> RefusalsOfBackfills(machine::ApplyContext& entry, const Rows& rows) {
  std::set<std::string> refusals;
  for (const auto& [id, state] : UnfinishedBackfills(rows)) {
    if (!replica::IsCrashRefusal(state.error)) continue;
    const auto pass = [] { return std::optional<HandlerFailure>(); };
    if (const auto refusal = TryStep(entry, StepOfBackfill(id), pass))
      refusals.insert(refusal->message);
  }
  return refusals;
}

}  // namespace

std::string ResultOf(const HandlerRun& run, const absl::StatusOr<std::string>& response) {
  const bool waits = run.wait() && run.wait()->timeout > Duration(0);
  return waits ? EncodeWait(*run.wait()) + EncodeResult(response) : EncodeResult(response);
}

bool CommandRunner::IsOwnCommand(std::string_view method) {
  constexpr std::string_view kOwn[] = {
      kTickCommand,        kDeliveredCommand, kOutcomesCommand, kResolveCommand,   kReceiveCommand,
      kAcknowledgeCommand, kBackfillCommand,  kStartCommand,    kScanLimitCommand, kSlotMapCommand,
      kResumeCommand,      kUpgradeCommand,   kCallsCommand,    kTypesCommand};
  return method.starts_with('\0') && std::ranges::count(kOwn, method) > 0;
}

void CommandRunner::Forget() {
  cache_ = RowCache();
  is_prepared_ = false;
  pause_.reset();
  context_.indexes.Clear();
}

HandlerRun CommandRunner::RunAt(Fiber& fiber, machine::ApplyContext& entry, RunKind kind) {
  HandlerRun::Position position{entry.machine_version(), entry.index(), entry.time(),
                                entry.protocol_version() >= kCheckedValuesVersion,
                                /*keeps_notes=*/entry.term() == leading_term_};
  position.UseProtocol(entry.protocol_version());
  // A migration must do just what its trial did.
  if (IsPaused(fiber, entry)) {
    position.index = pause_->index;
    position.time = WallTime{pause_->time_ns};
  }
  return {fiber, entry.store(), context_, kind, position, &cache_};
}

void CommandRunner::Finish(Fiber& fiber, HandlerRun& run, machine::ApplyContext& entry,
                           bool has_succeeded) {
  if (run.wait()) return;
  if (has_succeeded) {
    run.WriteTo(entry.store());
    if (run.schema().has_new_type()) machine::NoteNewType(entry);
  }
  output_.Publish(run.notes(), has_succeeded, fiber.now());
}

void CommandRunner::Report(const std::string& what, const machine::ApplyContext& entry,
                           const HandlerFailure& failure) {
  const std::string slot = context_.slot > 0 ? " of " + GroupName(context_.slot) : "";
  last_failure_ = {what, absl::StrCat(" at index ", entry.index(), slot), failure.ToString()};
  handler_failure_.Set(last_failure_.ToString());
}

std::optional<HandlerFailure> CommandRunner::RunProcedure(Fiber& fiber,
                                                          machine::ApplyContext& entry,
                                                          const Handlers::Handler* handler,
                                                          std::string_view bytes) {
  HandlerRun run = RunAt(fiber, entry, RunKind::kCommand);
  std::optional<HandlerFailure> failure = run.Try([&] { run.RunProcedure(handler, bytes); });
  Finish(fiber, run, entry, !failure);
  return failure;
}

void CommandRunner::StoreSlotCount(Fiber& fiber, machine::ApplyContext& entry) const {
  Rows rows(fiber, entry.store());
  if (handlers_.slots().count == 0 || rows.Get(kSlotCountKey)) return;
  rows.Set(kSlotCountKey, Pack(handlers_.slots().count));
  rows.WriteTo(entry.store());
}

void CommandRunner::RunFirstStart(Fiber& fiber, machine::ApplyContext& entry) {
  const Handlers::Handler* const hook = handlers_.FirstStart(entry.machine_version());
  Rows rows(fiber, entry.store());
  if (hook == nullptr || rows.Get(kStartedKey)) return;
  const auto run_hook = [&] { return RunProcedure(fiber, entry, hook, ""); };
  if (const auto failure = TryStep(entry, {"the handler of kFirstStart"}, run_hook)) {
    is_prepared_ = false;
    return Report("the handler of kFirstStart", entry, *failure);
  }
  rows.Set(kStartedKey, "");
  rows.WriteTo(entry.store());
}

bool CommandRunner::IsPaused(Fiber& fiber, machine::ApplyContext& entry) {
  if (!pause_) pause_ = UpgradePause::Read(Rows(fiber, entry.store()));
  return pause_->is_on();
}

// Writes only the rows that are missing, so it makes no difference when a replica repeats it.
void CommandRunner::Prepare(Fiber& fiber, machine::ApplyContext& entry) {
  if (std::exchange(is_prepared_, true)) return;
  StoreSlotCount(fiber, entry);
  HandlerRun run = RunAt(fiber, entry, RunKind::kCommand);
  if (!run.Try([&] { run.tables().BeginBackfills(); })) run.WriteTo(entry.store());
  RunFirstStart(fiber, entry);
}

std::string CommandRunner::Apply(Fiber& fiber, const CallParts& call,
                                 machine::ApplyContext& entry) {
  // It changes only program notes, so neither a pause nor the first start concerns it.
  if (call.method == kTypesCommand) return ApplyLeaderTypes(fiber, call.message, entry);
  context_.types.WriteAdopted(fiber, entry.store(), entry.machine_version());
  if (entry.protocol_version() >= kFullEntriesVersion)
    context_.types.CompleteRecords(fiber, entry.store(), handlers_, entry.machine_version());
  if (!IsPaused(fiber, entry)) {
    Prepare(fiber, entry);
  } else if (call.method != kUpgradeCommand && call.method != kSlotMapCommand) {
    return PausedResult();
  }
  if (!IsOwnCommand(call.method)) return ApplyCall(fiber, call, entry);
  Rows rows(fiber, entry.store());
  std::string result = ApplyOwn(fiber, call, entry, rows);
  rows.WriteTo(entry.store());
  return result;
}

absl::StatusOr<std::string> CommandRunner::TryCommand(
    HandlerRun& run, const CallParts& call, std::optional<HandlerFailure>& failure) const {
  ASSIGN_OR_RETURN(const auto* handler,
                   handlers_.FindMethod(call.method, /*is_query=*/false, run.version()));
  RETURN_IF_ERROR(handlers_.CheckRunsIn(*handler, context_.slot));
  absl::StatusOr<std::string> response;
  failure = run.Try([&] { response = run.RunCommand(*handler, call); });
  if (!failure) return response;
  const char* const advice =
      failure->detail.empty() ? "" : "; see handler.failed in the leader's log";
  return absl::Status(failure->code, failure->message + advice);
}

std::string CommandRunner::ApplyCall(Fiber& fiber, const CallParts& call,
                                     machine::ApplyContext& entry) {
  CHECK(!pause_ || !pause_->is_on()) << "a paused group applies a command";
  if (!is_prepared_) {
    return EncodeResult(absl::InternalError(
        "the handler of kFirstStart fails; see handler.failed in the leader's log"));
  }
  const machine::StepScope step(
      entry, {"the command", call.method, call.message, call.principal.value_or("")});
  if (step.refusal())
    return EncodeResult(absl::InternalError("the command failed: " + *step.refusal()));
  HandlerRun run = RunAt(fiber, entry, RunKind::kCommand);
  std::optional<HandlerFailure> failure;
  const absl::StatusOr<std::string> response = TryCommand(run, call, failure);
  if (failure && failure->code == absl::StatusCode::kInternal)
    Report("the command " + Quoted(call.method), entry, *failure);
  Finish(fiber, run, entry, response.ok());
  return ResultOf(run, response);
}

std::string CommandRunner::ApplyLeaderTypes(Fiber& fiber, std::string_view message,
                                            machine::ApplyContext& entry) {
  return WithDecoded<LeaderTypesChange>(message, [&](const LeaderTypesChange& change) {
    Rows records(fiber, entry.store(), machine::Column::kSystem);
    std::string result = StoreLeaderTypes(records, handlers_, entry.machine_version(), change);
    records.WriteTo(entry.store());
    context_.types.of_commands.clear();
    return result;
  });
}

std::string CommandRunner::ApplyOwn(Fiber& fiber, const CallParts& call,
                                    machine::ApplyContext& entry, Rows& rows) {
  const auto settle = [&](const StoredMessage& message, const absl::StatusOr<std::string>& answer) {
    const auto failure = Settle(fiber, entry, rows, message, answer);
    return failure ? std::optional(failure->message) : std::nullopt;
  };
  if (call.method == kUpgradeCommand) {
    return WithDecoded<UpgradeStep>(call.message, [&](const UpgradeStep& step) {
      pause_ = ApplyUpgradeStep(rows, step, entry);
      return EncodeResult(Encoded(*pause_));
    });
  }
  if (call.method == kTickCommand) {
    return ApplyTick(fiber, entry, call.message, [&](const TimerId& id, const TimerState& state) {
      return Fire(fiber, id, state, entry);
    });
  }
  if (call.method == kResolveCommand) {
    return WithDecoded<std::tuple<uint64_t, bool>>(call.message, [&](const auto& request) {
      const auto [id, drops] = request;
      const absl::Status resolved = ResolveMessage(rows, id, drops, settle);
      return resolved.ok() ? EncodeResult(std::string()) : EncodeResult(resolved);
    });
  }
  if (call.method == kReceiveCommand) {
    const auto deliver = [&](const Letter& letter) {
      const StoredMessage message{0, 0, letter.inbox, letter.bytes, {.is_of_inbox = true}};
      const auto failure = Settle(fiber, entry, rows, message, std::string());
      if (failure && failure->must_wait) return false;
      if (failure) AddDeadLetter(rows, letter.inbox, letter.bytes, failure->message);
      return true;
    };
    return WithDecoded<std::vector<LetterBatch>>(call.message, [&](const auto& batches) {
      std::vector<uint64_t> received;
      received.reserve(batches.size());
      for (const LetterBatch& batch : batches)
        received.push_back(ReceiveLetters(rows, batch, entry.machine_version(), deliver));
      return Encoded(received);
    });
  }
  if (call.method == kStartCommand) StoreMethodRecords(fiber, entry.store(), call.message);
  if (call.method == kBackfillCommand) return ApplyBackfills(fiber, entry, rows);
  if (call.method == kSlotMapCommand)
    return WithDecoded<SlotMap>(call.message, std::bind_front(ReplaceSlotMap, std::ref(rows)));
  const auto apply_outcomes = [&](const std::vector<Outcome>& outcomes) {
    return ApplyOutcomes(fiber, entry, rows, outcomes);
  };
  if (call.method == kOutcomesCommand)
    return WithDecoded<std::vector<Outcome>>(call.message, apply_outcomes);
  if (call.method == kCallsCommand)
    return WithDecoded<CallsList>(call.message, std::bind_front(ApplyCalls, std::ref(rows)));
  if (call.method == kDeliveredCommand) {
    const bool is_whole = call.message.size() % (2 * sizeof(uint64_t)) == 0;
    return is_whole ? apply_outcomes(DecodeDelivered(call.message)) : MalformedRequestResult();
  }
  if (call.method == kAcknowledgeCommand) {
    using Delivered = std::vector<std::tuple<uint32_t, uint64_t>>;
    return WithDecoded<Delivered>(call.message, [&](const Delivered& delivered) {
      for (const auto& [destination, last] : delivered) AcknowledgeLetters(rows, destination, last);
      return std::string();
    });
  }
  if (call.method == kResumeCommand) {
    ResumeBackfills(rows, RefusalsOfBackfills(entry, rows));
    backfills_due_.Set();
  } else if (call.method == kScanLimitCommand) {
    if (call.message.size() != sizeof(uint64_t)) return MalformedRequestResult();
    rows.Set(kScanLimitKey, std::string(call.message));
  }
  return {};
}

std::string CommandRunner::ApplyOutcomes(Fiber& fiber, machine::ApplyContext& entry, Rows& rows,
                                         const std::vector<Outcome>& outcomes) {
  for (const Outcome& outcome : outcomes) {
    const auto settle = [&](const StoredMessage& message,
                            const absl::StatusOr<std::string>& answer) {
      const auto failure = Settle(fiber, entry, rows, message, answer);
      if (failure && failure->must_wait) {
        // It stays queued, and the leader reports this answer again.
        rows.Set(kQueuedMessages + Pack(outcome.position), message.Encode());
        PostponeHandler(failure->message);
      }
      return failure ? std::optional(failure->message) : std::nullopt;
    };
    try {
      ApplyOutcome(rows, outcome, entry.index(), settle);
    } catch (const HandlerFailure&) {
      return kAnswerMustWait;
    }
  }
  return {};
}

bool CommandRunner::Fire(Fiber& fiber, const TimerId& id, const TimerState& state,
                         machine::ApplyContext& entry) {
  CHECK(!pause_ || !pause_->is_on()) << "a paused group fires a timer";
  Rows rows(fiber, entry.store());
  const auto* handler = handlers_.Find(Handlers::Kind::kTimer, id.name, entry.machine_version());
  const auto run_timer = [&] { return RunProcedure(fiber, entry, handler, id.key); };
  if (id.name == kRedeliveryTimer) {
    RequeueMessage(rows, id.key);
  } else if (const auto failure = TryStep(entry, {"the timer", id.name, id.key}, run_timer)) {
    if (failure->must_wait) return false;
    const bool keeps_error = entry.protocol_version() >= kCheckedValuesVersion;
    RetryTimer(rows, id, state, entry.index(),
               keeps_error ? std::optional(failure->message) : std::nullopt);
    timer_status_ = absl::InternalError(
        absl::StrCat("the timer ", Quoted(id.name), " failed for the key ", Quoted(id.key),
                     " at index ", entry.index(), ": ", failure->ToString()));
    timer_failure_.Set(std::string(timer_status_.message()));
  }
  rows.WriteTo(entry.store());
  return true;
}

std::optional<HandlerFailure> CommandRunner::Settle(Fiber& fiber, machine::ApplyContext& entry,
                                                    Rows& rows, const StoredMessage& message,
                                                    const absl::StatusOr<std::string>& answer) {
  CHECK(!pause_ || !pause_->is_on()) << "a paused group handles a letter or an answer";
  const bool is_letter = message.notes.is_of_inbox;
  const auto* handler = handlers_.Find(is_letter ? Handlers::Kind::kInbox : Handlers::Kind::kOutbox,
                                       message.outbox, entry.machine_version());
  if (!is_letter && (handler == nullptr || !handler->run)) return std::nullopt;
  rows.WriteTo(entry.store());
  std::string bytes;
  if (!is_letter) internal::AppendSized(message.bytes, bytes);
  bytes += is_letter ? message.bytes : EncodeResult(answer);
  std::optional<HandlerFailure> failure = TryStep(
      entry, {is_letter ? "the inbox" : "the answer handler of", message.outbox, message.bytes},
      [&] { return RunProcedure(fiber, entry, handler, bytes); });
  if (!failure || failure->must_wait) return failure;
  const std::string what =
      (is_letter ? "the inbox " : "the answer handler of ") + Quoted(message.outbox);
  Report(what, entry, *failure);
  return HandlerFailure{absl::StrCat(what, " failed: ", failure->message)};
}

// A backfill that has failed waits for the operator. A retry during a rolling restart would succeed
// only at the members that have the corrected program.
std::string CommandRunner::ApplyBackfills(Fiber& fiber, machine::ApplyContext& entry, Rows& rows) {
  for (auto& unfinished : UnfinishedBackfills(rows)) {
    const std::string& id = unfinished.first;
    BackfillState& state = unfinished.second;
    // An earlier step of this entry may have stopped it.
    if (!state.error.empty() || replica::IsCrashRefusal(rows.GetAs<BackfillState>(id).error))
      continue;
    HandlerRun run = RunAt(fiber, entry, RunKind::kCommand);
    const auto failure = TryStep(entry, StepOfBackfill(id),
                                 [&] { return run.Try([&] { run.RunBackfillBatch(id, state); }); });
    Finish(fiber, run, entry, !failure);
    if (!failure) continue;
    Report(DescribeBackfill(id), entry, *failure);
    if (replica::IsCrashRefusal(failure->message)) {
      run.StopBackfillsAfterCrash(id, failure->message);
      run.WriteTo(entry.store());
    }
    state.error = failure->message;
    rows.Set(id, Encoded(state));
  }
  if (UnfinishedBackfills(rows).empty()) context_.indexes.Clear();
  return HasRunningBackfill(rows) ? kBackfillsGoOn : kBackfillsDone;
}

// So a jump over several versions is one entry, and no command sees a version in between.
void CommandRunner::FinishShortBackfills(Fiber& fiber, uint32_t version,
                                         machine::ApplyContext& entry) {
  EntryBeforeStep before(entry, version);
  for (int left = kPausedBatchesMax; left > 0; --left) {
    Rows rows(fiber, entry.store());
    if (!MigrationBefore(rows, handlers_, version)) return;
    ApplyBackfills(fiber, before, rows);
    rows.WriteTo(entry.store());
  }
}

bool CommandRunner::Migrate(Fiber& fiber, uint32_t version, machine::ApplyContext& entry) {
  context_.types.WriteAdopted(fiber, entry.store(), version - 1);
  if (IsPaused(fiber, entry)) FinishShortBackfills(fiber, version, entry);
  if (MigrationBefore(Rows(fiber, entry.store()), handlers_, version)) return false;
  {
    HandlerRun run = RunAt(fiber, entry, RunKind::kMigration);
    const auto failure = TryStep(entry, {"Migrate", "", Pack(version)},
                                 [&] { return run.Try([&] { run.MigrateTo(version); }); });
    if (failure) {
      Report(absl::StrCat("the migration to version ", version), entry, *failure);
      return false;
    }
    StoreSlotCount(fiber, entry);
    run.WriteTo(entry.store());
    if (run.schema().has_new_type()) machine::NoteNewType(entry);
    output_.Publish(run.notes(), /*has_succeeded=*/true, fiber.now());
  }
  context_.types = SchemaCache();
  if (entry.protocol_version() >= kFullEntriesVersion)
    context_.types.CompleteRecords(fiber, entry.store(), handlers_, version);
  context_.indexes.Clear();
  version_raised_.Set();
  if (handlers_.HasBackfills()) backfills_due_.Set();
  if (handlers_.FirstStart(version) != handlers_.FirstStart(version - 1))
    RunFirstStart(fiber, entry);
  return true;
}

}  // namespace lockstep::service
