#include "docs-memory/query/selection.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/bson/compare.h"
#include "docs-memory/query/arithmetic.h"
#include "docs-memory/query/expression_node.h"
#include "docs-memory/query/named_operands.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

class SelectionAccumulator final : public Accumulator {
 public:
  SelectionAccumulator(std::string_view name, int64_t count, const SortSpec* order)
      : count_(count),
        order_(order),
        is_list_(name.ends_with('N')),
        is_by_value_(name == "$minN" || name == "$maxN"),
        keeps_last_(name == "$lastN" || name == "$maxN" || name.starts_with("$bottom")) {}

  absl::Status Add(const MaybeValue& given, WorkBudget& work) override {
    ValueRef value = OrNull(given);
    if (is_by_value_ && value.is_null()) return absl::OkStatus();
    std::string key = is_by_value_ ? KeyOf(value) : "";
    if (order_ != nullptr) {
      key = order_->KeyOf(FindField(value, "0")->bytes, "");
      value = *FindField(value, "1");
    }
    bytes_ += BytesOf(*kept_.emplace(std::move(key), value));
    if (std::ssize(kept_) > count_) {
      const auto dropped = keeps_last_ ? kept_.begin() : std::prev(kept_.end());
      bytes_ -= BytesOf(*dropped);
      kept_.erase(dropped);
    }
    return work.Charge(1);
  }

  Value Finish() override {
    if (!is_list_) return kept_.empty() ? Value() : kept_.begin()->second;
    ArrayBuilder list;
    const bool descends = is_by_value_ && keeps_last_;
    while (!kept_.empty())
      list.Add(kept_.extract(descends ? std::prev(kept_.end()) : kept_.begin()).mapped());
    return list.Finish();
  }

  size_t bytes() const override { return bytes_; }

 private:
  static size_t BytesOf(const std::pair<const std::string, Value>& entry) {
    constexpr size_t kTreeNodeBytes = 112;
    return kTreeNodeBytes + entry.first.size() + entry.second.ref().bytes.size();
  }

  const int64_t count_;
  const SortSpec* const order_;
  const bool is_list_;
  const bool is_by_value_;
  const bool keeps_last_;
  std::multimap<std::string, Value> kept_;  // equal keys stay in the order of the input
  size_t bytes_ = 0;
};

class PercentileAccumulator final : public Accumulator {
 public:
  explicit PercentileAccumulator(std::vector<double> fractions)
      : fractions_(std::move(fractions)) {}

  absl::Status Add(const MaybeValue& value, WorkBudget& work) override {
    if (!value || !IsNumber(value->type())) return absl::OkStatus();
    if (const double number = AsDouble(*value); !std::isnan(number)) numbers_.push_back(number);
    return work.Charge(ArithmeticSteps(*value));
  }

  Value Finish() override {
    std::sort(numbers_.begin(), numbers_.end());
    if (fractions_.empty()) return At(0.5);
    ArrayBuilder list;
    for (const double fraction : fractions_) list.Add(At(fraction));
    return list.Finish();
  }

  size_t bytes() const override {
    return (numbers_.capacity() + fractions_.size()) * sizeof(double);
  }

 private:
  Value At(double fraction) const {
    if (numbers_.empty()) return {};
    const double rank = std::ceil(fraction * static_cast<double>(numbers_.size()));
    return numbers_[static_cast<size_t>(std::max(1.0, rank)) - 1];
  }

  const std::vector<double> fractions_;  // none for the median
  std::vector<double> numbers_;
};

Evaluated SelectFromInput(OperatorCall& call, Accumulator& accumulator) {
  const auto elements =
      call[0].is(Type::kArray) ? ListElements(call[0]) : std::vector{Element{"", call[0]}};
  for (const Element& element : elements) {
    RETURN_IF_ERROR(accumulator.Add(Value(element.value), call.work()));
    RETURN_IF_ERROR(CheckComputedBytes(accumulator.bytes()));
  }
  return accumulator.Finish();
}

Evaluated ApplySelection(OperatorCall& call) {
  ASSIGN_OR_RETURN(const auto accumulator, MakeSelection(call.name(), call[1]));
  return SelectFromInput(call, *accumulator);
}

Evaluated ApplyPercentiles(OperatorCall& call) {
  ASSIGN_OR_RETURN(const auto accumulator,
                   MakePercentiles(call[1], call.Has(2) ? std::optional(call[2]) : std::nullopt));
  return SelectFromInput(call, *accumulator);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Accumulator>> MakeSelection(std::string_view name, ValueRef n,
                                                           const SortSpec* order) {
  const int64_t count = WholeNumberOf(n).value_or(0);
  if (count < 1) return BadOperand({name, n}, "'n' must be a whole number from 1 on");
  return std::make_unique<SelectionAccumulator>(name, count, order);
}

absl::StatusOr<std::unique_ptr<Accumulator>> MakePercentiles(ValueRef method,
                                                             std::optional<ValueRef> fractions) {
  if (method != Value("approximate").ref())
    return BadOperand({"method", method}, "must be \"approximate\"");
  std::vector<double> numbers;
  if (fractions && fractions->is(Type::kArray)) {
    for (const Element& element : ListElements(*fractions))
      numbers.push_back(IsNumber(element.value.type) ? AsDouble(element.value) : -1);
  }
  const auto is_fraction = [](double number) { return number >= 0 && number <= 1; };
  if (fractions && (numbers.empty() || !std::all_of(numbers.begin(), numbers.end(), is_fraction)))
    return BadOperand({"$percentile", *fractions}, "'p' must be an array of numbers from 0 to 1");
  return std::make_unique<PercentileAccumulator>(std::move(numbers));
}

std::span<const ExpressionOperator> SelectionOperators() {
  using enum ExpressionOperator::Mode;
  static constexpr ExpressionOperator kTable[] = {
      {"$firstN", ApplySelection, kEager, 2, 2, "a*", "input n"},
      {"$lastN", ApplySelection, kEager, 2, 2, "a*", "input n"},
      {"$minN", ApplySelection, kEager, 2, 2, "a*", "input n"},
      {"$maxN", ApplySelection, kEager, 2, 2, "a*", "input n"},
      {"$median", ApplyPercentiles, kEager, 2, 2, "*", "input method"},
      {"$percentile", ApplyPercentiles, kEager, 3, 3, "*", "input method p"},
  };
  return kTable;
}

}  // namespace lockstep::docs
