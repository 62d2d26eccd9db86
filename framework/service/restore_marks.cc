#include "framework/service/restore_marks.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/members/agreement.h"
#include "framework/members/lineage.h"
#include "framework/service/rows.h"

namespace lockstep::service {
namespace {

// A marked number has this byte, then the short mark, then the cursor. It is positive as an int64.
constexpr uint64_t kMarkedCursorByte = 0x7a;
constexpr int kPlainCursorBits = 40;
constexpr uint64_t kPlainCursorEnd = uint64_t{1} << kPlainCursorBits;

uint64_t ShortMark(uint64_t mark) { return mark & UINT16_MAX; }

uint64_t HighBitsOfCursor(uint64_t mark) {
  return kMarkedCursorByte << 56 | ShortMark(mark) << kPlainCursorBits;
}

std::string MarkSuffix(uint64_t mark) {
  return mark == 0 ? "" : absl::StrCat("@", absl::Hex(mark & UINT32_MAX, absl::kZeroPad8));
}

// Whether the text ended with a mark of this history.
bool TakeMarkSuffix(internal::HistoryMark history, std::string_view& text) {
  for (const uint64_t mark : {history.own, history.of_backup}) {
    const std::string suffix = MarkSuffix(mark);
    if (!text.ends_with(suffix)) continue;
    text.remove_suffix(suffix.size());
    return true;
  }
  return false;
}

absl::StatusOr<bool> MarksItsHistory(Fiber& fiber, const machine::StoreView& view,
                                     const machine::History& history) {
  if (history.has_begun()) {
    // A restored history sets this if it begins at protocol version 9, and never later.
    ASSIGN_OR_RETURN(const replica::Lineage lineage, replica::ReadLineage(fiber, view));
    return lineage.names_cluster;
  }
  replica::Agreement agreement;
  RETURN_IF_ERROR(agreement.Load(fiber, view));
  return agreement.version() >= replica::kLineageVersion;
}

absl::StatusOr<RestoreMarks> ReadRestoreMarks(Fiber& fiber, const machine::StoreView& view,
                                              uint64_t index) {
  ASSIGN_OR_RETURN(machine::History history, machine::ReadHistory(fiber, view));
  RestoreMarks marks{.is_final = !history.is_restored() || history.has_begun()};
  // The last entries of an offline backup were answered in its history, and are applied again.
  // A migration has the index of its pause, which can be in the backup too.
  if (index <= history.restored_index) {
    marks.is_final = false;
    history.restored_index = history.earlier_restored_index;
  }
  if (!history.is_restored()) return marks;
  ASSIGN_OR_RETURN(const bool is_marked, MarksItsHistory(fiber, view, history));
  if (!is_marked) return marks;
  marks.history.of_backup = std::max<uint64_t>(1, base::Checksum64(Pack(history.restored_index)));
  marks.history.own = history.has_begun() ? history.id : marks.history.of_backup;
  // No group applies an entry every microsecond, and JavaScript's numbers still hold the sum.
  if (history.has_begun())
    marks.index_offset = static_cast<uint64_t>(std::max<int64_t>(0, history.first_time.ns / 1000));
  return marks;
}

class CursorMarker final : public internal::CursorEditor {
 public:
  explicit CursorMarker(internal::HistoryMark history) : history_(history) {}

  uint64_t Edit(uint64_t cursor) override { return MarkCursor(history_, cursor); }
  std::string Edit(std::string cursor) override { return MarkCursor(history_, std::move(cursor)); }

 private:
  const internal::HistoryMark history_;
};

class CursorUnmarker final : public internal::CursorEditor {
 public:
  explicit CursorUnmarker(internal::HistoryMark history) : history_(history) {}

  uint64_t Edit(uint64_t cursor) override {
    const uint64_t plain = cursor % kPlainCursorEnd;
    if (cursor - plain == HighBitsOfCursor(history_.own) ||
        cursor - plain == HighBitsOfCursor(history_.of_backup))
      return plain;
    is_foreign_ = (cursor > 0 && cursor < kPlainCursorEnd) || cursor >> 56 == kMarkedCursorByte;
    return cursor;
  }
  std::string Edit(std::string cursor) override {
    std::string_view plain = cursor;
    is_foreign_ = !cursor.empty() && !TakeMarkSuffix(history_, plain);
    return std::string(plain);
  }
  bool is_foreign() const { return is_foreign_; }

 private:
  const internal::HistoryMark history_;
  bool is_foreign_ = false;
};

absl::Status ForeignCursorError() {
  return absl::OutOfRangeError(
      "the cursor is from before a restore, which may have discarded messages that you have seen; "
      "read again from the start, without a cursor. If another method has just returned this "
      "cursor, its handler must pass it through View::StreamCursor");
}

template <typename Cursor>
absl::StatusOr<Cursor> WithoutMark(internal::HistoryMark history, Cursor cursor) {
  if (history.own == 0) return cursor;
  CursorUnmarker unmarker(history);
  Cursor plain = unmarker.Edit(std::move(cursor));
  if (unmarker.is_foreign()) return ForeignCursorError();
  return plain;
}

template <typename Value>
void CheckReadsBack(const absl::StatusOr<Value>& read, const Value& plain) {
  CHECK(read.ok()) << "a history refuses its own mark";
  CHECK_EQ(*read, plain);
}

}  // namespace

RestoreMarks RestoreMarks::Read(Fiber& fiber, const machine::StoreView& view, uint64_t index) {
  const absl::StatusOr<RestoreMarks> marks = ReadRestoreMarks(fiber, view, index);
  if (!marks.ok()) throw StoreFailed{marks.status()};  // lint: allow(throw) see StoreFailed
  return *marks;
}

uint64_t MarkCursor(internal::HistoryMark history, uint64_t cursor) {
  if (history.own == 0 || cursor == 0 || cursor >= kPlainCursorEnd) return cursor;
  const uint64_t marked = HighBitsOfCursor(history.own) | cursor;
  if (base::AreCostlyChecksOn()) CheckReadsBack(UnmarkCursor(history, marked), cursor);
  return marked;
}

std::string MarkCursor(internal::HistoryMark history, std::string cursor) {
  if (cursor.empty()) return cursor;
  const std::string suffix = MarkSuffix(history.own);
  if (base::AreCostlyChecksOn()) CheckReadsBack(UnmarkCursor(history, cursor + suffix), cursor);
  return std::move(cursor) + suffix;
}

absl::StatusOr<uint64_t> UnmarkCursor(internal::HistoryMark history, uint64_t cursor) {
  return WithoutMark(history, cursor);
}

absl::StatusOr<std::string> UnmarkCursor(internal::HistoryMark history, std::string cursor) {
  return WithoutMark(history, std::move(cursor));
}

absl::StatusOr<std::string> RunStream(
    const Handlers::Handler& handler, internal::HistoryMark history, std::string_view request,
    absl::FunctionRef<absl::StatusOr<std::string>(std::string_view)> run) {
  if (history.own == 0) return run(request);
  CursorUnmarker unmarker(history);
  const std::string plain = handler.edit_request(request, unmarker);
  if (unmarker.is_foreign()) return ForeignCursorError();
  ASSIGN_OR_RETURN(const std::string list, run(plain));
  auto messages = Decoded<std::vector<std::string>>(list);
  CursorMarker marker(history);
  for (std::string& message : messages) message = handler.edit_message(message, marker);
  return Encoded(messages);
}

std::vector<std::string> DescribeUnmarkedStreams(Handlers handlers) {
  std::vector<std::string> sentences;
  for (const auto& [name, versions] : handlers.all(Handlers::Kind::kMethod)) {
    const Handlers::Handler& newest = versions.rbegin()->second;
    const bool is_stream = newest.is_query && newest.resume != nullptr;
    if (!is_stream || newest.edit_request != nullptr || handlers.IgnoresType(name)) continue;
    sentences.push_back(absl::StrCat(
        "the cursor of the stream ", Quoted(name),
        " cannot notice a restore, so its clients could skip messages. Replace it by a stream with "
        "a new name, whose request and messages both have a string or a 64-bit cursor. To keep "
        "it, call IgnoreStoredType with its name, which also ends the checks of its key function"));
  }
  return sentences;
}

std::string MarkMessageId(internal::HistoryMark history, uint64_t id) {
  std::string marked = absl::StrCat(id, MarkSuffix(history.own));
  if (base::AreCostlyChecksOn()) CheckReadsBack(ParseMessageId(history, marked), id);
  return marked;
}

absl::StatusOr<uint64_t> ParseMessageId(internal::HistoryMark history, std::string_view text) {
  uint64_t id = 0;
  if (!absl::SimpleAtoi(std::string(text.substr(0, text.find('@'))), &id))
    return absl::InvalidArgumentError(Quoted(text) +
                                      " is not a message id; see `lockstep outbox list`");
  if (TakeMarkSuffix(history, text) && text.find('@') == std::string_view::npos) return id;
  return absl::FailedPreconditionError(
      "the id is from before a restore, or from another cluster, and may be that of another "
      "message here; see `lockstep outbox list`");
}

}  // namespace lockstep::service
