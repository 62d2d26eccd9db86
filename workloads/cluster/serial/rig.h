// Rig: the only client of the workload `serial`, and its access to the cluster.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_SERIAL_RIG_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_SERIAL_RIG_H_

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "framework/edge/http/http_types.h"
#include "framework/node/group_client.h"
#include "kv/cluster/proto/admin.pb.h"
#include "sim/cluster/cluster.h"
#include "workloads/cluster/partition/request_source.h"

namespace lockstep::serial {

using Code = edge::GrpcCode;
using Message = google::protobuf::MessageLite;
using GroupStatus = admin::v1::StatusResponse::Group;

inline constexpr size_t kNodes = 3;
inline constexpr size_t kConnectionsMax = 8;
inline constexpr Duration kLifetime = Seconds(1);  // of a transaction
inline constexpr uint64_t kDiskReserve = uint64_t{1} << 30;
// A few round trips. It is shorter than every retry pause and batching delay of the partitions.
inline constexpr Duration kPromptly = Milliseconds(20);

// What the workload sees and controls inside the nodes.
struct Probes final {
  // Bit 0 decides on the next command of a gateway, bit 1 on the one after, and so on.
  int64_t lost_commands = 0;
  int64_t lost_answers = 0;
  std::map<std::string, int> warnings;  // by event
  std::map<NodeId, replica::GroupClient*> main_groups;
  std::map<std::pair<NodeId, ShardId>, machine::OrderedStore*> stores;
  bool has_diverged = false;  // on purpose
  int catalog_writes = 0;
  int clock_polls = 0;
  uint64_t calls = 0;
  std::optional<checkers::Violation> violation;
};

// Lives on the client's fiber. Its methods suspend; after a violation they never return.
class Rig final {
 public:
  Rig(Fiber& its_fiber, runtime::Environment& its_host, sim::Cluster& its_cluster,
      Probes& its_probes, const sim::ClientPlan& its_plan);

  template <typename... Words>
  void Require(bool holds, const Words&... problem) {
    if (!holds) Fail(absl::StrCat(problem...));
  }
  void Within(Duration limit, const char* problem, absl::FunctionRef<bool()> holds);

  // These go to `node`, at the keyspace with this port offset.
  edge::GrpcResult Call(const std::string& method, const Message& request, int offset = 0);
  // The error's text must contain `words`.
  edge::GrpcResult Expect(const std::string& method, const Message& request, Code code,
                          const std::string& words = "", int offset = 0);
  template <typename Response>
  Response Ask(const std::string& method, const Message& request, int offset = 0) {
    Response response;
    CHECK(response.ParseFromString(Expect(method, request, Code::kOk, "", offset).response));
    return response;
  }
  std::vector<std::string> Stream(const std::string& method, const std::string& request,
                                  Code code = Code::kOk, int offset = 0);
  // The body must contain `words`.
  std::string Page(const std::string& target, int status, const std::string& words = "");
  // The integer series of /metrics.
  std::map<std::string, int64_t> Metrics();
  admin::v1::StatusResponse Status();
  GroupStatus StatusOf(GroupId group);
  // Until all nodes know a leader of each group, and have no locks or prepare records.
  void AwaitRest(Duration limit);
  // Runs `work` in a fiber of that node.
  void Inside(NodeId id, GroupId group, absl::FunctionRef<void(Fiber&, replica::GroupClient)> work);

  void ChooseNode() { node = random.Next() % kNodes; }
  sim::SimNode& machine() { return *cluster.nodes()[node]; }
  runtime::Address Address(int offset = 0) const {
    return absl::StrCat("n", node + 1, ":", 2379 + offset);
  }

  Fiber& fiber;
  runtime::Environment& host;
  sim::Cluster& cluster;
  Probes& probes;
  const sim::ClientPlan& plan;
  system::RequestSource random;
  uint64_t steps = 0;
  std::deque<edge::GrpcChannel> channels;  // by node
  size_t node = 0;
  Duration timeout = Seconds(10);
  edge::Metadata metadata;
  const char* step = "start";  // for violations

 private:
  [[noreturn]] void Fail(const std::string& problem);

  std::string last_call_;
};

inline std::string AdminMethod(const char* name) {
  return absl::StrCat("/lockstep.admin.v1.Admin/", name);
}

}  // namespace lockstep::serial

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_SERIAL_RIG_H_
