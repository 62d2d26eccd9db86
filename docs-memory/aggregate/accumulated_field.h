// An output field that an accumulator computes, for $group, $bucketAuto and $setWindowFields.
#ifndef LOCKSTEP_DOCS_MEMORY_AGGREGATE_ACCUMULATED_FIELD_H_
#define LOCKSTEP_DOCS_MEMORY_AGGREGATE_ACCUMULATED_FIELD_H_

#include <functional>
#include <memory>
#include <string>

#include "docs-memory/aggregate/stage_parsers.h"
#include "docs-memory/query/accumulator.h"

namespace lockstep::docs {

struct AccumulatedField final {
  std::string name;
  Expression input;
  // Returns a new accumulator for values of `input`. It must not outlive this field.
  std::function<std::unique_ptr<Accumulator>()> start;
};

// Parses `name: {$sum: ...}`. E_QUERY, E_REGEX.
absl::StatusOr<AccumulatedField> ParseAccumulatedField(const Element& field,
                                                       const StageScope& scope);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_AGGREGATE_ACCUMULATED_FIELD_H_
