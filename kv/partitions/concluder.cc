#include "kv/partitions/concluder.h"

#include <algorithm>
#include <utility>

#include "framework/base/check.h"
#include "kv/partitions/proto/partition.pb.h"

namespace lockstep::ranges {
namespace {

constexpr Duration kConcludeTimeout = Seconds(3);
// The longest that a resolution waits for a write to go with.
constexpr Duration kResolveDelay = Milliseconds(50);
// Where one lock was met, more will be.
constexpr Duration kHurryFor = Milliseconds(100);

}  // namespace

Concluder::Queue& Concluder::QueueOf(const Partition& partition) {
  const auto [entry, is_new] = queues_.try_emplace(partition.group);
  if (is_new) entry->second.partition = partition;
  return entry->second;
}

void Concluder::Add(const std::string& id, Stamp commit, const std::vector<const Partition*>& parts,
                    Finish finish) {
  const auto decided = std::make_shared<Decided>(Decided{id, commit, {}, parts.size(), finish});
  for (const Partition* partition : parts) {
    decided->parts.push_back(partition->group);
    Queue& queue = QueueOf(*partition);
    queue.resolve.push_back(decided);
    queue.is_due |= finish == Finish::kAtOnce;
    Wake(queue);
    // Other nodes cannot tell from the votes that it is aborted, and its client will try again.
    if (commit == 0) Hurry(*partition);
    if (IsUrgent(queue)) queue.work.WakeOne();
  }
}

void Concluder::OnWrite(const Partition& partition) {
  Queue& queue = QueueOf(partition);
  if (!queue.resolve.empty()) queue.work.WakeOne();
}

void Concluder::Hurry(const Partition& partition) {
  Queue& queue = QueueOf(partition);
  queue.hurries_until = partitions_.now() + kHurryFor;
  if (IsUrgent(queue)) queue.work.WakeOne();
}

bool Concluder::IsUrgent(const Queue& queue) const {
  return queue.is_due || (!queue.resolve.empty() && partitions_.now() < queue.hurries_until);
}

bool Concluder::Has(const Partition& partition, const std::string& id) const {
  const auto found = queues_.find(partition.group);
  if (found == queues_.end()) return false;
  const auto is_it = [&](const auto& decided) { return decided->id == id; };
  return std::ranges::any_of(found->second.resolve, is_it) ||
         std::ranges::any_of(found->second.resolving, is_it);
}

void Concluder::Wake(Queue& queue) {
  if (std::exchange(queue.has_sender, true)) return;
  without_sender_.push_back(queue.partition.group);
  work_.WakeOne();
}

void Concluder::Run(Fiber& fiber) {
  fiber::Scope senders(fiber.scheduler());
  for (;;) {
    for (const GroupId group : std::exchange(without_sender_, {})) {
      senders.Spawn("ranges.conclude", [this, group](Fiber& own) { Send(own, queues_.at(group)); });
    }
    work_.Wait(fiber);
  }
}

void Concluder::Send(Fiber& fiber, Queue& queue) {
  while (!queue.resolve.empty() || !queue.finish.empty()) {
    if (!IsUrgent(queue)) queue.work.Wait(fiber, fiber.now() + kResolveDelay);
    queue.is_due = false;
    queue.resolving = std::exchange(queue.resolve, {});
    internal::Command command;
    internal::Conclude& conclude = *command.mutable_conclude();
    for (const auto& decided : queue.resolving) {
      internal::Conclude::Resolution& one = *conclude.add_resolve();
      one.set_id(decided->id);
      one.set_stamp(decided->commit);
    }
    for (std::string& id : std::exchange(queue.finish, {})) conclude.add_finish(std::move(id));
    const auto result = partitions_.Propose(
        fiber, queue.partition, command, fiber.now() + kConcludeTimeout, machine::Purpose::kUpkeep);
    const std::vector<std::shared_ptr<Decided>> resolved = std::exchange(queue.resolving, {});
    if (!result.ok()) continue;
    for (const auto& decided : resolved) {
      CHECK_GT(decided->unresolved, 0u);
      if (--decided->unresolved > 0 || decided->commit == 0 || decided->finish == Finish::kNever)
        continue;
      for (const GroupId group : decided->parts) {
        Queue& part = queues_.at(group);
        part.finish.push_back(decided->id);
        Wake(part);
        part.is_due |= decided->finish == Finish::kAtOnce;
        if (part.is_due) part.work.WakeOne();
      }
    }
  }
  queue.has_sender = false;
}

}  // namespace lockstep::ranges
