#include "docs-memory/memory/memory_view.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/memory/centred_query.h"
#include "docs-memory/memory/links.h"
#include "docs-memory/memory/meta_documents.h"
#include "docs-memory/memory/mutants.h"
#include "docs-memory/memory/timeline.h"
#include "docs-memory/store/text_rows.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

bool IsMemoryIn(const Scope& scope, const Document& document) {
  return !StringField(document, "text").empty() && scope.Contains(document);
}

Document MemoryFilter(const Scope& scope, const Document& filter, const std::string& search) {
  DocumentBuilder all;
  all.AddAll(scope.ToDocument());
  all.Add("text", Document{{"$type", "string"}});
  if (!search.empty()) all.Add("$text", Document{{"$search", search}});
  if (!filter.empty()) all.Add("$and", Value::Array({filter}));
  return all.Build();
}

}  // namespace

WordForm MemoryView::word_form() const {
  const CollectionInfo* const info = state->catalog->Find(collection);
  if (info == nullptr) return kWordForm;
  const auto text = std::ranges::find_if(info->indexes, &IndexDefinition::is_text);
  return text == info->indexes.end() ? kWordForm : text->options.words;
}

absl::Status MemoryView::ForEach(Fiber& fiber, const Document& filter, const std::string& search,
                                 const FindOptions& options,
                                 absl::FunctionRef<absl::Status(Memory)> visit) const {
  const bool ignores_scope =
      mutant::Enabled(mutant::kM394NearIgnoresScope) && !options.near.empty();
  const Scope within = ignores_scope ? Scope() : scope;
  ASSIGN_OR_RETURN(const auto cursor,
                   Cursor::Open(fiber, state, collection, MemoryFilter(within, filter, search),
                                options, now_ms));
  for (;;) {
    ASSIGN_OR_RETURN(auto found, cursor->Next(fiber));
    if (!found) return absl::OkStatus();
    // The filter also matches arrays that contain the value.
    if (IsMemoryIn(within, found->document))
      RETURN_IF_ERROR(visit(Memory{.stored = *std::move(found), .zone = zone}));
  }
}

absl::StatusOr<std::vector<Memory>> MemoryView::Find(Fiber& fiber, const Document& filter,
                                                     const std::string& search,
                                                     const FindOptions& options) const {
  std::vector<Memory> found;
  RETURN_IF_ERROR(ForEach(fiber, filter, search, options, [&](Memory memory) {
    found.push_back(std::move(memory));
    return absl::OkStatus();
  }));
  return found;
}

absl::StatusOr<std::optional<Memory>> MemoryView::Get(Fiber& fiber, ValueRef id) const {
  return GetByIdKey(fiber, KeyOf(id));
}

absl::StatusOr<std::optional<Memory>> MemoryView::GetByIdKey(Fiber& fiber,
                                                             std::string_view id) const {
  const CollectionInfo* const info = state->catalog->Find(collection);
  if (info == nullptr) return std::optional<Memory>();
  ASSIGN_OR_RETURN(auto found, GetDocument(fiber, *state->view, *info, id, now_ms));
  if (!found || !IsMemoryIn(scope, found->document)) return std::optional<Memory>();
  return std::optional(Memory{.stored = {std::move(found->document), found->meta}, .zone = zone});
}

absl::StatusOr<Memory> MemoryView::Require(Fiber& fiber, ValueRef id) const {
  ASSIGN_OR_RETURN(auto memory, Get(fiber, id));
  if (!memory) return NoSuchMemory(id);
  return *std::move(memory);
}

absl::StatusOr<std::optional<Memory>> MemoryView::NewestOfKey(Fiber& fiber,
                                                              const Memory& memory) const {
  return NewestOtherOfKey(fiber, *this, memory, {kEndOfTimeMs});
}

absl::StatusOr<Filter> MemoryView::ParseFilter(const Document& filter,
                                               const std::string& search) const {
  if (filter.empty() && search.empty()) return Filter();
  ASSIGN_OR_RETURN(Filter parsed, Filter::Parse(MemoryFilter({}, filter, search).view()));
  if (const CollectionInfo* const info = state->catalog->Find(collection))
    RETURN_IF_ERROR(BindText(*info, parsed));
  return parsed;
}

absl::Status MemoryView::Annotate(Fiber& fiber, std::span<Memory> memories) const {
  RETURN_IF_ERROR(ReadLinksAndUses(fiber, *this, memories));
  Timeline timeline(*this, AskedTime::At(Cutoff::Present(now_ms)));
  for (Memory& memory : memories) RETURN_IF_ERROR(timeline.Place(fiber, memory).status());
  return absl::OkStatus();
}

absl::StatusOr<std::vector<Document>> MemoryView::FindMeta(Fiber& fiber,
                                                           const Document& filter) const {
  ASSIGN_OR_RETURN(const auto cursor,
                   Cursor::Open(fiber, state, MetaCollection(collection), filter, {}, now_ms));
  std::vector<Document> all;
  for (;;) {
    ASSIGN_OR_RETURN(auto found, cursor->Next(fiber));
    if (!found) return all;
    all.push_back(std::move(found->document));
  }
}

namespace {

// The length of a vector among the matches, or 0. Zeros of another length count as no vector.
absl::StatusOr<size_t> SampleLength(Fiber& fiber, const MemoryView& view, const Document& filter,
                                    const NearSearch& near) {
  ASSIGN_OR_RETURN(const auto first, view.Find(fiber, filter, "", {.limit = 1}));
  if (first.empty()) return 0;
  size_t length = near.LengthIn(first[0].stored.document.view());
  if (length == near.length() || !HasZeroVector(first[0].stored.document)) return length;
  length = 0;
  const absl::Status scanned = view.ForEach(fiber, filter, "", {}, [&](const Memory& memory) {
    if (HasZeroVector(memory.stored.document)) return absl::OkStatus();
    length = near.LengthIn(memory.stored.document.view());
    return length == 0 ? absl::OkStatus() : absl::CancelledError("ends the scan");
  });
  if (length == 0) RETURN_IF_ERROR(scanned);
  return length;
}

}  // namespace

absl::StatusOr<NearSearch> MemoryView::CheckVector(Fiber& fiber, ValueRef vector) const {
  ASSIGN_OR_RETURN(NearSearch near,
                   NearSearch::Parse(Document{{"vector", vector}}.view(), Metric::kCosine));
  const MemoryView everybody{state, collection, {}, now_ms};
  const auto length = static_cast<int64_t>(near.length());
  // Memories that were inserted as plain documents have no vectorLength.
  const Document plain{{"vector", Document{{"$type", Value::Array({"array", "binData"})}}},
                       {"vectorLength", Document{{"$exists", false}}}};
  const Document samples[] = {Document{{"vectorLength", length}}, plain,
                              Document{{"vectorLength", Document{{"$gt", 0}}}}};
  size_t stored_length = 0;
  for (const Document& filter : samples) {
    // No index finds plain documents, so only the scope is searched for them.
    const MemoryView& among = filter == plain ? *this : everybody;
    ASSIGN_OR_RETURN(const size_t sampled, SampleLength(fiber, among, filter, near));
    if (sampled != 0) stored_length = sampled;
    if (stored_length == near.length()) return near;
  }
  if (stored_length == 0) return near;
  return Error(
      ErrorCode::kQuery, "vector", "",
      absl::StrCat("has ", length, " numbers, but the vectors of this collection have ",
                   stored_length, "; use the same embedding model, or another collection"));
}

absl::StatusOr<NearSearch> MemoryView::CheckVectorOf(Fiber& fiber, std::string_view model,
                                                     ValueRef vector) const {
  if (model.empty()) return CheckVector(fiber, vector);
  ASSIGN_OR_RETURN(NearSearch near,
                   NearSearch::Parse(Document{{"vector", vector}}.view(), Metric::kCosine));
  const MemoryView everybody{state, collection, {}, now_ms};
  const auto length = static_cast<int64_t>(near.length());
  ASSIGN_OR_RETURN(
      const auto same,
      everybody.Find(fiber, {{"vectorModel", model}, {"vectorLength", length}}, "", {.limit = 1}));
  if (!same.empty()) return near;
  ASSIGN_OR_RETURN(const size_t stored_length,
                   SampleLength(fiber, everybody, {{"vectorModel", model}}, near));
  if (stored_length == 0 || stored_length == near.length()) return near;
  return Error(ErrorCode::kQuery, "vector", "",
               absl::StrCat("has ", length, " numbers, but the stored vectors of the model '",
                            std::string(model), "' have ", stored_length,
                            "; if the model has changed, give it a new name"));
}

Fraction CosineOf(const NearSearch& near, const Memory& memory) {
  constexpr int64_t kNearnessOne = 65'536;
  const int64_t score = near.Of(memory.stored.document.view()).value_or(Nearness()).score;
  return std::clamp<int64_t>(score, 0, kNearnessOne) * kOne / kNearnessOne;
}

Value NameOrNull(const Memory& memory, std::string_view field) {
  const std::string_view name = memory.String(field);
  return name.empty() ? Value() : Value(name);
}

}  // namespace lockstep::docs::memory
