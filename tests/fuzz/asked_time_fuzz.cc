// The dates in a question to agent memory.
#include <cstdint>
#include <string_view>

#include "docs-memory/memory/asked_time.h"
#include "docs-memory/memory/memory.h"
#include "docs-memory/memory/periods.h"
#include "framework/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace memory = lockstep::docs::memory;
  const std::string_view question(reinterpret_cast<const char*>(data), size);
  // Samoa has changed its clocks at midnight, and has skipped a day.
  const memory::Calendar calendar{
      *lockstep::docs::TimeZone::Find(size % 2 == 0 ? "UTC" : "Pacific/Apia")};
  for (const int64_t now_ms : {memory::ClampDate(INT64_MIN), int64_t{0}, int64_t{1'710'331'200'000},
                               memory::ClampDate(INT64_MAX)}) {
    for (const memory::Period& period : calendar.PeriodsIn(question, now_ms).periods)
      CHECK(period.begin_ms < period.end_ms);
    const memory::AskedTime asked =
        memory::ReadAskedTime(question, memory::Cutoff::Present(now_ms), calendar);
    CHECK(asked.first.ms <= asked.last.ms);
    CHECK(asked.last.ms <= memory::kEndOfTimeMs);
  }
  return 0;
}
