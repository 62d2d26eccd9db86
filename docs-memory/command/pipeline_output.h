// $out and $merge: the last stage of a pipeline, which writes the results to a collection.
#ifndef LOCKSTEP_DOCS_MEMORY_COMMAND_PIPELINE_OUTPUT_H_
#define LOCKSTEP_DOCS_MEMORY_COMMAND_PIPELINE_OUTPUT_H_

#include <string>
#include <vector>

#include "docs-memory/command/command_table.h"

namespace lockstep::docs {

class PipelineOutput final {
 public:
  static bool IsStage(const Document& stage);
  // REQUIRES: IsStage(stage). E_QUERY, E_COMMAND, E_COLLECTION_NAME.
  static absl::StatusOr<PipelineOutput> Parse(const Document& stage);

  // $out is atomic, and fails with E_QUERY_LIMIT beyond `bytes_max`. $merge writes in batches, and
  // those before a failure stay.
  absl::Status Write(CommandContext& context, BlockingCursor& results, size_t bytes_max) const;

 private:
  absl::Status ParseMerge(const Element& stage);
  absl::Status Replace(CommandContext& context, BlockingCursor& results, size_t bytes_max) const;
  absl::StatusOr<Operation> MergeOp(const Document& result) const;

  std::string collection_;
  bool merges_ = false;
  std::vector<std::string> on_ = {"_id"};
  std::string when_matched_ = "merge";
  bool inserts_ = true;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_COMMAND_PIPELINE_OUTPUT_H_
