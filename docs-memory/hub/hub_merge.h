// Decides what the hub writes after a pushed change that is concurrent with other versions.
//
// The hub merges each change as it arrives. So the heads always include all earlier changes, and
// the common ancestor is the change's own base. Stores never merge: they pull ordinary versions.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_MERGE_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_MERGE_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "docs-memory/hub/hub_keys.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

// The machine version from which pushes are merged.
inline constexpr uint32_t kHubMergeVersion = 5;

struct MergeInput final {
  std::string_view scope;
  const HubDocument& document;  // before the change
  const Edit& edit;             // after FollowBookkeeping
  const Document& request;      // PushChange::merge
  uint64_t writer;              // the node of the new revisions
  uint64_t epoch;
  int64_t now_ms;
  bool has_missed_tombstones;  // the hub has dropped some that the author had not pulled
  // Whether the change's token may read and write that version.
  absl::FunctionRef<bool(const Head&)> may_access;
};

struct MergePlan final {
  // To apply right after the change. None if there is nothing to merge, or if the change cannot be
  // merged and stays a whole version.
  std::vector<Edit> edits;
  std::string stamps;  // HubDocument::stamps afterwards
};

// Both are deterministic, and suspend in the store.
absl::StatusOr<MergePlan> PlanMerge(Fiber& fiber, const machine::StoreView& view,
                                    const MergeInput& input);
// HubDocument::stamps after the hub's own edit of the winner.
absl::StatusOr<std::string> StampOwnEdit(Fiber& fiber, const machine::StoreView& view,
                                         std::string_view scope, const HubDocument& document,
                                         const Edit& edit, uint64_t epoch, int64_t now_ms);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_MERGE_H_
