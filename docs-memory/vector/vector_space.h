// VectorSpace: the compact form that vectors have in a graph, and the distance between two of them.
#ifndef LOCKSTEP_DOCS_MEMORY_VECTOR_VECTOR_SPACE_H_
#define LOCKSTEP_DOCS_MEMORY_VECTOR_VECTOR_SPACE_H_

#include <string>

#include "docs-memory/query/near.h"

namespace lockstep::docs {

// For the cosine a vector is normalised and rounded to 16-bit integers, which halves memory and
// memory traffic. The other metrics depend on magnitudes, and use 32-bit floats.
class VectorSpace final {
 public:
  // Less is nearer. `a` and `b` are encoded vectors; `space` points to their VectorSpace.
  using Distance = float (*)(const void* a, const void* b, const void* space);

  // Vectors are padded with zeros to whole blocks, so that the compiler vectorises the loops.
  static constexpr size_t kBlockComponents = 16;

  VectorSpace(Metric metric, size_t dimensions)
      : metric_(metric), blocks_((dimensions + kBlockComponents - 1) / kBlockComponents) {}

  size_t blocks() const { return blocks_; }
  size_t vector_bytes() const;
  Distance distance() const;
  // REQUIRES: `dimensions` finite components.
  std::string Encode(const VectorComponents& vector) const;

 private:
  Metric metric_;
  size_t blocks_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_VECTOR_VECTOR_SPACE_H_
