// HttpAccess: from which web pages, and under which names, a node is spoken to over HTTP.
#ifndef LOCKSTEP_KV_GATEWAY_HTTP_ACCESS_H_
#define LOCKSTEP_KV_GATEWAY_HTTP_ACCESS_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/edge/http/http_types.h"

namespace lockstep::kv {

// Lists of which "*" allows everything, as an empty one does.
struct HttpAccessPolicy final {
  // --cors: whose pages a browser lets read the answers ("https://app.example:8443").
  std::vector<std::string> origins;
  // --host-whitelist: what a request in the clear may call this node. A page whose own name was
  // made to point here (DNS rebinding) calls it by that.
  std::vector<std::string> hosts;
};

// As typed: separated by commas. INVALID_ARGUMENT names the flag and the origin that is none.
absl::StatusOr<HttpAccessPolicy> ParseHttpAccess(std::string_view cors,
                                                 std::string_view host_whitelist);

// In front of all that a client port answers over HTTP. Borrows the handler.
class HttpAccess final : public edge::HttpHandler {
 public:
  HttpAccess(HttpAccessPolicy policy, edge::HttpHandler& inner)
      : policy_(std::move(policy)), inner_(inner) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override;
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return inner_.Refuse(refusal);
  }

 private:
  const HttpAccessPolicy policy_;
  edge::HttpHandler& inner_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_GATEWAY_HTTP_ACCESS_H_
