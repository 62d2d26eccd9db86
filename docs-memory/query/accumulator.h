// Accumulator: folds many values into one, for $group and for expressions such as {$sum: "$list"}.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_ACCUMULATOR_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_ACCUMULATOR_H_

#include <memory>
#include <string_view>

#include "docs-memory/query/expression.h"

namespace lockstep::docs {

class Accumulator {
 public:
  virtual ~Accumulator() = default;
  // E_TYPE, E_QUERY_LIMIT.
  virtual absl::Status Add(const MaybeValue& value, WorkBudget& work) = 0;
  // Call once; only those with a scalar result may go on afterwards.
  virtual Value Finish() = 0;
  // Approximate memory use beyond the object itself.
  virtual size_t bytes() const { return 0; }
};

inline constexpr std::string_view kAccumulatorNames =
    "$sum, $avg, $min, $max, $first, $last, $push, $addToSet, $mergeObjects, $stdDevPop, "
    "$stdDevSamp";

// Returns null unless the name is one of kAccumulatorNames.
std::unique_ptr<Accumulator> MakeAccumulator(std::string_view name);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_ACCUMULATOR_H_
