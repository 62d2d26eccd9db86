#include "docs-memory/sync/outside_filter.h"

#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/store/bookkeeping.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/sync/protocol.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr size_t kCheckedPerRead = 200;

absl::Status OutsideFilter(const std::string& collection, ValueRef id, const char* advice) {
  return absl::PermissionDeniedError(absl::StrCat(
      "E_FORBIDDEN: the token is limited to a filter, and this store has unpushed documents "
      "outside the filter of this sync, such as ",
      ToText(id), " in ", collection, ". Nothing was changed. ", advice));
}

absl::Status CheckQueueMatches(Fiber& fiber, const ReadState& state, const Filter& filter) {
  const auto is_outside = [&](const Head* head) {
    return head != nullptr && !head->deleted && !filter.Matches(std::string_view(head->document));
  };
  for (uint64_t from = 0;;) {
    ASSIGN_OR_RETURN(const auto queued,
                     ReadQueue(fiber, state, from, kCheckedPerRead, kPushBytesMax));
    if (queued.empty()) return absl::OkStatus();
    from = queued.back().number + 1;
    for (const QueuedChange& change : queued) {
      const Mutation& mutation = change.mutation;
      const std::string& name = state.catalog->Find(mutation.collection)->name;
      if (IsDispensable(name, mutation)) continue;
      ASSIGN_OR_RETURN(const auto before, ReadQueuedDocument(fiber, state, name, mutation.id));
      const Head after = EditOf(mutation).head;
      if (is_outside(&after) || (before.base && is_outside(before.base->winner())))
        return OutsideFilter(name, mutation.id, "First sync once with a token that covers them");
    }
  }
}

absl::Status CheckRowsMatch(Fiber& fiber, const ReadState& state, const CollectionInfo& info,
                            const Filter& filter) {
  std::optional<Value> outside;
  RETURN_IF_ERROR(VisitRows(fiber, state, info, [&](std::string_view, const Record& record) {
    if (outside || record.meta.deleted || filter.Matches(std::string_view(record.document))) return;
    const ValueRef id = *FindField(record.document, "_id");
    if (!IsUseCount(info.name, id)) outside = Value(id);
  }));
  if (!outside) return absl::OkStatus();
  return OutsideFilter(info.name, *outside,
                       "Use a token and a filter that cover them, name only other collections in "
                       "`collections`, or move them to another store");
}

}  // namespace

absl::Status CheckNothingOutsideFilter(Fiber& fiber, const ReadState& state,
                                       const SyncScope& scope) {
  if (scope.filter.empty()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const Filter filter, Filter::Parse(scope.filter.view()));
  const SyncState& sync = state.state.sync;
  for (const auto& [name, info] : state.catalog->collections) {
    if (scope.Covers(name) && !(sync.Covers(name) && sync.enqueued))
      RETURN_IF_ERROR(CheckRowsMatch(fiber, state, *info, filter));
  }
  return CheckQueueMatches(fiber, state, filter);
}

}  // namespace lockstep::docs
