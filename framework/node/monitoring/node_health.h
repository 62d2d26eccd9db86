// NodeHealth: whether a node lives and is of use, as monitors of etcd ask.
#ifndef LOCKSTEP_FRAMEWORK_NODE_MONITORING_NODE_HEALTH_H_
#define LOCKSTEP_FRAMEWORK_NODE_MONITORING_NODE_HEALTH_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "framework/edge/connection_limit.h"
#include "framework/edge/http/http_registry.h"
#include "framework/node/group_client.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

struct NodeOptions;

// Of the node's main group, in etcd's paths and words:
//   /health  200 if there is no alarm, of this node or of the service, a leader is known and reads
//            work; else 503 {"health":"false","reason":"ALARM NOSPACE"}. `exclude=NOSPACE`, also
//            several times, overlooks alarms; `serializable=true` looks at this node alone.
//            `verbose` adds "warnings": members that are not connected, a slow disk.
//   /livez   whether this node reads its own state: if not, a restart may help.
//   /readyz  whether clients should be sent here. Both have single checks at /readyz/NAME, and take
//            `verbose` and `exclude=NAME`.
// Answering suspends; all is borrowed.
class NodeHealth final {
 public:
  NodeHealth(GroupClient& client, runtime::Environment& environment, const NodeOptions& options)
      : client_(client), environment_(environment), options_(options) {}
  NodeHealth(const NodeHealth&) = delete;
  NodeHealth& operator=(const NodeHealth&) = delete;

  // OK, or why the check fails. NOT_FOUND: it does not apply, and is not listed. May suspend.
  using Run = std::function<absl::Status(Fiber&)>;

  void AddTo(edge::HttpRegistry& pages);
  // Adds a check of the service to /readyz, after the others.
  void AddReadyCheck(edge::HttpRegistry& pages, const std::string& name, Run run);
  // /health fails while the limit is reached, except with `exclude=CONNECTIONS` or `serializable`.
  void Watch(const edge::ConnectionLimit& limit) { connections_ = &limit; }

  // The alarms of all groups of the node.
  std::map<GroupId, Divergence> Divergences(Fiber& fiber);

  // Answers of /health.
  uint64_t healthy_answers() const { return healthy_answers_; }
  uint64_t other_answers() const { return other_answers_; }

 private:
  friend class GroupModules;

  struct Check {
    std::string name;
    Run run;
  };
  void AddChecks(edge::HttpRegistry& pages, const std::string& path,
                 const std::vector<Check>& checks);
  edge::HttpResponse Answer(Fiber& fiber, const edge::HttpRequest& request,
                            const std::vector<Check>& checks);

  edge::HttpResponse Health(Fiber& fiber, const edge::HttpRequest& request);
  // Why the node is not healthy; "": it is.
  std::string Ailment(Fiber& fiber, const std::vector<std::string>& excluded, bool is_local);
  // What is wrong around a node that serves its clients all the same.
  std::vector<std::string> Warnings(Fiber& fiber);
  // "NOSPACE", "CORRUPT".
  std::vector<std::string> Alarms(Fiber& fiber, const ReplicaStatus& status);

  absl::Status NothingIsCorrupt(Fiber& fiber);
  absl::Status ReadsItsState(Fiber& fiber);
  absl::Status ReadsTheNewest(Fiber& fiber);
  absl::Status IsVoter(Fiber& fiber);

  GroupClient& client_;
  runtime::Environment& environment_;
  const NodeOptions& options_;
  GroupModules* modules_ = nullptr;  // null outside a node
  const edge::ConnectionLimit* connections_ = nullptr;
  std::vector<Check> ready_checks_;
  uint64_t healthy_answers_ = 0;
  uint64_t other_answers_ = 0;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_MONITORING_NODE_HEALTH_H_
