#include "kv/api/auth/identities.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/tunable.h"
#include "framework/edge/tls/digest.h"
#include "framework/node/timeouts.h"
#include "kv/api/errors.h"
#include "kv/api/mutants.h"
#include "kv/state/auth/auth_refusals.h"

namespace lockstep::kv {
namespace {

using edge::GrpcStatus;

constexpr limits::Tunable<size_t> kProvenMax{"auth.cached_tokens", 10'000, 1, 3};
constexpr size_t kInstanceBytes = 8;

}  // namespace

Credentials EtcdCredentials(const edge::GrpcRequest& request) {
  auto token = request.metadata.Find("token");
  if (!token) token = request.metadata.Find("authorization");
  return {token ? access::BearerToken(*token, *token) : absl::string_view(), request.client_name};
}

bool Identities::Refresh(Fiber& fiber) {
  const auto outcome = group_.Query(
      fiber, EncodeCommand(CommandKind::kAuthFacts, EncodeAuthRequest(AuthOp::kFacts, "")),
      replica::Consistency::kSerializable, fiber.now() + replica::kLocalTimeout);
  if (!outcome.ok()) return false;
  const auto decoded = DecodeOutcome(*outcome);
  if (!decoded.ok() || !decoded->ok()) return false;
  std::optional<AuthFacts> facts = AuthFacts::Decode(decoded->body);
  if (!facts) return false;
  if (facts->token_key != facts_.token_key) proven_.clear();
  facts_ = *std::move(facts);
  if (mutant::Enabled(mutant::kM323TokensOfOneMember)) {
    facts_.token_key += absl::StrCat(environment_.node.value());
  }
  return true;
}

GrpcStatus Identities::Recognize(Fiber& fiber, const Credentials& credentials, MonoTime deadline,
                                 Identity* identity) {
  *identity = {};
  if (!facts_.is_on) return {};
  const absl::string_view token = credentials.token;
  if (token.empty() && !credentials.client_name.empty()) {
    *identity = {std::string(credentials.client_name), kProvenByCertificate};
    return {};
  }
  std::optional<Identity> found = ReadToken(token);
  if (!found) {
    Refresh(fiber);
    if (!facts_.is_on) return {};
    if (token.empty()) return ToGrpcStatus(kUserEmpty);
    found = ReadToken(token);
    if (!found && MayLackKeyOf({token.data(), token.size()})) {
      const absl::Status caught_up = group_.CatchUp(fiber, deadline);
      if (!caught_up.ok()) return ToGrpcStatus(caught_up);
      Refresh(fiber);
      found = ReadToken(token);
    }
    if (!found) return ToGrpcStatus(kInvalidAuthToken);
  }
  // Another member gave the token when it knew more than this one does: who may use it is news, and
  // perhaps what tokens are signed with.
  if (found->revision > facts_.revision) {
    Refresh(fiber);
    if (found->revision > facts_.revision) {
      const absl::Status caught_up = group_.CatchUp(fiber, deadline);
      if (!caught_up.ok()) return ToGrpcStatus(caught_up);
      Refresh(fiber);
    }
    found = ReadToken(token);
    if (!found) return ToGrpcStatus(kInvalidAuthToken);
  }
  *identity = *std::move(found);
  return {};
}

// Another member may have drawn the key for this very token.
bool Identities::MayLackKeyOf(std::string_view token) const {
  return json_tokens_ != nullptr ? json_tokens_->IsOfOtherInstance(token, Scope())
                                 : facts_.token_key.empty();
}

// Each keyspace draws its own key for simple tokens, whichever kind it issues. A restore drops it.
TokenScope Identities::Scope() const {
  const std::string digest = edge::HmacSha256(facts_.token_key, "instance");
  return {keyspace_, absl::BytesToHexString(digest.substr(0, kInstanceBytes))};
}

std::optional<Identity> Identities::ReadToken(absl::string_view token) {
  if (token.empty()) return std::nullopt;
  const std::string_view text(token.data(), token.size());
  // As in etcd, each use of a simple token restarts its TTL on this member.
  const bool slides = json_tokens_ == nullptr && token_ttl_ > Duration(0);
  auto proven = proven_.find(text);
  if (proven == proven_.end()) {
    std::optional<TokenClaims> claims =
        json_tokens_ == nullptr ? kv::ReadToken(text, facts_.token_key)
                                : json_tokens_->Read(text, environment_.clock.Wall(), Scope());
    if (!claims || claims->user.empty()) return std::nullopt;
    if (slides && proven_.size() >= kProvenMax()) {
      const auto expiry = [](const auto& entry) { return entry.second.until.ns; };
      proven_.erase(std::ranges::min_element(proven_, {}, expiry));
    }
    if (proven_.size() >= kProvenMax()) proven_.clear();
    proven = proven_.emplace(text, *std::move(claims)).first;
  }
  TokenClaims& claims = proven->second;
  if (claims.until == WallTime() || environment_.clock.Wall() < claims.until) {
    if (slides && claims.until != WallTime())
      claims.until = std::max(claims.until, environment_.clock.Wall() + token_ttl_);
    return Identity{claims.user, claims.revision};
  }
  proven_.erase(proven);
  return std::nullopt;
}

std::string Identities::GiveToken(const std::string& user, uint64_t revision) {
  const WallTime now = environment_.clock.Wall();
  if (json_tokens_ != nullptr) return json_tokens_->Make(user, revision, now, Scope());
  const WallTime until = token_ttl_ > Duration(0) ? now + token_ttl_ : WallTime();
  return MakeToken({user, revision, until}, facts_.token_key);
}

}  // namespace lockstep::kv
