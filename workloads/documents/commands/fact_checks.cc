// Questions about the time of facts and events, with the answers that the manual promises.
#include <iterator>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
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
  Term Best(const char* question) {
    return session_.Read(Document{{"recall", "f"},
                                  {"user", user_},
                                  {"timeZone", "UTC"},
                                  {"query", question}})["results"]["0"];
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

}  // namespace

void CheckTimes(Session& session) {
  Diary diary(session);
  session.trial.OneIn(3) ? CheckEvents(session.trial, diary) : CheckMoves(session.trial, diary);
}

}  // namespace lockstep::docs::queries
