#include "docs-memory/memory/conflicts.h"

#include <algorithm>
#include <set>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/memory/dates.h"
#include "docs-memory/store/sync_reader.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::memory {
namespace {

constexpr std::string_view kUnshownFields[] = {
    "vector",  "vectorLength", "vectorModel", "clockAt",  "timedAt",
    "localAt", "timedUntil",   "localUntil",  "position", "rev"};

// REQUIRES: neither is deleted. The names refer to the heads.
std::set<std::string_view> FieldsThatDiffer(const Head& a, const Head& b) {
  std::set<std::string_view> names;
  for (const Head* const head : {&a, &b}) {
    ElementReader reader(head->document);
    for (Element field; reader.Next(&field);) {
      if (FindField(a.document, field.name) != FindField(b.document, field.name))
        names.insert(field.name);
    }
  }
  for (const std::string_view name : kUnshownFields) names.erase(name);
  return names;
}

bool IsHeadInScope(const MemoryView& view, const Head& head) {
  return head.deleted || view.scope.Contains(Document::FromBytes(head.document));
}

// The caller may pass it to `revise`, so a date is the instant that results would show.
Value ShownField(const MemoryView& view, const Head& head, std::string_view name) {
  if (view.zone != nullptr && (name == "at" || name == kValidUntil)) {
    const Memory version{.stored = {Document::FromBytes(head.document), {}}, .zone = view.zone};
    if (const auto ms = InstantField(version, name)) return Value::Date(*ms);
  }
  return Value(FindField(head.document, name).value_or(ValueRef()));
}

}  // namespace

absl::Status AnnotateConflicts(Fiber& fiber, const MemoryView& view, Memory& memory) {
  memory.conflicts.clear();
  if (!view.state->state.sync.Covers(view.collection)) return absl::OkStatus();
  ASSIGN_OR_RETURN(const Heads heads, ReadHeads(fiber, *view.state, view.collection, memory.id()));
  for (size_t i = 1; i < heads.all.size() && !heads.all[0].deleted; ++i) {
    const Head& other = heads.all[i];
    DocumentBuilder conflict;
    conflict.Add("rev", other.rev.ToText());
    if (other.deleted) {
      conflict.Add("forgotten", true);
    } else if (IsHeadInScope(view, other)) {
      for (const std::string_view name : FieldsThatDiffer(heads.all[0], other))
        conflict.Add(name, ShownField(view, other, name));
    }
    memory.conflicts.push_back(conflict.Build());
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<Revision>> ConflictsDecidedBy(Fiber& fiber, const MemoryView& view,
                                                         ValueRef id, const Document& fields) {
  std::vector<Revision> decided;
  if (!view.state->state.sync.Covers(view.collection)) return decided;
  // Only what the hub has reported: it may yet merge a version with the queued changes.
  ASSIGN_OR_RETURN(const auto queued, ReadQueuedDocument(fiber, *view.state, view.collection, id));
  if (!queued.base || queued.base->all.size() < 2) return decided;
  ASSIGN_OR_RETURN(const Heads open, ReadHeads(fiber, *view.state, view.collection, id));
  const Head& winner = queued.base->all[0];
  const auto is_given = [&](std::string_view name) { return fields.Find(name).has_value(); };
  for (const Head& other : queued.base->all) {
    if (&other == &winner || open.Find(other.rev) == nullptr || !IsHeadInScope(view, other))
      continue;
    if (is_given("text") || (!winner.deleted && !other.deleted &&
                             std::ranges::all_of(FieldsThatDiffer(winner, other), is_given)))
      decided.push_back(other.rev);
  }
  return decided;
}

}  // namespace lockstep::docs::memory
