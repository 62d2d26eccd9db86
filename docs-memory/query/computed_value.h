// Helpers for values that expressions and pipeline stages compute.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_COMPUTED_VALUE_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_COMPUTED_VALUE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "docs-memory/query/expression.h"

namespace lockstep::docs {

inline bool IsNullish(const MaybeValue& value) { return !value || value->ref().is_null(); }
inline bool HasType(const MaybeValue& value, Type type) { return value && value->type() == type; }
inline ValueRef OrNull(const MaybeValue& value) { return value ? value->ref() : ValueRef(); }

// The fields of a document or the elements of an array. They point into `container`.
std::vector<Element> ListElements(ValueRef container);
// nullopt unless the value is a whole number that fits 64 bits.
std::optional<int64_t> WholeNumberOf(ValueRef value);
// An int32 if the number fits, else an int64.
Value NarrowestInteger(int64_t number);

// E_DOC_TOO_LARGE beyond 64 MiB, the limit of intermediate values.
absl::Status CheckComputedBytes(size_t bytes);
// The same, and E_DOC_TOO_DEEP. Comparing and printing recurse, so depth must stay bounded.
absl::Status CheckComputed(ValueRef value);

class ArrayBuilder final {
 public:
  void Add(ValueRef element);
  size_t bytes() const { return bytes_.size(); }
  // Call once.
  Value Finish();

 private:
  std::string bytes_;
  Writer writer_{bytes_};
  size_t count_ = 0;
};

// Builds a document in which a repeated name keeps its first position and its last value.
class DocumentMerger final {
 public:
  void Set(std::string_view name, ValueRef value);
  // Approximate memory use.
  size_t bytes() const { return bytes_; }
  Value Finish() const;

 private:
  std::vector<std::pair<std::string, Value>> fields_;
  std::map<std::string, size_t> positions_;
  size_t bytes_ = 0;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_COMPUTED_VALUE_H_
