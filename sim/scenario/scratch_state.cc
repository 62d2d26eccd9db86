#include "sim/scenario/scratch_state.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/machine/history.h"
#include "framework/members/lineage.h"
#include "framework/recovery/recording_context.h"
#include "framework/service/channels.h"
#include "framework/service/outbox.h"
#include "framework/service/service_format.h"
#include "framework/service/timers.h"
#include "framework/service/typed_machine.h"

namespace lockstep::sim {
namespace {

constexpr size_t kScratchTimersMax = 256;
constexpr size_t kScratchDropsMax = 4;  // of each state of a message
constexpr Duration kScratchWaitMax = Seconds(int64_t{10} * 365 * 86'400);
constexpr Duration kScratchLatenessMin = Seconds(60);
constexpr Duration kScratchLatenessMax = Seconds(int64_t{30} * 86'400);
constexpr uint64_t kRestoredHistoryId = 0x5f0c'93a1'd27b'e640;

// Writes what the first entry of a restored group writes, and returns that entry's index.
uint64_t BeginRestoredHistory(machine::StoreTransaction& rows, uint64_t last_index, WallTime now) {
  machine::WriteHistory({.id = kRestoredHistoryId,
                         .first_index = last_index + 1,
                         .first_time = now,
                         .restored_index = last_index},
                        rows);
  replica::Lineage lineage;
  lineage.names_cluster = true;
  replica::WriteLineage(lineage, rows);
  return last_index + 1;
}

}  // namespace

// A new machine, and its next entry in a transaction that is never committed.
class ScratchState::Group final : public machine::ApplyContext {
 public:
  machine::StoreTransaction& store() override { return *rows; }
  uint64_t index() const override { return next.index; }
  uint64_t term() const override { return 1; }
  WallTime time() const override { return next.time; }
  void Publish(std::string /*event*/) override {}
  uint32_t machine_version() const override { return next.version; }
  uint32_t protocol_version() const override { return next.protocol; }

  std::unique_ptr<machine::StoreTransaction> rows;
  std::unique_ptr<machine::StateMachine> service;
  EntryFacts next;
};

ScratchState::ScratchState(Fiber& fiber, ServiceModel& model, OutcomeTally& tally, uint32_t slot,
                           const EntryFacts& next)
    : fiber_(fiber), model_(model), tally_(tally), slot_(slot), next_(next) {}

ScratchState::~ScratchState() = default;

ScratchState::Group& ScratchState::GroupOf(uint32_t slot) {
  std::unique_ptr<Group>& group = groups_[slot];
  if (group != nullptr) return *group;
  group = std::make_unique<Group>();
  group->rows = model_.group(slot).machine().Scratch();
  group->service = service::MakeTypedMachine(*model_.handlers(), slot);
  group->next = slot == slot_ ? next_ : model_.group(slot).next_entry();
  if (is_restored_)
    group->next.index = BeginRestoredHistory(*group->rows, group->next.index, now_) + 1;
  Judge("replay", {"", "", slot, ""}, [&] { return group->service->Load(fiber_, *group->rows); });
  return *group;
}

service::Rows ScratchState::RowsOf(uint32_t slot) { return {fiber_, *GroupOf(slot).rows}; }

void ScratchState::Judge(const char* oracle, const Failure& step,
                         absl::FunctionRef<absl::Status()> check) {
  if (failure_) return;
  absl::Status status;
  try {
    status = check();
  } catch (const std::exception& error) {
    status = absl::UnknownError(std::string("a handler threw an exception: ") + error.what());
  }
  if (status.ok()) return;
  failure_ = step;
  failure_->oracle = oracle;
  failure_->message = std::string(status.message());
}

void ScratchState::ApplyIn(uint32_t slot, const std::string& command) {
  Group& group = GroupOf(slot);
  group.next.time = std::max(group.next.time, now_);
  Failure step{"", "", slot, command, {}, group.next.time};
  Judge("exception", step, [&]() -> absl::Status {
    replica::RecordingContext entry(fiber_, group);
    ASSIGN_OR_RETURN(step.outcome.result, group.service->Apply(fiber_, command, entry));
    step.outcome.changes = entry.Changes();
    for (const HandlerEvent& event : EventsOf(command, step.outcome, step.time)) {
      // No delivery was attempted.
      if (event.kind != OutcomeTally::Kind::kOutbox || event.met == Met::kDrop)
        tally_.Count(event, group.next.version);
      if (is_restored_ && event.met == Met::kSuccess)
        tally_.Count({event.kind, event.name, Met::kRestore}, group.next.version);
    }
    if (model_.script().parts().allows_failed_handlers) return absl::OkStatus();
    ASSIGN_OR_RETURN(const std::string mistake,
                     group.service->Query(
                         fiber_, internal::EncodeRequest(service::kFailureQuery, ""), *group.rows));
    return mistake.empty() ? absl::OkStatus() : absl::InternalError(mistake);
  });
  Judge("state invariants", step,
        [&] { return group.service->CheckInvariants(fiber_, *group.rows); });
  ++group.next.index;
}

void ScratchState::Query(const std::string& request) {
  if (model_.script().parts().allows_failed_handlers) return;
  Group& group = GroupOf(slot_);
  Judge("exception", {"", "", slot_, request},
        [&] { return group.service->Query(fiber_, request, *group.rows).status(); });
}

bool ScratchState::PassTime(bool is_late) {
  const service::Rows rows = RowsOf(slot_);
  // A delay begins at the first tick after its command.
  if (!rows.Scan({.prefix = service::kPendingTimers, .limit = 1}).empty()) Tick();
  std::optional<Duration> wait;
  for (const machine::Row& row :
       rows.Scan({.prefix = service::kTimers, .limit = kScratchTimersMax})) {
    const service::TimerId id = service::TimerIdOf(row.key);
    const TimerOptions timer = service::ReadTimer(rows, id).value();
    const Duration left = timer.at ? *timer.at - now_ : timer.after;
    if (id.name != service::kRedeliveryTimer && left <= kScratchWaitMax)
      wait = std::max(wait.value_or(Duration(0)), left);
  }
  if (!wait) return false;
  if (is_late) *wait += std::clamp(2 * *wait, kScratchLatenessMin, kScratchLatenessMax);
  now_ = now_ + *wait;
  since_tick_ += *wait;
  return true;
}

void ScratchState::Tick() {
  const uint64_t seen_index = GroupOf(slot_).next.index - 1;
  Apply(service::MakeTick(RowsOf(slot_), std::exchange(since_tick_, Duration(0)), seen_index));
}

bool ScratchState::DropMessages() {
  bool has_dropped = false;
  for (const char* range :
       {service::kDeadLetters, service::kPausedMessages, service::kQueuedMessages}) {
    for (const machine::Row& row :
         RowsOf(slot_).Scan({.prefix = range, .limit = kScratchDropsMax})) {
      const auto message = service::StoredMessage::Decode(row.value);
      const auto* outbox = model_.handlers()->Find(OutcomeTally::Kind::kOutbox, message.outbox);
      if (message.notes.is_of_inbox || outbox == nullptr || !outbox->run) continue;
      if (row.key.starts_with(service::kQueuedMessages)) {
        const service::Outcome failed{service::Decoded<uint64_t>(row.key.substr(1))};
        Apply(internal::EncodeRequest(service::kOutcomesCommand,
                                      service::Encoded(std::vector{failed})));
      }
      Apply(internal::EncodeRequest(service::kResolveCommand, service::Pack(message.id, true)));
      has_dropped = true;
    }
  }
  return has_dropped;
}

void ScratchState::DeliverLetters() {
  const auto own = service::ChannelCounts::Read(RowsOf(slot_), model_.slots());
  for (uint32_t to = 0; to <= model_.slots(); ++to) {
    if (own.to[to].sent == own.to[to].deleted || !model_.group(to).has_commands()) continue;
    const uint64_t received = service::ChannelCounts::Read(RowsOf(to), model_.slots()).from[slot_];
    const std::vector batches{service::ReadLetters(RowsOf(slot_), slot_, to, received)};
    if (!batches.front().letters.empty())
      ApplyIn(to, internal::EncodeRequest(service::kReceiveCommand, service::Encoded(batches)));
  }
}

}  // namespace lockstep::sim
