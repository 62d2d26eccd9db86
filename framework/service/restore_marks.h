// What lets cursors, page tokens and ids notice a restore (framework/machine/history.h).
//
// A restore discards the end of a history, and the new history then uses the same numbers for other
// things. So a restored group marks what it hands out, and refuses what lacks its mark. A group
// that was never restored marks nothing, and neither does one that was restored before protocol
// version 9.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_RESTORE_MARKS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_RESTORE_MARKS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/service/handlers.h"

namespace lockstep::service {

struct RestoreMarks final {
  // For the entry at `index`, or for a query. Throws StoreFailed.
  static RestoreMarks Read(Fiber& fiber, const machine::StoreView& view,
                           uint64_t index = UINT64_MAX);

  internal::HistoryMark history{};
  uint64_t index_offset = 0;  // for Transaction::index and Delivery::id
  bool is_final = true;       // no later entry changes any of this
};

// 0 and "" are the start of any history, and stay. So does a number from 2^40 on, or from 2^30 on
// in 32 bits: it is a time or an index, which no later history uses again.
// FAILED_PRECONDITION: the cursor has no room for the mark.
absl::Status MarkCursor(internal::HistoryMark history, internal::CursorEdit edit);
// The reverse. OUT_OF_RANGE: the cursor is from another history.
absl::Status UnmarkCursor(internal::HistoryMark history, internal::CursorEdit edit);

// Calls `run` with the request's plain cursor, and marks those of the messages that it returns.
// An ignored stream marks nothing and refuses nothing, but its clients may still hold marked
// cursors. Errors as above. REQUIRES: the handler has `edit_request`.
absl::StatusOr<std::string> RunStream(
    const Handlers::Handler& handler, internal::HistoryMark history, bool is_ignored,
    std::string_view request, absl::FunctionRef<absl::StatusOr<std::string>(std::string_view)> run);

// A sentence for each stream whose cursor may have no room for a mark, with the way out. Programs
// of 0.5.0 have such streams, and must start.
std::vector<std::string> DescribeUnmarkedStreams(Handlers handlers);

// For operators: "17", or "17@9f3a" after a restore.
std::string MarkMessageId(internal::HistoryMark history, uint64_t id);
// INVALID_ARGUMENT: it is no id. FAILED_PRECONDITION: it is from another history.
absl::StatusOr<uint64_t> ParseMessageId(internal::HistoryMark history, std::string_view text);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_RESTORE_MARKS_H_
