#include "ranges/concluder.h"

#include <utility>

#include "ranges/proto/partition.pb.h"

namespace lockstep::ranges {
namespace {

constexpr Duration kConcludeTimeout = Seconds(3);
// Nobody waits for a vote to be finished, so that waits for a resolution to travel with.
constexpr Duration kFinishDelay = Milliseconds(100);

}  // namespace

void Concluder::Add(const std::string& id, Stamp commit,
                    const std::vector<const Partition*>& parts) {
  const auto decided = std::make_shared<Decided>(Decided{id, commit, {}, parts.size()});
  for (const Partition* partition : parts) {
    decided->parts.push_back(partition->group);
    const auto [entry, is_new] = queues_.try_emplace(partition->group);
    Queue& queue = entry->second;
    if (is_new) queue.partition = *partition;
    queue.resolve.push_back(decided);
    queue.work.WakeOne();
    Wake(queue);
  }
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
    if (queue.resolve.empty()) queue.work.Wait(fiber, fiber.now() + kFinishDelay);
    const std::vector<std::shared_ptr<Decided>> resolved = std::exchange(queue.resolve, {});
    internal::Command command;
    internal::Conclude& conclude = *command.mutable_conclude();
    for (const auto& decided : resolved) {
      internal::Conclude::Resolution& one = *conclude.add_resolve();
      one.set_id(decided->id);
      one.set_stamp(decided->commit);
    }
    for (std::string& id : std::exchange(queue.finish, {})) conclude.add_finish(std::move(id));
    const auto result = partitions_.Propose(
        fiber, queue.partition, command, fiber.now() + kConcludeTimeout, machine::Purpose::kUpkeep);
    if (!result.ok()) continue;
    for (const auto& decided : resolved) {
      if (--decided->unresolved > 0 || decided->commit == 0) continue;
      for (const GroupId group : decided->parts) {
        queues_.at(group).finish.push_back(decided->id);
        Wake(queues_.at(group));
      }
    }
  }
  queue.has_sender = false;
}

}  // namespace lockstep::ranges
