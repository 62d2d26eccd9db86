// $setWindowFields, with windows that count documents.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/aggregate/accumulated_field.h"
#include "docs-memory/aggregate/field_paths.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/query/computed_value.h"
#include "docs-memory/query/named_operands.h"
#include "docs-memory/query/shape.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// More documents than fit into memory.
constexpr int64_t kUnboundedRows = int64_t{1} << 40;

struct WindowOutput final {
  Path path;
  std::string op;
  std::optional<AccumulatedField> field;  // none for ranks
  // The first and last position of the window, relative to the current document.
  int64_t from = -kUnboundedRows;
  int64_t to = kUnboundedRows;
  MaybeValue if_empty;
  bool is_resumable = false;  // its accumulator takes more values after Finish
};

struct WindowFields final {
  Expression partition;
  SortSpec order = {};
  std::vector<WindowOutput> outputs = {};
};

class WindowFieldsStage final : public Stage {
 public:
  WindowFieldsStage(const WindowFields& spec, PipelineRun& run)
      : spec_(spec), run_(run), memory_(run, "$setWindowFields") {}

  absl::Status Push(Fiber& /*fiber*/, Document document) override {
    ASSIGN_OR_RETURN(const MaybeValue value,
                     spec_.partition.Evaluate(document.view(), run_.context));
    const std::string partition = KeyOf(OrNull(value));
    std::string key = spec_.order.KeyOf(document.view(), "");
    RETURN_IF_ERROR(memory_.Grow(MemoryLease::kEntryBytes + partition.size() + key.size() +
                                 document.bytes().size()));
    partitions_[partition].push_back({std::move(key), std::move(document)});
    return absl::OkStatus();
  }

  Pulled Pull(Fiber& /*fiber*/, bool is_input_over) override {
    if (!is_input_over || (at_ == std::ssize(rows_) && !NextPartition()))
      return std::optional<Document>();
    run_.context.text_score.reset();
    if (at_ == 0 || RowAt(at_).key != RowAt(at_ - 1).key) {
      rank_ = at_ + 1;
      ++dense_rank_;
    }
    Document document = RowAt(at_).document;
    for (size_t i = 0; i < spec_.outputs.size(); ++i) {
      ASSIGN_OR_RETURN(const Value value, Compute(spec_.outputs[i], folds_[i]));
      document = WithFieldAt(document, spec_.outputs[i].path, value.ref());
      RETURN_IF_ERROR(CheckComputedBytes(document.bytes().size()));
      RETURN_IF_ERROR(run_.work().ChargeBytes(document.bytes().size()));
    }
    ++at_;
    return document;
  }

 private:
  struct Row final {
    std::string key;
    Document document;
  };
  // The result for rows [begin, end). Keeping it makes totals and running totals linear.
  struct Fold final {
    int64_t begin = -1;
    int64_t end = -1;
    std::unique_ptr<Accumulator> accumulator;
    Value result;
  };

  const Row& RowAt(int64_t i) const { return rows_[static_cast<size_t>(i)]; }

  bool NextPartition() {
    if (partitions_.empty()) return false;
    rows_ = std::move(partitions_.extract(partitions_.begin()).mapped());
    std::stable_sort(rows_.begin(), rows_.end(),
                     [](const Row& a, const Row& b) { return a.key < b.key; });
    folds_ = std::vector<Fold>(spec_.outputs.size());
    at_ = dense_rank_ = 0;
    return true;
  }

  absl::StatusOr<Value> Compute(const WindowOutput& output, Fold& fold) {
    if (output.op == "$rank") return NarrowestInteger(rank_);
    if (output.op == "$denseRank") return NarrowestInteger(dense_rank_);
    if (output.op == "$documentNumber") return NarrowestInteger(at_ + 1);
    const int64_t begin = std::clamp<int64_t>(at_ + output.from, 0, std::ssize(rows_));
    const int64_t end = std::clamp<int64_t>(at_ + output.to + 1, 0, std::ssize(rows_));
    if (begin == end && output.if_empty) return *output.if_empty;
    if (begin == fold.begin && end == fold.end) return fold.result;
    if (begin != fold.begin || fold.accumulator == nullptr)
      fold = {begin, begin, output.field->start(), {}};
    CHECK_LE(fold.end, end) << "a window only moves forward";
    for (; fold.end < end; ++fold.end) {
      ASSIGN_OR_RETURN(const MaybeValue value,
                       output.field->input.Evaluate(RowAt(fold.end).document.view(), run_.context));
      RETURN_IF_ERROR(fold.accumulator->Add(value, run_.work()));
      RETURN_IF_ERROR(CheckComputedBytes(fold.accumulator->bytes()));
    }
    fold.result = fold.accumulator->Finish();
    if (!output.is_resumable) fold.accumulator.reset();
    return fold.result;
  }

  const WindowFields& spec_;
  PipelineRun& run_;
  MemoryLease memory_;
  std::map<std::string, std::vector<Row>> partitions_;
  std::vector<Row> rows_;  // of the current partition
  std::vector<Fold> folds_;
  int64_t at_ = 0;
  int64_t rank_ = 0;
  int64_t dense_rank_ = 0;
};

absl::StatusOr<int64_t> WindowBound(ValueRef bound, int64_t unbounded) {
  if (bound == Value("unbounded").ref()) return unbounded;
  if (bound == Value("current").ref()) return 0;
  if (const auto rows = WholeNumberOf(bound))
    return std::clamp(*rows, -kUnboundedRows, kUnboundedRows);
  return BadOperand({"window", bound}, "a position is a whole number, 'current' or 'unbounded'");
}

absl::Status ParseWindowBounds(const Element& window, WindowOutput& output) {
  ASSIGN_OR_RETURN(const NamedOperands operands, ReadNamedOperands(window, "documents", 1));
  if (!operands[0]->is(Type::kArray) || CountElements(*operands[0]) != 2)
    return BadOperand(window, "'documents' needs [from, to]");
  const std::vector<Element> bounds = ListElements(*operands[0]);
  ASSIGN_OR_RETURN(output.from, WindowBound(bounds[0].value, -kUnboundedRows));
  ASSIGN_OR_RETURN(output.to, WindowBound(bounds[1].value, kUnboundedRows));
  return output.from <= output.to ? absl::OkStatus() : BadOperand(window, "ends before it starts");
}

// $shift is $first over a window of one document.
absl::StatusOr<Element> ParseShift(const Element& call, WindowOutput& output) {
  ASSIGN_OR_RETURN(const NamedOperands operands, ReadNamedOperands(call, "output by default", 2));
  ASSIGN_OR_RETURN(output.from, WindowBound(*operands[1], kUnboundedRows));
  output.to = output.from;
  ASSIGN_OR_RETURN(const Expression fallback, Expression::Parse(operands[2].value_or(ValueRef())));
  ExpressionContext context{WorkBudget(1000)};
  ASSIGN_OR_RETURN(output.if_empty, fallback.Evaluate(Document().view(), context));
  if (!output.if_empty) return BadOperand(call, "'default' must be a constant");
  return Element{"$first", *operands[0]};
}

absl::Status ParseWindowOutput(const Element& field, const StageScope& scope,
                               WindowOutput& output) {
  ASSIGN_OR_RETURN(output.path, ParseFieldPath("$setWindowFields", Value(field.name)));
  auto parts = field.value.is(Type::kDocument) ? ListElements(field.value) : std::vector<Element>();
  const bool has_window =
      std::erase_if(parts, [](const Element& part) { return part.name == "window"; }) > 0;
  if (parts.size() != 1) return BadOperand(field, "needs one operator, and may have a 'window'");
  Element call = parts[0];
  output.op = call.name;
  const bool is_rank =
      call.name == "$rank" || call.name == "$denseRank" || call.name == "$documentNumber";
  if (has_window && (is_rank || call.name == "$shift"))
    return BadOperand(field, "takes no 'window'");
  if (is_rank)
    return call.value == Document().ref() ? absl::OkStatus() : BadOperand(call, "takes {}");
  if (has_window)
    RETURN_IF_ERROR(ParseWindowBounds({"window", *FindField(field.value, "window")}, output));
  if (call.name == "$shift") {
    ASSIGN_OR_RETURN(call, ParseShift(call, output));
  }
  for (const char* op :
       {"$sum", "$count", "$avg", "$min", "$max", "$first", "$last", "$stdDevPop", "$stdDevSamp"})
    output.is_resumable = output.is_resumable || call.name == op;
  const Document accumulator{{call.name, call.value}};
  ASSIGN_OR_RETURN(output.field, ParseAccumulatedField({field.name, accumulator.ref()}, scope));
  return absl::OkStatus();
}

}  // namespace

ParsedStage ParseSetWindowFields(const Element& stage, const StageScope& scope) {
  ASSIGN_OR_RETURN(const NamedOperands operands,
                   ReadNamedOperands(stage, "output sortBy partitionBy", 1));
  if (!operands[0]->is(Type::kDocument) || (operands[1] && !operands[1]->is(Type::kDocument)))
    return BadOperand(stage, "'output' and 'sortBy' must be documents");
  ASSIGN_OR_RETURN(Expression partition,
                   Expression::Parse(operands[2].value_or(ValueRef()), scope.variables));
  WindowFields spec{std::move(partition)};
  ASSIGN_OR_RETURN(spec.order, SortSpec::Parse(operands[1].value_or(Document().ref()).bytes));
  for (const Element& field : ListElements(*operands[0])) {
    WindowOutput& output = spec.outputs.emplace_back();
    RETURN_IF_ERROR(ParseWindowOutput(field, scope, output));
    const bool is_total =
        output.field && output.from == -kUnboundedRows && output.to == kUnboundedRows;
    if (!is_total && spec.order.empty()) return BadOperand(field, "needs 'sortBy' in its stage");
  }
  return PlanOf<WindowFieldsStage>(std::move(spec));
}

}  // namespace lockstep::docs
