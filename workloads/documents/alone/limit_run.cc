// RunLimits of runs.h.
#include <algorithm>
#include <functional>
#include <map>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/hub/hub_node.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/hub/suspended_tokens.h"
#include "docs-memory/sync/definitions.h"
#include "framework/edge/http/http_streams.h"
#include "framework/node/node_options.h"
#include "workloads/documents/alone/lone_hub.h"
#include "workloads/documents/alone/runs.h"

namespace lockstep::docs::alone {
namespace {

class LimitTurn final {
 public:
  explicit LimitTurn(Turns& turns) : turns_(turns) {}

  // A setting that the hub lists and that has no range here fails the run.
  void SetRetention() {
    constexpr int64_t kCenturyMs = int64_t{100} * 366 * 24 * kHourMs;
    const std::map<std::string, std::pair<int64_t, int64_t>> ranges = {
        {"tombstones_ms", {1, kCenturyMs}},
        {"node_ttl_ms", {1, kCenturyMs}},
        {"history_ms", {1, kCenturyMs}},
        {"versions_max", {11, 1'000'000}}};
    Document policy = Retention();
    for (const std::string& name : NamesIn(policy)) {
      if (!turns_.Expect(ranges.contains(name), "a retention setting has no range", name)) return;
      const auto [low, high] = ranges.at(name);
      const int64_t inner = low + (high >> (1 + turns_.Below(42)));
      const int64_t value = turns_.Pick({low - 1, low, inner, inner, high, high + 1});
      const Document wanted = With(policy, name, value);
      const bool is_valid = value >= low && value <= high &&
                            NumberAt(wanted, "node_ttl_ms") <= NumberAt(wanted, "tombstones_ms");
      turns_.Same(OutcomeOf(hub_.Post(LoneHub::kAdmin, "/v1/retention", {{name, value}})),
                  is_valid ? "200" : "400 E_PARSE", "answer to " + name);
      if (is_valid) policy = wanted;
      turns_.Same(NumberAt(Retention(), name), NumberAt(policy, name), name);
    }
    Expect("put", "{'doc': {'_id': 1}}", "200");
    Expect("delete", "{'filter': {'_id': 1}}", "200");
    turns_.Same(hub_.Retain(),
                std::min(NumberAt(policy, "history_ms"), NumberAt(policy, "tombstones_ms")),
                "time to the next retention");
  }

  // A new option breaks these bindings, and so has to be drawn. The run `users` has app_tokens.
  void SetOptions() {
    HubServiceOptions options;
    auto& [admin, push_timeout, read_timeout, limits, tenant_bytes, space_bytes, app_tokens] =
        options;
    auto& [request_bytes, quota_bytes, user_rate, audit_log, hosts, origins] = limits;
    for (Duration* timeout : {&push_timeout, &read_timeout})
      *timeout = Milliseconds(1 << turns_.Below(24));
    for (int64_t* limit : {&tenant_bytes, &space_bytes, &quota_bytes, &request_bytes, &user_rate}) {
      const int64_t large = INT64_MAX >> turns_.Below(50);
      *limit = turns_.Pick<int64_t>({0, 0, large, large, INT64_MAX, 1});
    }
    audit_log = turns_.OneIn(2);
    if (turns_.OneIn(2)) hosts = origins = {"*"};
    hub_.Serve(options);
    if (request_bytes == 1) return Expect("put", "{'doc': {}}", "413 E_TOO_LARGE");
    Expect("put", "{'doc': {}}", "200");
    const bool is_full = tenant_bytes == 1 || space_bytes == 1 || quota_bytes == 1;
    if (user_rate == 1) Expect("put", "{'doc': {}}", "429 E_RATE");
    turns_.fiber.SleepFor(Seconds(2));
    Expect("put", "{'doc': {}}", is_full ? "507 E_QUOTA" : "200");
    turns_.fiber.SleepFor(Seconds(2));
    Expect("delete", "{'filter': {}, 'all': true}", "200");
  }

  void BreakRules() {
    Expect("put", "{'doc': {'_id': 1}, 'request_id': 'r'}", "200");
    Expect("put", "{'doc': {'_id': 2}, 'request_id': 'r'}", "422 E_REQUEST_ID");
    Expect("put", "{'docs': [{'_id': 2}, {'_id': 2}]}", "400 E_DUPLICATE_ID");
    Expect("put", "{'docs': [{}, {}], 'expect_rev': '000000000001-0000-0000000000000002'}",
           "400 E_PARSE");
    Expect("update", "{'filter': {'_id': 1, 'n': 1}, 'update': {'$set': {'m': 1}}, 'upsert': true}",
           "400 E_DUPLICATE_ID");
    Expect("find", "{'filter': {'$text': {'$search': 'x'}}}", "400 E_NO_INDEX");
    const Value many = BuildArray(std::vector<Value>(1001, Value(Document())));
    turns_.Same(OutcomeOf(Post("put", {{"docs", many}})), "413 E_TOO_LARGE",
                "answer to many documents");
    const auto share = [this](const std::string& token, const char* rule) {
      const Document change{{"coll", "c"}, {"spec", Document{{rule, true}}}};
      return OutcomeOf(
          hub_.Post(token, "/v1/catalog",
                    {{"tenant", "t"}, {"ns", "default"}, {"changes", Value::Array({change})}}));
    };
    if (hub_.version() < 5)
      turns_.Same(share(token_, "merge_fields"), "409 E_UPGRADE", "answer to an early policy");
    turns_.Same(share(hub_.MakeToken({{"filters", Value::Array({HexOf(1)})}}), "append_only"),
                "403 E_FORBIDDEN", "answer to a filtered token's policy");
    turns_.Same(share(token_, "append_only"), "200", "answer to a policy");
    Expect("put", "{'doc': {'_id': 1, 'n': 1}}", "409 E_APPEND_ONLY");
    turns_.Same(ListAt(Post("find", Json("{'filter': {}}")).body, "documents").size(), 1U,
                "number of documents");
  }

  // A receipt lasts for a day of elapsed time, however the wall clock jumps.
  void AgeReceipt() {
    const Document put = Json("{'doc': {}, 'request_id': 'r'}");
    const edge::HttpRequest request =
        hub_.Request(token_, "POST", "/v1/put", With(put, "coll", "c"));
    hub_.Granted(hub_.Send(request));
    hub_.now_ms += turns_.Pick<int64_t>({0, 100 * kHourMs});
    const int hours = turns_.Pick({1, 24, 26});
    for (int i = 0; i < 2 * hours; ++i) {
      hub_.now_ms += kHourMs / 2;
      hub_.Command("retention", {{"elapsed_ms", kHourMs / 2}});
    }
    turns_.Same(NumberAt(hub_.Granted(hub_.Send(request)), "replayed") == 1, hours <= 24,
                "presence of a receipt");
  }

  // What a wrong clock has stamped ages from the correction on.
  void SetClockBack() {
    hub_.Granted(
        hub_.Post(LoneHub::kAdmin, "/v1/retention", {{"tombstones_ms", 10}, {"node_ttl_ms", 5}}));
    hub_.now_ms += kHourMs;
    Expect("push", "{'node': '0000000000000002'}", "200");
    Expect("put", "{'docs': [{}, {}]}", "200");
    Expect("delete", "{'filter': {}, 'all': true}", "200");
    hub_.now_ms -= kHourMs;
    turns_.Same(hub_.Retain(), 10, "time to the next retention");
    hub_.now_ms += 10;
    hub_.Retain();
    turns_.Same(NumberAt(hub_.Read("usage", {{"owner", "t"}}), "bytes"), 0,
                "size of the tombstones");
  }

  void ListenUntilRevoked() {
    Expect("put", "{'docs': [{'_id': 1, '_n': 7}, {'_id': 2}]}", "200");
    Expect("delete", "{'filter': {'_id': 2}}", "200");
    edge::HttpRequest request{"GET", "/v1/changes?tenant=t&ns=default&format=plain", {}, ""};
    request.headers.Add("Authorization", "Bearer " + token_);
    request.headers.Add("Accept", "text/event-stream");
    edge::HttpResponse stream = hub_.handler().Handle(turns_.fiber, request);
    if (!turns_.Expect(stream.more != nullptr, "a listener is refused", stream.body)) return;
    stream.body += stream.more(turns_.fiber).value_or("");
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/tokens/revoke", {{"token", token_}}));
    stream.body += stream.more(turns_.fiber).value_or("");
    turns_.Expect(!stream.more(turns_.fiber), "a stream outlives its token");
    std::erase(stream.body, ' ');
    for (const char* part :
         {R"({"coll":"c","id":1,"rev":)", R"("deleted":false,"doc":{"_id":1,"_n":7}})",
          R"("deleted":true})", "event:error", "E_AUTH"})
      turns_.Expect(absl::StrContains(stream.body, part), "events lack a part", part);
    request.target += "er";
    turns_.Same(hub_.Send(request).status, 400, "answer to an unknown format");
  }

  // An id is sent only when the position moves, and resumes exactly after the events before it.
  void ResumeEvents() {
    std::vector<uint64_t> wanted;  // sequences
    const uint64_t last = 1 + turns_.Below(6);
    for (uint64_t sequence = 1; sequence <= last; ++sequence) {
      const char* const collection = turns_.Pick({"c", "d"});
      hub_.Granted(hub_.Post(token_, "/v1/put", {{"coll", collection}, {"doc", Document()}}));
      if (collection[0] == 'c') wanted.push_back(sequence);
    }
    std::vector<std::string> ids = Listen("", wanted, last);
    if (ids.empty()) return;
    const std::string& id = turns_.Among(ids);
    std::erase_if(wanted, [&](uint64_t sequence) { return sequence <= CheckpointOf(id); });
    Listen(id, wanted, last);
  }

  // The characters lie at both ends of each allowed range, and next to them.
  void SpellNames() {
    for (const char c : std::string("/09:@AZ[`az{_.-,")) {
      const bool is_first = turns_.OneIn(2);
      const bool is_valid = absl::StrContains(is_first ? "09AZaz" : "09AZaz_.-", c);
      const std::string space = std::string(is_first ? 0 : 1, 'n') + c;
      turns_.Same(OutcomeOf(hub_.Post(token_, "/v1/pull", {{"tenant", "t"}, {"ns", space}})),
                  is_valid ? "200" : "400 E_PARSE", "answer to the namespace " + space);
    }
    for (const char* body : {"{}", "{'all': false}", "{'all': true, 'token': 'x'}"})
      turns_.Same(OutcomeOf(hub_.Post(LoneHub::kAdmin, "/v1/tokens/suspend", Json(body))),
                  "400 E_PARSE", "answer to a suspension that names nothing");
  }

  void OmitOwnDocument() {
    constexpr uint64_t kNode = uint64_t{1} << 32;
    PushRequest push{"t", "default", kNode, 0, 0, 0, {}};
    const uint64_t heads = 1 + turns_.Below(2);
    for (uint64_t i = 1; i <= heads; ++i) {
      push.changes = {
          {i, "c", 1, {{{i, 0, kNode}, false, 0, 0, Document{{"_id", 1}}.bytes()}, {}, {}}}};
      hub_.Granted(hub_.Post(token_, "/v1/push", Encode(push)));
    }
    for (const uint64_t node : {kNode, 2 * kNode}) {
      const Document page = hub_.Granted(hub_.Post(
          token_, "/v1/pull",
          {{"tenant", "t"}, {"ns", "default"}, {"node", HexOf(node)}, {"omit_own", true}}));
      turns_.Same(absl::StrContains(page.bytes(), "omitted"), node == kNode && heads == 1,
                  "omission of a document");
    }
    const std::string metrics =
        hub_.handler().Handle(turns_.fiber, {"GET", "/metrics", {}, ""}).body;
    const std::map<std::string, uint64_t> gauges = {
        {"scopes", 1},       {"nodes", 1},
        {"sequence", heads}, {"lag", heads},
        {"verdicts", heads}, {"has_leader", 1},
        {"is_leader", 1},    {"applied_index", hub_.status.applied.value()}};
    for (const auto& [name, value] : gauges)
      turns_.Expect(absl::StrContains(metrics, absl::StrCat("\ndocs_hub_", name, " ", value, "\n")),
                    "a gauge is wrong", name);
    const std::string probe =
        hub_.handler().Handle(turns_.fiber, {"GET", "/readyz/failing", {}, ""}).body;
    turns_.Expect(probe == "[+]a ok\n[-]b failed: run lockstep doctor\n",
                  "a probe shows more than its checks", probe);
  }

  void DescribeIndex() {
    Document spec = Json("{'fields': {'text': 'text'}}");
    if (turns_.OneIn(2)) spec = With(spec, "language", turns_.Pick({"english", "german"}));
    if (turns_.OneIn(2)) spec = With(spec, "fold_accents", true);
    if (turns_.OneIn(3))
      spec = Json(turns_.Pick(
          {"{'fields': {'n': 1}, 'sparse': true}", "{'fields': {'n': 1}, 'only': {'m': 1}}"}));
    turns_.Same(RenderJson(turns_.Must(NormalizeSpec({"c", "i"}, spec))), RenderJson(spec),
                "shared form of an index");
  }

  void Restore() {
    hub_.Granted(Post("put", {{"doc", Document()}}));
    const bool keeps_tokens = turns_.OneIn(2);
    replica::NodeOptions options;
    ConfigureHub(options, {}, keeps_tokens);
    store::MemoryStore store;
    const auto group = store.Group(GroupId(1));
    ReplaceAllRows(turns_.fiber, *group, hub_.Rows());
    const auto rows = group->Begin();
    turns_.Ok(options.modules.back()->finish_restore(
        turns_.fiber, {*rows, ClusterId(8), 8, [](const std::string&) {}}));
    turns_.Expect(turns_.Must(AreJwtsSuspended(turns_.fiber, *rows)) != keeps_tokens,
                  "a restore treats JWTs unlike other tokens");
    hub_.Load(ReadAllRows(turns_.fiber, *rows));
    Expect("find", "{'filter': {}}", keeps_tokens ? "200" : "401 E_AUTH");
  }

 private:
  static constexpr int64_t kHourMs = 3'600'000;

  // Reads the events of the collection "c" up to the first heartbeat. Returns the ids.
  std::vector<std::string> Listen(const std::string& from, const std::vector<uint64_t>& wanted,
                                  uint64_t last) {
    edge::HttpRequest request{
        "GET",
        absl::StrCat("/v1/changes?tenant=t&ns=default&coll=c&limit=", 1 + turns_.Below(3)),
        {},
        ""};
    request.headers.Add("Authorization", "Bearer " + token_);
    request.headers.Add("Accept", "text/event-stream");
    request.headers.Add("Last-Event-ID", from);
    edge::HttpResponse stream = hub_.handler().Handle(turns_.fiber, request);
    if (!turns_.Expect(stream.more != nullptr, "a listener is refused", stream.body)) return {};
    for (int left = 10; left > 0 && !stream.body.ends_with(edge::kEventHeartbeat); --left)
      stream.body += stream.more(turns_.fiber).value_or("");
    std::vector<std::string> ids;
    std::vector<uint64_t> told;
    uint64_t position = CheckpointOf(from);
    for (absl::string_view line : absl::StrSplit(stream.body, '\n')) {
      if (absl::StartsWith(line, "event: ")) told.push_back(position);
      if (!absl::ConsumePrefix(&line, "id: ")) continue;
      const uint64_t next = CheckpointOf(ids.emplace_back(line));
      turns_.Expect(next > std::exchange(position, next), "an id does not rise", stream.body);
    }
    turns_.Expect(told == wanted && position == last, "wrong events", stream.body);
    return ids;
  }

  Document Retention() { return hub_.Granted(hub_.Get(LoneHub::kAdmin, "/v1/retention", {})); }
  HubReply Post(const std::string& call, const Document& body) {
    return hub_.Post(token_, "/v1/" + call,
                     With(With(With(body, "tenant", "t"), "ns", "default"), "coll", "c"));
  }
  void Expect(const std::string& call, const std::string& body, const char* outcome) {
    turns_.Same(OutcomeOf(Post(call, Json(body))), outcome,
                absl::StrCat("answer to ", call, " ", body));
  }

  Turns& turns_;
  LoneHub hub_{turns_, turns_.Pick({4U, 5U})};
  const std::string token_ = hub_.MakeToken();
};

}  // namespace

void RunLimits(Turns& turns) {
  turns.Take(40, {{"options", 4, [&] { LimitTurn(turns).SetOptions(); }},
                  {"retention", 4, [&] { LimitTurn(turns).SetRetention(); }},
                  {"rules", 1, [&] { LimitTurn(turns).BreakRules(); }},
                  {"receipt", 1, [&] { LimitTurn(turns).AgeReceipt(); }},
                  {"clock", 1, [&] { LimitTurn(turns).SetClockBack(); }},
                  {"events", 1, [&] { LimitTurn(turns).ListenUntilRevoked(); }},
                  {"names", 1, [&] { LimitTurn(turns).SpellNames(); }},
                  {"own document", 1, [&] { LimitTurn(turns).OmitOwnDocument(); }},
                  {"index", 2, [&] { LimitTurn(turns).DescribeIndex(); }},
                  {"restore", 3, [&] { LimitTurn(turns).Restore(); }}});
  turns.Take(4, {{"event ids", 1, [&] { LimitTurn(turns).ResumeEvents(); }}});
}

}  // namespace lockstep::docs::alone
