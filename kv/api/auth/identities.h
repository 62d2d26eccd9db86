// Identities: who calls, by a token or a certificate.
//
// This node remembers whether users count, and asks its state again only when something does not
// fit: without users a call costs nothing here. That may be old news, so it never decides what a
// client may do. The state machine does, when it carries a command out.
#ifndef LOCKSTEP_KV_API_AUTH_IDENTITIES_H_
#define LOCKSTEP_KV_API_AUTH_IDENTITIES_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/strings/string_view.h"
#include "framework/access/credentials.h"
#include "framework/base/time.h"
#include "framework/edge/grpc/grpc_service.h"
#include "framework/fiber/scheduler.h"
#include "framework/node/group_client.h"
#include "framework/runtime/environment.h"
#include "kv/api/auth/json_tokens.h"
#include "kv/api/auth/tokens.h"
#include "kv/api/options.h"
#include "kv/state/auth/auth_actor.h"
#include "kv/state/auth/auth_requests.h"

namespace lockstep::kv {

// Nobody, or a user. A value.
struct Identity final {
  std::string user;
  uint64_t revision = 0;

  bool is_known() const { return !user.empty(); }
  // Borrows the name.
  Actor actor() const { return is_known() ? Actor::User(user, revision) : Actor(); }
};

using access::Credentials;
// As etcd's clients send them, and as its HTTP gateway does.
Credentials EtcdCredentials(const edge::GrpcRequest& request);

// Borrows the group's client and the environment. Methods with a Fiber suspend.
class Identities final {
 public:
  Identities(replica::GroupClient& group, runtime::Environment& environment,
             const ServiceOptions& options)
      : group_(group),
        environment_(environment),
        keyspace_(options.keyspace),
        token_ttl_(options.token_ttl),
        json_tokens_(options.json_tokens) {}
  Identities(const Identities&) = delete;
  Identities& operator=(const Identities&) = delete;

  // Whom the request comes from: nobody, as long as users do not count. Refused: nobody although
  // they do, or a token that is not good.
  edge::GrpcStatus Recognize(Fiber& fiber, const edge::GrpcRequest& request, MonoTime deadline,
                             Identity* identity) {
    *identity = {};
    if (!facts_.is_on) return {};
    return Recognize(fiber, EtcdCredentials(request), deadline, identity);
  }
  edge::GrpcStatus Recognize(Fiber& fiber, const Credentials& credentials, MonoTime deadline,
                             Identity* identity);
  // Asks this node's state. False: there is no answer.
  bool Refresh(Fiber& fiber);
  // As of the last Refresh.
  const AuthFacts& facts() const { return facts_; }

  // Whether this node has what it signs tokens with.
  bool can_give_tokens() const { return json_tokens_ == nullptr || json_tokens_->can_make(); }
  // A token for a user whose password was right at that revision. REQUIRES: can_give_tokens(), and
  // facts() has a key.
  std::string GiveToken(const std::string& user, uint64_t revision);

 private:
  // Nothing: the token is not good, as far as this node knows.
  std::optional<Identity> ReadToken(absl::string_view token);
  bool MayLackKeyOf(std::string_view token) const;
  TokenScope Scope() const;

  replica::GroupClient& group_;
  runtime::Environment& environment_;
  std::string keyspace_;
  Duration token_ttl_;
  std::shared_ptr<const JsonTokens> json_tokens_;  // null: simple ones
  AuthFacts facts_;
  std::map<std::string, TokenClaims, std::less<>> proven_;  // by token
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_AUTH_IDENTITIES_H_
