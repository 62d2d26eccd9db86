// The HTTP side of the JSON API: admission, and the loop that plans and commits a write.
#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/hub/api_scan.h"
#include "docs-memory/hub/hub_commit.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/hub/hub_service.h"
#include "docs-memory/sync/fields.h"

namespace lockstep::docs {
namespace {

// A node that has just started needs a moment to hear of the other members' versions.
constexpr Duration kAgreePatience = Seconds(1);
constexpr Duration kAgreePause = Milliseconds(50);
constexpr uint64_t kTurnsPerGap = 16;
constexpr Duration kGapMax = Milliseconds(500);

HubReply TooBusy(std::string_view message) { return Fail(503, "E_OVERLOADED", message, true); }

// Whether the request may read a whole collection, and hold megabytes meanwhile.
bool MayScan(const HubCall& call) {
  if (call.what == "put") return false;
  const auto filter = call.body.Find("filter");
  const auto id = filter && filter->is(Type::kDocument) ? FindField(*filter, "_id") : std::nullopt;
  return !id || id->is_container() || id->is(Type::kRegex);
}

// Equal for writes that will probably change the same documents.
std::string LaneOf(const HubCall& call, const Claims& claims) {
  std::string lane = claims.tenant;
  for (const char* name : {"ns", "coll", "filter"})
    lane += call.body.Find(name).value_or(ValueRef()).bytes;
  return BodyHash(lane);
}

}  // namespace

HubReply HubService::CallApi(Fiber& fiber, const edge::HttpRequest& request,
                             const HubCaller& caller, std::string_view what) {
  if (request.method != "POST") return Fail(405, "E_METHOD", "use POST with a JSON body");
  if (auto wrong = VersionOf(request) ? CheckVersion(request) : std::nullopt) return *wrong;
  const auto token = TokenOfHeaderOrQuery(request);
  if (!token.ok()) return Malformed(token.status());
  if (token->empty()) return Fail(401, "E_AUTH", "send a token: 'Authorization: Bearer TOKEN'");
  HubReply admitted = AskClaims(fiber, caller);
  if (admitted.status != 200) return admitted;
  const auto claims = DecodeClaims(admitted.body.view());
  if (!claims.ok()) return Malformed(claims.status());
  auto body = EnvelopeOf(request);
  if (!body.ok()) return Malformed(body.status());
  HubCall call = caller.Call(std::string(what), *std::move(body));
  ++counters_.api_requests[call.what];
  const std::optional<ApiVerb> verb = ApiVerbNamed(what);
  // Every sync reads the catalog. That does not count, so a rate that fits push and pull suffices.
  if (claims->rate > 0 && (verb || call.body.Find("changes"))) {
    if (auto too_fast = Throttle(fiber, caller, admitted)) return *std::move(too_fast);
  }
  if (!verb) return ExchangeCatalog(fiber, call);
  if (*verb != ApiVerb::kPut) {
    const absl::Status caught_up = group_.CatchUp(fiber, fiber.now() + options_.read_timeout);
    if (!caught_up.ok()) return Unavailable(caught_up);
  }
  return IsWrite(*verb) ? Write(fiber, std::move(call), *claims) : Evaluate(fiber, call);
}

HubReply HubService::Write(Fiber& fiber, HubCall call, const Claims& claims) {
  call.salt = environment_.random.Draw("hub.id");
  const MonoTime deadline = fiber.now() + options_.push_timeout;
  if (call.what == "put") return PlanAndCommit(fiber, call, claims, deadline);
  const WriteLanes::Turn turn(fiber, lanes_, LaneOf(call, claims), deadline);
  if (!turn.is_granted()) return TooBusy("too many writes wait for the same documents");
  const MonoTime begun = fiber.now();
  HubReply reply = PlanAndCommit(fiber, call, claims, deadline);
  // The leader learns of each commit first, so a busy lane there would win every race. A gap of a
  // few commits' length lets the other nodes in.
  if (turn.number() % kTurnsPerGap == 0)
    fiber.SleepFor(std::min<Duration>(3 * (fiber.now() - begun), kGapMax));
  return reply;
}

HubReply HubService::Evaluate(Fiber& fiber, const HubCall& call) {
  if (!MayScan(call)) return Ask(fiber, call, kQueryTimeMax);
  if (!scans_.Acquire(fiber, fiber.now() + options_.read_timeout))
    return TooBusy("too many scans are running on this node");
  const absl::Cleanup release = [this] { scans_.Release(); };
  return Ask(fiber, call, kQueryTimeMax);
}

HubReply HubService::PlanAndCommit(Fiber& fiber, const HubCall& call, const Claims& claims,
                                   MonoTime deadline) {
  for (;;) {
    HubReply plan = Evaluate(fiber, call);
    if (plan.status != 200) return plan;
    // Agreeing ends the way back to an older program. A write that fails must not cause that.
    const std::string error = Fields(plan.body.view()).String("error");
    if (auto refusal = RequireAgreement(fiber, error.empty())) {
      if (error.empty() || CodeIn(*refusal) != "E_UPGRADE") return *std::move(refusal);
      return *ApiReply(absl::InvalidArgumentError(error));
    }
    const HubCaller caller{call.token_hash, call.vouched};
    HubReply reply = ProposeWrite(fiber, caller.Call("commit", std::move(plan.body)), claims);
    if (CodeIn(reply) != "E_CONTENDED" || fiber.now() >= deadline) return reply;
    ++counters_.replanned;
  }
}

HubReply HubService::ExchangeCatalog(Fiber& fiber, const HubCall& call) {
  // The query also validates the changes, so that the command need not.
  HubReply current = AskFreshly(fiber, call);
  if (current.status != 200 || !call.body.Find("changes")) return current;
  // Stores send changes by themselves, so these must not end the way back to an older program.
  if (auto refusal = RequireAgreement(fiber, false)) return *std::move(refusal);
  return Propose(fiber, call);
}

std::optional<HubReply> HubService::RequireAgreement(Fiber& fiber, bool may_agree) {
  if (is_agreed_) return std::nullopt;
  const MonoTime deadline = fiber.now() + options_.read_timeout;
  absl::Status agreed = group_.CatchUp(fiber, deadline);
  if (!agreed.ok()) return Unavailable(agreed);
  for (const MonoTime until = fiber.now() + kAgreePatience; may_agree;
       fiber.SleepFor(kAgreePause)) {
    agreed = group_.AgreeOnProtocol(fiber, kHubCommitVersion, deadline);
    if (!absl::IsFailedPrecondition(agreed) || fiber.now() >= until) break;
  }
  if (!agreed.ok() && !absl::IsFailedPrecondition(agreed)) return Unavailable(agreed);
  const auto status = group_.GetState(fiber, deadline);
  if (!status.ok()) return Unavailable(status.status());
  is_agreed_ = status->protocol_version >= kHubCommitVersion;
  if (is_agreed_) return std::nullopt;
  return Fail(409, "E_UPGRADE",
              absl::StrCat("the upgrade of the hub is not finished: ",
                           agreed.ok() ? "its administrator finishes it with POST /v1/upgrade"
                                       : agreed.message()));
}

}  // namespace lockstep::docs
