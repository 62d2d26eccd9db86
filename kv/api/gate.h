// Gate: where the methods of all services are registered, and what every call passes.
//
// It gives access::Gate etcd's users and error texts. What a user may do to keys is the state
// machine's to say.
#ifndef LOCKSTEP_KV_API_GATE_H_
#define LOCKSTEP_KV_API_GATE_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "framework/access/gate.h"
#include "framework/edge/grpc/grpc_service.h"
#include "kv/api/caller.h"
#include "kv/api/errors.h"
#include "kv/api/made_revision.h"
#include "kv/api/method_policy.h"
#include "kv/gateway/request_summary.h"

namespace lockstep::kv {

class Space;

// etcd's clients say so when they would rather ask another member than wait here.
bool NeedsLeader(const Call& call);

// Borrows the caller, the space (null: there is none), and the services. Complete before Register.
class Gate final : public access::Gate {
 public:
  Gate(Caller& caller, const ServiceOptions& options, Space* space = nullptr);

  // `name`: "/package.Service/Method". The method is called with the request parsed; one that is
  // malformed is refused.
  template <typename Service, typename Request>
  void Add(std::string name, Service* service,
           edge::GrpcStatus (Service::*method)(const Call&, const Request&)) {
    methods_.emplace_back(std::move(name), [service, method](const Call& call) -> edge::GrpcStatus {
      Request request;
      const auto& bytes = call.request.message;
      if (!Parse({bytes.data(), bytes.size()}, request)) return ToGrpcStatus(kMalformed);
      return (service->*method)(call, request);
    });
  }
  // For a method that does not look into its request.
  template <typename Service>
  void Add(std::string name, Service* service, edge::GrpcStatus (Service::*method)(const Call&)) {
    methods_.emplace_back(std::move(name),
                          [service, method](const Call& call) { return (service->*method)(call); });
  }

  // For a method that streams in one or both directions: it reads and writes its messages itself.
  template <typename Service>
  void AddStreaming(std::string name, Service* service,
                    edge::GrpcStatus (Service::*method)(const Call&, edge::GrpcServerStream&)) {
    streaming_.emplace_back(std::move(name),
                            [service, method](const Call& call, edge::GrpcServerStream& stream) {
                              return (service->*method)(call, stream);
                            });
  }

  // Serves all that was added.
  void Register(edge::GrpcRegistry& registry);
  // Guards the registry's other methods that have a policy (method_policy.h).
  void GuardOthers(edge::GrpcRegistry& registry);
  // Whether the guards would let the call through without asking the group, provided that the node
  // knows a leader.
  bool PassesLocally(const Call& call, MethodPolicy policy) const;
  // Names the user of a call whose handler does not authenticate, for `lockstep top`. Suspends.
  void NoteUserOf(const Call& call);
  // For gateway::Api::authorize.
  edge::GrpcStatus PreviewJson(Fiber& fiber, const edge::GrpcRequest& request);

 private:
  using Method = std::function<edge::GrpcStatus(const Call&)>;
  using StreamingMethod =
      std::function<edge::GrpcStatus(const Call&, edge::GrpcServerStream& stream)>;

  using Need = MethodPolicy::Need;

  Credentials CredentialsOf(const edge::GrpcRequest& request) const override {
    return EtcdCredentials(request);
  }
  std::string UserOf(Fiber& fiber, const Credentials& credentials, const std::string&) override;
  bool IsOperator(const Call& call) override;
  edge::GrpcStatus Screen(const Call& call, MethodPolicy policy) override;
  edge::GrpcStatus Authorize(const Call& call, MethodPolicy policy) override;
  edge::GrpcStatus TooManyRequests() const override;
  edge::GrpcStatus TooLarge(size_t) const override { return ToGrpcStatus(kRequestTooLarge); }
  std::string Summarize(std::string_view method, std::string_view message) override;
  edge::GrpcStatus RefusalIn(const Call& call) const override;
  int64_t RevisionIn(const Call& call) const override { return TakeRevisionMadeBy(call); }
  bool LacksPermission(const edge::GrpcStatus& status) const override;

  edge::GrpcStatus Admit(const Call& call, Need need);
  bool HasTooManyFields(std::string_view message, MethodPolicy policy) const;
  bool HasLeader(Fiber& fiber);

  Caller& caller_;
  Space* const space_;
  const bool is_read_only_;
  const size_t fields_max_;
  std::optional<RequestSummary> summary_;  // from its first use on
  std::vector<std::pair<std::string, Method>> methods_;
  std::vector<std::pair<std::string, StreamingMethod>> streaming_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_GATE_H_
