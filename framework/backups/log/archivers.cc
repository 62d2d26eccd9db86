#include "framework/backups/log/archivers.h"

#include <algorithm>
#include <optional>
#include <ranges>
#include <string>
#include <utility>

#include "framework/node/modules/group_modules.h"

namespace lockstep::backups {
namespace {

constexpr Duration kArchiverPollPause = Milliseconds(250);
constexpr Duration kKeepLogsPause = Milliseconds(500);
// After a start, it takes a while until the stored schedules are known.
constexpr Duration kStoredSchedulesWait = Seconds(30);
// Unchanged marks are repeated in every so many rounds, for members that have restarted.
constexpr uint64_t kRoundsPerRepeatedMarks = 20;

bool HasArchive(const ScheduleState& state) {
  return state.schedule.archives_log && !state.url.empty();
}

}  // namespace

Archivers::~Archivers() {
  for (Running& one : running_ | std::views::values) {
    one.fibers.reset();
    one.state->archiver.reset();
  }
}

void Archivers::Run(Fiber& fiber) {
  fiber::Scope scope(fiber.scheduler());
  Update(fiber);
  scope.Spawn("archive.keep_logs", [this](Fiber& own) { KeepLogs(own); });
  for (;;) {
    fiber.SleepFor(kArchiverPollPause);
    Update(fiber);
  }
}

void Archivers::Update(Fiber& fiber) {
  has_archive_ = std::ranges::any_of(scheduler_.Refresh(node_) | std::views::values,
                                     [](const auto& state) { return HasArchive(*state); });
  if (!has_archive_ && running_.empty()) return;
  const absl::StatusOr<std::optional<raft::Term>> led = logs_.LedTerm(fiber);
  if (!led.ok()) return;
  const std::optional<raft::Term> term = *led;
  const Scheduler::States& states = scheduler_.Refresh(node_);
  std::erase_if(running_, [&](const auto& entry) {
    const auto& [name, one] = entry;
    if (one.state->archiver->term() == term && states.contains(name) &&
        states.at(name) == one.state)
      return false;
    one.fibers->Cancel();
    one.state->archiver.reset();
    return true;
  });
  for (const auto& [name, state] : states) {
    if (term && HasArchive(*state) && !running_.contains(name)) Start(name, state, *term);
  }
}

void Archivers::Start(const std::string& name, const std::shared_ptr<ScheduleState>& state,
                      raft::Term term) {
  runtime::Environment& environment = logs_.environment();
  const auto open = [&options = scheduler_.options(), &environment, url = state->url](Fiber& own) {
    return options.open(own, environment, url);
  };
  // The state owns the archiver, and outlives every call of it.
  const auto on_gap = [&environment, name, &counted = *state](const std::string& cause) {
    ++counted.archive_gaps;
    environment.trace.Emit(
        runtime::TraceLevel::kError, "archive.gap",
        {{"schedule", name},
         {"cause", cause},
         {"advice",
          "the times from here to the next backup, which is taken now, cannot be restored"}});
  };
  state->archiver = std::make_shared<Archiver>(
      Archiver::Parts{logs_, name, term, scheduler_.options().key, open, on_gap});
  Running& one = running_[name] = {state, std::make_unique<fiber::Scope>(environment.scheduler)};
  one.fibers->Spawn("archive.write",
                    [archiver = state->archiver](Fiber& own) { archiver->Run(own); });
}

// Empty unless every archiver knows how far its target is.
replica::ArchiveMarks Archivers::CommonMarks() const {
  std::optional<replica::ArchiveMarks> common;
  for (const Running& one : running_ | std::views::values) {
    const replica::ArchiveMarks marks = one.state->archiver->marks();
    if (!common) common = marks;
    std::erase_if(*common, [&](const auto& mark) { return !marks.contains(mark.first); });
    for (auto& [group, index] : *common) index = std::min(index, marks.at(group));
  }
  return common.value_or(replica::ArchiveMarks());
}

void Archivers::KeepLogs(Fiber& fiber) {
  const bool stores_schedules =
      replica::GroupModules::OfNode(node_).manager().StoredSchedules().has_value();
  const MonoTime unknown_until =
      fiber.now() + (stores_schedules ? kStoredSchedulesWait : Duration(0));
  replica::ArchiveMarks told;
  // A call to a silent member takes long, and this node's own log must stay kept meanwhile.
  fiber::Scope telling(fiber.scheduler());
  for (uint64_t round = 0;; ++round, fiber.SleepFor(kKeepLogsPause)) {
    if (!has_archive_ && fiber.now() >= unknown_until) continue;
    const replica::ArchiveMarks marks = CommonMarks();
    const bool tells_all = marks != told || round % kRoundsPerRepeatedMarks == 0;
    told = marks;
    telling.Spawn("archive.keep", [this, marks = tells_all ? marks : replica::ArchiveMarks()](
                                      Fiber& own) { logs_.Keep(own, marks); });
  }
}

}  // namespace lockstep::backups
