// ServiceGate: Service::Authorize and the service's limits, for framework/access.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_GATE_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_GATE_H_

#include <memory>
#include <string>
#include <string_view>

#include "framework/access/gate.h"
#include "framework/access/quota.h"
#include "framework/service/handlers.h"
#include "lockstep/module.h"

namespace lockstep::service {

// One for each client port, as a module before the service's own.
class ServiceGate final : public Module, public access::Gate {
 public:
  ServiceGate(const ModuleHost& host, Handlers handlers);

  // Guards Propose, Query and the rpcs. Call it when they have their handlers.
  void GuardOwn(edge::GrpcRegistry& methods);
  void AddHealthChecks(HealthChecks& checks) override;
  void GuardMethods(edge::GrpcRegistry& methods) override;
  std::unique_ptr<edge::HttpHandler> GuardHttp(edge::HttpHandler& next) override;
  // For gateway::Api::authorize.
  edge::GrpcStatus PreviewJson(Fiber& fiber, const edge::GrpcRequest& request);
  // Whether the call may propose the command. RESOURCE_EXHAUSTED. Suspends.
  absl::Status CheckQuota(Fiber& fiber, const edge::GrpcRequest& request, std::string_view command);

 private:
  std::string UserOf(Fiber&, const access::Credentials& credentials,
                     const std::string& peer) override;
  edge::GrpcStatus Authorize(const access::Call& call, access::MethodPolicy policy) override;
  std::string Summarize(std::string_view method, std::string_view message) override;
  edge::GrpcStatus RefusalIn(const access::Call& call) const override;

  access::MethodPolicy PolicyOf(std::string_view method) const;
  absl::Status AskService(const access::Call& call, access::MethodPolicy policy);
  absl::StatusOr<access::Growth> Examine(Fiber& fiber, const edge::GrpcRequest& request,
                                         std::string_view command);
  absl::StatusOr<int64_t> CountBytes(Fiber& fiber);

  const Group group_;
  runtime::Clock& clock_;
  const Handlers handlers_;
  access::Quota quota_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_GATE_H_
