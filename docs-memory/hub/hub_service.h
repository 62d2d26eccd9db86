// HubService: protocol v1 over HTTP, on any node of the hub.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_SERVICE_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_SERVICE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "docs-memory/hub/app_tokens.h"
#include "docs-memory/hub/hub_machine.h"
#include "docs-memory/hub/waiting_pulls.h"
#include "docs-memory/hub/write_lanes.h"
#include "framework/access/quota.h"
#include "framework/access/user_rates.h"
#include "framework/edge/http/http_types.h"
#include "framework/edge/metric_registry.h"
#include "framework/runtime/environment.h"
#include "lockstep/client_limits.h"
#include "lockstep/group.h"

namespace lockstep::docs {

struct HubServiceOptions final {
  // SHA-256 of the token that may make and revoke tokens; empty: nobody may.
  std::string admin_token_hash;
  Duration push_timeout = Seconds(10);
  Duration read_timeout = Seconds(5);
  ClientLimits limits = {};      // a user is a token, or the subject of JWTs
  int64_t tenant_bytes_max = 0;  // --user-space-limit
  int64_t space_bytes_max = 0;   // --namespace-space-limit
  std::optional<AppTokenOptions> app_tokens = {};

  // The most that one namespace can hold; 0: no limit.
  int64_t SpaceLimit() const { return space_bytes_max > 0 ? space_bytes_max : tenant_bytes_max; }
  bool IsAdmin(std::string_view token) const;
};

// Who makes a request.
struct HubCaller final {
  std::string token_hash = {};
  Document vouched = {};  // see HubCall
  // Why its JWT does not count. The request goes on as one with an unknown token, so that the
  // device of an erased user still hears of that.
  std::optional<HubReply> refusal = {};

  HubCall Call(std::string what, Document body = {}) const {
    return {.what = std::move(what),
            .token_hash = token_hash,
            .body = std::move(body),
            .vouched = vouched};
  }
  // The reply, with the real reason in place of an unknown token.
  HubReply Explain(HubReply reply) const {
    return refusal && reply.status == 401 ? *refusal : std::move(reply);
  }
};

// The refusal as the answer to a request for server-sent events.
edge::HttpResponse RefuseListener(const HubReply& reply);

// What a node has been asked, for /metrics.
struct HubCounters final {
  uint64_t pushes = 0;
  uint64_t pulls = 0;
  uint64_t changes_applied = 0;
  uint64_t changes_duplicate = 0;
  uint64_t changes_rejected = 0;
  uint64_t changes_pulled = 0;
  uint64_t conflicts = 0;                        // changes after which a document had losers
  std::map<std::string, uint64_t> refused;       // by code
  std::map<std::string, uint64_t> api_requests;  // by call: "find"
  uint64_t replanned = 0;                        // writes that lost a race and were planned again
};

// Authenticates only administrators and JWTs by itself: other tokens travel to the state machine,
// as hashes. Pulls are answered by this node's state, unless the caller asks for a linear one, and
// may wait for news. Borrows the environment. Handlers suspend.
class HubService final : public edge::HttpHandler {
 public:
  // `node_pages` has the node's probes and metrics. It is borrowed, and may be null.
  HubService(Group group, runtime::Environment& environment, HubServiceOptions options,
             edge::HttpHandler* node_pages = nullptr);
  HubService(const HubService&) = delete;
  HubService& operator=(const HubService&) = delete;

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override;
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override;
  // Reports the quota, the key server and suspended JWTs. Suspends.
  void Examine(Fiber& fiber, std::vector<Condition>& found);
  // Suspends while it looks for the key of a JWT.
  HubCaller Identify(Fiber& fiber, std::string_view token);

 private:
  static constexpr size_t kConcurrentScansMax = 8;

  edge::HttpResponse Respond(Fiber& fiber, const edge::HttpRequest& request);
  edge::HttpResponse Metrics(Fiber& fiber);
  HubReply Route(Fiber& fiber, const edge::HttpRequest& request, const HubCaller& caller);
  HubReply Push(Fiber& fiber, const edge::HttpRequest& request, const HubCaller& caller);
  // The query "screen" about the push of a token with filters.
  HubReply Screen(Fiber& fiber, HubCall push);
  HubReply Pull(Fiber& fiber, const edge::HttpRequest& request, const HubCaller& caller);
  // The query "lineage" about what a store has pulled. A refusal is confirmed with the leader.
  HubReply AskLineage(Fiber& fiber, const HubCaller& caller, const PullRequest& pulled);
  HubReply ProtectOlderStore(Fiber& fiber, const edge::HttpRequest& request,
                             const HubCaller& caller, const PullRequest& pulled, HubReply reply);
  // The changes as they come, until the client goes: server-sent events.
  edge::HttpResponse Stream(Fiber& fiber, const edge::HttpRequest& request);
  // The next piece of it.
  std::optional<std::string> Continue(Fiber& fiber, PullRequest& pull, HubCall& call, bool is_plain,
                                      bool& is_over);
  HubReply Read(Fiber& fiber, const edge::HttpRequest& request, const HubCaller& caller,
                std::string_view what);
  HubReply Administer(Fiber& fiber, const edge::HttpRequest& request);
  HubReply AdministerTokens(Fiber& fiber, const edge::HttpRequest& request);
  HubReply Register(Fiber& fiber, const edge::HttpRequest& request, const HubCaller& caller,
                    const char* what);
  HubReply Ready(Fiber& fiber);

  // Users (user_service.cc).
  HubReply EraseUser(Fiber& fiber, const edge::HttpRequest& request, const HubCaller& caller);
  // `user`: the query "erasure". Begins and drives the erasure, and says how far it is.
  HubReply AwaitErasure(Fiber& fiber, const HubCall& user, MonoTime until);
  // Before a store's first pull with a JWT. Otherwise a store that has only pulled would be
  // unknown, and could not hear of its user's erasure once that JWT has expired.
  HubReply NoteDevice(Fiber& fiber, const HubCaller& caller, const PullRequest& pull);
  // A refusal, unless the state machine has kHubUsersVersion.
  std::optional<HubReply> RequireUsersVersion(Fiber& fiber);

  void AddCounters();
  // What the hub as a whole holds, and how this node's group is.
  void WriteState(Fiber& fiber, edge::MetricText& text);

  // The JSON API (api_service.cc). `what`: see ApiCallOf.
  HubReply CallApi(Fiber& fiber, const edge::HttpRequest& request, const HubCaller& caller,
                   std::string_view what);
  // Runs a read, or plans a write, on this node's newest snapshot.
  HubReply Evaluate(Fiber& fiber, const HubCall& call);
  HubReply Write(Fiber& fiber, HubCall call, const Claims& claims);
  HubReply PlanAndCommit(Fiber& fiber, const HubCall& call, const Claims& claims,
                         MonoTime deadline);
  HubReply ExchangeCatalog(Fiber& fiber, const HubCall& call);
  // A refusal, unless the members have agreed on kHubCommitVersion, or `may_agree` and they do now.
  std::optional<HubReply> RequireAgreement(Fiber& fiber, bool may_agree);

  HubReply Propose(Fiber& fiber, const HubCall& call);
  // The same for a push or a commit, unless a quota forbids it.
  HubReply ProposeWrite(Fiber& fiber, const HubCall& call, const Claims& claims);
  // Proposes the call, unless the namespace has too much metadata (CountMetadataBytes).
  size_t SmallestQuotaMargin() const;
  HubReply ProposeWithMetadata(Fiber& fiber, const HubCall& call, const Claims& claims);
  absl::StatusOr<int64_t> AskBytes(const char* query, Fiber& fiber, const std::string& owner);
  // `owner`: see CountHubBytes.
  absl::StatusOr<int64_t> CountBytes(Fiber& fiber, const std::string& owner);
  HubReply Ask(Fiber& fiber, HubCall call, Duration extra_time = {});
  // A page that is not empty, or the one at the end of the wait.
  HubReply AwaitNews(Fiber& fiber, const HubCall& call, const PullRequest& pull);
  // After a round with the leader: whoever claims to know more knows a hub that is no more.
  HubReply AskFreshly(Fiber& fiber, const HubCall& call);
  // Nothing, or why not now: the token's own limit.
  std::optional<HubReply> Throttle(Fiber& fiber, const HubCaller& caller);
  // `claims`: the reply of AskClaims.
  std::optional<HubReply> Throttle(Fiber& fiber, const HubCaller& caller, const HubReply& claims);
  // With the envelope of a request, it also refuses that for an erased user.
  HubReply AskClaims(Fiber& fiber, const HubCaller& caller, const Document& envelope = {});
  void Count(const HubReply& reply);

  const Group group_;
  runtime::Environment& environment_;
  const HubServiceOptions options_;
  edge::HttpHandler* const node_pages_;
  HubCounters counters_;
  edge::MetricRegistry metrics_;
  access::UserRates token_rates_;  // by token hash
  fiber::Semaphore scans_{kConcurrentScansMax};
  WriteLanes lanes_;
  WaitingPulls waiting_pulls_;
  std::optional<AppTokens> app_tokens_;
  bool is_agreed_ = false;
  bool has_users_version_ = false;
  bool is_upgrade_due_ = false;  // for Screen, as the next
  MonoTime patient_until_;
  access::Quota quota_;
  access::Quota tenant_quota_;
  access::Quota space_quota_;
  access::Quota metadata_quota_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_SERVICE_H_
