// The commands of agent memory, against a map of memories. The ranking is not modelled.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>

#include "absl/strings/match.h"
#include "docs-memory/command/command_runner.h"
#include "docs-memory/query/time_zone.h"
#include "workloads/documents/commands/checks.h"
#include "workloads/documents/commands/session.h"
#include "workloads/documents/language/operator_models.h"
#include "workloads/documents/language/query_model.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"

namespace lockstep::docs::queries {
namespace {

constexpr char kMemoryCollection[] = "m";

bool IsVisible(const Term& command, const Term& memory) {
  const Term filter = Term::Object({{"user", command["user"]}, {"agent", command["agent"]}});
  return memory.exists() && QueryModel().Matches(filter, memory);
}

// Midnight UTC is a bare day, which begins at midnight in the command's zone.
Term InZone(const Term& command, Term memory) {
  const Term name = command["timeZone"];
  if (!name.exists()) return memory;
  const TimeZone zone = TimeZone::Find(name.text()).value_or(TimeZone());
  for (const char* field : {"at", "validUntil"}) {
    const Term date = memory[field];
    if (date.exists() && date.whole() % 86'400'000 == 0)
      memory = memory.With(field, Value::Date(zone.ToUtc(date.whole())));
  }
  return memory;
}

// In the order of a listing.
Terms Eligible(const Session& session, const Term& command) {
  Terms eligible;
  for (const auto& [id, stored] : session.contents.memories.members()) {
    const Term memory = InZone(command, stored);
    const bool has_tags = std::ranges::all_of(command["tags"].items(),
                                              std::bind_front(Contains, memory["tags"].items()));
    if (IsVisible(command, memory) && has_tags && Contains(command["ids"].Or(id).spread(), id) &&
        QueryModel().Matches(command["filter"], memory))
      eligible.push_back(memory);
  }
  return ModelSort(eligible, Document{{"at", -1}, {"id", 1}});
}

Terms Column(const Terms& rows, const char* name) {
  return Mapped(rows, [&](const Term& row) { return row[name]; });
}

Term Lookup(Session& session, const Term& id) {
  return session.Ask(
      Term::Object({{"searchMemories", kMemoryCollection}, {"ids", id}}))["results"]["0"];
}

void CheckResults(Session& session, const Term& command, const Term& reply) {
  Trial& trial = session.trial;
  const Terms results = reply["results"].items();
  const Terms ids = Column(Eligible(session, command), "id");
  for (const Term& result : results) {
    trial.Expect(Contains(ids, result["id"]), "a result is forgotten, filtered or out of scope");
    const Term memory = InZone(command, session.contents.memories[result["id"].text()]);
    for (const auto& [name, value] :
         Without(memory, result["truncated"].is_true() ? "text" : "").members())
      trial.Same(name, result[name], value);
  }
  const int64_t chars = std::ssize(Characters(Concatenated(Column(results, "text"))));
  trial.Same("length of the results", reply["chars"].is_number() ? reply["chars"].whole() : reply,
             chars);
  trial.Expect(chars <= command["maxChars"].Or(chars).whole() &&
                   std::ssize(results) <= command["limit"].Or(10).whole(),
               "the results exceed their budget");
  trial.Expect(Distinct(Column(results, "id")).size() == results.size(),
               "a memory is returned twice");
}

Term NewestVersion(Session& session, const Term& id) {
  const Term history =
      session.Read(Term::Object({{"memoryHistory", kMemoryCollection}, {"id", id}, {"limit", 1}}));
  return history["versions"].items().size() == 1 ? history["versions"]["0"] : history;
}

// A vector of zeros ranks as if it were missing, in a write, in a stored document and in a query.
void CheckZeroVectors(Session& session) {
  Trial& trial = session.trial;
  const Term zeros = trial.Draw("[0, 0] | [0.0, -0.0]");
  const Term recall = trial.Draw("{'recall': 'z', 'timeZone': 'UTC'`, 'query': 'tea'`}");
  const auto scores = [&](const Term& vector) {
    const Terms results = session.Read(recall.With("vector", vector))["results"].items();
    return Term::Array(Joined(Column(results, "id"), Column(results, "why")));
  };
  session.Ask(Document{{"drop", "z"}});
  session.Ask(trial.Draw(
      "{'insert': 'z', 'documents': [{'_id': '0', 'text': 'fog', 'vector': [0`, 0``, 0`], "
      "'at': 4}]}"));
  session.Ask(trial.Draw(
      "{'insert': 'z', 'documents': [{'_id': 'a', 'text': 'green tea', 'vector': [2, 1], 'at': 1}, "
      "{'_id': 'b', 'text': 'rain', 'vector': [1, 3], 'at': 2}, "
      "{'_id': 'c', 'text': 'tea', 'at': 3}]}"));
  const Term query = trial.Draw("[1, <digit>]");
  const Term expected = scores(query);
  trial.Expect(!expected.items().empty(), "imported zeros set the length of vectors");
  trial.Same("recall with a zero vector", scores(zeros), scores({}));

  const Term update =
      Term::Object({{"q", Document{{"_id", "c"}}},
                    {"u", Term::Object({{"$set", Term::Object({{"vector", zeros}})}})}});
  session.Ask(Term::Object({{"update", "z"}, {"updates", Term::Array({update})}}));
  trial.Same("recall of a stored zero vector", scores(query), expected);

  const Term write =
      trial.Draw("{'remember': 'z', 'id': 'd', 'text': 'snow'} | {'revise': 'z', 'id': 'a'}");
  const Term reply = session.Write(write.With("vector", zeros).With("vectorModel", "m"));
  const Term stored = session.Read(
      Term::Object({{"find", "z"}, {"filter", Term::Object({{"_id", write["id"]}})}}))["0"];
  trial.Expect(absl::StrContains(reply["warning"].text(), "all zeros") && stored.exists() &&
                   stored == Without(stored, "vector vectorLength vectorModel"),
               "a zero vector is stored, or dropped without a warning");
}

}  // namespace

void CheckRemember(Session& session) {
  Trial& trial = session.trial;
  const bool is_new = session.name == "remember";
  const Term content = trial.Draw(
      is_new ? "{'id': <memory-id>, 'text': <statement>, 'at': <past><memory-fields>}"
             : "{'id': <memory-id>`, 'text': <statement>`, 'at': <past><memory-fields>}");
  const Term scope = trial.Draw("<scope>");
  const bool is_stale = !is_new && trial.OneIn(5);
  Term command = Merge(
      Merge(session.Command(kMemoryCollection, content), scope),
      trial.Draw("{`, 'detect': <bool>``, 'vector': [1, <digit>]``, 'durability': <durability>`}"));
  if (is_stale) command = command.With("expectRev", reference::kStaleRevision.ToText());
  const std::string id = content["id"].text();
  const Term old = session.contents.memories[id];
  const Term reply = session.Send(command);
  trial.Same("code", reply["code"].text(),
             is_new                   ? (old.exists() ? "E_DUPLICATE_ID" : "")
             : !IsVisible(scope, old) ? "NOT_FOUND"
             : is_stale               ? "E_REV_MISMATCH"
                                      : "");
  if (reply["code"].exists()) return;
  const Term memory = Merge(old.Or(scope), content);
  session.contents.memories = session.contents.memories.With(id, memory);
  if (is_new) session.NoteWritten(command);
  for (const Term& related : reply["related"].items()) {
    trial.Same("related memory", related["text"],
               session.contents.memories[related["id"].text()]["text"]);
    trial.Expect(command["detect"] != false && related["id"] != id,
                 "a relation is detected unasked");
  }
  const Term version = NewestVersion(session, id);
  trial.Same("version", Term::Array({reply["id"], version["text"], version["rev"]}),
             Term::Array({id, memory["text"], reply["rev"]}));
}

void CheckForget(Session& session) {
  Trial& trial = session.trial;
  const Term scope = trial.Draw("<scope>");
  const Term command = session.Command(
      kMemoryCollection, Merge(scope, trial.Draw("{'id': <memory-id>`, 'purge': <bool>`}")));
  const std::string id = command["id"].text();
  const bool exists = IsVisible(command, session.contents.memories[id]);
  const bool has_repeats =
      Contains(Column(Lookup(session, id)["links"].items(), "type"), "repeats");
  const Term reply = command["purge"].is_true() ? session.Ask(command) : session.Write(command);
  // A purge also counts a memory that only the history has.
  if (exists || !command["purge"].is_true())
    trial.Same("number forgotten", reply["n"], exists ? 1 : 0);
  if (!exists) return;
  session.contents.memories = session.contents.memories.With(id, {});
  if (scope.members().empty())
    trial.Same("warning of repeats", reply["warning"].exists(), has_repeats);
  trial.Same("last version", NewestVersion(session, id)["op"],
             command["purge"].is_true() ? Term() : "delete");
}

void CheckLink(Session& session) {
  Trial& trial = session.trial;
  const Term command = session.Command(
      kMemoryCollection,
      trial.Draw("{'from': <memory-id>, 'to': <memory-id>`, 'type': 'supersedes'`}"));
  const Term& memories = session.contents.memories;
  const bool is_possible = memories[command["from"].text()].exists() &&
                           memories[command["to"].text()].exists() &&
                           command["from"] != command["to"];
  for (const bool removes : {false, trial.OneIn(2)}) {
    trial.Same("success of a link", session.Write(command.With("remove", removes)).exists(),
               is_possible);
    if (!is_possible) return;
    const auto is_it = [&](const Term& link) {
      return link["type"] == command["type"].Or("related") && link["to"] == command["to"];
    };
    trial.Same("absence of a link",
               Where(Lookup(session, command["from"])["links"].items(), is_it).empty(), removes);
  }
}

void CheckSearch(Session& session) {
  Trial& trial = session.trial;
  const Term scope = trial.Draw("<scope>");
  const Term command = Merge(Merge(Document{{"searchMemories", kMemoryCollection}}, scope),
                             trial.Draw("{<selection>`, 'skip': 1``, 'query': 'Oslo'``, "
                                        "'timeZone': <zone>`} | {'ids': [<memory-id+>]}"));
  const Term reply = session.Read(command);
  CheckResults(session, command, reply);
  const auto has_word = [&](const Term& memory) {
    return absl::StrContains(memory["text"].text(), command["query"].text());
  };
  const Terms rest = Slice(Where(Eligible(session, command), has_word), command["skip"].whole());
  const Terms results = reply["results"].items();
  trial.Same("more", reply["more"], results.size() < rest.size());
  const Terms page = Take(
      rest, command["maxChars"].exists() ? std::ssize(results) : command["limit"].Or(10).whole());
  trial.Same("size of a page", std::ssize(results), std::ssize(page));
  if (!command["query"].exists())
    trial.Same("page", Term::Array(Column(results, "id")), Term::Array(Column(page, "id")));
}

void CheckRecall(Session& session) {
  Trial& trial = session.trial;
  const Term scope = trial.Draw("<scope>");
  const Term command = session.Command(
      kMemoryCollection,
      Merge(
          scope,
          trial.Draw("{'timeZone': <zone>, 'query': <question>, <selection>`, <recall-option>`}")));
  const Term reply = session.Read(command);
  CheckResults(session, command, reply);
  for (const Term& result : reply["results"].items()) {
    const Term at = result["at"];
    trial.Expect(Order(at, command["asOf"].Or(at)) <= 0 &&
                     result["score"].real() + 0.001 >= command["threshold"].real() &&
                     result["tier"] == command["tiers"].Or(result["tier"]),
                 "a result breaks a condition of its recall");
  }
  // A new runner has no cached index.
  const Term uncached = CommandRunner(session.store, {}).Run(command.ref().bytes);
  trial.Same("cached recall", reply, Without(uncached, "ok"));
  const Term plain = session.Command(
      kMemoryCollection,
      Merge(scope, trial.Draw("{'timeZone': 'UTC', 'query': 'Oslo', 'touch': <bool>}")));
  const Term best = session.Ask(plain)["results"]["0"];
  trial.Same("success of a recall", best.exists(),
             absl::StrContains(Concatenated(Column(Eligible(session, plain), "text")), "Oslo"));
  if (best.exists())
    trial.Same("uses", Lookup(session, best["id"])["uses"].whole(),
               best["uses"].whole() + int{plain["touch"].is_true()});
}

// Plain documents count as memories, with dates and weights as text or numbers.
void CheckInsertedMemories(Session& session) {
  Trial& trial = session.trial;
  const Term at = trial.Draw(
      "'2024-05-06`T07:08:09`' | '2024-05-06T07:08:09+02:00' | 1700000000`000``000``000`");
  const Term memory = trial.Draw("{'text': <statement>, 'importance': '0.75'}").With("at", at);
  session.Ask(Document{{"drop", "i"}});
  session.Ask(
      Term::Object({{"insert", "i"},
                    {"documents", Term::Array({memory.With("_id", 1), memory.With("_id", 2)})}}));
  const Term date = ModelDate(at.is_number() ? int64_t{1'700'000'000'000} : at);
  const Term found =
      session.Read(Term::Object({{"searchMemories", "i"},
                                 {"ids", "1"},
                                 {"filter", Term::Object({{"at", date}})}}))["results"]["0"];
  trial.Same("inserted memory", Term::Array({found["id"], found["at"], found["importance"]}),
             Term::Array({1, date, 0.75}));
  const Term zone = trial.Draw("'+13:00' | '-08:00'");
  const bool is_local = !at.is_number() && !at.text().ends_with("+02:00");
  const int64_t ms =
      date.whole() - (is_local ? int64_t{zone == "+13:00" ? 13 : -8} * 3'600'000 : 0);
  for (const int64_t bound_ms : {ms - 1, ms}) {
    const Value bound = Value::Date(bound_ms);
    const Document filter{{"at", Document{{"$lte", bound}}}};
    for (const Term& command : Terms{Document{{"searchMemories", "i"}, {"filter", filter}},
                                     Document{{"recall", "i"}, {"filter", filter}},
                                     Document{{"recall", "i"}, {"asOf", bound}}}) {
      trial.Same("presence of an inserted memory by a time in the user's zone",
                 session.Ask(command.With("timeZone", zone))["results"]["0"].exists(),
                 bound_ms == ms);
    }
  }
  session.Ask(trial.Draw("{'link': 'i', 'from': '1', 'to': 2, 'type': 'repeats'}"));
  trial.Expect(
      session.Ask(Document{{"forget", "i"}, {"id", "1"}})["warning"].text().ends_with(": 2"),
      "a repeat remains without a warning");
  // Odd, so that neither date is midnight.
  const int64_t now_ms = session.core.now_ms() | 1;
  for (const int64_t at_ms : {now_ms - 2, now_ms})
    session.Ask(Document{{"remember", "i"}, {"text", "pill"}, {"at", Value::Date(at_ms)}});
  trial.Expect(session.Ask(Document{{"recall", "i"}, {"query", "pill"}})["results"]["1"].exists(),
               "an event that was dated as it happened is hidden as a repeat");
  CheckZeroVectors(session);
}

void CheckSummary(Session& session) {
  Trial& trial = session.trial;
  const Term command = session.Command(kMemoryCollection, trial.Draw("<scope>"));
  const Terms all = Eligible(session, command);
  if (session.name == "tidyMemories") {
    trial.Same("number examined", session.Write(command)["examined"], std::ssize(all));
    return;
  }
  const Term summary = session.Read(command);
  trial.Same(
      "summary",
      Term::Array({summary["count"], summary["chars"], summary["oldest"], summary["newest"]}),
      Term::Array({std::ssize(all), std::ssize(Characters(Concatenated(Column(all, "text")))),
                   ModelFold("$min", Column(all, "at")), ModelFold("$max", Column(all, "at"))}));
  for (const Term& user : summary["users"].items())
    trial.Same("memories of a user", user["count"],
               std::ssize(Eligible(session, command.With("user", user["name"]))));
}

}  // namespace lockstep::docs::queries
