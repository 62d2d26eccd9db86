#include "kv/http_side.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/gateway/answers.h"
#include "framework/gateway/gateway.h"
#include "kv/gateway/ranges_routes.h"
#include "kv/gateway/routes.h"

namespace lockstep::kv {
namespace {

constexpr char kWelcome[] =
    "A node of a Lockstep cluster: etcd's API over gRPC, and as JSON by POST to /v3/...\n"
    "For browsers and monitors: /health /livez /readyz /version /metrics\n";

// Of "3.6.14", "3.6.0": what all members of a cluster can do.
std::string ClusterVersion(const std::string& version) {
  return absl::StrCat(version.substr(0, version.rfind('.')), ".0");
}

class HttpSide final : public edge::HttpHandler {
 public:
  HttpSide(edge::GrpcServer& server, edge::HttpHandler& pages, const GatewayOptions& gateway,
           const HttpAccessPolicy& access, const edge::GrpcRegistry::Guard& preview)
      : gateway_(GatewayApi(preview), server, pages, gateway.calls_max, gateway.values_max),
        ranges_(server, gateway_, gateway.calls_max, preview),
        access_(access, gateway.is_there ? static_cast<edge::HttpHandler&>(ranges_) : pages) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    return access_.Handle(fiber, request);
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return access_.Refuse(refusal);
  }

 private:
  gateway::Gateway gateway_;
  RangesRoutes ranges_;
  HttpAccess access_;
};

}  // namespace

void AddPages(edge::HttpRegistry& pages, const std::string& version) {
  pages.AddGet("/",
               [](Fiber&, const edge::HttpRequest&) { return edge::PlainText(200, kWelcome); });
  const std::string cluster = ClusterVersion(version);
  const std::string json = absl::StrCat(R"({"etcdserver":")", version, R"(","etcdcluster":")",
                                        cluster, R"(","storage":")", cluster, R"("})");
  pages.AddGet("/version",
               [json](Fiber&, const edge::HttpRequest&) { return gateway::JsonAnswer(200, json); });
}

std::unique_ptr<edge::HttpHandler> MakeHttpSide(edge::GrpcServer& server, edge::HttpHandler& pages,
                                                const GatewayOptions& gateway,
                                                const HttpAccessPolicy& access,
                                                const edge::GrpcRegistry::Guard& preview) {
  return std::make_unique<HttpSide>(server, pages, gateway, access, preview);
}

}  // namespace lockstep::kv
