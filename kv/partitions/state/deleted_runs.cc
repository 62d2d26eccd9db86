#include "kv/partitions/state/deleted_runs.h"

#include <algorithm>
#include <utility>

#include "framework/base/tunable.h"

namespace lockstep::ranges {
namespace {

constexpr limits::Tunable<size_t> kDeletedRunsMax{"ranges.deleted_runs", 64, 1, 16};
// Earlier states of a growing run serve the transactions that began a moment ago.
constexpr int kStatesPerRun = 3;

}  // namespace

DeletedRun DeletedRuns::Find(const std::string& key, Stamp at) const {
  DeletedRun best{key, key};
  for (const DeletedRun& run : runs_) {
    if (run.stamp <= at && run.begin <= key && run.end >= best.end) best = run;
  }
  return best;
}

void DeletedRuns::Add(DeletedRun run) {
  if (std::ranges::count(runs_, run.begin, &DeletedRun::begin) >= kStatesPerRun) {
    runs_.erase(std::ranges::find(runs_, run.begin, &DeletedRun::begin));
  }
  if (runs_.size() >= kDeletedRunsMax()) runs_.erase(runs_.begin());
  runs_.push_back(std::move(run));
}

void DeletedRuns::Cut(const Changes& changes) {
  for (DeletedRun& run : runs_) {
    const auto first = changes.lower_bound(run.begin);
    if (first != changes.end() && first->first < run.end) run.end = first->first;
  }
  std::erase_if(runs_, [](const DeletedRun& run) { return run.begin == run.end; });
}

}  // namespace lockstep::ranges
