// Scans a collection at the hub without stalling the node.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_API_SCAN_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_API_SCAN_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/query/work_budget.h"
#include "docs-memory/store/heads.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

// After this time a query fails with E_QUERY_LIMIT.
inline constexpr Duration kQueryTimeMax = Seconds(10);

// Makes work that is charged to `work` suspend `fiber` about once a millisecond, so that the node
// serves heartbeats and other requests, and fail after kQueryTimeMax. Only `fiber` may charge it.
void Pace(Fiber& fiber, WorkBudget& work);

// Filter::Parse, but refuses what the hub cannot answer. E_QUERY, E_REGEX, E_NO_INDEX.
absl::StatusOr<Filter> ParseHubFilter(const Document& filter);

struct ScanMatch final {
  Document document;  // the winner, with the field names that its author used
  Heads heads;        // without the winner's document
};

// Returns the live documents that match a filter, in the order of their ids. Conditions on `_id`
// narrow the scan; the hub has no other index.
class HubScan final {
 public:
  // The references must outlive the scan.
  struct Source final {
    const machine::StoreView& view;
    std::string scope;
    int64_t now_ms;
    WorkBudget& work;
  };

  // Errors are those of ParseHubFilter.
  static absl::StatusOr<HubScan> Open(const Source& source, std::string_view collection,
                                      const Document& filter);

  // Starts behind this position(). REQUIRES: Next has not been called.
  void ResumeAfter(const std::string& position);
  // Makes the scan end early, at this time. It examines at least one row.
  void StopAt(MonoTime time) { stop_at_ = time; }

  // Nullopt at the end. Suspends. E_QUERY_LIMIT, errors of $expr, failures of the store.
  absl::StatusOr<std::optional<ScanMatch>> Next(Fiber& fiber);

  const Filter& filter() const { return filter_; }
  // The key of the last id that was examined.
  const std::string& position() const { return position_; }
  bool has_stopped_early() const { return has_stopped_early_; }

 private:
  HubScan(const Source& source, std::string_view collection, Filter filter);
  void Narrow(const FilterNode& condition);
  // Reads the next row into `row_`, which is empty for an id without a document. False at the end.
  absl::StatusOr<bool> Advance(Fiber& fiber);
  absl::StatusOr<std::optional<ScanMatch>> MatchRow();

  Source source_;
  std::string prefix_;
  Filter filter_;
  uint64_t filter_weight_ = 1;
  // Keys of ids: a closed range, or a list whose last element comes next.
  std::string first_;
  std::optional<std::string> last_;
  std::optional<std::vector<std::string>> listed_;
  std::unique_ptr<machine::Iterator> iterator_;
  std::string position_;
  std::string row_;
  MonoTime stop_at_ = kNoDeadline;
  bool has_stopped_early_ = false;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_API_SCAN_H_
