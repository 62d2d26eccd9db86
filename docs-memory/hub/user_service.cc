// The HTTP side of users: who is calling, and the erasure of one.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/hub/hub_service.h"
#include "docs-memory/hub/user_erasure.h"
#include "docs-memory/sync/fields.h"
#include "framework/access/credentials.h"
#include "framework/runtime/timeline.h"

namespace lockstep::docs {
namespace {

constexpr uint64_t kErasureWaitMs = 20'000;
constexpr uint64_t kErasureWaitMsMax = 600'000;
constexpr Duration kErasurePollPause = Milliseconds(50);
// A hub that was restored from an old backup raises its machine version after it starts to serve.
// If the group's shard came up last, the first attempt to do that times out after 5 s.
constexpr Duration kUsersUpgradePatience = Seconds(8);

HubReply DescribeErasure(const HubCall& user, const HubReply& erasure) {
  Fields fields(erasure.body.view());
  const std::string state = fields.String("state");
  const auto erased_ms = static_cast<int64_t>(fields.NumberOr("erased_at", 0));
  // Rounded up, so that the sentence is true of every backup.
  const std::string moment =
      erased_ms == 0 ? "the deletion is finished"
                     : absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixMillis(erased_ms + 999),
                                        absl::UTCTimeZone());
  const std::string backups = absl::StrCat(
      "Backups that were begun before ", moment,
      " still hold all of this user's documents and their history. So do copies of data "
      "directories from before the state was 'erased', and the directories of removed members. "
      "Delete them or let them expire. After restoring one, erase the user again.");
  return {state == "erased" ? 200 : 202,
          Document{{"tenant", Value(*user.body.Find("tenant"))},
                   {"ns", Value(*user.body.Find("ns"))},
                   {"state", state},
                   {"erased_at", erased_ms == 0 ? Value() : Value(erased_ms)},
                   {"waiting_for",
                    fields.Has("waiting_for") ? fields.Any("waiting_for") : Value::Array({})},
                   {"backups", backups}}};
}

}  // namespace

HubCaller HubService::Identify(Fiber& fiber, std::string_view token) {
  // It could spell a scope, whose hash stands for the JWTs of that user.
  if (token.find('\0') != token.npos) token = "";
  HubCaller caller{.token_hash = TokenHash(token)};
  if (!app_tokens_ || !LooksLikeJwt(token) || options_.IsAdmin(token)) return caller;
  const absl::StatusOr<Claims> claims = app_tokens_->Read(fiber, token);
  if (!claims.ok()) {
    const std::string why(claims.status().message());
    caller.refusal = absl::IsUnavailable(claims.status()) ? Fail(503, "E_KEY_SERVER", why, true)
                                                          : Fail(401, "E_AUTH", why);
    // It opens nothing, but its holder may learn that this user was erased.
    if (const auto former = app_tokens_->ReadExpired(token))
      caller.token_hash = TokenHash(ScopeOf(former->tenant, former->spaces[0]));
    return caller;
  }
  caller.refusal = RequireUsersVersion(fiber);
  if (caller.refusal) return caller;
  // The same for all JWTs of a user, so that a new one brings no new rate.
  caller.token_hash = TokenHash(ScopeOf(claims->tenant, claims->spaces[0]));
  caller.vouched = Encode(*claims);
  return caller;
}

std::optional<HubReply> HubService::RequireUsersVersion(Fiber& fiber) {
  if (has_users_version_) return std::nullopt;
  for (const MonoTime until = fiber.now() + kUsersUpgradePatience;;
       fiber.SleepFor(kErasurePollPause)) {
    HubReply reply = AskFreshly(fiber, HubCaller().Call("version"));
    if (reply.status != 200) return reply;
    if (Fields(reply.body.view()).Number("version") >= kHubUsersVersion) break;
    if (fiber.now() < until) continue;
    return Fail(409, "E_UPGRADE",
                "JWTs and the erasure of users need a finished upgrade: upgrade all members of the "
                "hub and run `lockstep upgrade finish`");
  }
  has_users_version_ = true;
  return std::nullopt;
}

HubReply HubService::NoteDevice(Fiber& fiber, const HubCaller& caller, const PullRequest& pull) {
  PushRequest empty;
  empty.tenant = pull.tenant;
  empty.space = pull.space;
  empty.node = pull.node;
  HubCall call = caller.Call("device", Encode(empty));
  if (HubReply known = Ask(fiber, call); known.status != 404) return known;
  call.what = "push";
  call.salt = environment_.random.Draw("hub.epoch") >> 1;
  const bool is_jwt = !caller.vouched.empty();
  HubReply granted = is_jwt ? HubReply{200, caller.vouched} : AskClaims(fiber, caller);
  if (granted.status != 200) return granted;
  const auto claims = DecodeClaims(granted.body.view());
  if (!claims.ok()) return Malformed(claims.status());
  if (is_jwt) return ProposeWithMetadata(fiber, call, *claims);
  // The hub refuses a reader's push, but notes its store. A full hub must still serve it.
  if ((claims->permissions & kMayPush) == 0) Propose(fiber, call);
  return {};
}

// POST /v1/users/erase {tenant, ns or subject, wait_ms?, force?}
HubReply HubService::EraseUser(Fiber& fiber, const edge::HttpRequest& request,
                               const HubCaller& caller) {
  const auto envelope = EnvelopeOf(request);
  if (!envelope.ok()) return Malformed(envelope.status());
  Fields fields(envelope->view());
  const std::string tenant = fields.String("tenant");
  const std::string subject = fields.StringOr("subject", "");
  if (subject.empty() != fields.Has("ns")) fields.Fail("ns", "or subject must be given, not both");
  // Deleting the account of a user called "default" must not erase what everybody shares.
  const absl::StatusOr<std::string> named =
      subject.empty() ? fields.String("ns")
                      : SpaceOfSubject(subject, options_.app_tokens.value_or(AppTokenOptions()));
  const std::string space = named.value_or(subject);
  const uint64_t wait_ms = std::min(fields.NumberOr("wait_ms", kErasureWaitMs), kErasureWaitMsMax);
  const bool is_forced = fields.BoolOr("force", false);
  if (!fields.status().ok()) return Malformed(fields.status());
  if (!options_.IsAdmin(access::BearerToken(request))) {
    HubReply known = AskFreshly(fiber, caller.Call("claims"));
    if (known.status != 200) return known;
    const auto claims = DecodeClaims(known.body.view());
    if (!claims.ok()) return Malformed(claims.status());
    if (auto refusal = CheckScope(*claims, kMayAdmin, tenant, space, 0)) return *std::move(refusal);
    if (!claims->filters.empty())
      return Fail(403, "E_FORBIDDEN", "a token with registered filters is for sync only");
  }
  if (!named.ok()) {
    return Fail(403, "E_FORBIDDEN",
                "the subject names a shared namespace, so nothing was erased. To erase all that "
                "it holds, name it with `ns` (--ns)");
  }
  if (auto refusal = RequireUsersVersion(fiber)) return *std::move(refusal);
  const HubCall user = HubCaller().Call("erasure", {{"tenant", tenant}, {"ns", space}});
  HubReply erasure = AskFreshly(fiber, user);
  if (erasure.status != 200) return erasure;
  // A mistyped name would be closed forever, and the real user would seem erased.
  if (!is_forced && Fields(erasure.body.view()).String("state") == "unknown") {
    return Fail(404, "E_NOT_FOUND",
                absl::StrCat("the tenant ", tenant, " has no user with the namespace ", space,
                             ", so nothing was erased. Check the spelling, or add `force` to "
                             "close the namespace anyway"));
  }
  return AwaitErasure(fiber, user, fiber.now() + Milliseconds(static_cast<int64_t>(wait_ms)));
}

// It proposes the user's name only once, or each call would write it into the purged log again. The
// leader would do the steps too, but at the slow pace of retention.
HubReply HubService::AwaitErasure(Fiber& fiber, const HubCall& user, MonoTime until) {
  for (;;) {
    HubReply erasure = AskFreshly(fiber, user);
    if (erasure.status != 200) return erasure;
    const std::string state = Fields(erasure.body.view()).String("state");
    const bool is_open = state == "present" || state == "unknown";
    if (state == "erased" || (!is_open && fiber.now() >= until))
      return DescribeErasure(user, erasure);
    if (state == "purging") {
      const runtime::StageTimer long_poll(fiber, runtime::Stage::kWait);
      fiber.SleepFor(kErasurePollPause);
      continue;
    }
    HubReply step = Propose(fiber, is_open ? HubCaller().Call("erase-user", user.body)
                                           : HubCaller().Call("erase-step"));
    if (step.status != 200) return step;
  }
}

}  // namespace lockstep::docs
