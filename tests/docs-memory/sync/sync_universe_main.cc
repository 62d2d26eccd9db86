// Universes of synced stores, as many as one likes: docs_sync_universes FIRST_SEED COUNT [BUG].
// With a planted bug (M62), until it is found. "mistakes" in its place adds those of operators.
#include <cstdio>
#include <cstdlib>
#include <string_view>

#include "framework/base/mutant_on.h"
#include "workloads/documents/sync_universe.h"

int main(int argc, char** argv) {
  using lockstep::docs::SyncUniverseReport;
  const uint64_t first = argc > 1 ? std::strtoull(argv[1], nullptr, 10) : 1;
  const uint64_t count = argc > 2 ? std::strtoull(argv[2], nullptr, 10) : 100;
  const char* name = argc > 3 ? argv[3] : "0";
  const int bug = std::atoi(*name == 'M' ? name + 1 : name);
  const bool mistakes = std::string_view(name) == "mistakes";
  if (argc > 3 && !mistakes && bug == 0) {
    std::fprintf(stderr, "'%s' is no planted bug: give its number, such as M62\n", name);
    return 2;
  }
  lockstep::mutant::Plant(static_cast<lockstep::mutant::Id>(bug));
  SyncUniverseReport all;
  int failures = 0;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    const SyncUniverseReport report =
        lockstep::docs::RunSyncUniverse({.seed = seed, .operator_mistakes = mistakes});
    for (const auto& [mark, times] : report.reached) all.reached[mark] += times;
    all.acknowledged += report.acknowledged;
    all.versions += report.versions;
    all.conflicts += report.conflicts;
    all.rejected += report.rejected;
    all.power_losses += report.power_losses;
    all.restamped += report.restamped;
    all.requests += report.requests;
    all.expired += report.expired;
    all.purged += report.purged;
    all.restored += report.restored;
    all.wiped += report.wiped;
    all.rolled_back += report.rolled_back;
    all.full += report.full;
    all.spoiled += report.spoiled;
    all.replaced += report.replaced;
    all.copied += report.copied;
    all.events += report.events;
    all.erased += report.erased;
    all.interrupted += report.interrupted;
    all.hub_writes += report.hub_writes;
    all.hub_replays += report.hub_replays;
    all.virtual_ms += report.virtual_ms;
    all.hash = all.hash * 31 + report.hash;
    if (report.failure.empty()) continue;
    ++failures;
    std::printf("%s\n", report.failure.c_str());
    if (bug == 0) continue;
    std::printf("found after %llu universes\n", static_cast<unsigned long long>(seed - first + 1));
    return 0;
  }
  const auto number = [](uint64_t n) { return static_cast<unsigned long long>(n); };
  std::printf("%llu universes, %d failed, hash %016llx, %.1f s of virtual time\n", number(count),
              failures, number(all.hash), static_cast<double>(all.virtual_ms) / 1000);
  std::printf("%llu writes acknowledged, %llu versions at hubs, %llu conflicts, %llu refused\n",
              number(all.acknowledged), number(all.versions), number(all.conflicts),
              number(all.rejected));
  std::printf("%llu power losses, %llu clocks mended, %llu requests\n", number(all.power_losses),
              number(all.restamped), number(all.requests));
  std::printf(
      "%llu documents expired, %llu tombstones purged, %llu hubs restored, %llu full disks, "
      "%llu sectors spoiled, %llu disks replaced, %llu copied, %llu events, %llu documents erased, "
      "%llu comparisons interrupted\n",
      number(all.expired), number(all.purged), number(all.restored), number(all.full),
      number(all.spoiled), number(all.replaced), number(all.copied), number(all.events),
      number(all.erased), number(all.interrupted));
  std::printf("%llu writes by the JSON API, %llu of them replayed\n", number(all.hub_writes),
              number(all.hub_replays));
  std::printf("%llu hubs wiped, %llu rolled back\n", number(all.wiped), number(all.rolled_back));
  std::printf("reached:");
  for (const auto& [mark, times] : all.reached)
    std::printf(" %s=%llu", mark.c_str(), number(times));
  std::printf("\n");
  return failures == 0 ? 0 : 1;
}
