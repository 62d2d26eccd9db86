#include "checkers/formats/jepsen_text.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "checkers/formats/edn.h"
#include "checkers/formats/history_events.h"
#include "framework/base/status_macros.h"

namespace lockstep::checkers {
namespace {

constexpr std::string_view kBlanks = " \t";

bool IsProcess(std::string_view word) {
  if (word.empty()) return false;
  if (word.front() == ':') return word.size() > 1;  // :nemesis
  return word.find_first_not_of("0123456789") == std::string_view::npos;
}

// Whether a message can begin behind this part of a line: a logger's name, a thread, a level.
bool EndsPrefix(std::string_view before) {
  const size_t last = before.find_last_not_of(kBlanks);
  return last == std::string_view::npos ||
         std::string_view(":-]|>").find(before[last]) != std::string_view::npos;
}

struct LineParts final {
  bool is_alone = false;    // nothing stands before the process
  bool is_old_log = false;  // "INFO  jepsen.util - 0 ..."
  std::string_view process;
  std::string_view type;  // without its colon
  std::string_view rest;  // function, value, error
};

// After an arbitrary prefix, the rest must look like Jepsen's own output: tabs around the type, or
// a keyword as the function (nil in a transaction). That rules out prose and printed maps such as
// {:count 5 :ok 3}.
bool IsClearlyOperation(std::string_view prefix, bool has_tabs, std::string_view rest) {
  if (has_tabs) return true;
  const size_t function = rest.find_first_not_of(kBlanks);
  return function != std::string_view::npos &&
         (rest[function] == ':' || rest.substr(function).starts_with("nil [")) &&
         !absl::ascii_isalpha(prefix.back()) &&
         std::ranges::count(prefix, '{') <= std::ranges::count(prefix, '}');
}

// The operation whose type is at `at`, after a blank.
std::optional<LineParts> PartsAround(std::string_view line, size_t at, std::string_view type) {
  const size_t last = line.find_last_not_of(kBlanks, at - 1);
  if (last == std::string_view::npos) return std::nullopt;
  LineParts parts;
  parts.type = type.substr(1);
  parts.rest = line.substr(at + type.size());
  size_t first = line.find_last_of(kBlanks, last) + 1;  // npos + 1 is 0
  if (!IsProcess(line.substr(first, last + 1 - first)) || !EndsPrefix(line.substr(0, first))) {
    first = line.find_last_not_of("0123456789", last) + 1;
    const bool has_tabs = line[at - 1] == '\t' && parts.rest.starts_with('\t');
    // One character before the digits is a malformed process, such as -1, and not a prefix.
    if (first > last || first < 2 ||
        !IsClearlyOperation(line.substr(0, first), has_tabs, parts.rest))
      return std::nullopt;
  }
  parts.process = line.substr(first, last + 1 - first);
  parts.is_alone = line.find_first_not_of(kBlanks) == first;
  parts.is_old_log = !parts.is_alone && line[line.find_last_not_of(kBlanks, first - 1)] == '-';
  return parts;
}

// Absent: the line is no operation.
std::optional<LineParts> PartsOf(std::string_view line) {
  constexpr std::array<std::string_view, 4> kTypes = {":invoke", ":ok", ":fail", ":info"};
  int tries = 2;  // the prefix may have a level that is spelled :info
  for (size_t at = line.find(':', 1); at != line.npos && tries > 0; at = line.find(':', at + 1)) {
    if (kBlanks.find(line[at - 1]) == std::string_view::npos) continue;
    const std::string_view word = line.substr(at, line.find_first_of(kBlanks, at) - at);
    if (std::ranges::count(kTypes, word) == 0) continue;
    if (auto parts = PartsAround(line, at, word)) return parts;
    --tries;
  }
  return std::nullopt;
}

// Calls visit(number, line, is_whole) for each line until it returns an error; the last line is not
// whole if nothing ends it.
template <typename Visit>
absl::Status ForEachLine(std::string_view text, Visit visit) {
  for (size_t number = 1; !text.empty(); ++number) {
    const size_t end = text.find('\n');
    const bool is_whole = end != std::string_view::npos;
    RETURN_IF_ERROR(visit(number, text.substr(0, end), is_whole));
    text.remove_prefix(is_whole ? end + 1 : text.size());
  }
  return absl::OkStatus();
}

absl::StatusOr<HistoryEvent> EventOf(size_t number, const LineParts& parts) {
  HistoryEvent event;
  event.line = number;
  event.type = std::string(parts.type);
  EdnReader process(parts.process, number);
  ASSIGN_OR_RETURN(std::optional<Edn> value, process.Next());
  if (!value || !value->is_integer()) {
    return ExpectedAt(number, "the number of a process", parts.process);
  }
  event.process = *std::move(value);
  EdnReader reader(parts.rest, number);
  ASSIGN_OR_RETURN(value, reader.Next());
  if (value && !value->is_nil()) event.function = value->text;
  absl::StatusOr<std::optional<Edn>> told = reader.Next();
  // What did not happen, or perhaps did, says nothing by its value, which may be an object of Java.
  if (parts.type == "fail" || parts.type == "info") return event;
  if (!told.ok()) return told.status();
  if (!*told) return ExpectedAt(number, "a function and a value behind the type", parts.rest);
  event.value = **std::move(told);
  return event;
}

class JepsenTextReader final {
 public:
  explicit JepsenTextReader(HistoryFormat format)
      : joiner_(format), is_log_(format == HistoryFormat::kJepsenLog) {}

  absl::Status Add(size_t number, std::string_view line, bool is_whole) {
    const std::optional<LineParts> parts = PartsOf(line);
    if (!parts) return PassOver(number, line, is_whole);
    may_go_on_ = true;
    if (!parts->is_old_log) joiner_.history().fails_for_any_reason = true;
    if (parts->process.front() == ':') return absl::OkStatus();  // the nemesis
    absl::StatusOr<HistoryEvent> event = EventOf(number, *parts);
    if (!event.ok()) {
      if (is_whole) return event.status();
      NoteCut(number);
      return absl::OkStatus();
    }
    const bool is_answer = event->type == "ok";
    may_go_on_ = !is_answer && event->type != "invoke";  // an error may follow
    RETURN_IF_ERROR(joiner_.Add(*std::move(event)));
    if (!is_whole && is_answer) {
      joiner_.history().notes.push_back(absl::StrCat(
          "line ", number,
          ", the last one, has no line end: if the file was cut short there, so may be "
          "its value"));
    }
    return absl::OkStatus();
  }

  RecordedHistory Take() { return joiner_.Take(); }

 private:
  // A log has other lines. Elsewhere only an error may take more than one.
  absl::Status PassOver(size_t number, std::string_view line, bool is_whole) {
    const bool is_blank = line.find_first_not_of(kBlanks) == std::string_view::npos;
    if (is_log_ || is_blank || (may_go_on_ && is_whole)) return absl::OkStatus();
    if (!is_whole) {
      NoteCut(number);
      return absl::OkStatus();
    }
    return ExpectedAt(number, "an operation, as in \"0 :invoke :write 1\"", line.substr(0, 60));
  }

  void NoteCut(size_t number) {
    joiner_.history().notes.push_back(
        absl::StrCat("line ", number, ", the last one, is cut short and was left out"));
  }

  EventJoiner joiner_;
  const bool is_log_;
  bool may_go_on_ = false;  // the next lines may belong to the last operation
};

}  // namespace

absl::StatusOr<HistoryFormat> DetectJepsenText(std::string_view text) {
  std::optional<HistoryFormat> format;
  ForEachLine(text, [&](size_t, std::string_view line, bool) {
    const std::optional<LineParts> parts = PartsOf(line);
    if (!parts) return absl::OkStatus();
    format = parts->is_alone ? HistoryFormat::kJepsenText : HistoryFormat::kJepsenLog;
    return absl::CancelledError();  // enough
  }).IgnoreError();
  if (!format) return absl::NotFoundError("no operation");
  return *format;
}

absl::StatusOr<std::optional<HistoryEvent>> EventOfMessage(size_t line, std::string_view message) {
  const std::optional<LineParts> parts = PartsOf(message);
  if (!parts || parts->process.front() == ':') return std::optional<HistoryEvent>();
  ASSIGN_OR_RETURN(HistoryEvent event, EventOf(line, *parts));
  return std::optional<HistoryEvent>(std::move(event));
}

absl::StatusOr<RecordedHistory> ReadJepsenText(std::string_view text) {
  JepsenTextReader reader(DetectJepsenText(text).value_or(HistoryFormat::kJepsenLog));
  RETURN_IF_ERROR(ForEachLine(text, [&](size_t number, std::string_view line, bool is_whole) {
    return reader.Add(number, line, is_whole);
  }));
  return reader.Take();
}

}  // namespace lockstep::checkers
