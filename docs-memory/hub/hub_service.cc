#include "docs-memory/hub/hub_service.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/hub/hub_usage.h"
#include "docs-memory/hub/openapi.h"
#include "docs-memory/hub/space_trimmer.h"
#include "docs-memory/hub/token_list.h"
#include "docs-memory/hub/user_erasure.h"
#include "docs-memory/sync/fields.h"
#include "framework/access/credentials.h"
#include "framework/access/web_policy.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/digest.h"
#include "framework/members/history_keeper.h"
#include "framework/runtime/timeline.h"

namespace lockstep::docs {
namespace {

// A larger body is parsed only for a known token: 8 MiB of JSON hold the loop for half a second.
constexpr size_t kAnonymousBodyBytesMax = size_t{64} * 1024;
// News that come right after each other are told together.
constexpr Duration kNewsPause = Milliseconds(10);
// A hub that was restored from an old backup raises its machine version after it starts to serve.
constexpr Duration kFirstUpgradePatience = Seconds(2);
constexpr uint32_t kFirstUpgradeProtocol = 7;  // see Group::RaiseFirstVersion
constexpr int64_t kMetadataQuotaMin = int64_t{1} << 20;
constexpr Duration kCountTimeout = Seconds(600);
constexpr std::string_view kHeadersOfPages =
    "Authorization, Content-Type, Last-Event-ID, X-Docs-Protocol, traceparent, tracestate";

// What the sender of a push has pulled. The state machine reports malformed fields.
PullRequest PulledBySenderOf(const Document& push) {
  Fields fields(push.view());
  PullRequest pulled;
  pulled.tenant = fields.String("tenant");
  pulled.space = fields.String("ns");
  pulled.node = fields.Hex("node");
  pulled.epoch = fields.HexOr("epoch", 0);
  pulled.since = fields.NumberOr("checkpoint", 0);
  if (fields.Has("lineage")) pulled.lineage = fields.StringOr("lineage", "");
  return pulled;
}

bool IsProbe(const edge::HttpRequest& request) {
  const std::string_view first = request.path().substr(0, request.path().find('/', 1));
  return request.method == "GET" && (first == "/livez" || first == "/readyz");
}

// The port may face the internet, and a reason may name other members and their addresses.
edge::HttpResponse WithoutReasons(edge::HttpResponse probe) {
  if (probe.status != 503) return probe;
  std::string checks;
  for (const absl::string_view line : absl::StrSplit(probe.body, '\n')) {
    if (absl::StartsWith(line, "[+]")) absl::StrAppend(&checks, line, "\n");
    if (absl::StartsWith(line, "[-]"))
      absl::StrAppend(&checks, line.substr(0, line.find(' ')), " failed: run lockstep doctor\n");
  }
  probe.body = std::move(checks);
  return probe;
}

}  // namespace

bool HubServiceOptions::IsAdmin(std::string_view token) const {
  return edge::AreEqualSecrets(TokenHash(token), admin_token_hash);
}

HubService::HubService(Group group, runtime::Environment& environment, HubServiceOptions options,
                       edge::HttpHandler* node_pages)
    : group_(std::move(group)),
      environment_(environment),
      options_(std::move(options)),
      node_pages_(node_pages),
      waiting_pulls_(environment.scheduler, group_),
      patient_until_(environment.scheduler.now() + kFirstUpgradePatience),
      quota_(environment.scheduler, options_.limits.quota_bytes,
             std::bind_front(&HubService::CountBytes, this)),
      tenant_quota_(environment.scheduler, options_.tenant_bytes_max,
                    std::bind_front(&HubService::CountBytes, this)),
      space_quota_(environment.scheduler, options_.space_bytes_max,
                   std::bind_front(&HubService::CountBytes, this)),
      metadata_quota_(
          environment.scheduler,
          options_.SpaceLimit() > 0 ? std::max(options_.SpaceLimit(), kMetadataQuotaMin) : 0,
          std::bind_front(&HubService::AskBytes, this, "metadata-usage")) {
  if (options_.app_tokens) app_tokens_.emplace(environment, *options_.app_tokens);
  AddCounters();
  metrics_.AddGroup([this](Fiber& fiber, edge::MetricText& text) { WriteState(fiber, text); });
}

void HubService::Examine(Fiber& fiber, std::vector<Condition>& found) {
  quota_.Examine(fiber, found);
  if (!app_tokens_) return;
  app_tokens_->Examine(found);
  const auto jwts = DecodeReply(
      group_.QueryLocally(fiber, Encode(HubCaller().Call("jwts")), fiber.now() + Milliseconds(250))
          .value_or(""));
  if (!jwts.ok() || jwts->status != 401) return;
  found.push_back({Condition::Severity::kCritical,
                   "jwts_suspended",
                   "all JWTs are refused, because the hub was restored",
                   {{"Repeat the erasures and revocations since the backup, and then run `lockstep "
                     "docs token --reinstate-all`."}},
                   /*is_of_cluster=*/true});
}

edge::HttpResponse HubService::Handle(Fiber& fiber, const edge::HttpRequest& request) {
  edge::HttpResponse response = Respond(fiber, request);
  access::AddCorsHeaders(options_.limits.origins, {MethodsOf(request.path()), kHeadersOfPages},
                         request, response);
  return response;
}

edge::HttpResponse HubService::Respond(Fiber& fiber, const edge::HttpRequest& request) {
  edge::HttpResponse response;
  // Monitors ask so whether somebody is there.
  if (request.method == "OPTIONS") {
    response.status = 204;
    response.headers.Add("Allow", MethodsOf(request.path()));
    return response;
  }
  if (request.path() == "/metrics") return Metrics(fiber);
  if (node_pages_ != nullptr && IsProbe(request))
    return WithoutReasons(node_pages_->Handle(fiber, request));
  if (WantsEvents(request)) return Stream(fiber, request);
  if (request.path() == "/v1/openapi.json" && request.method == "GET") {
    response.headers.Add("Content-Type", kJsonType);
    response.body = HubOpenApi();
    return response;
  }
  const std::string_view api = ApiCallOf(request.path());
  const HubCaller caller =
      Identify(fiber, api.empty() ? std::string(access::BearerToken(request))
                                  : TokenOfHeaderOrQuery(request).value_or(""));
  const HubReply reply = caller.Explain(api.empty() ? Route(fiber, request, caller)
                                                    : CallApi(fiber, request, caller, api));
  Count(reply);
  response.status = reply.status;
  const bool is_bson = Prefers(request, kBsonType);
  response.headers.Add("Content-Type", is_bson ? kBsonType : kJsonType);
  // [RFC 9110 15.5.2, 15.5.6]
  if (reply.status == 401) response.headers.Add("WWW-Authenticate", "Bearer");
  if (reply.status == 405) response.headers.Add("Allow", MethodsOf(request.path()));
  const auto error = reply.body.Find("error");
  const auto wait = error ? FindField(*error, "retry_after_ms") : std::nullopt;
  if (wait) response.headers.Add("Retry-After", absl::StrCat((wait->int64() + 999) / 1000));
  if (is_bson) {
    response.body = reply.body.bytes();
  } else {
    response.body = api.empty() ? RenderJson(reply.body) : ToJson(reply.body) + "\n";
  }
  return response;
}

// The metrics port leaves out the hub's own, because WriteState reads a row for each store.
edge::HttpResponse HubService::Metrics(Fiber& fiber) {
  edge::HttpResponse page = node_pages_ != nullptr
                                ? node_pages_->Handle(fiber, {"GET", "/metrics", {}, ""})
                                : edge::PlainText(200, "");
  page.body += metrics_.Text(fiber);
  return page;
}

edge::HttpResponse HubService::Refuse(const edge::HttpRefusal& refusal) {
  std::string_view code = "E_PARSE";
  if (refusal.status == 413) code = "E_TOO_LARGE";
  if (refusal.status == 421) code = "E_HOST";
  if (refusal.status == 429) code = "E_RATE";
  if (refusal.status == 503) code = "E_OVERLOADED";
  if (refusal.status == 408) code = "E_TIMEOUT";
  const HubReply reply =
      Fail(refusal.status, code, refusal.reason,
           refusal.status == 503 || refusal.status == 408 || refusal.status == 429);
  Count(reply);
  edge::HttpResponse response;
  response.status = reply.status;
  response.headers.Add("Content-Type", kJsonType);
  if (refusal.status == 429) response.headers.Add("Retry-After", "1");
  // The origin of an unread request is not known, and this answer holds nothing of the hub.
  if (!options_.limits.origins.empty()) response.headers.Add("Access-Control-Allow-Origin", "*");
  response.body = RenderJson(reply.body);
  return response;
}

HubReply HubService::Route(Fiber& fiber, const edge::HttpRequest& request,
                           const HubCaller& caller) {
  const std::string path(request.path());
  const bool is_get = request.method == "GET";
  const bool is_post = request.method == "POST";
  if (path == "/health" && is_get) return {200, Document{{"status", Value("healthy")}}};
  if (path == "/ready" && is_get) return Ready(fiber);
  if (auto wrong = CheckVersion(request)) return *std::move(wrong);
  const std::string_view token = access::BearerToken(request);
  if (request.body.size() > kAnonymousBodyBytesMax && !options_.IsAdmin(token)) {
    if (HubReply known = AskClaims(fiber, caller); known.status != 200) return known;
  }
  const bool is_push = path == "/v1/push" || path == "/push";
  const bool is_pull = path == "/v1/pull" || path == "/pull" || path == "/v1/changes";
  if (is_push && is_post) return Push(fiber, request, caller);
  if (is_pull && (is_get || is_post)) return Pull(fiber, request, caller);
  if (is_get && absl::StartsWith(path, "/v1/docs/")) return Read(fiber, request, caller, "heads");
  if (is_get && absl::StartsWith(path, "/v1/history/"))
    return Read(fiber, request, caller, "history");
  if (is_get && path == "/v1/conflicts") return Read(fiber, request, caller, "conflicts");
  if (is_get && path == "/v1/audit") return Read(fiber, request, caller, "audit");
  if (is_post && path == "/v1/filters") return Register(fiber, request, caller, "filter");
  if (is_post && path == "/v1/schemas") return Register(fiber, request, caller, "schema");
  if (is_post && path == "/v1/erase") return Register(fiber, request, caller, "erase");
  if (is_post && path == "/v1/users/erase") return EraseUser(fiber, request, caller);
  if (is_get && path == "/v1/whoami") return AskFreshly(fiber, caller.Call("claims"));
  const bool is_admin = absl::StartsWith(path, "/v1/tokens") || path == "/v1/epoch" ||
                        path == "/v1/upgrade" || path == "/v1/revision-clock";
  if ((is_post && is_admin) || path == "/v1/retention") return Administer(fiber, request);
  if (is_push || is_pull) return Fail(405, "E_METHOD", "not with this method");
  return Fail(404, "E_NOT_FOUND", "there is nothing under this path");
}

HubReply HubService::Propose(Fiber& fiber, const HubCall& call) {
  // The command would take the name of an erased user into the log.
  if (const auto user = UserOutsideOwnSpace(call)) {
    HubReply own = AskClaims(fiber, {call.token_hash, call.vouched}, *user);
    if (own.status != 200) return CodeIn(own) == "E_ERASED" ? RefusalOfErasedJwt() : own;
  }
  const auto result = group_.Propose(fiber, EncodeCommand(call, options_.SpaceLimit()),
                                     fiber.now() + options_.push_timeout);
  if (!result.ok()) return Unavailable(result.status());
  auto reply = DecodeReply(*result);
  return reply.ok() ? *std::move(reply) : Malformed(reply.status());
}

HubReply HubService::ProposeWrite(Fiber& fiber, const HubCall& call, const Claims& claims) {
  std::optional<HubReply> examined;
  const auto in_flight = std::make_shared<char>();
  const auto examine = [&]() -> absl::StatusOr<access::WriteEffect> {
    if (!examined) {
      const HubCaller caller{call.token_hash, call.vouched};
      examined = AskFreshly(fiber, caller.Call(call.what + "-growth", call.body));
    }
    if (examined->status != 200) return absl::AbortedError("the reply is the answer");
    access::WriteEffect effect(static_cast<access::Growth>(examined->body.Find("growth")->int64()),
                               examined->body.Find("added")->int64());
    effect.in_flight = in_flight;
    return effect;
  };
  const std::string space = Fields(call.body.view()).StringOr("ns", "");
  // Apply refuses it, and a made-up name must not get an account.
  if (space_quota_.is_on() && CheckScope(claims, kMayPush, claims.tenant, space, 0))
    return Propose(fiber, call);
  struct Limit final {
    access::Quota& quota;
    std::string owner;
    const char* name;
    const char* remedy;
  };
  for (const Limit& limit :
       {Limit{space_quota_, ScopeOf(claims.tenant, space), "the namespace",
              "delete documents (POST /v1/delete), or have --namespace-space-limit raised"},
        Limit{tenant_quota_, claims.tenant, "the tenant",
              "delete documents (POST /v1/delete), or have --user-space-limit raised"},
        Limit{quota_, "", "the hub",
              "delete or erase documents, shorten their history (POST /v1/retention), or raise "
              "--quota-backend-bytes"}}) {
    const auto fits = limit.quota.Admit(fiber, limit.owner, call.body.bytes().size(), examine);
    if (!fits.ok()) return *std::move(examined);
    if (*fits) continue;
    return Fail(
        507, "E_QUOTA",
        absl::StrCat(limit.name, " has reached its quota of ", limit.quota.bytes_max(),
                     " bytes, or would with this write: ", limit.remedy,
                     ". Conflicts count too, also those of deleted documents (GET /v1/conflicts)",
                     call.what == "push" ? ". The changes stay queued in the store, and its later "
                                           "deletions wait behind them until they free as much"
                                         : ""));
  }
  return ProposeWithMetadata(fiber, call, claims);
}

HubReply HubService::ProposeWithMetadata(Fiber& fiber, const HubCall& call, const Claims& claims) {
  const std::string space = Fields(call.body.view()).StringOr("ns", "");
  if (!CheckName("ns", space).ok() || !claims.Reaches(space)) return Propose(fiber, call);
  HubReply examined;
  const auto examine = [&]() -> absl::StatusOr<access::Growth> {
    examined = AskFreshly(fiber, HubCaller().Call("metadata-of-" + call.what, call.body));
    if (examined.status != 200) return absl::AbortedError("the reply is the answer");
    return static_cast<access::Growth>(Fields(examined.body.view()).Number("growth"));
  };
  const auto fits = metadata_quota_.Admit(fiber, ScopeOf(claims.tenant, space),
                                          call.body.bytes().size(), examine);
  if (!fits.ok()) return examined;
  if (*fits) return Propose(fiber, call);
  return Fail(507, "E_QUOTA",
              absl::StrCat("the devices, receipts, filters and schemas of the namespace have "
                           "reached their quota of ",
                           metadata_quota_.bytes_max(),
                           " bytes: sync again, write without request_id until receipts expire "
                           "after a day, or have --namespace-space-limit raised"));
}

absl::StatusOr<int64_t> HubService::AskBytes(const char* query, Fiber& fiber,
                                             const std::string& owner) {
  const HubReply reply = Ask(fiber, HubCaller().Call(query, {{"owner", owner}}), kCountTimeout);
  if (reply.status != 200) return absl::UnavailableError(CodeIn(reply));
  return reply.body.Find("bytes")->int64();
}

absl::StatusOr<int64_t> HubService::CountBytes(Fiber& fiber, const std::string& owner) {
  const auto count_rows = [&] { return AskBytes("usage", fiber, owner); };
  if (!owner.empty()) return count_rows();
  return quota_.CountStore(group_.StoreBytes(fiber, fiber.now() + options_.read_timeout),
                           count_rows);
}

HubReply HubService::Ask(Fiber& fiber, HubCall call, Duration extra_time) {
  const auto time = group_.GetTime(fiber, fiber.now() + options_.read_timeout);
  call.now_ms = (time.ok() ? time->clock : environment_.clock.Wall()).ns / 1'000'000;
  if (time.ok()) call.provisional_ms = (time->clock - time->settled) / Milliseconds(1);
  for (bool is_fresh = false;; is_fresh = true) {
    const MonoTime deadline = fiber.now() + options_.read_timeout + extra_time;
    const auto result = group_.QueryLocally(fiber, Encode(call), deadline);
    if (!result.ok()) return Unavailable(result.status());
    auto reply = DecodeReply(*result);
    if (!reply.ok()) return Malformed(reply.status());
    if (reply->status != 401 || is_fresh) return *std::move(reply);
    // A token that was made just now may not have come here yet.
    const absl::Status caught_up = group_.CatchUp(fiber, deadline);
    if (!caught_up.ok()) return Unavailable(caught_up);
  }
}

HubReply HubService::Push(Fiber& fiber, const edge::HttpRequest& request, const HubCaller& caller) {
  ++counters_.pushes;
  const auto envelope = EnvelopeOf(request);
  if (!envelope.ok()) return Malformed(envelope.status());
  HubCall call = caller.Call("push");
  call.salt = environment_.random.Draw("hub.epoch") >> 1;
  // What an erased user's device sends must not reach the log.
  HubReply claims = AskClaims(fiber, caller, *envelope);
  if (claims.status != 200) return claims;
  const auto granted = DecodeClaims(claims.body.view());
  if (!granted.ok()) return Malformed(granted.status());
  if (auto too_fast = Throttle(fiber, caller, claims)) return *std::move(too_fast);
  // Checked here and not in Apply, where older members would decide differently.
  const PullRequest pulled = PulledBySenderOf(*envelope);
  if (!pulled.lineage.value_or("").empty()) {
    HubReply checked = AskLineage(fiber, caller, pulled);
    if (CodeIn(checked) == "E_EPOCH" || checked.status >= 500) return checked;
  }
  call.body = FirstOf(*envelope);
  if (!granted->filters.empty()) {
    if (HubReply screened = Screen(fiber, call); screened.status != 200) return screened;
  }
  HubReply reply = ProposeWrite(fiber, call, *granted);
  if (CodeIn(reply) == "E_QUOTA") {
    // Its first changes may still fit. The store pushes the others again.
    Document fewer = FirstOf(call.body, SmallestQuotaMargin());
    if (fewer != call.body) {
      HubCall shorter = call;
      shorter.body = std::move(fewer);
      reply = ProposeWrite(fiber, shorter, *granted);
    }
  }
  // The deletion of an id that the hub lacks must not hold up those that free space.
  if (auto deletions =
          CodeIn(reply) == "E_QUOTA" ? AsDeletionsOverQuota(call.body) : std::nullopt) {
    HubReply version = Ask(fiber, HubCaller().Call("version"));
    if (version.status != 200) return version;
    call.body = *std::move(deletions);
    if (Fields(version.body.view()).Number("version") >= kHubTrimVersion)
      reply = ProposeWithMetadata(fiber, call, *granted);
  }
  return ProtectOlderStore(fiber, request, caller, pulled, std::move(reply));
}

size_t HubService::SmallestQuotaMargin() const {
  int64_t bytes = INT64_MAX;
  for (const access::Quota* const quota : {&space_quota_, &tenant_quota_, &quota_}) {
    if (quota->is_on()) bytes = std::min(bytes, quota->margin());
  }
  return static_cast<size_t>(bytes);
}

// It refuses only until the hub's first upgrade, so it waits once if that is about to happen.
HubReply HubService::Screen(Fiber& fiber, HubCall push) {
  push.what = "screen";
  for (;; fiber.SleepFor(kFirstUpgradePatience / 40)) {
    HubReply screened = AskFreshly(fiber, push);
    if (screened.status != 403) return screened;
    const auto state = group_.GetState(fiber, fiber.now() + options_.read_timeout);
    const bool is_due = state.ok() && state->protocol_version >= kFirstUpgradeProtocol;
    if (is_due && !std::exchange(is_upgrade_due_, true))
      patient_until_ = fiber.now() + kFirstUpgradePatience;
    if (fiber.now() >= patient_until_) return screened;
  }
}

HubReply HubService::AskLineage(Fiber& fiber, const HubCaller& caller, const PullRequest& pulled) {
  const HubCall call = caller.Call("lineage", Encode(pulled));
  HubReply reply = Ask(fiber, call);
  return reply.status == 200 ? reply : AskFreshly(fiber, call);
}

// Older stores react to E_EPOCH by deleting what the hub lacks. They are recognized by a request in
// BSON with a node and without a lineage.
HubReply HubService::ProtectOlderStore(Fiber& fiber, const edge::HttpRequest& request,
                                       const HubCaller& caller, const PullRequest& pulled,
                                       HubReply reply) {
  const bool is_older_store =
      !pulled.lineage && pulled.node != 0 && TypeOf(request, "Content-Type") == kBsonType;
  if (!is_older_store || CodeIn(reply) != "E_EPOCH") return reply;
  HubReply checked = AskLineage(fiber, caller, pulled);
  return checked.status == 200 ? reply : checked;
}

HubReply HubService::Pull(Fiber& fiber, const edge::HttpRequest& request, const HubCaller& caller) {
  ++counters_.pulls;
  auto envelope = EnvelopeOf(request);
  if (!envelope.ok()) return Malformed(envelope.status());
  const auto pull = DecodePullRequest(envelope->view());
  if (!pull.ok()) return Malformed(pull.status());
  const HubCall call = caller.Call("pull", *std::move(envelope));
  if (auto too_fast = Throttle(fiber, caller)) return *std::move(too_fast);
  if (pull->since == 0 && pull->node != 0) {
    if (HubReply known = NoteDevice(fiber, caller, *pull); known.status >= 500) return known;
  }
  HubReply reply = pull->is_linear ? AskFreshly(fiber, call) : AwaitNews(fiber, call, *pull);
  return ProtectOlderStore(fiber, request, caller, *pull, std::move(reply));
}

HubReply HubService::AskFreshly(Fiber& fiber, const HubCall& call) {
  const absl::Status caught_up = group_.CatchUp(fiber, fiber.now() + options_.read_timeout);
  if (!caught_up.ok()) return Unavailable(caught_up);
  HubReply reply = Ask(fiber, call);
  if (CodeIn(reply) != "E_BEHIND") return reply;
  return Fail(409, "E_EPOCH", "the checkpoint is ahead of the hub, which was restored, it seems");
}

HubReply HubService::AwaitNews(Fiber& fiber, const HubCall& call, const PullRequest& pull) {
  const MonoTime until = fiber.now() + Milliseconds(pull.wait_ms);
  for (;;) {
    std::optional<WaitingPulls::Waiter> waiter;
    if (fiber.now() < until) waiter.emplace(waiting_pulls_, ScopeOf(pull.tenant, pull.space));
    const auto applied = group_.AwaitApplied(fiber, 0, until);
    HubReply reply = Ask(fiber, call);
    // (A node that has not heard of a restore yet would send everybody back.)
    if (CodeIn(reply) == "E_EPOCH") return AskFreshly(fiber, call);
    const bool waits = IsEmptyPage(reply) || CodeIn(reply) == "E_BEHIND";
    if (!waits || !applied.ok()) return reply;
    std::optional<runtime::StageTimer> long_poll(std::in_place, fiber, runtime::Stage::kWait);
    if (CodeIn(reply) != "E_BEHIND") {
      if (waiter && waiter->Wait(fiber, until)) continue;
    } else if (fiber.now() < until && group_.AwaitApplied(fiber, *applied + 1, until).ok()) {
      // The entry that this node lacks may be of any namespace.
      fiber.SleepFor(kNewsPause);
      continue;
    }
    long_poll.reset();
    // That there is nothing new is for somebody to say who would know.
    return AskFreshly(fiber, call);
  }
}

HubReply HubService::Read(Fiber& fiber, const edge::HttpRequest& request, const HubCaller& caller,
                          std::string_view what) {
  auto envelope = EnvelopeOfPath(request);
  if (!envelope.ok()) return Malformed(envelope.status());
  HubCall call = caller.Call(std::string(what), *std::move(envelope));
  const absl::Status caught_up = group_.CatchUp(fiber, fiber.now() + options_.read_timeout);
  if (!caught_up.ok()) return Unavailable(caught_up);
  // This also names the request's user.
  if (HubReply claims = AskClaims(fiber, caller, call.body); claims.status != 200) return claims;
  return Ask(fiber, std::move(call));
}

// Whoever may administer the namespace says what parts of it there are, what is in it, and what is
// not to have been.
HubReply HubService::Register(Fiber& fiber, const edge::HttpRequest& request,
                              const HubCaller& caller, const char* what) {
  auto envelope = EnvelopeOf(request);
  if (!envelope.ok()) return Malformed(envelope.status());
  HubReply claims = AskClaims(fiber, caller, *envelope);
  if (claims.status != 200) return claims;
  const auto granted = DecodeClaims(claims.body.view());
  if (!granted.ok()) return Malformed(granted.status());
  return ProposeWithMetadata(fiber, caller.Call(what, *std::move(envelope)), *granted);
}

// POST /v1/retention {...}, or GET; POST /v1/epoch {} after the hub was restored from a backup; and
// tokens.
HubReply HubService::Administer(Fiber& fiber, const edge::HttpRequest& request) {
  if (!options_.IsAdmin(access::BearerToken(request)))
    return Fail(401, "E_AUTH",
                options_.admin_token_hash.empty()
                    ? "this takes the administrator's token: start the hub with --admin-token-file"
                    : "this takes the administrator's token");
  if (absl::StartsWith(std::string(request.path()), "/v1/tokens"))
    return AdministerTokens(fiber, request);
  if (request.path() == "/v1/upgrade") return RequireAgreement(fiber, true).value_or(HubReply());
  auto envelope = EnvelopeOf(request);
  if (!envelope.ok()) return Malformed(envelope.status());
  HubCall call;
  call.what = request.path() == "/v1/epoch" ? "epoch" : "policy";
  call.salt = environment_.random.Draw("hub.epoch") >> 1;
  call.body = *std::move(envelope);
  if (request.path() == "/v1/revision-clock") {
    call.what = "revision-clock";
    HubReply reply = Propose(fiber, call);
    if (reply.status != 404) return reply;
    return Fail(409, "E_UPGRADE", "upgrade all members and run `lockstep upgrade finish` first");
  }
  if (request.method == "POST") return Propose(fiber, call);
  if (request.method != "GET") return Fail(405, "E_METHOD", "not with this method");
  const absl::Status caught_up = group_.CatchUp(fiber, fiber.now() + options_.read_timeout);
  return caught_up.ok() ? Ask(fiber, std::move(call)) : Unavailable(caught_up);
}

// POST /v1/tokens {claims} makes a token and tells it, once; POST /v1/tokens/revoke {token or id};
// POST /v1/tokens/list.
HubReply HubService::AdministerTokens(Fiber& fiber, const edge::HttpRequest& request) {
  const auto envelope = EnvelopeOf(request);
  if (!envelope.ok()) return Malformed(envelope.status());
  HubCall call;
  if (request.path() == "/v1/tokens/list")
    return AskFreshly(fiber, HubCaller().Call("tokens", *envelope));
  if (request.path() == "/v1/tokens/revoke") {
    const auto token = envelope->Find("token");
    if (!token && envelope->Find("id")) {
      HubReply found = AskFreshly(fiber, HubCaller().Call("token-hash", *envelope));
      return found.status == 200 ? Propose(fiber, HubCaller().Call("revoke", found.body)) : found;
    }
    if (!token || !token->is(Type::kString))
      return Malformed(ParseError("token", "", "is missing"));
    call.what = "revoke";
    call.body = Document{{"hash", Value::Binary(0, TokenHash(token->string()))}};
    return Propose(fiber, call);
  }
  if (request.path() == "/v1/tokens/suspend" || request.path() == "/v1/tokens/reinstate") {
    const auto token = envelope->Find("token");
    const auto all = envelope->Find("all");
    if (token ? all || !token->is(Type::kString) : !all || !all->is(Type::kBool) || !all->boolean())
      return Malformed(ParseError("token", "", "or all: true must be given, but not both"));
    const absl::Status caught_up = group_.CatchUp(fiber, fiber.now() + options_.read_timeout);
    if (!caught_up.ok()) return Unavailable(caught_up);
    const auto status = group_.GetState(fiber, fiber.now() + options_.read_timeout);
    if (!status.ok()) return Unavailable(status.status());
    if (status->protocol_version < replica::kHistoriesVersion)
      return Fail(409, "E_UPGRADE",
                  "the upgrade of the hub is not finished: run `lockstep upgrade finish`");
    call.what = request.path() == "/v1/tokens/suspend" ? "suspend" : "reinstate";
    if (token) call.body = Document{{"hash", Value::Binary(0, TokenHash(token->string()))}};
    return Propose(fiber, call);
  }
  if (request.path() != "/v1/tokens") return Fail(404, "E_NOT_FOUND", "there is nothing there");
  const std::string token = DrawToken(environment_.random);
  call.what = "token";
  call.salt = environment_.random.Draw("hub.epoch") >> 1;
  call.body = Document{{"hash", Value::Binary(0, TokenHash(token))}, {"claims", Value(*envelope)}};
  HubReply reply = Propose(fiber, call);
  if (reply.status == 200)
    reply.body = Document{{"token", token}, {"id", TokenIdOf(TokenHash(token))}};
  return reply;
}

HubReply HubService::AskClaims(Fiber& fiber, const HubCaller& caller, const Document& envelope) {
  const auto field = [&](const char* name) {
    const auto value = envelope.Find(name);
    return value && value->is(Type::kString) ? Value(*value) : Value();
  };
  const Document about{{"tenant", field("tenant")}, {"ns", field("ns")}, {"node", field("node")}};
  HubReply claims = Ask(fiber, caller.Call("claims", about));
  // The name that the audit log uses.
  if (claims.status == 200)
    runtime::NoteUser(fiber, absl::StrCat(TenantIn(claims), "/", TokenIdOf(caller.token_hash)));
  return claims;
}

std::optional<HubReply> HubService::Throttle(Fiber& fiber, const HubCaller& caller) {
  return Throttle(fiber, caller, AskClaims(fiber, caller));
}

std::optional<HubReply> HubService::Throttle(Fiber& fiber, const HubCaller& caller,
                                             const HubReply& claims) {
  const auto rate = claims.body.Find("rate");
  if (claims.status != 200 || !rate || rate->int64() <= 0) return std::nullopt;
  if (token_rates_.Take(caller.token_hash, fiber.now(), rate->int64())) return std::nullopt;
  return Fail(429, "E_RATE", "the token's rate is used up", true);
}

HubReply HubService::Ready(Fiber& fiber) {
  const auto status = group_.GetState(fiber, fiber.now() + Seconds(1));
  std::string reason;
  if (!status.ok()) {
    reason = std::string(status.status().message());
  } else if (status->leader == NodeId(0)) {
    reason = "there is no leader";
  } else if (status->is_disk_full) {
    reason = "the disk is full";
  } else if (status->awaits_state) {
    reason = "the state is being fetched from the leader";
  } else if (status->has_diverged) {
    reason = "the state has diverged from the other nodes";
  }
  if (reason.empty()) return {200, Document{{"status", Value("ready")}}};
  return {503, Document{{"status", Value("not_ready")}, {"reason", Value(reason)}}};
}

void HubService::Count(const HubReply& reply) {
  if (reply.status != 200) {
    const std::string code = CodeIn(reply);
    if (!code.empty()) ++counters_.refused[code];
    return;
  }
  if (const auto changes = reply.body.Find("changes"); changes && changes->is(Type::kArray))
    counters_.changes_pulled += CountElements(*changes);
  const auto results = reply.body.Find("results");
  if (!results) return;
  ElementReader reader(*results);
  Element element;
  while (reader.Next(&element)) {
    const std::string_view status = FindField(element.value, "status")->string();
    counters_.changes_applied += status == "applied" ? 1 : 0;
    counters_.changes_duplicate += status == "duplicate" ? 1 : 0;
    counters_.changes_rejected += status == "rejected" ? 1 : 0;
    const auto conflicts = FindField(element.value, "conflicts");
    counters_.conflicts += status == "applied" && conflicts && conflicts->int64() > 0 ? 1 : 0;
  }
}

void HubService::AddCounters() {
  const auto add = [this](const char* name, const char* help, const uint64_t& count) {
    metrics_.AddCounter(name, help, [&count] { return count; });
  };
  add("docs_hub_pushes_total", "Pushes that this node was asked for", counters_.pushes);
  add("docs_hub_pulls_total", "Pulls that this node was asked for", counters_.pulls);
  add("docs_hub_changes_applied_total", "Changes pushed here and applied",
      counters_.changes_applied);
  add("docs_hub_changes_duplicate_total", "Changes pushed here that were applied before",
      counters_.changes_duplicate);
  add("docs_hub_changes_rejected_total", "Changes pushed here and refused",
      counters_.changes_rejected);
  add("docs_hub_changes_pulled_total", "Changes told by this node", counters_.changes_pulled);
  add("docs_hub_conflicts_total", "Changes after which a document had versions that lost",
      counters_.conflicts);
  add("docs_hub_api_replanned_total", "Writes that lost a race and were planned again",
      counters_.replanned);
  metrics_.AddGroup([this](Fiber&, edge::MetricText& text) {
    for (const auto& [call, count] : counters_.api_requests)
      text.Counter("docs_hub_api_requests_total", "Calls of the JSON API", count, {{"call", call}});
  });
  metrics_.AddGroup([this](Fiber&, edge::MetricText& text) {
    const char* const name = "docs_hub_refused_total";
    const char* const help = "Requests refused by this node, by the code of the answer";
    text.Counter(name, help);
    for (const auto& [code, count] : counters_.refused)
      text.Counter(name, help, count, {{"code", code}});
  });
}

void HubService::WriteState(Fiber& fiber, edge::MetricText& text) {
  HubCall stats;
  stats.what = "stats";
  const HubReply held = Ask(fiber, std::move(stats));
  const auto gauge = [&](const char* name, const char* help) {
    const auto value = held.body.Find(name);
    if (value) text.Gauge(absl::StrCat("docs_hub_", name), help, value->int64());
  };
  gauge("scopes", "Scopes that are held");
  gauge("nodes", "Stores that are known");
  gauge("sequence", "The last change");
  gauge("lag", "How far the store that has pulled least is behind its scope");
  gauge("verdicts", "Verdicts that stores have not confirmed");
  const auto status = group_.GetState(fiber, fiber.now() + Seconds(1));
  if (!status.ok()) return;
  text.Gauge("docs_hub_applied_index", "The last entry applied here", status->applied_index);
  text.Gauge("docs_hub_has_leader", "1 if this node knows a leader", status->leader != NodeId(0));
  text.Gauge("docs_hub_is_leader", "1 if this node leads", status->leader == environment_.node);
}

}  // namespace lockstep::docs
