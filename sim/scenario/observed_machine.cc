#include "sim/scenario/observed_machine.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/calls/call_format.h"
#include "framework/machine/changing_program.h"
#include "framework/machine/forwarding.h"
#include "framework/service/outbox.h"
#include "framework/service/service_format.h"
#include "framework/service/timers.h"
#include "sim/report/story.h"
#include "sim/scenario/effect_faults.h"
#include "sim/sim_trace.h"
#include "sim/world.h"

namespace lockstep::sim {
namespace {

constexpr Duration kHelperPause = Milliseconds(200);
constexpr Duration kHelperTimeout = Seconds(2);

// Tells the model of the mistakes that a typed service only logs.
class ObservedTrace final : public runtime::Trace {
 public:
  ObservedTrace(runtime::Trace& own, AnswerModel& model) : own_(own), model_(model) {}

  bool enabled(runtime::TraceLevel /*level*/) const override { return true; }
  void Emit(runtime::TraceLevel level, std::string_view name,
            absl::Span<const runtime::TraceField> fields) override {
    if (own_.enabled(level)) own_.Emit(level, name, fields);
    const auto* error = fields.empty() ? nullptr : std::get_if<std::string_view>(&fields[0].value);
    if (error == nullptr) return;
    if (name == "timer.failed") model_.OnTimerFailed(*error);
    if (name == "handler.failed" || name == "outbox.threw" || name == "query.failed")
      model_.OnHandlerFailed(*error);
  }

 private:
  runtime::Trace& own_;
  AnswerModel& model_;
};

class ObservedLeader final : public machine::LeaderContext {
 public:
  ObservedLeader(machine::LeaderContext& leader, AnswerModel& model, uint64_t index_shift,
                 uint32_t slot, EffectFaults* faults)
      : leader_(leader), model_(model), index_shift_(index_shift), slot_(slot), faults_(faults) {}

  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string command,
                                      MonoTime deadline) override {
    if (faults_ != nullptr) faults_->OnProposal(fiber, slot_, command);
    model_.OnOwnProposal(command);
    return leader_.Propose(fiber, std::move(command), deadline);
  }
  runtime::Environment& environment() override { return environment_; }
  uint64_t term() const override { return leader_.term(); }
  absl::Status CatchUp(Fiber& fiber, MonoTime deadline) override {
    return leader_.CatchUp(fiber, deadline);
  }
  absl::StatusOr<std::unique_ptr<machine::StoreView>> View() override { return leader_.View(); }
  uint64_t applied_index() const override { return leader_.applied_index() + index_shift_; }
  bool AwaitApplied(Fiber& fiber, uint64_t index, MonoTime deadline) override {
    return leader_.AwaitApplied(fiber, index - std::min(index, index_shift_), deadline);
  }

 private:
  machine::LeaderContext& leader_;
  AnswerModel& model_;
  const uint64_t index_shift_;
  const uint32_t slot_;
  EffectFaults* const faults_;
  runtime::Environment& own_ = leader_.environment();
  ObservedTrace trace_{own_.trace, model_};
  runtime::Environment environment_{own_.node,    own_.shard,        own_.scheduler, own_.clock,
                                    own_.random,  own_.network,      own_.disk,      own_.offload,
                                    own_.mailbox, own_.fault_points, trace_};
};

class ShiftedEntry final : public machine::ForwardingContext {
 public:
  ShiftedEntry(machine::ApplyContext& entry, ServiceModel::Shift& shift)
      : ForwardingContext(entry), index_(shift.index), time_(shift.TimeAt(entry.index())) {}

  uint64_t index() const override { return ForwardingContext::index() + index_; }
  WallTime time() const override { return ForwardingContext::time() + time_; }
  WallTime settled_time() const override { return ForwardingContext::settled_time() + time_; }

 private:
  const uint64_t index_;
  const Duration time_;
};

// Notes the writes to tables. It reads nothing, so a recorded run has the same events as any other.
class WitnessedEntry final : public machine::ForwardingContext, private machine::StoreTransaction {
 public:
  using Writes = std::map<std::string, std::optional<std::string>>;

  explicit WitnessedEntry(machine::ApplyContext& entry)
      : ForwardingContext(entry), below_(entry.store()) {}

  machine::StoreTransaction& store() override { return *this; }
  const Writes& writes() const { return writes_; }

 private:
  using Column = machine::Column;

  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, Column column,
                                                 std::string_view key) const override {
    return below_.Get(fiber, column, key);
  }
  absl::StatusOr<std::vector<std::optional<std::string>>> GetMany(
      Fiber& fiber, Column column, const std::vector<std::string>& keys) const override {
    return below_.GetMany(fiber, column, keys);
  }
  absl::StatusOr<std::vector<machine::Row>> ReadRows(Fiber& fiber, Column column,
                                                     std::string_view from,
                                                     size_t bytes_max) const override {
    return below_.ReadRows(fiber, column, from, bytes_max);
  }
  std::unique_ptr<machine::Iterator> NewIterator(Column column) const override {
    return below_.NewIterator(column);
  }
  void Put(Column column, std::string_view key, std::string_view value) override {
    if (column == Column::kPrimary) writes_[std::string(key)] = value;
    below_.Put(column, key, value);
  }
  void Delete(Column column, std::string_view key) override {
    if (column == Column::kPrimary) writes_[std::string(key)].reset();
    below_.Delete(column, key);
  }
  void DeleteRange(Column column, std::string_view begin, std::string_view end) override {
    below_.DeleteRange(column, begin, end);
  }

  machine::StoreTransaction& below_;
  Writes writes_;
};

class ObservedMachine : public machine::ForwardingMachine {
 public:
  ObservedMachine(std::unique_ptr<machine::StateMachine> machine, ServiceModel& service,
                  uint32_t slot, WriteWitness witness, EffectFaults* faults)
      : ForwardingMachine(std::move(machine)),
        service_(service),
        model_(service.group(slot)),
        shift_(service.shift(slot)),
        witness_(std::move(witness)),
        slot_(slot),
        faults_(faults) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    ShiftedEntry entry(context, shift_);
    WitnessedEntry witnessed(entry);
    const bool is_recorded = witness_.world->recorder() != nullptr && service_.handlers();
    ASSIGN_OR_RETURN(std::string result, is_recorded
                                             ? ForwardingMachine::Apply(fiber, command, witnessed)
                                             : ForwardingMachine::Apply(fiber, command, entry));
    model_.OnApplied(command, result, entry);
    Record(command, entry.index(), witnessed.writes());
    const auto skipping = shift_.skipping_ticks.find(command);
    if (skipping != shift_.skipping_ticks.end() && result != service::kTickIgnored &&
        !IsWaitingResult(result)) {
      shift_.owed -= skipping->second;
      shift_.skipping_ticks.clear();
    }
    return result;
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    absl::StatusOr<std::string> answer = ForwardingMachine::Query(fiber, request, view);
    if (faults_ != nullptr && answer.ok() &&
        service::SplitRequest(request).method == service::kLettersQuery)
      faults_->OnLetters(*answer);
    return answer;
  }
  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                       machine::ApplyContext& context) override {
    ShiftedEntry entry(context, shift_);
    RETURN_IF_ERROR(ForwardingMachine::MigrateToMachineVersion(fiber, version, entry));
    model_.OnMigrated(version, entry);
    return absl::OkStatus();
  }
  void SetTrace(runtime::Trace& trace) override {
    ForwardingMachine::SetTrace(trace_.emplace(trace, model_));
  }

  void RunLeaderDuty(Fiber& fiber, machine::LeaderContext& leader) override {
    model_.OnLeader(leader.term());
    ObservedLeader observed(leader, model_, shift_.index, slot_, faults_);
    fiber::Scope helper(fiber.scheduler());
    if (service_.handlers())
      helper.Spawn("simulation.helper", [&](Fiber& own) { Help(own, leader, observed); });
    ForwardingMachine::RunLeaderDuty(fiber, observed);
  }

 private:
  void Record(std::string_view command, uint64_t index, const WitnessedEntry::Writes& writes) {
    constexpr size_t kRecordedWritesMax = 16;
    size_t recorded = 0;
    for (const auto& [key, value] : writes) {
      if (++recorded > kRecordedWritesMax) return;
      const std::string by = model_.text().Decodes(command)
                                 ? std::string(service::SplitRequest(command).method)
                                 : DescribeCommand(command);
      const std::string text =
          absl::StrCat(index, slot_ > 0 ? absl::StrCat(" of slot ", slot_) : "", " (", by,
                       "): ", model_.text().Write(key, value, model_.machine()));
      const runtime::TraceField fields[] = {{"entry", std::string_view(text)}};
      const NodeId node(std::strtoull(witness_.address.c_str() + 1, nullptr, 10));
      witness_.world->recorder()->OnTrace(
          witness_.world->now(),
          {node, ShardId(0), runtime::TraceLevel::kDebug, kWriteEvent, fields});
    }
  }

  // Proposes what the simulation needs of a typed service.
  void Help(Fiber& fiber, machine::LeaderContext& leader, const ObservedLeader& observed) {
    const std::string start = internal::EncodeRequest(service::kStartCommand, "");
    while (service_.start() != nullptr &&
           !leader.Propose(fiber, start, fiber.now() + kHelperTimeout).ok())
      fiber.SleepFor(kHelperPause);
    for (; model_.is_running(); fiber.SleepFor(kHelperPause)) {
      const auto commands = service::CatchStoreFailure(
          [&] { return NextCommands(fiber, leader, observed.applied_index()); });
      for (const std::string& command : commands.value_or(std::vector<std::string>()))
        leader.Propose(fiber, command, fiber.now() + kHelperTimeout).IgnoreError();
    }
  }

  absl::StatusOr<std::vector<std::string>> NextCommands(Fiber& fiber,
                                                        machine::LeaderContext& leader,
                                                        uint64_t seen_index) {
    const Script& script = service_.script();
    const bool retries = script.is_healed() && !script.parts().allows_undelivered;
    std::vector<std::string> commands;
    const bool resolves = faults_ != nullptr && faults_->has_refused();
    if (shift_.owed == Duration(0) && !retries && !resolves) return commands;
    ASSIGN_OR_RETURN(const auto view, leader.View());
    const service::Rows rows(fiber, *view);
    if (const Duration owed = shift_.owed; owed > Duration(0)) {
      commands.push_back(service::MakeTick(rows, owed, seen_index));
      shift_.skipping_ticks[commands.back()] = owed;
    }
    if (resolves) std::ranges::move(faults_->Resolve(rows, slot_), std::back_inserter(commands));
    if (!retries) return commands;
    // As an operator would, once the faults have ended.
    for (const machine::Row& row : rows.Scan({.prefix = service::kDeadLetters, .limit = 16})) {
      const auto message = service::StoredMessage::Decode(row.value);
      if (!message.notes.is_of_inbox)
        commands.push_back(
            internal::EncodeRequest(service::kResolveCommand, service::Pack(message.id, false)));
    }
    return commands;
  }

  ServiceModel& service_;
  AnswerModel& model_;
  ServiceModel::Shift& shift_;
  const WriteWitness witness_;
  const uint32_t slot_;
  EffectFaults* const faults_;
  std::optional<ObservedTrace> trace_;
};

// A replica compares builds only if its machine has this second base.
class ObservedProgram final : public ObservedMachine, public machine::ChangingProgram {
 public:
  // `program` is a part of the machine.
  template <typename... Arguments>
  explicit ObservedProgram(machine::ChangingProgram& program, Arguments&&... arguments)
      : ObservedMachine(std::forward<Arguments>(arguments)...), program_(program) {}

  std::string WriteManifest() const override { return program_.WriteManifest(); }
  absl::StatusOr<std::vector<std::string>> CheckManifest(std::string_view earlier) const override {
    return program_.CheckManifest(earlier);
  }
  absl::Status CheckLoggedCommand(std::string_view command) const override {
    return program_.CheckLoggedCommand(command);
  }
  std::vector<std::string> DescribeBlindSpots(uint32_t protocol) const override {
    return program_.DescribeBlindSpots(protocol);
  }
  std::string DescribeGroup() const override { return program_.DescribeGroup(); }
  bool HasSlots() const override { return program_.HasSlots(); }
  std::string EncodeTypes() const override { return program_.EncodeTypes(); }
  std::optional<std::string> FindConflictWith(std::string_view types) const override {
    return program_.FindConflictWith(types);
  }
  absl::Status FinishMigrations(Fiber& fiber, machine::GroupStore& rows,
                                ApplyCommand apply) override {
    return program_.FinishMigrations(fiber, rows, apply);
  }
  std::string DescribeRefusedMigration() const override {
    return program_.DescribeRefusedMigration();
  }
  std::string DescribeRunningRow() const override { return program_.DescribeRunningRow(); }
  absl::Status CheckRows(Fiber& fiber, const machine::StoreView& view) override {
    return program_.CheckRows(fiber, view);
  }
  absl::StatusOr<std::vector<std::string>> FindUnusedCode(Fiber& fiber,
                                                          const machine::StoreView& view) override {
    return program_.FindUnusedCode(fiber, view);
  }

 private:
  machine::ChangingProgram& program_;
};

}  // namespace

std::unique_ptr<machine::StateMachine> ObserveMachine(
    std::unique_ptr<machine::StateMachine> machine, ServiceModel& model, uint32_t slot,
    const WriteWitness& witness, EffectFaults* faults) {
  auto* const program = dynamic_cast<machine::ChangingProgram*>(machine.get());
  auto started = model.WithStart(slot, std::move(machine));
  if (program == nullptr)
    return std::make_unique<ObservedMachine>(std::move(started), model, slot, witness, faults);
  return std::make_unique<ObservedProgram>(*program, std::move(started), model, slot, witness,
                                           faults);
}

}  // namespace lockstep::sim
