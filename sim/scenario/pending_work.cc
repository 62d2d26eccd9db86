#include "sim/scenario/pending_work.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/service/backfills.h"
#include "framework/service/channels.h"
#include "framework/service/outbox.h"
#include "framework/service/service_format.h"
#include "framework/service/timers.h"
#include "framework/service/upgrade/upgrade_pause.h"
#include "sim/scenario/message_key.h"
#include "sim/scenario/starting_state.h"

namespace lockstep::sim {
namespace {

// A run waits for a nearer timer in its own time, so that a test may measure it.
constexpr Duration kNearTimer = Seconds(20);
// A few such skips keep every clock far from overflow.
constexpr Duration kLongestSkip = Seconds(int64_t{10} * 365 * 86'400);
// Each fires all timers, so these reach the timers that such handlers set.
constexpr int kFinalSkips = 3;
constexpr Duration kTimerMargin = Milliseconds(500);
constexpr size_t kExaminedRowsMax = 2000;
constexpr char kAddReceiverAdvice[] =
    "Add its receiver with Scenario::AddHttpHost, or call Scenario::AllowUndeliveredMessages";

// Whatever has become of an upgrade, all groups end at one version, and take commands.
std::optional<checkers::Violation> UnfinishedUpgrade(ServiceModel& model) {
  for (uint32_t slot = 0; slot <= model.slots(); ++slot) {
    bool is_paused = false;
    CHECK_OK(model.group(slot).machine().Read([&](Fiber& fiber, const machine::StoreView& view) {
      is_paused = service::UpgradePause::Read(service::Rows(fiber, view)).is_on();
    }));
    if (is_paused)
      return {{"liveness", "an upgrade's pause does not end", service::GroupName(slot)}};
    if (model.group(slot).has_commands() &&
        model.group(slot).next_entry().version != model.group(0).next_entry().version)
      return {
          {"liveness", "a slot has another version than the main group", service::GroupName(slot)}};
  }
  return std::nullopt;
}

}  // namespace

PendingWork::PendingWork(ServiceModel& model, World& world, const RunOptions& options)
    : model_(model),
      world_(world),
      horizon_(options.horizon),
      start_(world.now()),
      last_wait_(start_ + options.horizon + options.recovery_limit / 2),
      next_look_(start_ + horizon_ / 4) {}

template <typename Read>
void PendingWork::ReadGroup(uint32_t slot, const Read& read) {
  const auto with_rows = [&](Fiber& fiber, const machine::StoreView& view) {
    read(service::Rows(fiber, view));
  };
  CHECK_OK(model_.group(slot).machine().Read(with_rows));
}

PendingWork::Timers PendingWork::ReadTimers() {
  Timers timers;
  for (uint32_t slot = 0; slot <= model_.slots(); ++slot) {
    ReadGroup(slot, [&](const service::Rows& rows) {
      for (const machine::Row& row :
           rows.Scan({.prefix = service::kTimers, .limit = kExaminedRowsMax})) {
        const service::TimerId id = service::TimerIdOf(row.key);
        const TimerOptions timer = service::ReadTimer(rows, id).value();
        const Duration left = timer.at ? *timer.at - model_.group(slot).time() : timer.after;
        if (id.name == service::kRedeliveryTimer) {
          timers.has_retries = true;
        } else if (left <= kNearTimer) {
          timers.latest_near = std::max(timers.latest_near.value_or(left), left);
        } else if (left <= kLongestSkip) {
          timers.earliest_far = std::min(timers.earliest_far.value_or(left), left);
          timers.latest_far = std::max(timers.latest_far.value_or(left), left);
        }
      }
    });
  }
  return timers;
}

bool PendingWork::IsSkipping() {
  for (uint32_t slot = 0; slot <= model_.slots(); ++slot) {
    if (model_.shift(slot).owed > Duration(0)) return true;
  }
  return false;
}

bool PendingWork::IsMigrating() {
  bool is_migrating = false;
  for (uint32_t slot = 0; slot <= model_.slots(); ++slot)
    ReadGroup(slot, [&](const service::Rows& rows) {
      is_migrating |= service::HasRunningBackfill(rows);
    });
  return is_migrating;
}

void PendingWork::Skip(Duration time) {
  ++world_.marks()[kMarkTimeSkipped.name];
  for (uint32_t slot = 0; slot <= model_.slots(); ++slot) {
    model_.shift(slot).time += time;
    model_.shift(slot).owed += time;
  }
}

void PendingWork::Look() {
  if (world_.now() < next_look_ || world_.now() > start_ + horizon_ * 3 / 4 || IsSkipping()) return;
  const Timers timers = ReadTimers();
  const bool skips = timers.earliest_far && !timers.latest_near && !timers.has_retries;
  if (skips) Skip(*timers.earliest_far);
  next_look_ = world_.now() + horizon_ / (skips ? 4 : 30);
}

void PendingWork::NoteQueued() {
  for (uint32_t slot = 0; slot <= model_.slots(); ++slot) {
    ReadGroup(slot, [&](const service::Rows& rows) {
      Queued& queued = queued_.emplace_back(Queued{rows.GetNumber(service::kLastMessageKey), {}});
      for (const service::SentCount& count : service::ChannelCounts::Read(rows, model_.slots()).to)
        queued.letters.push_back(count.sent);
    });
  }
}

std::optional<std::string> PendingWork::Undelivered(uint32_t slot) {
  // The receivers of a backup's messages are not in the simulation.
  const uint64_t first =
      model_.start() != nullptr ? model_.start()->groups.at(slot).last_message + 1 : 0;
  std::optional<std::string> found;
  ReadGroup(slot, [&](const service::Rows& rows) {
    const std::vector<uint64_t> received = service::ChannelCounts::Read(rows, model_.slots()).from;
    for (uint32_t source = 0; source <= model_.slots(); ++source) {
      if (received[source] < queued_[source].letters[slot])
        found = absl::StrCat("an inbox message does not arrive: from ", service::GroupName(source),
                             " to ", service::GroupName(slot));
    }
    for (const char* range :
         {service::kDeadLetters, service::kPausedMessages, service::kQueuedMessages}) {
      for (const machine::Row& row : rows.Scan({.prefix = range, .limit = kExaminedRowsMax})) {
        const auto message = service::StoredMessage::Decode(row.value);
        if (found || message.notes.is_of_inbox || message.id < first ||
            message.id > queued_[slot].last_message)
          continue;
        if (model_.script().parts().allows_undelivered) {
          ++world_.marks()["exemption.undelivered_message"];
          return;
        }
        found =
            absl::StrCat("an outbox does not deliver: the message ",
                         model_.group(slot).text().Argument(service::Handlers::Kind::kOutbox,
                                                            message.outbox, message.bytes),
                         " of ", service::Quoted(message.outbox), " has failed ", message.failures,
                         " times (", message.notes.error, "). ",
                         IsKeyInDoubt(message.notes.error) ? kNameKeysAdvice : kAddReceiverAdvice);
      }
    }
  });
  return found;
}

std::optional<checkers::Violation> PendingWork::Pending() {
  checkers::Violation waits{"liveness", "the timers do not advance", "cluster"};
  if (auto upgrade = UnfinishedUpgrade(model_)) return upgrade;
  if (IsSkipping()) return waits;
  if (queued_.empty()) {
    NoteQueued();
    if (const auto near = ReadTimers().latest_near)
      waits_until_ =
          std::min(last_wait_, world_.now() + std::max(*near, Duration(0)) + kTimerMargin);
  }
  for (uint32_t slot = 0; slot <= model_.slots(); ++slot) {
    if (auto problem = Undelivered(slot))
      return {{"delivery", *std::move(problem), service::GroupName(slot)}};
  }
  if (world_.now() < waits_until_ || (world_.now() < last_wait_ && IsMigrating())) return waits;
  if (final_skips_ == kFinalSkips || world_.now() >= last_wait_) return std::nullopt;
  const std::optional<Duration> far = ReadTimers().latest_far;
  if (!far) return std::nullopt;
  ++final_skips_;
  queued_.clear();
  Skip(*far + kTimerMargin);
  return waits;
}

}  // namespace lockstep::sim
