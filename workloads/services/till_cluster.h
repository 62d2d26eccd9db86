// TillCluster: one or two members of Tills, a model of their coins, and a hook in each call that a
// member makes to its own groups.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_TILL_CLUSTER_H_
#define LOCKSTEP_WORKLOADS_SERVICES_TILL_CLUSTER_H_

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "workloads/services/api_cluster.h"
#include "workloads/services/tills.h"

namespace lockstep::services {

// Methods with a Fiber suspend, and are for the fibers of `desk` unless they say otherwise.
struct TillCluster final : Judge {
  static constexpr uint32_t kLastVersion = 3;
  using Member = ApiCluster::Member;
  using Work = std::function<absl::Status(Fiber&, service::ServiceGroups&)>;

  struct Deployment final {
    uint32_t version = 1;
    uint32_t protocol_max = wire::kProtocolVersion;
    bool has_modules = true;  // release 0.5.0 has none of those that take part in an upgrade
  };

  explicit TillCluster(sim::Stage& own_stage);

  // Kills the member if it runs, and starts it.
  void Deploy(Fiber& fiber, Member& member, const Deployment& deployment);
  void Start(Member& member);
  // In the member's process, or as its process while it is off. For any fiber.
  absl::Status RunAt(Fiber& fiber, Member& member, const sim::Stage::Program& work);
  absl::Status Inside(Fiber& fiber, Member& member, const Work& work);

  absl::StatusOr<std::string> Send(Fiber& fiber, const Member& to, const std::string& method,
                                   const std::string& request, const edge::Metadata& metadata = {});
  // Repeats the call, at any member, while it fails for a cause that passes.
  absl::StatusOr<std::string> Insist(Fiber& fiber, bool is_query, const std::string& request);
  template <typename Response>
  absl::StatusOr<Response> Call(Fiber& fiber, const Request<Response>& request) {
    ASSIGN_OR_RETURN(const std::string result, Insist(fiber, request.is_query, request.bytes));
    return Request<Response>::Decode(result);
  }
  static bool Passes(const absl::Status& error) {
    return absl::IsUnavailable(error) || absl::IsDeadlineExceeded(error);
  }

  absl::Status AddCoinTo(Fiber& fiber, uint32_t slot);
  // Waits until all groups take commands and have one version, which it returns.
  absl::StatusOr<uint32_t> Settle(Fiber& fiber);
  absl::Status AwaitFinding(Fiber& fiber, const Member& at, const std::string& check);
  runtime::Environment& environment() { return desk.environment(ShardId(0)); }
  uint32_t slots() const { return options.slots.count; }

  sim::Stage& stage;
  Dice dice{stage.seed()};
  const size_t size = dice.Between<size_t>(1, 2);
  Tills::Options options;
  const bool lists_hosts = dice.OneIn(2);  // "own.example"; otherwise that is a page's origin
  bool has_second_group = false;           // of the same service
  std::deque<Tills> programs;              // from version 1 on
  sim::SimNode& desk = stage.AddHost({NodeId(101), "desk"});
  std::deque<Member> members;
  std::deque<edge::GrpcChannel>* channels = nullptr;  // to the members, while the desk runs
  machine::OrderedStore* first_store = nullptr;       // while the first member runs
  // Runs in the calling fiber, and may suspend. Returns whether the call fails.
  std::function<bool(Fiber&, Member&)> on_group_call;
  bool has_stumbling_slot = false;  // the migration of slot 1 passes its trials, and then fails
  std::vector<uint64_t> coins;      // by slot
  uint64_t calls = 0;
};

// Requests that only a careless or later member makes, and the doors of the HTTP port.
absl::Status SendOddRequests(Fiber& fiber, TillCluster& cluster);
// Each of these two ends a run.
// Another program's records and a malformed row must show in `doctor`.
absl::Status DamageTills(Fiber& fiber, TillCluster& cluster);
// An offline backup whose groups do not fit together, into a store that fails.
// REQUIRES: one member has slots.
absl::Status RestoreTills(Fiber& fiber, TillCluster& cluster);

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_TILL_CLUSTER_H_
