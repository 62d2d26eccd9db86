#include "kv/api/lease/lease_service.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/tunable.h"
#include "framework/fiber/sync.h"
#include "framework/wire/frames.h"
#include "kv/api/errors.h"
#include "kv/api/leader_absence.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/lease/leases.h"

namespace lockstep::kv {
namespace {

using edge::GrpcStatus;

// What etcd reckons for a lease.
constexpr size_t kLeaseBytes = 64;
// Renewals of one stream that are not answered yet; then it is not read.
constexpr limits::Tunable<size_t> kRenewalsUnanswered{"lease.unanswered_renewals", 1000, 1, 3};
// How long a member that is not there may take to say that it knows leases.
constexpr Duration kAgreePatience = Seconds(2);
constexpr Duration kAgreePause = Milliseconds(50);

}  // namespace

LeaseService::LeaseService(Caller& caller, Space& space, const ServiceOptions& options)
    : caller_(caller),
      space_(space),
      ttl_min_(options.lease_ttl_min),
      election_timeout_(options.election_timeout),
      has_audit_log_(options.has_audit_log),
      renewals_(
          caller, [this](Fiber& fiber, MonoTime deadline) { return Agree(fiber, deadline); },
          options.request_timeout),
      scope_(caller.environment().scheduler) {}

void LeaseService::AddTo(Gate& gate) {
  gate.Add("/etcdserverpb.Lease/LeaseGrant", this, &LeaseService::LeaseGrant);
  gate.Add("/etcdserverpb.Lease/LeaseRevoke", this, &LeaseService::LeaseRevoke);
  gate.AddStreaming("/etcdserverpb.Lease/LeaseKeepAlive", this, &LeaseService::LeaseKeepAlive);
  gate.Add("/etcdserverpb.Lease/LeaseTimeToLive", this, &LeaseService::LeaseTimeToLive);
  gate.Add("/etcdserverpb.Lease/LeaseLeases", this, &LeaseService::LeaseLeases);
}

GrpcStatus LeaseService::Agree(Fiber& fiber, MonoTime deadline) {
  const MonoTime patient_until = std::min(deadline, fiber.now() + kAgreePatience);
  while (!is_agreed_) {
    const absl::Status agreed =
        caller_.group().EnsureAgreed(fiber, wire::kLeasesAndUsersVersion, deadline);
    is_agreed_ = agreed.ok();
    if (agreed.ok()) break;
    if (!absl::IsFailedPrecondition(agreed)) return ToGrpcStatus(agreed);
    if (fiber.now() >= patient_until) {
      return {
          edge::GrpcCode::kFailedPrecondition,
          absl::StrCat("etcdserver: not capable: leases need newer members: ", agreed.message())};
    }
    fiber.SleepFor(kAgreePause);
  }
  return {};
}

int64_t LeaseService::DrawId() {
  // Begins in the lower half of what an id may be, which leaves room for 2^42 steps.
  const uint64_t drawn = caller_.environment().random.Draw("lease.id");
  last_id_ = last_id_ == 0 ? drawn >> 2 : last_id_ + (drawn >> 44);
  return static_cast<int64_t>(++last_id_);
}

GrpcStatus LeaseService::LeaseGrant(const Call& call,
                                    const etcdserverpb::LeaseGrantRequest& grant) {
  etcdserverpb::LeaseGrantResponse response;
  GrpcStatus granted = Grant(call, grant, &response);
  return granted.ok() ? caller_.Answer(call, response) : granted;
}

GrpcStatus LeaseService::Grant(const Call& call, etcdserverpb::LeaseGrantRequest request,
                               etcdserverpb::LeaseGrantResponse* response) {
  if (request.ttl() > kLeaseTtlMax) return ToGrpcStatus(kLeaseTtlTooLarge);
  GrpcStatus admitted = space_.Admit(call, kLeaseBytes);
  if (!admitted.ok()) return admitted;
  if (GrpcStatus agreed = Agree(call.fiber, caller_.Deadline(call)); !agreed.ok()) return agreed;
  request.set_ttl(std::max(request.ttl(), ttl_min_));
  if (request.id() == 0) request.set_id(DrawId());
  const MonoTime proposed_at = call.fiber.now();
  const Reply reply = caller_.Propose(call, CommandKind::kLeaseGrant, request.SerializeAsString());
  if (!reply.ok()) return reply.status();
  renewals_.OnGranted(proposed_at);
  return Parse(reply.response(), *response) ? GrpcStatus() : ToGrpcStatus(kMalformed);
}

GrpcStatus LeaseService::LeaseRevoke(const Call& call) {
  GrpcStatus agreed = Agree(call.fiber, caller_.Deadline(call));
  if (!agreed.ok()) return agreed;
  // TakeRevisionMadeBy removes the answer from the response.
  const std::string_view question = has_audit_log_ ? kDeletedKeysField : "";
  return caller_.Complete(
      call, caller_.Propose(call, CommandKind::kLeaseRevoke, call.message(), question));
}

GrpcStatus LeaseService::LeaseKeepAlive(const Call& call, edge::GrpcServerStream& stream) {
  const auto asker = renewals_.Recognize(call.fiber, EtcdCredentials(call.request));
  if (!NeedsLeader(call)) return KeepAlive(call.fiber, asker, stream);
  GrpcStatus ended = ToGrpcStatus(kNoLeader);
  fiber::Event is_over;
  const auto place = needing_leader_.insert(needing_leader_.end(), &is_over);
  const absl::Cleanup leave = [&] { needing_leader_.erase(place); };
  if (!std::exchange(watches_leader_, true)) {
    scope_.Spawn("kv.lease_leader", [this](Fiber& fiber) { WatchLeader(fiber); });
  }
  fiber::Scope serving(call.fiber.scheduler());
  serving.Spawn("kv.keep_alive", [&](Fiber& fiber) {
    ended = KeepAlive(fiber, asker, stream);
    is_over.Set();
  });
  is_over.Wait(call.fiber);
  return ended;
}

void LeaseService::WatchLeader(Fiber& fiber) {
  LeaderAbsence absence(caller_.group(), election_timeout_);
  while (!needing_leader_.empty()) {
    if (!absence.Lasts(fiber)) continue;
    for (fiber::Event* const stream : needing_leader_) stream->Set();
  }
  watches_leader_ = false;
}

GrpcStatus LeaseService::KeepAlive(Fiber& serving, const LeaseRenewals::Asker& asker,
                                   edge::GrpcServerStream& stream) {
  GrpcStatus ended;
  fiber::Queue<LeaseRenewals::Ticket> asked(kRenewalsUnanswered());
  fiber::Scope reading(serving.scheduler());
  reading.Spawn("kv.keep_alive.read", [&](Fiber& fiber) {
    std::string message;
    while (stream.Read(fiber, &message)) {
      etcdserverpb::LeaseKeepAliveRequest request;
      // An idle stream must not keep the buffer of a large message.
      if (!Parse(std::exchange(message, {}), request)) {
        ended = ToGrpcStatus(kMalformed);
        break;
      }
      if (!asked.Push(fiber, renewals_.Add(asker, request.id()))) return;
    }
    asked.Close();
  });
  while (const std::optional<LeaseRenewals::Ticket> next = asked.Pop(serving)) {
    etcdserverpb::LeaseKeepAliveResponse response;
    GrpcStatus renewed = renewals_.Await(serving, asker, *next, response);
    if (!renewed.ok()) return renewed;
    stream.Write(serving, response.SerializeAsString());
  }
  return ended;
}

GrpcStatus LeaseService::LeaseTimeToLive(const Call& call) {
  return caller_.Read(call, CommandKind::kLeaseTimeToLive, replica::Consistency::kLinearizable,
                      /*is_lookup=*/true);
}

GrpcStatus LeaseService::LeaseLeases(const Call& call) {
  return caller_.Read(call, CommandKind::kLeases, replica::Consistency::kLinearizable);
}

}  // namespace lockstep::kv
