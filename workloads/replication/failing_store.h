// A store in which one chosen read, commit or flush fails without effect.
#ifndef LOCKSTEP_WORKLOADS_REPLICATION_FAILING_STORE_H_
#define LOCKSTEP_WORKLOADS_REPLICATION_FAILING_STORE_H_

#include <cstdint>
#include <limits>
#include <memory>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::replication {

struct Countdown final {
  absl::Status Count() {
    return good_calls-- == 0 ? absl::UnavailableError("injected") : absl::OkStatus();
  }
  bool has_failed() const { return good_calls < 0; }

  int64_t good_calls = std::numeric_limits<int64_t>::max();
};

// `countdown` is borrowed. An iterator counts as one read.
std::unique_ptr<machine::OrderedStore> WithFailure(std::unique_ptr<machine::OrderedStore> store,
                                                   Countdown& countdown);

// Runs `work` on copies of the stores, a few times, each time with another call failing. It must
// return that call's error. The stores stay as they are.
absl::Status CheckFailedStoreCalls(
    Fiber& fiber, const std::vector<machine::GroupStore*>& stores, uint64_t seed,
    absl::FunctionRef<absl::Status(const std::vector<machine::GroupStore*>& copies)> work);

}  // namespace lockstep::replication

#endif  // LOCKSTEP_WORKLOADS_REPLICATION_FAILING_STORE_H_
