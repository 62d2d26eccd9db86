#include "framework/service/backlog.h"

#include <algorithm>

#include "absl/functional/function_ref.h"
#include "framework/service/backfills.h"
#include "framework/service/outbox.h"
#include "framework/service/service_format.h"
#include "framework/service/timers.h"

namespace lockstep::service {
namespace {

void VisitFirstRows(const Rows& own, const char* range,
                    absl::FunctionRef<void(const machine::Row&)> visit) {
  constexpr size_t kRowsMax = 10'000;
  constexpr size_t kBytesMax = size_t{16} << 20;
  internal::RowCursor rows = own.Walk({.prefix = range, .limit = kRowsMax});
  for (size_t bytes = 0;
       const machine::Row* const row = bytes < kBytesMax ? rows.Next() : nullptr;) {
    visit(*row);
    bytes += row->value.size();
  }
}

void AddWork(const Backlog::Work& added, std::vector<Backlog::Work>& all) {
  const auto known = std::ranges::find(all, added.name, &Backlog::Work::name);
  if (known == all.end()) return all.push_back(added);
  known->pending += added.pending;
  known->stuck += added.stuck;
  known->dead += added.dead;
  if (known->error.empty()) known->error = added.error;
}

}  // namespace

Backlog Backlog::Read(const Rows& own) {
  Backlog backlog;
  for (const char* range : {kDeadLetters, kPausedMessages, kQueuedMessages, kOrderedMessages}) {
    VisitFirstRows(own, range, [&](const machine::Row& row) {
      const StoredMessage message = StoredMessage::Decode(row.value);
      const bool is_dead = row.key.starts_with(kDeadLetters);
      const bool is_stuck = !is_dead && message.failures >= kStuckFailures;
      AddWork({message.outbox, is_dead ? 0u : 1u, is_stuck ? 1u : 0u, is_dead ? 1u : 0u,
               is_dead || is_stuck ? message.notes.error : ""},
              backlog.messages);
    });
  }
  VisitFirstRows(own, kFailingTimers, [&](const machine::Row& row) {
    AddWork({TimerIdOf(row.key).name, 1, 1, 0, row.value}, backlog.timers);
  });
  for (const auto& [id, state] : UnfinishedBackfills(own))
    backlog.backfills.push_back({DescribeBackfill(id), state.rows, state.error});
  return backlog;
}

void Backlog::Add(const Backlog& other) {
  for (const Work& work : other.messages) AddWork(work, messages);
  for (const Work& work : other.timers) AddWork(work, timers);
  backfills.insert(backfills.end(), other.backfills.begin(), other.backfills.end());
}

}  // namespace lockstep::service
