// PortBudget: which limits a client port shares with the node's other ports, and among its threads.
#ifndef LOCKSTEP_FRAMEWORK_NODE_PORT_BUDGET_H_
#define LOCKSTEP_FRAMEWORK_NODE_PORT_BUDGET_H_

#include <cstddef>
#include <memory>

#include "framework/edge/grpc/grpc_budget.h"
#include "framework/edge/shared_count.h"

namespace lockstep::replica {

// Copies share their counts, and may go to other threads.
class PortBudget final {
 public:
  // For a port that shares this one's bytes of requests and responses. Whatever the others hold, it
  // may use an eighth of them, and this one half. It counts its own streams: they stay open for
  // days, so one keyspace could lock the others out.
  PortBudget ForFurtherPort() const {
    PortBudget further;
    further.bytes_ = bytes_;
    further.divisor_ = 4;
    return further;
  }

  // Call it for each of the port's `servers`, before its first connection.
  void Bind(edge::GrpcBudget& server, size_t servers) const {
    server.Join(bytes_, servers * divisor_);
    server.streams.Join(streams_);
  }

 private:
  std::shared_ptr<edge::GrpcBudgetPool> bytes_ = std::make_shared<edge::GrpcBudgetPool>();
  std::shared_ptr<edge::SharedCount> streams_ = std::make_shared<edge::SharedCount>();
  size_t divisor_ = 1;  // of the guaranteed share
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_PORT_BUDGET_H_
