// A service's own metrics, for /metrics. With slots, each has the label `slot`.
//
// A name has lowercase letters, digits and underscores, and does not begin with lockstep_, etcd_,
// grpc_ or process_. The texts are borrowed for the life of the service.
#ifndef LOCKSTEP_LOCKSTEP_METRICS_H_
#define LOCKSTEP_LOCKSTEP_METRICS_H_

#include <cstdint>
#include <string_view>

#include "lockstep/table.h"

namespace lockstep {

// Counts where View::Log would log, so a replay adds nothing and the sum over all members is the
// cluster's total. A run that fails or waits does not count.
struct CounterMetric final {
  std::string_view name;
  std::string_view help;

  void Add(View& view, uint64_t amount = 1) const { view.Count(*this, amount); }
};

// Its handler, `int64_t(View&)`, runs on the leader at each scrape. It should read only a few rows.
struct GaugeMetric final {
  std::string_view name;
  std::string_view help;
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_METRICS_H_
