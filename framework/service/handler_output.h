// What handlers log and count. None of it is replicated.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_OUTPUT_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_OUTPUT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "framework/runtime/trace.h"
#include "lockstep/metrics.h"

namespace lockstep::service {

// Of one run, until the machine knows whether it has failed or waits.
struct HandlerNotes final {
  struct Line final {
    std::string event;
    std::vector<std::pair<std::string, std::variant<int64_t, uint64_t, std::string>>> fields;
  };

  void Log(std::string_view event, std::initializer_list<runtime::TraceField> fields);

  std::vector<Line> lines;
  std::vector<std::pair<CounterMetric, uint64_t>> counts;
};

// An element of the answer to a kMetricsQuery.
struct MetricSample final {
  std::string name{};
  std::string help{};
  bool is_gauge = false;
  int64_t value = 0;
};

// Of one replica. Does not suspend.
class HandlerOutput final {
 public:
  void set_trace(runtime::Trace& trace) { trace_ = &trace; }
  void Publish(const HandlerNotes& notes, bool has_succeeded, MonoTime now);
  // For simulations. The caller gets the error.
  void NoteFailedQuery(std::string_view method, const absl::Status& error);
  std::vector<MetricSample> counters() const;

 private:
  runtime::Trace* trace_ = nullptr;
  std::map<std::string, MetricSample, std::less<>> counters_;
  MonoTime second_ends_;
  size_t lines_in_second_ = 0;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_OUTPUT_H_
