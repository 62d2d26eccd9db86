// Stage: one running step of a pipeline, and what all stages of a run share.
#ifndef LOCKSTEP_DOCS_MEMORY_AGGREGATE_STAGE_H_
#define LOCKSTEP_DOCS_MEMORY_AGGREGATE_STAGE_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "docs-memory/aggregate/pipeline.h"
#include "docs-memory/query/expression.h"

namespace lockstep::docs {

struct PipelineRun final {
  PipelineSource& source;
  ExpressionContext context;
  size_t memory_bytes_max = 0;
  size_t memory_bytes = 0;
  uint64_t random_state = 0;

  WorkBudget& work() { return context.work; }
};

// A stage's share of the run's memory. The destructor gives it back.
class MemoryLease final {
 public:
  // What a node of a tree costs besides its key and value, approximately.
  static constexpr size_t kEntryBytes = 112;

  MemoryLease(PipelineRun& run, std::string_view stage) : run_(run), stage_(stage) {}
  MemoryLease(const MemoryLease&) = delete;
  MemoryLease& operator=(const MemoryLease&) = delete;
  ~MemoryLease() { Shrink(bytes_); }

  // E_QUERY_LIMIT.
  absl::Status Grow(size_t bytes);
  void Shrink(size_t bytes);
  void Clear() { Shrink(bytes_); }

 private:
  PipelineRun& run_;
  std::string_view stage_;
  size_t bytes_ = 0;
};

using Pulled = absl::StatusOr<std::optional<Document>>;

// The caller pushes one document, pulls until nothing comes, and repeats. Because input is pushed,
// $facet feeds several pipelines without storing it. Because output is pulled, a cursor can pause.
class Stage {
 public:
  virtual ~Stage() = default;
  // Both may suspend. `is_input_over`: no further Push will come.
  virtual absl::Status Push(Fiber& fiber, Document document) = 0;
  virtual Pulled Pull(Fiber& fiber, bool is_input_over) = 0;
  // False once more input cannot change the output.
  virtual bool wants_input() const { return true; }
};

// A stage that makes at most one document of each input.
class MappingStage : public Stage {
 public:
  absl::Status Push(Fiber& fiber, Document document) final;
  Pulled Pull(Fiber& fiber, bool is_input_over) final;

 private:
  virtual Pulled Map(Fiber& fiber, Document document) = 0;
  std::optional<Document> output_;
};

// A parsed stage. Immutable; it outlives the stages that it starts.
class StagePlan {
 public:
  virtual ~StagePlan() = default;
  virtual std::unique_ptr<Stage> Start(PipelineRun& run) const = 0;
};
using ParsedStage = absl::StatusOr<std::unique_ptr<const StagePlan>>;

// Returns the plan of a stage that is constructed as Running(spec, run).
template <typename Running, typename Spec>
std::unique_ptr<const StagePlan> PlanOf(Spec spec) {
  struct Planned final : StagePlan {
    explicit Planned(Spec given) : kept(std::move(given)) {}
    std::unique_ptr<Stage> Start(PipelineRun& run) const override {
      return std::unique_ptr<Stage>(new Running(kept, run));
    }
    Spec kept;
  };
  return std::unique_ptr<const StagePlan>(new Planned(std::move(spec)));
}

struct PipelinePlan final {
  ScanRequest scan;  // without a collection; with a sort if the first stage is that $sort
  std::vector<std::unique_ptr<const StagePlan>> stages;
};

// Stages in a row. It loops instead of recursing, so its stack use does not depend on their number.
class StageChain final : public Stage {
 public:
  // Leaves out the stages before `first`.
  StageChain(const PipelinePlan& plan, PipelineRun& run, size_t first = 0);

  absl::Status Push(Fiber& fiber, Document document) override;
  Pulled Pull(Fiber& fiber, bool is_input_over) override;
  bool wants_input() const override { return finished_ == 0; }

 private:
  PipelineRun& run_;
  std::vector<std::unique_ptr<Stage>> stages_;
  size_t current_ = 0;   // the stages after this one have no output waiting
  size_t finished_ = 0;  // the stages before this one give no more output
};

// Runs the plan over a collection of the run's source, or over `input`. Plan and run must outlive
// the stream.
absl::StatusOr<std::unique_ptr<DocumentStream>> RunOverCollection(Fiber& fiber,
                                                                  const PipelinePlan& plan,
                                                                  const std::string& collection,
                                                                  PipelineRun& run);
std::unique_ptr<DocumentStream> RunOverStream(const PipelinePlan& plan,
                                              std::unique_ptr<DocumentStream> input,
                                              PipelineRun& run);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_AGGREGATE_STAGE_H_
