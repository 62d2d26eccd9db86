#include "docs-memory/vector/flat_table.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <limits>
#include <numeric>
#include <queue>
#include <span>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/costly_checks.h"

namespace lockstep::docs {
namespace {

constexpr size_t kFlatBlock = 32;
constexpr size_t kFlatPageNumbers = size_t{1} << 17;
constexpr size_t kFlatRowOverhead = 128;
// The product of two directions of this length fits 31 bits.
constexpr double kFlatScale = 32'000;
// Squares of norms from 1 / this to this neither overflow nor lose precision.
constexpr double kFlatNormMax = 1e100;
// Covers the relative rounding error of sums of 65,536 doubles.
constexpr double kFlatSlack = 1e-9;
// A walk over all documents is preferred to reading more than this part of them by id.
constexpr size_t kFlatShare = 4;

size_t FlatStride(size_t length) { return (length + kFlatBlock - 1) / kFlatBlock * kFlatBlock; }

[[gnu::always_inline]] inline void MultiplyPage(const int16_t* row, const int16_t* wanted,
                                                size_t blocks, std::span<int32_t> products) {
  // With a length that is a multiple of the block, the compiler vectorizes the loop at -O2.
  const size_t length = blocks * kFlatBlock;
  for (int32_t& product : products) {
    int32_t sum = 0;
#pragma GCC unroll 4
    for (size_t i = 0; i < length; ++i) sum += row[i] * wanted[i];
    product = sum;
    row += length;
  }
}

#ifdef __x86_64__
[[gnu::target("avx2")]] void MultiplyPageAvx2(const int16_t* row, const int16_t* wanted,
                                              size_t blocks, std::span<int32_t> products) {
  MultiplyPage(row, wanted, blocks, products);
}
#endif

auto FastestMultiplyPage() {
#ifdef __x86_64__
  if (__builtin_cpu_supports("avx2")) return &MultiplyPageAvx2;
#endif
  return &MultiplyPage;
}

// The range of a number that orders documents as their exact scores do.
class ScoreBounds final {
 public:
  ScoreBounds(Metric metric, size_t length, double norm) : metric_(metric), norm_(norm) {
    // Rounding moves a unit vector by at most this distance. Cauchy-Schwarz gives the rest.
    const double moved = 0.5 * std::sqrt(static_cast<double>(length)) / kFlatScale;
    cosine_error_ = 2 * moved + moved * moved + kFlatSlack;
  }

  double Lower(int32_t product, double norm) const { return Bound(product, norm, -1); }
  double Upper(int32_t product, double norm) const { return Bound(product, norm, 1); }

 private:
  double Bound(int32_t product, double norm, double side) const {
    const double cosine = product * (1 / (kFlatScale * kFlatScale)) + side * cosine_error_;
    if (metric_ == Metric::kCosine) return cosine;
    const double dot = cosine * norm * norm_;
    if (metric_ == Metric::kDot) return dot;
    return 2 * dot - (norm * norm + norm_ * norm_) * (1 - side * kFlatSlack);
  }

  const Metric metric_;
  const double norm_;
  double cosine_error_ = 0;
};

}  // namespace

FlatVector FlatVector::Of(const VectorComponents& vector) {
  FlatVector flat{std::sqrt(std::inner_product(vector.begin(), vector.end(), vector.begin(), 0.0)),
                  std::vector<int16_t>(FlatStride(vector.size()))};
  if (flat.norm > 1 / kFlatNormMax && flat.norm < kFlatNormMax) {
    const double scale = kFlatScale / flat.norm;
    for (size_t i = 0; i < vector.size(); ++i)
      flat.direction[i] = static_cast<int16_t>(vector[i] * scale + std::copysign(0.5, vector[i]));
  } else if (std::ranges::any_of(vector, [](double component) { return component != 0; })) {
    flat.norm = std::numeric_limits<double>::quiet_NaN();
  }
  return flat;
}

FlatTable::FlatTable(size_t length)
    : stride_(FlatStride(length)), page_rows_(kFlatPageNumbers / stride_) {}

void FlatTable::Put(const std::string& id, const FlatVector& vector, Sequence as_of) {
  const bool is_live = !vector.direction.empty();
  // A deleted vector keeps its row, because older readers may still see the document.
  if (!is_live && as_of == 0) return;
  const auto [entry, is_new] = places_.try_emplace(id, rows_.size());
  const size_t place = entry->second;
  if (is_new) {
    if (place % page_rows_ == 0) pages_.emplace_back(page_rows_ * stride_);
    rows_.emplace_back();
    bytes_ += stride_ * sizeof(int16_t) + id.size() + kFlatRowOverhead;
  }
  if (rows_[place].is_live) --live_;
  if (is_live) ++live_;
  rows_[place] = {&entry->first, vector.norm, as_of, is_live};
  std::ranges::copy(vector.direction, &pages_[place / page_rows_][place % page_rows_ * stride_]);
}

std::vector<int32_t> FlatTable::ProductsWith(const FlatVector& wanted) const {
  const auto multiply = FastestMultiplyPage();
  std::vector<int32_t> products(rows_.size());
  std::span rest(products);
  for (const std::vector<int16_t>& page : pages_) {
    const size_t count = std::min(page_rows_, rest.size());
    multiply(page.data(), wanted.direction.data(), stride_ / kFlatBlock, rest.first(count));
    rest = rest.subspan(count);
  }
  return products;
}

std::optional<VectorCandidates> FlatTable::Search(const VectorQuery& query) const {
  if (base::AreCostlyChecksOn()) {
    CHECK_EQ(places_.size(), rows_.size());
    CHECK_EQ(static_cast<size_t>(std::ranges::count_if(rows_, &Row::is_live)), live_);
  }
  const FlatVector wanted = FlatVector::Of(query.vector);
  if (query.count == 0 || query.count > live_ / kFlatShare || std::isnan(wanted.norm))
    return std::nullopt;
  const std::vector<int32_t> products = ProductsWith(wanted);
  const ScoreBounds bounds(*query.index.vector_metric, query.vector.size(), wanted.norm);
  const auto is_unknown = [read = query.state.state.sequence](const Row& row) {
    return row.as_of > read || std::isnan(row.norm);
  };
  std::priority_queue<double, std::vector<double>, std::greater<>> best;
  for (size_t i = 0; i < rows_.size(); ++i) {
    if (!rows_[i].is_live || is_unknown(rows_[i])) continue;
    const double lower = bounds.Lower(products[i], rows_[i].norm);
    if (best.size() == query.count && lower <= best.top()) continue;
    best.push(lower);
    if (best.size() > query.count) best.pop();
  }
  if (best.size() < query.count) return std::nullopt;
  const double threshold = best.top();
  VectorCandidates candidates;
  for (size_t i = 0; i < rows_.size(); ++i) {
    const Row& row = rows_[i];
    if (!is_unknown(row) && (!row.is_live || bounds.Upper(products[i], row.norm) < threshold))
      continue;
    const bool is_certain = !is_unknown(row) && bounds.Lower(products[i], row.norm) >= threshold;
    (is_certain ? candidates.nearest : candidates.changed).push_back(*row.id);
    if (candidates.nearest.size() + candidates.changed.size() > live_ / kFlatShare)
      return std::nullopt;
  }
  return candidates;
}

}  // namespace lockstep::docs
