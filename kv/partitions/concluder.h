// Concluder: resolves the parts of decided transactions, after their clients have been answered.
//
// Each partition gets one command at a time, with all that has gathered for it. What fails is
// dropped: the partition's leader finds the unfinished vote and begins again (upkeep.h).
//
// A resolution that nobody waits for goes with the next write to its partition, and shares its
// messages and data syncs.
#ifndef LOCKSTEP_KV_PARTITIONS_CONCLUDER_H_
#define LOCKSTEP_KV_PARTITIONS_CONCLUDER_H_

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "framework/fiber/sync.h"
#include "kv/partitions/partitions.h"

namespace lockstep::ranges {

class Concluder final {
 public:
  explicit Concluder(Partitions& partitions) : partitions_(partitions) {}

  enum class Finish : uint8_t { kNever, kLazily, kAtOnce };
  // `commit`: the transaction's stamp; with 0 it is aborted. Votes may be finished only if `parts`
  // are the partitions that have answered for all of its anchors. Does not suspend.
  void Add(const std::string& id, Stamp commit, const std::vector<const Partition*>& parts,
           Finish finish);
  // A write to the partition is about to be proposed. Does not suspend.
  void OnWrite(const Partition& partition);
  // Somebody has met a lock in the partition, so its resolutions do not wait for a while. Does not
  // suspend.
  void Hurry(const Partition& partition);
  // Whether that part has been added, and has neither been resolved nor dropped.
  bool Has(const Partition& partition, const std::string& id) const;

  // Does the work, until it is unwound.
  [[noreturn]] void Run(Fiber& fiber);

 private:
  struct Decided final {
    std::string id;
    Stamp commit = 0;
    std::vector<GroupId> parts;
    size_t unresolved = 0;
    Finish finish = Finish::kLazily;
  };
  struct Queue final {
    Partition partition;
    std::vector<std::shared_ptr<Decided>> resolve;
    std::vector<std::shared_ptr<Decided>> resolving;  // in the command that is under way
    std::vector<std::string> finish;
    MonoTime hurries_until;
    bool is_due = false;
    bool has_sender = false;
    fiber::WaitQueue work;
  };

  Queue& QueueOf(const Partition& partition);
  bool IsUrgent(const Queue& queue) const;
  // Until the queue is empty.
  void Send(Fiber& fiber, Queue& queue);
  void Wake(Queue& queue);

  Partitions& partitions_;
  std::map<GroupId, Queue> queues_;
  std::vector<GroupId> without_sender_;
  fiber::WaitQueue work_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_CONCLUDER_H_
