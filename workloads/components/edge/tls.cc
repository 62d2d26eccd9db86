// TLS between two sides that have at most one flaw, broken credentials, reloads, and signatures.
#include <array>
#include <memory>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/str_replace.h"
#include "framework/edge/tls/signature.h"
#include "framework/edge/tls/tls_expiry.h"
#include "framework/edge/tls/tls_network.h"
#include "framework/edge/tls/tls_stream.h"
#include "framework/fiber/parallel.h"
#include "workloads/components/edge/certificates.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class TlsTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    Steps(8, {&TlsTrial::Connect});
    Steps(5, {&TlsTrial::LoadBroken});
    Steps(1, {&TlsTrial::Reload});
    Steps(2, {&TlsTrial::Sign});
    Steps(20, {&TlsTrial::NameHost});
  }

 private:
  static constexpr Duration kDay = Seconds(86'400);

  struct Side final {
    std::string name;
    edge::TlsCredentials credentials;
    edge::TlsPolicy policy{};
  };

  edge::TlsSubject Subject(const std::string& name, Duration from = -kDay,
                           Duration until = 30 * kDay) const {
    return {name + "-cn", {name, "*." + name, "192.0.2.1"}, today_ + from, today_ + until};
  }

  // A certificate is checked against this name, so only a pair of brackets may be dropped.
  void NameHost() {
    const std::string host = PickText({"", "a", "node.example", "192.0.2.1", "2001:db8::1"});
    const std::string before = PickText({"", "["});
    const std::string after = PickText({"", "]"});
    const std::string spelled = before + host + after;
    Equal("the host of an address", edge::HostOf(spelled + ":443"),
          before.empty() || after.empty() ? spelled : host);
  }

  // Returns whether `checker` must still accept the certificate of `shown`.
  bool VaryCertificate(Side& shown, Side& checker) {
    std::string& certificate = shown.credentials.certificate_chain;
    const bool is_good = OneIn(2);
    switch (Below(5)) {
      case 0:
        shown.credentials = issuer_.Issue(OneIn(2) ? Subject(shown.name, kDay)
                                                   : Subject(shown.name, -kDay, -Seconds(2)));
        return false;
      case 1:
        shown.credentials = edge::MakeSelfSigned(Subject(shown.name));
        shown.credentials.trusted = issuer_.certificate();
        return false;
      case 2:
        certificate = WithUsage(certificate,
                                is_good ? PickText({shown.name + "Auth", "anyExtendedKeyUsage"})
                                        : checker.name + "Auth",
                                issuer_);
        return is_good;
      case 3:
        checker.credentials.revoked = RevocationListOf(
            is_good ? checker.credentials.certificate_chain : certificate, issuer_, OneIn(2));
        return is_good;
      default:
        checker.policy.allowed_names = {
            "other",
            is_good ? PickText({shown.name, shown.name + "-cn", "a_b." + shown.name, "192.0.2.1"})
                    : PickText({"a.b." + shown.name, "192.0.2.2", checker.name})};
        return is_good;
    }
  }

  // Returns whether the two must still connect.
  bool Vary(Side& client, Side& server, std::string& host) {
    const bool is_good = OneIn(2);
    const uint64_t kind = Below(10);
    Given(Text("variation ", kind));
    if (kind < 5)
      return is_good ? VaryCertificate(client, server) : VaryCertificate(server, client);
    if (kind == 5) {
      host = PickText({"other", "a.b.server", "192.0.2.2"});
      client.policy.verifies_server = !is_good;
    } else if (kind == 6) {
      client.credentials = {
          "", "", OneIn(2) ? issuer_.certificate() : server.credentials.certificate_chain};
      server.policy.requires_client_certificate = !is_good && OneIn(2);
      if (!is_good && !server.policy.requires_client_certificate)
        server.policy.allowed_names = {"client"};
    } else if (kind == 7) {
      client.policy.version_max = edge::TlsVersion::k12;
      if (!is_good) server.policy.version_min = edge::TlsVersion::k13;
    } else if (kind == 8) {
      server.policy.protocols = {"h2", "http/1.1"};
      client.policy.protocols = {"other", is_good ? "http/1.1" : "h3"};
    } else {
      const std::string prefix = PickText({"TLS_", "TLS_ECDHE_ECDSA_WITH_"});
      if (prefix != "TLS_") server.policy.version_max = edge::TlsVersion::k12;
      server.policy.cipher_suites = {prefix + "CHACHA20_POLY1305", prefix + "AES_128_GCM_SHA256"};
      client.policy.cipher_suites = {prefix +
                                     (is_good ? "CHACHA20_POLY1305_SHA256" : "AES_256_GCM_SHA384")};
    }
    return is_good;
  }

  std::unique_ptr<edge::TlsNetwork> OpenServer(const Side& server) {
    return Ok("a TLS network",
              edge::TlsNetwork::Open(
                  fiber_, {environment_.scheduler, server_network_, environment_.clock, trace_},
                  {server.policy, [&server](Fiber&) { return server.credentials; }}));
  }

  void Connect() {
    Side client = client_;
    Side server = server_;
    server.policy.requires_client_certificate = true;
    server.policy.names_clients = !OneIn(3);
    edge::TlsStreamOptions options;
    options.side = edge::TlsSide::kClient;
    options.server_name = PickText({"server", "server.", "a_b.server", "192.0.2.1"});
    const bool connects = Vary(client, server, options.server_name);
    if (OneIn(4))
      client.credentials.trusted =
          "\xEF\xBB\xBF" + absl::StrReplaceAll(client.credentials.trusted, {{"\n", "\r"}});
    const auto network = OpenServer(server);
    const auto listener = network->Listen(kAddress).value();
    auto connection = Dial();
    edge::TlsStream dialed(
        std::move(connection),
        Ok("a TLS context", edge::TlsContext::Make(client.credentials, client.policy)),
        environment_.scheduler, environment_.clock, options);
    const auto accepted = listener->Accept(fiber_).value();
    const std::array<runtime::Stream*, 2> ends = {&dialed, accepted.get()};
    const std::string bytes = Bytes(1 + Below(3000));
    std::array<std::string, 2> received;
    fiber::RunInParallel(fiber_, "trial.tls", 4, [&](Fiber& own, size_t i) {
      if (i < 2) received[i] = Receive(own, *ends[i], Seconds(1)).bytes;
      if (i >= 2) ends[i - 2]->Write(own, bytes).IgnoreError();
    });
    for (const std::string& one : received)
      Equal("the bytes that pass TLS", one, connects ? bytes : "");
    if (!connects) return;
    Equal("the proven name", accepted->proven_name(),
          server.policy.names_clients && server.policy.requires_client_certificate ? "client-cn"
                                                                                   : "");
    Equal("the negotiated protocol", dialed.protocol(),
          client.policy.protocols.empty() ? "" : "http/1.1");
    const size_t closing = Below(2);
    Close(*ends[closing], *ends[1 - closing]);
  }

  void Close(runtime::Stream& closing, runtime::Stream& other) {
    const bool is_clean = OneIn(2);
    is_clean ? closing.CloseWrite() : closing.Abort();
    Expect("a closed TLS stream takes no bytes",
           closing.is_encrypted() && !closing.Write(fiber_, "x").ok());
    char byte = 0;
    other.SetReadDeadline(now() + kMoment);
    HasCode("the end of a TLS stream", other.Read(fiber_, {&byte, 1}).status(),
            is_clean ? absl::StatusCode::kOk : absl::StatusCode::kUnavailable);
  }

  void LoadBroken() {
    edge::TlsCredentials credentials = server_.credentials;
    edge::TlsPolicy policy;
    policy.requires_client_certificate = true;
    std::string& text = *Pick({&credentials.certificate_chain, &credentials.private_key,
                               &credentials.trusted, &credentials.revoked});
    if (text.empty()) text = RevocationListOf(credentials.certificate_chain, issuer_, false);
    const std::string half = text.substr(0, text.size() / 2);
    if (OneIn(8)) {
      policy.cipher_suites = {"TLS_NONSENSE"};
    } else {
      text = PickText(
          {&text == &credentials.revoked ? "x" : "", half,
           &text == &credentials.private_key ? client_.credentials.private_key : text + half,
           PickText({"\xFF\xFE", "\xFE\xFF", "0"}) + '\0'});
    }
    Given(text);
    HasCode("broken credentials", edge::TlsContext::Make(credentials, policy).status(),
            absl::StatusCode::kInvalidArgument);
  }

  void Reload() {
    Side server = server_;
    const auto network = OpenServer(server);
    fiber::Scope reloading(environment_.scheduler);
    reloading.Spawn("trial.reload", [&](Fiber& own) { network->Run(own); });
    const Duration life = Pick({13, 15}) * kDay;
    server.credentials =
        Ok("a stored CA", edge::TlsIssuer::Load(issuer_.certificate(), issuer_.private_key()))
            .Issue(Subject("server", -kDay, life));
    Expect("a CA needs its own key",
           !edge::TlsIssuer::Load(issuer_.certificate(),
                                  PickText({"", server.credentials.private_key}))
                .ok());
    Sleep(Seconds(25));
    server.credentials.private_key = "half written";
    Sleep(Seconds(10));
    Equal("the certificate in use", network->context().valid_until(), today_ + life);
    Equal("the CA in use", network->context().trusted_until().value_or(WallTime()),
          today_ + 90 * kDay);
    for (const char* event : {"tls.reloaded", "tls.reload_failed"})
      Equal(event, trace_.Take(event).size(), 1);
    Equal("warnings of expiry", trace_.Take("tls.certificate_ends").size(), life < 14 * kDay);
    server.credentials.trusted +=
        edge::TlsIssuer::Create(Subject("unused", -kDay, Pick({5, 500}) * kDay)).certificate();
    const bool has_chain = OneIn(2);
    if (has_chain) server.credentials.certificate_chain += client_.credentials.certificate_chain;
    Equal("the expiry of the CAs",
          edge::AuthorityValidUntil(server.credentials).value_or(WallTime()),
          today_ + (has_chain ? 30 : 90) * kDay);
    const auto listener = network->Listen(kAddress).value();
    const auto silent = Dial();
    const MonoTime begun = now();
    Receive(fiber_, *listener->Accept(fiber_).value(), Seconds(60));
    Lasted("a stalled TLS handshake", begun, Seconds(5));
    Equal("logged TLS refusals", trace_.Take("tls.refused").size(), 1);
  }

  void Sign() {
    using edge::SignatureKey;
    const int bits = Pick({256, 384, 512});
    const auto [method, kind, size] = Pick<std::tuple<std::string, std::string, int>>(
        {{Text("HS", bits), "", bits / 8},
         {Text(PickText({"RS", "PS"}), bits), "RSA", 128},
         {Text("ES", bits), Text("P-", bits == 512 ? 521 : bits), bits == 512 ? 132 : bits / 4},
         {"EdDSA", "ED25519", 64}});
    Given(method);
    const KeyPair keys = kind.empty() ? KeyPair{"", Word()} : MakeKeyPair(kind);
    auto made = SignatureKey::Make(method, OneIn(2) ? keys.public_key : "", keys.private_key);
    if (method == "PS512")
      return Contains("the error for a short key", Text(made.status()), "1024 bits");
    const std::string text = Word();
    std::string signature = Ok("a signing key", std::move(made))->Sign(text);
    Equal("a signature's size", signature.size(), size);
    const auto checker =
        Ok("a verifying key",
           SignatureKey::Make(method, keys.public_key, kind.empty() ? keys.private_key : ""));
    Expect("a signature is valid",
           checker->Verify(text, signature) && checker->can_sign() == kind.empty());
    Expect("it fits nothing else",
           !checker->Verify(text + "x", signature) && !checker->Verify(text, signature + '\0'));
    signature[Below(signature.size())] ^= 1;
    Expect("a changed signature is invalid", !checker->Verify(text, signature));
    Expect("a method and a key are required",
           !SignatureKey::Make("none", "", keys.private_key).ok() &&
               !SignatureKey::Make(method, "", "").ok());
    if (kind.empty()) return;
    const std::string& foreign = server_.credentials.certificate_chain;
    for (const KeyPair& bad : {KeyPair{"x", ""}, {"", "x"}, {foreign, keys.private_key}})
      Expect("a wrong key is refused",
             !SignatureKey::Make(method, bad.public_key, bad.private_key).ok());
    Equal("whether a P-256 certificate fits", SignatureKey::Make(method, foreign, "").ok(),
          method == "ES256");
  }

  const WallTime today_ =
      WallTime() + Seconds((environment_.clock.Wall() - WallTime()) / Seconds(1));
  const edge::TlsIssuer issuer_ = edge::TlsIssuer::Create(Subject("ca", -kDay, 90 * kDay));
  const Side client_{"client", issuer_.Issue(Subject("client"))};
  const Side server_{"server", issuer_.Issue(Subject("server"))};
};

}  // namespace

void TryTls(const Setup& setup) { TlsTrial(setup).Run(); }

}  // namespace lockstep::components
