// Vectors in documents, and which of them are near: exactly, by looking at every one.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_NEAR_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_NEAR_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/query/path.h"

namespace lockstep::docs {

// What is told of a vector besides its direction: nothing; how long it is; where it ends.
enum class Metric : uint8_t { kCosine, kDot, kEuclidean };

using VectorComponents = std::vector<double>;  // lint: allow(float) what users store

// How near a vector is.
struct Nearness final {
  uint64_t key = 0;   // less is nearer, as far as numbers of 64 bits can tell
  int64_t score = 0;  // greater is nearer: cosine, product, or minus the distance; in 1/65536
};

// What a program looks for. Vectors are arrays of numbers, or binary of subtype 9 with float32 or
// int8 inside. Immutable.
class NearSearch final {
 public:
  static constexpr size_t kComponentsMax = 65'536;

  // {field: vector}. E_QUERY.
  static absl::StatusOr<NearSearch> Parse(std::string_view document, Metric metric);
  NearSearch(NearSearch&&) noexcept;
  NearSearch& operator=(NearSearch&&) noexcept;
  ~NearSearch();

  // Nothing: the document has no vector there, or one of another length.
  std::optional<Nearness> Of(std::string_view document) const;
  // How many numbers the vector has that is looked for, and the one that the document has there; 0:
  // it has none.
  size_t length() const;
  size_t LengthIn(std::string_view document) const;
  const Path& path() const;
  const VectorComponents& components() const;

 private:
  struct Wanted;
  explicit NearSearch(std::unique_ptr<const Wanted> wanted);
  std::unique_ptr<const Wanted> wanted_;
};

// The vectors that searches see at this path: the first one of each length.
std::vector<VectorComponents> VectorsAt(std::string_view document, const Path& path);

// As binary of subtype 9: four bytes each.
Value VectorOf(const std::vector<float>& components);  // lint: allow(float) what users store

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_NEAR_H_
