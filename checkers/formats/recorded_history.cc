#include "checkers/formats/recorded_history.h"

#include <algorithm>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "checkers/formats/history_events.h"
#include "checkers/formats/jepsen_text.h"
#include "checkers/history.h"
#include "framework/base/status_macros.h"

namespace lockstep::checkers {
namespace {

absl::StatusOr<RecordedHistory> ReadEdn(std::string_view text) {
  EventJoiner joiner(HistoryFormat::kEdn);
  EdnReader reader(text);
  reader.EnterVector();
  for (;;) {
    ASSIGN_OR_RETURN(std::optional<Edn> value, reader.Next());
    if (!value) return joiner.Take();
    ASSIGN_OR_RETURN(HistoryEvent event, EventOfMap(reader.value_line(), *value));
    RETURN_IF_ERROR(joiner.Add(std::move(event)));
  }
}

// JSON has no keywords: whatever is a name there is a string here.
absl::Status ReadNames(const Edn& process, HistoryEvent* event) {
  if (event->type.starts_with(':')) event->type.erase(0, 1);
  if (event->function && event->function->starts_with(':')) event->function->erase(0, 1);
  int64_t number = 0;
  if (process.is_integer()) return absl::OkStatus();
  if (process.kind == Edn::Kind::kString && absl::SimpleAtoi(process.text, &number)) {
    event->process = Edn::Integer(number);
  } else if (process.text != "nemesis" && process.text != ":nemesis") {
    return ExpectedAt(event->line, "a number as \"process\", or \"nemesis\"", WriteEdn(process));
  }
  return absl::OkStatus();
}

// Events as objects, or Jepsen's log with its option for JSON, where they are messages.
absl::StatusOr<RecordedHistory> ReadJson(std::string_view text) {
  EventJoiner joiner(HistoryFormat::kJson);
  joiner.history().fails_for_any_reason = true;
  EdnReader reader(text, 1, EdnReader::Syntax::kJson);
  reader.EnterVector();
  for (;;) {
    ASSIGN_OR_RETURN(std::optional<Edn> value, reader.Next());
    if (!value) return joiner.Take();
    if (const Edn* message = value->Find("message"); message && !value->Find("process")) {
      ASSIGN_OR_RETURN(auto logged, EventOfMessage(reader.value_line(), message->text));
      if (logged) RETURN_IF_ERROR(joiner.Add(*std::move(logged)));
      continue;
    }
    ASSIGN_OR_RETURN(HistoryEvent event, EventOfMap(reader.value_line(), *value));
    RETURN_IF_ERROR(ReadNames(Edn(event.process), &event));
    RETURN_IF_ERROR(joiner.Add(std::move(event)));
  }
}

constexpr std::string_view kLogMark = "jepsen.util - ";

absl::StatusOr<Edn> OneValue(std::string_view text, size_t line) {
  EdnReader reader(text, line);
  ASSIGN_OR_RETURN(std::optional<Edn> value, reader.Next());
  if (!value) return ExpectedAt(line, "a value", "nothing");
  return *std::move(value);
}

absl::StatusOr<RecordedHistory> ReadJsonLines(std::string_view text) {
  RecordedHistory history;
  history.format = HistoryFormat::kJsonLines;
  const auto add = [&](size_t line, TextOperation in) -> absl::Status {
    RecordedOperation& op = history.operations.emplace_back();
    op.client = in.client;
    op.line = line;
    op.call = in.call;
    op.returned = in.returned;
    EdnReader reader(in.input, line);
    ASSIGN_OR_RETURN(std::optional<Edn> function, reader.Next());
    if (!function || function->text.empty()) {
      return ExpectedAt(line, "a function in \"input\", as in \"write 5\"", in.input.substr(0, 40));
    }
    op.function = function->text;
    ASSIGN_OR_RETURN(std::optional<Edn> value, reader.Next());
    if (value) op.input = *std::move(value);
    ASSIGN_OR_RETURN(value, reader.Next());
    if (value) return ExpectedAt(line, "one value behind the function", in.input.substr(0, 40));
    if (!in.returned) return absl::OkStatus();
    ASSIGN_OR_RETURN(op.output, OneValue(in.output.empty() ? "nil" : in.output, line));
    op.outcome = op.output.IsKeyword("fail") ? Outcome::kFailed : Outcome::kOk;
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(ForEachOperation(text, add));
  return history;
}

// The first line that is neither empty nor a comment.
std::string_view FirstLine(std::string_view text) {
  while (!text.empty()) {
    const size_t end = std::min(text.find('\n'), text.size());
    std::string_view line = text.substr(0, end);
    while (!line.empty() && (line.front() == ' ' || line.front() == '\t')) line.remove_prefix(1);
    if (!line.empty() && line.front() != ';' && line.front() != '\r') return line;
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return text;
}

// Whether the first object of a text in JSON is an event, not an operation with its times.
bool HoldsEvents(std::string_view text) {
  EdnReader reader(text, 1, EdnReader::Syntax::kJson);
  const auto value = reader.Next();
  if (value.ok() && *value) {
    return (*value)->Find("process") || (*value)->Find("type") || (*value)->Find("message");
  }
  return text.substr(0, text.find('}')).find("\"process\"") != std::string_view::npos;
}

}  // namespace

const char* Name(HistoryFormat format) {
  switch (format) {
    case HistoryFormat::kJsonLines:
      return "JSON Lines";
    case HistoryFormat::kEdn:
      return "EDN";
    case HistoryFormat::kJepsenLog:
      return "Jepsen log";
    case HistoryFormat::kJepsenText:
      return "Jepsen text";
    case HistoryFormat::kJson:
      return "JSON";
  }
  return "";
}

absl::StatusOr<HistoryFormat> DetectFormat(std::string_view text) {
  const std::string_view line = FirstLine(text);
  // A logger's prefix such as "{main}" or "#12" does not begin a history in EDN or JSON.
  const bool is_prefix = line.size() > 1 && ((line[0] == '{' && absl::ascii_isalnum(line[1])) ||
                                             (line[0] == '#' && absl::ascii_isdigit(line[1])));
  if (is_prefix && DetectJepsenText(text).ok()) return HistoryFormat::kJepsenLog;
  // A list of operations, or the first one; not "[main] INFO ...".
  const size_t first =
      text.find_first_not_of("[( \t\n", static_cast<size_t>(line.data() - text.data()));
  const bool is_list = line.starts_with('[') || line.starts_with('(');
  const bool may_be_item = first == std::string_view::npos ||
                           std::string_view("{#;])").find(text[first]) != std::string_view::npos;
  if (line.starts_with('{') || line.starts_with('#') || (is_list && may_be_item)) {
    const size_t second = first == std::string_view::npos || text[first] != '{'
                              ? std::string_view::npos
                              : text.find_first_not_of(" \t\n", first + 1);
    if (second == std::string_view::npos || text[second] != '"') return HistoryFormat::kEdn;
    return HoldsEvents(text.substr(first)) ? HistoryFormat::kJson : HistoryFormat::kJsonLines;
  }
  if (const auto format = DetectJepsenText(text); format.ok()) return format;
  if (text.find(kLogMark) != std::string_view::npos) return HistoryFormat::kJepsenLog;
  return ExpectedAt(1,
                    "a history: JSON Lines ({\"client\":...), EDN ({:process ...) or a Jepsen log "
                    "(INFO  jepsen.util - ...)",
                    line.empty() ? "an empty text" : line.substr(0, 40));
}

bool HoldsKvRequests(std::string_view text) {
  bool holds = false;
  ForEachOperation(FirstLine(text), [&](size_t, TextOperation op) {
    holds = absl::StartsWith(op.input, "{");
    return absl::OkStatus();
  }).IgnoreError();
  return holds;
}

absl::StatusOr<RecordedHistory> ReadRecordedHistory(std::string_view text) {
  ASSIGN_OR_RETURN(const HistoryFormat format, DetectFormat(text));
  switch (format) {
    case HistoryFormat::kJsonLines:
      return ReadJsonLines(text);
    case HistoryFormat::kEdn:
      return ReadEdn(text);
    case HistoryFormat::kJson:
      return ReadJson(text);
    case HistoryFormat::kJepsenLog:
    case HistoryFormat::kJepsenText:
      return ReadJepsenText(text);
  }
  return absl::InternalError("no such format");
}

}  // namespace lockstep::checkers
