// LeaseSimWorkload: clients with leases against a simulated cluster, over HTTP/2.
#ifndef LOCKSTEP_WORKLOADS_KV_LEASE_SIM_WORKLOAD_H_
#define LOCKSTEP_WORKLOADS_KV_LEASE_SIM_WORKLOAD_H_

#include <cstddef>
#include <cstdint>
#include <optional>

#include "checkers/violation.h"
#include "framework/base/time.h"
#include "sim/cluster/workload.h"
#include "workloads/kv/lost_time.h"

namespace lockstep::kv {

// Each client grants leases, gives them keys, renews them for a while and leaves them to end, moves
// keys from one to another, revokes, asks how long they have left, and reads its keys. Nobody else
// writes them, so a book (lease_book.h) says what must be there; when a lease has ended, reads of
// the past show whether all of its keys went in one revision.
class LeaseSimWorkload final : public sim::Workload {
 public:
  struct Options {
    // Of most leases, in seconds; one in ten lives ten times as long.
    int64_t ttl_min = 2;
    int64_t ttl_max = 6;
    size_t leases_max = 4;  // of a client at a time
    Duration request_timeout = Seconds(5);
    Duration short_timeout = Milliseconds(600);  // of every other client
  };

  explicit LeaseSimWorkload(const Options& options) : options_(options) {}

  void Configure(replica::NodeOptions& options) override;
  void RunClient(Fiber& fiber, runtime::Environment& environment,
                 const sim::ClientPlan& plan) override;
  bool HasFailed() const override { return violation_.has_value(); }
  std::optional<checkers::Violation> Check() override { return violation_; }
  uint64_t invoked() const override { return invoked_; }
  uint64_t completed() const override { return completed_; }

 private:
  class Client;

  Options options_;
  LostTime lost_;
  std::optional<checkers::Violation> violation_;
  uint64_t invoked_ = 0;
  uint64_t completed_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_LEASE_SIM_WORKLOAD_H_
