// Recall: the memories that best fit a question, within a budget.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_RECALL_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_RECALL_H_

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "docs-memory/memory/memory_view.h"
#include "docs-memory/memory/results.h"
#include "docs-memory/memory/score.h"
#include "docs-memory/memory/tiers.h"

namespace lockstep::docs::memory {

struct RecallRequest final {
  std::string query = {};  // plain text
  std::optional<Value> vector = {};
  Document filter = {};
  std::set<Tier> tiers = {};          // empty: all
  Signals weights = kDefaultWeights;  // each from 0 to 100
  Fraction score_min = 0;
  Budget budget = {};
  std::optional<int64_t> now_ms = {};  // for ages; expiry goes by the time of the view
  std::string vector_model = {};       // compare only the vectors of this model; empty: all
};

struct Recalled final {
  Document reply;                // {results, chars, omitted}
  std::vector<Memory> memories;  // those in `results`, best first
};

// The result depends only on the documents and the request. E_COMMAND, E_QUERY.
absl::StatusOr<Recalled> Recall(Fiber& fiber, const MemoryView& view, const RecallRequest& request);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_RECALL_H_
