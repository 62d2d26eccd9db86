#include "docs-memory/memory/memory_view.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/memory/meta_documents.h"
#include "docs-memory/memory/mutants.h"
#include "docs-memory/memory/relations.h"
#include "docs-memory/store/text_rows.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs::memory {
namespace {

// The planner uses an index for an $in of up to 1000 values.
constexpr limits::Tunable<size_t> kIdsPerLookup{"memory.lookup_ids", 1000, 1, 4};
// Of one type, for one memory. Bounds the work for a text that was repeated very often.
constexpr int64_t kLinksReadMax = 20;

bool IsMemoryIn(const Scope& scope, const Document& document) {
  return !StringField(document, "text").empty() && scope.Contains(document);
}

absl::Status AddMeta(Fiber& fiber, const MemoryView& view, const Document& meta, Memory& memory) {
  AddUses(meta, memory);
  std::optional<Link> link = ReadLink(meta, memory.id());
  if (!link) return absl::OkStatus();
  const bool supersedes = link->type == kSupersedes && !link->is_outgoing;
  if (!supersedes && memory.CountLinks(link->type) >= kLinksReadMax) return absl::OkStatus();
  ASSIGN_OR_RETURN(const auto other, view.Get(fiber, link->other));
  if (!other) return absl::OkStatus();
  // The link may come from a store with other rules, or from before an edit.
  if (link->type == kContradicts && !link->reason.empty() &&
      RelationOf(memory, *other).value_or(Relation()).type != kContradicts)
    return absl::OkStatus();
  if (supersedes) memory.superseded_by = link->other;
  memory.links.push_back(*std::move(link));
  return absl::OkStatus();
}

absl::Status ReadMetaOf(Fiber& fiber, const MemoryView& view, std::span<Memory> memories) {
  std::map<std::string, Memory*> by_id;
  std::vector<ValueRef> ids;
  for (Memory& memory : memories) {
    by_id[KeyOf(memory.id())] = &memory;
    ids.push_back(memory.id());
  }
  ASSIGN_OR_RETURN(const auto all,
                   view.FindMeta(fiber, {{"of", Document{{"$in", BuildArray(ids)}}}}));
  for (const Document& meta : all) {
    const auto ends = meta.Find("of");
    if (!ends || !ends->is(Type::kArray)) continue;
    ElementReader reader(*ends);
    for (Element end; reader.Next(&end);) {
      const auto memory = by_id.find(KeyOf(end.value));
      if (memory != by_id.end()) RETURN_IF_ERROR(AddMeta(fiber, view, meta, *memory->second));
    }
  }
  return absl::OkStatus();
}

Document MemoryFilter(const Scope& scope, const Document& filter, const std::string& search) {
  DocumentBuilder all;
  all.AddAll(scope.ToDocument());
  all.Add("text", Document{{"$type", "string"}});
  if (!search.empty()) all.Add("$text", Document{{"$search", search}});
  if (!filter.empty()) all.Add("$and", Value::Array({filter}));
  return all.Build();
}

Document SameKeyFilter(const Memory& memory) {
  return {{"key", memory.String("key")},
          {"user", NameOrNull(memory, "user")},
          {"agent", NameOrNull(memory, "agent")}};
}

// The index on `at` orders only BSON dates by time. Imported text, numbers and missing dates sort
// before them, so this reads the newest dates from one end and all of those from the other.
absl::StatusOr<std::optional<Memory>> FindNewest(Fiber& fiber, const MemoryView& view,
                                                 const Document& filter) {
  std::optional<Memory> newest;
  for (const int32_t direction : {-1, 1}) {
    ASSIGN_OR_RETURN(const auto cursor, Cursor::Open(fiber, view.state, view.collection, filter,
                                                     {.sort = {{"at", direction}}}, view.now_ms));
    for (;;) {
      ASSIGN_OR_RETURN(auto found, cursor->Next(fiber));
      if (!found) return newest;
      if (!IsMemoryIn(view.scope, found->document)) continue;
      const bool is_date = found->document.Find("at").value_or(ValueRef()).is(Type::kDate);
      Memory memory{*std::move(found)};
      if (is_date && newest && (direction == 1 || memory.at_ms() < newest->at_ms())) break;
      if (!newest || memory.moment() > newest->moment()) newest = std::move(memory);
    }
  }
  return newest;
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
    if (IsMemoryIn(within, found->document)) RETURN_IF_ERROR(visit(Memory{*std::move(found)}));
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
  return std::optional(Memory{{std::move(found->document), found->meta}});
}

absl::StatusOr<Memory> MemoryView::Require(Fiber& fiber, ValueRef id) const {
  ASSIGN_OR_RETURN(auto memory, Get(fiber, id));
  if (!memory) return NoSuchMemory(id);
  return *std::move(memory);
}

absl::StatusOr<std::optional<Memory>> MemoryView::NewestOfKey(Fiber& fiber,
                                                              const Memory& memory) const {
  if (memory.String("key").empty()) return std::optional<Memory>();
  const Document other{{"_id", Document{{"$ne", memory.id()}}}};
  return FindNewest(fiber, *this, {{"$and", Value::Array({SameKeyFilter(memory), other})}});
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
  for (size_t from = 0; from < memories.size(); from += kIdsPerLookup()) {
    const size_t count = std::min(kIdsPerLookup(), memories.size() - from);
    RETURN_IF_ERROR(ReadMetaOf(fiber, *this, memories.subspan(from, count)));
  }
  std::map<std::string, std::optional<Memory>> newest_by_key;
  for (Memory& memory : memories) {
    if (memory.String("key").empty()) continue;
    const Document same = SameKeyFilter(memory);
    std::optional<Memory>& newest = newest_by_key[same.bytes()];
    if (!newest) {
      ASSIGN_OR_RETURN(newest, FindNewest(fiber, *this, same));
    }
    if (newest && newest->moment() > memory.moment() &&
        RepeatSignature(newest->text()) != RepeatSignature(memory.text()))
      memory.superseded_by = newest->id();
  }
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
    ASSIGN_OR_RETURN(const auto found, among.Find(fiber, filter, "", {.limit = 1}));
    if (!found.empty()) stored_length = near.LengthIn(found[0].stored.document.view());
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
  ASSIGN_OR_RETURN(const auto any,
                   everybody.Find(fiber, {{"vectorModel", model}}, "", {.limit = 1}));
  const size_t stored_length = any.empty() ? 0 : near.LengthIn(any[0].stored.document.view());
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
