#include "workloads/kv/retention_monitor.h"

#include "absl/strings/str_cat.h"

namespace lockstep::kv {
namespace {

constexpr int64_t kPpm = 1'000'000;

}  // namespace

std::optional<checkers::Violation> RetentionMonitor::Check(int64_t now_ns, int64_t drift_ppm,
                                                           int64_t revision,
                                                           const std::string& what) const {
  if (revision < asked_) return std::nullopt;
  // (Drift is a share of true time; twice as much covers that of the longer, fast one.)
  const int64_t kept_ns = retention_.count() - retention_.count() / kPpm * 2 * drift_ppm;
  for (const Write& write : writes_) {
    const int64_t age_ns = now_ns - write.called_ns;
    if (write.revision > revision + 1 || age_ns >= kept_ns) continue;
    return checkers::Violation{
        "retention",
        absl::StrCat(what, " was refused as compacted at ", now_ns, " ns, although revision ",
                     write.revision, " was written at ", write.called_ns,
                     " ns or later, and states are kept for ", retention_ / Milliseconds(1), " ms"),
        "client"};
  }
  return std::nullopt;
}

}  // namespace lockstep::kv
