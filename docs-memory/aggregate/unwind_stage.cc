// $unwind.
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "docs-memory/aggregate/field_paths.h"
#include "docs-memory/aggregate/stage_parsers.h"
#include "docs-memory/query/named_operands.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

struct Unwinding final {
  Path path;
  Path index_path;  // empty: no includeArrayIndex
  bool preserves_empty = false;
};

// The path of $unwind does not lead through arrays. A missing field is null.
ValueRef NestedField(ValueRef value, const Path& path) {
  for (const std::string& name : path) {
    if (!value.is(Type::kDocument)) return {};
    value = FindField(value, name).value_or(ValueRef());
  }
  return value;
}

class UnwindStage final : public Stage {
 public:
  UnwindStage(const Unwinding& spec, PipelineRun& run) : spec_(spec), memory_(run, "$unwind") {}

  absl::Status Push(Fiber& /*fiber*/, Document document) override {
    CHECK(!input_) << "the last document is not unwound yet";
    input_ = std::move(document);
    index_ = 0;
    const ValueRef value = NestedField(input_->ref(), spec_.path);
    if (value.is(Type::kArray)) elements_.emplace(value);
    is_null_ = value.is_null();
    return memory_.Grow(input_->bytes().size());
  }

  Pulled Pull(Fiber& /*fiber*/, bool /*is_input_over*/) override {
    if (!input_) return std::optional<Document>();
    if (Element element; elements_ && elements_->Next(&element))
      return WithIndex(WithFieldAt(*input_, spec_.path, element.value), Value(index_++));
    const bool was_array = std::exchange(elements_, std::nullopt).has_value();
    Document input = *std::exchange(input_, std::nullopt);
    memory_.Clear();
    if (index_ > 0 || ((was_array || is_null_) && !spec_.preserves_empty))
      return std::optional<Document>();
    if (was_array) input = WithFieldAt(input, spec_.path, std::nullopt);
    return WithIndex(std::move(input), Value());
  }

 private:
  Document WithIndex(Document document, const Value& index) const {
    if (spec_.index_path.empty()) return document;
    return WithFieldAt(document, spec_.index_path, index.ref());
  }

  const Unwinding& spec_;
  MemoryLease memory_;
  std::optional<Document> input_;
  std::optional<ElementReader> elements_;  // in `input_`, if the field is an array
  bool is_null_ = false;
  int64_t index_ = 0;
};

}  // namespace

ParsedStage ParseUnwind(const Element& stage, const StageScope& /*scope*/) {
  NamedOperands operands = {stage.value, std::nullopt, std::nullopt};
  if (stage.value.is(Type::kDocument)) {
    ASSIGN_OR_RETURN(
        operands, ReadNamedOperands(stage, "path includeArrayIndex preserveNullAndEmptyArrays", 1));
  }
  if (!operands[0]->is(Type::kString) || !operands[0]->string().starts_with('$'))
    return BadOperand(stage, "needs a path that starts with '$', such as \"$tags\"");
  Unwinding spec;
  ASSIGN_OR_RETURN(spec.path, ParseFieldPath(stage.name, Value(operands[0]->string().substr(1))));
  if (operands[1]) {
    ASSIGN_OR_RETURN(spec.index_path, ParseFieldPath("$unwind.includeArrayIndex", *operands[1]));
  }
  if (operands[2] && !operands[2]->is(Type::kBool))
    return BadOperand(stage, "'preserveNullAndEmptyArrays' must be true or false");
  spec.preserves_empty = operands[2] && operands[2]->boolean();
  return PlanOf<UnwindStage>(std::move(spec));
}

}  // namespace lockstep::docs
