// SegmentWriter: cuts the content of a new segment into pages.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_SEGMENT_WRITER_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_SEGMENT_WRITER_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "docs-memory/memory/segment.h"

namespace lockstep::docs::memory {

// Lives for one call of its fiber. It yields often, because the store's thread may be running it.
class SegmentWriter final {
 public:
  // `before` is null for the first segment.
  SegmentWriter(Fiber& fiber, const Segment* before);

  // The caller adds what it changes in earlier segments.
  SegmentHeader& header() { return header_; }
  // REQUIRES: the keys ascend.
  void AddSlot(std::string_view turn_key, const ScopeIndex::Entry& entry, const TermSketch& sketch);
  // REQUIRES: the ids ascend.
  void AddId(std::string_view id, Slot slot);
  // Once for each term. Terms and postings may have any order.
  void AddTerm(std::string_view term, std::vector<StoredPosting> postings);
  std::shared_ptr<const Segment> Finish();

  // For each small step of the caller's own work.
  void Pace();

 private:
  struct Table final {
    std::vector<std::string> pages;
    SortedItems open_page;
  };

  void EndEntryPage();
  void AddItem(SegmentTable table, std::string_view key, std::string_view value);
  void EndPage(SegmentTable table);

  Fiber& fiber_;
  const Segment* const before_;
  SegmentHeader header_;
  std::vector<ScopeIndex::Entry> open_entries_;
  std::vector<std::string> entry_pages_;
  std::vector<std::string> sketch_pages_;
  std::array<Table, kSegmentTables> tables_;
  absl::btree_map<std::string, std::string> chunks_;
  uint64_t steps_ = 0;
};

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_SEGMENT_WRITER_H_
