#include "server/restart/tls_trials.h"

#include <array>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/tls_stream.h"
#include "framework/fiber/parallel.h"
#include "framework/members/peer_address.h"
#include "framework/node/peers/peer_schemes.h"
#include "net/socket_address.h"
#include "server/backups/offloaded.h"

namespace lockstep::server {
namespace {

auto FieldsOf(const edge::TlsPolicy& policy) {
  return std::tie(policy.requires_client_certificate, policy.verifies_server, policy.allowed_names,
                  policy.version_min, policy.version_max, policy.cipher_suites, policy.protocols);
}

struct MemoryPipe final {
  std::string bytes;
  bool is_closed = false;
  fiber::WaitQueue changed;
};

class MemoryStream final : public runtime::Stream {
 public:
  MemoryStream(MemoryPipe& in, MemoryPipe& out) : in_(in), out_(out) {}
  ~MemoryStream() override { CloseWrite(); }

  absl::StatusOr<size_t> Read(Fiber& fiber, absl::Span<char> into) override {
    while (in_.bytes.empty() && !in_.is_closed) in_.changed.Wait(fiber);
    const size_t count = in_.bytes.copy(into.data(), into.size());
    in_.bytes.erase(0, count);
    return count;
  }
  absl::Status Write(Fiber& /*fiber*/, absl::string_view data) override {
    out_.bytes.append(data.data(), data.size());
    out_.changed.WakeAll();
    return absl::OkStatus();
  }
  void CloseWrite() override {
    out_.is_closed = true;
    out_.changed.WakeAll();
  }
  void Abort() override { CloseWrite(); }
  void SetReadDeadline(MonoTime /*deadline*/) override {}
  void SetWriteDeadline(MonoTime /*deadline*/) override {}
  const runtime::Address& peer() const override { return peer_; }

 private:
  MemoryPipe& in_;
  MemoryPipe& out_;
  const runtime::Address peer_;
};

// Shakes hands with itself, and returns what the side `judge` makes of the other.
absl::Status ShakeHandsInMemory(Fiber& fiber, const edge::TlsDevices& devices,
                                const TlsTrials::Context& context, const std::string& host,
                                edge::TlsSide judge) {
  std::array<MemoryPipe, 2> pipes;
  absl::Status verdict;
  fiber::RunInParallel(fiber, "tls.trial", pipes.size(), [&](Fiber& own, size_t i) {
    const edge::TlsSide side = i == 0 ? edge::TlsSide::kClient : edge::TlsSide::kServer;
    edge::TlsStream stream(std::make_unique<MemoryStream>(pipes[i], pipes[1 - i]), context,
                           devices.scheduler, devices.clock, {side, host});
    const absl::Status shaken = stream.Handshake(own);
    if (side == judge) verdict = shaken;
  });
  return {verdict.code(),
          absl::StrReplaceAll(
              verdict.message(),
              {{"TLS handshake: ", ""}, {"the certificate of the other side is refused: ", ""}})};
}

class TlsDialer final : public runtime::Network {
 public:
  TlsDialer(const edge::TlsDevices& devices, absl::StatusOr<TlsTrials::Context> context)
      : devices_(devices), context_(std::move(context)) {}

  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber& fiber,
                                                        const runtime::Address& address,
                                                        MonoTime deadline) override {
    RETURN_IF_ERROR(context_.status());
    ASSIGN_OR_RETURN(auto below, devices_.network.Dial(fiber, address, deadline));
    auto stream = std::make_unique<edge::TlsStream>(
        std::move(below), *context_, devices_.scheduler, devices_.clock,
        edge::TlsStreamOptions{edge::TlsSide::kClient, edge::HostOf(address), deadline});
    RETURN_IF_ERROR(stream->Handshake(fiber));
    return std::unique_ptr<runtime::Stream>(std::move(stream));
  }
  absl::StatusOr<std::unique_ptr<runtime::Listener>> Listen(
      const runtime::Address& /*address*/) override {
    return absl::UnimplementedError("a rehearsal does not listen");
  }

 private:
  const edge::TlsDevices devices_;
  const absl::StatusOr<TlsTrials::Context> context_;
};

}  // namespace

absl::StatusOr<TlsTrials::Context> TlsTrials::Load(Fiber& fiber, const PortCredentials& port) {
  return Offloaded(fiber, offload_, [&]() -> absl::StatusOr<Context> {
    for (Loaded& one : loaded_) {
      if (one.texts != port.texts || FieldsOf(one.context->policy()) != FieldsOf(port.policy))
        continue;
      one.is_used = true;
      return one.context;
    }
    ASSIGN_OR_RETURN(Context context, edge::TlsContext::Make(port.texts, port.policy));
    loaded_.push_back({port.texts, context});
    return context;
  });
}

void TlsTrials::ForgetUnused() {
  std::erase_if(loaded_, [](const Loaded& one) { return !one.is_used; });
  for (Loaded& one : loaded_) one.is_used = false;
}

absl::Status TlsTrials::TryAsServer(Fiber& fiber, PortCredentials port,
                                    const std::vector<runtime::Address>& addresses) {
  port.policy.requires_client_certificate = false;
  ASSIGN_OR_RETURN(const Context context, Load(fiber, port));
  std::set<std::string> hosts;
  for (const runtime::Address& address : addresses) {
    if (!absl::StartsWith(address, net::kUnixPrefix))
      hosts.insert(edge::HostOf(replica::WithoutScheme(address)));
  }
  hosts.erase("");
  for (const std::string& host : hosts)
    RETURN_IF_ERROR(ShakeHandsInMemory(fiber, devices_, context, host, edge::TlsSide::kClient));
  return absl::OkStatus();
}

absl::Status TlsTrials::TryAsClient(Fiber& fiber, PortCredentials port) {
  port.policy.verifies_server = false;
  ASSIGN_OR_RETURN(const Context context, Load(fiber, port));
  return ShakeHandsInMemory(fiber, devices_, context, "", edge::TlsSide::kServer);
}

std::shared_ptr<runtime::Network> TlsTrials::PeerDialer(absl::StatusOr<Context> context,
                                                        bool dials_tls) {
  struct Both final {
    Both(const edge::TlsDevices& devices, absl::StatusOr<Context> context, bool dials_tls)
        : tls(devices, std::move(context)),
          peers(dials_tls ? tls : devices.network, devices.network, &tls) {}

    TlsDialer tls;
    replica::PeerNetwork peers;
  };
  const auto both = std::make_shared<Both>(devices_, std::move(context), dials_tls);
  return {both, &both->peers};
}

PortCredentials TrustingItself(const PortCredentials& port) {
  constexpr std::string_view kEnd = "-----END CERTIFICATE-----";
  const std::string& chain = port.texts.certificate_chain;
  // Peers may not need the rest of the chain, so it may have expired.
  const size_t end = chain.find(kEnd);
  const std::string own = end == std::string::npos ? chain : chain.substr(0, end + kEnd.size() + 1);
  PortCredentials trusting{{own, port.texts.private_key, own}, port.policy};
  trusting.policy.allowed_names.clear();
  return trusting;
}

}  // namespace lockstep::server
