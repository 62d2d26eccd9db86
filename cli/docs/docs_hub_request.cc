// PostToHub of docs_hub.h.
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/docs/docs_hub.h"
#include "docs-memory/sync/protocol.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_client.h"
#include "server/admin/command_loop.h"

namespace lockstep::cli {
namespace {

constexpr Duration kHubRequestTimeout = Seconds(10);

absl::StatusOr<docs::Document> AskHubNodes(Fiber& fiber, runtime::Network& network,
                                           const std::vector<runtime::Address>& hub,
                                           const edge::HttpRequest& request, Duration timeout) {
  absl::Status last;
  for (const runtime::Address& address : hub) {
    edge::HttpClient client(network, address);
    const auto response = client.Send(fiber, request, fiber.now() + timeout);
    last = response.status();
    if (!response.ok()) continue;
    ASSIGN_OR_RETURN(docs::Document body, docs::ParseEnvelope(response->body, docs::kJsonType));
    if (response->status / 100 == 2) return body;
    ASSIGN_OR_RETURN(const docs::WireError error, docs::DecodeError(body.view(), response->status));
    last = absl::FailedPreconditionError(absl::StrCat(error.code, ": ", error.message));
    if (!error.retryable) break;
  }
  return last;
}

}  // namespace

absl::StatusOr<docs::Document> PostToHub(const HubFlags& flags, const std::string& token,
                                         const std::string& path, const docs::Document& body,
                                         Duration wait) {
  bool is_tls = false;
  ASSIGN_OR_RETURN(const auto hub, HubAddresses(flags, &is_tls));
  edge::HttpRequest request{"POST", path, {}, body.bytes()};
  request.headers.Add(docs::kProtocolHeader, docs::kProtocolVersion);
  request.headers.Add("Authorization", absl::StrCat("Bearer ", token));
  request.headers.Add("Content-Type", docs::kBsonType);
  server::CommandLoop loop;
  std::unique_ptr<edge::TlsNetwork> tls;
  const auto ask = [&](Fiber& fiber) -> absl::StatusOr<docs::Document> {
    if (is_tls) {
      ASSIGN_OR_RETURN(tls, edge::TlsNetwork::Open(fiber, loop.devices(), HubTls(flags)));
    }
    runtime::Network& plain = loop.devices().network;
    return AskHubNodes(fiber, is_tls ? *tls : plain, hub, request, kHubRequestTimeout + wait);
  };
  absl::StatusOr<docs::Document> answer;
  loop.Run("hub.request", [&](Fiber& fiber) { answer = ask(fiber); });
  return answer;
}

}  // namespace lockstep::cli
