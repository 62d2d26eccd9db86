#include "docs-memory/blocking/sync_conflicts.h"

#include <vector>

#include "docs-memory/store/merge_request.h"
#include "docs-memory/store/sync_reader.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr size_t kConflictsReportedMax = 100;
// The search visits every document with a queued change, and callers poll the report.
constexpr uint64_t kQueuedSearchedMax = 1000;

// Two stores often detect the same link, and nobody has to choose between those.
bool HoldsMemoryLinks(const Catalog& catalog, std::string_view collection) {
  if (!collection.ends_with(".meta")) return false;
  const CollectionInfo* const info = catalog.Find(collection.substr(0, collection.rfind('.')));
  return info != nullptr && MergeRulesOf(*info) == MergeRules::kMemory;
}

absl::Status ListConflicts(Fiber& fiber, const ReadState& state, std::vector<SyncConflict>& list) {
  for (size_t wanted = kConflictsReportedMax;; wanted *= 4) {
    ASSIGN_OR_RETURN(const auto found, ReadConflicts(fiber, state, wanted));
    list.clear();
    for (const ConflictedDocument& one : found) {
      if (!HoldsMemoryLinks(*state.catalog, one.collection))
        list.push_back({one.collection, one.id});
      if (list.size() == kConflictsReportedMax) return absl::OkStatus();
    }
    if (found.size() < wanted) return absl::OkStatus();
  }
}

}  // namespace

absl::StatusOr<SyncReport> WithConflicts(const BlockingStore& store,
                                         absl::StatusOr<SyncReport> report) {
  if (!report.ok() || report->state.scope == nullptr || report->state.queued > kQueuedSearchedMax)
    return report;
  const absl::Status listed = store.Retrying([&] {
    const ReadStateRef state = store.state();
    absl::Status status;
    store.Read([&](Fiber& fiber) { status = ListConflicts(fiber, *state, report->conflicts); });
    return status;
  });
  RETURN_IF_ERROR(listed);
  return report;
}

}  // namespace lockstep::docs
