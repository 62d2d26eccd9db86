// ApiScript: a client, and a cluster that it starts with flags of its choice.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_API_SCRIPT_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_API_SCRIPT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "framework/edge/grpc/grpc_client.h"
#include "framework/edge/http/http_types.h"
#include "framework/members/member_change.h"
#include "kv/api/errors.h"
#include "kv/kv_node.h"
#include "workloads/cluster/conformance/requests.h"
#include "workloads/cluster/conformance/script.h"

namespace lockstep::mixed {

// Methods are named without the package etcdserverpb: "KV/Put". Others have their full path.
// Every response must have the header of the node that was asked.
class ApiScript final : public Script {
 public:
  using Stream = std::unique_ptr<edge::GrpcClientStream>;

  explicit ApiScript(const Context& context);
  void Run(void (*scenario)(ApiScript&));

  // Starts a cluster on the next free hosts, and waits until it serves. `node` is then its first.
  void Start(size_t count = 1);
  // Starts a node that is off.
  void Boot(size_t id);
  // Starts a node again, and waits until it serves.
  void Restart(size_t id);
  void AwaitServing(size_t id);
  size_t Leader();
  // These are for a cluster of the nodes 1 to 3.
  size_t Follower() { return Leader() % 3 + 1; }
  void Isolate(size_t id);
  // Adds root, and the user "u" with the keys from "k" to "l". Leaves root logged in.
  void EnableAuth();
  void LogIn(const std::string& user, const std::string& password = "p",
             Where where = Where::current());

  Answer Call(const std::string& method, const std::string& request);
  Answer Call(const std::string& method, const Message& request = Strings()) {
    return Call(method, request.SerializeAsString());
  }
  template <typename Response = pb::CompactionResponse>
  Response Succeed(const std::string& method, const Message& request = Strings(),
                   Where where = Where::current()) {
    const Answer answer = Call(method, request);
    if (answer.code != 0) Expect(answer, Answer(), where);
    return Parse<Response>(answer.body);
  }
  void Refused(const std::string& method, const Message& request, const kv::Refusal& refusal,
               Where where = Where::current()) {
    Expect(Call(method, request), refusal, where);
  }
  // The error must contain `text`.
  void Refused(const std::string& method, const Message& request, const std::string& text,
               Where where = Where::current());
  int64_t Put(const std::string& key, const std::string& value = "v", int64_t lease = 0,
              Where where = Where::current()) {
    return Succeed("KV/Put", PutOf(key, value, lease), where).header().revision();
  }
  pb::RangeResponse AllKeys() { return Succeed<pb::RangeResponse>("KV/Range", AllKeysAt()); }
  pb::StatusResponse Status() { return Succeed<pb::StatusResponse>("Maintenance/Status"); }

  Stream Open(const std::string& method);
  Stream Open(const std::string& method, const Message& first);
  void Send(const Stream& stream, const Message& request);
  std::optional<std::string> Poll(const Stream& stream, Duration time);
  template <typename Response = pb::WatchResponse>
  Response Next(const Stream& stream, Where where = Where::current()) {
    const auto message = Poll(stream, Seconds(2));
    Require(message.has_value(), "a message on the stream", where);
    JudgeHeader(*message, where);
    return Parse<Response>(*message);
  }
  void ExpectSilence(const Stream& stream, Duration time = Milliseconds(200),
                     Where where = Where::current());
  // The status with which the stream ends, without another message.
  Answer End(const Stream& stream, Where where = Where::current());

  edge::HttpResponse Http(const std::string& method, const std::string& target,
                          const std::string& body = "", const edge::HttpHeaders& extra = {});
  // Each name includes its labels, and lacks "etcd_". -1: the page has no such line.
  void ExpectMetrics(const std::map<std::string, int64_t>& values, Where where = Where::current());
  edge::GrpcChannel& Channel(size_t id);
  edge::Metadata AllHeaders() const;
  // Later calls use new connections over this network. Null: the plain one.
  void Reconnect(runtime::Network* over = nullptr);

  // Read at each start of a node.
  kv::KvSettings settings;
  uint32_t client_threads = 0;
  std::function<void(replica::NodeOptions&, kv::KvNodeOptions&)> adjust;
  // If set, it replaces kv::Configure.
  std::function<void(replica::NodeOptions&, kv::KvNodeOptions)> configure;
  // For the next calls.
  size_t node = 1;
  std::string token;
  edge::Metadata headers;
  edge::GrpcChannelOptions channel_options;
  Duration timeout = Seconds(20);
  // Of all nodes together, as in kv::FailingGroupCalls.
  int64_t good_group_calls = INT64_MAX;
  // By node, and valid while it runs.
  std::map<size_t, machine::OrderedStore*> stores;
  std::map<size_t, machine::StateMachine*> machines;

 private:
  replica::NodeOptions OptionsOf(size_t id);
  void JudgeHeader(const std::string& response, Where where = Where::current());

  std::map<size_t, size_t> clusters_;  // by node; the id is that of the cluster's first node
  std::map<size_t, edge::GrpcChannel> channels_;
  runtime::Network* over_ = nullptr;
};

struct ApiScenario final {
  const char* name;
  void (*run)(ApiScript& api);
};

// Each is in the source file of its name.
std::vector<ApiScenario> RequestScenarios();
std::vector<ApiScenario> AuthScenarios();
std::vector<ApiScenario> QuotaScenarios();
std::vector<ApiScenario> WatchScenarios();
std::vector<ApiScenario> LeaseScenarios();
std::vector<ApiScenario> OperatorScenarios();
std::vector<ApiScenario> HttpScenarios();
std::vector<ApiScenario> MigrationScenarios();
std::vector<ApiScenario> LargeReadScenarios();
std::vector<ApiScenario> FairnessScenarios();

// A request for /lockstep.Group/ChangeMembers.
inline std::string StepOfMember(replica::MemberStep::Kind kind, size_t id) {
  replica::MemberChange change;
  change.steps.emplace_back().kind = kind;
  change.steps.back().member.id = NodeId(id);
  return replica::EncodeMemberChange(change);
}

inline pb::WatchRequest WatchOf(const std::string& key, const std::string& end = "",
                                int64_t start = 0) {
  pb::WatchRequest request;
  request.mutable_create_request()->set_key(key);
  request.mutable_create_request()->set_range_end(end);
  request.mutable_create_request()->set_start_revision(start);
  return request;
}

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_API_SCRIPT_H_
