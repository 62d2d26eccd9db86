// The load that the leader of either counter puts on itself, and its measurement.
#ifndef LOCKSTEP_BENCH_COUNTER_COUNTER_LOAD_H_
#define LOCKSTEP_BENCH_COUNTER_COUNTER_LOAD_H_

#include <cstdint>
#include <cstdio>
#include <random>
#include <string>

#include "absl/strings/str_cat.h"
#include "bench/histogram.h"

namespace lockstep::bench {

class CounterLoad final {
 public:
  // The name that the next command adds to.
  std::string NextName() { return absl::StrCat("page-views/", random_() % kNames); }

  // Counts an answered command. Prints a line of JSON for each full second.
  void Record(Duration sent, Duration now) {
    if (window_start_ == Duration(0)) window_start_ = sent;
    latencies_.Record(now - sent);
    if (now - window_start_ < Seconds(1)) return;
    const std::string line = absl::StrCat(R"({"commands": )", latencies_.count(), R"(, "ns": )",
                                          (now - window_start_).count(), R"(, "p99_ns": )",
                                          latencies_.Percentile(99).count(), "}");
    std::puts(line.c_str());
    std::fflush(stdout);
    latencies_.Clear();
    window_start_ = now;
  }

 private:
  static constexpr uint32_t kNames = 10'000;

  std::minstd_rand random_{std::random_device()()};
  Histogram latencies_;
  Duration window_start_{0};
};

}  // namespace lockstep::bench

#endif  // LOCKSTEP_BENCH_COUNTER_COUNTER_LOAD_H_
