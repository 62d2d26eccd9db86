#include "docs-memory/memory/links.h"

#include <algorithm>
#include <map>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/memory/conflicts.h"
#include "docs-memory/memory/meta_documents.h"
#include "docs-memory/memory/relations.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs::memory {
namespace {

// The planner uses an index for an $in of up to 1000 values.
constexpr limits::Tunable<size_t> kIdsPerLookup{"memory.lookup_ids", 1000, 1, 4};
// Of one type, for one memory. Bounds the work for a text that was repeated very often.
constexpr int64_t kLinksReadMax = 20;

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

}  // namespace

absl::Status ReadLinksAndUses(Fiber& fiber, const MemoryView& view, std::span<Memory> memories) {
  for (size_t from = 0; from < memories.size(); from += kIdsPerLookup()) {
    const size_t count = std::min(kIdsPerLookup(), memories.size() - from);
    RETURN_IF_ERROR(ReadMetaOf(fiber, view, memories.subspan(from, count)));
  }
  for (Memory& memory : memories) RETURN_IF_ERROR(AnnotateConflicts(fiber, view, memory));
  return absl::OkStatus();
}

}  // namespace lockstep::docs::memory
