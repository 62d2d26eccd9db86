#include "docs-memory/share/resuming_cursor.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::share {

absl::StatusOr<ResumingCursor> ResumingCursor::Open(Fiber& fiber, StateSource newest,
                                                    CursorQuery query) {
  ResumingCursor cursor(nullptr);
  cursor.progress_ = std::make_unique<Progress>(Progress{std::move(newest), std::move(query)});
  RETURN_IF_ERROR(cursor.Reopen(fiber));
  return cursor;
}

absl::StatusOr<std::optional<StoredDocument>> ResumingCursor::Next(Fiber& fiber) {
  if (progress_ == nullptr) return cursor_->Next(fiber);
  std::vector<Sequence>& returned = progress_->returned;
  const int64_t limit = progress_->query.options.limit;
  if (limit != 0 && std::ssize(returned) == limit) return std::nullopt;
  while (failure_.ok()) {
    absl::StatusOr<std::optional<StoredDocument>> next = cursor_->Next(fiber);
    if (Is(next.status(), ErrorCode::kHostChanged)) {
      failure_ = Reopen(fiber);
      continue;
    }
    if (!next.ok() || !*next) return next;
    const Sequence version = (*next)->meta.sequence;
    const auto earlier_end = returned.begin() + static_cast<ptrdiff_t>(progress_->returned_earlier);
    if (std::binary_search(returned.begin(), earlier_end, version)) continue;
    if (base::AreCostlyChecksOn()) {
      CHECK(std::is_sorted(returned.begin(), earlier_end))
          << "the versions returned before a takeover are unsorted, so one could be repeated";
      CHECK(limit <= 0 || std::ssize(returned) < limit) << "a resumed cursor exceeds its limit";
    }
    returned.push_back(version);
    return next;
  }
  return failure_;
}

absl::Status ResumingCursor::Reopen(Fiber& fiber) {
  std::vector<Sequence>& returned = progress_->returned;
  std::sort(returned.begin(), returned.end());
  progress_->returned_earlier = returned.size();
  for (;;) {
    ASSIGN_OR_RETURN(const ReadStateRef state, progress_->newest(fiber));
    if (returned.empty()) progress_->as_of = state->state.sequence;
    absl::Status opened = OpenOn(fiber, state);
    if (Is(opened, ErrorCode::kHostChanged)) continue;
    if (opened.ok() || returned.empty() || Is(opened, ErrorCode::kStoreInUse)) return opened;
    return Error(
        ErrorCode::kHostChanged, "", "",
        absl::StrCat("the process that served the store has ended, and the cursor cannot resume (",
                     opened.message(), "): run the query again"));
  }
}

absl::Status ResumingCursor::OpenOn(Fiber& fiber, const ReadStateRef& state) {
  const CursorQuery& query = progress_->query;
  ASSIGN_OR_RETURN(const FindOptions options, OptionsOn(fiber, *state));
  ASSIGN_OR_RETURN(
      cursor_, Cursor::Open(fiber, state, query.collection, query.filter, options, query.now_ms));
  return absl::OkStatus();
}

// The options under which `state` gives the result that the first state gave.
absl::StatusOr<FindOptions> ResumingCursor::OptionsOn(Fiber& fiber, const ReadState& state) const {
  const CursorQuery& query = progress_->query;
  FindOptions options = query.options;
  const bool reads_past = options.as_of || options.as_of_ms || !options.snapshot.empty();
  if (reads_past || state.state.sequence == progress_->as_of) return options;
  Sequence after = progress_->as_of;
  ASSIGN_OR_RETURN(const auto change, NextChange(fiber, state, {query.collection}, &after));
  if (!change) return options;
  // The history has no indexes, so it would skip and rank other documents.
  if (options.skip != 0 || !options.near.empty() || query.filter.Find("$text"))
    return absl::FailedPreconditionError("it skips or ranks, and the collection has changed");
  options.as_of = progress_->as_of;
  return options;
}

}  // namespace lockstep::docs::share
