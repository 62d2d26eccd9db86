#include "sim/cluster/peer_certificates.h"

#include <chrono>

#include "framework/base/marks.h"
#include "sim/node_clock.h"

namespace lockstep::sim {
namespace {

constexpr Duration kYears = Seconds(int64_t{20} * 365 * 86'400);
constexpr Duration kReloadInterval = Seconds(1);

edge::TlsSubject Around(WallTime now, Duration lasts, const std::string& name) {
  return {name, {name}, now + -lasts, now + lasts};
}

}  // namespace

PeerCertificates::PeerCertificates(World& world)
    : world_(world),
      // From less than most steps of clocks to more than any.
      lasts_(Nanoseconds(static_cast<int64_t>(world.draws().LogUniform(
          "tls.lasts", 0, 4'000'000'000, 3'600'000'000'000, 3'600'000'000'000)))) {}

edge::TlsCredentials PeerCertificates::Issue(const std::string& host) {
  const WallTime now = TrueWallTime(world_);
  if (!issuer_) issuer_ = edge::TlsIssuer::Create(Around(now, kYears, "simulated authority"));
  const Duration lasts = healed_ ? kYears : lasts_;
  Issued& issued = issued_[host];
  // OpenSSL takes milliseconds to issue and load one.
  if (now - issued.renewed_at >= lasts / 16)
    issued = {issuer_->Issue(Around(now, lasts, host)), now};
  return issued.credentials;
}

replica::NodeTls PeerCertificates::For(const std::string& host) {
  replica::NodeTls tls;
  tls.policy.requires_client_certificate = true;
  tls.reload_interval = kReloadInterval;
  tls.load = [this, host](
                 Fiber&,
                 runtime::Environment& environment) -> absl::StatusOr<edge::TlsCredentials> {
    // By this node's clock, the first certificates may be invalid before it looks again.
    const Duration offset = std::chrono::abs(environment.clock.Wall() - TrueWallTime(world_));
    marks::Sometimes(Nanoseconds(world_.now().ns) + offset + 2 * kReloadInterval >= lasts_,
                     {"tls.certificate_expired"});
    return Issue(host);
  };
  return tls;
}

}  // namespace lockstep::sim
