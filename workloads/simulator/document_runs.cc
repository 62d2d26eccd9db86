#include "workloads/simulator/document_runs.h"

#include <array>
#include <string>

#include "absl/strings/escaping.h"
#include "framework/base/checksum.h"
#include "framework/base/random.h"
#include "sim/small_limits_scope.h"
#include "workloads/documents/devices_universe.h"
#include "workloads/documents/memory_universe.h"
#include "workloads/documents/names_universe.h"
#include "workloads/documents/reference/hub_universe.h"
#include "workloads/documents/reference/reference_universe.h"
#include "workloads/documents/share_universe.h"
#include "workloads/documents/sync_universe.h"
#include "workloads/documents/transaction_universe.h"
#include "workloads/documents/universe.h"
#include "workloads/documents/vector_universe.h"
#include "workloads/simulator/seed_mix.h"

namespace lockstep::cli {
namespace {

sim::RunResult ResultOf(const sim::Tape& tape, const char* oracle, const std::string& failure,
                        uint64_t hash, uint64_t operations) {
  sim::RunResult result;
  result.seed = tape.seed;
  result.tape = tape;
  result.hash = hash;
  result.invoked = result.completed = operations;
  // A failure may quote any bytes, and results travel as JSON.
  if (!failure.empty()) result.violation = {oracle, absl::CHexEscape(failure), "document store"};
  return result;
}

}  // namespace

sim::RunResult RunDocuments(uint64_t seed, const sim::Tape* replay) {
  if (base::KeyedDraw(seed, "documents.reference", 0, 0) % 2 == 0)
    return docs::reference::RunReferenceUniverse(seed, replay);
  sim::SmallLimitsScope limits(seed, replay);
  constexpr std::array kRuns = {docs::RunUniverse, docs::RunTransactionUniverse,
                                docs::RunVectorUniverse, docs::RunNamesUniverse};
  const uint64_t kind = base::KeyedDraw(seed, "documents.kind", 0, 0) % (kRuns.size() + 1);
  if (kind == kRuns.size()) {
    const docs::MemoryUniverseReport report = docs::RunMemoryUniverse(seed);
    return ResultOf(limits.tape(), "agent memory", report.failure,
                    base::Checksum64(report.answers, 0), report.acknowledged);
  }
  const docs::UniverseReport report =
      kRuns[kind]({.seed = seed, .operator_mistakes = HasOperatorMistakes(seed)});
  return ResultOf(limits.tape(), "documents", report.failure, report.hash, report.writes);
}

sim::RunResult RunSharing(uint64_t seed, const sim::Tape* replay) {
  if (base::KeyedDraw(seed, "sharing.reference", 0, 0) % 3 == 0)
    return docs::reference::RunHubUniverse(seed, replay);
  sim::SmallLimitsScope limits(seed, replay);
  const docs::ShareReport report = docs::RunShareUniverse(seed);
  return ResultOf(limits.tape(), "sharing", report.failure, report.hash, 0);
}

sim::RunResult RunSync(uint64_t seed, const sim::Tape* replay) {
  sim::SmallLimitsScope limits(seed, replay);
  if (base::KeyedDraw(seed, "sync.devices", 0, 0) % 4 == 0) {
    const docs::DevicesReport report = docs::RunDevicesUniverse({.seed = seed});
    return ResultOf(limits.tape(), "devices", report.failure, base::Checksum64(report.documents, 0),
                    report.writes);
  }
  const docs::SyncUniverseReport report =
      docs::RunSyncUniverse({.seed = docs::kFirstSeedWithHubWriters + seed,
                             .operator_mistakes = HasOperatorMistakes(seed)});
  sim::RunResult result =
      ResultOf(limits.tape(), "sync", report.failure, report.hash, report.acknowledged);
  result.virtual_time = Milliseconds(report.virtual_ms);
  return result;
}

}  // namespace lockstep::cli
