// The parsers of all stages. They fail with E_QUERY, E_PROJECTION or E_REGEX.
#ifndef LOCKSTEP_DOCS_MEMORY_AGGREGATE_STAGE_PARSERS_H_
#define LOCKSTEP_DOCS_MEMORY_AGGREGATE_STAGE_PARSERS_H_

#include <cstdint>

#include "docs-memory/aggregate/stage.h"
#include "docs-memory/aggregate/transform.h"
#include "docs-memory/query/path.h"

namespace lockstep::docs {

// Where in a pipeline a stage stands.
struct StageScope final {
  size_t& stage_count;  // of the outermost pipeline, so far
  size_t nesting = 0;
  VariableNames variables = {};
  int64_t outputs_wanted = 0;  // by the $skip and $limit that follow; 0: all
};

enum class PipelineInput {
  kCollection,  // a leading $match and $sort go into PipelinePlan::scan
  kStream,
};

// pipeline.cc. The value of `pipeline` is the array of stages.
absl::StatusOr<PipelinePlan> ParsePipeline(const Element& pipeline, PipelineInput input,
                                           StageScope scope);

// selection_stages.cc
ParsedStage ParseMatch(const Element& stage, const StageScope& scope);
ParsedStage ParseSkipOrLimit(const Element& stage, const StageScope& scope);
ParsedStage ParseSample(const Element& stage, const StageScope& scope);
ParsedStage ParseSort(const Element& stage, const StageScope& scope);
// reshape_stages.cc
absl::StatusOr<DocumentTransform> ParseReshaping(const Element& stage, const StageScope& scope);
ParsedStage ParseProjectOrSet(const Element& stage, const StageScope& scope);
ParsedStage ParseUnset(const Element& stage, const StageScope& scope);
ParsedStage ParseReplaceRoot(const Element& stage, const StageScope& scope);
// group_stage.cc, unwind_stage.cc, facet_stage.cc, lookup_stage.cc
ParsedStage ParseGroup(const Element& stage, const StageScope& scope);
ParsedStage ParseUnwind(const Element& stage, const StageScope& scope);
ParsedStage ParseFacet(const Element& stage, const StageScope& scope);
ParsedStage ParseLookup(const Element& stage, const StageScope& scope);

// lookup_stage.cc, union_stage.cc, window_stage.cc
ParsedStage ParseGraphLookup(const Element& stage, const StageScope& scope);
ParsedStage ParseUnionWith(const Element& stage, const StageScope& scope);
ParsedStage ParseSetWindowFields(const Element& stage, const StageScope& scope);

// bucket_stages.cc
ParsedStage ParseBucket(const Element& stage, const StageScope& scope);
ParsedStage ParseBucketAuto(const Element& stage, const StageScope& scope);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_AGGREGATE_STAGE_PARSERS_H_
