#include "framework/telemetry/trace_context.h"

#include <algorithm>
#include <charconv>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace lockstep::telemetry {
namespace {

// Version, trace id, parent id and flags. Each x is a lower-case hex digit.
constexpr std::string_view kTraceParentForm =
    "xx-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";
constexpr size_t kTraceStateBytesMax = 512;

bool FitsForm(char given, char form) {
  if (form != 'x') return given == form;
  return (given >= '0' && given <= '9') || (given >= 'a' && given <= 'f');
}

uint64_t HexValue(std::string_view digits) {
  uint64_t value = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), value, 16);
  return value;
}

}  // namespace

std::string TraceContext::TraceId() const {
  return absl::StrCat(absl::Hex(trace_high, absl::kZeroPad16),
                      absl::Hex(trace_low, absl::kZeroPad16));
}

std::optional<TraceContext> ParseTraceParent(std::string_view header) {
  const size_t size = kTraceParentForm.size();
  if (!std::ranges::equal(header.substr(0, size), kTraceParentForm, FitsForm)) return std::nullopt;
  if (header.starts_with("ff")) return std::nullopt;
  // Only later versions may append fields.
  if (header.size() > size && (header.starts_with("00") || header[size] != '-'))
    return std::nullopt;
  const TraceContext context{.trace_high = HexValue(header.substr(3, 16)),
                             .trace_low = HexValue(header.substr(19, 16)),
                             .parent = HexValue(header.substr(36, 16)),
                             .is_sampled = (HexValue(header.substr(53, 2)) & 1) != 0};
  if ((context.trace_high | context.trace_low) == 0 || context.parent == 0) return std::nullopt;
  return context;
}

bool IsUsableTraceState(std::string_view header) {
  return header.size() <= kTraceStateBytesMax && std::ranges::all_of(header, absl::ascii_isprint);
}

}  // namespace lockstep::telemetry
