// Runs aggregation pipelines over a store.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_AGGREGATION_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_AGGREGATION_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "docs-memory/aggregate/pipeline.h"
#include "docs-memory/store/reader.h"

namespace lockstep::docs {

// Returns the results of the pipeline. Every collection is read as it is in `state`, and documents
// expire as of `now_ms`. Fails as Pipeline::Parse does. The stream must not outlive the store.
absl::StatusOr<std::unique_ptr<DocumentStream>> Aggregate(ReadStateRef state,
                                                          std::string collection,
                                                          const std::vector<Document>& stages,
                                                          int64_t now_ms,
                                                          const PipelineLimits& limits = {});

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_AGGREGATION_H_
