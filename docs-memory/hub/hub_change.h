// HubChanges: the rows of one document at the hub, and everything that finds it.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_CHANGE_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_CHANGE_H_

#include <algorithm>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "docs-memory/hub/hub_keys.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

// Nothing ever falls due.
inline constexpr int64_t kNeverMs = std::numeric_limits<int64_t>::max();

// In one transaction. Pure but for that.
//
// Invariants:
//   1. A document is found under its sequence, and under nothing that it was before: its time, if
//      its winner expires; among the graves, if it is one (IsGrave).
//   2. A version that is a head is in the history; one that is none is listed with the time at
//      which it was replaced.
class HubChanges final {
 public:
  HubChanges(machine::StoreTransaction& store, const HubPolicy& policy, int64_t now_ms)
      : store_(store), policy_(policy), now_ms_(now_ms) {}

  // `document`: what is stored under `key`, or a new one; becomes what it is afterwards.
  absl::Status Apply(Fiber& fiber, std::string_view scope, const std::string& key, const Edit& edit,
                     uint64_t sequence, HubDocument& document, bool is_upload = false);
  // The document is deleted, and its history goes: nothing of it is left but that there was one.
  // That stays: what was made of its former versions is refused from now on, and whoever still has
  // them is told to forget them.
  absl::Status Erase(Fiber& fiber, std::string_view scope, const std::string& key,
                     uint64_t sequence, HubDocument& document);
  // The same with a given deletion, which replaces all heads. `erasure` has its revision.
  absl::Status Erase(Fiber& fiber, std::string_view scope, const std::string& key, Edit edit,
                     Erasure erasure, uint64_t sequence, HubDocument& document);
  // Notes a filtered purge that is older than the winner, and drops only these versions.
  void EraseEarlierVersions(std::string_view scope, const std::string& key, Erasure erasure,
                            const std::vector<Revision>& versions, uint64_t sequence,
                            HubDocument& document);
  // Forgets the deleted document of that sequence, notes that in `counts`, and returns what it was.
  absl::StatusOr<HubDocument> DropTombstone(Fiber& fiber, std::string_view scope, uint64_t sequence,
                                            HubScope& counts);
  // The document and its history go without a trace.
  absl::Status Forget(Fiber& fiber, std::string_view scope, const std::string& key,
                      const HubDocument& document);

  // When the first of what this has listed falls due.
  int64_t due_ms() const { return due_ms_; }
  void NoteDue(int64_t ms) { due_ms_ = std::min(due_ms_, ms); }

 private:
  void List(std::string_view scope, const std::string& key, const HubDocument& document);
  void Unlist(std::string_view scope, const std::string& key, const HubDocument& document);
  absl::Status TrimVersions(Fiber& fiber, const std::string& key, HubDocument& document);
  absl::Status DropVersions(Fiber& fiber, const std::string& key);

  machine::StoreTransaction& store_;
  const HubPolicy policy_;
  const int64_t now_ms_;
  int64_t due_ms_ = kNeverMs;
};

// The row of the document that has a GraveKey with this sequence.
absl::StatusOr<machine::Row> ReadTombstone(Fiber& fiber, const machine::StoreView& view,
                                           std::string_view scope, uint64_t sequence);

// A revision of node 0 whose time and counter are greater than those of `base`.
Revision RevisionAfter(const Revision& base, int64_t now_ms);

// The hub's own deletion of a document with everything that it is.
Edit TombstoneOf(const Heads& heads, int64_t now_ms);

// Whether all that is left of the document is that it was deleted, and that will go, too.
bool IsGrave(const Heads& heads);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_CHANGE_H_
