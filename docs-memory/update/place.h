// Place: where in a document an update works.
#ifndef LOCKSTEP_DOCS_MEMORY_UPDATE_PLACE_H_
#define LOCKSTEP_DOCS_MEMORY_UPDATE_PLACE_H_

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/query/path.h"

namespace lockstep::docs {

// Which elements of arrays `$[name]` stands for: {"name": condition} or {"name.field": condition}.
class ArrayFilters final {
 public:
  // E_UPDATE: a filter of no name, of several, or of one that has another.
  static absl::StatusOr<ArrayFilters> Parse(const std::vector<Document>& filters);

  bool Has(std::string_view name) const { return filters_.contains(name); }
  const std::map<std::string, Filter, std::less<>>& all() const { return filters_; }
  // REQUIRES: Has(name).
  bool Matches(std::string_view name, ValueRef element) const;

 private:
  std::map<std::string, Filter, std::less<>> filters_;
};

// A dotted path, in which `$` is the element that the filter found, `$[]` is every element and
// `$[name]` are those of an array filter.
struct Place final {
  std::string field;  // as it was written
  Path path;
  bool is_positional = false;

  // E_UPDATE, E_FIELD_NAME.
  static absl::StatusOr<Place> Parse(std::string_view field, const ArrayFilters& filters);
  // The name in `$[name]`; empty if the part of a path is something else.
  static std::string_view NameIn(std::string_view part);

  // The paths that it stands for in this document. E_UPDATE: `$`, and `filter` (null: there is
  // none) found no element; E_PATH_TYPE: no array where one must be.
  absl::StatusOr<std::vector<Path>> In(const Document& document, const ArrayFilters& filters,
                                       const Filter* filter) const;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_UPDATE_PLACE_H_
