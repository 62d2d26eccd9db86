#include "docs-memory/aggregate/stage.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/query/computed_value.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

class PassStage final : public MappingStage {
  Pulled Map(Fiber& /*fiber*/, Document document) override { return document; }
};

class ChainStream final : public DocumentStream {
 public:
  ChainStream(std::unique_ptr<DocumentStream> input, const PipelinePlan& plan, PipelineRun& run,
              size_t first)
      : input_(std::move(input)), run_(run), chain_(plan, run, first) {}

  Pulled Next(Fiber& fiber) override {
    for (;;) {
      Pulled output = chain_.Pull(fiber, input_ == nullptr);
      if (!output.ok() || *output || !chain_.wants_input()) return output;
      ASSIGN_OR_RETURN(std::optional<Document> document, input_->Next(fiber));
      if (document) {
        run_.context.text_score = input_->text_score();
        RETURN_IF_ERROR(chain_.Push(fiber, *std::move(document)));
      } else {
        input_.reset();
      }
    }
  }

 private:
  std::unique_ptr<DocumentStream> input_;  // null after its end
  PipelineRun& run_;
  StageChain chain_;
};

}  // namespace

absl::Status MemoryLease::Grow(size_t bytes) {
  bytes_ += bytes;
  run_.memory_bytes += bytes;
  if (run_.memory_bytes <= run_.memory_bytes_max) return absl::OkStatus();
  return Error(ErrorCode::kQueryLimit, stage_, "",
               absl::StrCat("the pipeline needs more than ", run_.memory_bytes_max >> 20,
                            " MiB: use $match or $project earlier, $limit after $sort, or an index "
                            "on the foreignField of $lookup"));
}

void MemoryLease::Shrink(size_t bytes) {
  CHECK_LE(bytes, bytes_);
  bytes_ -= bytes;
  run_.memory_bytes -= bytes;
}

absl::Status MappingStage::Push(Fiber& fiber, Document document) {
  ASSIGN_OR_RETURN(output_, Map(fiber, std::move(document)));
  return absl::OkStatus();
}

Pulled MappingStage::Pull(Fiber& /*fiber*/, bool /*is_input_over*/) {
  return std::exchange(output_, std::nullopt);
}

StageChain::StageChain(const PipelinePlan& plan, PipelineRun& run, size_t first) : run_(run) {
  for (size_t i = first; i < plan.stages.size(); ++i) stages_.push_back(plan.stages[i]->Start(run));
  if (stages_.empty()) stages_.push_back(std::make_unique<PassStage>());
}

absl::Status StageChain::Push(Fiber& fiber, Document document) {
  RETURN_IF_ERROR(run_.work().ChargeBytes(document.bytes().size()));
  return stages_[current_]->Push(fiber, std::move(document));
}

Pulled StageChain::Pull(Fiber& fiber, bool is_input_over) {
  while (finished_ < stages_.size()) {
    CHECK_LE(finished_, current_);
    Stage& stage = *stages_[current_];
    const bool is_over = current_ == finished_ && (current_ > 0 || is_input_over);
    RETURN_IF_ERROR(run_.work().Charge(1));
    ASSIGN_OR_RETURN(std::optional<Document> output, stage.Pull(fiber, is_over));
    if (output) {
      RETURN_IF_ERROR(CheckComputed(output->ref()));
      if (current_ + 1 == stages_.size()) return output;
      ++current_;
      RETURN_IF_ERROR(Push(fiber, *std::move(output)));
    } else if (is_over || !stage.wants_input()) {
      ++current_;
      while (finished_ < current_) stages_[finished_++].reset();
    } else if (current_ == 0) {
      break;
    } else {
      --current_;
    }
  }
  return std::optional<Document>();
}

absl::StatusOr<std::unique_ptr<DocumentStream>> RunOverCollection(Fiber& fiber,
                                                                  const PipelinePlan& plan,
                                                                  const std::string& collection,
                                                                  PipelineRun& run) {
  ScanRequest request{collection, plan.scan.filter};
  if (run.source.CanSort()) {
    request.sort = plan.scan.sort;
    request.limit = plan.scan.limit;
  }
  // The source parses the filter again.
  RETURN_IF_ERROR(run.work().Charge(request.filter.bytes().size()));
  ASSIGN_OR_RETURN(auto input, run.source.Scan(fiber, request, run.work()));
  return std::make_unique<ChainStream>(std::move(input), plan, run, request.sort.empty() ? 0 : 1);
}

std::unique_ptr<DocumentStream> RunOverStream(const PipelinePlan& plan,
                                              std::unique_ptr<DocumentStream> input,
                                              PipelineRun& run) {
  return std::make_unique<ChainStream>(std::move(input), plan, run, 0);
}

}  // namespace lockstep::docs
