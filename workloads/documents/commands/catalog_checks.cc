// The commands for indexes, collections, snapshots and sync.
#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/store/collection.h"
#include "workloads/documents/commands/checks.h"
#include "workloads/documents/commands/session.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"

namespace lockstep::docs::queries {
namespace {

Term SpecOf(const IndexDefinition& index) {
  const IndexOptions& options = index.options;
  const auto flag = [](bool is_set) { return is_set ? Term(true) : Term(); };
  return Term::Object({{"key", index.Key()},
                       {"name", options.name},
                       {"unique", flag(options.unique)},
                       {"sparse", flag(options.sparse)},
                       {"expireAfterSeconds", options.expire_after_seconds},
                       {"partialFilterExpression", options.only.empty() ? Term() : options.only},
                       {"default_language",
                        options.words.is_stemmed ? Value(options.words.language_name()) : Term()},
                       {"foldAccents", flag(options.words.is_folded)}});
}

// Returns the code of the refusal, or "".
std::string Predict(Session& session, const Operation& operation) {
  return std::string(
      CodeOf(session.contents.documents.Apply({{operation}}, session.core.now_ms()).status));
}

bool IsInCatalog(const Session& session) {
  return session.core.state()->catalog->Find(session.collection) != nullptr;
}

bool IsListed(const Session& session) {
  return IsInCatalog(session) &&
         (!session.model().policy.is_dropped || !session.model().indexes.empty());
}

void CheckDrop(Session& session) {
  const Term drop = Document{{"drop", session.collection}};
  const bool is_refused = session.model().policy.append_only;
  if (!is_refused) session.model() = {{}, {}, {.is_dropped = IsInCatalog(session)}};
  // A drop that has failed can be repeated.
  session.trial.Same("reply", session.Read(drop),
                     is_refused ? Term::Refusal("E_APPEND_ONLY") : Document());
  if (!is_refused && IsInCatalog(session)) session.NoteWritten(drop);
}

}  // namespace

void CheckCreateIndexes(Session& session) {
  auto& indexes = session.model().indexes;
  const int64_t before = std::ssize(indexes);
  std::string code;
  Terms specs;
  for (int i = 0; i < 2; ++i) {
    const bool is_typed = session.trial.OneIn(6);
    const Operation create = is_typed
                                 ? CreateIndexOp(session.collection, {{"a", 1}},
                                                 {.only = reference::Json("{'a': {'$gte': ''}}")})
                                       .value()
                                 : session.draw.DrawIndex(session.collection);
    specs.push_back(
        is_typed ? session.trial.Draw(
                       "{'key': {'a': 1}, 'partialFilterExpression': {'a': {'$type': 'string'}}}")
                 : SpecOf(IndexDefinition::FromDocument(create.update.view())));
    if (code.empty()) code = Predict(session, create);
    if (std::erase_if(indexes, [](const auto& named) {
          return named.second.state == IndexState::kFailed;
        }) > 0)
      code = "E_UNIQUE";
  }
  const Term reply = session.Send(
      Term::Object({{"createIndexes", session.collection}, {"indexes", Term::Array(specs)}}));
  session.trial.Same(
      "reply",
      Term::Array({reply["code"].text(), reply["numIndexesBefore"], reply["numIndexesAfter"]}),
      Term::Array({code, before, std::ssize(indexes)}));
  Terms listed;
  for (const auto& [name, index] : indexes) listed.push_back(SpecOf(index).With("state", "ready"));
  session.trial.Same("indexes", session.Drain(Document{{"listIndexes", session.collection}}),
                     Term::Array(listed));
}

void CheckDropIndexes(Session& session) {
  auto& indexes = session.model().indexes;
  const Term names = session.trial.Draw("'*' | 'i' | ['j', 'k']");
  const Term reply = session.Send(session.Command(session.collection).With("index", names));
  session.trial.Same("number of indexes", reply["nIndexesWas"], std::ssize(indexes));
  if (names == "*") indexes.clear();
  const bool are_known = names == "*" || std::ranges::all_of(names.spread(), [&](const Term& one) {
                           return indexes.erase(one.text()) == 1;
                         });
  session.trial.Same("code", reply["code"], are_known ? Term() : "E_INDEX");
}

void CheckCollection(Session& session) {
  Trial& trial = session.trial;
  CollectionPolicy policy = session.draw.DrawPolicy(/*limits_versions=*/false);
  policy.versions_max = 1000;
  policy.merge_fields = trial.OneIn(4);
  if (session.name == "drop" || (session.name == "create" && trial.OneIn(4))) {
    CheckDrop(session);
  }
  if (session.name == "setPolicy") {
    trial.Same("reply",
               session.Ask(session.Command(session.collection).With("policy", policy.Describe())),
               Document());
    session.model().policy = policy;
  } else if (session.name == "create") {
    const bool exists = IsListed(session);
    trial.Same("reply",
               session.Ask(session.Command(session.collection)
                               .With("validator", Document{{"$jsonSchema", policy.schema}})),
               exists ? Term::Refusal("E_COMMAND") : Document());
    if (!exists) session.model().policy = {.schema = policy.schema};
  }
  const Term entry =
      Term::Object({{"name", session.collection},
                    {"type", "collection"},
                    {"policy", Without(session.model().policy.Describe(), "dropped")}});
  trial.Same("collections",
             session.Read(Document{{"listCollections", 1},
                                   {"filter", Document{{"name", session.collection}}}}),
             Term::Array(Terms(IsListed(session) ? 1 : 0, entry)));
}

void CheckSnapshot(Session& session) {
  Trial& trial = session.trial;
  const Term reply = session.Send(session.Command("s"));
  const std::string code =
      session.name.ends_with("Snapshot")
          ? Predict(session, session.name == "dropSnapshot" ? DropSnapshotOp("s") : SnapshotOp("s"))
          : "";
  trial.Same("code", reply["code"].text(), code);
  session.is_durable = session.name == "fsync";
  const bool has_metrics = trial.OneIn(2);
  const Term status = session.Ask(Document{{"status", 1}, {"metrics", has_metrics}});
  trial.Same("status",
             Term::Array({status["sequence"], status["snapshots"]["s"].exists(), status["cursors"],
                          status["host"], status["writable"], status["health"],
                          status["metrics"].exists()}),
             Term::Array({static_cast<int64_t>(session.core.state()->state.sequence),
                          !session.contents.documents.snapshots.empty(),
                          int64_t{0},
                          true,
                          true,
                          {},
                          has_metrics}));
}

void CheckRefusal(Session& session) {
  Trial& trial = session.trial;
  for (const std::string code :
       {"E_COMMAND", "E_COMMAND", "E_QUERY", "E_UPDATE", "E_FIELD_NAME", "E_COLLECTION_NAME"})
    trial.Same("refusal", session.Ask(trial.Draw(absl::StrCat("<", code, ">"))),
               Term::Refusal(code));
  trial.Same("refusal", Term(session.runner.Run("no BSON"))["code"], "E_BSON");
  // With fewer texts it would read a model from real files.
  if (session.name == "embed")
    trial.Same(
        "refusal",
        Term(session.runner.Run(
            session.Command("").With("texts", Term::Array(Terms(1001, ""))).ref().bytes))["field"],
        "texts");
}

// The simulated network has no hub, so the sync keeps trying.
void CheckLiveSync(Session& session) {
  Trial& trial = session.trial;
  const Term sync = trial.Draw(
      "{'sync': 'device:1`,device:2`', 'token': 'x', 'live': true, 'tenant': 't'`, 'ns': 'n'``, "
      "'collections': 'c'``, 'filter': {'a': 1}`}");
  trial.Same("reply", session.Ask(sync), Document());
  session.fiber.SleepFor(Seconds(1));
  for (const bool is_running : {true, false}) {
    const Term status = session.Ask(Document{{"syncStatus", 1}});
    trial.Same("status", Term::Array({status["running"], status["caughtUp"], status["pushed"]}),
               Term::Array({is_running, false, int64_t{0}}));
    trial.Expect(!is_running || status["lastFailure"]["code"].exists(), "a sync hides its failure");
    trial.Same("reply", session.Ask(Document{{"stopSync", 1}})["stopped"], is_running);
    session.fiber.SleepFor(Milliseconds(100));
  }
}

}  // namespace lockstep::docs::queries
