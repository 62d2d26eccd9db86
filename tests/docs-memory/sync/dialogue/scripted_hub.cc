#include "tests/docs-memory/sync/dialogue/scripted_hub.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/hub/hub_node.h"
#include "docs-memory/hub/openapi.h"
#include "framework/node/node_options.h"
#include "tests/docs-memory/json.h"
#include "tests/docs-memory/sync/dialogue/notation.h"

namespace lockstep::docs::dialogue {
namespace {

template <typename Message>
absl::StatusOr<Document> Encoded(const absl::StatusOr<Message>& message) {
  if (!message.ok()) return message.status();
  return Encode(*message);
}

absl::StatusOr<Document> Recode(const std::string& kind, std::string_view envelope) {
  if (kind == "push") return Encoded(DecodePushRequest(envelope));
  if (kind == "pull") return Encoded(DecodePullRequest(envelope));
  if (kind == "verdicts") return Encoded(DecodePushAnswer(envelope));
  if (kind == "page") return Encoded(DecodePullAnswer(envelope));
  if (kind == "claims") return Encoded(DecodeClaims(envelope));
  return Encoded(DecodeError(envelope, 400));
}

std::string Shown(const Document& body, const std::string& picked) {
  if (picked.empty() || picked == "*") return " " + ToJson(body);
  if (const auto error = body.Find("error"))
    return absl::StrCat(" ", ToText(FindField(*error, "code").value()), " ",
                        ToText(FindField(*error, "message").value()));
  return PickFields(body.ref(), picked);
}

}  // namespace

std::string SamplesOf(const std::string& metrics) {
  std::string text;
  for (const absl::string_view line : absl::StrSplit(metrics, '\n', absl::SkipEmpty())) {
    if (line[0] != '#') absl::StrAppend(&text, " ", line);
  }
  return text;
}

ScriptedHub::ScriptedHub(Script& script) : script_(script) {
  Serve("");
  script.Add("serve", [this](Fiber&, const std::string& origins) { Serve(origins); });
  script.Add("clock", [this](Fiber&, std::string ms) { host_.SetClock(TakeNumber(ms)); });
  script.Add("pick", [this](Fiber& fiber, std::string line) {
    const std::string names = TakeWord(line);
    if (picked_.empty()) picked_ = names;
    script_.Run(fiber, std::move(line));
  });
  script.Add("keep", [this](Fiber&, const std::string& name) {
    script_.Define(name, std::string(last_body_.Find(name).value().string()));
  });
  script.Add("decode", [this](Fiber&, std::string rest) {
    const std::string kind = TakeWord(rest);
    const std::string picked = std::exchange(picked_, "");
    const auto again = Recode(kind, Json(JsonOf(rest)).view());
    script_.Print(again.ok() ? "OK" + Shown(*again, picked)
                             : std::string(again.status().message()));
  });
  AddHttpCommands();
  AddMachineCommands();
}

void ScriptedHub::AddHttpCommands() {
  for (const char* method : {"GET", "POST", "PUT", "OPTIONS"})
    script_.Add(method, [this, method](Fiber& fiber, std::string rest) {
      Request(fiber, method, std::move(rest));
    });
  script_.Add("as", [this](Fiber& fiber, std::string line) {
    headers_.emplace("Authorization", "Bearer " + TakeWord(line));
    script_.Run(fiber, std::move(line));
  });
  script_.Add("with", [this](Fiber& fiber, const std::string& line) {
    const size_t equals = line.find('=');
    const size_t end = line.find(" | ");
    headers_.emplace(line.substr(0, equals), line.substr(equals + 1, end - equals - 1));
    script_.Run(fiber, line.substr(end + 3));
  });
  script_.Add("more", [this](Fiber& fiber, const std::string&) {
    script_.Print(stream_.more(fiber).value_or("the stream ends"));
  });
  script_.Add("refuse", [this](Fiber&, const std::string& status) {
    script_.Print(Describe(service_->Refuse({std::stoi(status), "why"}), ""));
  });
}

void ScriptedHub::AddMachineCommands() {
  script_.Add("apply",
              [this](Fiber& fiber, const std::string& rest) { CallMachine(fiber, true, rest); });
  script_.Add("query",
              [this](Fiber& fiber, const std::string& rest) { CallMachine(fiber, false, rest); });
  script_.Add("token", [this](Fiber& fiber, std::string rest) {
    const Document body{{"hash", Value::Binary(0, TokenHash(TakeWord(rest)))},
                        {"claims", Json(JsonOf(rest))}};
    const auto result = group_.Propose(fiber, Encode(HubCall{"token", "", 0xe, 0, body}),
                                       kNoDeadline, machine::Purpose::kRequest);
    CHECK_EQ(DecodeReply(result.value()).value().status, 200);
  });
}

void ScriptedHub::Serve(std::string origins) {
  HubServiceOptions options{.admin_token_hash = TokenHash("root")};
  while (!origins.empty()) options.limits.origins.push_back(TakeWord(origins));
  replica::NodeOptions node;
  ConfigureHub(node, options);
  CHECK(node.make_machine() != nullptr);
  node.modules.back()->start({Group(group_), host_.environment(), true,
                              node.client_port.budget.large_bytes_max(), modules_});
  service_ = modules_.back()->ServeHttp(no_pages_, nullptr);
}

void ScriptedHub::Request(Fiber& fiber, const std::string& method, std::string rest) {
  const std::string picked = std::exchange(picked_, "");
  edge::HttpRequest request;
  request.method = method;
  request.target = TakeWord(rest);
  request.body = JsonOf(rest);
  headers_.emplace("Authorization", "Bearer all");
  headers_.emplace(kProtocolHeader, kProtocolVersion);
  for (const auto& [name, value] : std::exchange(headers_, {})) {
    if (value != "none") request.headers.Add(name, value);
  }
  const edge::HttpResponse response = service_->Handle(fiber, request);
  if (response.more) stream_ = response;
  script_.Print(Describe(response, picked));
}

void ScriptedHub::CallMachine(Fiber& fiber, bool is_command, std::string rest) {
  const std::string picked = std::exchange(picked_, "");
  const HubCall call{TakeWord(rest), TokenHash("all"), 0, host_.now_ms(), Json(JsonOf(rest))};
  const std::string bytes = call.what == "raw" ? call.body.bytes() : Encode(call);
  const auto result =
      is_command ? group_.Propose(fiber, bytes, kNoDeadline, machine::Purpose::kRequest)
                 : group_.Query(fiber, bytes, replica::Consistency::kSerializable, kNoDeadline);
  if (!result.ok()) return script_.Print(result.status().ToString());
  const HubReply reply = DecodeReply(*result).value();
  script_.Print(absl::StrCat(reply.status, Shown(reply.body, picked)));
}

std::string ScriptedHub::Describe(const edge::HttpResponse& response, const std::string& picked) {
  std::string text = absl::StrCat(response.status);
  for (const auto& [name, value] : response.headers.all()) {
    if (value != kJsonType) absl::StrAppend(&text, " (", name, ": ", value, ")");
  }
  if (response.body.empty()) return text;
  const std::string_view type = response.headers.Find("Content-Type").value();
  if (response.body == HubOpenApi()) return text + " openapi.json";
  if (type.starts_with("text/plain")) return text + SamplesOf(response.body);
  if (type == "text/event-stream") return text + " " + response.body;
  const auto body = type == kBsonType ? ParseDocument(response.body) : FromJson(response.body);
  if (!body.ok()) return absl::StrCat(text, " WRONG: ", body.status().message());
  last_body_ = *body;
  const bool is_verbatim = type == kJsonType && (picked.empty() || picked == "*");
  return text + (is_verbatim ? " " + response.body : Shown(*body, picked));
}

}  // namespace lockstep::docs::dialogue
