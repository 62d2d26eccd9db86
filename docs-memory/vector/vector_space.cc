#include "docs-memory/vector/vector_space.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <numeric>
#include <string>

namespace lockstep::docs {
namespace {

constexpr size_t kBlock = VectorSpace::kBlockComponents;
// Differences of unit vectors of this length fit 16 bits, and their squared length fits 31.
constexpr double kUnitLength = 16'383;
// Sums of squares of such components stay finite.
constexpr double kComponentMax = 1e16;

size_t PaddedLength(const void* space) {
  return static_cast<const VectorSpace*>(space)->blocks() * kBlock;
}

[[gnu::always_inline]] inline float UnitDistance(const void* a, const void* b, const void* space) {
  const auto* const x = static_cast<const int16_t*>(a);
  const auto* const y = static_cast<const int16_t*>(b);
  const size_t length = PaddedLength(space);
  int32_t sum = 0;
  for (size_t i = 0; i < length; ++i) {
    const auto difference = static_cast<int16_t>(x[i] - y[i]);
    sum += difference * difference;
  }
  // The zero vector has the cosine 0 to every other, like an orthogonal one.
  const auto is_zero = [&](const int16_t* v) {
    return std::all_of(v, v + length, [](int16_t c) { return c == 0; });
  };
  return static_cast<float>(is_zero(x) || is_zero(y) ? 2 * sum : sum);
}

template <Metric kMetric>
[[gnu::always_inline]] inline float FloatDistance(const void* a, const void* b, const void* space) {
  const auto* x = static_cast<const float*>(a);
  const auto* y = static_cast<const float*>(b);
  float sums[kBlock] = {};
  for (const float* const end = x + PaddedLength(space); x != end; x += kBlock, y += kBlock) {
#pragma GCC unroll 16
    for (size_t i = 0; i < kBlock; ++i)
      sums[i] += kMetric == Metric::kDot ? -x[i] * y[i] : (x[i] - y[i]) * (x[i] - y[i]);
  }
  return std::accumulate(std::begin(sums), std::end(sums), 0.0F);
}

#ifdef __x86_64__
template <VectorSpace::Distance kDistance>
[[gnu::target("avx2")]] float WithAvx2(const void* a, const void* b, const void* space) {
  return kDistance(a, b, space);
}
#endif

// Both forms add in the same order, so they give the same result.
template <VectorSpace::Distance kDistance>
VectorSpace::Distance FastestForm() {
#ifdef __x86_64__
  if (__builtin_cpu_supports("avx2")) return WithAvx2<kDistance>;
#endif
  return kDistance;
}

template <typename Component>
void StoreComponent(Component component, size_t position, std::string& bytes) {
  std::memcpy(&bytes[position * sizeof(component)], &component, sizeof(component));
}

}  // namespace

size_t VectorSpace::vector_bytes() const {
  return blocks_ * kBlock * (metric_ == Metric::kCosine ? sizeof(int16_t) : sizeof(float));
}

VectorSpace::Distance VectorSpace::distance() const {
  if (metric_ == Metric::kCosine) return FastestForm<UnitDistance>();
  if (metric_ == Metric::kDot) return FastestForm<FloatDistance<Metric::kDot>>();
  return FastestForm<FloatDistance<Metric::kEuclidean>>();
}

std::string VectorSpace::Encode(const VectorComponents& vector) const {
  std::string bytes(vector_bytes(), '\0');
  if (metric_ != Metric::kCosine) {
    for (size_t i = 0; i < vector.size(); ++i)
      StoreComponent(static_cast<float>(std::clamp(vector[i], -kComponentMax, kComponentMax)), i,
                     bytes);
    return bytes;
  }
  const double square = std::inner_product(vector.begin(), vector.end(), vector.begin(), 0.0);
  if (!std::isnormal(square)) return bytes;
  const double scale = kUnitLength / std::sqrt(square);
  for (size_t i = 0; i < vector.size(); ++i)
    StoreComponent(static_cast<int16_t>(vector[i] * scale + std::copysign(0.5, vector[i])), i,
                   bytes);
  return bytes;
}

}  // namespace lockstep::docs
