#include "kv/api/lease/lease_renewals.h"

#include <map>
#include <utility>
#include <vector>

#include "framework/base/check.h"
#include "framework/base/tunable.h"
#include "framework/fiber/sync.h"
#include "kv/api/errors.h"
#include "kv/proto/lease_commands.pb.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_refusals.h"
#include "kv/state/lease/lease_grace.h"
#include "kv/state/lease/renewal_prediction.h"

namespace lockstep::kv {
namespace {

// Of one command: some milliseconds to apply, and less than any limit of a request.
constexpr limits::Tunable<int> kRenewalsMax{"lease.renewal_batch", 10'000, 1, 3};
constexpr Duration kUndecidedPause = Milliseconds(20);
// How long a renewal may take before a leader tries to answer without it.
constexpr Duration kPromiseDelay = Milliseconds(100);
// The next leader may count the other half of its margin from before the grant.
constexpr Duration kPromiseGrantAgeMax = Milliseconds(LeaseGrace::kMarginMin / 2);
// An answered renewal stays queued, so early answers must not remove the backpressure.
constexpr size_t kPromiseBatchesMax = 16;

}  // namespace

class LeaseRenewals::Batch final {
 public:
  internal::LeaseRenewRequest request;
  // The places in `request`, by who asked.
  std::map<Asker, std::vector<int>> askers;
  // Once `is_done`.
  edge::GrpcStatus status;
  std::map<int, edge::GrpcStatus> refused;  // by place
  internal::LeaseRenewResponse response;
  fiber::Event is_done;
};

LeaseRenewals::LeaseRenewals(Caller& caller,
                             std::function<edge::GrpcStatus(Fiber&, MonoTime)> agree,
                             Duration timeout)
    : caller_(caller),
      agree_(std::move(agree)),
      timeout_(timeout),
      scope_(caller.environment().scheduler) {}

LeaseRenewals::Asker LeaseRenewals::Recognize(Fiber& fiber, const Credentials& credentials) {
  Identity identity;
  caller_.identities().Recognize(fiber, credentials, Caller::LocalDeadline(fiber), &identity);
  if (identity.is_known()) return {.user = identity.user, .revision = identity.revision};
  return {.token = std::string(credentials.token),
          .client_name = std::string(credentials.client_name)};
}

LeaseRenewals::Ticket LeaseRenewals::Add(const Asker& asker, int64_t lease) {
  if (waiting_.empty() || waiting_.back()->request.ids_size() >= kRenewalsMax()) {
    waiting_.push_back(std::make_shared<Batch>());
  }
  const std::shared_ptr<Batch>& batch = waiting_.back();
  const int place = batch->request.ids_size();
  batch->request.add_ids(lease);
  batch->askers[asker].push_back(place);
  Ticket ticket{batch, place, lease, caller_.environment().scheduler.now()};
  if (!std::exchange(is_running_, true)) {
    scope_.Spawn("kv.lease_renewals", [this](Fiber& fiber) { Run(fiber); });
  }
  return ticket;
}

// Whatever has to wait for the applier does so here, where it holds up only its own stream.
edge::GrpcStatus LeaseRenewals::Await(Fiber& fiber, const Asker& asker, Ticket ticket,
                                      etcdserverpb::LeaseKeepAliveResponse& response) {
  const MonoTime deadline = fiber.now() + timeout_;
  for (bool has_caught_up = false;; ticket = Add(asker, ticket.lease)) {
    Batch& batch = *ticket.batch;
    if (!batch.is_done.Wait(fiber, ticket.asked_at + kPromiseDelay) &&
        TryPromise(fiber, asker, ticket.lease, response)) {
      return {};
    }
    batch.is_done.Wait(fiber);
    if (!batch.status.ok()) return batch.status;
    if (const auto refused = batch.refused.find(ticket.place); refused != batch.refused.end()) {
      // This node may not have applied a new permission yet.
      if (std::exchange(has_caught_up, true)) return refused->second;
      edge::GrpcStatus caught_up = caller_.CatchUp(fiber, deadline);
      if (!caught_up.ok()) return caught_up;
    } else if (batch.response.ttls(ticket.place) == kUndecidedTtl) {
      if (fiber.now() >= deadline) return ToGrpcStatus(kTimedOut);
      fiber.SleepFor(kUndecidedPause);
    } else {
      *response.mutable_header() = batch.response.header();
      response.set_id(ticket.lease);
      response.set_ttl(batch.response.ttls(ticket.place));
      return {};
    }
  }
}

bool LeaseRenewals::TryPromise(Fiber& fiber, const Asker& asker, int64_t lease,
                               etcdserverpb::LeaseKeepAliveResponse& response) {
  if (waiting_.size() > kPromiseBatchesMax) return false;
  const MonoTime deadline = Caller::LocalDeadline(fiber);
  const auto status = caller_.group().Status(fiber, deadline);
  // An entry that is not applied yet may revoke the lease.
  if (!status.ok() || status->applied < status->commit) return false;
  if (status->leader != caller_.self() && status->leader != NodeId(0)) return false;
  Batch alone;
  alone.request.add_ids(lease);
  alone.askers[asker].push_back(0);
  Judge(fiber, alone, deadline);
  if (!alone.refused.empty()) return false;

  const bool has_recent_grant = granted_at_ && fiber.now() - *granted_at_ <= kPromiseGrantAgeMax;
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(lease);
  const std::string body = (has_recent_grant ? '\1' : '\0') + request.SerializeAsString();
  const Reply reply = caller_.Query(
      fiber, EncodeCommandFor(Actor::Node(), CommandKind::kLeaseRenew, body), deadline);
  etcdserverpb::LeaseKeepAliveResponse promise;
  if (!reply.ok() || !Parse(reply.response(), promise) || promise.ttl() == 0) return false;
  response = std::move(promise);
  caller_.FillHeader(fiber, *response.mutable_header());
  return true;
}

void LeaseRenewals::Run(Fiber& fiber) {
  while (!waiting_.empty()) {
    const std::shared_ptr<Batch> batch = std::move(waiting_.front());
    waiting_.pop_front();
    Renew(fiber, *batch);
    batch->is_done.Set();
  }
  is_running_ = false;
}

void LeaseRenewals::Renew(Fiber& fiber, Batch& batch) {
  const MonoTime deadline = fiber.now() + timeout_;
  batch.status = agree_(fiber, deadline);
  if (!batch.status.ok()) return;
  Judge(fiber, batch, deadline);
  if (batch.refused.size() == static_cast<size_t>(batch.request.ids_size())) return;
  // (No lease has the id 0.)
  for (const auto& [place, refusal] : batch.refused) batch.request.set_ids(place, 0);
  const Reply reply = caller_.ProposeAsMember(fiber, CommandKind::kLeaseRenew,
                                              batch.request.SerializeAsString(), deadline);
  batch.status = reply.status();
  if (!reply.ok()) return;
  if (!Parse(reply.response(), batch.response) ||
      batch.response.ttls_size() != batch.request.ids_size()) {
    batch.status = ToGrpcStatus(kMalformed);
    return;
  }
  if (!batch.response.has_header()) {
    // A predicted renewal gets the revision that this node serves.
    const Reply state = caller_.Query(fiber, EncodeCommand(CommandKind::kState, ""), deadline);
    batch.status = state.status();
    if (state.ok()) CHECK(batch.response.MergeFromString(std::string(state.response())));
  }
  caller_.FillHeader(fiber, *batch.response.mutable_header());
}

void LeaseRenewals::Judge(Fiber& fiber, Batch& batch, MonoTime deadline) {
  for (const auto& each : batch.askers) {
    const auto& asker = each.first;
    const auto& places = each.second;
    internal::LeaseRenewRequest request;
    for (const int place : places) request.add_ids(batch.request.ids(place));
    const std::string body = request.SerializeAsString();
    constexpr CommandKind kKind = CommandKind::kMayRenew;
    const Reply reply =
        asker.user.empty()
            ? caller_.QueryAs(fiber, {asker.token, asker.client_name}, kKind, body, deadline)
            : caller_.Query(fiber,
                            EncodeCommandFor(Actor::User(asker.user, asker.revision), kKind, body),
                            deadline);
    CHECK(!reply.ok() || reply.response().size() == places.size());
    for (size_t i = 0; i < places.size(); ++i) {
      if (!reply.ok()) {
        batch.refused[places[i]] = reply.status();
      } else if (reply.response()[i] == '\0') {
        batch.refused[places[i]] = ToGrpcStatus(kPermissionDenied);
      }
    }
  }
}

}  // namespace lockstep::kv
