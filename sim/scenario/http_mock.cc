#include "sim/scenario/http_mock.h"

#include <utility>

#include "framework/base/check.h"
#include "framework/edge/http/http_server.h"

namespace lockstep::sim {
namespace {

class FunctionHandler final : public edge::HttpHandler {
 public:
  explicit FunctionHandler(const Scenario::HttpProgram& handler) : handler_(handler) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    return handler_(fiber, request);
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return edge::PlainText(refusal.status, refusal.reason);
  }

 private:
  const Scenario::HttpProgram& handler_;
};

}  // namespace

Scenario::Program HttpMockProgram(std::string address, Scenario::HttpProgram handler) {
  return [address = std::move(address), handler = std::move(handler)](
             Fiber& fiber, runtime::Environment& environment) {
    const auto listener = environment.network.Listen(address);
    CHECK_OK(listener.status());
    FunctionHandler function(handler);
    edge::HttpServer(environment.scheduler, environment.trace, function).Serve(fiber, **listener);
  };
}

}  // namespace lockstep::sim
