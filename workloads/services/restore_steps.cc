// MakeRestoreSteps of steps.h: a journal is backed up and restored again and again. A reader that
// resumes with what any history has handed out gets the very next line, or an error.
#include <optional>
#include <tuple>
#include <vector>

#include "framework/base/marks.h"
#include "framework/members/agreement.h"
#include "framework/members/history_keeper.h"
#include "framework/service/restore_marks.h"
#include "framework/service/rows.h"
#include "framework/service/service_format.h"
#include "samples.pb.h"
#include "workloads/services/lone_machine.h"

namespace lockstep::services {

template <typename Cursor>
struct JournalLine final {
  Cursor cursor{};
  uint64_t id = 0;
};
// Only `line` changes. The other parts are a time, or have no room for a mark.
struct JournalPlace final {
  int64_t time = 0;
  std::optional<std::tuple<std::string, uint64_t>> line{};
  uint8_t kind = 0;
  int32_t nanos = 0;
  uint64_t random_id = 0;
};
struct JournalPage final {
  std::string token{};
  uint64_t id = 0;
};

namespace {

using NumberedLine = JournalLine<uint64_t>;
using NamedLine = JournalLine<std::string>;
using PlacedLine = JournalLine<JournalPlace>;
using ShortLine = JournalLine<int32_t>;
using TinyLine = JournalLine<std::tuple<uint64_t, uint16_t>>;  // its first part stays 0

constexpr int64_t kPlaceTime = int64_t{1} << 60;
constexpr uint64_t kIdLikeMark = 0x7a12'3456'789a'bcde;
constexpr int32_t kLargeShortCursor = 1 << 13;

constexpr Table<uint64_t, uint64_t> kJournal{"journal"};  // from a number to an id
constexpr Command<Empty, uint64_t> kAddLine{"add"};
constexpr Outbox<Empty> kNotices{"notices"};
constexpr Command<Empty, uint64_t> kSendNotice{"notice"};
constexpr Command<Empty, uint64_t> kReadIndex{"index"};
constexpr Command<uint64_t, Empty> kKeepLines{"keep"};
constexpr ServerStream<NumberedLine, NumberedLine> kByNumber{"by-number"};
constexpr ServerStream<NamedLine, NamedLine> kByName{"by-name"};
constexpr ServerStream<PlacedLine, PlacedLine> kByPlace{"by-place"};
constexpr ServerStream<samples::Note, samples::Note> kByNote{"by-note"};
// Its request has a wider cursor than its messages.
constexpr ServerStream<NumberedLine, ShortLine> kByShortNumber{"by-short-number"};
constexpr ServerStream<ShortLine, ShortLine> kByLargeNumber{"by-large-number"};
constexpr ServerStream<TinyLine, TinyLine> kByTinyNumber{"by-tiny-number"};
constexpr ServerStream<NumberedLine, NumberedLine> kIgnored{"ignored"};
constexpr Query<uint64_t, uint64_t> kIgnoredCursor{"ignored-cursor"};
constexpr Query<std::string, JournalPage> kByPage{"by-page"};
constexpr Query<uint64_t, std::tuple<uint64_t, std::string, int32_t>> kCursorsAt{"cursors"};
constexpr Query<uint64_t, uint64_t> kPlainNumber{"plain-number"};
constexpr Query<std::string, std::string> kPlainName{"plain-name"};

// `cursor_of` turns a line's number into its cursor.
template <typename CursorOf>
auto LineAfter(View& view, uint64_t number, CursorOf cursor_of) {
  std::vector<JournalLine<decltype(cursor_of(number))>> lines;
  if (const auto id = kJournal.Get(view, number + 1)) lines.push_back({cursor_of(number + 1), *id});
  return lines;
}

// A number carries 16 bits of a mark, and the lowest may be forced to 1.
bool HasShortMarkOf(internal::HistoryMark history, uint64_t other) {
  constexpr uint64_t kBits = 0xfffe;
  return ((history.own ^ other) & kBits) == 0 || ((history.of_backup ^ other) & kBits) == 0;
}

samples::Note NoteAt(uint64_t cursor) {
  samples::Note note;
  note.set_cursor(cursor);
  return note;
}

std::shared_ptr<Service> MakeJournal() {
  auto journal = std::make_shared<Service>("journal");
  journal->Handle(kAddLine, [](Transaction& tx, Empty) {
    kJournal.Put(tx, kJournal.Scan(tx).size() + 1, tx.index());
    return tx.index();
  });
  journal->Handle(kNotices, [](Delivery&, Empty) { return absl::OkStatus(); });
  journal->Handle(kSendNotice, [](Transaction& tx, Empty) { return kNotices.Send(tx, {}); });
  journal->Handle(kReadIndex, [](Transaction& tx, Empty) { return tx.index(); });
  journal->Handle(kKeepLines, [](Transaction& tx, uint64_t count) {
    for (const auto& row : kJournal.Scan(tx, {.from = count + 1})) kJournal.Delete(tx, row.key);
    return Empty();
  });
  journal->Handle(kByNumber, [](View& view, const NumberedLine& after) {
    return LineAfter(view, after.cursor, [](uint64_t number) { return number; });
  });
  journal->Handle(kByName, [](View& view, const NamedLine& after) {
    return LineAfter(view, after.cursor.size(),
                     [](uint64_t number) { return std::string(number, 'i'); });
  });
  journal->Handle(kByPlace, [](View& view, const PlacedLine& after) {
    const auto& line = after.cursor.line;
    return LineAfter(view, line ? std::get<1>(*line) : 0, [](uint64_t number) {
      return JournalPlace{kPlaceTime, std::tuple("", number), 1, kLargeShortCursor, kIdLikeMark};
    });
  });
  journal->Handle(kByNote, [](View& /*view*/, const samples::Note& after) {
    return std::vector{NoteAt(after.cursor() + 1)};
  });
  journal->Handle(kByShortNumber, [](View& view, const NumberedLine& after) {
    return LineAfter(view, after.cursor, [](uint64_t at) { return static_cast<int32_t>(at); });
  });
  journal->Handle(kByLargeNumber, [](View& view, const ShortLine& /*after*/) {
    return LineAfter(view, 0, [](uint64_t /*number*/) { return kLargeShortCursor; });
  });
  journal->Handle(kByTinyNumber, [](View& view, const TinyLine& after) {
    return LineAfter(view, std::get<1>(after.cursor), [](uint64_t at) {
      return std::tuple(uint64_t{0}, static_cast<uint16_t>(at));
    });
  });
  journal->Handle(kIgnored, [](View& view, const NumberedLine& after) {
    return LineAfter(view, after.cursor, [](uint64_t number) { return number; });
  });
  journal->IgnoreStoredType("ignored");
  journal->Handle(kIgnoredCursor, [](View& view, uint64_t cursor) -> absl::StatusOr<uint64_t> {
    ASSIGN_OR_RETURN(const uint64_t plain, view.PlainCursor(kIgnored, cursor));
    return view.StreamCursor(kIgnored, plain);
  });
  journal->Handle(kByPage, [](View& view, const std::string& token) -> absl::StatusOr<JournalPage> {
    ASSIGN_OR_RETURN(const auto page, kJournal.ReadPage(view, {}, 1, token));
    return JournalPage{page.next_token, page.rows.at(0).value};
  });
  journal->Handle(kCursorsAt, [](View& view, uint64_t number) {
    return std::tuple(view.StreamCursor(kByNumber, number),
                      view.StreamCursor(kByName, std::string(number, 'i')),
                      view.StreamCursor(kByShortNumber, static_cast<int32_t>(number)));
  });
  journal->Handle(kPlainNumber,
                  [](View& view, uint64_t cursor) { return view.PlainCursor(kByNumber, cursor); });
  journal->Handle(kPlainName, [](View& view, const std::string& cursor) {
    return view.PlainCursor(kByName, cursor);
  });
  return journal;
}

class RestoreSteps final : public Steps {
 public:
  explicit RestoreSteps(const Setup& setup) : Steps(setup) {
    CHECK_OK(lone_.Start(journal_));
    lone_.Edit([](machine::StoreTransaction& rows) {
      replica::Agreement().Apply(replica::EncodeVersion(replica::kLineageVersion), rows);
    });
  }

  absl::Status Step() override {
    if (ids_.size() < 3 || dice_.OneIn(4)) return Add();
    return dice_.OneIn(5) ? Restore() : Resume();
  }

 private:
  // All that a reader holds after some lines.
  struct Reader final {
    uint64_t history = 0;
    uint64_t mark = 0;
    std::vector<uint64_t> seen{};
    uint64_t number = 0;
    std::string name{};
    JournalPlace place{};
    int32_t short_number = 0;
    std::string token{};
    std::string message_id{};
  };

  template <typename Response>
  absl::StatusOr<Response> Call(const Request<Response>& request) {
    ASSIGN_OR_RETURN(const std::string result,
                     request.is_query ? lone_.Query(request.bytes) : lone_.Apply(request.bytes));
    return Request<Response>::Decode(result);
  }

  // As the applier does before the first command.
  void BeginHistory() {
    if (std::exchange(has_begun_, true)) return;
    lone_.Edit([&](machine::StoreTransaction& rows) {
      // Now and then the clock is a day ahead.
      const int64_t seconds =
          1'800'000'000 + static_cast<int64_t>(history_) + (history_ % 3 == 1 ? 86'400 : 0);
      raft::Entry entry;
      entry.index = raft::Index(lone_.position().index + 1);
      entry.timestamp_ns = Seconds(seconds).count();
      replica::HistoryKeeper keeper;
      CHECK_OK(keeper.Load(fiber_, rows));
      keeper.BeginIfDue(entry, {}, replica::kLineageVersion, {}, rows);
      // Random ids would sometimes have the same short mark.
      machine::History history = machine::ReadHistory(fiber_, rows).value();
      history.id = 2 + 2 * history_;
      machine::WriteHistory(history, rows);
    });
  }

  absl::Status Add() {
    BeginHistory();
    ASSIGN_OR_RETURN(const uint64_t id, Call(kAddLine()));
    RETURN_IF_ERROR(Require(id > highest_id_ && id < uint64_t{1} << 53, "an id is used again"));
    ids_.push_back(highest_id_ = id);
    ASSIGN_OR_RETURN(const uint64_t notice, Call(kSendNotice()));
    return Require(notice > std::exchange(last_notice_, notice), "a message's id is used again");
  }

  absl::Status Restore() {
    BeginHistory();
    ids_.resize(dice_.Between<size_t>(2, ids_.size()));
    RETURN_IF_ERROR(Call(kKeepLines(ids_.size())).status());
    // The backup is from some entry of this history.
    lone_.position().index = restored_index_ =
        dice_.Between(restored_index_ + 1, lone_.position().index);
    lone_.Edit([&](machine::StoreTransaction& rows) {
      // The backup lacks the last message.
      rows.Put(machine::Column::kIndex, service::kLastMessageKey, service::Pack(last_notice_ - 1));
      CHECK_OK(replica::EndHistory(fiber_, raft::Index(restored_index_), false, rows));
    });
    ++history_;
    has_begun_ = false;
    RETURN_IF_ERROR(lone_.Start(journal_));
    if (dice_.OneIn(2)) return absl::OkStatus();
    // An offline backup's last entry is applied again. Its marks must not stay for later entries.
    --lone_.position().index;
    return Call(kReadIndex()).status();
  }

  absl::Status Resume() {
    if (readers_.empty() || dice_.OneIn(4)) readers_.push_back({});
    Reader& reader = dice_.From(readers_);
    const bool is_foreign = !reader.seen.empty() && reader.history != history_;
    if (!is_foreign && reader.seen.size() + 1 >= ids_.size()) return Add();
    ASSIGN_OR_RETURN(const std::string mark,
                     lone_.Query(internal::EncodeRequest(service::kHistoryMarkQuery, "")));
    const auto history = service::Decoded<internal::HistoryMark>(mark);
    if (is_foreign && reader.mark != 0 && HasShortMarkOf(history, reader.mark)) return Add();
    const auto by_number = Call(kByNumber({reader.number}));
    const auto by_name = Call(kByName({reader.name}));
    const auto by_place = Call(kByPlace({reader.place}));
    const auto by_note = Call(kByNote(NoteAt(reader.number)));
    const auto by_page = Call(kByPage(reader.token));
    const auto number = Call(kPlainNumber(reader.number));
    const auto name = Call(kPlainName(reader.name));
    for (const absl::Status& status :
         {by_number.status(), by_name.status(), by_place.status(), by_note.status(),
          by_page.status(), number.status(), name.status()}) {
      RETURN_IF_ERROR(HasCode("answer to a resumption", status,
                              is_foreign ? absl::StatusCode::kOutOfRange : absl::StatusCode::kOk));
    }
    RETURN_IF_ERROR(ResumeWithLittleRoom(reader, is_foreign));
    ASSIGN_OR_RETURN(const uint64_t ignored, Call(kIgnoredCursor(1)));
    ASSIGN_OR_RETURN(const auto second, Call(kIgnored({ignored})));
    RETURN_IF_ERROR(Require(second.size() == 1 && second[0].cursor == 2,
                            "a cursor of an ignored stream is marked"));
    if (!reader.seen.empty()) {
      RETURN_IF_ERROR(Same("message of an id",
                           service::ParseMessageId(history, reader.message_id).value_or(0),
                           is_foreign ? 0 : reader.seen.size()));
    }
    marks::Sometimes(is_foreign, {"service.cursor_of_lost_history"});
    if (is_foreign) return absl::OkStatus();
    ASSIGN_OR_RETURN(const auto after_marked, Call(kIgnored({reader.number})));
    RETURN_IF_ERROR(Require(after_marked.size() == 1 && after_marked[0].id == by_number->at(0).id,
                            "an ignored stream misreads a cursor that was marked earlier"));
    RETURN_IF_ERROR(Same("plain number", *number, reader.seen.size()));
    const auto rounded = static_cast<uint64_t>(static_cast<double>(reader.number));
    RETURN_IF_ERROR(Require(rounded == reader.number || !Call(kByNumber({rounded})).ok(),
                            "a cursor that a double has rounded is accepted"));
    RETURN_IF_ERROR(Same("plain name", *name, std::string(reader.seen.size(), 'i')));
    const uint64_t next = ids_[reader.seen.size()];
    for (const uint64_t id :
         {by_number->at(0).id, by_name->at(0).id, by_place->at(0).id, by_page->id})
      RETURN_IF_ERROR(Same("line after a cursor", id, next));
    reader.history = history_;
    reader.mark = history.own;
    reader.seen.push_back(next);
    reader.number = by_number->at(0).cursor;
    RETURN_IF_ERROR(Same("cursor of a protobuf message", by_note->at(0).cursor(), reader.number));
    reader.name = by_name->at(0).cursor;
    reader.place = by_place->at(0).cursor;
    reader.token = by_page->token;
    reader.message_id = service::MarkMessageId(history, reader.seen.size());
    ASSIGN_OR_RETURN(const auto cursors, Call(kCursorsAt(reader.seen.size())));
    RETURN_IF_ERROR(Require(cursors == std::tuple(reader.number, reader.name, reader.short_number),
                            "another method hands out other cursors than the stream"));
    return Require(history_ > 0 || reader.number == reader.seen.size(),
                   "a cluster that was never restored changes a cursor");
  }

  absl::Status ResumeWithLittleRoom(Reader& reader, bool is_foreign) {
    using enum absl::StatusCode;
    const bool is_restored = history_ > 0;
    RETURN_IF_ERROR(HasCode("a large 32-bit cursor", Call(kByLargeNumber()).status(),
                            is_restored ? kFailedPrecondition : kOk));
    if (!is_foreign) {
      const auto seen = static_cast<uint16_t>(reader.seen.size());
      const absl::StatusCode refusal = seen > 0 ? kOutOfRange : kFailedPrecondition;
      RETURN_IF_ERROR(HasCode("a 16-bit cursor", Call(kByTinyNumber({{0, seen}})).status(),
                              is_restored ? refusal : kOk));
    }
    const auto lines = Call(kByShortNumber({static_cast<uint64_t>(reader.short_number)}));
    RETURN_IF_ERROR(HasCode("a 32-bit cursor", lines.status(), is_foreign ? kOutOfRange : kOk));
    if (is_foreign) return absl::OkStatus();
    reader.short_number = lines->at(0).cursor;
    return Same("line after a 32-bit cursor", lines->at(0).id, ids_[reader.seen.size()]);
  }

  const std::shared_ptr<const Service> journal_ = MakeJournal();
  LoneMachine lone_{fiber_, dice_, 0};
  uint64_t history_ = 0;  // counts the restores
  bool has_begun_ = false;
  uint64_t restored_index_ = 0;
  std::vector<uint64_t> ids_;  // of the journal's lines
  uint64_t highest_id_ = 0;
  uint64_t last_notice_ = 0;
  std::vector<Reader> readers_;
};

}  // namespace

std::unique_ptr<Steps> MakeRestoreSteps(const Steps::Setup& setup) {
  return std::make_unique<RestoreSteps>(setup);
}

}  // namespace lockstep::services
