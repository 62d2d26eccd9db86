#include "docs-memory/store/erasure.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/store/sync_state.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// Before the content of a binary value.
constexpr size_t kLengthAndSubtypeBytes = 5;

Document DescribeErasure(const Erasure& erasure) {
  DocumentBuilder described;
  described.Add("rev", erasure.rev.ToText());
  described.Add("filters", EncodeFilters(erasure.filters));
  if (erasure.is_shared) described.Add("shared", true);
  return described.Build();
}

std::optional<Erasure> DecodeErasure(ValueRef value) {
  if (!value.is(Type::kDocument)) return std::nullopt;
  const ValueRef text = FindField(value, "rev").value_or(ValueRef());
  const auto rev = text.is(Type::kString) ? Revision::FromText(text.string()) : std::nullopt;
  auto filters = DecodeFilters(FindField(value, "filters").value_or(ValueRef()));
  if (!rev || rev->none() || !filters) return std::nullopt;
  return Erasure{*rev, *std::move(filters), FindField(value, "shared").has_value()};
}

}  // namespace

bool Covers(const Erasure& erasure, std::string_view document) {
  if (erasure.filters.empty() || document.empty()) return true;
  return std::ranges::any_of(erasure.filters, [&](const Document& text) {
    const auto filter = Filter::Parse(text.view(), FilterWords::kPortable);
    return filter.ok() && filter->Matches(document);
  });
}

bool Covers(std::span<const Erasure> erasures, std::string_view document) {
  return std::ranges::any_of(erasures, [&](const Erasure& one) { return Covers(one, document); });
}

bool Includes(const Erasure& wide, const Erasure& narrow) {
  if (wide.filters.empty()) return true;
  return !narrow.filters.empty() && std::ranges::all_of(narrow.filters, [&](const Document& one) {
    return std::ranges::contains(wide.filters, one);
  });
}

void AddErasure(Erasure erasure, std::vector<Erasure>& erasures) {
  // Several tokens may each repeat a part of one purge.
  const auto part = std::ranges::find(erasures, erasure.rev, &Erasure::rev);
  if (part != erasures.end() && !part->filters.empty() && !erasure.filters.empty()) {
    for (Document& filter : erasure.filters) {
      if (!std::ranges::contains(part->filters, filter)) part->filters.push_back(std::move(filter));
    }
    part->is_shared = part->is_shared || erasure.is_shared;
    erasure = std::move(*part);
    erasures.erase(part);
  }
  std::erase_if(erasures, [&](const Erasure& earlier) {
    if (!Includes(erasure, earlier)) return false;
    erasure.is_shared = erasure.is_shared || earlier.is_shared;
    return true;
  });
  erasures.push_back(std::move(erasure));
}

std::vector<Erasure> JoinErasures(const Revision& unfiltered, std::vector<Erasure> filtered) {
  if (!unfiltered.none()) filtered.insert(filtered.begin(), Erasure{unfiltered});
  return filtered;
}

// As binaries, because JSON would change operators such as $regex, and filters are compared by
// their bytes.
Value EncodeFilters(const std::vector<Document>& filters) {
  const auto encode = [](const Document& filter) { return Value::Binary(0, filter.view()); };
  return BuildArray(std::views::transform(filters, encode));
}

std::optional<std::vector<Document>> DecodeFilters(ValueRef array) {
  if (!array.is(Type::kArray)) return std::nullopt;
  std::vector<Document> filters;
  ElementReader reader(array);
  for (Element element; reader.Next(&element);) {
    if (!element.value.is(Type::kBinary)) return std::nullopt;
    auto filter = ParseDocument(element.value.bytes.substr(kLengthAndSubtypeBytes));
    if (!filter.ok()) return std::nullopt;
    filters.push_back(*std::move(filter));
  }
  return filters;
}

Value EncodeErasures(const std::vector<Erasure>& erasures) {
  return BuildArray(std::views::transform(erasures, DescribeErasure));
}

std::optional<std::vector<Erasure>> DecodeErasures(ValueRef array) {
  if (!array.is(Type::kArray)) return std::nullopt;
  std::vector<Erasure> erasures;
  ElementReader reader(array);
  for (Element element; reader.Next(&element);) {
    auto erasure = DecodeErasure(element.value);
    if (!erasure) return std::nullopt;
    erasures.push_back(*std::move(erasure));
  }
  return erasures;
}

std::string FilteredPurgesKey(uint32_t collection, std::string_view id) {
  return std::string("sf").append(BigEndian32(collection)).append(id);
}

absl::StatusOr<std::vector<Erasure>> ReadErasures(Fiber& fiber, const machine::StoreView& view,
                                                  uint32_t collection, std::string_view id) {
  using machine::Column;
  ASSIGN_OR_RETURN(const auto erased, view.Get(fiber, Column::kHistory, ErasedKey(collection, id)));
  const Revision unfiltered =
      erased && erased->size() == kRevisionBytes ? Revision::FromBytes(*erased) : Revision();
  ASSIGN_OR_RETURN(const auto row,
                   view.Get(fiber, Column::kHistory, FilteredPurgesKey(collection, id)));
  if (!row) return JoinErasures(unfiltered, {});
  auto filtered = ParseDocument(*row).ok() ? DecodeErasures({Type::kArray, *row}) : std::nullopt;
  if (!filtered) return absl::DataLossError("documents: a list of purges is corrupt");
  return JoinErasures(unfiltered, *std::move(filtered));
}

absl::StatusOr<Erasure> ReadLastErasure(Fiber& fiber, const machine::StoreView& view,
                                        uint32_t collection, std::string_view id) {
  ASSIGN_OR_RETURN(std::vector<Erasure> erasures, ReadErasures(fiber, view, collection, id));
  return erasures.empty() ? Erasure() : std::move(erasures.back());
}

}  // namespace lockstep::docs
