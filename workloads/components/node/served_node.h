// ServedNodeTrial: running nodes of a drawn shape, whose module has the troubles that a step
// chooses.
#ifndef LOCKSTEP_WORKLOADS_COMPONENTS_NODE_SERVED_NODE_H_
#define LOCKSTEP_WORKLOADS_COMPONENTS_NODE_SERVED_NODE_H_

#include <optional>
#include <set>
#include <string>

#include "framework/edge/grpc/grpc_client.h"
#include "workloads/components/node/fleet.h"

namespace lockstep::components {

// What all nodes' modules show.
struct ModuleState final {
  std::string alarm;
  bool is_ready = true;
  bool throws = false;
  bool guards_changes = false;  // it guards ChangeMembers, and no other method
  runtime::TraceLevel log_level = runtime::TraceLevel::kInfo;
  std::set<std::string> methods;  // that the client port has
};

// The module's own method and page. Both answer "fine", or throw.
inline constexpr char kModuleMethod[] = "/t.Module/Call";
inline constexpr char kModulePage[] = "/module";

class ServedNodeTrial : public Trial {
 public:
  using Trial::Trial;

 protected:
  static constexpr uint64_t kReserveBytes = 4 << 20;
  static constexpr size_t kConnectionsMax = 6;

  void StartAll(bool is_new_cluster);
  void Start(size_t member, bool is_new_cluster = false);
  // Chooses the member that is asked, and its troubles.
  void DrawTroubles();
  std::string Name() { return fleet_.host(member_).name(); }
  replica::ReplicaStatus Truth() { return fleet_.Status(member_).value(); }
  // The module's alarm as the node must report it.
  std::string Alarm() const { return state_.throws ? "HANDLER_FAILED" : state_.alarm; }
  edge::HttpResponse SendHttp(const edge::HttpRequest& request, int port = 2379);
  // Over gRPC, or else over HTTP/1 with the admin token.
  edge::GrpcResult Call(const std::string& method, const std::string& request,
                        const edge::Metadata& metadata = {});

  ModuleState& state_ = setup_.stage.scenario().Make<ModuleState>();
  Fleet& fleet_ = setup_.stage.scenario().Make<Fleet>(setup_.stage, OneIn(2) ? 3 : 1);
  const bool is_http_only_ = OneIn(4);
  const bool has_second_group_ = OneIn(3);
  const bool uses_callbacks_ =
      OneIn(3);  // of released programs, in place of some of the module's hooks
  const uint32_t client_threads_ = static_cast<uint32_t>(Below(3));
  std::optional<edge::TlsCredentials> tls_;  // for peers, and for metrics at port 2382
  size_t member_ = 0;
  bool is_disk_short_ = false;
};

}  // namespace lockstep::components

#endif  // LOCKSTEP_WORKLOADS_COMPONENTS_NODE_SERVED_NODE_H_
