// MCP's messages on stdio and HTTP. A valid exchange gets at most one defect.
#include <array>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/mcp/embedding_endpoint.h"
#include "docs-memory/mcp/http_endpoint.h"
#include "docs-memory/mcp/server.h"
#include "docs-memory/mcp/tools.h"
#include "docs-memory/query/near.h"
#include "workloads/documents/commands/checks.h"
#include "workloads/documents/commands/session.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"

namespace lockstep::docs::queries {
namespace {

constexpr char kNewestVersion[] = "2026-07-28";

// [HTTP status, error code, id]
Term OutcomeOf(int status, const std::string& json) {
  const Term body = ValueFromJson(json);
  return Term::Array({status, body["error"]["code"], body["id"]});
}

Term OutcomeOf(const mcp::Response& response) {
  return OutcomeOf(response.http_status, response.json);
}

Term MetaOf(const std::string& version) {
  return Document{{"io.modelcontextprotocol/protocolVersion", version},
                  {"io.modelcontextprotocol/clientCapabilities", Document()}};
}

void CheckStdio(Trial& trial, mcp::Tools& tools, const Term& message, bool is_legacy) {
  const Term id = message["id"];
  const Term params = message["params"];
  const Term call = message.With("method", "tools/call");
  const std::string json = message.Show();
  const std::pair<std::string, Terms> exchanges[] = {
      {message.With("id", {}).Show(), {202, {}, {}}},
      {message.With("method", {}).With(trial.Text("result | error"), 1).Show(), {202, {}, {}}},
      {message.With(trial.Text("jsonrpc | method | params"), 1).Show(), {400, -32600, id}},
      {message.With("id", trial.Draw("1.5 | null")).Show(), {400, -32600, {}}},
      {trial.Text("1 | []"), {400, -32600, {}}},
      {message.With("method", is_legacy ? "x" : trial.Text("ping | initialize")).Show(),
       {is_legacy ? 200 : 404, -32601, id}},
      {message.With("params", params.With("_meta", MetaOf("2030-01-01"))).Show(),
       {400, -32022, id}},
      {message.With("params", {}).With("method", "server/discover").Show(), {400, -32602, id}},
      {message.With("params", {}).With("method", "initialize").Show(), {200, -32602, id}},
      {call.With("params",
                 Merge(params, trial.Draw("{'name': 1} | {'name': 'x'} | {'arguments': 1}")))
           .Show(),
       {200, -32602, id}},
      {absl::StrCat(R"({"a": "\\\"}\\",)", json.substr(1, json.size() - 2),
                    R"(, "b": [{"id": 9, "id": 9}], "id": x})"),
       {400, -32700, id}}};
  const auto [text, outcome] = trial.Pick(exchanges);
  trial.Note(text);
  trial.Same("response", OutcomeOf(mcp::HandleMessage(tools, text)), Term::Array(outcome));

  const Term result = Term(ValueFromJson(mcp::HandleMessage(tools, json).json))["result"];
  const std::string method = message["method"].text();
  const Term version =
      params["protocolVersion"] == kNewestVersion ? "2025-11-25" : params["protocolVersion"];
  trial.Same(
      "result",
      Term::Array({result.exists(), result["resultType"].exists(), result["ttlMs"].exists(),
                   result["tools"].exists(), result["content"].exists(),
                   result["protocolVersion"]}),
      Term::Array({true, !is_legacy, !is_legacy && method != "tools/call", method == "tools/list",
                   method == "tools/call", method == "initialize" ? version : Term()}));
}

void CheckBatch(Trial& trial, mcp::Tools& tools) {
  const Term ping = trial.Draw("{'jsonrpc': '2.0', 'method': 'ping'`, 'id': 1`}");
  const size_t count = trial.Pick(std::array<size_t, 4>{1, 2, 32, 33});
  const mcp::MirroredHeaders headers{trial.Text("2025-03-26 | 2025-03-26 | 2025-06-18"), "", ""};
  const mcp::Response response =
      mcp::HandleMessage(tools, Term::Array(Terms(count, ping)).Show(), &headers);
  const bool is_allowed = count <= 32 && headers.version == "2025-03-26";
  trial.Same("status of a batch", response.http_status,
             !is_allowed           ? 400
             : ping["id"].exists() ? 200
                                   : 202);
  if (response.http_status == 200)
    trial.Same("batch", ValueFromJson(response.json),
               Term::Array(Terms(count, Without(ping, "method").With("result", Document()))));
}

int ExpectedHttpStatus(const Term& defect, bool has_token, const Term& message) {
  if (defect["Host"].exists()) return has_token ? 200 : 403;
  if (defect["Origin"] == "http://other") return 403;
  if (defect["Authorization"].exists()) return has_token ? 401 : 200;
  if (defect["Content-Type"].exists()) return 415;
  if (defect["path"].exists()) return 404;
  if (defect["method"].exists()) return 405;
  const bool has_other_name =
      defect["Mcp-Name"].exists() && defect["Mcp-Name"] != "=?base64?c3VtbWFyeQ==?=";
  const bool differs =
      defect["Mcp-Method"].exists() || (has_other_name && message["method"] == "tools/call");
  return defect["MCP-Protocol-Version"].exists() || (differs && message["params"]["_meta"].exists())
             ? 400
             : 200;
}

// The handler is called directly, without a connection.
void CheckHttp(Session& session, mcp::Tools& tools, const Term& message, bool is_legacy) {
  Trial& trial = session.trial;
  const bool has_token = trial.OneIn(2);
  const Term defect = trial.Draw("<http-change>");
  const Term headers = trial
                           .Draw(
                               "{'Host': 'localhost', 'Authorization': 'Bearer t', 'Content-Type': "
                               "'application/JSON` ; charset=utf-8`', 'Mcp-Name': 'summary'}")
                           .With("Mcp-Method", message["method"])
                           .With("MCP-Protocol-Version", is_legacy ? "2025-06-18" : kNewestVersion);
  edge::HttpRequest request{defect["method"].Or("POST").text(),
                            defect["path"].Or(trial.Text("/mcp`/`")).text(),
                            {},
                            message.Show()};
  for (const auto& [name, value] : Merge(headers, defect).members())
    request.headers.Add(name, value.text());
  const edge::HttpResponse response = mcp::HttpEndpoint(tools, session.core.environment().offload,
                                                        {has_token ? "t" : "", {"http://listed"}})
                                          .Handle(session.fiber, request);
  const int status = ExpectedHttpStatus(defect, has_token, message);
  const auto has = [&](const char* name) { return response.headers.Find(name).has_value(); };
  trial.Same("HTTP response",
             Term::Array({response.status, Term(FromJson(response.body))["result"].exists(),
                          has("Content-Type"), has("WWW-Authenticate"), has("Allow")}),
             Term::Array({status, status == 200, true, status == 401, status == 405}));
}

void CheckEmbeddingResponse(Trial& trial) {
  const auto vectors = mcp::ParseEmbeddings(trial.DrawFallibly("<embeddings>").Show(), 2);
  if (trial.Parsed(vectors.status()))
    trial.Same("vectors", Term::List(*vectors), Term::Array({VectorOf({1}), VectorOf({2})}));
}

}  // namespace

void CheckMessages(Session& session) {
  Trial& trial = session.trial;
  int64_t now_ms = 0;
  // Offloaded work must not suspend, so these tools have no store.
  mcp::Tools tools(
      [](const Document&) {
        return Document{{"ok", 1}};
      },
      [&] { return now_ms; }, {.calls_per_second_max = 2});
  for (const int64_t time : {0, 1, 999, 1000, 1001, 1999}) {
    now_ms = time;
    trial.Same("throttling", Term(tools.Call("summary", {}))["isError"].is_true(),
               time % 1000 == 999);
  }
  const bool is_legacy = trial.OneIn(2);
  const Term params =
      trial.Draw("{'name': 'summary'`, 'arguments': {}`, 'protocolVersion': <version>}")
          .With("_meta", is_legacy ? Term() : MetaOf(kNewestVersion));
  const Term method = trial.Draw(is_legacy ? "'initialize' | 'ping' | 'tools/list' | 'tools/call'"
                                           : "'server/discover' | 'tools/list' | 'tools/call'");
  const Term message = Term::Object({{"jsonrpc", "2.0"},
                                     {"id", trial.Draw("<digit> | <string>")},
                                     {"method", method},
                                     {"params", params}});
  CheckStdio(trial, tools, message, is_legacy);
  CheckHttp(session, tools, message, is_legacy);
  CheckBatch(trial, tools);
  if (trial.OneIn(100)) {
    const std::string large = message.Show().append(mcp::kMessageBytesMax, ' ');
    trial.Same("response", OutcomeOf(mcp::HandleMessage(tools, large)),
               Term::Array({413, -32600, message["id"]}));
  }
  CheckEmbeddingResponse(trial);
}

}  // namespace lockstep::docs::queries
