#include "docs-memory/store/aggregation.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

class CursorStream final : public DocumentStream {
 public:
  CursorStream(std::unique_ptr<Cursor> cursor, WorkBudget& work)
      : cursor_(std::move(cursor)), work_(work) {}

  absl::StatusOr<std::optional<Document>> Next(Fiber& fiber) override {
    constexpr uint64_t kRowSteps = 8;
    ASSIGN_OR_RETURN(auto found, cursor_->Next(fiber));
    const uint64_t examined = cursor_->documents_examined();
    RETURN_IF_ERROR(work_.Charge(kRowSteps * (examined - std::exchange(charged_, examined))));
    if (!found) return std::optional<Document>();
    if (cursor_->searches_text()) score_ = found->score;
    return std::move(found->document);
  }

  std::optional<int64_t> text_score() const override { return score_; }

 private:
  const std::unique_ptr<Cursor> cursor_;
  WorkBudget& work_;
  uint64_t charged_ = 0;
  std::optional<int64_t> score_;
};

class SnapshotSource final : public PipelineSource {
 public:
  SnapshotSource(ReadStateRef state, int64_t now_ms) : state_(std::move(state)), now_ms_(now_ms) {}

  absl::StatusOr<std::unique_ptr<DocumentStream>> Scan(Fiber& fiber, const ScanRequest& request,
                                                       WorkBudget& work) override {
    const FindOptions options{.sort = request.sort, .limit = request.limit};
    ASSIGN_OR_RETURN(auto cursor, Cursor::Open(fiber, state_, request.collection, request.filter,
                                               options, now_ms_));
    return std::make_unique<CursorStream>(std::move(cursor), work);
  }

  bool CanSort() const override { return true; }

  bool HasIndex(std::string_view collection, std::string_view field) const override {
    const CollectionInfo* const info = state_->catalog->Find(collection);
    if (info == nullptr) return false;
    const auto leads_with_field = [&](const IndexDefinition& index) {
      return index.state == IndexState::kReady && !index.is_text && !index.vector_metric &&
             index.only == nullptr && index.misfits == 0 && index.fields[0].field == field;
    };
    return field == "_id" ||
           std::any_of(info->indexes.begin(), info->indexes.end(), leads_with_field);
  }

 private:
  const ReadStateRef state_;
  const int64_t now_ms_;
};

// Keeps the source alive for as long as the results are read.
struct SnapshotResults final : DocumentStream {
  SnapshotResults(ReadStateRef state, int64_t now_ms) : source(std::move(state), now_ms) {}
  absl::StatusOr<std::optional<Document>> Next(Fiber& fiber) override {
    return results->Next(fiber);
  }

  SnapshotSource source;
  std::unique_ptr<DocumentStream> results;
};

}  // namespace

absl::StatusOr<std::unique_ptr<DocumentStream>> Aggregate(ReadStateRef state,
                                                          std::string collection,
                                                          const std::vector<Document>& stages,
                                                          int64_t now_ms,
                                                          const PipelineLimits& limits) {
  ASSIGN_OR_RETURN(const Pipeline pipeline, Pipeline::Parse(stages));
  auto stream = std::make_unique<SnapshotResults>(std::move(state), now_ms);
  stream->results = pipeline.Run(stream->source, std::move(collection), now_ms, limits);
  return stream;
}

}  // namespace lockstep::docs
