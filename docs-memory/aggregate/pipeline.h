// Aggregation pipelines in MongoDB's language, over any source of documents (docs/aggregation.md).
#ifndef LOCKSTEP_DOCS_MEMORY_AGGREGATE_PIPELINE_H_
#define LOCKSTEP_DOCS_MEMORY_AGGREGATE_PIPELINE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/query/work_budget.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::docs {

// Documents, one at a time.
class DocumentStream {
 public:
  virtual ~DocumentStream() = default;
  // Returns nullopt at the end. May suspend.
  virtual absl::StatusOr<std::optional<Document>> Next(Fiber& fiber) = 0;
  // The score of the last document, in 1/65536, if $text found it.
  virtual std::optional<int64_t> text_score() const { return std::nullopt; }
};

// The documents that a pipeline asks its source for.
struct ScanRequest final {
  std::string collection;
  Document filter = {};  // the source must apply it; it has no $expr
  // These two are set only if PipelineSource::CanSort.
  Document sort = {};
  int64_t limit = 0;  // 0: none
};

// The collections that a pipeline reads. All scans must show the same snapshot.
class PipelineSource {
 public:
  virtual ~PipelineSource() = default;
  // An unknown collection is empty. Several streams may be open at once. The stream should charge
  // `work`, which outlives it, for the documents that it examines. $lookup can name any collection,
  // so access is checked here. May suspend.
  virtual absl::StatusOr<std::unique_ptr<DocumentStream>> Scan(Fiber& fiber,
                                                               const ScanRequest& request,
                                                               WorkBudget& work) = 0;
  virtual bool CanSort() const { return false; }
  // Whether a scan for values of this field avoids reading the whole collection. If not, $lookup
  // reads the collection once and joins in memory.
  virtual bool HasIndex(std::string_view /*collection*/, std::string_view /*field*/) const {
    return false;
  }
};

// A run that exceeds one of these fails with E_QUERY_LIMIT.
struct PipelineLimits final {
  size_t memory_bytes = size_t{128} << 20;  // held by all stages together
  uint64_t work_steps = 1'000'000'000;      // see WorkBudget
  uint64_t seed = 0;                        // together with $$NOW, it decides what $sample picks
};

struct PipelinePlan;

// A parsed pipeline. Immutable and cheap to copy; any thread may run it.
class Pipeline final {
 public:
  static constexpr size_t kStagesMax = 1000;  // including those in $facet and $lookup
  static constexpr size_t kNestingMax = 8;    // of $facet and $lookup
  static constexpr size_t kBytesMax = size_t{1} << 20;

  // E_QUERY, E_PROJECTION, E_REGEX.
  static absl::StatusOr<Pipeline> Parse(const std::vector<Document>& stages);

  // Returns the results, which are computed as they are read. `source` must outlive the stream.
  // `now_ms` is $$NOW. The stream fails with E_TYPE, E_QUERY_LIMIT, E_DOC_TOO_LARGE, E_DOC_TOO_DEEP
  // or an error of the source, and then repeats that error.
  std::unique_ptr<DocumentStream> Run(PipelineSource& source, std::string collection,
                                      int64_t now_ms, const PipelineLimits& limits = {}) const;

 private:
  explicit Pipeline(std::shared_ptr<const PipelinePlan> plan) : plan_(std::move(plan)) {}
  std::shared_ptr<const PipelinePlan> plan_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_AGGREGATE_PIPELINE_H_
