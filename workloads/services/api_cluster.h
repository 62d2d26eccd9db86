// ApiCluster: one or three nodes of a Notebook with drawn settings, and the host of their client.
// Nothing fails unless a step makes it fail, so every answer is judged, and errors too.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_API_CLUSTER_H_
#define LOCKSTEP_WORKLOADS_SERVICES_API_CLUSTER_H_

#include <deque>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "framework/node/node.h"
#include "framework/service/service_groups.h"
#include "sim/scenario/stage.h"
#include "workloads/services/steps.h"
#include "workloads/services/transports.h"

namespace lockstep::services {

// Methods with a Fiber suspend, and are for the fibers of `desk`.
struct ApiCluster final : Judge {
  struct Member final {
    // The only member of its cluster, unless the caller adds others. Borrows the service.
    Member(sim::Stage& stage, uint64_t id, const Service& service);

    // Makes the options anew for the next start, with the same peers. Borrows the service.
    void Deploy(const Service& service);
    // Has the founder's cluster add this member, which can then start. May be repeated.
    absl::Status Join(Fiber& fiber, runtime::Network& network, const Member& founder,
                      bool is_learner);
    void Start(sim::Stage& stage);
    std::string address() const { return host.name() + ":2379"; }

    sim::SimNode& host;
    replica::NodeOptions options{};
    std::unique_ptr<replica::NodeShared> shared{};
    int64_t good_group_calls = INT64_MAX;  // as in kv::FailingGroupCalls
    // For RunAt, while the node runs.
    service::ServiceGroups* groups = nullptr;
    fiber::Scope* work = nullptr;
  };

  explicit ApiCluster(sim::Stage& own_stage);

  static void Stop(Fiber& fiber, Member& member);
  // In the host's process, or else as its process.
  absl::Status RunAt(Fiber& fiber, sim::SimNode& host, const sim::Stage::Program& work);

  std::string AnyAddress() { return dice.From(members).address(); }
  runtime::Environment& environment() { return desk.environment(ShardId(0)); }
  absl::StatusOr<std::string> Call(Fiber& fiber, const std::string& address,
                                   const std::string& method, const std::string& request,
                                   Duration timeout = kApiTimeout);
  absl::StatusOr<edge::HttpResponse> Http(Fiber& fiber, const std::string& address,
                                          const edge::HttpRequest& request);
  // Keeps the caller below --user-rate-limit.
  void Pace(Fiber& fiber) const;
  // Until a member reports the check, or none does.
  absl::Status AwaitDoctor(Fiber& fiber, const std::string& check, bool is_reported);
  // Repeats the attempt for background work, and returns its last error after 12 s.
  static absl::Status Await(Fiber& fiber, absl::FunctionRef<absl::Status()> attempt);

  sim::Stage& stage;
  Dice dice{stage.seed()};
  const size_t size = dice.OneIn(2) ? 1 : 3;
  const Notebook::Options settings;
  uint32_t version = dice.Between(1u, 2u);  // of the service, as agreed
  Notebook::Deliver deliver;
  const Notebook notebook{settings, deliver};
  sim::SimNode& desk = stage.AddHost({NodeId(101), "desk"});
  std::deque<Member> members;
  std::set<std::string> registered;  // the methods of a client port
};

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_API_CLUSTER_H_
