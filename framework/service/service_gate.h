// ServiceGate: Service::Authorize and the service's limits, for framework/access.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_GATE_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_GATE_H_

#include <memory>
#include <string>
#include <string_view>

#include "framework/access/gate.h"
#include "framework/service/edge_handlers.h"
#include "framework/service/group_quota.h"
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
  // `screen` may refuse a JSON call before its body is parsed. It may suspend.
  using JsonScreen = std::function<absl::Status(Fiber&, const edge::GrpcRequest&, const Caller&)>;
  void set_json_screen(JsonScreen screen) { screen_ = std::move(screen); }

  // Borrows its arguments.
  Caller CallerOf(const edge::GrpcRequest& request, std::string_view method, bool is_query) const;
  GroupQuota& quota() { return quota_; }

 private:
  std::string UserOf(Fiber&, const access::Credentials& credentials,
                     const std::string& peer) override;
  edge::GrpcStatus Authorize(const access::Call& call, access::MethodPolicy policy) override;
  std::string Summarize(std::string_view method, std::string_view message) override;
  edge::GrpcStatus RefusalIn(const access::Call& call) const override;

  access::MethodPolicy PolicyOf(std::string_view method) const;
  absl::Status AskService(const access::Call& call, access::MethodPolicy policy);

  const Group group_;
  const Handlers handlers_;
  GroupQuota quota_;
  EdgeHandlers edge_handlers_{group_.client(), /*is_pure=*/false};
  JsonScreen screen_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_SERVICE_GATE_H_
