#include "workloads/documents/reference/write_checks.h"

#include <map>
#include <vector>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "framework/base/status_macros.h"
#include "workloads/documents/reference/read_checks.h"

namespace lockstep::docs::reference {
namespace {

std::string CodeText(const absl::Status& status) {
  return CodeOf(status).empty() ? status.ToString() : std::string(CodeOf(status));
}

std::string ResultText(const WriteResult& result) {
  std::string text = absl::StrCat("inserted ", result.inserted, " matched ", result.matched,
                                  " modified ", result.modified, " deleted ", result.deleted,
                                  " warning ", CodeText(result.warning));
  for (const Value& id : result.ids) absl::StrAppend(&text, " id ", ToText(id));
  for (const auto& [at, why] : result.refused)
    absl::StrAppend(&text, " refused ", at, " ", CodeText(why));
  return result.document ? text + ToJson(*result.document) : text;
}

// Groups the events by document, because the order among documents depends on the query plan.
std::string EventsText(const std::vector<ChangeEvent>& events, const WatchOptions& options) {
  const Filter filter = Filter::Parse(options.filter.view()).value();
  std::map<std::string, std::string> by_document;
  for (const ChangeEvent& event : events) {
    const std::string key = event.collection + ToText(event.id);
    if (options.newest_only) by_document.erase(key);
    if (event.op != MutationOp::kPut || filter.Matches(event.document.view()))
      absl::StrAppend(&by_document[key], " ", NameOfChange(event.op), ToJson(event.document));
  }
  std::string text;
  for (const auto& [key, changes] : by_document) absl::StrAppend(&text, key, changes);
  return text;
}

}  // namespace

absl::StatusOr<WriteResult> SendDirectly(Fiber& fiber, Store& store, const Request& request) {
  const Operation& first = request.operations[0];
  const WriteOptions& options = first.options;
  if (request.batch)
    return store.WriteBatch(fiber, request.operations, options.durability, *request.batch);
  Collection collection(store, first.collection);
  switch (first.kind) {
    case Operation::Kind::kInsert:
      return first.documents.size() == 1 ? collection.InsertOne(fiber, first.documents[0], options)
                                         : collection.InsertMany(fiber, first.documents, options);
    case Operation::Kind::kUpdate:
      return first.many ? collection.UpdateMany(fiber, first.filter, first.update, options)
                        : collection.UpdateOne(fiber, first.filter, first.update, options);
    case Operation::Kind::kReplace:
      return collection.ReplaceOne(fiber, first.filter, first.documents[0], options);
    case Operation::Kind::kDelete:
      return first.many ? collection.DeleteMany(fiber, first.filter, options)
                        : collection.DeleteOne(fiber, first.filter, options);
    case Operation::Kind::kPurge:
      return collection.Purge(fiber, *first.filter.Find("_id"));
    default:
      return store.Write(fiber, first);
  }
}

absl::Status CheckResult(const absl::StatusOr<WriteResult>& result, const Prediction& prediction) {
  return ExpectSame(
      "wrong result of a write", result.ok() ? ResultText(*result) : CodeText(result.status()),
      prediction.status.ok() ? ResultText(prediction.result) : CodeText(prediction.status));
}

absl::Status CheckEvents(Fiber& fiber, Store& store, Sequence before, const WatchOptions& options,
                         const Prediction& prediction) {
  Watch watch(store, "", before, options);
  std::vector<ChangeEvent> events;
  for (;;) {
    ASSIGN_OR_RETURN(const auto event, watch.Next(fiber, fiber.now()));
    if (!event) break;
    if (event->op != MutationOp::kExpire) events.push_back(*event);
  }
  return ExpectSame("wrong events", EventsText(events, {}),
                    EventsText(prediction.changes, options));
}

absl::Status CheckAudit(Fiber& fiber, ReadStateRef state, const AuditQuery& query,
                        const Prediction& prediction) {
  if (prediction.status.ok() && prediction.changes.empty()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const auto records, ReadAudit(fiber, *state->view, query));
  RETURN_IF_ERROR(Expect(records.size() == 1, "a write lacks its one audit record"));
  const Document& record = records[0].document;
  size_t changes = 0;
  ElementReader reader(*record.Find("changes"));
  for (Element change; reader.Next(&change);) changes += FindField(change.value, "id") ? 1u : 0u;
  const auto code = record.Find("code");
  return ExpectSame("wrong audit record",
                    absl::StrCat(code ? std::string(code->string()) : "OK", " ", changes),
                    absl::StrCat(CodeText(prediction.status), " ", prediction.changes.size()));
}

}  // namespace lockstep::docs::reference
