#include "workloads/cluster/conformance/tools/relay.h"

#include "absl/strings/str_cat.h"

namespace lockstep::mixed {

Relay::Relay(ApiScript& api, size_t node)
    : upstream_(api.environment().scheduler, api.environment().network,
                api.Channel(node).address()),
      listener_(api.ValueOf(api.environment().network.Listen(absl::StrCat("n0:", 3000 + node)))),
      server_(api.environment().scheduler, api.environment().trace, methods_),
      serving_(api.environment().scheduler),
      connection_({.targets = {{"relay", address()}}}) {
  const edge::StreamHandler forward = std::bind_front(&Relay::Forward, this);
  for (const char* method :
       {"KV/Range", "KV/Txn", "Watch/Watch", "Lease/LeaseGrant", "Lease/LeaseRevoke",
        "Lease/LeaseKeepAlive", "Lease/LeaseTimeToLive", "Lease/LeaseLeases", "Maintenance/Status",
        "Auth/Authenticate", "Auth/AuthStatus", "Auth/UserList", "Auth/RoleList",
        "Cluster/MemberList", "Maintenance/Alarm", "Maintenance/HashKV", "Maintenance/Snapshot"})
    methods_.AddStreaming(absl::StrCat("/etcdserverpb.", method), forward);
  methods_.AddStreaming("/lockstep.kv.Revisions/Advance", forward);
  serving_.Spawn("relay.serve", [this](Fiber& fiber) { server_.Serve(fiber, *listener_); });
  api.ExpectOk(connection_.Prepare(api.fiber(), client::DevicesOf(api.environment())));
}

edge::GrpcStatus Relay::Forward(Fiber& fiber, const edge::GrpcRequest& request,
                                edge::GrpcServerStream& stream) {
  const std::string method(request.method);
  if (edge::GrpcStatus refusal = intercept(method, nullptr); !refusal.ok()) return refusal;
  const auto opened = upstream_.OpenStream(fiber, method, {request.deadline, &request.metadata});
  if (!opened.ok()) return edge::GrpcStatus::Of(opened.status());
  edge::GrpcClientStream& call = **opened;
  fiber::Scope requests(fiber.scheduler());
  requests.Spawn("relay.requests", [&](Fiber& own) {
    for (std::string message; stream.Read(own, &message);) call.Write(own, message);
    call.EndWrites();
  });
  for (std::string response; call.Read(fiber, &response);) {
    if (edge::GrpcStatus end = intercept(method, &response); !end.ok()) return end;
    stream.Write(fiber, response);
  }
  return call.status();
}

}  // namespace lockstep::mixed
