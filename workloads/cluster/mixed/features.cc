#include "workloads/cluster/mixed/features.h"

#include <tuple>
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

constexpr std::tuple<Preset, Feature, uint64_t> kPresetShares[] = {
    {Preset::kKubernetes, Feature::kKubernetes, 100},
    {Preset::kLeases, Feature::kLeases, 100},
    {Preset::kLeases, Feature::kLeaseTiming, 100},
    {Preset::kUsers, Feature::kAuth, 100},
    {Preset::kUsers, Feature::kFreshDenials, 100},
    {Preset::kUsers, Feature::kOldMembers, 50},
    {Preset::kUsers, Feature::kUserRate, 25},
    {Preset::kUsers, Feature::kUserSpace, 33},
    {Preset::kUsers, Feature::kAuditLog, 50},
    {Preset::kWatches, Feature::kWatches, 100},
    {Preset::kWatches, Feature::kCompaction, 100},
    {Preset::kWatches, Feature::kLastingWatches, 100},
    {Preset::kWatches, Feature::kOldMembers, 50},
    {Preset::kWatches, Feature::kWatchLimit, 25},
    {Preset::kWatches, Feature::kStreamLimit, 25},
};

}  // namespace

Features Features::Draw(uint64_t seed) {
  uint32_t bits = 0;
  for (uint32_t i = 0; i < std::size(kFeatureShares); ++i) {
    if (base::KeyedDraw(seed, "mixed.feature", i, 0) % 100 < kFeatureShares[i].second)
      bits |= 1U << i;
  }
  return Features(bits);
}

Features Features::Draw(uint64_t seed, Preset preset) {
  Features features = Features(0).With(Feature::kKv);
  for (const auto& [owner, feature, percent] : kPresetShares) {
    const uint64_t drawn =
        base::KeyedDraw(seed, "mixed.feature", static_cast<uint64_t>(feature), 0);
    if (owner == preset && drawn % 100 < percent) features = features.With(feature);
  }
  return features;
}

Features Features::All() { return Features((1U << std::size(kFeatureShares)) - 1); }

std::string Features::ToString() const {
  std::string text;
  for (uint32_t i = 0; i < std::size(kFeatureShares); ++i) {
    if (Has(static_cast<Feature>(i)))
      absl::StrAppend(&text, i == 0 ? "" : "+", kFeatureShares[i].first);
  }
  return text;
}

}  // namespace lockstep::mixed
