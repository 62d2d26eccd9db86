// SegmentBuilder: makes a segment of the documents that have changed since those before it.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_SEGMENT_BUILDER_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_SEGMENT_BUILDER_H_

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "docs-memory/memory/segment_writer.h"

namespace lockstep::docs::memory {

// Lives for one call of its fiber.
class SegmentBuilder final {
 public:
  SegmentBuilder(Fiber& fiber, const machine::StoreView& view,
                 std::shared_ptr<const CollectionInfo> collection, const Segments& before);

  // `row` is the document's current row, or null. REQUIRES: ids ascend.
  absl::Status Replace(std::string_view id, const std::string* row);
  absl::StatusOr<std::shared_ptr<const Segment>> Finish();

 private:
  struct Turn final {
    std::string_view key;
    Slot slot = kNoSlot;
  };

  void AddToScopes(const Memory& memory, Slot added);
  void WriteEntries();
  void LinkTurn(const Turn& turn, Turn previous, Turn next, ScopeIndex::Entry& entry);
  void WriteTerms();

  SegmentReader before_;
  // These number the memories in the order in which they were added.
  ScopeIndex added_;
  absl::btree_map<std::string, Slot> turns_;
  std::map<std::string, std::vector<Slot>> scopes_;
  std::vector<Slot> slots_;  // in the segment
  SegmentWriter writer_;
};

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_SEGMENT_BUILDER_H_
