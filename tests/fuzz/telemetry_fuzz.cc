// A traceparent header that is accepted contains the ids that were read from it. No response of a
// collector is read out of bounds.
#include <cstdint>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/telemetry/otlp.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  if (const auto context = lockstep::telemetry::ParseTraceParent(bytes)) {
    CHECK(bytes.substr(3).starts_with(
        absl::StrCat(context->TraceId(), "-", absl::Hex(context->parent, absl::kZeroPad16))));
  }
  if (lockstep::telemetry::RejectedSpans(bytes) > 0) CHECK_GE(size, 4u);
  return 0;
}
