// GroupModel: what one group of a planned service must store, answer and log.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_GROUP_MODEL_H_
#define LOCKSTEP_WORKLOADS_SERVICES_GROUP_MODEL_H_

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "framework/service/channels.h"
#include "framework/service/outbox.h"
#include "workloads/services/tables_model.h"

namespace lockstep::services {

// The small limits of a run.
struct BatchSizes final {
  size_t scheduled = 0;
  size_t fired = 0;
  size_t rows = 0;
  size_t letters = 0;
};

// All that a failing handler leaves unchanged.
struct GroupState final {
  // Stands for the text of an error that the framework has worded.
  static constexpr char kAnyError[] = "?";

  struct Alarm final {
    enum class Clock : uint8_t { kLog, kTicks, kWall };

    Clock clock = Clock::kLog;  // kLog: no tick has seen it
    int64_t due = 0;            // on that clock
    Duration delay{0};
    Duration every{0};
    bool is_dated = false;
    std::optional<int64_t> missed{};  // the time of the period whose handler has failed
    bool is_failing = false;
  };
  // The name is empty for the pause of a message.
  using AlarmId = std::pair<std::string, uint64_t>;

  struct Message final {
    // In the order of a listing.
    enum class State : uint8_t { kDead, kPaused, kQueued, kBehind };

    std::string box;
    uint64_t number = 0;
    std::optional<std::string> order_key{};
    State state = State::kQueued;
    uint64_t position = 0;
    uint64_t failures = 0;
    std::string error{};
  };

  struct Channel final {
    std::vector<service::Letter> sent;
    uint64_t deleted = 0;
    uint64_t received = 0;  // in the other direction
  };

  std::optional<TimerOptions> TimerOf(const AlarmId& id) const;

  TablesModel tables;
  std::vector<Channel> channels;  // by the other group
  std::map<AlarmId, Alarm> alarms{};
  uint64_t ticks = 0;
  int64_t ticked_ns = 0;
  std::map<uint64_t, Message> messages{};
  uint64_t last_position = 0;
  std::map<uint64_t, uint64_t> notified_at{};  // by event
  uint64_t count = 0;                          // of the CounterMetric
  bool has_started = false;
};

// It uses the framework's structs for commands, and none of its functions.
class GroupModel final {
 public:
  GroupModel(const Plan& plan, BatchSizes sizes, uint32_t slot, bool keeps_timer_errors)
      : plan_(plan),
        sizes_(sizes),
        slot_(slot),
        keeps_timer_errors_(keeps_timer_errors),
        state_{TablesModel(plan), std::vector<GroupState::Channel>(plan.slots + 1)} {}

  // Call it before each command.
  void Begin(uint64_t index, WallTime time);
  // The response, followed by the event's index and the timeout if the call waits.
  std::string Call(const Script& script, const std::string& principal, bool is_query);
  std::string Tick(uint64_t ticks, Duration elapsed, uint64_t seen_index);
  // Returns false if the answer has to wait.
  bool Report(const service::Outcome& outcome);
  absl::StatusCode Resolve(uint64_t id, bool drops);
  uint64_t Receive(const service::LetterBatch& batch);
  std::string RunJobs();

  bool Upgrade(uint64_t index, WallTime time);
  bool TryUpgrade(uint32_t program, WallTime time) const;

  bool awaits_start() const {
    return !state_.has_started && plan_.first_start_since <= state_.tables.version;
  }
  GroupState& state() { return state_; }
  std::string TakeLog() { return std::exchange(log_, ""); }

 private:
  using Alarm = GroupState::Alarm;
  using Message = GroupState::Message;

  // Undoes the changes if `body` fails or waits.
  bool Atomically(absl::FunctionRef<absl::Status()> body);
  absl::StatusOr<std::string> Run(const Script& script, const std::string& principal);
  absl::StatusOr<std::string> Perform(const Op& op);
  absl::Status React(const std::string& cause, const Script& script);
  bool Handle(const std::string& name, uint64_t number);
  void Start();
  absl::Status Migrate();
  absl::Status RunBatch(const TablesModel::JobId& id);

  void SetAlarm(const GroupState::AlarmId& id, const TimerOptions& options);
  std::optional<GroupState::AlarmId> NextDue(Alarm::Clock clock, int64_t now) const;
  void Postpone(const GroupState::AlarmId& id, Alarm alarm, int64_t ticked_ns);
  void Fire(const GroupState::AlarmId& id, int64_t ticked_ns);

  std::optional<uint64_t> FirstInLine(const Message& like) const;
  void Enqueue(uint64_t id);
  void Remove(uint64_t id);

  const Plan& plan_;
  const BatchSizes sizes_;
  const uint32_t slot_;
  const bool keeps_timer_errors_;
  GroupState state_;
  uint64_t index_ = 0;
  WallTime time_;
  bool has_begun_ = false;
  std::optional<Op> wait_;     // of the last handler
  bool is_postponed_ = false;  // likewise: it has met an index that cannot be built
  std::string log_;
};

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_GROUP_MODEL_H_
