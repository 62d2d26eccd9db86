#include "docs-memory/memory/centred_query.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <numeric>
#include <utility>

namespace lockstep::docs::memory {
namespace {

double Dot(const VectorComponents& a, const VectorComponents& b) {
  return std::inner_product(a.begin(), a.end(), b.begin(), 0.0);
}

// All zeros if it has no direction or is not finite.
VectorComponents Unit(VectorComponents vector) {
  const double scale = 1 / std::sqrt(Dot(vector, vector));
  if (!std::isnormal(scale)) return VectorComponents(vector.size());
  for (double& component : vector) component *= scale;
  return vector;
}

VectorComponents UnitOf(const NearSearch& near, const Memory& memory) {
  for (VectorComponents& vector : VectorsAt(memory.stored.document.view(), near.path())) {
    if (vector.size() == near.length()) return Unit(std::move(vector));
  }
  return VectorComponents(near.length());
}

VectorComponents Direction(const VectorComponents& from, VectorComponents to) {
  std::ranges::transform(to, from, to.begin(), std::minus());
  return Unit(std::move(to));
}

}  // namespace

bool HasZeroVector(const Document& fields) {
  const std::vector<VectorComponents> vectors = VectorsAt(fields.view(), {"vector"});
  return vectors.size() == 1 &&
         std::ranges::all_of(vectors[0], [](double component) { return component == 0; });
}

CentredQuery::CentredQuery(const NearSearch& near, std::span<const Memory* const> neighbours)
    : near_(near), centre_(near.length()) {
  for (const Memory* const memory : neighbours)
    std::ranges::transform(centre_, UnitOf(near, *memory), centre_.begin(), std::plus());
  const auto count = static_cast<double>(std::ssize(neighbours) + kNeighboursAtOrigin);
  for (double& component : centre_) component /= count;
  direction_ = Direction(centre_, Unit(near.components()));
}

VectorComponents CentredQuery::DirectionOf(const Memory& memory) const {
  return Direction(centre_, UnitOf(near_, memory));
}

Fraction CosineBetween(const VectorComponents& a, const VectorComponents& b) {
  return std::llround(Dot(a, b) * kOne);
}

VectorComponents MeanDirection(std::span<const VectorComponents> directions) {
  VectorComponents sum(directions.front().size());
  for (const VectorComponents& one : directions)
    std::ranges::transform(sum, one, sum.begin(), std::plus());
  return Unit(std::move(sum));
}

}  // namespace lockstep::docs::memory
