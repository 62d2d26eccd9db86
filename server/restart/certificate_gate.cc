#include "server/restart/certificate_gate.h"

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "framework/base/status_macros.h"
#include "framework/diagnostics/peer_probe.h"
#include "framework/fiber/parallel.h"
#include "framework/members/peer_address.h"
#include "framework/node/timeouts.h"
#include "lockstep/module.h"
#include "server/restart/tls_trials.h"

namespace lockstep::server {
namespace {

constexpr Duration kMemberListPause = Seconds(1);

// Every shard loads the credentials on its own thread.
template <typename T>
class SharedByShards final {
 public:
  std::shared_ptr<const T> Get() const {
    const std::lock_guard lock(mutex_);
    return value_;
  }
  void Set(std::shared_ptr<const T> value) {
    const std::lock_guard lock(mutex_);
    value_ = std::move(value);
  }

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const T> value_;
};

struct GatedPort final {
  replica::NodeTls files;
  ClusterId cluster;
  bool serves = false;
  bool dials = false;
  bool is_https = false;  // of addresses without a scheme
  std::shared_ptr<const SharedByShards<replica::MemberList>> members;
};

struct Refusals final {
  size_t peers = 0;
  std::string reason{};
};

class CertificateGate final {
 public:
  explicit CertificateGate(GatedPort port) : port_(std::move(port)) {}

  absl::StatusOr<edge::TlsCredentials> Load(Fiber& fiber, runtime::Environment& environment) {
    ASSIGN_OR_RETURN(edge::TlsCredentials found, port_.files.load(fiber, environment));
    const auto working = working_.Get();
    if (working != nullptr && found == *working) return found;
    TlsTrials trials(
        {environment.scheduler, environment.network, environment.clock, environment.trace},
        environment.offload);
    if (working != nullptr) RETURN_IF_ERROR(trials.Load(fiber, With(found)).status());
    if (working != nullptr && found.certificate_chain != working->certificate_chain) {
      const Refusals refusals = CountRefusals(fiber, trials, environment.node, found);
      if (refusals.peers > 0 &&
          refusals.peers > CountRefusals(fiber, trials, environment.node, *working).peers) {
        environment.trace.Emit(
            runtime::TraceLevel::kError, "tls.reload_failed",
            {{"reason",
              "the old peer certificate stays in use, because peers would refuse the "
              "new one: " +
                  refusals.reason}});
        return KeepCertificate(*working, found);
      }
    }
    working_.Set(std::make_shared<const edge::TlsCredentials>(found));
    return found;
  }

 private:
  PortCredentials With(const edge::TlsCredentials& texts) const {
    return {texts, port_.files.policy};
  }

  // New CAs count at once, or members that all change their CA would wait for each other. The old
  // ones stay, because the peers' certificates are likely still theirs.
  static edge::TlsCredentials KeepCertificate(edge::TlsCredentials working,
                                              const edge::TlsCredentials& found) {
    if (found.trusted != working.trusted) {
      working.trusted =
          absl::StrCat(found.trusted, "\n", absl::StripPrefix(working.trusted, "\xEF\xBB\xBF"));
    }
    working.revoked = found.revoked;
    return working;
  }

  absl::Status TryInMemory(Fiber& fiber, TlsTrials& trials, const replica::Member& self,
                           const PortCredentials& credentials) const {
    if (port_.serves) RETURN_IF_ERROR(trials.TryAsServer(fiber, credentials, self.peers));
    return port_.dials ? trials.TryAsClient(fiber, credentials) : absl::OkStatus();
  }

  Refusals CountRefusals(Fiber& fiber, TlsTrials& trials, NodeId node,
                         const edge::TlsCredentials& texts) const {
    const auto list = port_.members->Get();
    const replica::Member* const self = list != nullptr ? list->Find(node) : nullptr;
    if (self == nullptr) return {};
    const auto by_all = [&](const absl::Status& why) {
      return why.ok() ? Refusals() : Refusals{list->members.size() - 1, std::string(why.message())};
    };
    const absl::Status fits = TryInMemory(fiber, trials, *self, TrustingItself(With(texts)));
    if (!fits.ok()) return by_all(fits);
    if (const auto answers =
            port_.dials ? AskPeers(fiber, trials, *list, node, texts) : std::nullopt)
      return *answers;
    // Without their word, the best guess is that they trust what this member does.
    return by_all(TryInMemory(fiber, trials, *self, With(texts)));
  }

  // Nothing if no peer has judged the certificate.
  std::optional<Refusals> AskPeers(Fiber& fiber, TlsTrials& trials, const replica::MemberList& list,
                                   NodeId node, const edge::TlsCredentials& texts) const {
    // Their certificates are not in question, and the probe sends nothing secret.
    PortCredentials showing{{texts.certificate_chain, texts.private_key, ""}, port_.files.policy};
    showing.policy.verifies_server = showing.policy.requires_client_certificate = false;
    showing.policy.allowed_names.clear();
    const auto network = trials.PeerDialer(trials.Load(fiber, showing), port_.is_https);
    std::optional<Refusals> answers;
    fiber::RunInParallel(fiber, "tls.gate", list.members.size(), [&](Fiber& own, size_t i) {
      const replica::Member& peer = list.members[i];
      if (peer.id == node || peer.peers.empty()) return;
      const absl::string_view scheme = replica::SchemeIn(peer.peers.front());
      if (scheme.empty() ? !port_.is_https : scheme != replica::kHttps) return;
      const auto probe = diagnostics::ProbePeer(own, *network, {peer.peers.front()}, port_.cluster);
      if (probe.is_refusal) answers = {answers ? answers->peers + 1 : 1, probe.failure};
      if (probe.failure.empty() && !answers) answers.emplace();
    });
    return answers;
  }

  const GatedPort port_;
  SharedByShards<edge::TlsCredentials> working_;  // the last files that were taken as they are
};

}  // namespace

void GatePeerCertificates(const replica::NodeConfig& config, replica::NodeOptions& options) {
  const auto members = std::make_shared<SharedByShards<replica::MemberList>>();
  bool has_gate = false;
  const auto gate = [&](const std::optional<replica::TlsPort>& port,
                        std::optional<replica::NodeTls>& tls, bool serves, bool dials) {
    if (!port || !tls || port->self_signed) return;
    tls->load = std::bind_front(&CertificateGate::Load, std::make_shared<CertificateGate>(GatedPort{
                                                            *tls, options.cluster, serves, dials,
                                                            config.peer_tls.has_value(), members}));
    has_gate = true;
  };
  gate(config.peer_tls, options.peer_tls, /*serves=*/true, /*dials=*/!config.peer_dial_tls);
  gate(config.peer_dial_tls, options.peer_dial_tls, /*serves=*/false, /*dials=*/true);
  if (!has_gate) return;
  AddTask(options, [members](Fiber& fiber, const Group& group, runtime::Environment&) {
    for (;; fiber.SleepFor(kMemberListPause)) {
      const auto list = group.client().Members(fiber, fiber.now() + replica::kLocalTimeout);
      if (list.ok()) members->Set(*list);
    }
  });
}

}  // namespace lockstep::server
