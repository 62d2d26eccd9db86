// POST /v1/aggregate.
#include <memory>
#include <utility>

#include "docs-memory/aggregate/pipeline.h"
#include "docs-memory/hub/api_queries.h"
#include "docs-memory/hub/api_scan.h"
#include "docs-memory/store/catalog.h"
#include "docs-memory/sync/lists.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr size_t kPipelineMemoryBytes = size_t{64} << 20;

class HubScanStream final : public DocumentStream {
 public:
  explicit HubScanStream(HubScan scan) : scan_(std::move(scan)) {}

  absl::StatusOr<std::optional<Document>> Next(Fiber& fiber) override {
    ASSIGN_OR_RETURN(auto match, scan_.Next(fiber));
    if (!match) return std::nullopt;
    return std::move(match->document);
  }

 private:
  HubScan scan_;
};

// Every key that it reads begins with the scope, so $lookup cannot leave the namespace.
class NamespaceSource final : public PipelineSource {
 public:
  NamespaceSource(const machine::StoreView& view, std::string scope, int64_t now_ms)
      : view_(view), scope_(std::move(scope)), now_ms_(now_ms) {}

  absl::StatusOr<std::unique_ptr<DocumentStream>> Scan(Fiber& fiber, const ScanRequest& request,
                                                       WorkBudget& work) override {
    if (!std::exchange(is_paced_, true)) Pace(fiber, work);
    RETURN_IF_ERROR(CheckCollectionName(request.collection));
    ASSIGN_OR_RETURN(HubScan scan, HubScan::Open({view_, scope_, now_ms_, work}, request.collection,
                                                 request.filter));
    return std::make_unique<HubScanStream>(std::move(scan));
  }
  bool HasIndex(std::string_view /*collection*/, std::string_view field) const override {
    return field == "_id";
  }

 private:
  const machine::StoreView& view_;
  const std::string scope_;
  const int64_t now_ms_;
  bool is_paced_ = false;
};

}  // namespace

absl::StatusOr<Document> ApiAggregate(Fiber& fiber, const machine::StoreView& view,
                                      const ApiContext& context, const ApiRequest& request) {
  RETURN_IF_ERROR(CheckDirectAccess(context.claims, kMayRead, request.tenant, request.space));
  ASSIGN_OR_RETURN(const Pipeline pipeline, Pipeline::Parse(request.pipeline));
  NamespaceSource source(view, ScopeOf(request.tenant, request.space), context.now_ms);
  const auto stream = pipeline.Run(source, request.collection, context.now_ms,
                                   {.memory_bytes = kPipelineMemoryBytes});
  std::vector<Document> results;
  for (size_t bytes = 0; bytes <= kApiBytesMax; bytes += results.back().bytes().size()) {
    ASSIGN_OR_RETURN(auto result, stream->Next(fiber));
    if (!result) return Document{{"documents", EnvelopeArray(results)}};
    results.push_back(*std::move(result));
  }
  return ApiError("E_QUERY_LIMIT",
                  "the results exceed 4 MiB: add $project, or page with $sort, $skip and $limit");
}

}  // namespace lockstep::docs
