#include "workloads/services/notebook.h"

#include <stdexcept>

#include "workloads/services/steps.h"

namespace lockstep::services {
namespace {

using NoteKey = std::tuple<std::string, uint64_t>;

constexpr Table<NoteKey, std::string> kNotes{"notes"};
constexpr Table<std::string, uint64_t> kHeads{"heads"};
constexpr Table<std::string, Empty> kRevoked{"revoked"};
constexpr Table<uint64_t, std::string> kAnswers{"answers"};
constexpr Timer<Note> kDispatch{"dispatch"};
constexpr Inbox<uint64_t> kHandOver{"hand-over"};

void ThrowIf(bool fails) {
  if (fails) throw std::runtime_error("secret");  // lint: allow(throw) as a faulty handler does
}

absl::StatusOr<Note> Append(Transaction& tx, const Note& request) {
  Note note = MakeNote(request.book(), kHeads.Get(tx, request.book()).value_or(0) + 1,
                       std::string(tx.principal()) + ":" + request.text());
  kHeads.Put(tx, note.book(), note.cursor());
  kNotes.Put(tx, {note.book(), note.cursor()}, note.text());
  tx.Notify(note.book());
  CounterMetric{"appended_total", "Notes appended"}.Add(tx);
  RETURN_IF_ERROR(absl::Status(static_cast<absl::StatusCode>(request.error()), "as \"asked\""));
  return note;
}

std::vector<Note> NotesAfter(View& view, const Note& place) {
  std::vector<Note> notes;
  for (const auto& [key, text] : kNotes.ScanPrefix(
           view, place.book(), {.from = NoteKey(place.book(), place.cursor() + 1), .limit = 2}))
    notes.push_back(MakeNote(place.book(), std::get<1>(key), text));
  if (place.text() == "wrong type") Table<std::string, std::string>("heads").Get(view, "");
  if (place.text() == "same cursor") notes = {MakeNote(place.book(), place.cursor())};
  if (place.text() == "no JSON" && !notes.empty()) notes[0].mutable_time()->set_nanos(-1);
  if (place.text() == "no index")
    SecondaryIndex(kHeads, "none", [](auto&&...) { return Empty(); }).Find(view, {});
  return notes;
}

absl::StatusOr<Note> Next(View& view, const Note& place) {
  const std::vector<Note> notes = NotesAfter(view, place);
  if (!notes.empty()) return notes.front();
  view.WaitFor(place.book(), Milliseconds(place.wait_ms()));
  return absl::NotFoundError("no note");
}

absl::StatusOr<Note> Strike(Transaction& tx, const Note& place) {
  ASSIGN_OR_RETURN(Note note, Next(tx, place));
  kNotes.Delete(tx, {note.book(), note.cursor()});
  return note;
}

std::vector<Note> Follow(View& view, const Note& place) {
  std::vector<Note> notes = NotesAfter(view, place);
  if (notes.empty() &&
      !kNotes.Get(view, {place.book(), place.cursor()}).value_or("").ends_with('.'))
    view.WaitFor(place.book(), Milliseconds(place.wait_ms()));
  return notes;
}

absl::StatusOr<std::string> Identify(View& view, const Caller& caller) {
  const std::string token(caller.token);
  ThrowIf(token == "odd");
  if (token == "long") return std::string(1025, 'l');
  if (token.empty() || kRevoked.Get(view, token)) return absl::UnauthenticatedError("unknown");
  return token.substr(0, 3);
}

}  // namespace

Note MakeNote(const std::string& book, uint64_t cursor, const std::string& text) {
  Note note;
  note.set_book(book);
  note.set_cursor(cursor);
  note.set_text(text);
  return note;
}

Notebook::Notebook(const Options& options, const Deliver& deliver) : Service("notebook", 2) {
  if (options.slots.count > 0) Declare(options.slots);
  SetLimits(options.limits);
  if (options.authenticates_since > 0)
    Handle(kAuthentication, Identify, Since{options.authenticates_since});
  Handle(kAppend, Append);
  Handle(kNext, Next);
  Handle(kStrike, Strike);
  Handle(kFollow, Follow);
  Handle(kRevoke, [](Transaction& tx, const Note& note) {
    kRevoked.Put(tx, note.text());
    return note;
  });
  Handle(kMail, [](Transaction& tx, const Note& note) {
    kDispatch.Set(
        tx, note,
        {.after = Milliseconds(note.wait_ms()), .counts_downtime = note.cursor() % 4 == 0});
    return note;
  });
  Handle(kDispatch, [](Transaction& tx, const Note& note) {
    ThrowIf(note.error() != 0);
    kHandOver.Send(tx, note.text(), note.cursor());
  });
  const Outbox<uint64_t> post{"post", options.attempts_max};
  Handle(kHandOver, [post](Transaction& tx, uint64_t serial) { post.Send(tx, serial); });
  Handle(post, std::cref(deliver),
         [](Transaction& tx, uint64_t serial, const absl::StatusOr<std::string>& answer) {
           kAnswers.Put(tx, serial, kAnswers.Get(tx, serial).value_or("") + Shown(answer));
         });
  Handle(GaugeMetric{"notes", "Notes stored"},
         [](View& view) { return std::ssize(kNotes.Scan(view)); });
  Handle(
      Backfill{kNotes},
      [](Transaction&, const NoteKey&, const std::string& text) { ThrowIf(text.ends_with("bad")); },
      Since{2});
}

absl::Status Notebook::Authorize(const Caller& caller) const {
  ThrowIf(caller.token == "crash");
  const bool reads =
      caller.is_query && (caller.method == kNext.name || caller.method == kFollow.name);
  if (caller.token == "banned" || (caller.token == "reader" && !reads))
    return absl::PermissionDeniedError("not allowed");
  return absl::OkStatus();
}

bool Notebook::IsExemptFromQuota(std::string_view command) const {
  const std::string text = kAppend.Parse(command).value_or(Note()).text();
  ThrowIf(text == "crash");
  return text == "exempt" && command.starts_with(kAppend.name);
}

}  // namespace lockstep::services
