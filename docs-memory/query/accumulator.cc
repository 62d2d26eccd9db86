#include "docs-memory/query/accumulator.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/query/arithmetic.h"
#include "docs-memory/query/computed_value.h"

namespace lockstep::docs {
namespace {

// $sum and $avg. Doubles are summed apart with Neumaier's compensation, so that rounding errors do
// not grow with the number of documents.
class SumAccumulator final : public Accumulator {
 public:
  explicit SumAccumulator(bool averages) : averages_(averages) {}

  absl::Status Add(const MaybeValue& value, WorkBudget& work) override {
    if (!value || !IsNumber(value->type())) return absl::OkStatus();
    ++count_;
    if (value->type() != Type::kDouble) {
      exact_ = WideningAdd(exact_, *value);
      return work.Charge(std::max(ArithmeticSteps(exact_), ArithmeticSteps(*value)));
    }
    const double term = AsDouble(*value);
    const double sum = doubles_ + term;
    if (std::isfinite(sum))
      error_ +=
          std::abs(doubles_) >= std::abs(term) ? (doubles_ - sum) + term : (term - sum) + doubles_;
    doubles_ = sum;
    has_doubles_ = true;
    return absl::OkStatus();
  }

  Value Finish() override {
    Value sum = has_doubles_ ? WideningAdd(exact_, Value(doubles_ + error_)) : exact_;
    if (!averages_) return sum;
    return count_ == 0 ? Value() : Quotient(sum, Value(count_));
  }

 private:
  const bool averages_;
  bool has_doubles_ = false;
  int64_t count_ = 0;
  Value exact_{0};
  double doubles_ = 0;
  double error_ = 0;
};

// Welford's algorithm.
class DeviationAccumulator final : public Accumulator {
 public:
  explicit DeviationAccumulator(bool of_sample) : of_sample_(of_sample) {}

  absl::Status Add(const MaybeValue& value, WorkBudget& work) override {
    if (!value || !IsNumber(value->type())) return absl::OkStatus();
    const double number = AsDouble(*value);
    const double delta = number - mean_;
    mean_ += delta / ++count_;
    squares_ += delta * (number - mean_);
    return work.Charge(ArithmeticSteps(*value));
  }

  Value Finish() override {
    const double divisor = of_sample_ ? count_ - 1 : count_;
    return divisor > 0 ? DoubleResult(std::sqrt(squares_ / divisor)) : Value();
  }

 private:
  const bool of_sample_;
  double count_ = 0;
  double mean_ = 0;
  double squares_ = 0;
};

// Keeps one of the values.
class ChoiceAccumulator final : public Accumulator {
 public:
  enum class Keeps { kFirst, kLast, kMin, kMax };
  explicit ChoiceAccumulator(Keeps keeps) : keeps_(keeps) {}

  absl::Status Add(const MaybeValue& value, WorkBudget& /*work*/) override {
    // emplace frees the old buffer; an assignment could keep it, uncounted.
    if (Prefers(OrNull(value))) kept_.emplace(OrNull(value));
    return absl::OkStatus();
  }
  Value Finish() override { return OrNull(kept_); }
  size_t bytes() const override { return OrNull(kept_).bytes.size(); }

 private:
  bool Prefers(ValueRef value) const {
    if (keeps_ == Keeps::kFirst) return !kept_;
    if (keeps_ == Keeps::kLast) return true;
    if (value.is_null()) return false;
    if (!kept_) return true;
    return keeps_ == Keeps::kMin ? Compare(value, *kept_) < 0 : Compare(value, *kept_) > 0;
  }

  const Keeps keeps_;
  MaybeValue kept_;
};

// $push and $addToSet.
class ListAccumulator final : public Accumulator {
 public:
  explicit ListAccumulator(bool is_set) : is_set_(is_set) {}

  absl::Status Add(const MaybeValue& value, WorkBudget& /*work*/) override {
    if (!value) return absl::OkStatus();
    if (is_set_) {
      constexpr size_t kKeyOverheadBytes = 64;
      const auto [key, is_new] = keys_.insert(KeyOf(*value));
      if (!is_new) return absl::OkStatus();
      key_bytes_ += kKeyOverheadBytes + key->size();
    }
    list_.Add(*value);
    return absl::OkStatus();
  }
  Value Finish() override { return list_.Finish(); }
  size_t bytes() const override { return list_.bytes() + key_bytes_; }

 private:
  const bool is_set_;
  ArrayBuilder list_;
  std::set<std::string> keys_;
  size_t key_bytes_ = 0;
};

class MergeAccumulator final : public Accumulator {
 public:
  absl::Status Add(const MaybeValue& value, WorkBudget& work) override {
    if (IsNullish(value)) return absl::OkStatus();
    if (value->type() != Type::kDocument)
      return Error(ErrorCode::kType, "$mergeObjects", ToText(*value), "needs a document");
    const std::vector<Element> fields = ListElements(*value);
    for (const Element& field : fields) merged_.Set(field.name, field.value);
    return work.Charge(fields.size());
  }
  Value Finish() override { return merged_.Finish(); }
  size_t bytes() const override { return merged_.bytes(); }

 private:
  DocumentMerger merged_;
};

}  // namespace

std::unique_ptr<Accumulator> MakeAccumulator(std::string_view name) {
  using Keeps = ChoiceAccumulator::Keeps;
  if (name == "$sum" || name == "$avg") return std::make_unique<SumAccumulator>(name == "$avg");
  if (name == "$min") return std::make_unique<ChoiceAccumulator>(Keeps::kMin);
  if (name == "$max") return std::make_unique<ChoiceAccumulator>(Keeps::kMax);
  if (name == "$first") return std::make_unique<ChoiceAccumulator>(Keeps::kFirst);
  if (name == "$last") return std::make_unique<ChoiceAccumulator>(Keeps::kLast);
  if (name == "$push" || name == "$addToSet")
    return std::make_unique<ListAccumulator>(name == "$addToSet");
  if (name == "$mergeObjects") return std::make_unique<MergeAccumulator>();
  if (name == "$stdDevPop" || name == "$stdDevSamp")
    return std::make_unique<DeviationAccumulator>(name == "$stdDevSamp");
  return nullptr;
}

}  // namespace lockstep::docs
