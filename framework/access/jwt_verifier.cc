#include "framework/access/jwt_verifier.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/retry_policy.h"
#include "framework/runtime/timeline.h"

namespace lockstep::access {
namespace {

// Anybody can send tokens with new key ids, and must not flood the key server that way.
constexpr Duration kKeyFetchPause = Seconds(1);
constexpr Duration kKeyFetchTimeout = Seconds(5);
// Long enough for a run of unknown keys. A key server with one thread still answers the other
// members within their timeout.
constexpr Duration kKeyServerIdleTimeout = Milliseconds(1500);
constexpr Duration kKeyFetchBackoffMax = Seconds(5);
constexpr Duration kUnknownKeyPatience = Milliseconds(2500);
// A token that was issued just now must pass, even if the issuer's clock is a little ahead.
constexpr Duration kIssuerClockLead = Seconds(60);
constexpr size_t kJwksBytesMax = size_t{256} * 1024;

}  // namespace

JwtVerifier::JwtVerifier(runtime::Environment& environment, runtime::Network& network,
                         JwtIssuer issuer)
    : environment_(environment),
      network_(network),
      issuer_(std::move(issuer)),
      worker_(environment.scheduler) {
  worker_.Spawn("access.jwks", [this](Fiber& fiber) { KeepKeysFresh(fiber); });
}

absl::Status JwtVerifier::Verify(Fiber& fiber, const Jwt& jwt) {
  // First, so that other issuers' tokens cause no fetch.
  RETURN_IF_ERROR(CheckClaims(jwt));
  KeySet::Match match = keys_.Check(jwt);
  if (match == KeySet::Match::kNoKey) {
    // Fetches are spaced out, so anybody could make the node look slow with a made-up key.
    const runtime::StageTimer next_fetch(fiber, runtime::Stage::kWait);
    // A fetch that has begun may have missed the key.
    const uint64_t awaited = started_ + 1;
    const MonoTime deadline = fiber.now() + kUnknownKeyPatience;
    wanted_.Set();
    while (match == KeySet::Match::kNoKey && failure_.ok() && ended_ < awaited &&
           fetched_.Wait(fiber, deadline))
      match = keys_.Check(jwt);
    if (match == KeySet::Match::kNoKey && (!failure_.ok() || ended_ < awaited)) {
      return absl::UnavailableError(
          "the JWT cannot be verified now, because the issuer's key server does not answer");
    }
  }
  if (match == KeySet::Match::kSigned) return absl::OkStatus();
  return absl::UnauthenticatedError(match == KeySet::Match::kNoKey
                                        ? "the JWT is not signed with a current key of its issuer"
                                        : "the JWT has a wrong signature");
}

bool JwtVerifier::WasIssued(const Jwt& jwt) const {
  return jwt.String("iss") == issuer_.name && IsForAudience(jwt) &&
         keys_.Check(jwt) == KeySet::Match::kSigned;
}

bool JwtVerifier::IsForAudience(const Jwt& jwt) const {
  // One audience may have commas in its name, and "o=shop" is not "cn=hub,o=shop". The other claims
  // name a client, and an application has several.
  if (issuer_.audience_claim == "aud") return jwt.Lists("aud", issuer_.audience);
  for (const absl::string_view part :
       absl::StrSplit(issuer_.audience, ',', absl::SkipWhitespace())) {
    if (jwt.Lists(issuer_.audience_claim, std::string(absl::StripAsciiWhitespace(part))))
      return true;
  }
  return false;
}

absl::Status JwtVerifier::CheckClaims(const Jwt& jwt) const {
  const auto refuse = [](const std::string& why) { return absl::UnauthenticatedError(why); };
  // [RFC 7515 4.1.11]
  if (jwt.HasHeader("crit")) return refuse("the JWT needs extensions (crit), and none is known");
  if (jwt.String("iss") != issuer_.name) return refuse("the JWT is of another issuer (iss)");
  if (!jwt.Has(issuer_.audience_claim)) {
    return refuse(absl::StrCat("the JWT names no audience (", issuer_.audience_claim,
                               "): if another claim has it, such as client_id or azp, the "
                               "operator names that with --jwt-audience-claim"));
  }
  if (!IsForAudience(jwt))
    return refuse(absl::StrCat("the JWT is for another audience (", issuer_.audience_claim, ")"));
  const WallTime now = environment_.clock.Wall();
  const std::optional<WallTime> expiry = jwt.Date("exp");
  if (!expiry) return refuse("the JWT has no expiry (exp)");
  if (*expiry <= now) return refuse("the JWT has expired: get a new one");
  if (now + kIssuerClockLead < jwt.Date("nbf").value_or(now))
    return refuse("the JWT is not valid yet (nbf)");
  return absl::OkStatus();
}

void JwtVerifier::KeepKeysFresh(Fiber& fiber) {
  edge::Backoff backoff(kKeyFetchBackoffMax, environment_.random.Draw("access.jwks"));
  for (;;) {
    wanted_.Reset();
    ++started_;
    const absl::Status status = Fetch(fiber);
    if (!status.ok() && failure_.ok()) {
      environment_.trace.Emit(runtime::TraceLevel::kWarning, "jwt.keys_unavailable",
                              {{"error", std::string(status.message())}});
    }
    failure_ = status;
    ++ended_;
    fetched_.WakeAll();
    const MonoTime due = fiber.now() + issuer_.refresh;
    if (status.ok()) backoff.Reset();
    fiber.SleepFor(status.ok() ? kKeyFetchPause : backoff.After(status));
    if (status.ok()) wanted_.Wait(fiber, due);
  }
}

absl::Status JwtVerifier::Fetch(Fiber& fiber) {
  if (route_ == nullptr) {
    const edge::TlsDevices devices{environment_.scheduler, network_, environment_.clock,
                                   environment_.trace};
    ASSIGN_OR_RETURN(route_, edge::OutsideRoute::Open(fiber, devices, issuer_.keys, issuer_.proxies,
                                                      issuer_.trusted_pem));
  }
  edge::HttpRequest request{"GET", issuer_.keys.target, {}, ""};
  request.headers.Add("Accept", "application/json");
  const edge::OutsideOptions options{.http = {.limits = {.body_bytes_max = kJwksBytesMax}},
                                     .may_repeat = true,
                                     .idle_timeout = kKeyServerIdleTimeout};
  ASSIGN_OR_RETURN(const edge::HttpResponse response,
                   route_->Send(fiber, request, fiber.now() + kKeyFetchTimeout, options));
  if (response.status != 200) {
    return edge::WithRetryAfter(
        absl::UnavailableError(absl::StrCat("it answers HTTP ", response.status)),
        edge::RetryAfter(response.headers, environment_.clock.Wall()));
  }
  // An empty set counts too: that is how an issuer withdraws its only key.
  ASSIGN_OR_RETURN(keys_, KeySet::Parse(response.body));
  return keys_.empty() ? absl::NotFoundError("it has no RSA, EC or Ed25519 key for signatures")
                       : absl::OkStatus();
}

void JwtVerifier::Examine(std::vector<Condition>& conditions) const {
  if (failure_.ok()) return;
  conditions.push_back(
      {keys_.empty() ? Condition::Severity::kCritical : Condition::Severity::kWarning,
       "jwt_keys",
       absl::StrCat("cannot get keys from ", issuer_.keys.authority(), ": ", failure_.message(),
                    keys_.empty() ? "; no JWT is accepted" : "; the last keys stay in use"),
       {{"Check the key server, and the URL in --jwt-keys-url."}}});
}

}  // namespace lockstep::access
