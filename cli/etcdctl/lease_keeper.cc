#include "cli/etcdctl/lease_keeper.h"

#include <algorithm>

#include "cli/etcdctl/console.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

using etcdserverpb::LeaseKeepAliveResponse;

// Of an endpoint that is silent: then the next one is asked.
constexpr Duration kAnswerMax = Seconds(1);

}  // namespace

std::optional<LeaseKeepAliveResponse> Renewer::Renew(Fiber& fiber, MonoTime deadline) {
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(lease_);
  why_.clear();
  do {
    absl::Status status = stream_.Open(fiber, deadline);
    if (status.ok()) {
      stream_.Write(fiber, request.SerializeAsString());
      std::string bytes;
      LeaseKeepAliveResponse response;
      if (stream_.Read(fiber, bytes, std::min(deadline, fiber.now() + kAnswerMax)) &&
          response.ParseFromString(bytes)) {
        return response;
      }
      status = stream_.Close();
    }
    // An attempt that the deadline cut short says less than the one before.
    if (why_.empty() || fiber.now() < deadline) why_ = std::string(status.message());
  } while (fiber.now() < deadline);
  return std::nullopt;
}

absl::StatusOr<std::unique_ptr<KeptLease>> KeptLease::Grant(Fiber& fiber, Client& client,
                                                            int64_t ttl_seconds) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(ttl_seconds);
  const MonoTime asked = fiber.now();
  ASSIGN_OR_RETURN(const auto granted,
                   (Ask<etcdserverpb::LeaseGrantResponse>(
                       fiber, client, "/etcdserverpb.Lease/LeaseGrant", request,
                       Client::Retry::kUntilAnswer)));  // (One too many ends by itself.)
  const Duration ttl = Seconds(granted.ttl());
  return std::unique_ptr<KeptLease>(new KeptLease(client, granted.id(), ttl, asked + ttl));
}

KeptLease::KeptLease(Client& client, int64_t id, Duration ttl, MonoTime end)
    : client_(client), id_(id), ttl_(ttl), end_(end), renewing_(client.scheduler()) {
  renewing_.Spawn("lease", [this](Fiber& fiber) { Run(fiber); });
}

void KeptLease::Run(Fiber& fiber) {
  Renewer renewer(client_, id_);
  for (;;) {
    fiber.SleepUntil(end_ - ttl_ + ttl_ / 3);
    const MonoTime asked = fiber.now();
    const auto renewed = renewer.Renew(fiber, end_);
    if (!renewed || renewed->ttl() <= 0) return lost_.Set();
    end_ = asked + Seconds(renewed->ttl());
  }
}

void KeptLease::Revoke(Fiber& fiber) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(id_);
  // (Without an answer it ends by itself, a little later.)
  client_.Ask(fiber, "/etcdserverpb.Lease/LeaseRevoke", request, Client::Retry::kIfUnseen);
}

}  // namespace lockstep::cli
