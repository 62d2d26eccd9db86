// TroubledReceivers: webhooks that hang, throttle or never end their answer, and their oracle.
#ifndef LOCKSTEP_WORKLOADS_SIMULATOR_TROUBLED_RECEIVERS_H_
#define LOCKSTEP_WORKLOADS_SIMULATOR_TROUBLED_RECEIVERS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "lockstep/effects.h"
#include "lockstep/method.h"
#include "lockstep/scenario.h"

namespace lockstep::cli {

// Each message is a number, which selects the receiver. The silent receiver answers only after all
// other messages have arrived, so a run in which it holds them up does not end.
class TroubledReceivers final {
 public:
  static constexpr Command<uint64_t, Empty> kSend{"send-notices"};
  static constexpr Outbox<uint64_t> kNotices{"notices"};

  // The handlers of those two.
  static Empty Send(Transaction& tx, uint64_t batch);
  absl::Status Deliver(Delivery& delivery, uint64_t notice);

  // `are_others_delivered` stands for the service's other outboxes.
  void SetUp(Scenario& run, std::function<bool()> are_others_delivered);
  void SendBatch(Turn& turn);

 private:
  edge::HttpResponse Answer(Fiber& fiber, const Scenario& run, uint64_t notice);

  std::function<bool()> are_others_delivered_;
  uint64_t batches_ = 0;
  std::set<uint64_t> sent_;
  std::set<uint64_t> delivered_;  // as the handler saw it
  std::set<uint64_t> throttled_;
  std::map<std::pair<uint64_t, uint64_t>, MonoTime> not_before_;  // by notice and fencing token
  absl::Status verdict_;
};

}  // namespace lockstep::cli

#endif  // LOCKSTEP_WORKLOADS_SIMULATOR_TROUBLED_RECEIVERS_H_
