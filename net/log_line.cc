#include "net/log_line.h"

#include <algorithm>
#include <array>
#include <optional>
#include <variant>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "framework/base/check.h"
#include "framework/base/json_text.h"

namespace lockstep::net {
namespace {

const char* LevelName(runtime::TraceLevel level) {
  switch (level) {
    case runtime::TraceLevel::kDebug:
      return "debug";
    case runtime::TraceLevel::kInfo:
      return "info";
    case runtime::TraceLevel::kWarning:
      return "warning";
    case runtime::TraceLevel::kError:
      return "error";
  }
  CHECK(false) << "trace level " << static_cast<int>(level);
  return "";
}

// JSON allows U+0080 to U+009F as they are, but a terminal that shows the log would obey them.
// REQUIRES: `line` is valid UTF-8.
void EscapeHighControls(std::string& line) {
  for (size_t at = line.find('\xC2'); at != std::string::npos; at = line.find('\xC2', at + 1)) {
    const auto code = static_cast<unsigned char>(line[at + 1]);
    if (code < 0xA0) line.replace(at, 2, absl::StrFormat("\\u%04x", code));
  }
}

// In the order of raft::Role.
constexpr std::array<const char*, 4> kRoleNames = {"follower", "pre-candidate", "candidate",
                                                   "leader"};

bool IsMemberField(std::string_view event, std::string_view key) {
  if (key == "to" || key == "from") return event.starts_with("snapshot.") || event == "log.fed";
  return key == "peer" || key == "leader" || key == "member";
}

struct ReadableValue final {
  const char* key_suffix;
  std::string text;
};

// Events keep their numbers, because log parsers and the simulator's hashes depend on them.
std::optional<ReadableValue> ReadableValueOf(std::string_view event,
                                             const runtime::TraceField& field) {
  const auto* const id = std::get_if<uint64_t>(&field.value);
  if (id != nullptr && IsMemberField(event, field.key)) {
    return ReadableValue{"_hex", absl::StrCat(absl::Hex(*id))};
  }
  const auto* const role = std::get_if<int64_t>(&field.value);
  if (role == nullptr || event != "raft.role" || field.key != "role") return std::nullopt;
  const auto at = static_cast<size_t>(*role);
  return ReadableValue{"_name", at < kRoleNames.size() ? kRoleNames[at] : absl::StrCat(*role)};
}

void AppendLogWord(std::string& line, std::string_view text) {
  const auto is_plain = [](unsigned char c) {
    return absl::ascii_isgraph(c) && c != '"' && c != '=';
  };
  if (text.empty() || !std::ranges::all_of(text, is_plain))
    return base::AppendJsonString(line, text);
  line += text;
}

void AppendLogValue(std::string& line, const runtime::TraceField& field,
                    void (*append_text)(std::string&, std::string_view)) {
  if (const auto* const text = std::get_if<std::string_view>(&field.value))
    append_text(line, *text);
  if (const auto* const number = std::get_if<int64_t>(&field.value))
    absl::StrAppend(&line, *number);
  if (const auto* const number = std::get_if<uint64_t>(&field.value))
    absl::StrAppend(&line, *number);
}

}  // namespace

void FormatJsonLine(const LogEvent& event, std::string& line) {
  line.clear();
  absl::StrAppend(&line, "{\"ts\":\"", event.time, "\",\"level\":\"", LevelName(event.level),
                  "\",\"event\":");
  base::AppendJsonString(line, event.name);
  absl::StrAppend(&line, ",\"node\":", event.node.value(), ",\"shard\":", event.shard.value());
  for (const runtime::TraceField& field : event.fields) {
    line += ',';
    base::AppendJsonString(line, field.key);
    line += ':';
    AppendLogValue(line, field, base::AppendJsonString);
  }
  // These come last, so that patterns that span several fields still match.
  for (const runtime::TraceField& field : event.fields) {
    if (const auto readable = ReadableValueOf(event.name, field)) {
      absl::StrAppend(&line, ",\"", std::string(field.key), readable->key_suffix, "\":\"",
                      readable->text, "\"");
    }
  }
  absl::StrAppend(&line, ",\"node_hex\":\"", absl::Hex(event.node.value()), "\"}\n");
  EscapeHighControls(line);
}

void FormatTextLine(const LogEvent& event, std::string& line) {
  line.clear();
  absl::StrAppendFormat(&line, "%s %-7s %x/%d ", event.time,
                        absl::AsciiStrToUpper(LevelName(event.level)), event.node.value(),
                        event.shard.value());
  AppendLogWord(line, event.name);
  for (const runtime::TraceField& field : event.fields) {
    line += ' ';
    AppendLogWord(line, field.key);
    line += '=';
    if (const auto readable = ReadableValueOf(event.name, field)) {
      line += readable->text;
    } else {
      AppendLogValue(line, field, AppendLogWord);
    }
  }
  line += '\n';
  EscapeHighControls(line);
}

}  // namespace lockstep::net
