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

// A marked number has this byte, then the cursor, then the short mark. It is positive as an int64.
// A client that keeps it in a double damages the mark first, and is refused.
constexpr uint64_t kMarkedCursorByte = 0x7a;
constexpr int kPlainCursorBits = 40;
constexpr uint64_t kPlainCursorEnd = uint64_t{1} << kPlainCursorBits;
constexpr int kShortMarkBits = 16;
constexpr uint64_t kRoundedBy = 1024;  // a double of that size is a multiple of this

// Never 0.
uint32_t ShortMark(uint64_t mark) {
  return static_cast<uint32_t>(mark & UINT16_MAX) | (mark % kRoundedBy == 0 ? 1 : 0);
}

uint64_t MarkedNumber(uint64_t mark, uint64_t plain) {
  return kMarkedCursorByte << 56 | plain << kShortMarkBits | ShortMark(mark);
}

// In 32 bits, the marked numbers lie below the times, and far above the usual plain ones. A shorter
// mark would leave more room, but two restores would often get the same one.
constexpr uint32_t kFirstSmallMarked = internal::kFirstSmallTime / 2;
constexpr uint32_t kSmallCursorEnd = kFirstSmallMarked >> kShortMarkBits;

uint32_t HighBitsOfSmallCursor(uint64_t mark) {
  return kFirstSmallMarked + ShortMark(mark) * kSmallCursorEnd;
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

constexpr char kWayOutForCursor[] =
    "Replace it by a stream with a new name, whose cursor has only strings and 64-bit counters or "
    "times. To keep it, call IgnoreStoredType with its name: its clients can then skip messages "
    "after a restore, and its key function is not checked";

// For one cursor.
class CursorUnmarker final : public internal::CursorEditor {
 public:
  explicit CursorUnmarker(internal::HistoryMark history) : history_(history) {}

  uint64_t Edit(uint64_t part) override {
    const uint64_t plain = (part >> kShortMarkBits) % kPlainCursorEnd;
    if (part == MarkedNumber(history_.own, plain) ||
        part == MarkedNumber(history_.of_backup, plain))
      return Unmarked(plain);
    const bool looks_marked = part >> 56 == kMarkedCursorByte;
    has_other_mark_ |= looks_marked;
    is_foreign_ |= (part > 0 && part < kPlainCursorEnd) || (looks_marked && part % kRoundedBy == 0);
    return part;
  }
  uint32_t Edit(uint32_t part) override {
    const uint32_t plain = part % kSmallCursorEnd;
    if (part - plain == HighBitsOfSmallCursor(history_.own) ||
        part - plain == HighBitsOfSmallCursor(history_.of_backup))
      return plain;
    is_foreign_ |= part > 0 && part < internal::kFirstSmallTime;
    return part;
  }
  std::string Edit(std::string part) override {
    std::string_view plain = part;
    if (TakeMarkSuffix(history_, plain)) return Unmarked(std::string(plain));
    is_foreign_ |= !part.empty();
    return part;
  }
  void OnUnmarkable() override { is_foreign_ = true; }
  // Beside this history's mark, what looks like another one is a random id. A mark in 32 bits
  // does not show that, because a plain number can look like one.
  bool is_foreign() const { return is_foreign_ || (has_other_mark_ && !has_own_mark_); }

 private:
  template <typename Part>
  Part Unmarked(Part plain) {
    has_own_mark_ = true;
    return plain;
  }

  const internal::HistoryMark history_;
  bool is_foreign_ = false;
  bool has_own_mark_ = false;
  bool has_other_mark_ = false;
};

// For one cursor. It reads its marks back, so that no client gets a cursor that would be refused or
// misread.
class CursorMarker final : public internal::CursorEditor {
 public:
  explicit CursorMarker(internal::HistoryMark history) : history_(history), reader_(history) {}

  uint64_t Edit(uint64_t part) override {
    const bool stays = part == 0 || part >= kPlainCursorEnd;
    return ReadBack(stays ? part : MarkedNumber(history_.own, part), part);
  }
  uint32_t Edit(uint32_t part) override {
    if (part == 0 || part >= internal::kFirstSmallTime) return part;
    // A larger number could look like a marked one, and this one cannot.
    const uint32_t refused = kSmallCursorEnd - 1;
    return ReadBack(part < kSmallCursorEnd ? HighBitsOfSmallCursor(history_.own) | part : refused,
                    part);
  }
  std::string Edit(std::string part) override {
    return part.empty() ? part : ReadBack(part + MarkSuffix(history_.own), part);
  }
  void OnUnmarkable() override { reader_.OnUnmarkable(); }
  bool lacks_room() const { return reader_.is_foreign(); }

 private:
  template <typename Part>
  Part ReadBack(Part marked, const Part& plain) {
    if (reader_.Edit(marked) != plain) OnUnmarkable();
    return marked;
  }

  const internal::HistoryMark history_;
  CursorUnmarker reader_;
};

}  // namespace

RestoreMarks RestoreMarks::Read(Fiber& fiber, const machine::StoreView& view, uint64_t index) {
  const absl::StatusOr<RestoreMarks> marks = ReadRestoreMarks(fiber, view, index);
  if (!marks.ok()) throw StoreFailed{marks.status()};  // lint: allow(throw) see StoreFailed
  return *marks;
}

absl::Status MarkCursor(internal::HistoryMark history, internal::CursorEdit edit) {
  if (history.own == 0) return absl::OkStatus();
  CursorMarker marker(history);
  edit(marker);
  if (!marker.lacks_room()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the cluster was restored, and the stream's cursor has no room for the mark that tells it "
      "from an earlier one. ",
      kWayOutForCursor));
}

absl::Status UnmarkCursor(internal::HistoryMark history, internal::CursorEdit edit) {
  if (history.own == 0) return absl::OkStatus();
  CursorUnmarker unmarker(history);
  edit(unmarker);
  if (!unmarker.is_foreign()) return absl::OkStatus();
  return absl::OutOfRangeError(
      "the cursor is from before a restore, which may have discarded messages that you have seen; "
      "read again from the start, without a cursor. If another method has just returned this "
      "cursor, its handler must pass it through View::StreamCursor. A client must keep all 64 bits "
      "of a number, which a double does not");
}

absl::StatusOr<std::string> RunStream(
    const Handlers::Handler& handler, internal::HistoryMark history, bool is_ignored,
    std::string_view request,
    absl::FunctionRef<absl::StatusOr<std::string>(std::string_view)> run) {
  if (history.own == 0) return run(request);
  std::string plain;
  const absl::Status unmarked = UnmarkCursor(history, [&](internal::CursorEditor& unmarker) {
    plain = handler.edit_request(request, unmarker);
  });
  if (is_ignored) return run(plain);
  RETURN_IF_ERROR(unmarked);
  ASSIGN_OR_RETURN(const std::string list, run(plain));
  auto messages = Decoded<std::vector<std::string>>(list);
  for (std::string& message : messages) {
    RETURN_IF_ERROR(MarkCursor(history, [&](internal::CursorEditor& marker) {
      message = handler.edit_message(message, marker);
    }));
  }
  return Encoded(messages);
}

std::vector<std::string> DescribeUnmarkedStreams(Handlers handlers) {
  std::vector<std::string> sentences;
  for (const auto& [name, versions] : handlers.all(Handlers::Kind::kMethod)) {
    const Handlers::Handler& newest = versions.rbegin()->second;
    const bool is_stream = newest.is_query && newest.resume != nullptr;
    if (!is_stream || newest.mark_room == internal::MarkRoom::kAmple || handlers.IgnoresType(name))
      continue;
    sentences.push_back(
        absl::StrCat("the stream ", Quoted(name),
                     " can fail after a restore, because its cursor has a part with ",
                     newest.mark_room == internal::MarkRoom::kSmall ? "little" : "no",
                     " room for a mark. ", kWayOutForCursor));
  }
  return sentences;
}

std::string MarkMessageId(internal::HistoryMark history, uint64_t id) {
  std::string marked = absl::StrCat(id, MarkSuffix(history.own));
  if (base::AreCostlyChecksOn()) CHECK_EQ(ParseMessageId(history, marked).value(), id);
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
