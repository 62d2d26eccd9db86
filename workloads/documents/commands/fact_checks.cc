// Questions about the time of facts and events, with the answers that the manual promises.
#include <iterator>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/bson/date_text.h"
#include "workloads/documents/commands/checks.h"
#include "workloads/documents/commands/session.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"

namespace lockstep::docs::queries {
namespace {

struct Example final {
  const char* text;
  const char* value;
};

// The clock of the run stands at 15 January 2027.
constexpr Example kMoves[] = {
    {"Oslo", "2015-03-01"}, {"Bern", "2020-06-10"}, {"Lima", "2026-11-20"}, {"Rome", "2027-06-01"}};
constexpr Example kQuestionsOfFacts[] = {
    {"Where does Ann live?", "Lima"},
    {"Where does Ann live now, after her move in 2020?", "Lima"},
    {"Where does Ann live in May?", "Lima"},
    {"Where did Ann live in 2016?", "Oslo"},
    {"Where did Ann live in May?", "Bern"},
    {"Where did Ann live before 2020?", "Oslo"},
    {"Where did Ann live before last year?", "Bern"},
    {"Where did Ann live until the 10th of June 2020?", "Oslo"},
    {"Where did Ann live between 2016 and 2021?", "Bern"},
    {"Where did Ann live from 2016 to 2017?", "Oslo"},
    {"Where did Ann live from 2016?", "Oslo"},
    {"Where did Ann live since 2016?", "Lima"},
    {"Where did Ann live after 2016?", "Lima"},
    {"Where did Ann live this year?", "Lima"},
    {"Where did Ann live after the storm in 2021?", "Bern"},
    {"Where will Ann live this year?", "Rome"},
    {"Where will Ann live after 2026?", "Rome"},
    {"Where will Ann live after 2028?", "Rome"},
    {"Where will Ann live in July?", "Rome"},
    {"Where will Ann live in March?", "Lima"},
    {"Where is Ann going to live?", "Rome"},
    {"Do you know where Ann lives?", "Lima"}};
constexpr const char* kEventDays[] = {"2026-01-05", "2026-02-05", "2027-01-13"};
constexpr Example kQuestionsOfEvents[] = {
    {"When did I first have a migraine?", kEventDays[0]},
    {"When did I last have a migraine?", kEventDays[2]},
    {"Did I have a migraine in February?", kEventDays[1]},
    {"What happened two days ago?", kEventDays[2]},
    {"What happened the day before yesterday?", kEventDays[2]}};

Term NoonOf(const std::string& day) { return Value::Date(ParseDate(day + "T12:00:00Z")->ms); }

// The memories of a new user.
class Diary final {
 public:
  explicit Diary(Session& session)
      : session_(session), user_(absl::StrCat("u", session.trial.Bits())) {}

  Term Write(const char* command, const Term& fields) {
    return session_.Write(Merge(Document{{command, "f"}, {"user", user_}}, fields));
  }
  Term Read(const char* command, const Term& fields) {
    return session_.Read(Merge(Document{{command, "f"}, {"user", user_}}, fields));
  }
  Term Best(const char* question) {
    return Read("recall", Document{{"timeZone", "UTC"}, {"query", question}})["results"]["0"];
  }
  std::string IdOf(const char* name) const { return absl::StrCat(user_, name); }

 private:
  Session& session_;
  const std::string user_;
};

void CheckMoves(Trial& trial, Diary& diary) {
  // The order of writing must not matter.
  const size_t first = trial.Below(std::size(kMoves));
  for (size_t i = 0; i < std::size(kMoves); ++i) {
    const auto [city, day] = kMoves[(first + i) % std::size(kMoves)];
    diary.Write("remember", Term::Object({{"id", diary.IdOf(city)},
                                          {"text", absl::StrCat("Ann lives in ", city)},
                                          {"key", "city"},
                                          {"at", NoonOf(day)}}));
  }
  for (int i = 0; i < 4; ++i) {
    const auto [question, city] = kQuestionsOfFacts[trial.Below(std::size(kQuestionsOfFacts))];
    trial.Same(question, diary.Best(question)["id"], diary.IdOf(city));
  }
  const bool was_current = trial.OneIn(2);
  const std::string id = diary.IdOf(was_current ? "Lima" : "Bern");
  const bool has_ended = was_current && trial.OneIn(2);
  if (has_ended)
    diary.Write("revise", Term::Object({{"id", id}, {"validUntil", NoonOf("2026-12-01")}}));
  const Term reply = diary.Write("revise", Document{{"id", id}, {"text", "Ann lives in Kyiv"}});
  trial.Same("warning that a past fact holds again",
             absl::StrContains(reply["warning"].text(), "holds again"), !was_current || has_ended);
  const Term best = diary.Best("Where does Ann live?");
  trial.Expect(best["id"] == id && !best["validUntil"].exists(), "a new text does not hold");
}

void CheckEvents(Trial& trial, Diary& diary) {
  for (const char* day : kEventDays)
    diary.Write("remember", Term::Object({{"text", "I had a migraine"}, {"at", NoonOf(day)}}));
  diary.Write("remember", Term::Object({{"id", diary.IdOf("name")},
                                        {"text", "Call me Ann"},
                                        {"importance", 1},
                                        {"at", NoonOf("2026-07-01")}}));
  for (const auto& [question, day] : kQuestionsOfEvents)
    trial.Same(question, diary.Best(question)["at"], NoonOf(day));
  for (const char* question : {"Who am I?", "Tell me about myself"})
    trial.Same(question, diary.Best(question)["id"], diary.IdOf("name"));
}

struct SpelledDate final {
  const char* zone;  // null if none is named
  const char* text;
  const char* instant;
};

// Havana skips the midnight of 10 March 2024, and repeats that of 3 November.
constexpr SpelledDate kSpelledDates[] = {
    {nullptr, "2024-03-10", "2024-03-10T00:00Z"},
    {nullptr, "2024-03-10T19:00-05:00", "2024-03-11T00:00Z"},
    {nullptr, "2024-03-10T00:00+02:00", "2024-03-09T22:00Z"},
    {"Pacific/Auckland", "2024-03-10", "2024-03-09T11:00Z"},
    {"America/Havana", "2024-03-10", "2024-03-10T05:00Z"},
    {"America/Havana", "2024-11-03", "2024-11-03T04:00Z"},
    {"America/Chicago", "2024-07-01T19:00", "2024-07-02T00:00Z"},
    {"America/Chicago", "2024-07-01T08:30:00.25+02:00", "2024-07-01T06:30:00.25Z"},
    {"-03:30", "2024-01-05T23:59:59", "2024-01-06T03:29:59Z"},
    {"+09:00", "0001-01-01", "0001-01-01T00:00Z"}};

// Text means the same instant in each field that takes a date.
void CheckDatesAsText(Trial& trial, Diary& diary) {
  const auto [zone_name, spelled, instant] = trial.Pick(kSpelledDates);
  const Term zone = Term::Object({{"timeZone", zone_name == nullptr ? Term() : Term(zone_name)}});
  const Term text = spelled;
  const int64_t ms = ParseDate(instant)->ms;
  const std::string id = diary.IdOf("on");
  const auto write = [&](const char* command, const Members& fields) {
    return diary.Write(command, Merge(zone, Term::Object(fields)));
  };
  // Each memory is named by its text.
  const auto found = [&](const char* command, const Members& fields) {
    const Term reply = diary.Read(command, Merge(zone, Term::Object(fields)));
    return Concatenated(
        Sorted(Mapped(reply["results"].items(), [](const Term& one) { return one["text"]; })));
  };
  write("remember", {{"text", "a"}, {"at", Value::Date(ms - 1)}, {"validUntil", text}});
  write("remember", {{"id", id}, {"text", "b"}});
  write("revise", {{"id", id}, {"at", text}});
  write("remember", {{"text", "c"}, {"at", Value::Date(ms + 1)}});
  const Term reader = Document{{"ids", id}, {"timeZone", "-08:00"}};
  const bool is_bare_day = zone_name == nullptr && !absl::StrContains(spelled, 'T');
  trial.Same("date from text", diary.Read("searchMemories", reader)["results"]["0"]["at"],
             Value::Date(ms + (is_bare_day ? 8 * 3'600'000 : 0)));

  // Without a named zone, recall would read the machine's.
  if (zone_name != nullptr || is_bare_day)
    trial.Same("memories as of a text", found("recall", {{"asOf", text}}), "b");
  const auto filtered = [&](const std::string& pattern) {
    const std::string json = absl::StrReplaceAll(pattern, {{"TEXT", spelled}});
    return found("searchMemories", {{"filter", trial.Draw(json)}});
  };
  constexpr Example kFilters[] = {
      {"{'at': 'TEXT'}", "b"},
      {"{'at': {'$gte': 'TEXT', '$exists': 1}}", "bc"},
      {"{'at': {'$not': {'$in': ['TEXT', null]}}}", "ac"},
      {"{'$or': [{'validUntil': 'TEXT'}, {'at': {'$gt': 'TEXT'}}]}", "ac"},
      {"{'$nor': [{'at': {'$lt': {'$localDate': 'TEXT'}}}]}", "bc"},
      {"{'at': {'$lte': {'$localDate': 'TEXT'}, '$type': 'date'}}", "ab"},
      {"{'at': {'$in': ['TEXT', 'soon']}}", ""},
      {"{'$nor': [{'source': 'TEXT'}], 'at': {'$ne': 'TEXT'}}", "ac"}};
  for (const auto& [filter, texts] : kFilters) trial.Same(filter, filtered(filter), texts);
}

// Without a named zone, a day as text finds the imported text that spells it.
void CheckImportedDays(Session& session) {
  Trial& trial = session.trial;
  const Term at = trial.Draw(
      "'2024-03-10T21:00:00-05:00' | '2024-03-10T06:00+09:00' | '2024-03-10 08:00:00 UTC' | "
      "'20240310'");
  session.Ask(Document{{"drop", "i"}});
  const Term imported = Term::Object({{"_id", "a"}, {"text", "I swam"}, {"at", at}});
  session.Ask(Term::Object({{"insert", "i"}, {"documents", Term::Array({imported})}}));
  const Term search = trial.Draw(
      "{'searchMemories': 'i', 'filter': {'at': {'$gte': '2024-03-10', '$lt': '2024-03-11'}}}");
  trial.Same("imported text of a day", session.Read(search)["results"]["0"]["id"], "a");
}

void CheckYesterday(Trial& trial, Diary& diary) {
  const Term zone = trial.Draw("{} | {'timeZone': 'America/Vancouver'} | {'timeZone': '+13:00'}");
  for (const char* day : {"2026-12-05", "2026-12-06", "2026-12-07"}) {
    diary.Write("remember",
                Merge(zone, Document{{"id", diary.IdOf(day)}, {"text", "I swam"}, {"at", day}}));
  }
  const Term present = trial.Draw("{'now': '2026-12-07'} | {'asOf': '2026-12-07'}");
  const Term question = Merge(zone, present).With("query", "Did I swim yesterday?");
  trial.Same("yesterday", diary.Read("recall", question)["results"]["0"]["id"],
             diary.IdOf("2026-12-06"));
  const Term no_date = trial.Draw("'soon' | '2026-02-30' | '2026-12-07T08:00' | 20261207 | null");
  const std::string field = trial.OneIn(2) ? "at" : "validUntil";
  trial.Same("no date", diary.Write("remember", Term::Object({{"text", "x"}, {field, no_date}})),
             Term::Refusal("E_COMMAND"));
  const Term filter = trial.Draw("{'filter': {'at': {'$lt': {'$localDate': 'soon'}}}}");
  trial.Same("no date in a filter", diary.Read("searchMemories", filter), Term::Refusal("E_QUERY"));
}

}  // namespace

void CheckTimes(Session& session) {
  Diary diary(session);
  session.trial.OneIn(3) ? CheckEvents(session.trial, diary) : CheckMoves(session.trial, diary);
  Diary other(session);
  session.trial.OneIn(3) ? CheckYesterday(session.trial, other)
                         : CheckDatesAsText(session.trial, other);
  if (session.trial.OneIn(3)) CheckImportedDays(session);
}

}  // namespace lockstep::docs::queries
