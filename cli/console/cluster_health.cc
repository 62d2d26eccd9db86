#include "cli/console/cluster_health.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_join.h"
#include "framework/health/assessment.h"
#include "framework/node/admin_service.h"

namespace lockstep::console {
namespace {

class ConsoleReach final : public health::Reach {
 public:
  explicit ConsoleReach(const Cluster& cluster) : nodes_(cluster.nodes()) {}

  std::vector<std::string> Configured() const {
    std::vector<std::string> endpoints;
    for (const Cluster::NodeRef& node : nodes_) {
      if (node->is_configured) endpoints.push_back(node->endpoint());
    }
    return endpoints;
  }

  edge::GrpcResult Diagnose(Fiber& fiber, const std::string& endpoint, const std::string& request,
                            Duration extra_time) override {
    constexpr Duration kReportTimeout = Seconds(3);
    return Find(endpoint)->client->endpoint(0).Call(fiber, replica::kDiagnoseMethod, request,
                                                    fiber.now() + kReportTimeout + extra_time);
  }

  // The cluster decides which advertised URLs may be dialed.
  std::vector<std::string> EndpointsOf(const health::Report::Member& member,
                                       const std::string& /*via*/) override {
    std::vector<std::string> urls = member.client_urls;
    std::erase_if(urls, [&](const std::string& url) { return Find(url) == nullptr; });
    return urls;
  }

 private:
  Cluster::NodeRef Find(const std::string& endpoint) const {
    const auto found = std::ranges::find_if(nodes_, [&](const Cluster::NodeRef& node) {
      return health::WithoutScheme(node->endpoint()) == health::WithoutScheme(endpoint);
    });
    return found == nodes_.end() ? nullptr : *found;
  }

  const std::vector<Cluster::NodeRef> nodes_;
};

}  // namespace

std::string AssessCluster(Fiber& fiber, Cluster& cluster) {
  cluster.Survey(fiber);
  ConsoleReach reach(cluster);
  const std::vector<std::string> endpoints = reach.Configured();
  const health::Survey survey = health::TakeSurvey(
      fiber, reach, cluster.nodes().front()->client->loop().devices().clock, endpoints);
  const std::string flags = " --endpoints " + health::ShellWord(absl::StrJoin(endpoints, ","));
  return AssessmentAsJson(survey, Assess(survey, {.connection_flags = flags}));
}

}  // namespace lockstep::console
