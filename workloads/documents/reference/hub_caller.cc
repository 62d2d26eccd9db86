#include "workloads/documents/reference/hub_caller.h"

#include <algorithm>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/sync/protocol.h"
#include "framework/base/status_macros.h"
#include "workloads/documents/hub_operator.h"
#include "workloads/documents/reference/read_checks.h"

namespace lockstep::docs::reference {
namespace {

constexpr char kScopeQuery[] = "?tenant=ours&ns=agents";

Document Inner(const Document& outer, std::string_view name) {
  const auto field = outer.Find(name);
  return field ? Document::FromBytes(std::string(field->bytes)) : Document();
}

std::vector<Document> Entries(const Document& outer, std::string_view name) {
  std::vector<Document> entries;
  ElementReader reader(outer.Find(name).value());
  for (Element entry; reader.Next(&entry);)
    entries.push_back(Document::FromBytes(std::string(entry.value.bytes)));
  return entries;
}

Document WinnerOf(const Document& change) {
  if (!change.Find("heads")) return {};
  return Document::FromBytes(FromPortable(Inner(Entries(change, "heads").at(0), "doc").bytes()));
}

std::string TextIn(const Document& document, std::string_view name) {
  return std::string(document.Find(name).value().string());
}

// Returns the route and the body.
std::pair<std::string, Document> ApiCallFor(const Operation& operation,
                                            const std::string& request_id) {
  DocumentBuilder body;
  body.AddAll({{"coll", operation.collection}, {"request_id", request_id}});
  if (operation.options.expect_rev) body.Add("expect_rev", operation.options.expect_rev->ToText());
  if (operation.kind == Operation::Kind::kReplace) {
    body.Add("doc", operation.documents[0]);
    return {"/v1/put", body.Build()};
  }
  body.AddAll(
      {{"filter", operation.filter}, {"all", operation.filter.empty()}, {"multi", operation.many}});
  if (operation.kind == Operation::Kind::kDelete) return {"/v1/delete", body.Build()};
  body.AddAll({{"update", operation.update},
               {"array_filters", BuildArray(operation.options.array_filters)},
               {"upsert", operation.options.upsert},
               {"return_docs", true}});
  return {"/v1/update", body.Build()};
}

}  // namespace

absl::StatusOr<edge::HttpResponse> HubCaller::Send(Fiber& fiber, const std::string& token,
                                                   const std::string& target,
                                                   const Document& body) {
  edge::HttpRequest request;
  request.target = target;
  request.method = body.empty() ? "GET" : "POST";
  if (!body.empty()) request.body = ToCanonicalJson(body);
  request.headers.Add("Accept", kBsonType);
  request.headers.Add("Authorization", "Bearer " + token);
  request.headers.Add(kProtocolHeader, kProtocolVersion);
  // The nodes take turns, so a read rarely goes to the node of the last write.
  edge::HttpClient client(network_, absl::StrCat("n", 1 + ++requests_ % 3, ":2379"));
  return client.Send(fiber, request, fiber.now() + Seconds(30));
}

absl::StatusOr<Document> HubCaller::Call(Fiber& fiber, const std::string& token,
                                         const std::string& target, const Document& body,
                                         int status) {
  ASSIGN_OR_RETURN(const edge::HttpResponse response, Send(fiber, token, target, body));
  ASSIGN_OR_RETURN(Document answer, ParseEnvelope(response.body, kBsonType));
  if (response.status == status) return answer;
  return absl::InternalError(absl::StrCat("wrong HTTP status: ", response.status, " instead of ",
                                          status, " for ", target, ToJson(body), ToJson(answer)));
}

absl::Status HubCaller::LogIn(Fiber& fiber) {
  const Document claims = Json(
      "{'tenant': 'ours', 'ns': ['agents'], 'perms': ['push', 'pull', 'read', 'admin', 'audit']}");
  // Writes need all three nodes to have agreed on the protocol version.
  for (int ready = 0; ready < 3; fiber.SleepFor(Milliseconds(50)))
    ready =
        Call(fiber, HubOperator::kToken, "/v1/upgrade", {{"tenant", kTenant}}).ok() ? ready + 1 : 0;
  ASSIGN_OR_RETURN(const Document made, Call(fiber, HubOperator::kToken, "/v1/tokens", claims));
  token_ = TextIn(made, "token");
  return absl::OkStatus();
}

absl::Status HubCaller::Write(Fiber& fiber, Operation operation) {
  if (operation.update.Find("$pipeline")) return absl::OkStatus();  // only stores have these
  operation.options.pick = {};
  if (!operation.documents.empty()) {
    const Document document = operation.documents[0];
    operation = ReplaceOp(operation.collection, {{"_id", IdOf(document)}}, document,
                          {.expect_rev = operation.options.expect_rev, .upsert = true});
  }
  const Prediction prediction = model_.Apply({{operation}, BatchMode::kAtomic}, 0);
  const auto [route, body] = ApiCallFor(operation, absl::StrCat(requests_));
  if (!prediction.status.ok()) {
    ASSIGN_OR_RETURN(const edge::HttpResponse response, Send(fiber, token_, route, body));
    return Expect(response.status / 100 == 4,
                  absl::StrCat("the hub does not refuse a write: ", ToJson(body),
                               prediction.status.message()));
  }
  const WriteResult& result = prediction.result;
  for (const bool is_retry : {false, true}) {
    ASSIGN_OR_RETURN(const Document answer, Call(fiber, token_, route, body));
    std::string counts;
    for (const char* name : {"inserted", "modified", "deleted", "replayed"})
      absl::StrAppend(&counts, ToText(*answer.Find(name)), " ");
    RETURN_IF_ERROR(ExpectSame("wrong counts from the hub: " + ToJson(body), counts,
                               absl::StrCat(result.ids.size(), " ", result.modified, " ",
                                            result.deleted, is_retry ? " true " : " false ")));
    if (operation.kind != Operation::Kind::kUpdate) continue;
    for (const Document& entry : Entries(answer, "documents"))
      RETURN_IF_ERROR(ExpectDocuments(
          "the hub returns a wrong document", {Inner(entry, "doc")},
          model_.collections[operation.collection].Select({{"_id", *entry.Find("id")}})));
  }
  return absl::OkStatus();
}

absl::Status HubCaller::CheckFind(Fiber& fiber, Generator& draw, const Document& filter) {
  const CollectionModel& model = model_.collections[kCollections[0]];
  const Document sort =
      draw.Fill({"{}", "{'_id': -1}", "{'a': -1, '_id': 1}", "{'tags': 1, '_id': 1}"});
  std::vector<Document> found;
  Value after;
  do {
    ASSIGN_OR_RETURN(const Document page, Call(fiber, token_, "/v1/find",
                                               {{"coll", kCollections[0]},
                                                {"filter", filter},
                                                {"sort", sort},
                                                {"limit", 1 + draw.Below(kIds)},
                                                {"after", after}}));
    for (const Document& entry : Entries(page, "documents")) found.push_back(Inner(entry, "doc"));
    after = *page.Find("next");
    const std::string checkpoint = TextIn(page, "checkpoint");
    if (!checkpoint.ends_with(".0")) pasts_[checkpoint.substr(checkpoint.find('.') + 1)] = model;
  } while (!after.ref().is_null());
  return ExpectDocuments("wrong find at the hub: " + ToJson(filter), found,
                         model.Select(filter, sort));
}

absl::Status HubCaller::CheckPast(Fiber& fiber, Generator& draw) {
  for (const auto& [sequence, past] : pasts_) {
    if (!draw.OneIn(3)) continue;
    const int32_t id = draw.Below(3);
    ASSIGN_OR_RETURN(
        const edge::HttpResponse response,
        Send(fiber, token_,
             absl::StrCat("/v1/docs/", kCollections[0], "/", id, kScopeQuery, "&as_of=", sequence),
             {}));
    ASSIGN_OR_RETURN(const Document answer, ParseEnvelope(response.body, kBsonType));
    RETURN_IF_ERROR(
        ExpectDocuments("wrong past at the hub: " + ToJson(answer), {WinnerOf(answer)},
                        {past.rows.contains(id) ? past.rows.at(id).document : Document()}));
  }
  return absl::OkStatus();
}

absl::Status HubCaller::CheckFilteredToken(Fiber& fiber, Generator& draw) {
  const Document filter = draw.Fill({"{%: {~: #}}"});
  ASSIGN_OR_RETURN(const Document registered,
                   Call(fiber, token_, "/v1/filters",
                        {{"tenant", kTenant}, {"ns", kSpace}, {"filter", filter}}));
  const std::string id = TextIn(registered, "id");
  ASSIGN_OR_RETURN(const Document made, Call(fiber, HubOperator::kToken, "/v1/tokens",
                                             Json("{'tenant': 'ours', 'ns': ['agents'], 'perms': "
                                                  "['pull', 'read'], 'rate': 1000, 'filters': ['" +
                                                  id + "']}")));
  const std::string token = TextIn(made, "token");
  const std::string all =
      absl::StrCat("/v1/pull", kScopeQuery, "&consistency=linear&coll=", kCollections[0]);
  const std::string filtered = all + "&filter_id=" + id;
  std::vector<Document> found;
  for (std::string target = filtered; !target.empty();) {
    ASSIGN_OR_RETURN(const Document page, Call(fiber, token, target, {}));
    for (const Document& change : Entries(page, "changes")) found.push_back(WinnerOf(change));
    target = page.Find("more")->boolean()
                 ? absl::StrCat(filtered, "&since=", TextIn(page, "checkpoint"))
                 : "";
  }
  std::erase(found, Document());
  std::ranges::sort(found, {}, IdOf);
  RETURN_IF_ERROR(ExpectDocuments("wrong filtered pull: " + ToJson(filter), found,
                                  model_.collections[kCollections[0]].Select(filter)));
  RETURN_IF_ERROR(Call(fiber, token, all, {}, 403).status());
  RETURN_IF_ERROR(Call(fiber, token, "/v1/audit?tenant=ours", {}, 403).status());
  RETURN_IF_ERROR(
      Call(fiber, token, "/v1/find", Json("{'coll': 'c', 'filter': {}}"), 403).status());
  RETURN_IF_ERROR(
      Call(fiber, token, "/v1/put", Json("{'coll': 'c', 'doc': {'_id': 0}}"), 403).status());
  // As a restore does to all tokens.
  const absl::Status suspended =
      Call(fiber, HubOperator::kToken, "/v1/tokens/suspend", made).status();
  if (!absl::StrContains(suspended.message(), "E_UPGRADE")) {
    RETURN_IF_ERROR(suspended);
    RETURN_IF_ERROR(Call(fiber, token, "/v1/audit?tenant=ours", {}, 401).status());
    RETURN_IF_ERROR(Call(fiber, HubOperator::kToken, "/v1/tokens/reinstate", made).status());
    RETURN_IF_ERROR(Call(fiber, token, "/v1/audit?tenant=ours", {}, 403).status());
  }
  RETURN_IF_ERROR(Call(fiber, HubOperator::kToken, "/v1/tokens/revoke", made).status());
  RETURN_IF_ERROR(Call(fiber, token, filtered, {}, 401).status());
  ASSIGN_OR_RETURN(const Document trail,
                   Call(fiber, token_, "/v1/audit?tenant=ours&limit=1000", {}));
  std::map<std::string, int> actions;
  for (const Document& record : Entries(trail, "records"))
    ++actions[TextIn(Inner(record, "act"), "action")];
  return Expect(actions["revoke"] > 0 && actions["revoke"] == actions["filter"],
                "the hub's audit trail lacks a record");
}

// Each call upserts by the same filter again, after the earlier documents were deleted.
absl::Status HubCaller::CheckGeneratedIds(Fiber& fiber) {
  const Document upsert =
      Json("{'coll': 'ids', 'filter': {'k': 1}, 'update': {'$inc': {'n': 1}}, 'upsert': true}");
  const Document put =
      Json("{'coll': 'ids', 'doc': {'n': 2}, 'expires_at': '2999-01-01T00:00:00Z'}");
  for (int i = 0; i < 2; ++i) {
    RETURN_IF_ERROR(Call(fiber, token_, "/v1/update", upsert).status());
    RETURN_IF_ERROR(Call(fiber, token_, "/v1/put", put).status());
  }
  ASSIGN_OR_RETURN(const Document answer,
                   Call(fiber, token_, "/v1/delete",
                        Json("{'coll': 'ids', 'filter': {'n': 2}, 'multi': true}")));
  return ExpectSame("wrong number of documents with generated ids", ToText(*answer.Find("deleted")),
                    "3");
}

absl::Status HubCaller::CheckBadRequests(Fiber& fiber, Generator& draw) {
  constexpr std::pair<const char*, const char*> kMalformed[] = {
      {"/v1/put", "{'coll': 'c', 'doc': {'_id': 0}, 'expect': null}"},
      {"/v1/put", "{'coll': 'c', 'doc': {'_id': 0}, 'expect_rev': 'x'}"},
      {"/v1/put", "{'coll': 'c', 'doc': {'_id': 0}, 'expires_at': 5}"},
      {"/v1/put", "{'coll': 'c', 'doc': {'_id': 0}, 'expires_at': 'soon'}"},
      {"/v1/put", "{'coll': 'c', 'doc': {'_id': 0}, 'request_id': ''}"},
      {"/v1/put", "{'coll': 'c', 'doc': {'$set': {'a': 1}}}"},
      {"/v1/put", "{'coll': 1, 'doc': 1}"},
      {"/v1/delete", "{'coll': 'c'}"},
      {"/v1/delete", "{'coll': 'c', 'filter': {}, 'all': 'yes'}"},
      {"/v1/delete", "{'coll': 'c', 'filter': {'a': 1}, 'all': true}"},
      {"/v1/find", "{'coll': 'c', 'filter': {}, 'limit': -1}"},
      {"/v1/find", "{'coll': 'c', 'filter': {}, 'after': 'x'}"},
      {"/v1/find", "{'coll': 'c', 'filter': {}, 'ns': 'no name'}"},
      {"/v1/pull", "{'tenant': 'ours', 'ns': 'agents', 'limit': 1001}"},
      {"/v1/pull", "{'tenant': 'ours', 'ns': 'agents', 'consistency': 'x'}"},
      {"/v1/pull", "{'tenant': 'ours', 'ns': 'agents', 'node': 'x'}"}};
  for (const auto& [route, body] : kMalformed) {
    if (draw.OneIn(3)) RETURN_IF_ERROR(Call(fiber, token_, route, Json(body), 400).status());
  }
  RETURN_IF_ERROR(Call(fiber, token_, "/v1/push", {}, 405).status());
  RETURN_IF_ERROR(Call(fiber, token_, "/v1/nothing", {}, 404).status());
  RETURN_IF_ERROR(Call(fiber, token_, "/v1/retention", {}, 401).status());
  ASSIGN_OR_RETURN(const Document before, Call(fiber, HubOperator::kToken, "/v1/retention", {}));
  RETURN_IF_ERROR(
      Call(fiber, HubOperator::kToken, "/v1/retention",
           draw.Fill({"{'history_ms': 0}", "{'versions_max': #}", "{'tombstones_ms': 1}"}), 400)
          .status());
  ASSIGN_OR_RETURN(const Document after, Call(fiber, HubOperator::kToken, "/v1/retention", {}));
  RETURN_IF_ERROR(ExpectDocuments("a refused call changed the retention", {after}, {before}));
  return CheckFind(fiber, draw, {});
}

absl::Status HubCaller::CheckMonitoring(Fiber& fiber) {
  RETURN_IF_ERROR(Call(fiber, token_, "/ready", {}).status());
  ASSIGN_OR_RETURN(const Document page,
                   Call(fiber, token_, "/v1/find", Json("{'coll': 'none', 'filter': {}}")));
  const std::string checkpoint = TextIn(page, "checkpoint");
  --requests_;  // only the same node is known to have caught up
  ASSIGN_OR_RETURN(const edge::HttpResponse metrics, Send(fiber, token_, "/metrics", {}));
  RETURN_IF_ERROR(Expect(absl::StrContains(metrics.body, "\netcd_server_has_leader "),
                         "the hub's port lacks the node's metrics"));
  const std::string line =
      "\ndocs_hub_sequence " + checkpoint.substr(checkpoint.find('.') + 1) + "\n";
  return Expect(absl::StrContains(metrics.body, line),
                "a metric of the hub is wrong: expected" + line);
}

absl::Status HubCaller::ResolveConflict(Fiber& fiber, const std::string& collection,
                                        const Document& document) {
  const std::string target = absl::StrCat("/v1/conflicts", kScopeQuery);
  ASSIGN_OR_RETURN(Document listed, Call(fiber, token_, target, {}));
  const std::vector<Document> conflicts = Entries(listed, "documents");
  RETURN_IF_ERROR(Expect(conflicts.size() == 1 && Entries(conflicts[0], "heads").size() == 2,
                         "wrong conflicts at the hub: " + ToJson(listed)));
  const std::string loser = TextIn(Entries(conflicts[0], "heads")[1], "rev");
  RETURN_IF_ERROR(
      Call(fiber, token_, "/v1/put",
           {{"coll", collection}, {"doc", document}, {"resolves", Value::Array({loser})}})
          .status());
  ASSIGN_OR_RETURN(listed, Call(fiber, token_, target, {}));
  return Expect(Entries(listed, "documents").empty(), "a resolved conflict stays");
}

}  // namespace lockstep::docs::reference
