#include "docs-memory/sync/outside_filter.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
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
      ToText(id), " in ", collection, ". ", advice));
}

bool IsOutside(const Filter& filter, const Head* head) {
  return head != nullptr && !head->deleted && !filter.Matches(std::string_view(head->document));
}

// Stops at the first error. Leaves out bookkeeping.
absl::Status VisitQueuedWrites(
    Fiber& fiber, const ReadState& state,
    absl::FunctionRef<absl::Status(const std::string& collection, const Mutation&,
                                   const QueuedDocument&)>
        visit) {
  for (uint64_t from = 0;;) {
    ASSIGN_OR_RETURN(const auto queued,
                     ReadQueue(fiber, state, from, kCheckedPerRead, kPushBytesMax));
    if (queued.empty()) return absl::OkStatus();
    from = queued.back().number + 1;
    for (const QueuedChange& change : queued) {
      const Mutation& mutation = change.mutation;
      const std::string& name = state.catalog->Find(mutation.collection)->name;
      if (IsDispensable(name, mutation)) continue;
      ASSIGN_OR_RETURN(const auto document, ReadQueuedDocument(fiber, state, name, mutation.id));
      RETURN_IF_ERROR(visit(name, mutation, document));
    }
  }
}

absl::Status CheckQueueMatches(Fiber& fiber, const ReadState& state, const Filter& filter) {
  return VisitQueuedWrites(
      fiber, state,
      [&](const std::string& name, const Mutation& mutation, const QueuedDocument& before) {
        const Head after = EditOf(mutation).head;
        if (!IsOutside(filter, &after) &&
            !(before.base && IsOutside(filter, before.base->winner())))
          return absl::OkStatus();
        return OutsideFilter(name, mutation.id,
                             "Nothing was changed. First sync once with a token that covers them");
      });
}

struct RowsByFilter final {
  std::optional<Value> outside;  // the id of one
  bool has_inside = false;
};

absl::StatusOr<RowsByFilter> DivideRows(Fiber& fiber, const ReadState& state,
                                        const CollectionInfo& info, const Filter& filter) {
  RowsByFilter rows;
  RETURN_IF_ERROR(VisitRows(fiber, state, info, [&](std::string_view, const Record& record) {
    if (record.meta.deleted) return;
    const ValueRef id = *FindField(record.document, "_id");
    if (filter.Matches(std::string_view(record.document))) {
      rows.has_inside = true;
    } else if (!rows.outside && !IsUseCount(info.name, id)) {
      rows.outside = Value(id);
    }
  }));
  return rows;
}

absl::Status CheckRowsMatch(Fiber& fiber, const ReadState& state, const CollectionInfo& info,
                            const Filter& filter) {
  ASSIGN_OR_RETURN(const RowsByFilter rows, DivideRows(fiber, state, info, filter));
  if (!rows.outside) return absl::OkStatus();
  return OutsideFilter(info.name, *rows.outside,
                       "Nothing was changed. Use a token and a filter that cover them, name only "
                       "other collections in "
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

absl::StatusOr<bool> AreCollectionsMixed(Fiber& fiber, const ReadState& state,
                                         const SyncScope& scope) {
  ASSIGN_OR_RETURN(const Filter filter, Filter::Parse(scope.filter.view()));
  for (const auto& [name, info] : state.catalog->collections) {
    if (!scope.Covers(name)) continue;
    ASSIGN_OR_RETURN(const RowsByFilter rows, DivideRows(fiber, state, *info, filter));
    if (rows.outside && !rows.has_inside) return false;
  }
  return true;
}

absl::Status CheckNoNewDocumentOutside(Fiber& fiber, const ReadState& state,
                                       const SyncScope& scope) {
  ASSIGN_OR_RETURN(const Filter filter, Filter::Parse(scope.filter.view()));
  return VisitQueuedWrites(
      fiber, state,
      [&](const std::string& name, const Mutation& mutation,
          const QueuedDocument& queued) -> absl::Status {
        const Head after = EditOf(mutation).head;
        if (!IsOutside(filter, &after) || !queued.base || !queued.base->all.empty())
          return absl::OkStatus();
        ASSIGN_OR_RETURN(auto last, ReadQueuedChange(fiber, state, queued.numbers.back()));
        if (last && EditOf(*std::move(last)).head.deleted) return absl::OkStatus();
        return OutsideFilter(name, mutation.id,
                             "The store has pulled, but pushes nothing. Sync with a token and a "
                             "filter that cover them, or move them to another store");
      });
}

}  // namespace lockstep::docs
