// FlatTable: vectors of one length in 16 bits a number, which bound the exact scores.
#ifndef LOCKSTEP_DOCS_MEMORY_VECTOR_FLAT_TABLE_H_
#define LOCKSTEP_DOCS_MEMORY_VECTOR_FLAT_TABLE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "docs-memory/store/vector_search.h"

namespace lockstep::docs {

// A vector as its length and its rounded direction.
struct FlatVector final {
  double norm = 0;                      // NaN: too large or too small for the bounds to hold
  std::vector<int16_t> direction = {};  // padded with zeros; empty: the document has no vector

  static FlatVector Of(const VectorComponents& vector);
};

// Not thread-safe, except that searches may run at the same time.
class FlatTable final {
 public:
  explicit FlatTable(size_t length);
  FlatTable(const FlatTable&) = delete;
  FlatTable& operator=(const FlatTable&) = delete;

  // Sets the document's vector for readers at `as_of` and later; 0 means all readers.
  void Put(const std::string& id, const FlatVector& vector, Sequence as_of);
  // As VectorSearcher::SearchExactly. REQUIRES: the table has every change that the query sees.
  std::optional<VectorCandidates> Search(const VectorQuery& query) const;

  size_t bytes() const { return bytes_; }
  // Whether most rows are those of deleted vectors.
  bool is_worn() const { return live_ < rows_.size() / 2; }

 private:
  struct Row final {
    const std::string* id = nullptr;  // in `places_`
    double norm = 0;
    Sequence as_of = 0;
    bool is_live = false;
  };

  std::vector<int32_t> ProductsWith(const FlatVector& wanted) const;

  const size_t stride_;
  const size_t page_rows_;
  std::map<std::string, size_t> places_;
  std::vector<Row> rows_;
  std::vector<std::vector<int16_t>> pages_;  // of directions; growth copies none of them
  size_t live_ = 0;
  size_t bytes_ = 0;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_VECTOR_FLAT_TABLE_H_
