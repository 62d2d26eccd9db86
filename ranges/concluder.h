// Concluder: resolves the parts of decided transactions, after their clients have been answered.
//
// Each partition gets one command at a time, with all that has gathered for it. What fails is
// dropped: the partition's leader finds the unfinished vote and begins again (upkeep.h).
#ifndef LOCKSTEP_RANGES_CONCLUDER_H_
#define LOCKSTEP_RANGES_CONCLUDER_H_

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "framework/fiber/sync.h"
#include "ranges/partitions.h"

namespace lockstep::ranges {

class Concluder final {
 public:
  explicit Concluder(Partitions& partitions) : partitions_(partitions) {}

  // `commit`: the transaction's stamp, and `parts` are all of its parts. With 0 it is aborted, and
  // any parts will do. Does not suspend.
  void Add(const std::string& id, Stamp commit, const std::vector<const Partition*>& parts);

  // Does the work, until it is unwound.
  [[noreturn]] void Run(Fiber& fiber);

 private:
  struct Decided final {
    std::string id;
    Stamp commit = 0;
    std::vector<GroupId> parts;
    size_t unresolved = 0;
  };
  struct Queue final {
    Partition partition;
    std::vector<std::shared_ptr<Decided>> resolve;
    std::vector<std::string> finish;
    bool has_sender = false;
    fiber::WaitQueue work;
  };

  // Until the queue is empty.
  void Send(Fiber& fiber, Queue& queue);
  void Wake(Queue& queue);

  Partitions& partitions_;
  std::map<GroupId, Queue> queues_;
  std::vector<GroupId> without_sender_;
  fiber::WaitQueue work_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_RANGES_CONCLUDER_H_
