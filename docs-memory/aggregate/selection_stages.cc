// $match, $skip, $limit, $sort and $sample: the stages that do not change documents.
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/aggregate/stage_parsers.h"
#include "docs-memory/query/computed_value.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/query/named_operands.h"
#include "docs-memory/query/shape.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

class MatchStage final : public MappingStage {
 public:
  MatchStage(const Filter& filter, PipelineRun& run) : filter_(filter), run_(run) {}

 private:
  Pulled Map(Fiber& /*fiber*/, Document document) override {
    ASSIGN_OR_RETURN(const bool matches, filter_.Test(document.view(), run_.context));
    return matches ? std::optional(std::move(document)) : std::nullopt;
  }

  const Filter& filter_;
  PipelineRun& run_;
};

// Positions [begin, end) of the input.
struct Window final {
  int64_t begin = 0;
  int64_t end = INT64_MAX;
};

class WindowStage final : public MappingStage {
 public:
  WindowStage(const Window& window, PipelineRun& /*run*/) : window_(window) {}
  bool wants_input() const override { return seen_ < window_.end; }

 private:
  Pulled Map(Fiber& /*fiber*/, Document document) override {
    return seen_++ >= window_.begin ? std::optional(std::move(document)) : std::nullopt;
  }

  const Window window_;
  int64_t seen_ = 0;
};

struct TopSort final {
  SortSpec order;     // empty: random
  int64_t limit = 0;  // 0: none
};

// Stable. Before a $limit it holds only the documents that can still be among the first.
class SortStage final : public Stage {
 public:
  SortStage(const TopSort& spec, PipelineRun& run)
      : spec_(spec), run_(run), memory_(run, "$sort") {}

  absl::Status Push(Fiber& /*fiber*/, Document document) override {
    RETURN_IF_ERROR(run_.work().ChargeBytes(document.bytes().size() * spec_.order.fields().size()));
    const std::optional<int64_t> score = run_.context.text_score;
    if (!score && spec_.order.has_score()) return NoTextScore();
    std::string key = spec_.order.empty()
                          ? RandomKey()
                          : spec_.order.KeyOf(document.view(), "", score.value_or(0));
    if (spec_.limit != 0 && std::ssize(sorted_) == spec_.limit) {
      if (key >= sorted_.rbegin()->first) return absl::OkStatus();
      Take(std::prev(sorted_.end()));
    }
    return memory_.Grow(
        BytesOf(sorted_.emplace(std::move(key), Scored{std::move(document), score})));
  }

  Pulled Pull(Fiber& /*fiber*/, bool is_input_over) override {
    if (!is_input_over || sorted_.empty()) return std::optional<Document>();
    run_.context.text_score = sorted_.begin()->second.score;
    return Take(sorted_.begin());
  }

 private:
  struct Scored final {
    Document document;
    std::optional<int64_t> score;
  };
  using Sorted = std::multimap<std::string, Scored>;

  // SplitMix64.
  std::string RandomKey() {
    uint64_t bits = run_.random_state += 0x9e3779b97f4a7c15;
    bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
    bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
    return std::to_string(bits ^ bits >> 31);
  }

  static size_t BytesOf(Sorted::iterator entry) {
    return MemoryLease::kEntryBytes + entry->first.size() + entry->second.document.bytes().size();
  }
  Document Take(Sorted::iterator entry) {
    memory_.Shrink(BytesOf(entry));
    return std::move(sorted_.extract(entry).mapped().document);
  }

  const TopSort& spec_;
  PipelineRun& run_;
  MemoryLease memory_;
  Sorted sorted_;
};

}  // namespace

ParsedStage ParseMatch(const Element& stage, const StageScope& scope) {
  if (!stage.value.is(Type::kDocument)) return BadOperand(stage, "needs a filter");
  ASSIGN_OR_RETURN(Filter filter,
                   Filter::Parse(stage.value.bytes, FilterWords::kAll, scope.variables));
  if (filter.text() != nullptr)
    return BadOperand(stage,
                      "$text works only in the first stage of a pipeline that reads a collection");
  return PlanOf<MatchStage>(std::move(filter));
}

ParsedStage ParseSkipOrLimit(const Element& stage, const StageScope& /*scope*/) {
  const bool skips = stage.name == "$skip";
  const int64_t least = skips ? 0 : 1;
  const int64_t count = WholeNumberOf(stage.value).value_or(-1);
  if (count < least)
    return BadOperand(stage, absl::StrCat("needs a whole number from ", least, " on"));
  return PlanOf<WindowStage>(skips ? Window{count} : Window{0, count});
}

ParsedStage ParseSample(const Element& stage, const StageScope& /*scope*/) {
  ASSIGN_OR_RETURN(const NamedOperands operands, ReadNamedOperands(stage, "size", 1));
  const int64_t size = WholeNumberOf(*operands[0]).value_or(0);
  if (size < 1) return BadOperand(stage, "'size' must be a whole number from 1 on");
  return PlanOf<SortStage>(TopSort{SortSpec(), size});
}

ParsedStage ParseSort(const Element& stage, const StageScope& scope) {
  if (!stage.value.is(Type::kDocument) || CountElements(stage.value) == 0)
    return BadOperand(stage, "needs {field: 1 or -1, ...}");
  ASSIGN_OR_RETURN(SortSpec order, SortSpec::ParseWithScore(stage.value.bytes));
  return PlanOf<SortStage>(TopSort{std::move(order), scope.outputs_wanted});
}

}  // namespace lockstep::docs
