// WatchSimWorkload: etcd clients that write and watch in a simulated cluster, over HTTP/2.
#ifndef LOCKSTEP_WORKLOADS_KV_WATCH_SIM_WORKLOAD_H_
#define LOCKSTEP_WORKLOADS_KV_WATCH_SIM_WORKLOAD_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "checkers/kv_history.h"
#include "framework/base/random.h"
#include "framework/edge/grpc/grpc_client.h"
#include "sim/cluster/workload.h"
#include "workloads/kv/applied_log.h"
#include "workloads/kv/watch_session.h"

namespace lockstep::kv {

// Clients put, delete, change several keys at once and compact; and they watch: from revisions
// around the present, with all options, on one node and then on another, where they go on. Whatever
// they are told is compared with what the replicas did. In the end every watch has to be complete.
class WatchSimWorkload final : public sim::Workload {
 public:
  struct Options {
    uint32_t keys = 6;
    Duration request_timeout = Seconds(2);
    // That a node which answers reads may take to send a watch what it lacks.
    Duration settle_limit = Seconds(10);
    // Limits of a node, in a share of the universes: watches of a client, streams of all.
    uint64_t watches_max = 6;
    uint64_t streams_max = 12;
  };

  // Makes the workloads of universes, one for each group that has clients.
  static std::function<std::unique_ptr<sim::Workload>(sim::World&)> Factory(const Options& options);

  // `logs`: of this universe. A limit of 0 is none.
  WatchSimWorkload(const Options& options, std::shared_ptr<AppliedLogs> logs);

  void Configure(replica::NodeOptions& options) override;
  void RunClient(Fiber& fiber, runtime::Environment& environment,
                 const sim::ClientPlan& plan) override;
  bool HasFailed() const override { return judge_.violation.has_value(); }
  std::optional<checkers::Violation> Check() override { return judge_.violation; }
  uint64_t invoked() const override { return invoked_; }
  uint64_t completed() const override { return completed_; }

 private:
  struct Client;

  std::string Key(uint64_t number) const;
  void Act(Fiber& fiber, Client& client);
  void Write(Fiber& fiber, Client& client);
  checkers::KvRequest NextWrite(Client& client) const;
  // A transaction that puts a key and deletes it, which is two events of one revision.
  void ChangeTwice(Fiber& fiber, Client& client);
  void Watch(Fiber& fiber, Client& client);
  WatchPlan NextPlan(Client& client) const;
  // Goes on with the watches of a stream on another one, perhaps of another node.
  void MoveOn(Fiber& fiber, Client& client, size_t place);
  void Settle(Fiber& fiber, Client& client, WatchSession& session, size_t endpoint);
  // A node with room for another stream takes it.
  void TryRoom(Fiber& fiber, Client& client);
  std::unique_ptr<WatchSession> Open(Fiber& fiber, Client& client, size_t endpoint,
                                     bool needs_leader);

  Options options_;
  WatchJudge judge_;
  AppliedLog log_;
  std::shared_ptr<AppliedLogs> logs_;
  const char letter_;  // that this group's keys begin with
  // By node, then by client.
  std::map<size_t, std::map<uint32_t, WatchCount>> counts_;
  uint64_t invoked_ = 0;
  uint64_t completed_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_WATCH_SIM_WORKLOAD_H_
