// SplitPayments: an outbox whose handler makes several calls, and the oracle of their keys.
#ifndef LOCKSTEP_WORKLOADS_SIMULATOR_SPLIT_PAYMENTS_H_
#define LOCKSTEP_WORKLOADS_SIMULATOR_SPLIT_PAYMENTS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "lockstep/scenario.h"
#include "lockstep/service.h"

namespace lockstep::cli {

// Each step of each payment must reach the provider with one key, which no other step has.
class SplitPayments final {
 public:
  static void AddHandlers(Service& service);

  // Adds the provider and the checks. Borrows the scenario.
  explicit SplitPayments(Scenario& run);

  void Pay(Turn& turn);

 private:
  int Answer(const edge::HttpRequest& request);
  absl::Status CheckPaid() const;

  Scenario& run_;
  uint64_t payments_ = 0;
  std::set<uint64_t> committed_;
  std::map<std::string, std::string> keys_;   // by step
  std::map<std::string, std::string> steps_;  // by key
};

}  // namespace lockstep::cli

#endif  // LOCKSTEP_WORKLOADS_SIMULATOR_SPLIT_PAYMENTS_H_
