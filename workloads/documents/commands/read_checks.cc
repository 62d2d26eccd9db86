// The commands that read, against StoreModel or the same call of the store's C++ API.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "docs-memory/bson/error.h"
#include "docs-memory/command/cursor_table.h"
#include "docs-memory/store/collection.h"
#include "docs-memory/update/diff.h"
#include "workloads/documents/commands/checks.h"
#include "workloads/documents/commands/session.h"
#include "workloads/documents/language/query_model.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"
#include "workloads/documents/reference/store_model.h"
#include "workloads/documents/workload_universe.h"

namespace lockstep::docs::queries {
namespace {

FindOptions OptionsOfFind(const Term& find) {
  const auto metric = find["metric"] == "dot"         ? Metric::kDot
                      : find["metric"] == "euclidean" ? Metric::kEuclidean
                                                      : Metric::kCosine;
  FindOptions options{find["sort"].document(),       find["near"].document(), metric,
                      find["projection"].document(), find["skip"].whole(),    find["limit"].whole(),
                      find["hint"].text(),           find["noScan"].is_true()};
  options.with_meta = find["withMeta"].is_true();
  options.highlight = find["highlight"].is_true();
  options.snapshot = find["snapshot"].text();
  if (find["asOf"].exists()) options.as_of = find["asOf"].whole();
  if (find["asOfTime"].exists()) options.as_of_ms = find["asOfTime"].whole();
  return options;
}

Term Described(const ChangeEvent& event) {
  return Term::Object({{"sequence", static_cast<int64_t>(event.sequence)},
                       {"rev", event.rev.ToText()},
                       {"time", Value::Date(event.time_ms)},
                       {"op", Value(NameOfChange(event.op))},
                       {"collection", event.collection},
                       {"id", event.id},
                       {"document", event.document.empty() ? Term() : event.document}});
}

Term KillCursors(Session& session, const std::string& collection, const Terms& ids) {
  return session.Ask(Term::Object({{"killCursors", collection}, {"cursors", Term::Array(ids)}}));
}

void CheckRestore(Session& session, const Term& command, const ChangeEvent& version) {
  reference::StoreModel next = session.contents.documents;
  const auto prediction = next.Apply(
      {{ReplaceOp(session.collection, {{"_id", version.id}}, version.document, {.upsert = true})}},
      session.core.now_ms());
  const Term reply = session.Send(command.With("rev", version.rev.ToText()));
  session.trial.Same("code", reply["code"].text(), Value(CodeOf(prediction.status)));
  session.trial.Same("revision", reply["rev"].exists(), !prediction.changes.empty());
  session.contents.documents = next;
}

// Gives the documents {n: 0}, {n: 1} and so on. After `count` of them it ends or fails.
class CountingSource final : public DocumentSource {
 public:
  CountingSource(int32_t count, bool fails) : count_(count), fails_(fails) {}

  absl::StatusOr<std::optional<Document>> Next(std::chrono::milliseconds /*wait*/) override {
    if (next_ < count_) return std::optional(Document{{"n", next_++}});
    if (fails_) return absl::DataLossError("the source fails");
    return std::optional<Document>();
  }

 private:
  const int32_t count_;
  const bool fails_;
  int32_t next_ = 0;
};

// A client gets each document before a failure, and then the failure. A single batch is complete,
// or is the failure.
void CheckBatchesOfFailingSource(Session& session) {
  Trial& trial = session.trial;
  const auto count = static_cast<int32_t>(trial.Below(4));
  const bool fails = trial.OneIn(2);
  BatchSize size{1 + static_cast<int64_t>(trial.Below(3)), 1000, {}, trial.OneIn(2)};
  if (!size.is_last && trial.OneIn(2)) size.bytes = trial.Below(40);
  CursorTable table({1, std::chrono::hours(1)}, session.store);
  int32_t given = 0;
  auto batch = table.Open("c", std::make_unique<CountingSource>(count, fails), size);
  for (int left = count + 1; batch.ok() && left > 0; --left) {
    ElementReader reader(ValueRef{Type::kArray, batch->documents});
    for (Element one; reader.Next(&one);)
      trial.Same("document of a batch", Term(one.value)["n"], given++);
    if (batch->cursor == 0) break;
    batch = table.Next(batch->cursor, size);
  }
  const bool is_failure = fails && (!size.is_last || count < size.documents);
  const int64_t in_single_batch = is_failure ? 0 : std::min<int64_t>(count, size.documents);
  trial.Same("failure of a cursor", !batch.ok(), is_failure);
  trial.Same("number of documents", int64_t{given}, size.is_last ? in_single_batch : count);
  trial.Expect(table.count() == 0, "a finished cursor is kept");
}

}  // namespace

void CheckFind(Session& session) {
  Trial& trial = session.trial;
  Term find = Term::Object({{"find", session.collection},
                            {"filter", trial.OneIn(2) ? session.draw.DrawFilter() : Document()},
                            {"projection", session.draw.DrawProjection()}});
  find = Merge(
      find, trial.Draw("{<find-option>`, 'skip': 1``, 'limit': <digit>``, 'batchSize': <digit>`}"));
  const FindOptions options = OptionsOfFind(find);
  const Document filter = find["filter"].document();
  if (session.name == "explain") {
    const Term plan = Collection(session.core.store(), session.collection)
                          .Explain(session.fiber, filter, options);
    trial.Same("plan", session.Read(session.Command(find)), plan);
    return;
  }
  const auto found = FindAllIn(session.fiber, session.core.state(), session.collection, filter,
                               options, session.core.now_ms());
  Terms rows;
  for (const StoredDocument& one : found.value_or(std::vector<StoredDocument>()))
    rows.emplace_back(one.document);
  trial.Same("documents", session.Read(find),
             found.ok() ? Term::Array(rows) : Term::Of(found.status()));
  const Terms first = session.Read(find.With("singleBatch", true).With("batchSize", 2)).items();
  trial.Same("single batch", Term::Array(first), Term::Array(Take(rows, first.size() > 1 ? 2 : 1)));
}

void CheckCount(Session& session) {
  const Document filter = session.draw.DrawFilter();
  const Terms rows = Where(Term::List(session.model().Select({})).items(),
                           [&](const Term& row) { return QueryModel().Matches(filter, row); });
  const Term command = session.Command(session.collection).With("query", filter);
  Terms tags;
  for (const Term& row : rows) tags = Joined(tags, row["tags"].items());
  if (session.name == "count") {
    session.trial.Same("count", session.Read(command)["n"], std::ssize(rows));
  } else {
    session.trial.Expect(Order(session.Read(command.With("key", "tags"))["values"],
                               Term::Array(Sorted(Distinct(tags)))) == 0,
                         "wrong distinct values");
  }
}

// Fills the table of cursors, and keeps only the first one in use.
void CheckCursors(Session& session) {
  Trial& trial = session.trial;
  const Term gone = Term::Refusal("E_CURSOR");
  const Term watch = Document{{"watch", "c"}};
  Terms ids;
  while (std::ssize(ids) < session.settings["cursorsMax"].whole())
    ids.push_back(session.Ask(watch)["cursor"]["id"]);
  trial.Same("cursor beyond the limit", session.Ask(watch), gone);
  const Term more = Term::Object({{"getMore", ids[0]}, {"maxTimeMS", 0}});
  trial.Same("cursor of another collection", session.Ask(more.With("collection", "d")), gone);
  trial.Same("cursors of another collection", KillCursors(session, "d", ids)["cursorsNotFound"],
             Term::Array(ids));
  for (int half = 0; half < 2; ++half) {
    trial.Same("number of cursors", session.Ask(Document{{"status", 1}})["cursors"],
               std::ssize(ids));
    session.fiber.SleepFor(Milliseconds(session.settings["cursorIdleMs"].whole() * 3 / 5));
    trial.Same("cursor in use", session.Ask(more)["cursor"]["id"], ids[0]);
  }
  trial.Same("cursors left", KillCursors(session, "c", ids),
             Term::Object({{"cursorsKilled", Term::Array({ids[0]})},
                           {"cursorsNotFound", Term::Array(Slice(ids, 1))}}));
  trial.Same("killed cursor", session.Ask(more), gone);
  for (int left = 30; left > 0; --left) CheckBatchesOfFailingSource(session);
}

// Reads the recent changes, and now and then resumes with a new cursor.
void CheckWatch(Session& session) {
  Trial& trial = session.trial;
  const Sequence now = session.core.state()->state.sequence;
  const Sequence start = now - std::min<Sequence>(now, trial.Below(12));
  const Term command =
      session.Command(session.collection,
                      trial.Draw("{`, 'filter': {'a': {<range>: 2}}``, 'newestOnly': <bool>`}"));
  Watch twin(session.core.store(), session.collection, start,
             {command["filter"].document(), command["newestOnly"].is_true()});
  Terms expected;
  while (const auto event = twin.Next(session.fiber, session.fiber.now()).value())
    expected.push_back(Described(*event));
  Term cursor = session.Ask(
      command.With("after", start == now ? Term() : static_cast<int64_t>(start)))["cursor"];
  Terms found;
  for (bool has_more = true; has_more && found.size() <= expected.size();) {
    if (trial.OneIn(3)) {
      KillCursors(session, session.collection, {cursor["id"]});
      cursor = session.Ask(command.With("after", cursor["after"]))["cursor"];
    }
    const MonoTime asked = session.fiber.now();
    cursor = session.Ask(Term::Object({{"getMore", cursor["id"]},
                                       {"maxTimeMS", 200},
                                       {"batchSize", trial.Draw("<positive>")}}))["cursor"];
    found = Joined(found, cursor["nextBatch"].items());
    has_more = cursor["nextBatch"]["0"].exists();
    trial.Same("wait of a watch", session.fiber.now() - asked >= Milliseconds(200), !has_more);
  }
  trial.Same("changes", Term::Array(found), Term::Array(expected));
  trial.Expect(cursor["after"].whole() >= static_cast<int64_t>(now), "a watch stays behind");
  KillCursors(session, session.collection, {cursor["id"]});
}

void CheckVersions(Session& session) {
  Trial& trial = session.trial;
  const Value id(session.draw.Below(3));
  const Term command = session.Command(session.collection).With("id", id);
  Collection twin(session.core.store(), session.collection);
  const std::vector<ChangeEvent> versions = twin.History(session.fiber, id).value();
  const auto row = twin.Get(session.fiber, id).value();
  if (session.name == "get") {
    trial.Same("document", session.Read(command),
               !row ? Term::Object({{"document", Term::Null()}})
                    : Term::Object({{"document", row->document},
                                    {"rev", row->meta.rev.ToText()},
                                    {"updatedAt", Value::Date(row->meta.updated_ms)},
                                    {"expiresAt", row->meta.expires_ms == 0
                                                      ? Term()
                                                      : Value::Date(row->meta.expires_ms)}}));
  } else if (session.name == "history") {
    Terms described(versions.size());
    std::ranges::transform(versions, described.begin(), Described);
    trial.Same("history", session.Read(command), Term::Array(described));
  } else if (session.name == "purge") {
    trial.Same("number purged", session.Ask(command)["n"], int64_t{versions.empty() ? 0 : 1});
    session.contents.documents.Apply({{PurgeOp(session.collection, id)}}, session.core.now_ms());
  } else if (!versions.empty() && versions[0].op == MutationOp::kPut) {
    if (session.name == "restore") return CheckRestore(session, command, versions[0]);
    const Term diff =
        command.With("from", versions[0].rev.ToText()).With("to", versions.back().rev.ToText());
    trial.Same("diff", session.Read(diff)["update"],
               Diff(versions[0].document, versions.back().document));
  }
}

}  // namespace lockstep::docs::queries
