// Facts with periods, and recall for a date.
#include <gmock/gmock.h>

#include <algorithm>
#include <array>

#include "docs-memory/bson/date_text.h"
#include "docs-memory/memory/asked_time.h"
#include "docs-memory/memory/unread_fields.h"
#include "tests/docs-memory/memory/memory_test.h"

namespace lockstep::docs {
namespace {

Value Day(const std::string& day) { return Value::Date(ParseDate(day + "T00:00Z")->ms); }
Value Time(const std::string& time) { return Value::Date(ParseDate(time)->ms); }

class TimelineTest : public MemoryTest {
 protected:
  void PutCity(const std::string& id, const std::string& text, const Value& at) {
    Put(id, text, {{"key", "city"}, {"at", at}});
  }
  void Import(const Document& document) { ASSERT_TRUE(c().InsertOne(document).ok()); }
  std::string First(const std::string& query) { return Ids({{"query", query}, {"limit", 1}}); }
  std::string AsOf(const Value& date) { return Ids({{"query", "Ann"}, {"asOf", date}}); }
  std::string Result(const std::string& query, const std::string& path) {
    return At(Do("recall", {{"query", query}}), "results." + path);
  }
};

TEST(AskedTime, ReadsThePhrasesThatTheManualLists) {
  const int64_t now_ms = ParseDate("2024-03-13T12:00Z")->ms;
  const auto text = [&](int64_t ms) -> std::string {
    if (ms == now_ms) return "now";
    if (!HasDateText(ms)) return "end";
    std::string day;
    AppendDateText(ms, day);
    return day.substr(0, 10);
  };
  const char* const cases[][2] = {{"Where does Ann live?", "now now"},
                                  {"Where did she live in 2022?", "2022-01-01 2022-12-31"},
                                  {"before 2022", "2021-12-31 2021-12-31"},
                                  {"until the 3rd of May 2022", "2022-05-02 2022-05-02"},
                                  {"after 2022", "2023-01-01 now"},
                                  {"after 2030", "2031-01-01 end"},
                                  {"since last year", "2023-01-01 now"},
                                  {"between 2019 and 2021", "2019-01-01 2021-12-31"},
                                  {"from May 2019 until 2021-02-03", "2019-05-01 2021-02-03"},
                                  {"What was it before the move in 2022?", "2022-01-01 2022-12-31"},
                                  {"Where was she in May?", "2023-05-01 2023-05-31"},
                                  {"Where will she be in February?", "2025-02-01 2025-02-28"},
                                  {"Where is she in May?", "now now"},
                                  {"Where was she in 2024?", "2024-01-01 now"},
                                  {"Where will she be in 2024?", "now 2024-12-31"},
                                  {"Where does she live next year?", "2025-01-01 2025-12-31"},
                                  {"Where will she live?", "now end"},
                                  {"When is the audit?", "now end"},
                                  {"Where is she now, after 2022?", "now now"},
                                  {"before", "now now"}};
  for (const auto& [question, expected] : cases) {
    const auto asked = memory::ReadAskedTime(question, memory::Cutoff::Present(now_ms));
    EXPECT_EQ(text(asked.first.ms) + " " + text(asked.last.ms), expected) << question;
  }
}

TEST_F(TimelineTest, ADatedQuestionGetsTheFactOfItsDateInAnyOrderOfArrival) {
  std::array<std::array<std::string, 3>, 3> facts{{{"a", "Ann lives in Lima", "2001-03-01"},
                                                   {"b", "Moved to Oslo", "2005-06-01"},
                                                   {"c", "Ann lives in Bern", "2009-01-05"}}};
  do {
    for (const auto& [id, text, day] : facts) PutCity(id, text, Day(day));
    std::string answers;
    for (const char* time : {"in 2003", "in 2007", "in May 2005", "before 2009", "after 2008", ""})
      answers += First(std::string("Where did Ann live ") + time);
    EXPECT_EQ(answers, "ababcc");
    for (const auto& [id, text, day] : facts) Do("forget", {{"id", id}});
  } while (std::ranges::next_permutation(facts).found);
}

TEST_F(TimelineTest, SaysHowEachFactRelatesToTheDate) {
  PutCity("a", "Ann lives in Lima", Day("2001-03-01"));
  PutCity("b", "Ann lives in Oslo", Day("2005-06-01"));
  PutCity("c", "Ann lives in Bern", Day("2009-01-05"));
  const std::string question = "Where did Ann live in 2007?";
  EXPECT_EQ(Ids({{"query", question}}), "bca");
  EXPECT_THAT(Result(question, "0.why"), testing::EndsWith("tier; followed later by c\""));
  EXPECT_EQ(Result(question, "0.supersededBy") + Result(question, "0.validity"), "nonenone");
  EXPECT_EQ(Result(question, "1.validity"), "\"future\"");
  EXPECT_EQ(Result(question, "2.supersededBy"), "\"b\"");
  EXPECT_EQ(Ids({{"query", "Where did Ann live in 2005?"}}), "bac");
  EXPECT_EQ(Result("Where did Ann live in 1990?", "0.validity"), "\"future\"");
}

TEST_F(TimelineTest, AFactThatHoldsBeatsManyEventsOfTheYear) {
  PutCity("a", "Ann lives in Lima", Day("2001-03-01"));
  PutCity("b", "Ann lives in Oslo", Day("2009-03-01"));
  for (int i = 0; i < 300; ++i) {
    const std::string id = std::to_string(i);
    Import({{"_id", id}, {"text", "Ann read book x" + id}, {"at", Day("2007-05-05")}});
  }
  EXPECT_EQ(First("Where did Ann live in 2007?"), "a");
  EXPECT_EQ(First("What did Ann do in 2007?"), "0");
}

TEST_F(TimelineTest, APlanReplacesThePresentOnlyWhenItBegins) {
  PutCity("a", "Ann lives in Bern", InDays(-9));
  PutCity("p", "Ann lives in Rome", InDays(300));
  EXPECT_EQ(Ids({{"query", "Where does Ann live?"}}), "ap");
  EXPECT_EQ(FieldOf("a", "supersededBy"), "none");
  EXPECT_EQ(First("Where will Ann live?"), "p");
  Put("b", "Moved to Graz", {{"key", "city"}});
  EXPECT_EQ(First("Where does Ann live?"), "b");
  EXPECT_THAT(Result("Rome", "0.why"), testing::StartsWith("\"holds before the match p;"));
  EXPECT_EQ(Ids({{"query", "Ann"}, {"now", InDays(301)}, {"limit", 1}}), "p");
}

TEST_F(TimelineTest, AsOfReturnsOnlyWhatHoldsAtThatInstant) {
  PutCity("a", "Ann lives in Lima", Day("2001-01-01"));
  Put("b", "Ann lives in Oslo",
      {{"key", "city"}, {"at", Day("2003-01-01")}, {"validUntil", Day("2004-01-01")}});
  Put("e", "Ann bought a very old lamp", {{"at", Day("2005-01-01")}});
  EXPECT_EQ(AsOf(Day("2000-01-01")), "");
  EXPECT_EQ(AsOf(Value::Date(Day("2003-01-01").ref().int64() - 1)), "a");
  EXPECT_EQ(AsOf(Day("2003-01-01")), "b");
  EXPECT_EQ(AsOf(Day("2004-01-01")), "");
  EXPECT_EQ(AsOf(Value::Date(INT64_MAX)), "e");
  EXPECT_EQ(AsOf(Value::Date(INT64_MIN)), "");
  EXPECT_EQ(Ids({{"asOf", Day("2002-01-01")}}), "a");
}

TEST_F(TimelineTest, AFactWithoutAKeyEndsToo) {
  Put("a", "Ann works at Acme", {{"at", Day("2001-01-01")}, {"validUntil", Day("2005-01-01")}});
  EXPECT_EQ(At(Put("b", "Ann works at Initech Labs", {{"at", Day("2005-01-01")}}), "related.0"),
            "none");
  EXPECT_EQ(Ids({{"query", "Where does Ann work?"}}), "ba");
  EXPECT_EQ(Result("Where does Ann work?", "1.validity"), "\"ended\"");
  EXPECT_EQ(First("Where did Ann work in 2003?"), "a");
}

TEST_F(TimelineTest, ASupersedesLinkTakesEffectAtTheDateOfItsSource) {
  Put("a", "Ann drives a Fiat", {{"at", Day("2001-01-01")}});
  Put("b", "Ann drives a Saab", {{"at", Day("2005-01-01")}});
  Do("link", {{"from", "b"}, {"to", "a"}, {"type", "supersedes"}});
  EXPECT_EQ(First("What did Ann drive in 2003?") + First("What does Ann drive?"), "ab");
  EXPECT_EQ(AsOf(Day("2003-01-01")) + AsOf(Day("2006-01-01")), "ab");
  Put("c", "Only a bicycle", {{"at", Day("2009-01-01")}});
  Do("link", {{"from", "c"}, {"to", "b"}, {"type", "supersedes"}});
  EXPECT_EQ(First("Was it a Saab in 2003?") + First("Was it a Saab in 1990?"), "ac");
}

TEST_F(TimelineTest, ATextThatSpellsTheDateAnswersThoughItWasSaidLater) {
  Put("a", "Ann lived in Oslo in 2002", {{"key", "city"}});
  Put("b", "Ann lives in Bern", {{"key", "city"}});
  EXPECT_EQ(First("Where did Ann live in 2002?"), "a");
  Put("c", "Correction: Ann lived in Lima in 2002", {{"key", "city"}});
  EXPECT_EQ(First("Where did Ann live in 2002?"), "c");
}

TEST_F(TimelineTest, ADateFromAClockThatIsAheadIsNotAPlan) {
  PutCity("a", "Ann lives in Lima", InDays(-9));
  const Value ahead = InDays(365);
  Import({{"_id", "b"},
          {"text", "Ann is in Oslo"},
          {"key", "city"},
          {"at", ahead},
          {"clockAt", ahead}});
  EXPECT_EQ(First("Ann"), "b");
  Put("c", "Ann lives in Bern", {{"key", "city"}});
  EXPECT_EQ(First("Ann"), "c");
  Do("revise", {{"id", "c"}, {"validUntil", InDays(1)}});
  Do("revise", {{"id", "c"}, {"at", InDays(900)}, {"validUntil", InDays(901)}});
  EXPECT_EQ(First("Ann"), "b");
}

TEST_F(TimelineTest, AFactThatAnOlderReleaseDatedAfterAPlanStaysCurrent) {
  const int64_t plan_ms = InDays(300).ref().int64();
  PutCity("a", "Ann lives in Lima", InDays(-9));
  PutCity("p", "Ann lives in Rome", Value::Date(plan_ms));
  Import({{"_id", "b"},
          {"text", "Ann is in Oslo"},
          {"key", "city"},
          {"at", Value::Date(plan_ms + 1)}});
  EXPECT_EQ(First("Ann"), "b");
}

TEST_F(TimelineTest, APlanOneMillisecondAfterAnotherIsStillAPlan) {
  const int64_t plan_ms = InDays(300).ref().int64();
  PutCity("a", "Ann lives in Lima", InDays(-9));
  PutCity("p", "Ann lives in Rome", Value::Date(plan_ms));
  PutCity("q", "Ann lives in Oslo", Value::Date(plan_ms + 1));
  EXPECT_EQ(First("Ann"), "a");
}

TEST_F(TimelineTest, ImportedPeriodsMayBeText) {
  Import({{"_id", "a"},
          {"text", "Ann in Lima"},
          {"key", "k"},
          {"at", "2001-01-01"},
          {"validUntil", "2002-01-01"}});
  Import({{"_id", "b"},
          {"text", "Ann in Oslo"},
          {"key", "k"},
          {"at", Day("2003-01-01")},
          {"validUntil", "soon"}});
  Import({{"_id", "p"}, {"text", "Ann in Rome"}, {"key", "k"}, {"at", "2190-01-01"}});
  EXPECT_EQ(AsOf(Day("2001-06-01")) + AsOf(Day("2002-06-01")) + First("Ann"), "ab");
  EXPECT_THAT(FieldOf("a", "validUntil"), testing::HasSubstr("2002-01-01T00:00:00Z"));
}

TEST_F(TimelineTest, RefusesAnEndBeforeTheStartAndDropsAnOldEndWithTheOldText) {
  EXPECT_EQ(Code("remember", {{"text", "x"}, {"validUntil", Day("2001-01-01")}}), "E_COMMAND");
  Put("a", "Ann is away", {{"at", Day("2001-01-01")}, {"validUntil", Day("2002-01-01")}});
  EXPECT_EQ(Code("revise", {{"id", "a"}, {"at", Day("2003-01-01")}}), "E_COMMAND");
  Do("revise", {{"id", "a"}, {"text", "Ann is back"}});
  EXPECT_EQ(FieldOf("a", "validUntil"), "none");
}

TEST_F(TimelineTest, WarnsWhenANewTextRevivesAFact) {
  const auto revise = [&](const char* id) {
    return At(Do("revise", {{"id", id}, {"text", std::string("corrected ") + id}}), "warning");
  };
  PutCity("a", "Ann lives in Olso", Day("2001-01-01"));
  PutCity("b", "Ann lives in Bern", Day("2005-01-01"));
  Put("c", "Ann is awy", {{"at", Day("2001-01-01")}, {"validUntil", Day("2002-01-01")}});
  EXPECT_EQ(revise("b"), "none");
  EXPECT_THAT(revise("a"), testing::HasSubstr("set its `at` to 2001-01-01T00:00:00Z"));
  EXPECT_THAT(revise("c"), testing::HasSubstr("2002-01-01"));
}

TEST_F(TimelineTest, ForgetNamesTheRepeatsThatRemain) {
  Put("first", "Ann has asthma");
  Put("second", "Ann has asthma.");
  EXPECT_THAT(At(Do("forget", {{"id", "second"}}), "warning"), testing::HasSubstr("first"));
  EXPECT_EQ(At(Do("forget", {{"id", "first"}}), "warning"), "none");
}

TEST(Calendar, DaysFollowTheClocksOfTheZone) {
  // The zone, the present, and the start and the end of yesterday.
  const char* const cases[][4] = {
      {"+05:45", "2024-01-10T19:00Z", "2024-01-09T18:15Z", "2024-01-10T18:15Z"},
      {"America/New_York", "2024-03-12T03:00Z", "2024-03-10T05:00Z", "2024-03-11T04:00Z"},
      {"America/Havana", "2023-03-13T12:00Z", "2023-03-12T05:00Z", "2023-03-13T04:00Z"},
      {"America/Havana", "2023-11-06T12:00Z", "2023-11-05T04:00Z", "2023-11-06T05:00Z"},
      {"America/Sao_Paulo", "2018-02-18T12:00Z", "2018-02-17T02:00Z", "2018-02-18T03:00Z"}};
  for (const auto& [zone, now, begin, end] : cases) {
    const memory::Calendar calendar{*TimeZone::Find(zone)};
    const auto day = calendar.PeriodsIn("yesterday", ParseDate(now)->ms).periods.at(0);
    EXPECT_EQ(day.begin_ms, ParseDate(begin)->ms) << now;
    EXPECT_EQ(day.end_ms, ParseDate(end)->ms) << now;
  }
}

TEST_F(TimelineTest, EventsAndFactsHaveTheDaysOfTheUser) {
  const auto in_denver = [&](const char* query) {
    return Ids({{"query", query}, {"timeZone", "America/Denver"}, {"limit", 1}});
  };
  Import({{"_id", "a"}, {"text", "Swam"}, {"at", "2024-05-02T18:00-06:00"}});
  Import({{"_id", "b"}, {"text", "Swam"}, {"at", "2024-05-03T18:00-06:00"}});
  Import({{"_id", "c"}, {"text", "Swam"}, {"at", "2024-05-05"}});
  Import({{"_id", "d"}, {"text", "Swam"}, {"at", "2024-05-06"}});
  EXPECT_EQ(in_denver("Did I swim on 3 May 2024?") + in_denver("Did I swim on 5 May 2024?"), "bc");
  PutCity("o", "Ann lives in Oslo", Day("2020-01-01"));
  PutCity("r", "Ann lives in Rome", Value::Date(ParseDate("2022-12-31T20:00-07:00")->ms));
  EXPECT_EQ(in_denver("Where did Ann live before 2023?"), "r");
  PutCity("l", "Ann lives in Lima", Day("2024-01-01"));
  EXPECT_EQ(in_denver("Where did Ann live in 2023?") +
                in_denver("Where did Ann live before 2024?") +
                in_denver("Where did Ann live on 1 January 2024?"),
            "rrl");
  EXPECT_EQ(Code("recall", {{"timeZone", "Mars/Olympus"}}), "E_COMMAND");
}

TEST_F(TimelineTest, AUnixTimeIsAnInstantInAnyUnit) {
  const int64_t seconds = Day("2026-03-11").ref().int64() / 1000;
  for (const int64_t unit : {1, 1000, 1'000'000, 1'000'000'000}) {
    const std::string id = std::to_string(unit);
    Import({{"_id", id}, {"text", "Swam"}, {"user", id}, {"at", seconds * unit}});
    Import({{"text", "Swam"}, {"user", id}, {"at", 20260311}});
    EXPECT_EQ(FieldOf(id.c_str(), "at"), ToText(Day("2026-03-11")));
    const auto on = [&](const char* query) {
      return Ids({{"query", query}, {"user", id}, {"timeZone", "America/Denver"}, {"limit", 1}});
    };
    EXPECT_EQ(on("Swam on 10 March 2026"), id);
    EXPECT_NE(on("Swam on 11 March 2026"), id);
  }
  const Value never = Day("9999-12-31");
  Import({{"_id", "n"}, {"text", "x"}, {"at", 20260310}, {"validUntil", never.ref().int64()}});
  EXPECT_EQ(FieldOf("n", "at"), ToText(Day("2026-03-10")));
  EXPECT_EQ(FieldOf("n", "validUntil"), ToText(never));
}

TEST_F(TimelineTest, ADayOrAUnixTimeMayBeText) {
  const char* const cases[][2] = {{"20260310", "2026-03-10T00:00-08:00"},
                                  {"1773135000", "2026-03-10T09:30Z"},
                                  {"1773135000.25", "2026-03-10T09:30Z"},
                                  {"1773135000000", "2026-03-10T09:30Z"}};
  for (const auto& [text, time] : cases) {
    Import({{"_id", text}, {"text", "Swam"}, {"at", text}});
    EXPECT_EQ(At(Do("searchMemories", {{"ids", text}, {"timeZone", "-08:00"}}), "results.0.at"),
              ToText(Time(time)));
  }
  for (const char* text : {"2026", "20261340", "20260310093000", "10.03.2026"})
    EXPECT_EQ(memory::DescribeUnreadFields({{"text", "x"}, {"at", text}}).size(), 1u) << text;
}

TEST_F(TimelineTest, AFilterAndAsOfReadDatesWithoutAZoneInTheNamedOne) {
  const auto date = [](const std::string& text) { return Value::Date(ParseDate(text)->ms); };
  for (const std::string day : {"10", "11", "12"}) {
    const std::string text = "2026-03-" + day;
    const Value naive = date(text + "T06:30Z");
    Import({{"_id", "a" + day}, {"text", "tea a" + day}, {"at", text}});
    Import({{"_id", "b" + day}, {"text", "tea b" + day}, {"at", text + "T06:30"}});
    Put("c" + day, "tea c" + day, {{"at", Day(text)}});
    Put("d" + day, "tea d" + day, {{"at", naive}, {"localAt", naive}});
  }
  const auto sorted = [](std::string ids) {
    std::ranges::sort(ids);
    return ids;
  };
  for (const std::string zone : {"-08:00", "+13:00"}) {
    const Value begin = date("2026-03-11T00:00" + zone);
    const Document day{{"at", Document{{"$gte", begin}, {"$lt", date("2026-03-12T00:00" + zone)}}}};
    const Document fields{{"filter", day}, {"timeZone", zone}};
    EXPECT_EQ(sorted(Ids(fields)), sorted("a11b11c11d11")) << zone;
    EXPECT_EQ(sorted(Ids(fields, "searchMemories")), sorted("a11b11c11d11")) << zone;
    const Document start{{"at", begin}};
    EXPECT_EQ(At(Do("tidyMemories", {{"filter", start}, {"timeZone", zone}}), "examined"), "2");
    EXPECT_EQ(sorted(Ids({{"asOf", begin}, {"timeZone", zone}})), sorted("a10b10c10d10a11c11"));
    EXPECT_EQ(Ids({{"asOf", begin}, {"filter", day}, {"timeZone", zone}, {"utcDates", true}}),
              Ids({{"asOf", begin}, {"filter", day}, {"timeZone", "UTC"}}));
  }
}

TEST_F(TimelineTest, AFactWithoutAZoneHoldsByTheDaysOfTheNamedOne) {
  PutCity("o", "Ann lives in Oslo", Day("2020-01-01"));
  PutCity("b", "Ann lives in Bern", Day("2022-03-10"));
  PutCity("r", "Ann lives in Rome", Day("2023-01-01"));
  Import({{"_id", "d"}, {"text", "Ann's dog"}, {"at", "2021-01-01"}, {"validUntil", "2022-03-10"}});
  for (const std::string zone : {"-08:00", "+13:00"}) {
    const int64_t ms = ParseDate("2022-03-10T00:00" + zone)->ms;
    const auto as_of = [&](int64_t instant) {
      return Ids({{"query", "Ann"}, {"asOf", Value::Date(instant)}, {"timeZone", zone}});
    };
    EXPECT_THAT(as_of(ms - 1), ::testing::AnyOf("od", "do")) << zone;
    EXPECT_EQ(as_of(ms), "b") << zone;
  }
}

TEST_F(TimelineTest, FactsOfAKeyAreOrderedInTheNamedZone) {
  const auto local = [&](int64_t hours) {
    std::string text;
    AppendDateText(store_->now_ms() + hours * 3'600'000, text);
    return text.substr(0, 19);
  };
  // Each imported fact is an hour old.
  const Document tokyo{{"user", "t"}, {"timeZone", "+09:00"}};
  Import({{"_id", "a"}, {"text", "5 mg"}, {"user", "t"}, {"key", "k"}, {"at", local(8)}});
  Do("remember", {{"id", "b"}, {"text", "2 mg"}, {"key", "k"}}, tokyo);
  EXPECT_EQ(Ids({{"user", "t"}, {"timeZone", "+09:00"}, {"asOf", InDays(30)}}), "b");
  EXPECT_EQ(Ids(tokyo, "searchMemories"), "ba");
  EXPECT_EQ(At(Do("searchMemories", tokyo), "results.1.supersededBy"), "\"b\"");

  Import({{"_id", "c"}, {"text", "2 mg"}, {"user", "l"}, {"key", "k"}, {"at", local(-9)}});
  const Value earlier = Value::Date(store_->now_ms() - int64_t{5} * 3'600'000);
  Put("d", "5 mg", {{"user", "l"}, {"key", "k"}, {"at", earlier}});
  EXPECT_EQ(Ids({{"user", "l"}, {"timeZone", "-08:00"}, {"asOf", InDays(30)}}), "c");
  EXPECT_EQ(Ids({{"user", "l"}, {"asOf", InDays(30)}}), "d");
  EXPECT_EQ(Ids({{"user", "l"}}, "searchMemories"), "dc");
}

TEST_F(TimelineTest, ABareDayOvertakesInstantsWestOfUtc) {
  PutCity("a", "Ann lives in Oslo", Day("2022-03-10"));
  PutCity("b", "Ann lives in Bern", Time("2022-03-10T02:00Z"));
  PutCity("c", "Ann lives in Rome", Time("2022-03-10T03:00Z"));
  EXPECT_EQ(Ids({{"asOf", InDays(0)}, {"timeZone", "-08:00"}}), "a");
  EXPECT_EQ(Ids({{"asOf", InDays(0)}}), "c");
}

TEST_F(TimelineTest, RepliesGiveTheInstantInTheNamedZone) {
  const Document zone{{"timeZone", "-08:00"}};
  const std::string begin = ToText(Time("2001-03-10T08:00Z"));
  Put("a", "Ann is awy", {{"at", Day("2001-03-10")}, {"validUntil", Day("2001-03-11")}});
  EXPECT_EQ(At(Do("recall", zone), "results.0.at"), begin);
  EXPECT_EQ(At(Do("searchMemories", zone), "results.0.validUntil"),
            ToText(Time("2001-03-11T08:00Z")));
  EXPECT_EQ(At(Do("memoryHistory", {{"id", "a"}}, zone), "versions.0.at"), begin);
  EXPECT_EQ(At(Do("memorySummary", zone), "oldest"), begin);
  EXPECT_THAT(At(Do("revise", {{"id", "a"}, {"text", "Ann is away"}}, zone), "warning"),
              testing::HasSubstr("2001-03-10T08:00:00Z"));
}

TEST_F(TimelineTest, ADateThatIsWrittenInANamedZoneIsAnInstant) {
  const Document zone{{"timeZone", "-08:00"}};
  const Value nine = Time("2001-03-10T09:00Z");
  Put("a", "Ann is away", {{"at", nine}, {"localAt", nine}});
  Do("revise", {{"id", "a"}, {"at", nine}, {"validUntil", Day("2001-03-11")}}, zone);
  EXPECT_EQ(At(Do("recall", zone), "results.0.at"), ToText(nine));
  EXPECT_EQ(At(Do("recall", zone), "results.0.validUntil"), ToText(Day("2001-03-11")));
}

TEST_F(TimelineTest, ACommandTakesDatesAsText) {
  const Document zone{{"timeZone", "-08:00"}};
  Do("remember", {{"id", "a"}, {"text", "Swam"}, {"at", "2001-03-10"}}, zone);
  Do("revise", {{"id", "a"}, {"validUntil", "2001-03-10T16:00"}}, zone);
  EXPECT_EQ(FieldOf("a", "at"), ToText(Time("2001-03-10T08:00Z")));
  EXPECT_EQ(FieldOf("a", "validUntil"), ToText(Time("2001-03-11T00:00Z")));
  EXPECT_EQ(Ids({{"asOf", "2001-03-10T15:59"}, {"timeZone", "-08:00"}}), "a");
  EXPECT_EQ(Ids({{"asOf", "2001-03-10T16:00"}, {"timeZone", "-08:00"}}), "");
  EXPECT_EQ(Ids({{"asOf", "2001-03-10T15:59"}, {"timeZone", "-08:00"}, {"utcDates", true}}), "a");
  EXPECT_EQ(Ids({{"asOf", "2001-03-10T07:59"}, {"timeZone", "-08:00"}, {"utcDates", true}}), "");
  for (const Value& no_date : {Value("2001-02-30"), Value("2001-03-10T16:00"), Value(20010310)}) {
    for (const char* field : {"at", "validUntil"})
      EXPECT_EQ(Code("revise", {{"id", "a"}, {field, no_date}}), "E_COMMAND") << field;
    for (const char* field : {"asOf", "now"})
      EXPECT_EQ(Code("recall", {{field, no_date}}), "E_COMMAND") << field;
  }
}

TEST_F(TimelineTest, AFilterTakesDatesAsTextUnlessItTestsTheStoredForm) {
  Put("a", "Swam", {{"at", Time("2001-03-10T09:00Z")}});
  Import({{"_id", "b"}, {"text", "Ran"}, {"at", "2001-03-10T02:00"}});
  const auto ids = [&](const Document& condition) {
    return Ids({{"filter", Document{{"at", condition}}}, {"timeZone", "-08:00"}}, "searchMemories");
  };
  EXPECT_EQ(ids({{"$gte", "2001-03-10"}}), "ba");
  EXPECT_EQ(ids({{"$lt", "2001-03-10T02:00"}}), "a");
  EXPECT_EQ(ids({{"$gte", "2001-03-10"}, {"$lt", "2001-04"}}), "b");
  EXPECT_EQ(ids({{"$regex", "2001-03-10"}}), "b");
  EXPECT_EQ(ids({{"$eq", Document{{"$localDate", "2001-03-10T01:00"}}}, {"$type", "date"}}), "a");
}

TEST_F(TimelineTest, ANewTextDropsAnEndThatHasPassedInTheNamedZone) {
  const Value until = Value::Date(store_->now_ms() + int64_t{7} * 3'600'000);
  Put("a", "Ann is away", {{"at", InDays(-2)}, {"validUntil", until}, {"localUntil", until}});
  Do("revise", {{"id", "a"}, {"text", "Ann is back"}, {"timeZone", "+09:00"}});
  EXPECT_EQ(FieldOf("a", "validUntil"), "none");
}

TEST_F(TimelineTest, TheEndOfAFactIsReadLikeItsBeginning) {
  const Value nine = Time("2001-03-10T09:00Z");
  const Value four = Time("2001-03-10T16:00Z");
  Put("a", "office", {{"at", nine}, {"localAt", nine}, {"validUntil", four}, {"localUntil", four}});
  Put("b", "permit", {{"at", Day("2001-03-10")}, {"validUntil", Day("2001-03-11")}});
  Put("c", "night", {{"at", Day("2001-03-10")}, {"validUntil", Time("2001-03-10T05:00Z")}});
  const auto as_of = [&](const std::string& time) {
    std::string ids = Ids({{"asOf", Time(time + "-08:00")}, {"timeZone", "-08:00"}});
    std::ranges::sort(ids);
    return ids;
  };
  EXPECT_EQ(as_of("2001-03-10T04:59"), "bc");
  EXPECT_EQ(as_of("2001-03-10T15:59"), "ab");
  EXPECT_EQ(as_of("2001-03-10T23:59"), "b");
  EXPECT_EQ(as_of("2001-03-11T00:00"), "");
  const Document filter{{"validUntil", Time("2001-03-11T00:00-08:00")}};
  EXPECT_EQ(Ids({{"filter", filter}, {"timeZone", "-08:00"}}, "searchMemories"), "b");
}

TEST_F(TimelineTest, AnEventThatRecursIsNotARepeat) {
  Put("a", "Ran a race", {{"at", InDays(-30)}});
  EXPECT_EQ(At(Put("b", "Ran a race", {{"at", InDays(-20)}}), "related.0.type"), "\"similar\"");
  for (const char* id : {"c", "d"}) Put(id, "Ran a race", {{"at", Day("2020-01-01")}});
  EXPECT_EQ(Ids({{"query", "race"}}), "bac");
  EXPECT_EQ(First("When was my first race?") + First("When was my last race?"), "cb");
  for (const Value& at : {InDays(-5), InDays(-9)})
    Import({{"text", "Has a headache"}, {"at", at}, {"clockAt", at}});
  EXPECT_EQ(Result("headache", "1"), "none");
  EXPECT_NE(Result("When did I have a headache?", "1"), "none");
}

TEST_F(TimelineTest, AnEventThatIsDatedAsItHappensIsNotARepeat) {
  const int64_t now_ms = InDays(0).ref().int64();
  Put("a", "Took a pill", {{"at", Value::Date(now_ms - 2)}});
  Put("b", "Took a pill", {{"at", Value::Date(now_ms - 1)}});
  EXPECT_EQ(Ids({{"query", "pill"}}), "ba");
}

TEST_F(TimelineTest, ATextWithManyDatesLeavesRoomForOthers) {
  Put("x", "Ann likes old maps", {{"at", InDays(-400)}});
  for (int day = 1; day <= 250; ++day)
    Import({{"_id", std::to_string(day)}, {"text", "Ann likes tea"}, {"at", InDays(-day)}});
  EXPECT_EQ(Ids({{"query", "What does Ann like?"}, {"limit", 4}}), "123x");
  EXPECT_EQ(Ids({{"query", "tea"}, {"limit", 4}}), "1234");
  EXPECT_EQ(Ids({{"query", "When did Ann like it?"}, {"limit", 4}}), "1234");
}

TEST_F(TimelineTest, AFilterComparesImportedDatesAsDates) {
  const Value near = Value::Array({1, 0});
  const Value far = Value::Array({1, 1});
  Import({{"_id", "a"}, {"text", "tea"}, {"at", "2012-01-01"}, {"vector", far}});
  Import({{"_id", "b"}, {"text", "tea"}, {"at", 1'200'000'000}, {"vector", far}});
  const Document later{{"text", "tea"}, {"at", "2021-01-01T00:00Z"}, {"vector", near}};
  ASSERT_TRUE(c().InsertMany(std::vector<Document>(250, later)).ok());
  const Value end = Day("2020-01-01");
  for (const Document& early :
       {Document{{"$lt", end}}, Document{{"$not", Document{{"$gte", end}}}}}) {
    const Document filter{{"at", early}};
    EXPECT_EQ(Ids({{"query", "tea"}, {"filter", filter}}), "ab");
    EXPECT_EQ(Ids({{"vector", near}, {"filter", filter}}), "ab");
    EXPECT_EQ(Ids({{"filter", filter}}, "searchMemories"), "ab");
    EXPECT_EQ(At(Do("tidyMemories", {{"filter", filter}}), "examined"), "2");
  }
  EXPECT_EQ(Ids({{"filter", Document{{"at", "2012-01-01"}}}}), "a");
  Import({{"_id", "c"}, {"text", "tea"}, {"at", Day("2001-01-01")}});
  for (const Document& text : {Document{{"$lt", "2020"}}, Document{{"$regex", "^2012"}}}) {
    const Document as_text{{"at", text}};
    const Document as_date{{"at", Document{{"$lt", Day("2005-01-01")}}}};
    EXPECT_EQ(
        Ids({{"filter", Document{{"$or", Value::Array({as_text, as_date})}}}}, "searchMemories"),
        "ac");
  }
}

TEST(UnreadFields, AreThoseThatRecallWouldMisread) {
  using memory::DescribeUnreadFields;
  EXPECT_EQ(DescribeUnreadFields({{"text", "x"},
                                  {"at", "2021/03/14"},
                                  {"validUntil", 202103},
                                  {"user", 2},
                                  {"agent_id", "a"}})
                .size(),
            4u);
  EXPECT_TRUE(
      DescribeUnreadFields({{"text", "x"}, {"at", "2021-03-14"}, {"validUntil", 1700000000}})
          .empty());
  EXPECT_TRUE(DescribeUnreadFields({{"at", "home"}, {"user", 2}}).empty());
}

TEST_F(TimelineTest, AGuessedLinkChangesNeitherScoreNorOrder) {
  Put("a", "Ann lives in Oslo", {{"importance", 0.6}});
  Put("b", "Ann lives in Norway");
  const std::string question = "Where does Ann live?";
  const auto answer = [&] {
    return Ids({{"query", question}}) + Result(question, "0.score") + Result(question, "1.score");
  };
  const std::string with_link = answer();
  EXPECT_THAT(Result(question, "0.why"), testing::HasSubstr("may contradict b"));
  Do("link", {{"from", "a"}, {"to", "b"}, {"type", "contradicts"}, {"remove", true}});
  EXPECT_EQ(answer(), with_link);
  Put("p", "Ann moved to Rome", {{"at", InDays(300)}});
  EXPECT_EQ(First(question), "a");
}

}  // namespace
}  // namespace lockstep::docs
