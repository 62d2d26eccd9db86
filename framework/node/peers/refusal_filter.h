// RefusalFilter: a refused peer dials again several times a second. This logs each reason once a
// minute, and its repetitions at debug level.
#ifndef LOCKSTEP_FRAMEWORK_NODE_PEERS_REFUSAL_FILTER_H_
#define LOCKSTEP_FRAMEWORK_NODE_PEERS_REFUSAL_FILTER_H_

#include <set>
#include <string>
#include <string_view>
#include <variant>

#include "framework/fiber/scheduler.h"
#include "framework/runtime/trace.h"

namespace lockstep::replica {

// Passes all other events on. Borrows its arguments.
class RefusalFilter final : public runtime::Trace {
 public:
  RefusalFilter(runtime::Trace& trace, const fiber::Scheduler& scheduler)
      : trace_(trace), scheduler_(scheduler) {}

  bool enabled(runtime::TraceLevel level) const override { return trace_.enabled(level); }
  void Emit(runtime::TraceLevel level, std::string_view name,
            absl::Span<const runtime::TraceField> fields) override {
    if ((name == "peer.refused" || name == "peer.refuses_us") && IsRepeated(fields))
      level = runtime::TraceLevel::kDebug;
    if (trace_.enabled(level)) trace_.Emit(level, name, fields);
  }

 private:
  static constexpr Duration kPeriod = Seconds(60);
  static constexpr size_t kLinesMax = 64;  // in one period

  bool IsRepeated(absl::Span<const runtime::TraceField> fields) {
    if (scheduler_.now() >= period_end_) {
      period_end_ = scheduler_.now() + kPeriod;
      logged_.clear();
    }
    std::string line;
    for (const runtime::TraceField& field : fields) {
      if (const auto* const peer = std::get_if<uint64_t>(&field.value))
        line += std::to_string(*peer);
      // Each attempt comes from another port.
      if (const auto* const text = std::get_if<std::string_view>(&field.value))
        line += field.key == "address" ? text->substr(0, text->rfind(':')) : *text;
    }
    return logged_.size() >= kLinesMax || !logged_.insert(line).second;
  }

  runtime::Trace& trace_;
  const fiber::Scheduler& scheduler_;
  MonoTime period_end_;
  std::set<std::string> logged_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_PEERS_REFUSAL_FILTER_H_
