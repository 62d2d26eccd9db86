#include "workloads/documents/hub_operator.h"

#include <iterator>

#include "absl/strings/str_cat.h"
#include "docs-memory/hub/hub_node.h"
#include "docs-memory/hub/token.h"
#include "docs-memory/store/portable.h"
#include "docs-memory/sync/fields.h"
#include "docs-memory/sync/hub_client.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_client.h"
#include "workloads/documents/repeated_requests.h"

namespace lockstep::docs {
namespace {

constexpr const char* kTenants[] = {"ours", "other"};

absl::Status TakeHistory(const Document& history, HubTruth::One& one) {
  Fields fields(history.view());
  fields.ForEach("versions", [&](ValueRef value) -> absl::Status {
    Fields version(value.bytes);
    HubTruth::Version taken;
    taken.head.rev = version.RevOr("rev", {});
    taken.base = version.RevOr("base", {});
    taken.head.deleted = version.BoolOr("deleted", false);
    taken.sequence = version.Number("seq");
    taken.time_ms = static_cast<int64_t>(version.Number("time"));
    if (!taken.head.deleted)
      taken.head.document = FromPortable(version.DocumentOr("doc", {}).bytes());
    version.ForEach("resolves", [&](ValueRef rev) -> absl::Status {
      taken.resolves.push_back(*Revision::FromText(rev.string()));
      return absl::OkStatus();
    });
    one.versions[taken.head.rev] = std::move(taken);
    return version.status();
  });
  return fields.status();
}

}  // namespace

void StartPlainHub(sim::Stage& stage, uint32_t machine_version) {
  const auto configure = [&stage, machine_version](replica::NodeOptions& options) {
    HubServiceOptions service;
    service.admin_token_hash = TokenHash(HubOperator::kToken);
    RepeatHubRequests(stage, options);
    ConfigureHub(options, service);
    if (machine_version != 0) options.initial_machine_version = machine_version;
  };
  stage.AddCluster({}, configure).Start();
}

absl::StatusOr<HubOperator::Answer> HubOperator::Call(Fiber& fiber,
                                                      runtime::Environment& environment,
                                                      const std::string& token,
                                                      const std::string& method,
                                                      const std::string& target,
                                                      const std::string& body, Duration timeout) {
  edge::HttpClient client(environment.network, hub_[random_.Below(hub_.size())]);
  edge::HttpRequest request;
  request.method = method;
  request.target = target;
  request.headers.Add(kProtocolHeader, kProtocolVersion);
  request.headers.Add("Authorization", absl::StrCat("Bearer ", token));
  request.headers.Add("Content-Type", kJsonType);
  // (JSON is not read as deep as some documents are.)
  request.headers.Add("Accept", kBsonType);
  request.body = body;
  ASSIGN_OR_RETURN(const auto response, client.Send(fiber, request, fiber.now() + timeout));
  ASSIGN_OR_RETURN(
      Document answer,
      ParseEnvelope(response.body, response.headers.Find("Content-Type").value_or(kJsonType)));
  return std::make_pair(response.status, std::move(answer));
}

int HubOperator::Post(Fiber& fiber, runtime::Environment& environment, const std::string& token,
                      const std::string& target, const std::string& body) {
  for (;;) {
    const auto done = Call(fiber, environment, token, "POST", target, body);
    if (done.ok() && done->first != 503) return done->first;
    fiber.SleepFor(Milliseconds(100));
  }
}

void HubOperator::Insist(Fiber& fiber, runtime::Environment& environment, const std::string& target,
                         const std::string& body) {
  const int status = Post(fiber, environment, kToken, target, body);
  if (status != 200) stage_.Fail(absl::StrCat(target, ": ", status));
}

void HubOperator::MakeKeeperToken(Fiber& fiber, runtime::Environment& environment) {
  while (keeper_token_.empty())
    keeper_token_ = MakeToken(fiber, environment, "ours", R"(["admin"])");
}

void HubOperator::Erase(Fiber& fiber, runtime::Environment& environment, const std::string& id) {
  const std::string body =
      absl::StrCat(R"({"tenant": "ours", "ns": "agents", "coll": "facts", "id": ")", id, R"("})");
  const int status = Post(fiber, environment, keeper_token_, "/v1/erase", body);
  if (status != 200 && status != 404) stage_.Fail(absl::StrCat("/v1/erase: ", status));
}

std::string HubOperator::Obtain(Fiber& fiber, runtime::Environment& environment,
                                const std::string& token, const char* path,
                                const std::string& fields, const char* wanted) {
  for (;; fiber.SleepFor(sim::Stage::kStep)) {
    const auto answer =
        Call(fiber, environment, token, "POST", path, R"({"tenant": "ours", )" + fields + "}");
    if (!answer.ok() || answer->first == 503) continue;
    if (const auto value = answer->second.Find(wanted)) return std::string(value->string());
    stage_.Fail(absl::StrCat(path, ": ", answer->first));
  }
}

void HubOperator::SetSchema(Fiber& fiber, runtime::Environment& environment,
                            const std::string& schema) {
  const std::string body = absl::StrCat(
      R"({"tenant": "ours", "ns": "agents", "coll": "facts", "schema": )", schema, "}");
  const int status = Post(fiber, environment, keeper_token_, "/v1/schemas", body);
  if (status != 200) stage_.Fail(absl::StrCat("/v1/schemas: ", status));
}

void HubOperator::MakeTokens(Fiber& fiber, runtime::Environment& environment) {
  for (const char* tenant : kTenants) {
    while (tokens_[tenant].empty())
      tokens_[tenant] = MakeToken(fiber, environment, tenant, R"(["push", "pull", "read"])");
  }
}

std::string HubOperator::MakeToken(Fiber& fiber, runtime::Environment& environment,
                                   const std::string& tenant, const std::string& permissions) {
  const auto made = Call(fiber, environment, kToken, "POST", "/v1/tokens",
                         absl::StrCat(R"({"tenant": ")", tenant,
                                      R"(", "ns": ["agents"], "perms": )", permissions, "}"));
  const auto token = made.ok() ? made->second.Find("token") : std::nullopt;
  return token ? std::string(token->string()) : std::string();
}

void HubOperator::TryDoor(Fiber& fiber, runtime::Environment& environment) {
  struct Door {
    std::string token;
    const char* target;
    int status;
  };
  const Door doors[] = {
      {tokens_["other"], "/v1/pull?tenant=ours&ns=agents", 403},
      {tokens_["other"], "/v1/docs/facts/d0?tenant=ours&ns=agents", 403},
      {tokens_["ours"], "/v1/pull?tenant=ours&ns=private", 403},
      {"guessed", "/v1/pull?tenant=ours&ns=agents", 401},
      {tokens_["ours"], "/v1/pull?tenant=ours&ns=agents&since=nonsense", 400},
  };
  const Door& door = doors[random_.Below(std::size(doors))];
  const auto answer = Call(fiber, environment, door.token, "GET", door.target, "");
  if (!answer.ok() || answer->first == door.status || answer->first == 503) return;
  stage_.Fail(absl::StrCat(door.target, " was answered with ", answer->first));
}

bool HubOperator::HasEnding(Fiber& fiber, runtime::Environment& environment) {
  for (const char* tenant : kTenants) {
    HubTruth truth;
    int64_t now_ms = 0;
    while (!ReadHeads(fiber, environment, tenant, truth, &now_ms))
      fiber.SleepFor(Milliseconds(100));
    for (const auto& [id, one] : truth.documents) {
      const Head& winner = one.heads.all[0];
      // (Some clocks are far ahead.)
      if (!winner.deleted && winner.expires_ms != 0 && winner.expires_ms < now_ms + 20'000)
        return true;
    }
  }
  return false;
}

bool HubOperator::ReadHeads(Fiber& fiber, runtime::Environment& environment,
                            const std::string& tenant, HubTruth& truth, int64_t* now_ms) {
  HubClient client(environment.network, {hub_, tokens_[tenant], true});
  PullRequest request;
  request.tenant = tenant;
  request.space = kSpace;
  request.is_linear = true;
  for (bool more = true; more;) {
    auto page = client.Pull(fiber, request, fiber.now() + Seconds(10));
    for (int i = 0; i < 6 && (!page.ok() || !page->refusal.code.empty()); ++i) {
      if (page.ok()) client.TryNextNode();
      page = client.Pull(fiber, request, fiber.now() + Seconds(10));
    }
    if (!page.ok() || !page->refusal.code.empty()) return false;
    for (const PulledChange& change : page->value.changes)
      truth.documents[std::string(change.id.ref().string())].heads = FromPortable(change.heads);
    if (request.since == 0) request.floor = page->value.floor;
    request.epoch = page->value.epoch;
    request.since = page->value.checkpoint;
    truth.checkpoint = page->value.checkpoint;
    *now_ms = page->value.server_ms;
    more = page->value.more;
  }
  return true;
}

void HubOperator::ProbePurgedTombstones(Fiber& fiber, runtime::Environment& environment,
                                        const std::string& tenant) {
  HubClient client(environment.network, {hub_, tokens_[tenant], true});
  PullRequest request;
  request.tenant = tenant;
  request.space = kSpace;
  auto page = client.Pull(fiber, request, fiber.now() + Seconds(10));
  if (!page.ok() || !page->refusal.code.empty() || page->value.floor == 0) return;
  request.epoch = page->value.epoch;
  request.since = page->value.floor - 1;
  page = client.Pull(fiber, request, fiber.now() + Seconds(10));
  if (!page.ok()) return;
  marks::Sometimes(page->refusal.code == "E_CHECKPOINT_TOO_OLD", {"probe.pull_below_purge"});
  if (page->refusal.code.empty() && page->value.floor > request.since)
    stage_.Fail("the hub continues a pull that misses a purged tombstone");
}

bool HubOperator::ReadVersions(Fiber& fiber, runtime::Environment& environment,
                               const std::string& tenant, const std::string& id,
                               HubTruth::One& one) {
  const std::string target =
      absl::StrCat("/v1/history/facts/", id, "?tenant=", tenant, "&ns=agents");
  // (A node that is not whole again is among those that are asked.)
  for (int i = 0; i < 20; ++i) {
    const auto history = Call(fiber, environment, tokens_[tenant], "GET", target, "");
    if (!history.ok() || history->first != 200) continue;
    if (const absl::Status taken = TakeHistory(history->second, one); !taken.ok())
      stage_.Fail(taken.ToString());
    return true;
  }
  return false;
}

HubTruth HubOperator::ReadTruth(Fiber& fiber, runtime::Environment& environment,
                                const std::string& tenant) {
  for (;; fiber.SleepFor(Milliseconds(100))) {
    HubTruth truth;
    int64_t now_ms = 0;
    bool is_read = ReadHeads(fiber, environment, tenant, truth, &now_ms);
    for (auto& [id, one] : truth.documents)
      is_read = is_read && ReadVersions(fiber, environment, tenant, id, one);
    if (is_read) return truth;
  }
}

}  // namespace lockstep::docs
