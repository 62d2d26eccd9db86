// OverloadWitness: whether a run without faults had a cause to answer "too many requests".
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_OVERLOAD_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_OVERLOAD_H_

#include "framework/raft/marks.h"
#include "framework/replica/marks.h"
#include "workloads/kv/exemptions.h"

namespace lockstep::mixed {

// Make it before the call.
class OverloadWitness final {
 public:
  // A write has found its client's window full during the call. The oracle "fair share" checks
  // that by its own count of the client's writes.
  bool WasWindowFull() const { return kv::TimesReached(kWindowWait) > window_waits_; }

  // A node's own proposals may meet tiny limits too, and a backlog outlasts the moment.
  bool HasMetAnyLimit() const {
    for (const marks::Mark& mark : {replica::kMarkTooManyPending, replica::kMarkWouldBeLate,
                                    replica::kMarkLogFull, raft::kMarkTooMuchUncommitted}) {
      if (kv::TimesReached(mark.name) > 0) return true;
    }
    return WasWindowFull();
  }

 private:
  static constexpr std::string_view kWindowWait = "replica.write_waits_for_window";

  const uint64_t window_waits_ = kv::TimesReached(kWindowWait);
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_OVERLOAD_H_
