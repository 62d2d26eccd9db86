// Memories as the results of a reply, within a budget.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_RESULTS_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_RESULTS_H_

#include <cstdint>
#include <vector>

#include "docs-memory/memory/memory.h"

namespace lockstep::docs::memory {

struct Budget final {
  int64_t items = 10;
  int64_t chars = INT64_MAX;  // code points of all texts together

  // E_COMMAND unless there is room for 1 to 1000 items and for one character.
  absl::Status Check() const;
};

// Besides the budget, the results stay within the size of a reply.
class ResultList final {
 public:
  ResultList(const Budget& budget, int64_t now_ms) : budget_(budget), now_ms_(now_ms) {}

  // Adds an annotated memory, with the fields of `extra`. Returns false if it does not fit. The
  // text of the first one is cut to fit.
  bool Add(const Memory& memory, const Document& extra = {});
  // Whether its text fits the budget.
  bool HasRoomFor(const Memory& memory) const;
  bool is_full() const { return std::ssize(results_) >= budget_.items; }
  int64_t chars() const { return chars_; }
  Value ToArray() const;

 private:
  const Budget budget_;
  const int64_t now_ms_;
  std::vector<Document> results_;
  int64_t chars_ = 0;
  size_t bytes_ = 0;
};

// The stored fields that replies show, except id and text.
Document DescribeContent(const Memory& memory);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_RESULTS_H_
