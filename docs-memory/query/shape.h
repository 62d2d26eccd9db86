// The shape of an answer: order, projection.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_SHAPE_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_SHAPE_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/query/path.h"

namespace lockstep::docs {

struct SortField final {
  std::string field;
  Path path;
  bool ascending = true;
  bool is_score = false;  // {$meta: "textScore"}: the best match first, whatever the field has
};

// Whether the value is {$meta: "textScore"}.
bool IsTextScore(ValueRef value);

// Up to eight fields; documents that are equal in all of them are in the order of their ids.
class SortSpec final {
 public:
  static constexpr size_t kFieldsMax = 8;

  // {field: 1 or -1, ...}. E_QUERY.
  static absl::StatusOr<SortSpec> Parse(std::string_view document);
  // Also takes {field: {$meta: "textScore"}}.
  static absl::StatusOr<SortSpec> ParseWithScore(std::string_view document);
  SortSpec() = default;  // by nothing

  const std::vector<SortField>& fields() const { return fields_; }
  bool empty() const { return fields_.empty(); }
  bool has_score() const;
  // Bytes that sort as the documents shall; `id` is the key of the document's id.
  std::string KeyOf(std::string_view document, std::string_view id) const;
  std::string KeyOf(std::string_view document, std::string_view id, int64_t score) const;

 private:
  std::vector<SortField> fields_;
};

// What of a document is returned: fields to keep or fields to leave out, $slice, $elemMatch, and
// `array.$`, the first element that made the filter true.
class Projection final {
 public:
  // E_PROJECTION: kept and left out mixed (but for _id), a path and its prefix, $ in the wrong
  // place.
  static absl::StatusOr<Projection> Parse(std::string_view document);
  Projection();  // everything
  Projection(Projection&&) noexcept;
  Projection& operator=(Projection&&) noexcept;
  ~Projection();

  bool keeps_all() const { return root_ == nullptr; }
  // Whether it has an `array.$`, and needs the filter that found the document.
  bool is_positional() const { return !picked_.empty(); }
  // E_PROJECTION: no condition of the filter is about the array of `array.$`.
  absl::Status CheckFilter(const Filter& filter) const;
  // (Without a filter, nothing of the array of `array.$`.)
  Document Apply(const Document& document) const;
  // E_PROJECTION: the filter is true for another reason than an element of the array.
  absl::StatusOr<Document> Apply(const Document& document, const Filter& filter) const;

 private:
  struct Node;
  // What is said of all fields together, as they are parsed.
  struct Said final {
    std::optional<bool> including;
    std::optional<bool> id;
  };
  absl::Status AddAll(std::string_view document, const std::string& prefix, Said& said);
  absl::Status Add(std::string_view field, ValueRef value);
  absl::Status AddPositional(std::string_view field, ValueRef value);
  absl::StatusOr<Node*> NodeAt(std::string_view field);
  // `at`: the element that `array.$` picks.
  Document Shaped(const Document& document, std::optional<size_t> at) const;
  void Fields(const Node& node, std::string_view document, std::optional<size_t> at,
              Writer& writer) const;
  void Field(const Node& node, const Element& element, std::optional<size_t> at,
             Writer& writer) const;

  std::unique_ptr<Node> root_;
  Path picked_;  // the array of `array.$`
  bool including_ = false;
  bool keeps_id_ = true;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_SHAPE_H_
