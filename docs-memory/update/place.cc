#include "docs-memory/update/place.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_join.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr std::string_view kFound = "$";
constexpr std::string_view kEvery = "$[]";

bool IsName(std::string_view name) {
  return !name.empty() && name[0] >= 'a' && name[0] <= 'z' &&
         std::all_of(name.begin(), name.end(), [](char c) {
           return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
         });
}

bool IsPositional(std::string_view part) { return part[0] == '$'; }

// What all fields of the filter begin with.
absl::Status FindName(const Document& filter, std::string_view part, std::string& name) {
  ElementReader reader(part);
  Element element;
  while (reader.Next(&element)) {
    if (!element.name.empty() && element.name[0] == '$' && element.value.is(Type::kArray)) {
      ElementReader branches(element.value);
      Element branch;
      while (branches.Next(&branch)) {
        // Filter::Parse judges the other values.
        if (branch.value.is_container())
          RETURN_IF_ERROR(FindName(filter, branch.value.bytes, name));
      }
      continue;
    }
    const std::string_view first = element.name.substr(0, element.name.find('.'));
    if (IsName(first) && (name.empty() || name == first)) {
      name = first;
      continue;
    }
    return Error(ErrorCode::kUpdate, "array_filters", ToText(filter.ref()),
                 "a filter is about one name: a lower-case letter, then letters and digits");
  }
  return absl::OkStatus();
}

// Follows a place through a document.
class Expansion final {
 public:
  Expansion(const Place& place, const Document& document, const ArrayFilters& filters,
            const Filter* filter)
      : place_(place), document_(document), filters_(filters), filter_(filter) {}

  // `value`: what so_far_ leads to; nothing if it leads nowhere.
  absl::Status From(std::optional<ValueRef> value, size_t at) {
    if (at == place_.path.size()) {
      found_.push_back(so_far_);
      return absl::OkStatus();
    }
    const std::string& part = place_.path[at];
    if (IsPositional(part)) return Elements(value, at);
    so_far_.push_back(part);
    const bool leads = value && value->is_container();
    RETURN_IF_ERROR(From(leads ? FindField(*value, part) : std::nullopt, at + 1));
    so_far_.pop_back();
    return absl::OkStatus();
  }
  std::vector<Path> Take() { return std::move(found_); }

 private:
  absl::Status Elements(std::optional<ValueRef> array, size_t at) {
    const std::string& part = place_.path[at];
    if (!array || !array->is(Type::kArray)) {
      return Error(ErrorCode::kPathType, place_.field, "",
                   "'" + absl::StrJoin(so_far_, ".") + "' is no array");
    }
    std::optional<size_t> only;
    if (part == kFound) {
      if (filter_ != nullptr) only = filter_->ElementFor(document_.view(), so_far_);
      if (!only) {
        return Error(ErrorCode::kUpdate, place_.field, "",
                     "the filter says nothing of an element of the array");
      }
    }
    ElementReader reader(*array);
    Element element;
    for (size_t i = 0; reader.Next(&element); ++i) {
      if (only && *only != i) continue;
      const std::string_view name = Place::NameIn(part);
      if (!name.empty() && !filters_.Matches(name, element.value)) continue;
      so_far_.push_back(std::to_string(i));
      RETURN_IF_ERROR(From(element.value, at + 1));
      so_far_.pop_back();
    }
    return absl::OkStatus();
  }

  const Place& place_;
  const Document& document_;
  const ArrayFilters& filters_;
  const Filter* const filter_;
  Path so_far_;
  std::vector<Path> found_;
};

}  // namespace

absl::StatusOr<ArrayFilters> ArrayFilters::Parse(const std::vector<Document>& filters) {
  ArrayFilters all;
  for (const Document& document : filters) {
    std::string name;
    RETURN_IF_ERROR(FindName(document, document.view(), name));
    ASSIGN_OR_RETURN(Filter filter, Filter::Parse(document.view()));
    if (!name.empty() && all.filters_.emplace(name, std::move(filter)).second) continue;
    return Error(ErrorCode::kUpdate, "array_filters", ToText(document.ref()),
                 name.empty() ? "a filter without a name" : "another filter has this name");
  }
  return all;
}

bool ArrayFilters::Matches(std::string_view name, ValueRef element) const {
  const Document wrapped{{name, Value(element)}};
  return filters_.find(name)->second.Matches(wrapped.view());
}

std::string_view Place::NameIn(std::string_view part) {
  const bool is_named = part.size() > kEvery.size() && part.starts_with("$[") && part.back() == ']';
  return is_named ? part.substr(2, part.size() - 3) : std::string_view();
}

absl::StatusOr<Place> Place::Parse(std::string_view field, const ArrayFilters& filters) {
  auto path = ParsePath(field);
  if (!path.ok()) return Error(ErrorCode::kUpdate, field, "", "not a path");

  Place place{std::string(field), *std::move(path), false};
  size_t found = 0;
  for (const std::string& part : place.path) {
    if (!IsPositional(part)) continue;
    place.is_positional = true;
    const std::string_view name = NameIn(part);
    if (part != kFound && part != kEvery && name.empty())
      return Error(ErrorCode::kFieldName, field, part,
                   "no path leads to a name that begins with $; set what it is in, or replace the "
                   "document");
    if (!name.empty() && !filters.Has(name))
      return Error(ErrorCode::kUpdate, field, part, "no array filter has this name");
    found += part == kFound ? 1 : 0;
  }
  if (IsPositional(place.path.front()) || found > 1) {
    return Error(ErrorCode::kUpdate, field, "",
                 "$ stands behind the name of an array, and once in a path");
  }
  return place;
}

absl::StatusOr<std::vector<Path>> Place::In(const Document& document, const ArrayFilters& filters,
                                            const Filter* filter) const {
  Expansion expansion(*this, document, filters, filter);
  RETURN_IF_ERROR(expansion.From(document.ref(), 0));
  return expansion.Take();
}

}  // namespace lockstep::docs
