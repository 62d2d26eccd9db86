// Exemptions: an oracle may waive a check only if the cause has occurred in this run.
#ifndef LOCKSTEP_WORKLOADS_KV_EXEMPTIONS_H_
#define LOCKSTEP_WORKLOADS_KV_EXEMPTIONS_H_

#include <cstdint>
#include <string_view>

#include "framework/base/marks.h"
#include "sim/cluster/exemptions.h"

namespace lockstep::kv {

// So far, by any node of the running simulation.
inline uint64_t TimesReached(std::string_view mark) {
  marks::Counts* const counts = marks::Listen(nullptr);
  marks::Listen(counts);
  return counts != nullptr && counts->contains(mark) ? counts->at(mark) : 0;
}

inline bool IsExemptByFullDisk() {
  return sim::Exempts(TimesReached("disk.was_filled") > 0, {"exemption.kv_disk_was_filled"});
}

inline bool IsExemptByFrozenClock() {
  return sim::Exempts(TimesReached("clock.stood_still") > 0, {"exemption.kv_clock_stood_still"});
}

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_EXEMPTIONS_H_
