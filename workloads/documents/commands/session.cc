#include "workloads/documents/commands/session.h"

#include <array>
#include <cstdint>
#include <span>
#include <string>

#include "absl/strings/match.h"
#include "docs-memory/bson/parse.h"
#include "framework/base/marks.h"
#include "workloads/documents/language/operator_models.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"

namespace lockstep::docs::queries {
namespace {

// In the order of FieldType, without kAny.
constexpr const char* kWrongValues[] = {
    "1 | null",     "1 | 'true'", "-1 | 1.5 | '1'", "1 | '2024-01-01'", "1 | 'x'", "[] | 1",
    "{} | [{}, 1]", "1 | [-1]",   "['x'] | 1",      "1 | [1]",          "1 | [1]"};

// Breaks a rule of the command's table, and appends the path of the field to `where`.
Term BreakRule(Trial& trial, const Term& object, std::span<const FieldRule> rules,
               std::string& where) {
  const size_t at = trial.Below(rules.size());
  const FieldRule& rule = rules[at];
  const std::string name(rule.name);
  where += name;
  if (!rule.inner.empty() && (object[name].is_object() || object[name]["0"].exists())) {
    const bool is_list = object[name].is_array();
    const Term inner =
        BreakRule(trial, object[name].spread()[0], rule.inner, where += is_list ? ".0." : ".");
    return object.With(name, is_list ? Term::Array({inner}) : inner);
  }
  if (rule.is_required && at > 0 && trial.OneIn(2)) return object.With(name, {});
  if (!rule.choices.empty()) return object.With(name, "syn");
  if (rule.type != FieldType::kAny && !trial.OneIn(5))
    return object.With(
        name, trial.Draw(std::to_array(kWrongValues).at(static_cast<size_t>(rule.type) - 1)));
  Members members = object.members();
  const char* const suffix = object[name].exists() ? "" : "X";
  members.emplace_back(name + suffix, object[name].Or(1));
  where += suffix;
  return Term::Object(members);
}

}  // namespace

Term Merge(const Term& object, const Term& fields) {
  return ModelFold("$mergeObjects", {object, fields});
}

Term Without(Term object, const std::string& names) {
  if (object.is_refusal()) return object;
  for (const std::string& name : Split(names, " ")) object = object.With(name, {});
  return object;
}

Term Session::Command(const Term& target, const Term& fields) const {
  return Merge(Term::Object({{name, target}}), fields);
}

void Session::NoteWritten(const Term& command) {
  written = command;
  is_durable = command["durability"].Or(settings["durability"]).text() != "async";
}

Term Session::Send(const Term& command) {
  if (const auto rule = FindCommand(command.ref().bytes); rule.ok() && trial.OneIn(6)) {
    std::string field;
    const Term refusal = runner.Run(BreakRule(trial, command, (*rule)->fields, field).ref().bytes);
    trial.Same("refusal", Term::Array({refusal["ok"], refusal["code"], refusal["field"]}),
               Term::Array({0, "E_COMMAND", field}));
  }
  trial.Note(command.Show());
  Term reply = ParseDocument(runner.Run(command.ref().bytes).view());
  trial.Same("ok", reply["ok"], reply["code"].exists() ? 0 : 1);
  if (!reply["code"].text().starts_with("E_")) return reply;
  for (const char* part : {"code", "field", "value", "reason"})
    trial.Expect(
        reply[part] != "" && absl::StrContains(reply["message"].text(), reply[part].text()),
        "a message lacks a detail");
  if (reply["code"] == "E_DUPLICATE_ID")
    trial.Expect(reply["advice"].text().starts_with("update") && reply["reason"].exists(),
                 "a failure lacks its advice");
  return reply;
}

Term Session::Ask(const Term& command) {
  const Term reply = Send(command);
  return reply["code"].exists() ? Term::Refusal(reply["code"].text()) : reply.With("ok", {});
}

Term Session::Drain(const Term& command) {
  Terms all;
  for (Term next = command;;) {
    Term reply = Ask(next);
    const Term cursor = reply["cursor"];
    if (!cursor.exists()) return reply;
    const Terms batch = cursor[next == command ? "firstBatch" : "nextBatch"].items();
    const int64_t size = next["batchSize"].Or(next["cursor"]["batchSize"]).Or(1000).whole();
    trial.Expect(std::ssize(batch) <= size, "a batch is too large");
    all = Joined(all, batch);
    if (!cursor["id"].is_true() ||
        !trial.Expect(!batch.empty() || size == 0, "a cursor stands still"))
      return Term::Array(all);
    next = Merge(Term::Object({{"getMore", cursor["id"]}, {"collection", cursor["ns"]}}),
                 trial.Draw("{`'batchSize': <positive>`}"));
  }
}

Term Session::Read(const Term& command) {
  Terms attempts;
  for (size_t good = trial.Below(3);; good += 1 + trial.Below(2 + 2 * good)) {
    core.FailRead(static_cast<int>(good));
    attempts.push_back(Drain(command));
    if (!core.StopFailing()) break;
    marks::Reach({"command.read_failed"});
  }
  for (const Term& attempt : attempts) {
    if (attempt != Term::Refusal("UNAVAILABLE"))
      trial.Same("answer after a failed read", attempt, attempts.back());
  }
  return attempts.back();
}

Term Session::Write(const Term& command) {
  for (size_t good = trial.Below(8);; good += 1 + trial.Below(2 + good)) {
    core.FailRead(static_cast<int>(good));
    Term reply = Ask(command);
    if (!core.StopFailing() || reply != Term::Refusal("UNAVAILABLE")) return reply;
    marks::Reach({"command.read_failed"});
  }
}

}  // namespace lockstep::docs::queries
