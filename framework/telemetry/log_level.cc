#include "framework/telemetry/log_level.h"

#include <algorithm>
#include <string>

#include "absl/strings/match.h"

namespace lockstep::telemetry {
namespace {

using runtime::TraceLevel;

struct NamedLevel final {
  const char* name;
  TraceLevel level;
};

// A level's own name comes before its aliases.
constexpr NamedLevel kLevels[] = {{"debug", TraceLevel::kDebug},  {"info", TraceLevel::kInfo},
                                  {"warn", TraceLevel::kWarning}, {"warning", TraceLevel::kWarning},
                                  {"error", TraceLevel::kError},  {"dpanic", TraceLevel::kError},
                                  {"panic", TraceLevel::kError},  {"fatal", TraceLevel::kError}};

const char* NameOf(TraceLevel level) {
  return std::ranges::find(kLevels, level, &NamedLevel::level)->name;
}

}  // namespace

std::optional<TraceLevel> ParseLogLevel(absl::string_view name) {
  for (const NamedLevel& one : kLevels) {
    if (absl::EqualsIgnoreCase(name, one.name)) return one.level;
  }
  return std::nullopt;
}

edge::UnaryHandler LogLevelHandler(const Options& options, runtime::Trace& trace) {
  return [&options, &trace](Fiber&, const edge::GrpcRequest& request, std::string* response) {
    const TraceLevel before = options.log_level(std::nullopt);
    const auto wanted = request.message.empty() ? before : ParseLogLevel(request.message);
    if (!wanted) {
      return edge::GrpcStatus(edge::GrpcCode::kInvalidArgument,
                              "the log level is unknown: use debug, info, warn or error");
    }
    if (*wanted != before) {
      // The lower of two different levels always lets a warning through.
      options.log_level(std::min(before, *wanted));
      trace.Emit(TraceLevel::kWarning, "serve.log_level",
                 {{"from", NameOf(before)}, {"to", NameOf(*wanted)}, {"client", request.peer}});
    }
    *response = NameOf(options.log_level(wanted));
    return edge::GrpcStatus();
  };
}

}  // namespace lockstep::telemetry
