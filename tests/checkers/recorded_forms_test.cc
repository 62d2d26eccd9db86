// Histories in the forms in which Jepsen, Knossos, Elle and people's own tests write them: each
// model with a valid and an invalid one, in every format.
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "checkers/check_file.h"
#include "checkers/formats/edn.h"

namespace lockstep::checkers {
namespace {

struct Event final {
  int process;
  const char* type;
  const char* function;  // "": none
  const char* value;     // in EDN
};
using Events = std::vector<Event>;

// A call and its answer with nothing between them.
void Do(Events& events, int process, const char* function, const char* asked, const char* answer) {
  events.push_back({process, "invoke", function, asked});
  events.push_back({process, "ok", function, answer});
}

std::string Json(const Edn& value) {
  const auto list = [&](size_t step) {
    std::string text;
    for (size_t i = 0; i < value.items.size(); i += step) {
      absl::StrAppend(&text, i == 0 ? "" : ",");
      if (step == 2) {
        const Edn& name = value.items[i];
        absl::StrAppend(&text, "\"", name.is_integer() ? WriteEdn(name) : name.text, "\":");
      }
      text += Json(value.items[i + step - 1]);
    }
    return text;
  };
  switch (value.kind) {
    case Edn::Kind::kNil:
      return "null";
    case Edn::Kind::kKeyword:
    case Edn::Kind::kSymbol:
      return absl::StrCat("\"", value.text, "\"");
    case Edn::Kind::kVector:
    case Edn::Kind::kSet:
      return absl::StrCat("[", list(1), "]");
    case Edn::Kind::kMap:
      return absl::StrCat("{", list(2), "}");
    default:
      return WriteEdn(value);
  }
}

Edn Value(const char* text) {
  EdnReader reader(text);
  return **reader.Next();
}

std::string EdnEvent(const Event& event) {
  const std::string function =
      *event.function == '\0' ? "" : absl::StrCat(" :f :", event.function, ",");
  return absl::StrCat("{:process ", event.process, ", :type :", event.type, ",", function,
                      " :value ", event.value, "}");
}

std::string JsonEvent(const Event& event) {
  const std::string function =
      *event.function == '\0' ? "" : absl::StrCat(", \"f\": \"", event.function, "\"");
  return absl::StrCat("{\"process\": ", event.process, ", \"type\": \"", event.type, "\"", function,
                      ", \"value\": ", Json(Value(event.value)), "}");
}

std::string TextEvent(const Event& event) {
  return absl::StrCat(event.process, "\t:", event.type, "\t",
                      *event.function == '\0' ? "nil" : absl::StrCat(":", event.function), "\t",
                      event.value);
}

std::string Join(const Events& events, const std::function<std::string(const Event&)>& write,
                 const std::string& begin, const std::string& between, const std::string& end) {
  std::string text = begin;
  for (size_t i = 0; i < events.size(); ++i) {
    absl::StrAppend(&text, i == 0 ? "" : between, write(events[i]));
  }
  return text + end;
}

// The same events as each recorder writes them.
std::vector<std::pair<std::string, std::string>> InEveryFormat(const Events& events) {
  const auto logged = [](const char* before) {
    return [before](const Event& event) { return before + TextEvent(event); };
  };
  const std::string text = Join(events, TextEvent, "", "\n", "\n");
  const std::string json = Join(events, JsonEvent, "", "\n", "\n");
  return {
      {"history.edn", Join(events, EdnEvent, "", "\n", "\n")},
      {"a vector", Join(events, EdnEvent, "[", "\n ", "]\n")},
      {"a list", Join(events, EdnEvent, "(", "\n ", ")")},
      {"history.txt", text},
      {"history.txt with blanks", absl::StrReplaceAll(text, {{"\t", "    "}})},
      {"jepsen.log",
       Join(events, logged("2026-05-01 12:00:00,123{GMT}\tINFO\t[jepsen worker 0] jepsen.util: "),
            "2026-05-01 12:00:00,001{GMT}\tINFO\t[jepsen test runner] jepsen.core: Running test:\n"
            "{:name \"x\", :type :ok }\n",
            "\n", "\n2026-05-01 12:00:09,001{GMT}\tWARN\t[jepsen node n1] jepsen.core: stopped\n")},
      {"a terminal",
       Join(events, logged("INFO  [jepsen worker 3] jepsen.print: "), "", "\n", "\n")},
      {"the level before the date",
       Join(events, logged("INFO [2026-05-01 12:00:00,123] jepsen worker 0 - jepsen.util "),
            "INFO [2026-05-01 12:00:00,001] main - jepsen.core {:count 5 :ok :all} 7 :ok so far\n",
            "\n", "\n")},
      {"a bare thread name and blanks",
       absl::StrReplaceAll(Join(events, logged("12:00:00 :info jepsen worker 3 "), "", "\n", "\n"),
                           {{"\t", " "}})},
      {"no blank after the prefix", Join(events, logged("{main}[INFO]"), "", "\n", "\n")},
      {"an old log with blanks",
       absl::StrReplaceAll(Join(events, logged("INFO  jepsen.util - "), "", "\n", "\n"),
                           {{"\t", " "}})},
      {"JSON, one a line", json},
      {"a JSON array", Join(events, JsonEvent, "[", ",\n", "]\n")},
      {"a JSON array on one line", Join(events, JsonEvent, "[", ",", "]")},
      {"JSON in lines of its own", absl::StrReplaceAll(json, {{", ", ",\n  "}, {"{", "{\n  "}})},
      {"a byte-order mark and CR LF", "\xef\xbb\xbf" + absl::StrReplaceAll(text, {{"\n", "\r\n"}})},
      {"no line end behind the last line", text.substr(0, text.size() - 1)},
  };
}

void ExpectVerdicts(const std::string& what, const Events& events, const std::string& model,
                    Verdict verdict, const CheckOptions& options = {}) {
  for (const auto& [format, text] : InEveryFormat(events)) {
    const auto report = CheckFileText(text, options);
    ASSERT_TRUE(report.ok()) << what << " as " << format << ": " << report.status() << "\n" << text;
    EXPECT_EQ(report->model, model) << what << " as " << format;
    EXPECT_EQ(report->verdict, verdict)
        << what << " as " << format << "\n"
        << text << (report->violations.empty() ? "" : report->violations[0].verdict)
        << (report->notes.empty() ? "" : report->notes[0]);
    EXPECT_EQ(report->violations.empty(), verdict != Verdict::kViolation);
    EXPECT_TRUE(verdict != Verdict::kUnknown || !report->notes.empty());
  }
}

struct Step final {
  const char* function;
  const char* asked;
  const char* answer;
};

// The first steps are possible, and the last one then is not.
void ExpectBoth(const std::string& what, const std::string& model, const std::vector<Step>& steps) {
  Events events;
  for (size_t i = 0; i < steps.size(); ++i) {
    if (i + 1 == steps.size()) ExpectVerdicts(what, events, model, Verdict::kOk);
    Do(events, static_cast<int>(i % 2), steps[i].function, steps[i].asked, steps[i].answer);
  }
  ExpectVerdicts(what, events, model, Verdict::kViolation);
}

TEST(RecordedForms, Registers) {
  ExpectBoth("a register", "register",
             {{"read", "nil", "nil"},
              {"write", "1", "1"},
              {"cas", "[1 2]", "[1 2]"},
              {"read", "nil", "2"},
              {"read", "nil", "1"}});
  ExpectBoth("registers under keys", "register",
             {{"read", "[7 nil]", "[7 nil]"},
              {"write", "[7 1]", "[7 1]"},
              {"write", "[8 5]", "[8 5]"},
              {"cas", "[7 [1 2]]", "[7 [1 2]]"},
              {"read", "[7 nil]", "[7 2]"},
              {"read", "[8 nil]", "[8 2]"}});
}

TEST(RecordedForms, QueuesLocksSetsAndCountersUnderKeys) {
  ExpectBoth("queues", "queue",
             {{"enqueue", "[a 1]", "[a 1]"},
              {"enqueue", "[b 2]", "[b 2]"},
              {"dequeue", "[b nil]", "[b 2]"},
              {"dequeue", "[a nil]", "[a 1]"},
              {"dequeue", "[b nil]", "[b 1]"}});
  ExpectBoth("sets", "set",
             {{"add", "[a 1]", "[a 1]"},
              {"add", "[b 2]", "[b 2]"},
              {"read", "[a nil]", "[a [1]]"},
              {"read", "[b nil]", "[b [2]]"},
              {"read", "[b nil]", "[b [1 2]]"}});
  ExpectBoth("counters", "counter",
             {{"add", "[a 1]", "[a 1]"},
              {"add", "[b 2]", "[b 2]"},
              {"read", "[a nil]", "[a 1]"},
              {"read", "[b nil]", "[b 2]"},
              {"read", "[b nil]", "[b 3]"}});
  Events locks;
  Do(locks, 0, "acquire", "[\"a\" nil]", "[\"a\" nil]");
  Do(locks, 1, "acquire", "[\"b\" nil]", "[\"b\" nil]");
  ExpectVerdicts("locks", locks, "lock", Verdict::kOk);
  Do(locks, 2, "acquire", "[\"b\" nil]", "[\"b\" nil]");
  ExpectVerdicts("a lock that is held twice", locks, "lock", Verdict::kViolation);
}

TEST(RecordedForms, CountersThatAreAddedTo) {
  ExpectBoth("a counter", "counter",
             {{"add", "1", "1"}, {"add", "2", "2"}, {"read", "nil", "3"}, {"read", "nil", "2"}});
  ExpectBoth(
      "a set", "set",
      {{"add", "1", "1"}, {"add", "2", "2"}, {"read", "nil", "[1 2]"}, {"read", "nil", "[2]"}});
}

TEST(RecordedForms, TransactionsHoweverTheirFunctionIsCalled) {
  for (const char* function : {"txn", "", "read"}) {
    ExpectBoth("list-append", "list-append, strict-serializable",
               {{function, "[[:append 4 1]]", "[[:append 4 1]]"},
                {function, "[[:r 4 nil]]", "[[:r 4 [1]]]"},
                {function, "[[:r 4 nil]]", "[[:r 4 []]]"}});
    ExpectBoth("rw-register", "rw-register, strict-serializable",
               {{function, "[[:w x 1] [:r y nil]]", "[[:w x 1] [:r y nil]]"},
                {function, "[[:r x nil]]", "[[:r x 1]]"},
                {function, "[[:r x nil]]", "[[:r x nil]]"}});
  }
  ExpectBoth("Knossos' names, and values that are written twice",
             "rw-register, strict-serializable",
             {{"txn", "[[:write :x 1]]", "[[:write :x 1]]"},
              {"txn", "[[:write :x 2] [:read :y nil]]", "[[:write :x 2] [:read :y nil]]"},
              {"txn", "[[:write :x 1]]", "[[:write :x 1]]"},
              {"txn", "[[:read :x nil]]", "[[:read :x 1]]"},
              {"txn", "[[:read :x nil]]", "[[:read :x 2]]"}});
}

TEST(RecordedForms, ABank) {
  ExpectBoth("a bank", "bank",
             {{"read", "nil", "{0 10, 1 0}"},
              {"transfer", "{:from 0, :to 1, :amount 4}", "{:from 0, :to 1, :amount 4}"},
              {"read", "nil", "{0 6, 1 4}"},
              {"read", "nil", "{0 6, 1 5}"}});
  Events events;
  Do(events, 0, "read", "nil", "{0 12, 1 -2}");
  ExpectVerdicts("an account that owes", events, "bank", Verdict::kViolation);
  CheckOptions options;
  options.may_owe = true;
  ExpectVerdicts("an account that may owe", events, "bank", Verdict::kOk, options);
  options.initial = "11";
  ExpectVerdicts("another total than was paid in", events, "bank", Verdict::kViolation, options);
}

TEST(RecordedForms, WhatNobodyWroteMayHaveBeenThereFromTheBeginning) {
  const std::vector<std::pair<std::string, std::vector<Step>>> cases = {
      {"register", {{"read", "nil", "0"}, {"write", "3", "3"}, {"read", "nil", "3"}}},
      {"register", {{"cas", "[0 1]", "[0 1]"}, {"read", "nil", "1"}, {"write", "0", "0"}}},
      {"counter", {{"read", "nil", "100"}, {"add", "1", "1"}, {"read", "nil", "101"}}},
      {"rw-register, strict-serializable",
       {{"txn", "[[:r x nil]]", "[[:r x 0]]"}, {"txn", "[[:w x 1]]", "[[:w x 1]]"}}},
      {"rw-register, strict-serializable",
       {{"txn", "[[:r x nil]]", "[[:r x 0]]"}, {"txn", "[[:w x 0]]", "[[:w x 0]]"}}},
  };
  for (const auto& [model, steps] : cases) {
    Events events;
    for (const Step& step : steps) Do(events, 0, step.function, step.asked, step.answer);
    ExpectVerdicts("without being told", events, model, Verdict::kUnknown);
    CheckOptions options;
    options.initial = model == "counter" ? "100" : "0";
    ExpectVerdicts("with the value", events, model, Verdict::kOk, options);
    options.initial = model == "counter" ? "0" : "nil";
    ExpectVerdicts("if they begin empty", events, model, Verdict::kViolation, options);
  }
}

TEST(RecordedForms, WhatAFailedWriteWroteWasNotThereFromTheBeginning) {
  Events events = {{0, "invoke", "write", "3"}, {0, "fail", "write", "3"}};
  Do(events, 1, "read", "nil", "3");
  ExpectVerdicts("a dirty read", events, "register", Verdict::kViolation);
}

TEST(RecordedForms, NoBeginningExplainsAStaleRead) {
  Events events;
  Do(events, 0, "read", "nil", "0");
  Do(events, 0, "write", "1", "1");
  Do(events, 1, "read", "nil", "0");
  ExpectVerdicts("a stale read", events, "register", Verdict::kViolation);
}

TEST(RecordedForms, WhatDependsOnThePromiseIsLeftOpen) {
  CheckOptions strict;
  Events queue;
  Do(queue, 0, "enqueue", "1", "1");
  Do(queue, 0, "enqueue", "2", "2");
  Do(queue, 1, "dequeue", "nil", "2");
  ExpectVerdicts("a queue without an order", queue, "queue", Verdict::kUnknown);
  strict.model = "queue";
  ExpectVerdicts("a queue with one", queue, "queue", Verdict::kViolation, strict);
  strict.model = "unordered-queue";
  ExpectVerdicts("a queue that promises none", queue, "unordered-queue", Verdict::kOk, strict);
  Do(queue, 1, "drain", "nil", "[]");
  ExpectVerdicts("a lost element", queue, "unordered-queue", Verdict::kViolation, strict);

  Events lock;
  Do(lock, 0, "acquire", "nil", "nil");
  Do(lock, 1, "release", "nil", "nil");
  ExpectVerdicts("released by another", lock, "lock", Verdict::kUnknown);
  strict.model = "lock";
  ExpectVerdicts("a lock with a holder", lock, "lock", Verdict::kViolation, strict);
  strict.model = "mutex";
  ExpectVerdicts("a mutex", lock, "mutex", Verdict::kOk, strict);
  Do(lock, 1, "release", "nil", "nil");
  ExpectVerdicts("released twice", lock, "mutex", Verdict::kViolation, strict);
}

TEST(RecordedForms, AFailedCasOfTodaysJepsenDidNotHappenForWhateverReason) {
  Events events;
  Do(events, 0, "write", "7", "7");
  events.push_back({1, "invoke", "cas", "[7 8]"});
  events.push_back({1, "fail", "cas", "[7 8]"});
  for (const auto& [format, text] : InEveryFormat(events)) {
    const bool is_answer = format == "an old log with blanks";
    const auto report = CheckFileText(text, {});
    ASSERT_TRUE(report.ok()) << format;
    EXPECT_EQ(report->verdict, is_answer ? Verdict::kViolation : Verdict::kOk) << format;
  }
}

std::string RefusalOf(std::string_view text, const CheckOptions& options = {}) {
  const auto report = CheckFileText(text, options);
  return report.ok() ? Name(report->verdict) : std::string(report.status().message());
}

TEST(RecordedForms, TheNemesisAndErrorsOfSeveralLinesSayNothingOfClients) {
  EXPECT_EQ(RefusalOf(":nemesis\t:info\t:start\t#<Object not to be read\n"
                      "0\t:invoke\t:write\t1\n0\t:info\t:write\t1\tjava.net.SocketException:\n"
                      "  Connection reset\n0\t:invoke\t:read\tnil\n0\t:ok\t:read\tnil\n"),
            "ok");
  EXPECT_EQ(RefusalOf("{\"process\":\"nemesis\",\"type\":\"info\",\"f\":\"kill\",\"value\":null}\n"
                      "{\"process\":\"0\",\"type\":\":invoke\",\"f\":\":write\",\"value\":1.0}\n"
                      "{\"process\":0,\"type\":\"ok\",\"value\":1}"),
            "ok");
  EXPECT_EQ(
      RefusalOf("{\"@timestamp\":\"2026\",\"message\":\"started\",\"logger_name\":\"jepsen\"}\n"
                "{\"@timestamp\":\"2026\",\"message\":\"0\\t:invoke\\t:write\\t1\"}\n"
                "{\"@timestamp\":\"2026\",\"message\":\"0\\t:ok\\t:write\\t1\"}\n"),
      "ok");
}

TEST(RecordedForms, ErrorsNameTheLineAndTheWayOut) {
  EXPECT_EQ(
      RefusalOf("process type f value\n0\t:invoke\t:read\tnil\n"),
      "line 1: expected an operation, as in \"0 :invoke :write 1\", found process type f value");
  EXPECT_EQ(RefusalOf("0\t:invoke\t:read\tnil\n0\t:ok\t:read\n"),
            "line 2: expected a function and a value behind the type, found \t:read");
  EXPECT_EQ(RefusalOf("{\"process\":\"c1\",\"type\":\"invoke\",\"f\":\"read\",\"value\":null}"),
            "line 1: expected a number as \"process\", or \"nemesis\", found \"c1\"");
  EXPECT_EQ(RefusalOf("[{\"process\":0,\"type\":\"invoke\",\"f\":\"read\",\"value\":null},\n"
                      "{\"process\":0,\"type\":\"ok\",\"f\":\"re"),
            "line 2: expected a closing quote, found the end of the text");
  EXPECT_EQ(RefusalOf("{:process 0 :type :invoke :f :read :value [1 nil]}\n"
                      "{:process 1 :type :invoke :f :write :value 5}"),
            "line 2: expected [key value], as in line 1, found :write 5");
  EXPECT_EQ(RefusalOf("\x1f\x8b\x08"), "the file is compressed: unpack it first (gunzip)");
  CheckOptions options;
  options.initial = "1";
  EXPECT_EQ(
      RefusalOf("{:process 0 :type :invoke :f :add :value 1}", options),
      "--initial says nothing about a linearizable set that grows (model set): it begins empty");
}

TEST(RecordedForms, ALastLineThatIsCutShortIsNamed) {
  const auto report = CheckFileText(
      "INFO x: 0\t:invoke\t:write\t12\nINFO x: 0\t:ok\t:write\t12\n"
      "INFO x: 1\t:invoke\t:read\tnil\nINFO x: 1\t:ok\t:read\t1",
      {});
  ASSERT_TRUE(report.ok()) << report.status();
  ASSERT_EQ(report->notes.size(), 1u);
  EXPECT_EQ(report->notes[0],
            "line 4, the last one, has no line end: if the file was cut short there, so may be its "
            "value");
}

TEST(RecordedForms, Utf16IsReadAsWhatItSays) {
  Events events;
  Do(events, 0, "write", "1", "1");
  const std::string text = Join(events, EdnEvent, "", "\n", "\n");
  for (const bool has_mark : {true, false}) {
    for (const bool is_big : {true, false}) {
      std::string wide = !has_mark ? "" : is_big ? "\xfe\xff" : "\xff\xfe";
      for (const char c : text) {
        if (is_big) wide.push_back('\0');
        wide.push_back(c);
        if (!is_big) wide.push_back('\0');
      }
      EXPECT_EQ(RefusalOf(wide), "ok") << has_mark << is_big;
    }
  }
}

}  // namespace
}  // namespace lockstep::checkers
