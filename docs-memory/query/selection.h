// Accumulators that select values by their rank: $firstN, $minN, $topN, $median and their
// relatives.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_SELECTION_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_SELECTION_H_

#include <memory>
#include <string_view>

#include "docs-memory/query/accumulator.h"
#include "docs-memory/query/shape.h"

namespace lockstep::docs {

// `name` is $firstN, $lastN, $minN, $maxN, $top, $topN, $bottom or $bottomN. The last four need
// `order`, which must outlive the accumulator, and take pairs [document, output]. E_QUERY unless
// `n` is a positive whole number.
absl::StatusOr<std::unique_ptr<Accumulator>> MakeSelection(std::string_view name, ValueRef n,
                                                           const SortSpec* order = nullptr);

// $percentile for the array `fractions`, or $median without it. The results are exact (nearest
// rank). E_QUERY.
absl::StatusOr<std::unique_ptr<Accumulator>> MakePercentiles(ValueRef method,
                                                             std::optional<ValueRef> fractions);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_SELECTION_H_
