// RunApiRules of runs.h.
#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/hub/page_budget.h"
#include "workloads/documents/alone/lone_hub.h"
#include "workloads/documents/alone/runs.h"

namespace lockstep::docs::alone {
namespace {

class ApiTurn final {
 public:
  explicit ApiTurn(Turns& turns) : turns_(turns) {}

  void SendBadFields() {
    Expect("put", "{'doc': {'_id': 1, 'a': [1, 2]}}", "200");
    const std::string rev = "'000000000001-0000-0000000000000002'";
    const std::string many_revs = absl::StrJoin(std::vector<std::string>(12, rev), ",");
    const std::string all = "'filter': {}, 'all': true";
    const struct {
      const char* call;
      std::string body;
      const char* outcome;
    } cases[] = {
        {"find", "{'filter': {}, 'limit': 1001}", "400 E_PARSE"},
        {"find", "{'filter': {}, 'after': 'AAAA'}", "400 E_PARSE"},
        {"find", "{'filter': {}, 'projection': {'a.$': 1}}", "400 E_PROJECTION"},
        {"find", "{'filter': {'$expr': {'$divide': [1, {'$subtract': ['$_id', 1]}]}}}",
         "400 E_TYPE"},
        {"aggregate", "{'pipeline': [{'$unionWith': '$c'}]}", "400 E_COLLECTION_NAME"},
        {"put", "{'doc': {}, 'expires_at': 999999999999999999}", "400 E_PARSE"},
        {"put", absl::StrCat("{'doc': {}, 'resolves': [", many_revs, "]}"), "400 E_PARSE"},
        {"put", absl::StrCat("{'doc': {}, 'request_id': '", std::string(300, 'r'), "'}"),
         "400 E_PARSE"},
        {"delete", absl::StrCat("{", all, ", 'resolves': [", rev, "]}"), "400 E_PARSE"},
        {"delete", "{'filter': {'n': {'$no': 1}}}", "400 E_QUERY"},
        {"update", "{'filter': {'k': 1, 'k.l': 2}, 'update': {'$set': {'n': 1}}, 'upsert': true}",
         "400 E_UPDATE"},
        {"pull", "{'since': '0:-1'}", "400 E_PARSE"},
        {"pull", "{'filter_id': '0000000000000001', 'filter': {'n': 1}}", "400 E_PARSE"},
        {"push", "{'node': '000000000000000g'}", "400 E_PARSE"},
        {"push", "{'node': '000000000000000!'}", "400 E_PARSE"}};
    const std::vector<Document> before = Find({});
    for (const auto& [call, body, outcome] : cases) Expect(call, body, outcome);
    turns_.Expect(Find({}) == before, "a refused call changes a document");
  }

  void SendBadTargets() {
    const std::string scope = "tenant=t&ns=default";
    const bool wants_events = turns_.OneIn(2);
    std::vector<std::string> targets;
    for (const char* query : {"since=%zz", "limit=%zz", "limit=many", "coll=%zz", "filter=%zz",
                              "filter=%7b", "since=x"})
      targets.push_back(absl::StrCat("/v1/changes?", scope, "&", query));
    if (wants_events) {
      targets.push_back(absl::StrCat("/v1/changes?", scope, "&format=%zz"));
    } else {
      for (const char* path : {"%zz/1?", "c/%zz?", "c/1?limit=%zz&"})
        targets.push_back(absl::StrCat("/v1/docs/", path, scope));
    }
    for (const std::string& target : targets) {
      edge::HttpRequest request = hub_.Request(token_, "GET", target, {});
      if (wants_events) request = Listen(target);
      turns_.Same(OutcomeOf(hub_.Send(request)), "400 E_PARSE", "answer to " + target);
    }
    edge::HttpRequest listener = Listen("/v1/changes?" + scope);
    const bool is_version = turns_.OneIn(2);
    listener.headers.Add(is_version ? kProtocolHeader : "Last-Event-ID", "x");
    turns_.Same(OutcomeOf(hub_.Send(listener)), is_version ? "400 E_PROTOCOL" : "400 E_PARSE",
                "answer to a listener with a bad header");
    edge::HttpRequest anonymous{"GET", absl::StrCat("/v1/changes?", scope), {}, ""};
    turns_.Same(OutcomeOf(hub_.Send(anonymous)), "400 E_PROTOCOL", "answer without a version");
    anonymous.headers.Add("Accept", "text/event-stream");
    turns_.Same(OutcomeOf(hub_.Send(anonymous)), "401 E_AUTH", "answer without a token");
    anonymous.target += "&access_token=%zz";
    turns_.Same(OutcomeOf(hub_.Send(anonymous)), "400 E_PARSE", "answer to a malformed token");
  }

  void FollowPolicy() {
    const Document spec = Json(
        "{'append_only': true, 'expire_after_ms': 5000, 'schema': {'required': ['n']}, "
        "'schema_warns': true}");
    const Document change{{"coll", "c"}, {"spec", spec}};
    hub_.Granted(Post("catalog", {{"changes", Value::Array({change})}}));
    Expect("put", "{'doc': {'_id': 1}}", "200");
    const std::vector<Document> found = Find({});
    if (!turns_.Same(found.size(), 1U, "number of documents")) return;
    turns_.Same(NumberAt(found[0], "expires_at"), hub_.now_ms + 5000, "expiry by a policy");
    hub_.now_ms += 5000;
    turns_.Same(Find({}).size(), 0U, "number of expired documents");
  }

  // A put of an equal document is a write only if it moves the expiry or resolves a conflict.
  void PutEqualDocument() {
    const Document document{{"_id", 1}};
    PushRequest push{"t", "default", uint64_t{1} << 32, 0, 0, 0, {}};
    for (uint64_t i = 1; i <= 2; ++i) {
      push.changes = {{i, "c", 1, {{{i, 0, push.node}, false, 0, 0, document.bytes()}, {}, {}}}};
      hub_.Granted(hub_.Post(token_, "/v1/push", Encode(push)));
    }
    const Document before = Find({}).at(0);
    const int kind = turns_.Below(3);
    Document put{{"doc", document}};
    if (kind == 1) put = With(put, "expires_at", hub_.now_ms + 1000);
    if (kind == 2) {
      put = With(put, "resolves",
                 Value::Array({TextAt(before, "rev"), TextAt(Inner(before, "conflicts"), "0")}));
    }
    hub_.Granted(Post("put", put));
    const Document after = Find({}).at(0);
    turns_.Same(TextAt(after, "rev") != TextAt(before, "rev"), kind != 0, "change of a revision");
    turns_.Same(after.Find("conflicts").has_value(), kind != 2, "presence of a conflict");
  }

  // Each deletion leaves a tombstone under the id that the filter would choose.
  void UpsertAgain() {
    std::set<std::string> ids;
    constexpr size_t kRounds = 12;
    for (size_t i = 0; i < kRounds; ++i) {
      Expect("update", "{'filter': {'k': 1}, 'update': {'$inc': {'n': 1}}, 'upsert': true}", "200");
      for (const Document& found : Find({})) ids.insert(TextAt(found, "id"));
      Expect("delete", "{'filter': {'k': 1}}", "200");
    }
    turns_.Same(ids.size(), kRounds, "number of ids that upserts chose");
  }

  void PageThroughIds() {
    Expect("put", "{'docs': [{'_id': 'a'}, {'_id': 'b'}, {'_id': 'c'}, {'_id': 'd'}]}", "200");
    const Document filter = Json(turns_.Pick(
        {"{'_id': {'$in': ['a', 'c', 'd', 'e']}}",
         "{'_id': {'$in': ['a', {'$regularExpression': {'pattern': '[cd]', 'options': ''}}]}}"}));
    std::string ids;
    for (const Document& found : Find(filter, 1)) ids += TextAt(found, "id");
    turns_.Same(ids, "acd", "ids on all pages");
  }

  // Five such documents exceed what one call may read or write.
  void PageThroughLargeDocuments() {
    constexpr int kCount = 5;
    const std::string text(900'000, 'x');
    for (int id = 0; id < kCount; ++id)
      hub_.Granted(Post("put", {{"doc", Document{{"_id", id}, {"text", text}}}}));
    turns_.Expect(!TextAt(Post("find", Json("{'filter': {}}")).body, "next").empty(),
                  "a page has no limit");
    turns_.Same(std::ssize(Find({})), kCount, "number of large documents");
    Expect("aggregate", "{'pipeline': []}", "422 E_QUERY_LIMIT");
    Expect("update", "{'filter': {}, 'all': true, 'update': {'$set': {'n': 1}}}",
           "413 E_TOO_LARGE");
    turns_.Same(Find({{"n", 1}}).size(), 0U, "number of documents that a refused update changed");
  }

  // The budget has room for one large page.
  void HoldLargePages() {
    constexpr size_t kTextBytes = 100'000;
    hub_.Granted(
        Post("put", {{"doc", Document{{"_id", 1}, {"text", std::string(kTextBytes, 'x')}}}}));
    PageBudget budget(std::make_unique<BorrowedHandler>(hub_.handler()), kTextBytes * 3 / 2,
                      Seconds(1));
    const auto send = [&](const edge::HttpRequest& request) {
      return budget.Handle(turns_.fiber, request);
    };
    const edge::HttpRequest find =
        hub_.Request(token_, "POST", "/v1/find", Json("{'coll': 'c', 'filter': {}}"));
    const edge::HttpRequest listen = Listen("/v1/changes?tenant=t&ns=default");
    edge::HttpResponse held = send(find);
    turns_.Same(send(find).status, 503, "status of a page that finds no room");
    const edge::HttpResponse ended = send(listen);
    turns_.Expect(ended.status == 200 && !ended.more, "a stream without room does not end");
    const Document update = Json(
        "{'coll': 'c', 'filter': {'_id': 1}, 'update': {'$inc': {'n': 1}}, 'return_docs': true}");
    turns_.Same(send(hub_.Request(token_, "POST", "/v1/update", update)).status, 200,
                "status of a write whose answer finds no room");

    fiber::Scope reader(turns_.environment.scheduler);
    reader.Spawn("reader", [&](Fiber& fiber) {
      fiber.SleepFor(Milliseconds(500));
      held = {};
    });
    edge::HttpResponse stream = send(listen);
    if (!turns_.Expect(stream.more != nullptr, "a stream does not wait for room")) return;
    turns_.Expect(stream.more(turns_.fiber).value_or("").size() > kTextBytes, "an event is lost");
  }

  // A user's schemas, filters, receipts and devices share one quota.
  void FillMetadataQuota() {
    HubServiceOptions options;
    options.space_bytes_max = 100'000;
    hub_.Serve(options);
    Expect("put", "{'doc': {}, 'request_id': 'early'}", "200");
    Expect("push", "{'node': '0000000000000002'}", "200");
    const Document schema{{"description", std::string(60'000, 'x')}};
    const auto register_schema = [&](int number, const Document& value) {
      turns_.fiber.SleepFor(Seconds(2));
      return OutcomeOf(hub_.Post(token_, "/v1/schemas",
                                 {{"tenant", "t"},
                                  {"ns", "default"},
                                  {"coll", absl::StrCat("s", number)},
                                  {"schema", value}}));
    };
    for (int i = 0; i < 19; ++i)
      turns_.Same(register_schema(i, schema), i < 18 ? "200" : "507 E_QUOTA", "answer to a schema");
    Expect("filters", "{'filter': {'n': 1}}", "507 E_QUOTA");
    Expect("put", "{'doc': {}, 'request_id': 'late'}", "507 E_QUOTA");
    Expect("push", "{'node': '0000000000000004'}", "507 E_QUOTA");
    Expect("put", "{'doc': {}, 'request_id': 'early'}", "200");
    Expect("put", "{'doc': {}}", "200");
    Expect("push", "{'node': '0000000000000002'}", "200");
    turns_.Same(OutcomeOf(hub_.Post(token_, "/v1/filters",
                                    Json("{'tenant': 't', 'ns': 'other', 'filter': {'n': 1}}"))),
                "200", "answer to another user");
    turns_.Same(register_schema(0, {}), "200", "answer to the removal of a schema");
    turns_.fiber.SleepFor(Seconds(2));
    Expect("filters", "{'filter': {'n': 1}}", "200");
  }

  // The hub's own check must notice any loss among the rows of documents and of the audit trail.
  void SpoilRow() {
    Expect("put", "{'docs': [{'_id': 1}, {'_id': 2}], 'expires_at': '9999-01-01T00:00:00Z'}",
           "200");
    Expect("put", "{'doc': {'_id': 3}}", "200");
    Expect("delete", "{'filter': {'_id': 3}}", "200");
    const AllRows intact = hub_.Rows();
    for (size_t i = 0; i < intact.size(); ++i) {
      const auto& [column, row] = intact[i];
      const auto is_among = [&](machine::Column wanted, std::string_view letters) {
        return intact[i].first == wanted &&
               std::ranges::count(letters, intact[i].second.key[0]) > 0;
      };
      const bool is_read = is_among(machine::Column::kPrimary, "du") ||
                           is_among(machine::Column::kHistory, "a") ||
                           is_among(machine::Column::kIndex, "c");
      const bool is_needed = is_read || is_among(machine::Column::kIndex, "eg") ||
                             (column == machine::Column::kHistory && IsOfDocument(row.key, 1));
      if (!is_needed) continue;
      AllRows rows = intact;
      if (is_read && turns_.OneIn(2)) {
        // The end of a document's row is optional.
        rows[i].second.value.resize(turns_.Below(row.value.size() / 2));
      } else {
        rows.erase(rows.begin() + static_cast<ptrdiff_t>(i));
      }
      store::MemoryStore store;
      const auto group = store.Group(GroupId(1));
      ReplaceAllRows(turns_.fiber, *group, rows);
      turns_.Expect(
          absl::IsDataLoss(HubMachine().CheckInvariants(turns_.fiber, *group->Snapshot())),
          "a lost or truncated row passes the check", row.key.substr(0, 1));
    }
  }

 private:
  class BorrowedHandler final : public edge::HttpHandler {
   public:
    explicit BorrowedHandler(edge::HttpHandler& inner) : inner_(inner) {}
    edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
      return inner_.Handle(fiber, request);
    }
    edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
      return inner_.Refuse(refusal);
    }

   private:
    edge::HttpHandler& inner_;
  };

  static bool IsOfDocument(std::string_view version_key, int id) {
    const std::string key = HubDocumentKey(ScopeOf("t", "default"), "c", KeyOf(Value(id)));
    return version_key.starts_with(HubVersionPrefix(key));
  }

  edge::HttpRequest Listen(const std::string& target) const {
    edge::HttpRequest request{"GET", target, {}, ""};
    request.headers.Add("Authorization", "Bearer " + token_);
    request.headers.Add("Accept", "text/event-stream");
    return request;
  }

  // The entries of all pages.
  std::vector<Document> Find(const Document& filter, int limit = 100) {
    std::vector<Document> all;
    std::string next;
    do {
      const Document page =
          hub_.Granted(Post("find", {{"filter", filter}, {"limit", limit}, {"after", next}}));
      std::ranges::move(ListAt(page, "documents"), std::back_inserter(all));
      next = TextAt(page, "next");
    } while (!next.empty());
    return all;
  }

  HubReply Post(const std::string& call, Document body) {
    body = With(With(body, "tenant", "t"), "ns", "default");
    return hub_.Post(token_, "/v1/" + call, call == "pull" ? body : With(body, "coll", "c"));
  }
  void Expect(const std::string& call, const std::string& body, const char* outcome) {
    turns_.Same(OutcomeOf(Post(call, Json(body))), outcome,
                absl::StrCat("answer to ", call, " ", body));
  }

  Turns& turns_;
  LoneHub hub_{turns_, 5};
  const std::string token_ = hub_.MakeToken();
};

}  // namespace

void RunApiRules(Turns& turns) {
  turns.Take(12, {{"bad fields", 4, [&] { ApiTurn(turns).SendBadFields(); }},
                  {"bad targets", 4, [&] { ApiTurn(turns).SendBadTargets(); }},
                  {"policy", 2, [&] { ApiTurn(turns).FollowPolicy(); }},
                  {"equal document", 4, [&] { ApiTurn(turns).PutEqualDocument(); }},
                  {"upserts", 2, [&] { ApiTurn(turns).UpsertAgain(); }},
                  {"pages of ids", 2, [&] { ApiTurn(turns).PageThroughIds(); }},
                  {"large documents", 1, [&] { ApiTurn(turns).PageThroughLargeDocuments(); }},
                  {"page budget", 2, [&] { ApiTurn(turns).HoldLargePages(); }},
                  {"metadata quota", 2, [&] { ApiTurn(turns).FillMetadataQuota(); }},
                  {"spoiled row", 3, [&] { ApiTurn(turns).SpoilRow(); }}});
}

}  // namespace lockstep::docs::alone
