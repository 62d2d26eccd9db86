#include "framework/node/monitoring/service_health.h"

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/edge/grpc/grpc_health_probe.h"
#include "framework/fiber/sync.h"

namespace lockstep::replica {
namespace {

constexpr Duration kHealthResultLifetime = Milliseconds(250);
constexpr Duration kHealthReadTimeout = Seconds(5);

// Lets any number of callers, who need no login, share one run of a check.
class SharedHealthCheck final {
 public:
  explicit SharedHealthCheck(std::function<bool(Fiber&)> run) : run_(std::move(run)) {}

  edge::GrpcHealth Get(Fiber& fiber) {
    while (is_running_) ended_.Wait(fiber);
    if (fiber.now() >= valid_until_) {
      is_running_ = true;
      // If this caller is unwound, one of the others runs the check.
      const absl::Cleanup end = [this] {
        is_running_ = false;
        ended_.WakeAll();
      };
      has_passed_ = run_(fiber);
      valid_until_ = fiber.now() + kHealthResultLifetime;
    }
    return has_passed_ ? edge::GrpcHealth::kServing : edge::GrpcHealth::kNotServing;
  }

 private:
  const std::function<bool(Fiber&)> run_;
  bool is_running_ = false;
  fiber::WaitQueue ended_;
  bool has_passed_ = false;
  MonoTime valid_until_;
};

int StatusOfProbePage(Fiber& fiber, edge::HttpHandler& pages, const char* path) {
  return pages.Handle(fiber, {"GET", path, {}, ""}).status;
}

bool HasGrpcService(const edge::GrpcRegistry& registry, absl::string_view service) {
  const std::string prefix = absl::StrCat("/", service, "/");
  const auto first = registry.methods().lower_bound(prefix);
  return first != registry.methods().end() && first->first.starts_with(prefix);
}

}  // namespace

void AddServiceHealth(edge::GrpcRegistry& registry, edge::HttpHandler& pages, GroupClient& client) {
  const auto live = std::make_shared<SharedHealthCheck>([&pages](Fiber& fiber) {
    const int status = StatusOfProbePage(fiber, pages, "/livez");
    return status == 200 || status == 404;
  });
  const auto ready = std::make_shared<SharedHealthCheck>([&pages, &client](Fiber& fiber) {
    const int status = StatusOfProbePage(fiber, pages, "/readyz");
    return status == 404 ? client.CatchUp(fiber, fiber.now() + kHealthReadTimeout).ok()
                         : status == 200;
  });
  edge::AddSuspendingHealthService(
      registry, [live, ready, &registry](Fiber& fiber, absl::string_view service) {
        if (service.empty()) return edge::GrpcHealth::kServing;
        if (service == "liveness") return live->Get(fiber);
        return service == "readiness" || HasGrpcService(registry, service)
                   ? ready->Get(fiber)
                   : edge::GrpcHealth::kServiceUnknown;
      });
}

}  // namespace lockstep::replica
