#include "framework/diagnostics/peer_probe.h"

#include <utility>
#include <variant>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/directory/identity.h"
#include "framework/node/peers/peer_transport.h"

namespace lockstep::diagnostics {
namespace {

// Many full packets and several TLS records, so a path that drops large packets shows.
constexpr size_t kProbeKibibytes = 64;

// A joiner's Hello is answered without being admitted, and nobody reads its address.
absl::StatusOr<wire::Frame> GreetAsJoiner(Fiber& fiber, runtime::Stream& stream, size_t bytes,
                                          MonoTime deadline) {
  wire::Hello hello;
  hello.purpose = wire::Purpose::kJoin;
  hello.protocol_version = wire::kProtocolVersionMin;
  hello.version_max = wire::kProtocolVersion;
  hello.address.assign(bytes, 'x');
  std::string encoded;
  wire::EncodeFrame(hello, &encoded);
  stream.SetWriteDeadline(deadline);
  RETURN_IF_ERROR(stream.Write(fiber, encoded));
  stream.SetReadDeadline(deadline);
  wire::FrameDecoder decoder;
  return replica::ReadFrame(fiber, stream, decoder);
}

PeerProbe ProbeOnce(Fiber& fiber, runtime::Network& network, const runtime::Address& address,
                    ClusterId cluster, size_t bytes, Duration timeout) {
  const MonoTime deadline = fiber.now() + timeout;
  const auto stream = network.Dial(fiber, address, deadline);
  if (!stream.ok()) {
    const std::string why(stream.status().message());
    return {why, absl::StartsWith(why, "TLS")};
  }
  const auto frame = GreetAsJoiner(fiber, **stream, bytes, deadline);
  if (!frame.ok()) {
    // The dialer's handshake ends before the other side has judged its certificate.
    const bool is_refusal = (*stream)->is_encrypted() && !absl::IsDeadlineExceeded(frame.status());
    return {absl::StrCat(is_refusal ? "it refuses the certificate, and logs why as tls.refused: "
                                    : "it takes the connection, but does not answer: ",
                         frame.status().message()),
            is_refusal};
  }
  const auto* const answer = std::get_if<wire::HelloAnswer>(&*frame);
  if (answer == nullptr) return {"its answer is not that of a member"};
  if (answer->refusal == wire::HelloRefusal::kUnreadable) return {answer->error};
  auto info = replica::DecodeJoinInfo(answer->info);
  if (!info.ok()) return {};  // it knows no members yet
  if (info->cluster != cluster && !replica::IsRestoredFrom(info->cluster, cluster))
    return {"a member of another cluster answers there"};
  return {.list = std::move(info->list)};
}

PeerProbe ProbeAddress(Fiber& fiber, runtime::Network& network, const runtime::Address& address,
                       ClusterId cluster) {
  const auto attempt = [&](size_t kibibytes, Duration timeout) {
    return ProbeOnce(fiber, network, address, cluster, kibibytes * 1024, timeout);
  };
  PeerProbe probe = attempt(kProbeKibibytes, Seconds(1));
  if (probe.failure.empty()) return probe;
  // A small message tells a refusal from a path that loses large ones.
  probe = attempt(0, Seconds(2));
  if (!probe.failure.empty()) return probe;
  probe = attempt(kProbeKibibytes, Seconds(3));
  if (probe.failure.empty()) return probe;
  return {
      absl::StrCat("a small message arrives, but one of ", kProbeKibibytes,
                   " KiB does not, as with a wrong MTU, a proxy's limit, or a slow or lossy link")};
}

}  // namespace

PeerProbe ProbePeer(Fiber& fiber, runtime::Network& network,
                    const std::vector<runtime::Address>& addresses, ClusterId cluster) {
  PeerProbe probe;
  for (const runtime::Address& address : addresses) {
    probe = ProbeAddress(fiber, network, address, cluster);
    if (probe.failure.empty()) continue;
    probe.failure = absl::StrCat(address, ": ", probe.failure);
    break;
  }
  return probe;
}

}  // namespace lockstep::diagnostics
