#include "framework/service/handler_output.h"

namespace lockstep::service {
namespace {

constexpr size_t kLinesPerSecondMax = 1000;
constexpr size_t kLoggedTextBytesMax = 4096;
constexpr size_t kCountersMax = 1000;

}  // namespace

void HandlerNotes::Log(std::string_view event, std::initializer_list<runtime::TraceField> fields) {
  if (lines.size() > kLinesPerSecondMax) return;
  Line& line = lines.emplace_back(Line{std::string(event.substr(0, kLoggedTextBytesMax)), {}});
  for (const runtime::TraceField& field : fields) {
    const auto keep = [&]<typename T>(T value) {
      if constexpr (std::is_integral_v<T>) {
        line.fields.emplace_back(field.key, value);
      } else {
        line.fields.emplace_back(field.key, std::string(value.substr(0, kLoggedTextBytesMax)));
      }
    };
    std::visit(keep, field.value);
  }
}

void HandlerOutput::Publish(const HandlerNotes& notes, bool has_succeeded, MonoTime now) {
  for (const auto& [metric, amount] : notes.counts) {
    auto found = counters_.find(metric.name);
    if (found == counters_.end()) {
      if (counters_.size() == kCountersMax) continue;
      const std::string name(metric.name);
      found = counters_.emplace(name, MetricSample{name, std::string(metric.help)}).first;
    }
    if (has_succeeded)
      found->second.value =
          static_cast<int64_t>(static_cast<uint64_t>(found->second.value) + amount);
  }
  if (trace_ == nullptr || notes.lines.empty() || !trace_->enabled(runtime::TraceLevel::kInfo))
    return;
  if (now >= second_ends_) {
    second_ends_ = now + Seconds(1);
    lines_in_second_ = 0;
  }
  for (const HandlerNotes::Line& line : notes.lines) {
    if (++lines_in_second_ == kLinesPerSecondMax + 1)
      trace_->Emit(runtime::TraceLevel::kWarning, "handler.lines_dropped",
                   {{"per_second_max", uint64_t{kLinesPerSecondMax}}});
    if (lines_in_second_ > kLinesPerSecondMax) return;
    // The event is a field, so that no text of a handler passes for an event of the framework.
    std::vector<runtime::TraceField> fields = {{"what", line.event}};
    for (const auto& field : line.fields)
      std::visit([&](const auto& value) { fields.emplace_back(field.first, value); }, field.second);
    trace_->Emit(runtime::TraceLevel::kInfo, "handler.log", absl::MakeConstSpan(fields));
  }
}

void HandlerOutput::NoteFailedQuery(std::string_view method, const absl::Status& error) {
  if (trace_ == nullptr) return;
  trace_->Emit(runtime::TraceLevel::kDebug, "query.failed",
               {{"error", std::string(method) + " failed: " + std::string(error.message())}});
}

std::vector<MetricSample> HandlerOutput::counters() const {
  std::vector<MetricSample> all;
  all.reserve(counters_.size());
  for (const auto& [name, sample] : counters_) all.push_back(sample);
  return all;
}

}  // namespace lockstep::service
