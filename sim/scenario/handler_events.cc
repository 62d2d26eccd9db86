#include "sim/scenario/handler_events.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "framework/calls/call_format.h"
#include "framework/service/backfills.h"
#include "framework/service/channels.h"
#include "framework/service/outbox.h"
#include "framework/service/service_format.h"
#include "framework/service/timers.h"

namespace lockstep::sim {
namespace {

// Reads the rows that docs/formats.md describes.
class EventReader final {
 public:
  explicit EventReader(const ReplayedMachine::Outcome& outcome) : outcome_(outcome) {}

  std::vector<HandlerEvent> Read(const service::CallParts& call, WallTime time) && {
    if (!call.method.starts_with('\0') && !IsWaitingResult(outcome_.result)) {
      events_.push_back(
          {Kind::kMethod, std::string(call.method),
           internal::DecodeResult(outcome_.result).ok() ? Met::kSuccess : Met::kRefusal});
    }
    if (call.method == service::kTickCommand) ReadTick(time);
    if (call.method == service::kOutcomesCommand || call.method == service::kDeliveredCommand)
      ReadAttempts();
    if (call.method == service::kResolveCommand) ReadDrop(call.message);
    if (call.method == service::kReceiveCommand) ReadLetters(call.message);
    if (call.method == service::kBackfillCommand) ReadBatches();
    return std::move(events_);
  }

 private:
  using Change = machine::AppliedCommand::Change;
  using Kind = service::Handlers::Kind;
  static constexpr size_t kNumberBytes = sizeof(int64_t);

  static int64_t NumberAt(const std::string& bytes, size_t at) {
    return service::Decoded<int64_t>(bytes.substr(at, kNumberBytes));
  }
  std::vector<const Change*> Changed(const std::string& prefix) const {
    std::vector<const Change*> found;
    for (const Change& row : outcome_.changes) {
      if (row.column == machine::Column::kIndex && row.key.starts_with(prefix))
        found.push_back(&row);
    }
    return found;
  }
  std::vector<const Change*> Deleted(const std::string& prefix) const {
    std::vector<const Change*> found = Changed(prefix);
    std::erase_if(found, [](const Change* row) { return row->after.has_value(); });
    return found;
  }

  void ReadTick(WallTime time) {
    const auto note = [&](const Change& row, int64_t overdue_ns) {
      const service::TimerId id = service::TimerIdOf(row.key.substr(kNumberBytes));
      if (overdue_ns < 0 || id.name == service::kRedeliveryTimer) return;
      events_.push_back({Kind::kTimer, id.name, Met::kSuccess, id.key});
      if (Duration(overdue_ns) >= Seconds(1))
        events_.push_back({Kind::kTimer, id.name, Met::kDelay});
    };
    for (const Change* clock : Changed(service::kClockKey)) {
      const int64_t now_ns = NumberAt(clock->after.value(), kNumberBytes);
      for (const Change* row : Deleted(service::kDueTimers))
        note(*row, now_ns - NumberAt(row->key, 1));
    }
    for (const Change* row : Deleted(service::kDatedTimers))
      note(*row, time.ns - NumberAt(row->key, 1));
    for (const Change* row : Deleted(service::kPendingTimers))
      note(*row, -NumberAt(*row->before, 0));
  }

  void ReadAttempts() {
    for (const Change* row : Deleted(service::kQueuedMessages)) {
      const auto message = service::StoredMessage::Decode(*row->before);
      const auto note = [&](Met met) {
        events_.push_back({Kind::kOutbox, message.outbox, met, message.bytes});
      };
      const bool is_dead = !Changed(service::kDeadLetters + service::Pack(message.id)).empty();
      const bool pauses = !Changed(service::kPausedMessages + service::Pack(message.id)).empty();
      note(is_dead || pauses ? Met::kFailure : Met::kSuccess);
      if (is_dead) note(Met::kGivingUp);
      if (!message.notes.error.empty() || message.failures > 0) note(Met::kRetry);
    }
  }

  void ReadDrop(std::string_view request) {
    const auto resolved = Codec<std::tuple<uint64_t, bool>>::Decode(request);
    if (!resolved || !std::get<bool>(*resolved)) return;
    for (const char* range : {service::kDeadLetters, service::kPausedMessages}) {
      for (const Change* row : Deleted(range)) {
        const auto message = service::StoredMessage::Decode(*row->before);
        if (!message.notes.is_of_inbox)
          events_.push_back({Kind::kOutbox, message.outbox, Met::kDrop, message.bytes});
      }
    }
  }

  void ReadLetters(std::string_view request) {
    if (Changed(service::kReceivedCounts).empty()) return;
    for (const auto& batch : service::Decoded<std::vector<service::LetterBatch>>(request)) {
      for (const service::Letter& letter : batch.letters)
        events_.push_back({Kind::kInbox, letter.inbox, Met::kSuccess, letter.bytes});
    }
  }

  void ReadBatches() {
    for (const Change* row : Changed(service::kBackfills)) {
      const auto before = service::Decoded<service::BackfillState>(row->before.value_or(""));
      if (service::Decoded<service::BackfillState>(row->after.value_or("")).rows <= before.rows)
        continue;
      events_.push_back(
          {Kind::kBackfill, row->key, before.rows == 0 ? Met::kSuccess : Met::kBatches});
    }
  }

  const ReplayedMachine::Outcome& outcome_;
  std::vector<HandlerEvent> events_;
};

}  // namespace

std::vector<HandlerEvent> EventsOf(std::string_view command,
                                   const ReplayedMachine::Outcome& outcome, WallTime time) {
  return EventReader(outcome).Read(service::SplitRequest(command), time);
}

}  // namespace lockstep::sim
