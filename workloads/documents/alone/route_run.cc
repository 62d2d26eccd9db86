// RunRoutes of runs.h.
#include <algorithm>
#include <map>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/hub/openapi.h"
#include "docs-memory/hub/token_list.h"
#include "workloads/documents/alone/lone_hub.h"
#include "workloads/documents/alone/runs.h"

namespace lockstep::docs::alone {
namespace {

struct RouteRule final {
  const char* path;
  // Permissions, and: `root` for the administrator, `open` for everybody, `plain` for tokens
  // without filters, `unbound` for those of no store, `anywhere` for any namespace.
  std::string needs;
  const char* body;  // without tenant and namespace
  const char* outcome = "200";
};

// A route of the OpenAPI document that is missing here fails the run.
std::vector<RouteRule> RouteRules() {
  return {
      {"/v1/find", "read plain",
       "{'coll': 'c', 'filter': {'n': {'$gt': 0}}, 'sort': {'_id': 1}, 'projection': {'n': 1}, "
       "'limit': 1}"},
      {"/v1/aggregate", "read plain",
       "{'coll': 'c', 'pipeline': [{'$lookup': {'from': 'c', 'localField': 'n', 'foreignField': "
       "'_id', 'as': 'x'}}]}"},
      {"/v1/put", "push plain unbound",
       "{'coll': 'd', 'docs': [{'_id': 1}, {}], 'expires_at': '9999-01-31T12:00:00Z'}"},
      {"/v1/update", "push read plain unbound",
       "{'coll': 'd', 'filter': {'k': 1}, 'update': {'$inc': {'n': 1}}, 'upsert': true, "
       "'return_docs': true}"},
      {"/v1/delete", "push read plain unbound",
       "{'coll': 'd', 'filter': {}, 'all': true, 'limit': 2}"},
      {"/v1/changes", "pull plain", "{'limit': 1}"},
      {"/v1/pull", "pull plain unbound",
       "{'node': '0000000000000002', 'since': '0', 'coll': ['c'], 'filter': {'n': 1}}"},
      {"/v1/push", "push unbound", "{'node': '0000000000000002'}"},
      {"/v1/catalog", "pull", "{}"},
      {"/v1/docs/{coll}/{id}", "read plain", "{}"},
      {"/v1/history/{coll}/{id}", "read plain", "{}"},
      {"/v1/conflicts", "read plain", "{'limit': 1}"},
      {"/v1/audit", "audit anywhere", "{'limit': 1}"},
      {"/v1/filters", "admin", "{'filter': {'n': {'$in': [1]}}}"},
      {"/v1/schemas", "admin plain",
       R"({'coll': 'e', 'schema': {'properties': {'a\\b': {'type': 'string'}}}})"},
      {"/v1/erase", "admin plain", "{'coll': 'e', 'id': 1}", "404 E_NOT_FOUND"},
      {"/v1/users/erase", "admin plain anywhere", "{'subject': 'no|body', 'wait_ms': 0}",
       "404 E_NOT_FOUND"},
      {"/v1/whoami", "", "{}"},
      {"/v1/tokens", "root",
       "{'tenant': 'unlisted', 'ns': ['n'], 'perms': ['read'], 'filters': ['0000000000000001']}"},
      {"/v1/tokens/list", "root", "{'limit': 1}"},
      {"/v1/tokens/revoke", "root", "{'id': '0123456789ab'}", "404 E_NOT_FOUND"},
      {"/v1/tokens/suspend", "root", "{'token': 'none'}", "404 E_NOT_FOUND"},
      {"/v1/tokens/reinstate", "root", "{'token': 'none'}", "404 E_NOT_FOUND"},
      {"/v1/retention", "root", "{'versions_max': 11}"},
      {"/v1/epoch", "root", "{}"},
      {"/v1/revision-clock", "root", "{'at_least_ms': 1}"},
      {"/v1/upgrade", "root", "{}"},
      {"/v1/openapi.json", "open", "{}"},
      {"/health", "open", "{}"},
      {"/ready", "open", "{}"},
      {"/livez", "open", "{}"},
      {"/readyz", "open", "{}"},
      {"/metrics", "open", "{}"}};
}

class RouteRun final {
 public:
  explicit RouteRun(Turns& turns) : turns_(turns) {}

  void Run() {
    LoadRoutes();
    hub_.is_flaky = true;
    hub_.Granted(
        hub_.Post(owner_, "/v1/put", Json("{'ns': 'n', 'coll': 'c', 'doc': {'_id': 1, 'n': 1}}")));
    for (int i = 0; i < 4; ++i) MakeToken();
    turns_.Take(300, {{"call", 20, [this] { Call(); }},
                      {"wrong type", 10, [this] { SendWrongType(); }},
                      {"junk", 15, [this] { SendJunk(); }},
                      {"wrong HTTP", 3, [this] { SendWrongHttp(); }},
                      {"new token", 2, [this] { MakeToken(); }},
                      {"change token", 2, [this] { ChangeToken(); }},
                      {"list tokens", 1, [this] { ListTokens(); }},
                      {"time", 1, [this] { ++hub_.now_ms; }},
                      {"gate", 2, [this] { TryGate(); }},
                      {"rate", 1, [this] { TryRate(); }},
                      {"readiness", 1, [this] { TryReadiness(); }},
                      {"long poll", 1, [this] { TryLongPoll(); }}});
  }

 private:
  struct Route final {
    RouteRule rule;
    std::string method;
    std::string path;
    Document body;
    Document properties;  // of the body's schema
    bool Needs(const std::string& word) const { return absl::StrContains(rule.needs, word); }
  };
  struct Token final {
    std::string text;
    std::string tenant;
    std::string space;
    std::vector<std::string> permissions;
    bool is_bound;
    bool is_filtered;
    int64_t not_after_ms;
    bool is_suspended = false;
    bool is_revoked = false;
  };
  static constexpr const char* kPermissions[] = {"push", "pull", "read", "admin", "audit"};

  Document Resolved(const Document& schema) const {
    const std::string name = TextAt(schema, "ref");
    return name.empty() ? schema : Inner(schemas_, name.substr(name.rfind('/') + 1));
  }

  void LoadRoutes() {
    const Document api =
        turns_.Must(FromJson(absl::StrReplaceAll(std::string(HubOpenApi()), {{"\"$", "\""}})));
    schemas_ = Inner(Inner(api, "components"), "schemas");
    const Document paths = Inner(api, "paths");
    const std::vector<RouteRule> rules = RouteRules();
    for (const std::string& path : NamesIn(paths)) {
      const auto rule =
          std::ranges::find_if(rules, [&](const RouteRule& one) { return one.path == path; });
      if (!turns_.Expect(rule != rules.end(), "RouteRules lacks a route", path)) return;
      for (const std::string& method : NamesIn(Inner(paths, path))) {
        Document schema = Inner(Inner(paths, path), method);
        for (const char* name : {"requestBody", "content", "application/json", "schema"})
          schema = Inner(schema, name);
        Route route{*rule, absl::AsciiStrToUpper(method),
                    absl::StrReplaceAll(path, {{"{coll}/{id}", "c/1"}}), Json(rule->body),
                    Inner(Resolved(schema), "properties")};
        if (!route.Needs("root")) route.body = With(route.body, "tenant", "t");
        if (!route.Needs("root") && !route.Needs("anywhere"))
          route.body = With(route.body, "ns", "n");
        routes_.push_back(std::move(route));
      }
    }
  }

  void MakeToken() {
    Token token{"",
                turns_.Pick({"t", "t", "t", "t2"}),
                turns_.Pick({"*", "n", "n", "n2"}),
                {},
                turns_.OneIn(4),
                turns_.OneIn(4),
                turns_.OneIn(3) ? hub_.now_ms + turns_.Below(3) : 0};
    for (const char* name : kPermissions) {
      if (!turns_.OneIn(3)) token.permissions.emplace_back(name);
    }
    if (token.permissions.empty()) token.permissions = {"audit"};
    token.text =
        hub_.MakeToken({{"tenant", token.tenant},
                        {"ns", Value::Array({token.space})},
                        {"perms", BuildArray(token.permissions)},
                        {"node", HexOf(token.is_bound ? 1 : 0)},
                        {"filters", token.is_filtered ? Value::Array({HexOf(1)}) : Value()},
                        {"not_after", token.not_after_ms}});
    tokens_[TokenIdOf(TokenHash(token.text))] = token;
  }

  void ChangeToken() {
    auto& [id, token] = turns_.Among(tokens_);
    const std::string verb = turns_.Pick({"revoke", "suspend", "reinstate", "reinstate"});
    if (verb != "revoke" && turns_.OneIn(4)) {
      hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/tokens/" + verb, {{"all", true}}));
      hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/tokens/reinstate", {{"token", owner_}}));
      for (auto& one : tokens_) one.second.is_suspended = verb == "suspend";
      return;
    }
    const Document name = verb == "revoke" && turns_.OneIn(2) ? Document{{"id", id}}
                                                              : Document{{"token", token.text}};
    turns_.Same(OutcomeOf(hub_.Post(LoneHub::kAdmin, "/v1/tokens/" + verb, name)),
                token.is_revoked ? "404 E_NOT_FOUND" : "200", "outcome for a token");
    token.is_revoked |= verb == "revoke";
    token.is_suspended = verb == "suspend";
  }

  void ListTokens() {
    const std::string tenant = turns_.Pick({"", "t", "t2"});
    const std::string space = turns_.Pick({"", "n", "n2"});
    std::string expected;
    for (const auto& [id, token] : tokens_) {
      if (!token.is_revoked && (tenant.empty() || tenant == token.tenant) &&
          (space.empty() || space == token.space || token.space == "*"))
        absl::StrAppend(&expected, id, token.is_suspended ? " suspended " : " ");
    }
    std::string found;
    std::string after;
    do {
      const int limit = 1 + turns_.Below(4);
      const Document page = hub_.Granted(
          hub_.Post(LoneHub::kAdmin, "/v1/tokens/list",
                    {{"tenant", tenant}, {"ns", space}, {"limit", limit}, {"after", after}}));
      for (const Document& one : ListAt(page, "tokens")) {
        if (tokens_.contains(TextAt(one, "id")))
          absl::StrAppend(&found, TextAt(one, "id"),
                          NumberAt(one, "suspended") == 1 ? " suspended " : " ");
      }
      turns_.Expect(std::ssize(ListAt(page, "tokens")) <= limit &&
                        (after.empty() || TextAt(page, "next") != after),
                    "a page of tokens is too long or repeats");
      after = TextAt(page, "next");
    } while (!after.empty() && !turns_.has_failed());
    turns_.Same(found, expected, "list of tokens");
  }

  std::string Predict(const Route& route, const Token& token) const {
    if (route.Needs("open")) return "200";
    const bool has_expired = token.not_after_ms != 0 && token.not_after_ms < hub_.now_ms;
    if (route.Needs("root") || token.is_revoked || token.is_suspended || has_expired)
      return "401 E_AUTH";
    if (route.rule.needs.empty()) return "200";
    if (token.is_filtered && (route.path == "/v1/schemas" || route.path == "/v1/erase"))
      return "403 E_FORBIDDEN";
    if (token.tenant != "t") return "403 E_TENANT";
    const auto has = [&](const char* name) {
      return std::ranges::count(token.permissions, name) > 0;
    };
    bool is_allowed = std::ranges::all_of(
        kPermissions, [&](const char* name) { return has(name) || !route.Needs(name); });
    is_allowed |= route.path == "/v1/catalog" && has("admin");
    is_allowed &=
        token.space == "*" || token.space == TextAt(route.body, "ns") || route.Needs("audit");
    is_allowed &=
        !(token.is_filtered && route.Needs("plain")) && !(token.is_bound && route.Needs("unbound"));
    return is_allowed ? route.rule.outcome : "403 E_FORBIDDEN";
  }

  edge::HttpRequest Entitled(const Route& route, const Document& body) {
    return hub_.Request(route.Needs("root") ? LoneHub::kAdmin : owner_, route.method, route.path,
                        body);
  }

  // All but the audit trail, receipts, clocks and the note of a reader, which a refusal may change.
  std::string Contents() {
    std::string contents;
    for (const auto& [column, row] : hub_.Rows()) {
      if (column == machine::Column::kPrimary && !absl::StrContains("uqR", row.key[0]) &&
          row.value != EncodeHubNode({}))
        contents.append(row.key).append(row.value);
    }
    return contents;
  }

  std::string Send(const edge::HttpRequest& request) {
    const std::string before = Contents();
    const HubReply reply = hub_.Send(request);
    turns_.Expect(reply.status < 400 || Contents() == before, "a refused request has an effect",
                  request.target);
    turns_.Expect(reply.status < 400 || (reply.status < 500 && !CodeIn(reply).empty()),
                  "a request gets no proper refusal", request.target + request.body);
    return OutcomeOf(reply);
  }

  void Call() {
    const Route& route = turns_.Among(routes_);
    const Token& token = turns_.Among(tokens_).second;
    const bool is_entitled = turns_.OneIn(4);
    const std::string found =
        Send(is_entitled ? Entitled(route, route.body)
                         : hub_.Request(token.text, route.method, route.path, route.body));
    turns_.Same(found, is_entitled ? route.rule.outcome : Predict(route, token),
                "outcome of " + route.path);
  }

  const Route& DrawRouteWithFields() {
    for (;;) {
      if (const Route& route = turns_.Among(routes_); !route.properties.empty()) return route;
    }
  }

  void SendWrongType() {
    const Route& route = DrawRouteWithFields();
    const std::vector<std::string> names = NamesIn(route.properties);
    const std::string& name = turns_.Among(names);
    const std::string type = TextAt(Resolved(Inner(route.properties, name)), "type");
    // Replicas of all releases must accept the same pushes, so they ignore these.
    if (type.empty() ||
        (route.path == "/v1/push" && (name == "lineage" || name == "deletions_follow")))
      return;
    const std::string found =
        Send(Entitled(route, With(route.body, name, type == "boolean" ? Value(1) : Value(true))));
    turns_.Same(found, "400 E_PARSE",
                absl::StrCat("answer to a mistyped ", name, " of ", route.path));
  }

  // What is accepted lands in a namespace of its own.
  void SendJunk() {
    const Route& route =
        turns_.OneIn(4)
            ? *std::ranges::find(routes_, turns_.Pick({"/v1/push", "/v1/catalog"}), &Route::path)
            : DrawRouteWithFields();
    const Document junk = Json(
        "{'all': [null, -1, 0, 1.5, 1001, 9000000000000000000, false, '', 'A_z.0-', '-', 'g.1', "
        "'0000000000000001.x', '000000000000000G', [], [1], ['x'], [{}], {}, {'$x': 1}, {'a': "
        "{'$x': 1}}]}");
    const Document values = Inner(junk, "all");
    const std::optional<Value> value =
        values.Find(absl::StrCat(turns_.Below(NamesIn(values).size() + 3)));
    Document body = TextAt(route.body, "ns") == "n"
                        ? With(route.body, "ns", absl::StrCat("junk", ++serial_))
                        : route.body;
    if (route.path == "/v1/push")
      body =
          With(body, "mutations",
               Value::Array({Json(
                   "{'nseq': 1, 'coll': 'c', 'id': 1, 'rev': '000000000002-0000-0000000000000002', "
                   "'resolves': ['000000000001-0000-0000000000000002'], 'op': 'put', 'doc': "
                   "{'_id': 1}, 'meta': {'updated_at': 1}}")}));
    if (route.path == "/v1/catalog") {
      const char* const setting =
          turns_.Pick({"fields", "language", "unique", "only", "expire_after_seconds",
                       "expire_after_ms", "schema"});
      const bool is_index = turns_.OneIn(2);
      body = With(
          body, "changes",
          Value::Array({Document{
              {"coll", "c"},
              {"index", is_index ? "i" : ""},
              {"spec", With(Json(is_index ? "{'fields': {'a': 1}}" : "{}"), setting, value)}}}));
      Send(Entitled(route, body));
    }
    const std::vector<std::string> names = NamesIn(route.properties);
    Send(Entitled(route, turns_.OneIn(2) ? WithJunk(turns_, body, value)
                                         : With(body, turns_.Among(names), value)));
  }

  void SendWrongHttp() {
    const Route& route = DrawRouteWithFields();
    edge::HttpRequest request = Entitled(route, route.body);
    edge::HttpRequest cut = request;
    cut.body.resize(turns_.Below(cut.body.size()));
    turns_.Same(Send(cut), "400 E_PARSE", "answer to a truncated body");
    turns_.Same(Send(Entitled(route, {{"x", 1}, {"x", 1}})), "400 E_PARSE",
                "answer to a repeated field");
    turns_.Same(Send(hub_.Request("", route.method, route.path, route.body)), "401 E_AUTH",
                "answer without a token");
    cut.headers = {};
    cut.headers.Add(kProtocolHeader, "2");
    turns_.Same(Send(cut), "400 E_PROTOCOL", "answer to another protocol");
    request.method = "DELETE";
    const std::string found = Send(request);
    turns_.Expect(found == "405 E_METHOD" || found == "404 E_NOT_FOUND",
                  "an unknown method is served", found);
  }

  void TryGate() {
    const Route& route = turns_.Among(routes_);
    edge::HttpRequest request = Entitled(route, route.body);
    const std::string host = turns_.Pick({"hub", "hub", "other"});
    const std::string origin = turns_.Pick({"https://app", "https://other"});
    request.headers.Add("Host", host);
    request.headers.Add("Origin", origin);
    HubServiceOptions options;
    options.limits = {.request_bytes = std::ssize(request.body) - turns_.Below(2),
                      .audit_log = turns_.OneIn(2),
                      .hosts = {"hub"},
                      .origins = {"https://app"}};
    hub_.Serve(options);
    const bool is_large =
        !request.body.empty() && std::ssize(request.body) > options.limits.request_bytes;
    turns_.Same(Send(request),
                host != "hub" ? "421 E_HOST"
                : is_large    ? "413 E_TOO_LARGE"
                              : route.rule.outcome,
                "outcome at the gate");
    request.method = "OPTIONS";
    request.body.clear();
    const edge::HttpResponse response = hub_.handler().Handle(turns_.fiber, request);
    if (host == "hub") {
      turns_.Expect(
          absl::StrContains(std::string(response.headers.Find("Allow").value_or("")), route.method),
          "a preflight omits the method", route.path);
      turns_.Same(response.headers.Find("Access-Control-Allow-Origin").has_value(),
                  origin == "https://app", "answer to an origin");
    }
    hub_.Serve();
  }

  void TryRate() {
    const int rate = 1 + turns_.Below(3);
    const bool is_of_token = turns_.OneIn(2);
    const std::string token = hub_.MakeToken({{"rate", is_of_token ? rate : 0}});
    HubServiceOptions options;
    options.limits.user_rate = is_of_token ? 0 : rate;
    hub_.Serve(options);
    hub_.is_flaky = false;
    for (int i = 0; i <= rate + 1; ++i) {
      const Route& route = *std::ranges::find(
          routes_, turns_.Pick({"/v1/push", "/v1/pull", "/v1/find"}), &Route::path);
      turns_.Same(Send(hub_.Request(token, route.method, route.path, route.body)),
                  i == rate ? "429 E_RATE" : "200", "outcome under a rate");
      hub_.Granted(hub_.Get(LoneHub::kAdmin, "/v1/retention", {}));
      if (i == rate) turns_.fiber.SleepFor(Milliseconds(1001));
    }
    hub_.is_flaky = true;
    hub_.Serve();
  }

  void TryReadiness() {
    const replica::ReplicaStatus well = hub_.status;
    const std::string cause = turns_.Pick({"no leader", "full", "fetched"});
    if (cause == "no leader") hub_.status.leader = NodeId(0);
    hub_.status.no_space = cause == "full";
    hub_.status.awaits_state = cause == "fetched";
    const HubReply reply = hub_.Get("", "/ready", {});
    turns_.Expect(reply.status == 503 && absl::StrContains(TextAt(reply.body, "reason"), cause),
                  "a node hides why it is not ready", cause);
    hub_.status = well;
  }

  void TryLongPoll() {
    const std::string space = absl::StrCat("poll", ++serial_);
    const bool is_news = turns_.OneIn(2);
    const Document put{{"ns", is_news ? space : "elsewhere"}, {"coll", "c"}, {"doc", Document()}};
    const edge::HttpRequest write = hub_.Request(owner_, "POST", "/v1/put", put);
    hub_.is_flaky = false;
    fiber::Scope writer(turns_.environment.scheduler);
    writer.Spawn("client", [&](Fiber& fiber) {
      fiber.SleepFor(Milliseconds(100));
      turns_.Same(hub_.handler().Handle(fiber, write).status, 200, "status of a write");
    });
    const MonoTime begun = turns_.fiber.now();
    const Document page = hub_.Granted(
        hub_.Get(owner_, "/v1/changes", {{"tenant", "t"}, {"ns", space}, {"wait_ms", 1000}}));
    turns_.Same(ListAt(page, "changes").size(), is_news ? 1U : 0U, "changes of a long poll");
    turns_.Same((turns_.fiber.now() - begun) / Milliseconds(100), is_news ? 1 : 10,
                "tenths of a second that a long poll takes");
    hub_.is_flaky = true;
  }

  Turns& turns_;
  LoneHub hub_{turns_, turns_.Pick({4U, 5U})};
  const std::string owner_ = hub_.MakeToken();
  Document schemas_;
  std::vector<Route> routes_;
  std::map<std::string, Token> tokens_;  // by id
  int serial_ = 0;
};

}  // namespace

void RunRoutes(Turns& turns) { RouteRun(turns).Run(); }

}  // namespace lockstep::docs::alone
