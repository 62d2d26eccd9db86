#include "workloads/cluster/mixed/features.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/random.h"

namespace lockstep::mixed {
namespace {

// In the order of Feature, with the percentage of seeds that have it.
constexpr std::pair<const char*, uint64_t> kFeatureShares[] = {
    {"kv", 100},       {"watches", 60}, {"leases", 65},    {"auth", 50},       {"locks", 35},
    {"elections", 35}, {"gateway", 20}, {"keyspaces", 30}, {"partitions", 25}, {"alarms", 25},
    {"admin", 40},     {"backups", 45}, {"compaction", 60}};

}  // namespace

Features Features::Draw(uint64_t seed) {
  uint32_t bits = 0;
  for (uint32_t i = 0; i < std::size(kFeatureShares); ++i) {
    if (base::KeyedDraw(seed, "mixed.feature", i, 0) % 100 < kFeatureShares[i].second)
      bits |= 1U << i;
  }
  return Features(bits);
}

std::string Features::ToString() const {
  std::string text;
  for (uint32_t i = 0; i < std::size(kFeatureShares); ++i) {
    if (Has(static_cast<Feature>(i)))
      absl::StrAppend(&text, i == 0 ? "" : "+", kFeatureShares[i].first);
  }
  return text;
}

}  // namespace lockstep::mixed
