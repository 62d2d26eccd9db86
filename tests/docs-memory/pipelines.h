// Runs pipelines over collections that are arrays in a document.
#ifndef LOCKSTEP_TESTS_DOCS_MEMORY_PIPELINES_H_
#define LOCKSTEP_TESTS_DOCS_MEMORY_PIPELINES_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/aggregate/pipeline.h"
#include "docs-memory/query/computed_value.h"
#include "docs-memory/query/filter.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/sanitizers.h"

namespace lockstep::docs {

class ArraySource final : public PipelineSource {
 public:
  ArraySource(const Document& collections, bool claims_indexes)
      : collections_(collections), claims_indexes_(claims_indexes) {}

  absl::StatusOr<std::unique_ptr<DocumentStream>> Scan(Fiber& /*fiber*/, const ScanRequest& request,
                                                       WorkBudget& work) override {
    auto stream = std::make_unique<Stream>();
    ASSIGN_OR_RETURN(stream->filter, Filter::Parse(request.filter.view()));
    CHECK(!stream->filter.has_expression());
    RETURN_IF_ERROR(work.ChargeBytes(collections_.bytes().size()));
    const auto array = collections_.Find(request.collection);
    if (array && array->is(Type::kArray)) stream->rows.emplace(*array);
    return stream;
  }
  bool HasIndex(std::string_view /*collection*/, std::string_view /*field*/) const override {
    return claims_indexes_;
  }

 private:
  struct Stream final : DocumentStream {
    absl::StatusOr<std::optional<Document>> Next(Fiber& /*fiber*/) override {
      for (Element row; rows && rows->Next(&row);) {
        if (row.value.is(Type::kDocument) && filter.Matches(row.value.bytes))
          return Document::FromBytes(std::string(row.value.bytes));
      }
      return std::optional<Document>();
    }
    Filter filter;
    std::optional<ElementReader> rows;
  };

  const Document& collections_;
  const bool claims_indexes_;
};

inline absl::StatusOr<Value> CollectResults(Fiber& fiber, const Document& input,
                                            const PipelineLimits& limits, bool claims_indexes) {
  const auto list = input.Find("pipeline");
  if (!list || !list->is(Type::kArray)) return absl::InvalidArgumentError("no pipeline");
  std::vector<Document> stages;
  for (const auto& [position, stage] : ListElements(*list)) {
    if (stage.is(Type::kDocument)) stages.push_back(Document::FromBytes(std::string(stage.bytes)));
  }
  ASSIGN_OR_RETURN(const Pipeline pipeline, Pipeline::Parse(stages));
  ArraySource source(input, claims_indexes);
  const auto stream = pipeline.Run(source, "c", /*now_ms=*/1000, limits);
  ArrayBuilder results;
  for (;;) {
    ASSIGN_OR_RETURN(const auto result, stream->Next(fiber));
    if (!result) return results.Finish();
    results.Add(result->ref());
  }
}

// `input` is {pipeline: [...], c: [documents], OTHER: [documents], ...}. Returns the results over
// `c` as an array. It runs on a fiber's stack, as it does in a store.
inline absl::StatusOr<Value> RunPipeline(const Document& input, const PipelineLimits& limits = {},
                                         bool claims_indexes = false) {
  absl::StatusOr<Value> results;
  fiber::Scheduler::Options options;
#if defined(LOCKSTEP_ADDRESS_SANITIZER)
  options.stack_bytes *= 4;  // for its red zones; the normal build tests the real size
#endif
  fiber::Scheduler scheduler(options, nullptr);
  fiber::Scope scope(scheduler);
  scope.Spawn("pipeline", [&](Fiber& fiber) {
    results = CollectResults(fiber, input, limits, claims_indexes);
  });
  scheduler.RunReady();
  return results;
}

}  // namespace lockstep::docs

#endif  // LOCKSTEP_TESTS_DOCS_MEMORY_PIPELINES_H_
