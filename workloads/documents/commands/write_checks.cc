// The commands that write documents, against StoreModel.
#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "docs-memory/bson/error.h"
#include "docs-memory/store/audit.h"
#include "docs-memory/store/collection.h"
#include "sim/cluster/exemptions.h"
#include "workloads/documents/commands/checks.h"
#include "workloads/documents/commands/session.h"
#include "workloads/documents/language/query_model.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"
#include "workloads/documents/reference/store_model.h"

namespace lockstep::docs::queries {
namespace {

using OperationKind = Operation::Kind;

std::string CommandFor(const Operation& write) {
  return write.kind == OperationKind::kInsert   ? "insert"
         : write.kind == OperationKind::kDelete ? "delete"
                                                : "update";
}

Term Count(uint64_t count) { return static_cast<int64_t>(count); }
Term IfAny(const Term& value) { return value.document().empty() ? Term() : value; }
Term ExpiryOf(const WriteOptions& options) {
  return options.expires_at_ms == 0 ? Term() : Value::Date(options.expires_at_ms);
}

Term StatementOf(const Operation& write) {
  if (write.kind == OperationKind::kInsert) return write.documents[0];
  const WriteOptions& options = write.options;
  const Term common =
      Term::Object({{"q", write.filter},
                    {"expectRev", options.expect_rev ? options.expect_rev->ToText() : Term()},
                    {"sort", IfAny(options.pick.sort)}});
  if (write.kind == OperationKind::kDelete) return common.With("limit", write.many ? 0 : 1);
  const Term change = write.kind == OperationKind::kReplace ? write.documents[0] : write.update;
  return Merge(common, Term::Object({{"u", change["$pipeline"].Or(change)},
                                     {"multi", write.many},
                                     {"upsert", options.upsert},
                                     {"arrayFilters", Term::List(options.array_filters)},
                                     {"expiresAt", ExpiryOf(options)}}));
}

// REQUIRES: the writes are of one command and collection.
Term CommandOf(const std::vector<Operation>& writes) {
  const std::string name = CommandFor(writes[0]);
  Terms statements(writes.size());
  std::ranges::transform(writes, statements.begin(), StatementOf);
  return Term::Object({{name, writes[0].collection},
                       {name == "insert" ? "documents" : name + "s", Term::Array(statements)},
                       {"expiresAt", name == "insert" ? ExpiryOf(writes[0].options) : Term()}});
}

std::vector<Operation> DrawWrites(Session& session, bool is_mixed) {
  std::vector<Operation> writes;
  for (const size_t count = 1 + session.trial.Below(4); writes.size() < count;) {
    Operation write = session.draw.DrawWrite();
    if (!is_mixed && CommandFor(write) != session.name) continue;
    if (write.kind == OperationKind::kDelete && !write.options.pick.sort.empty()) continue;
    write.options.pick.returns = PickOptions::Returns::kNothing;
    if (!is_mixed) write.collection = session.collection;
    if (write.kind == OperationKind::kInsert) write.documents.resize(1);
    if (session.name == "insert" && !writes.empty()) write.options = writes[0].options;
    writes.push_back(write);
  }
  return writes;
}

Term BulkCounts(const Session& session, const reference::Request& request) {
  reference::StoreModel model = session.contents.documents;
  Terms inserted;
  Terms upserted;
  for (size_t at = 0; at < request.operations.size(); ++at) {
    const auto one = model.Apply({{request.operations[at]}}, session.core.now_ms());
    if (!one.status.ok() && request.batch == BatchMode::kOrdered) break;
    if (one.result.inserted > 0) {
      inserted.emplace_back(one.result.ids[0]);
    } else if (!one.result.ids.empty()) {
      upserted.push_back(Term::Object({{"index", Count(at)}, {"_id", one.result.ids[0]}}));
    }
  }
  return Term::Object({{"upserted", Term::Array(upserted)}, {"ids", Term::Array(inserted)}});
}

Term CountsOf(const Session& session, const reference::Request& request,
              const WriteResult& result) {
  const Term ids = Term::List(result.ids);
  const Term all = Count(result.matched + result.deleted + result.ids.size());
  if (session.name == "insert" || session.name == "delete")
    return Term::Object({{"n", all}, {"ids", session.name == "insert" ? ids : Term()}});
  if (session.name == "update") {
    const Terms upserted = Mapped(ids.items(), [](const Term& id) {
      return Term::Object({{"_id", id}});
    });
    return Term::Object({{"n", all},
                         {"nModified", Count(result.modified)},
                         {"upserted", IfAny(Term::Array(upserted))}});
  }
  if (session.name == "findAndModify") {
    const Term existed =
        request.operations[0].kind == OperationKind::kDelete ? Term() : result.matched > 0;
    return Term::Object(
        {{"lastErrorObject",
          Term::Object({{"n", all}, {"updatedExisting", existed}, {"upserted", ids["0"]}})},
         {"value", Term(result.document).Or(Term::Null())}});
  }
  const bool is_bulk = session.name == "bulkWrite";
  const Term counts = Term::Object({{"nInserted", Count(result.inserted)},
                                    {"nUpserted", Count(result.ids.size() - result.inserted)},
                                    {"nMatched", Count(result.matched)},
                                    {"nModified", Count(result.modified)},
                                    {is_bulk ? "nRemoved" : "nDeleted", Count(result.deleted)}});
  return is_bulk ? Merge(counts, BulkCounts(session, request)) : counts.With("ids", ids);
}

void CheckFailures(Trial& trial, const Term& reply, const WriteResult& result) {
  Terms errors;
  for (const auto& [at, why] : result.refused)
    errors.push_back(Term::Array({Count(at), Value(CodeOf(why))}));
  const auto brief = [](const Term& error) { return Term::Array({error["index"], error["code"]}); };
  trial.Same("write errors", Term::Array(Mapped(reply["writeErrors"].items(), brief)),
             Term::Array(errors));
  trial.Same("code", reply["code"], Term::Array(errors)["0"]["1"]);
  trial.Same("warning", reply["warning"]["code"].text(), Value(CodeOf(result.warning)));
}

void SendWrite(Session& session, Term command, const reference::Request& request) {
  Trial& trial = session.trial;
  reference::StoreModel next = session.contents.documents;
  const reference::Prediction prediction = next.Apply(request, session.core.now_ms());
  if (sim::Exempts(prediction.is_ambiguous, {"exemption.write_depends_on_plan"})) return;
  command = Merge(command, trial.Draw("{'actor': 'ann'`, 'durability': <durability>`}"));
  const StoreState before = session.core.state()->state;
  const Term reply = session.Send(command);
  if (prediction.status.ok()) {
    CheckFailures(trial, reply, prediction.result);
    const Term counts = Without(
        reply["code"].exists() ? Without(reply, "code message field value reason advice") : reply,
        "ok rev sequence warning writeErrors");
    trial.Same("counts", counts, CountsOf(session, request, prediction.result));
  } else {
    trial.Same("code", reply["code"], Value(CodeOf(prediction.status)));
  }
  session.contents.documents = next;
  if (prediction.changes.empty()) return;
  session.NoteWritten(command);
  trial.Expect(session.name == "bulkWrite" ||
                   (reply["rev"].exists() && Order(reply["sequence"], Count(before.sequence)) > 0),
               "a write lacks its revision");
  const auto audited = ReadAudit(session.fiber, *session.core.state()->view,
                                 {.actor = "ann", .after = before.audit.count});
  trial.Same("audit", !audited.value().empty(), session.settings["audit"].is_true());
}

Terms MergedInto(Terms rows, const Terms& results, const Term& options) {
  for (const Term& result : results) {
    const auto known =
        std::ranges::find(rows, result["_id"], [](const Term& row) { return row["_id"]; });
    if (known == rows.end()) {
      if (options["whenNotMatched"] != "discard") rows.push_back(result);
    } else if (options["whenMatched"] != "keepExisting") {
      *known = options["whenMatched"] == "replace" ? result : Merge(*known, result);
    }
  }
  return Sorted(rows);
}

}  // namespace

void CheckWrite(Session& session) {
  const bool is_transaction = session.name == "transaction";
  const bool is_mixed = is_transaction || session.name == "bulkWrite";
  const Term mode = session.trial.Draw(is_transaction ? "{}"
                                       : is_mixed     ? "{`'ordered': <bool>`}"
                                                  : "{`'ordered': <bool>`} | {'atomic': <bool>}");
  reference::Request request{DrawWrites(session, is_mixed)};
  if (is_mixed || request.operations.size() > 1)
    request.batch = is_transaction || mode["atomic"].is_true() ? BatchMode::kAtomic
                    : mode["ordered"].Or(true).is_true()       ? BatchMode::kOrdered
                                                               : BatchMode::kUnordered;
  if (!is_mixed) return SendWrite(session, Merge(CommandOf(request.operations), mode), request);
  Terms commands;
  for (const Operation& write : request.operations) commands.push_back(CommandOf({write}));
  Term command = session.Command(1, mode.With("commands", Term::Array(commands)));
  if (is_transaction) {
    Term rev = session.Ask(Document{{"get", "c"}, {"id", 1}})["rev"].Or(Term::Null());
    if (session.trial.OneIn(4)) {
      rev = reference::kStaleRevision.ToText();
      request.operations = {ExpectOp("c", Value(1), reference::kStaleRevision)};
    }
    command = command.With(
        "reads", Term::Array({Term::Object({{"collection", "c"}, {"id", 1}, {"rev", rev}})}));
  }
  SendWrite(session, command, request);
}

void CheckFindAndModify(Session& session) {
  Operation write = session.draw.DrawWrite();
  while (write.options.pick.returns == PickOptions::Returns::kNothing)
    write = session.draw.DrawWrite();
  const Term statement = StatementOf(write);
  const bool removes = write.kind == OperationKind::kDelete;
  const Term fields =
      Term::Object({{"query", write.filter},
                    {"update", statement["u"]},
                    {"fields", write.options.pick.projection},
                    {removes ? "remove" : "new",
                     removes || write.options.pick.returns == PickOptions::Returns::kAfter}});
  SendWrite(session,
            session.Command(write.collection, Merge(fields, Without(statement, "q u multi limit"))),
            {{write}});
}

void CheckAggregate(Session& session) {
  Trial& trial = session.trial;
  const Term stages = trial.Draw(
      "[{'$sort': {'_id': <sign>}}, {'$skip': <digit>}, {'$project': {'a': 1, 'n<digit>': '$b', "
      "'z': {'$literal': <digit>}}}]");
  const Terms results =
      QueryModel().Aggregate(stages, Term::List(session.model().Select({})).items());
  const Term command =
      session
          .Command(session.collection,
                   trial.Draw("{`, 'batchSize': <digit>``, 'cursor': {'batchSize': <digit>}`}"))
          .With("pipeline", stages);
  trial.Same("results", session.Read(command), Term::Array(results));
  trial.Same("results without work", session.Drain(command.With("workStepsMax", 0)),
             Term::Refusal("E_QUERY_LIMIT"));
  const Term output = trial.Draw("{'$out': 'o'} | {'$merge': 'o'} | <merge> | <merge> | <merge>");
  const Term writing = command.With("pipeline", Term::Array(Joined(stages.items(), {output})));
  const bool replaces = output["$out"].exists();
  if (replaces && !results.empty())
    trial.Same("large output", session.Ask(writing.With("memoryBytesMax", 1)),
               Term::Refusal("E_QUERY_LIMIT"));
  const Terms before = replaces ? Terms() : session.Drain(Document{{"find", "o"}}).items();
  // Both stages can be repeated after a failure.
  trial.Same("reply", session.Read(writing), Term::Array({}));
  trial.Same("output", session.Drain(Document{{"find", "o"}}),
             Term::Array(MergedInto(before, results, output["$merge"])));
}

}  // namespace lockstep::docs::queries
