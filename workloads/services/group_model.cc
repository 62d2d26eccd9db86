#include "workloads/services/group_model.h"

#include <algorithm>

#include "framework/base/checksum.h"
#include "framework/base/marks.h"

namespace lockstep::services {

std::optional<TimerOptions> GroupState::TimerOf(const AlarmId& id) const {
  if (!alarms.contains(id)) return std::nullopt;
  const Alarm& alarm = alarms.at(id);
  TimerOptions options{alarm.delay, std::nullopt, alarm.every, alarm.is_dated};
  if (alarm.clock == Alarm::Clock::kWall) options.at = WallTime{alarm.due};
  if (alarm.clock == Alarm::Clock::kTicks)
    options.after = Duration(std::max(alarm.due, ticked_ns) - ticked_ns);
  return options;
}

bool GroupModel::Atomically(absl::FunctionRef<absl::Status()> body) {
  GroupState before = state_;
  const size_t logged = log_.size();
  wait_.reset();
  const absl::Status status = body();
  is_postponed_ = absl::IsFailedPrecondition(status) && state_.tables.uses_unbuilt_indexes;
  if (status.ok() && !wait_) return true;
  state_ = std::move(before);
  if (wait_) log_.resize(logged);
  return false;
}

absl::StatusOr<std::string> GroupModel::Perform(const Op& op) {
  const GroupState::AlarmId alarm(kTimerNames[op.target % 2], op.number);
  switch (op.kind) {
    case Op::kGet:
    case Op::kScan:
    case Op::kScanIndex:
    case Op::kFind:
    case Op::kPut:
    case Op::kDelete:
      return state_.tables.Perform(op);
    case Op::kGetTimer:
      return TextOf(state_.TimerOf(alarm));
    case Op::kSetTimer:
      SetAlarm(alarm, op.timer);
      break;
    case Op::kCancelTimer:
      state_.alarms.erase(alarm);
      break;
    case Op::kCount:
      state_.count += op.number;
      break;
    case Op::kWait:
      wait_ = op;
      break;
    case Op::kNotify:
      state_.notified_at[op.number] = index_;
      break;
    case Op::kSend: {
      Message message{kOutboxNames[op.target], op.number, op.prefix};
      message.position = ++state_.last_position;
      if (FirstInLine(message)) message.state = Message::State::kBehind;
      state_.messages[message.position] = message;
      return absl::StrCat("#", message.position);
    }
    case Op::kSendLetter:
      state_.channels[plan_.slots == 0 ? 0 : 1 + base::Checksum64(op.item.text) % plan_.slots]
          .sent.push_back({kInboxName, state_.tables.version, base::BigEndian64(op.number)});
      break;
    case Op::kFailAtTimes:
      RETURN_IF_ERROR(Require((index_ + op.number) % 3 != 0, "not now"));
      break;
    case Op::kRefuse:
      return absl::OutOfRangeError("refused");
    case Op::kMisuse:
      return absl::InternalError("a misuse");
  }
  return "";
}

absl::StatusOr<std::string> GroupModel::Run(const Script& script, const std::string& principal) {
  std::string output = absl::StrCat(principal, "@", slot_);
  for (const Op& op : script) {
    ASSIGN_OR_RETURN(const std::string own, Perform(op));
    output += own;
  }
  return output;
}

absl::Status GroupModel::React(const std::string& cause, const Script& script) {
  wait_.reset();
  absl::StrAppend(&log_, cause, " ", index_, " ");
  ASSIGN_OR_RETURN(const std::string output, Run(script, ""));
  absl::StrAppend(&log_, "gives ", output, " ");
  return Require(!wait_, "it has no caller");
}

bool GroupModel::Handle(const std::string& name, uint64_t number) {
  return Atomically([&] { return React(absl::StrCat(name, " ", number), plan_.scripts[number]); });
}

void GroupModel::Start() {
  if (awaits_start() && Atomically([&] { return React("start", plan_.hook); }))
    state_.has_started = true;
}

void GroupModel::Begin(uint64_t index, WallTime time) {
  index_ = index;
  time_ = time;
  if (!std::exchange(has_begun_, true)) CHECK_OK(state_.tables.BeginJobs());
  Start();
}

std::string GroupModel::Call(const Script& script, const std::string& principal, bool is_query) {
  if (!is_query && awaits_start()) return "INTERNAL";
  absl::StatusOr<std::string> response;
  const bool of_commands = state_.tables.uses_unbuilt_indexes;
  state_.tables.uses_unbuilt_indexes |= is_query;
  Atomically([&] {
    response = Run(script, principal);
    return response.status();
  });
  state_.tables.uses_unbuilt_indexes = of_commands;
  if (!wait_ || wait_->timer.after <= Duration(0)) return Shown(response);
  return absl::StrCat(Shown(response), " waits ", state_.notified_at[wait_->number], " ",
                      std::min(wait_->timer.after, Seconds(3600)).count());
}

void GroupModel::SetAlarm(const GroupState::AlarmId& id, const TimerOptions& options) {
  constexpr Duration kCentury = Seconds(int64_t{36'500} * 86'400);
  Alarm alarm{.due = static_cast<int64_t>(index_),
              .delay = std::clamp(options.after, Duration(0), kCentury)};
  if (options.every > Duration(0)) alarm.every = std::max(options.every, Milliseconds(10));
  if (options.at || options.counts_downtime) {
    alarm.is_dated = true;
    alarm.clock = Alarm::Clock::kWall;
    alarm.due = time_.ns + (options.at ? std::clamp(options.at->ns, -time_.ns, kCentury.count())
                                       : alarm.delay.count());
  }
  state_.alarms[id] = alarm;
}

std::optional<GroupState::AlarmId> GroupModel::NextDue(Alarm::Clock clock, int64_t now) const {
  std::optional<GroupState::AlarmId> next;
  for (const auto& [id, alarm] : state_.alarms) {
    if (alarm.clock != clock || alarm.due > now) continue;
    next = id;
    now = alarm.due - 1;
  }
  return next;
}

// To the next full second, behind all that are due in its first millisecond.
void GroupModel::Postpone(const GroupState::AlarmId& id, Alarm alarm, int64_t ticked_ns) {
  const int64_t second = ticked_ns - ticked_ns % Seconds(1).count() + Seconds(1).count();
  state_.alarms.erase(id);
  alarm.due = second;
  for (const auto& [other, one] : state_.alarms) {
    if (one.clock == Alarm::Clock::kTicks && Duration(one.due - second) < Milliseconds(1))
      alarm.due = std::max(alarm.due, one.due + 1);
  }
  state_.alarms[id] = alarm;
}

void GroupModel::Fire(const GroupState::AlarmId& id, int64_t ticked_ns) {
  const Alarm alarm = state_.alarms.extract(id).mapped();
  if (id.first.empty()) return Enqueue(id.second);
  const int64_t due = alarm.missed.value_or(alarm.due);
  if (alarm.every > Duration(0)) {
    const Duration late(std::max(alarm.is_dated ? time_.ns : ticked_ns, due) - due);
    state_.alarms[id] = {alarm.is_dated ? Alarm::Clock::kWall : Alarm::Clock::kTicks,
                         due + (late / alarm.every + 1) * alarm.every.count(), Duration(0),
                         alarm.every, alarm.is_dated};
  }
  if (Handle(id.first, id.second)) return;
  if (is_postponed_)
    return Postpone(id, {Alarm::Clock::kTicks, 0, Duration(0), alarm.every, alarm.is_dated, due},
                    ticked_ns);
  state_.alarms[id] = {Alarm::Clock::kLog, static_cast<int64_t>(index_),
                       Seconds(10),        alarm.every,
                       alarm.is_dated,     due,
                       keeps_timer_errors_};
}

std::string GroupModel::Tick(uint64_t ticks, Duration elapsed, uint64_t seen_index) {
  if (ticks != state_.ticks) return "ignored";
  const int64_t now = state_.ticked_ns + elapsed.count();
  bool was_full = false;
  const auto take = [&](size_t most, Alarm::Clock clock, int64_t until, const auto& act) {
    for (; most > 0 && NextDue(clock, until); --most) act(*NextDue(clock, until));
    was_full |= most == 0;
  };
  take(sizes_.scheduled, Alarm::Clock::kLog, static_cast<int64_t>(seen_index), [&](const auto& id) {
    Alarm& alarm = state_.alarms.at(id);
    alarm.clock = Alarm::Clock::kTicks;
    alarm.due = now + alarm.delay.count();
  });
  const auto fire = [&](const GroupState::AlarmId& id) { Fire(id, now); };
  take(sizes_.fired, Alarm::Clock::kTicks, now, fire);
  take(sizes_.fired, Alarm::Clock::kWall, time_.ns, fire);
  ++state_.ticks;
  state_.ticked_ns = now;
  return was_full ? "more" : "done";
}

std::optional<uint64_t> GroupModel::FirstInLine(const Message& like) const {
  for (const auto& [id, one] : state_.messages) {
    if (like.order_key && one.order_key == like.order_key && one.box == like.box) return id;
  }
  return std::nullopt;
}

void GroupModel::Enqueue(uint64_t id) {
  state_.messages.at(id).state = Message::State::kQueued;
  state_.messages.at(id).position = ++state_.last_position;
}

void GroupModel::Remove(uint64_t id) {
  if (const auto next = FirstInLine(state_.messages.extract(id).mapped())) Enqueue(*next);
}

bool GroupModel::Report(const service::Outcome& outcome) {
  using enum service::Outcome::Verdict;
  const auto found = std::ranges::find_if(state_.messages, [&](const auto& one) {
    return one.second.state == Message::State::kQueued && one.second.position == outcome.position;
  });
  if (found == state_.messages.end()) return true;
  const uint64_t id = found->first;
  if (outcome.verdict == kDelivered &&
      (found->second.box == kOutboxNames[0] || Handle(Shown(outcome.text), found->second.number))) {
    Remove(id);
    return true;
  }
  if (outcome.verdict == kDelivered && is_postponed_) {
    marks::Reach({"service.answer_postponed"});
    return false;
  }
  Message& message = state_.messages.at(id);
  ++message.failures;
  message.error = outcome.verdict == kDelivered ? GroupState::kAnyError : outcome.text;
  message.state = outcome.verdict == kFailed ? Message::State::kPaused : Message::State::kDead;
  if (outcome.verdict != kFailed) return true;
  Duration pause = Milliseconds(100);
  for (uint64_t i = 1; i < message.failures; ++i) pause = std::min(2 * pause, Seconds(60));
  SetAlarm({"", id}, {std::max(pause, Duration(outcome.pause_ns))});
  return true;
}

absl::StatusCode GroupModel::Resolve(uint64_t id, bool drops) {
  if (!state_.messages.contains(id) || state_.messages.at(id).state > Message::State::kPaused)
    return absl::StatusCode::kNotFound;
  const Message message = state_.messages.at(id);
  if (message.box == (drops ? kOutboxNames[1] : kInboxName) &&
      !Handle(drops ? "CANCELLED" : kInboxName, message.number))
    return absl::StatusCode::kFailedPrecondition;
  marks::Sometimes(drops, {"service.message_dropped"});
  state_.alarms.erase({"", id});
  state_.messages.at(id).failures = 0;
  drops || message.box == kInboxName ? Remove(id) : Enqueue(id);
  return absl::StatusCode::kOk;
}

uint64_t GroupModel::Receive(const service::LetterBatch& batch) {
  for (;;) {
    const uint64_t received = state_.channels[batch.source].received;
    if (received + 1 < batch.first || received + 1 >= batch.first + batch.letters.size())
      return received;
    const service::Letter& letter = batch.letters[received + 1 - batch.first];
    if (letter.version > state_.tables.version) return received;
    const uint64_t number = base::ReadBigEndian(letter.bytes);
    const bool is_handled = Handle(kInboxName, number);
    marks::Sometimes(is_postponed_, {"service.letter_postponed"});
    if (is_postponed_) return received;
    ++state_.channels[batch.source].received;
    if (is_handled) continue;
    state_.messages[++state_.last_position] = {.box = kInboxName,
                                               .number = number,
                                               .state = Message::State::kDead,
                                               .failures = 1,
                                               .error = GroupState::kAnyError};
  }
}

absl::Status GroupModel::RunBatch(const TablesModel::JobId& id) {
  return state_.tables.RunBatch(
      id, sizes_.rows, [&](size_t table, const Key& key, const Item& item) {
        return React(TextOf(KeyedItems{{key, item}}), plan_.VisitOf(table, key, item));
      });
}

std::string GroupModel::RunJobs() {
  for (const auto& one : state_.tables.Unfinished()) {
    if (!one.second.has_stopped && !Atomically([&] { return RunBatch(one.first); }))
      state_.tables.jobs.at(one.first).has_stopped = true;
  }
  const auto has_stopped = [](const auto& one) { return one.second.has_stopped; };
  return std::ranges::all_of(state_.tables.Unfinished(), has_stopped) ? "done" : "more";
}

absl::Status GroupModel::Migrate() {
  RETURN_IF_ERROR(Require(state_.tables.MayUpgrade(), "a migration has not ended"));
  RETURN_IF_ERROR(React(absl::StrCat("version ", ++state_.tables.version), plan_.hook));
  state_.tables.ResumeJobs();
  return state_.tables.BeginJobs();
}

bool GroupModel::Upgrade(uint64_t index, WallTime time) {
  index_ = index;
  time_ = time;
  if (!Atomically([&] { return Migrate(); })) {
    log_.clear();
    return false;
  }
  if (plan_.first_start_since == state_.tables.version) Start();
  return true;
}

// A trial goes as far as it can, and runs one batch of each job but those of stopped indexes.
bool GroupModel::TryUpgrade(uint32_t program, WallTime time) const {
  GroupModel trial = *this;
  trial.index_ = uint64_t{1} << 62;
  trial.time_ = time;
  TablesModel& tables = trial.state_.tables;
  tables.uses_unbuilt_indexes = true;
  do {
    if (!trial.Migrate().ok()) return false;
    if (plan_.first_start_since != tables.version) continue;
    trial.Start();
    if (trial.awaits_start()) return false;
  } while (tables.version < program && tables.MayUpgrade());
  return std::ranges::all_of(tables.Unfinished(), [&](const auto& one) {
    const auto& before = state_.tables.jobs;
    return (one.second.index != nullptr && before.contains(one.first) &&
            before.at(one.first).has_stopped) ||
           trial.RunBatch(one.first).ok();
  });
}

}  // namespace lockstep::services
