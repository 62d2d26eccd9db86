// MCP's tools: the commands that a call makes, and what the model sees of their replies.
#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/mcp/answer_budget.h"
#include "docs-memory/mcp/graph_import.h"
#include "docs-memory/mcp/tool_table.h"
#include "docs-memory/mcp/tools.h"
#include "workloads/documents/commands/checks.h"
#include "workloads/documents/commands/session.h"
#include "workloads/documents/language/operator_models.h"
#include "workloads/documents/language/piecewise_text.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"

namespace lockstep::docs::queries {
namespace {

constexpr char kToolCollection[] = "t";

int64_t Utf16Length(const Term& answer) {
  const Terms characters = Characters(answer.Show());
  return std::ssize(characters) + std::ranges::count(characters, Term("😀"));
}

Term DrawArgument(Trial& trial, const std::string& name, const Term& schema) {
  if (Contains({"id", "from", "to"}, name)) return trial.Draw("'kept' | 'kept' | 'other'");
  if (Contains({"at", "asOf", "validUntil"}, name))
    return trial.Draw(
        "'<day>' | '<day>T<clock>Z' | '<day>T19:00:00-05:00' | '<day>T00:00:00Z' | 'x'");
  if (name == "maxChars") return trial.Draw("<day-digit><digit>0 | 8000 | 0");
  if (schema["enum"].exists()) return trial.Pick(schema["enum"].items());
  if (schema["items"].exists()) return Term::Array({DrawArgument(trial, "", schema["items"])});
  return trial.Draw(absl::StrCat("<tool-", schema["type"].text(), ">"));
}

class ToolCall final {
 public:
  explicit ToolCall(Session& session)
      : session_(session), trial_(session.trial), tool_(trial_.Pick(mcp::AllTools())) {
    options_.scope = trial_.Draw("{`'user': 'ann'`}").document();
    options_.is_read_only = trial_.OneIn(5);
    options_.text_bytes_max = trial_.OneIn(4) ? 17 : 1000;
    options_.expire_after_seconds = trial_.OneIn(3) ? 100 : 0;
    options_.takes_vectors = trial_.OneIn(2);
    zone_minutes_ = trial_.Pick(std::array{0, 330, -210});
    options_.time_zone = zone_minutes_ == 0 ? "UTC" : zone_minutes_ > 0 ? "+05:30" : "-03:30";
  }

  void Check() {
    session_.Send(
        trial_.Draw("{'remember': 't', 'id': 'kept', 'text': <statement>, 'user': 'ann', "
                    "'metadata': {'ok': <date>}}"));
    const int64_t stored =
        session_.Ask(Document{{"count", kToolCollection}, {"query", options_.scope}})["n"].whole();
    if (trial_.OneIn(2)) options_.memories_max = stored + trial_.Pick(std::array{0, 1});
    mcp::Tools tools(
        std::bind_front(&ToolCall::Run, this), [this] { return session_.core.now_ms(); }, options_);
    const Term arguments = DrawArguments(tools);
    Term expected = ExpectedCommand(arguments);
    if (!IsOffered() || (tool_.name == "remember" && stored > 0 && options_.memories_max == stored))
      expected = {};
    const Term result = tools.Call(tool_.name, arguments.document());
    trial_.Same("command of a tool", commands_.empty() ? Term() : Without(commands_[0], "touch"),
                expected);
    trial_.Same("failure of a tool", result["isError"].is_true(), !reply_["ok"].is_true());
    if (reply_["code"].exists())
      trial_.Same("message", result["content"]["0"]["text"], reply_["message"]);
    if (!reply_["ok"].is_true()) return;
    const Term answer = result["structuredContent"];
    trial_.Same("text of an answer", result["content"]["0"]["text"], answer.Show());
    const Term limit = expected["maxChars"].Or(arguments["maxChars"]);
    CheckAnswer(answer, limit.is_null() ? INT64_MAX : limit.whole());
  }

 private:
  bool IsOffered() const {
    return !options_.is_read_only ||
           Contains({"recall", "search", "history", "summary"}, Value(tool_.name));
  }
  bool Takes(const std::string& name) const {
    return !options_.scope.Find(name) && (options_.takes_vectors || name != "vector");
  }

  Document Run(const Document& command) {
    const Term reply = session_.Send(command);
    if (!command.Find("count")) {
      commands_.emplace_back(command);
      reply_ = reply_.Or(reply);
    }
    return reply.document();
  }

  Term DrawArguments(const mcp::Tools& tools) {
    const Term listed = Term::Array(Where(Term(tools.List()).items(), [&](const Term& one) {
      return one["name"].text() == tool_.name;
    }))["0"];
    trial_.Same("hint", listed["annotations"]["readOnlyHint"],
                IsOffered() ? tool_.effect == mcp::Effect::kReads : Term());
    trial_.Same("hint", listed["annotations"]["destructiveHint"],
                IsOffered() ? tool_.effect == mcp::Effect::kChanges : Term());
    const Term schemas = mcp::ArgumentSchemas();
    Term arguments;
    for (const std::string& name :
         Split(absl::StrCat(tool_.required, " ", tool_.optional, " user agent"), " ")) {
      if (name.empty()) continue;
      trial_.Same("schema", listed["inputSchema"]["properties"][name],
                  IsOffered() && Takes(name) ? schemas[name] : Term());
      if (Contains(listed["inputSchema"]["required"].items(), name) ||
          trial_.OneIn(name == "maxChars" || name == "at" ? 2 : 8))
        arguments = arguments.With(
            name, trial_.OneIn(10) ? Term::Null() : DrawArgument(trial_, name, schemas[name]));
    }
    return arguments;
  }

  // Missing if the argument must be refused.
  Term ExpectedFields(const std::string& name, const Term& value) const {
    const bool is_capped =
        name == "limit" || (name == "expiresInSeconds" && options_.expire_after_seconds > 0);
    if (!Takes(name) || (value == 0 && name != "skip") || (is_capped && value.whole() > 100))
      return {};
    if (name == "text" && std::ssize(value.text()) > options_.text_bytes_max) return {};
    if (name == "expiresInSeconds")
      return Document{{"expiresAt", Value::Date(session_.core.now_ms() + value.whole() * 1000)}};
    return Term::Object({{name, value}});
  }

  Term ExpectedCommand(const Term& arguments) const {
    Term command = Merge(Document{{tool_.command, kToolCollection}}, options_.scope);
    if (tool_.name != "forget" && tool_.name != "link")
      command = command.With("timeZone", options_.time_zone);
    for (const auto& [name, value] : arguments.members()) {
      if (value.is_null()) continue;
      if (!ExpectedFields(name, value).exists()) return {};
      command = Merge(command, ExpectedFields(name, value));
    }
    if (tool_.name == "remember" && !command["expiresAt"].exists() &&
        options_.expire_after_seconds > 0)
      command = Merge(command, ExpectedFields("expiresInSeconds", options_.expire_after_seconds));
    return command.With("maxChars", tool_.name == "recall" || tool_.name == "search"
                                        ? command["maxChars"].Or(int64_t{8000})
                                        : Term());
  }

  Term Readable(const Term& value) const {
    if (value.is_array())
      return Term::Array(Mapped(value.items(), [&](const Term& item) { return Readable(item); }));
    if (value.is(Type::kDate) && value.whole() >= 0) {
      // A day before 1970 has no text.
      const int64_t offset =
          value.whole() + zone_minutes_ * 60'000 < 0 ? 0 : zone_minutes_ * 60'000;
      const std::string local = ModelDateText(Value::Date(value.whole() + offset)).text();
      return absl::StrReplaceAll(local,
                                 {{".000", ""}, {"Z", offset == 0 ? "Z" : options_.time_zone}});
    }
    Members members = Without(value, "ok parts").members();
    for (auto& [name, member] : members) member = name == "metadata" ? member : Readable(member);
    return value.is_object() ? Term::Object(members) : value;
  }

  void CheckAnswer(const Term& answer, int64_t chars_max) {
    const Term whole =
        Readable(reply_).members().empty() ? Document{{"done", true}} : Readable(reply_);
    trial_.Same("answer", answer,
                mcp::FitAnswer(whole.document(), tool_.name == "history" ? "versions" : "results",
                               chars_max));
    const int64_t shown = std::ssize(answer["results"].items());
    if (shown == 0) return;
    const Terms touches =
        Where(commands_, [](const Term& command) { return command["touch"].is_true(); });
    trial_.Same("counted uses", std::ssize(touches),
                int64_t{tool_.name == "recall" && !options_.is_read_only});
    if (!touches.empty() && chars_max < 8000)
      trial_.Same("memories in use", touches[0]["limit"], shown);
  }

  Session& session_;
  Trial& trial_;
  const mcp::Tool tool_;
  mcp::ToolOptions options_{.collection = kToolCollection, .calls_per_second_max = 1};
  int64_t zone_minutes_ = 0;
  Terms commands_;
  Term reply_;  // to the first one
};

// Tries ever shorter answers, where the product bisects.
Term LongestFitting(const Term& whole, int64_t chars_max) {
  Terms items = whole["results"].items();
  const int64_t total = std::ssize(items);
  for (size_t detailed = items.size();;) {
    const Terms texts = Mapped(items, [](const Term& item) { return item["text"]; });
    Term answer = whole.With("results", Term::Array(items))
                      .With("chars", std::ssize(Characters(Concatenated(texts))));
    answer = whole["more"].exists()
                 ? answer.With("more", whole["more"].is_true() || std::ssize(items) < total)
                 : answer.With("omitted", whole["omitted"].whole() + total - std::ssize(items));
    if (items.empty() || Utf16Length(answer) <= chars_max) return answer;
    if (detailed > 0) {
      --detailed;
      items[detailed] = Without(items[detailed], "why conflicts")
                            .With("hasConflicts", items[detailed]["conflicts"]);
    } else if (items.size() > 1 || texts[0].text().size() == 1) {
      items.pop_back();
    } else {
      const Terms text = Characters(texts[0].text());
      const Term cut = Concatenated(Take(text, std::ssize(text) - 1));
      items[0] = Merge(Term::Object({items[0].members()[0], {"text", cut}, {"truncated", true}}),
                       items[0].With("text", cut));
    }
  }
}

void CheckAnswerBudget(Trial& trial) {
  Term whole = trial.Draw(
      "{'results': [<shown+>], 'chars': 0, 'more': <bool>} | {'results': [<shown+>], 'chars': 0, "
      "'omitted': 2}");
  // Longer than an item without details, so that dropping one makes no room for them.
  const Terms items = Mapped(whole["results"].items(), [](const Term& item) {
    return item.With("why", std::string(150, 'y'));
  });
  whole = LongestFitting(whole.With("results", Term::Array(items)), INT64_MAX);
  const auto chars_max = static_cast<int64_t>(70 + trial.Below(trial.OneIn(2) ? 100 : 600));
  trial.Same("shortened answer", mcp::FitAnswer(whole.document(), "results", chars_max),
             LongestFitting(whole, chars_max));
  const Document warned{{"results", Value::Array({})}, {"warning", std::string(700, 'w')}};
  trial.Same("shortened warning", mcp::FitAnswer(warned, "results", chars_max),
             Term(warned).With("warning", std::string(static_cast<size_t>(chars_max / 6), 'w')));
}

}  // namespace

void CheckTool(Session& session) {
  ToolCall(session).Check();
  CheckAnswerBudget(session.trial);
}

void CheckGraphImport(Session& session) {
  Trial& trial = session.trial;
  std::string file;
  Terms texts;
  for (const Term& record : trial.DrawFallibly("[<graph-record+>]").items()) {
    absl::StrAppend(&file, record.Show(), "\n");
    const std::string name = record["name"].text();
    texts.emplace_back(record["to"].exists() ? "Ann works at " + record["to"].text()
                                             : name + " (person)");
    for (const Term& observation : record["observations"].items())
      texts.emplace_back(absl::StrCat(name, ": ", observation.text()));
  }
  const mcp::ToolOptions options{
      .collection = "g", .scope = {{"user", std::to_string(trial.Bits())}}, .text_bytes_max = 14};
  PiecewiseText source(trial, file);
  const auto memories = mcp::ReadKnowledgeGraph(source, options);
  if (!trial.Parsed(memories.status())) return;
  const mcp::RunCommand run = [&](const Document& command) {
    return session.Send(command).document();
  };
  trial.Same("import", mcp::ImportMemories(run, {.collection = ""}, *memories),
             Term::Refusal("E_COLLECTION_NAME"));
  trial.Same("number imported", mcp::ImportMemories(run, options, *memories),
             std::ssize(Distinct(texts)));
  trial.Same("number imported again", mcp::ImportMemories(run, options, *memories), int64_t{0});
  const Term stored =
      Term::List(mcp::RunToEnd(run, {{"find", "g"},
                                     {"filter", Term(options.scope).With("tags", "Ann").ref()},
                                     {"batchSize", 1}})
                     .value());
  trial.Same(
      "imported texts",
      Term::Array(Sorted(Mapped(stored.items(), [](const Term& row) { return row["text"]; }))),
      Term::Array(Sorted(Distinct(texts))));
}

}  // namespace lockstep::docs::queries
