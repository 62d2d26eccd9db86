// ServedCluster: gives the nodes of an ApiScript the system group, partitions and a doctor.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_METHODS_SERVED_CLUSTER_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_METHODS_SERVED_CLUSTER_H_

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "kv/cluster/proto/admin.pb.h"
#include "kv/cluster/system_node.h"
#include "kv/partitions/proto/ranges.pb.h"
#include "kv/partitions/proto/terms.h"
#include "workloads/cluster/conformance/api_script.h"
#include "workloads/cluster/conformance/steps.h"

namespace lockstep::mixed {

// A method without a path is one of lockstep.admin.v1.Admin. Nodes must not restart.
class ServedCluster final {
 public:
  using Code = edge::GrpcCode;
  using Where = Script::Where;
  using Rows = std::map<std::string, std::string>;

  explicit ServedCluster(ApiScript& its_api);

  Answer Call(const std::string& method, const Message& request = Strings());
  // An error must contain `words`. Returns the response.
  std::string Expect(const std::string& method, const Message& request, Code code = Code::kOk,
                     const std::string& words = "", Where where = Where::current());
  template <typename Response>
  Response Ask(const std::string& method, const Message& request = Strings(),
               Where where = Where::current()) {
    return Parse<Response>(Expect(method, request, Code::kOk, "", where));
  }
  // Whether the query that follows so many good ones has failed during `work`. REQUIRES for that:
  // `has_failing_queries` was set before the start. With `has_failing_calls`, all calls of a node
  // to its groups count instead. Otherwise a reservation of room for a response counts as a query.
  bool FailsQuery(int64_t good_queries, absl::FunctionRef<void()> work);
  // The same again and again, also in the nodes' own upkeep, with a few good ones in between.
  void FailOften(absl::FunctionRef<void()> work);

  ranges::Stamp Now();
  // Of the system group, without the prefix.
  Rows List(const std::string& prefix);
  // Of the partitions.
  Rows Scan();
  Answer Put(const std::string& key, const std::string& value);
  admin::v1::ExplainResponse AwaitRest();
  void ExpectFinding(const std::string& words, bool is_expected = true,
                     Where where = Where::current());

  ApiScript& api;
  bool has_failing_queries = false;
  bool has_failing_calls = false;
  system::SystemOptions system_options{.planner_pause = Milliseconds(250)};
  // If set, it makes each node's scheduler. Otherwise no backup is taken.
  std::function<std::shared_ptr<replica::BackupScheduler>()> make_scheduler;
  std::set<std::string> registered;  // the methods of the client port

 private:
  void Configure(replica::NodeOptions& options, kv::KvNodeOptions kv);

  int64_t good_queries_ = INT64_MAX;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_METHODS_SERVED_CLUSTER_H_
