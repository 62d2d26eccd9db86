#include "docs-memory/mcp/tools.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "docs-memory/bson/date_text.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/mcp/answer_budget.h"
#include "docs-memory/mcp/json_rpc.h"
#include "docs-memory/query/time_zone.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::mcp {
namespace {

constexpr int64_t kDefaultMaxChars = 8000;
constexpr int64_t kLimitMax = 100;

std::vector<std::string> SplitNames(const std::string& names) {
  return absl::StrSplit(names, ' ', absl::SkipEmpty());
}

absl::StatusOr<int64_t> PositiveUpTo(const Element& argument, int64_t max) {
  const int64_t number = IsNumber(argument.value.type) ? ToInteger(argument.value).value_or(0) : 0;
  if (number >= 1 && number <= max) return number;
  return absl::InvalidArgumentError(
      absl::StrCat(std::string(argument.name), " must be a whole number from 1 to ", max));
}

TimeZone ZoneOf(const ToolOptions& options) {
  return TimeZone::Find(options.time_zone).value_or(TimeZone());
}

// With the zone's offset, so that the model names the user's day. REQUIRES: HasDateText(ms).
std::string LocalDateText(int64_t ms, const TimeZone& zone) {
  constexpr int64_t kMinuteMs = 60'000;
  int64_t minutes = zone.OffsetAt(ms) / kMinuteMs;
  if (!HasDateText(ms + minutes * kMinuteMs)) minutes = 0;
  std::string text;
  AppendDateText(ms + minutes * kMinuteMs, text);
  if (minutes == 0) return text;
  text.back() = minutes < 0 ? '-' : '+';
  return absl::StrCat(text, absl::Dec(std::abs(minutes) / 60, absl::kZeroPad2), ":",
                      absl::Dec(std::abs(minutes) % 60, absl::kZeroPad2));
}

// A reply for a model: dates are text, and fields that only cost tokens are left out.
Document ForModel(ValueRef container, const TimeZone& zone) {
  DocumentBuilder plain;
  ElementReader reader(container);
  for (Element field; reader.Next(&field);) {
    const auto [name, value] = field;
    if (name == "ok" || name == "parts") continue;
    if (value.is(Type::kDate) && HasDateText(value.int64())) {
      plain.Add(name, LocalDateText(value.int64(), zone));
    } else if (value.is_container() && name != "metadata") {
      plain.Add(name, Value::Of(value.type, ForModel(value, zone).bytes()));
    } else {
      plain.Add(name, value);
    }
  }
  return plain.Build();
}

Value TextContent(const std::string& text) {
  return Value::Array({Document{{"type", "text"}, {"text", text}}});
}

}  // namespace

absl::StatusOr<Document> RunChecked(const RunCommand& run, const Document& command) {
  Document reply = run(command);
  const auto code = StringIn(reply, "code");
  if (!code) return reply;
  const std::string message = StringIn(reply, "message").value_or(*code);
  const bool is_bad_input =
      code == "E_COMMAND" || code == "E_QUERY" || code == "E_COLLECTION_NAME" || code == "E_BSON";
  return is_bad_input ? absl::InvalidArgumentError(message)
                      : absl::FailedPreconditionError(message);
}

absl::StatusOr<std::vector<Document>> RunToEnd(const RunCommand& run, const Document& command) {
  std::vector<Document> all;
  for (Document next = command;;) {
    ASSIGN_OR_RETURN(const Document reply, RunChecked(run, next));
    const ValueRef cursor = *reply.Find("cursor");
    ElementReader reader(*FindField(cursor, next.Find("getMore") ? "nextBatch" : "firstBatch"));
    for (Element one; reader.Next(&one);)
      all.push_back(Document::FromBytes(std::string(one.value.bytes)));
    const ValueRef id = *FindField(cursor, "id");
    if (ToInteger(id) == 0) return all;
    next = {{"getMore", id}};
  }
}

std::vector<std::string> Tools::ArgumentsOf(const Tool& tool) const {
  auto names = SplitNames(absl::StrCat(tool.required, " ", tool.optional, " user agent"));
  std::erase_if(names,
                [this](const std::string& name) { return options_.scope.Find(name).has_value(); });
  if (!options_.takes_vectors) std::erase(names, "vector");
  return names;
}

Value Tools::List() const {
  const Document schemas = ArgumentSchemas();
  std::vector<Document> listed;
  for (const Tool& tool : AllTools()) {
    if (!Offers(tool)) continue;
    DocumentBuilder properties;
    for (const std::string& name : ArgumentsOf(tool)) properties.Copy(schemas, name);
    const Document input{{"type", "object"},
                         {"properties", properties.Build()},
                         {"required", BuildArray(SplitNames(tool.required))},
                         {"additionalProperties", false}};
    const Document hints{{"readOnlyHint", tool.effect == Effect::kReads},
                         {"destructiveHint", tool.effect == Effect::kChanges},
                         {"openWorldHint", false}};
    listed.push_back({{"name", tool.name},
                      {"description", tool.description},
                      {"inputSchema", input},
                      {"annotations", hints}});
  }
  return BuildArray(listed);
}

std::optional<Document> Tools::Call(std::string_view name, const Document& arguments) {
  for (const Tool& tool : AllTools()) {
    if (tool.name != name) continue;
    const auto reply = Execute(tool, arguments);
    if (!reply.ok())
      return Document{{"content", TextContent(std::string(reply.status().message()))},
                      {"isError", true}};
    Document result = ForModel(reply->ref(), ZoneOf(options_));
    if (result.empty()) result = {{"done", true}};
    return Document{{"content", TextContent(ToJson(result))}, {"structuredContent", result}};
  }
  return std::nullopt;
}

absl::StatusOr<Document> Tools::Execute(const Tool& tool, const Document& arguments) {
  RETURN_IF_ERROR(CheckRate());
  if (!Offers(tool)) return absl::PermissionDeniedError("this server is read-only");
  ASSIGN_OR_RETURN(const Document command, CommandOf(tool, arguments));
  const auto chars_max = (tool.name == "history" ? arguments : command).Find("maxChars");
  if (chars_max && !chars_max->is_null()) return RunWithin(tool, command, *ToInteger(*chars_max));
  if (tool.effect != Effect::kAdds || options_.memories_max == 0) return RunChecked(run_, command);
  const std::lock_guard lock(room_mutex_);
  RETURN_IF_ERROR(CheckRoom());
  return RunChecked(run_, command);
}

absl::StatusOr<Document> Tools::RunWithin(const Tool& tool, const Document& command,
                                          int64_t chars_max) const {
  const bool counts_uses = tool.name == "recall" && !options_.is_read_only;
  // The default budget seldom drops one of the default number of results.
  const bool counts_at_once =
      counts_uses && chars_max >= kDefaultMaxChars && !command.Find("limit");
  ASSIGN_OR_RETURN(
      const Document reply,
      RunChecked(run_, counts_at_once ? WithFields(command, {{"touch", true}}) : command));
  Document answer = FitAnswer(ForModel(reply.ref(), ZoneOf(options_)),
                              tool.name == "history" ? "versions" : "results", chars_max);
  const auto results = answer.Find("results");
  const auto shown = results ? static_cast<int64_t>(CountElements(*results)) : 0;
  if (!counts_uses || counts_at_once || shown == 0) return answer;
  // Only the memories that fit count as used, and only now is their number known.
  const Document touched = run_(WithFields(command, {{"limit", shown}, {"touch", true}}));
  const auto warning = StringIn(touched, "warning");
  return warning ? FitAnswer(WithFields(answer, {{"warning", *warning}}), "results", chars_max)
                 : answer;
}

absl::StatusOr<Document> Tools::CommandOf(const Tool& tool, const Document& arguments) const {
  DocumentBuilder command;
  command.Add(tool.command, options_.collection);
  command.AddAll(options_.scope);
  if (tool.name != "forget" && tool.name != "link" && !options_.time_zone.empty())
    command.Add("timeZone", options_.time_zone);
  std::vector<std::string> unused = ArgumentsOf(tool);
  ElementReader reader(arguments.view());
  for (Element argument; reader.Next(&argument);) {
    if (argument.value.is_null()) continue;  // models send null for "not given"
    if (std::erase(unused, argument.name) == 0) {
      return absl::InvalidArgumentError(
          absl::StrCat("unexpected argument '", std::string(argument.name),
                       "'; this tool takes: ", absl::StrJoin(ArgumentsOf(tool), ", ")));
    }
    ASSIGN_OR_RETURN(const Document field, FieldOf(argument));
    if (tool.name != "history" || argument.name != "maxChars") command.AddAll(field);
  }
  const auto lacks = [&](std::string_view name) {
    return std::find(unused.begin(), unused.end(), name) != unused.end();
  };
  if (lacks("maxChars") && tool.name != "history") command.Add("maxChars", kDefaultMaxChars);
  if (tool.effect == Effect::kAdds && options_.expire_after_seconds != 0 &&
      lacks("expiresInSeconds"))
    command.AddAll(ExpiryIn(options_.expire_after_seconds));
  return command.Build();
}

// Checks only what the command does not check itself.
absl::StatusOr<Document> Tools::FieldOf(const Element& argument) const {
  const auto [name, value] = argument;
  const std::string_view text = value.is(Type::kString) ? value.string() : "";
  if (name == "expiresInSeconds") {
    const int64_t max = options_.expire_after_seconds;
    ASSIGN_OR_RETURN(const int64_t seconds,
                     PositiveUpTo(argument, max == 0 ? kExpirySecondsMax : max));
    return ExpiryIn(seconds);
  }
  if (name == "maxChars") RETURN_IF_ERROR(PositiveUpTo(argument, INT64_MAX).status());
  if (name == "limit") RETURN_IF_ERROR(PositiveUpTo(argument, kLimitMax).status());
  if (name == "text" && std::ssize(text) > options_.text_bytes_max) {
    return absl::InvalidArgumentError(
        absl::StrCat("text has ", text.size(), " bytes, and the limit is ", options_.text_bytes_max,
                     "; split it into several memories"));
  }
  return Document{{name, value}};
}

Document Tools::ExpiryIn(int64_t seconds) const {
  return {{"expiresAt", Value::Date(clock_() + seconds * 1000)}};
}

absl::Status Tools::CheckRate() {
  const std::lock_guard lock(rate_mutex_);
  const int64_t second = clock_() / 1000;
  if (std::exchange(second_, second) != second) calls_in_second_ = 0;
  if (++calls_in_second_ <= options_.calls_per_second_max) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("more than ", options_.calls_per_second_max,
                                                   " calls per second; try again in a second"));
}

absl::Status Tools::CheckRoom() const {
  ASSIGN_OR_RETURN(const Document counted,
                   RunChecked(run_, {{"count", options_.collection}, {"query", options_.scope}}));
  const auto count = counted.Find("n");
  if (count && ToInteger(*count) < options_.memories_max) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("the limit of ", options_.memories_max,
                                                   " memories is reached; forget some first"));
}

}  // namespace lockstep::docs::mcp
