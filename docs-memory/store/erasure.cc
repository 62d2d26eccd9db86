#include "docs-memory/store/erasure.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "docs-memory/bson/binary.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/store/sync_state.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// None if the field is missing or malformed.
Revision RevisionIn(std::string_view document, std::string_view field) {
  const ValueRef text = FindField(document, field).value_or(ValueRef());
  if (!text.is(Type::kString)) return {};
  return Revision::FromText(text.string()).value_or(Revision());
}

Document DescribeErasure(const Erasure& erasure) {
  DocumentBuilder described;
  described.Add("rev", erasure.rev.ToText());
  described.Add("filters", EncodeFilters(erasure.filters));
  if (erasure.is_shared) described.Add("shared", true);
  if (!erasure.newest.none()) described.Add(kNewestErasedField, erasure.newest.ToText());
  return described.Build();
}

std::optional<Erasure> DecodeErasure(ValueRef value) {
  if (!value.is(Type::kDocument)) return std::nullopt;
  const Revision rev = RevisionIn(value.bytes, "rev");
  auto filters = DecodeFilters(FindField(value, "filters").value_or(ValueRef()));
  if (rev.none() || !filters) return std::nullopt;
  return Erasure{rev, *std::move(filters), FindField(value, "shared").has_value(),
                 NewestErasedIn(value.bytes)};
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

bool Takes(std::span<const LocalErasure> erasures, const Revision& rev, std::string_view document) {
  return std::ranges::any_of(erasures, [&](const LocalErasure& local) {
    const bool is_later = local.is_late && rev > NewestErased(local.erasure);
    return !is_later && Covers(local.erasure, document);
  });
}

void NoteErased(const Revision& erased, Erasure& erasure) {
  if (!erasure.filters.empty() && erased > NewestErased(erasure)) erasure.newest = erased;
}

Revision NewestErasedIn(std::string_view document) {
  return RevisionIn(document, kNewestErasedField);
}

bool Includes(const Erasure& wide, const Erasure& narrow) {
  if (wide.filters.empty()) return true;
  return !narrow.filters.empty() && std::ranges::all_of(narrow.filters, [&](const Document& one) {
    return std::ranges::contains(wide.filters, one);
  });
}

bool IsSurpassed(const Erasure& erasure, std::span<const Erasure> others) {
  return std::ranges::any_of(others, [&](const Erasure& other) {
    return other.rev >= erasure.rev && Includes(other, erasure);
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
    NoteErased(erasure.newest, *part);
    erasure = std::move(*part);
    erasures.erase(part);
  }
  std::erase_if(erasures, [&](const Erasure& earlier) {
    if (!Includes(erasure, earlier)) return false;
    erasure.is_shared = erasure.is_shared || earlier.is_shared;
    NoteErased(NewestErased(earlier), erasure);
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
    auto filter = ParseDocument(BinaryContent(element.value));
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

std::string ErasedIdKey(uint32_t collection, std::string_view id) {
  return std::string("si").append(BigEndian32(collection)).append(id);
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

absl::StatusOr<std::map<std::string, Value>> ReadErasedIds(Fiber& fiber,
                                                           const machine::StoreView& view,
                                                           uint32_t collection) {
  std::map<std::string, Value> ids;
  const std::string prefix = ErasedIdKey(collection, "");
  const auto row = view.NewIterator(machine::Column::kHistory);
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    const auto id =
        ParseDocument(row->value()).ok() ? FindField(row->value(), "_id") : std::nullopt;
    if (!id) return absl::DataLossError("documents: the id of an erased document is corrupt");
    ids.emplace(row->key().substr(prefix.size()), *id);
  }
  RETURN_IF_ERROR(row->status());
  return ids;
}

absl::StatusOr<Erasure> ReadLastErasure(Fiber& fiber, const machine::StoreView& view,
                                        uint32_t collection, std::string_view id) {
  ASSIGN_OR_RETURN(std::vector<Erasure> erasures, ReadErasures(fiber, view, collection, id));
  return erasures.empty() ? Erasure() : std::move(erasures.back());
}

}  // namespace lockstep::docs
