// A node's pages and its group's methods over a made-up group, so that any mix of troubles occurs.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "framework/edge/group_protocol.h"
#include "framework/node/freshest_state.h"
#include "framework/node/group_service.h"
#include "framework/node/main_group_news.h"
#include "framework/node/monitoring/node_metrics.h"
#include "framework/node/monitoring/service_health.h"
#include "framework/node/node_options.h"
#include "lockstep/group.h"
#include "sim/failing_disk.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

struct StagedGroup final : replica::GroupClient {
  using GroupClient::GroupClient;

  absl::StatusOr<replica::ReplicaStatus> Status(Fiber&, MonoTime) override { return status; }
  absl::StatusOr<replica::ShardCounts> Counts(Fiber&, MonoTime) override { return counts; }
  absl::Status CatchUp(Fiber& fiber, MonoTime, Duration) override {
    ++catch_ups;
    fiber.SleepFor(Milliseconds(1));
    return caught_up;
  }
  absl::StatusOr<std::string> Propose(Fiber&, std::string command, MonoTime,
                                      machine::Purpose) override {
    return "did " + command;
  }
  absl::StatusOr<std::string> Query(Fiber&, std::string, replica::Consistency, MonoTime) override {
    return state;
  }
  absl::StatusOr<replica::MemberRefusal> ChangeMembers(Fiber&, replica::MemberChange change,
                                                       MonoTime) override {
    added = change.steps.at(0).member.id;
    return verdict;
  }
  absl::StatusOr<std::shared_ptr<const replica::MemberList>> Members(Fiber&, MonoTime) override {
    if (!status.ok()) return status.status();
    return std::make_shared<const replica::MemberList>();
  }

  absl::StatusOr<replica::ReplicaStatus> status;
  absl::StatusOr<replica::ShardCounts> counts;
  absl::Status caught_up;
  absl::StatusOr<std::string> state;
  absl::StatusOr<replica::MemberRefusal> verdict;
  int catch_ups = 0;
  NodeId added;
};

struct StagedRoom final : edge::ResponseRoom {
  bool Reserve(Fiber&, size_t) override { return has_more; }
  size_t ReserveAvailable(Fiber&) override { return available; }
  edge::GrpcStatus Busy() const override { return {edge::GrpcCode::kResourceExhausted, "busy"}; }

  size_t available = 0;
  bool has_more = true;
};

class MonitorsTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = MonitorsTrial;
    options_.disk_reserve_bytes = 1;
    options_.alarms = [this](auto&...) { return alarms_; };
    options_.add_metrics = [](auto&, auto&, auto&, auto&, edge::MetricText& text) {
      text.Gauge("own_figure", "", 7);
    };
    pages_.AddService(methods_);
    replica::AddGroupService(methods_, group_, environment_.random);
    Steps(300, [this] {
      DrawTroubles();
      (this->*Pick({&Self::Health, &Self::Health, &Self::Ready, &Self::Metrics,
                    &Self::AwaitFreshest, &Self::CallGroup}))();
    });
  }

 private:
  static constexpr replica::EntryToken kHeld{GroupId(1), raft::Index(4), 5};

  template <typename T>
  static absl::StatusOr<T> Unless(bool fails, T answer) {
    if (fails) return absl::UnavailableError("down");
    return answer;
  }

  void DrawTroubles() {
    status_ = {};
    status_.leader = NodeId(OneIn(4) ? 0 : environment_.node.value());
    status_.role = OneIn(4) ? raft::Role::kFollower : raft::Role::kLeader;
    status_.configuration.voters = {environment_.node};
    if (OneIn(2)) status_.configuration.voters.emplace_back(900);
    if (OneIn(6)) status_.configuration.outgoing = {NodeId(900)};
    status_.applied = raft::Index(4);
    status_.commit = status_.applied + Pick<uint64_t>({0, 0, 1});
    status_.last_index = status_.commit + Below(3);
    status_.awaits_state = OneIn(8);
    status_.abstains = OneIn(2);
    status_.no_space = OneIn(6);
    if (OneIn(3)) status_.divergence = {raft::Index(3), "it differs", OneIn(2), OneIn(2), OneIn(2)};
    is_up_ = !OneIn(6);
    group_.status = Unless(!is_up_, status_);

    replica::ShardCounts counts;
    if (status_.divergence) counts.diverged[GroupId(1)] = *status_.divergence;
    const bool is_critical = OneIn(2);
    const std::string check = PickText({"", "", "build_differs", "other"});
    if (!check.empty())
      counts.deploy_troubles[GroupId(1)] = {
          is_critical ? Condition::Severity::kCritical : Condition::Severity::kWarning,
          check,
          "",
          {}};
    group_.counts = Unless(OneIn(6), counts);
    refuses_state_ = group_.counts.ok() && is_critical && check == "build_differs";
    divergence_ = group_.counts.ok() ? status_.divergence : std::nullopt;

    is_held_ = OneIn(6);
    directory_.slot(ShardId(0)).news->held[ShardId(0)].assign(is_held_ ? 1 : 0, {kHeld});
    group_.caught_up = is_held_   ? replica::HeldError(kHeld)
                       : OneIn(6) ? absl::UnavailableError("down")
                                  : absl::OkStatus();
    alarms_.assign(OneIn(10) ? 1 : 0, "OWN");
    disk_.FailAfter(OneIn(4) ? 0 : sim::FailingDisk::kNever);
  }

  std::string Get(const std::string& target) {
    const edge::HttpResponse response = pages_.Handle(fiber_, {"GET", target, {}, ""});
    page_ = Text(response.status, " ", response.body);
    Given(page_);
    return page_;
  }

  void Shows(const std::string& part, bool is_due) {
    Expect(is_due ? "a page shows it" : "a page does not show it",
           absl::StrContains(page_, part) == is_due, part);
  }

  bool Reads() const { return is_up_ && !status_.awaits_state && !refuses_state_; }

  std::string Ailment() const {
    if (!is_up_) return "RANGE ERROR";
    if (!alarms_.empty()) return "ALARM OWN";
    if (status_.awaits_state) return "ALARM CORRUPT";
    if (status_.no_space) return "ALARM NOSPACE";
    if (divergence_ && !divergence_->is_in_majority)
      return divergence_->is_conflict ? "ALARM CONFLICT" : "ALARM DIVERGED";
    if (status_.leader == NodeId(0)) return "RAFT NO LEADER";
    return Reads() && group_.caught_up.ok() ? "" : "RANGE ERROR";
  }

  void Health() {
    Contains("/health", Get("/health?verbose"),
             Ailment().empty() ? R"(200 {"health":"true")"
                               : R"(503 {"health":"false","reason":")" + Ailment());
    page_.erase(0, page_.find("\"warnings\""));
    Shows(kHeld.ToString(), is_held_);
    Shows("--force-new-cluster", is_up_ && status_.abstains && status_.leader == NodeId(0) &&
                                     status_.configuration.voters.size() == 2);
    Shows("differ at index 3", divergence_ && !divergence_->is_conflict);
    Shows("choose a side", divergence_ && divergence_->is_conflict && !divergence_->is_in_majority);
    Shows("it differs", divergence_ && divergence_->is_conflict && divergence_->is_in_majority);
  }

  edge::GrpcStatus Call(Fiber& fiber, const edge::GrpcRegistry& methods, const char* method,
                        const std::string& request, std::string& response) {
    return methods.Find(method)->unary(
        fiber, {method, request, metadata_, fiber.now() + Seconds(5), peer_, room_}, &response);
  }

  // Without pages, gRPC's health service asks the group itself.
  void Ready() {
    const bool is_ready =
        Reads() && (is_held_ || group_.caught_up.ok()) && (!divergence_ || divergence_->is_serving);
    Equal("/readyz", Get("/readyz").substr(0, 3), is_ready ? 200 : 503);

    const bool has_pages = OneIn(2);
    edge::HttpRegistry no_pages;
    edge::GrpcRegistry methods;
    replica::AddServiceHealth(methods, has_pages ? pages_ : no_pages, group_);
    const auto check = [&](Fiber& fiber, const std::string& service) {
      std::string response;
      Call(fiber, methods, "/grpc.health.v1.Health/Check",
           Text('\n', static_cast<char>(service.size()), service), response);
      return response == "\b\001";
    };
    Equal("liveness", check(fiber_, "liveness"), !has_pages || (is_up_ && !status_.awaits_state));
    Expect("an unknown service does not serve", !check(fiber_, "a"));
    group_.catch_ups = 0;
    fiber::Scope callers(environment_.scheduler);
    for (int i = 0; i < 2; ++i) {
      callers.Spawn("trial.check", [&](Fiber& own) {
        Equal("readiness", check(own, "readiness"), has_pages ? is_ready : group_.caught_up.ok());
      });
    }
    Sleep();
    Expect("callers share one check", callers.size() == 0 && group_.catch_ups <= 1);
  }

  void Metrics() {
    Get("/metrics");
    Shows("\nown_figure 7\n", true);
    Shows("\nlockstep_up 1\n", is_up_);
    Shows("\nlockstep_raft_applied_index 4\n", is_up_);
    Shows("\nlockstep_disk_free_bytes ", !disk_.has_failed());
    Shows("\nlockstep_held_groups 1\n", is_held_);
    Shows("\nlockstep_conflict_index{group=\"1\"} 3\n",
          divergence_ && divergence_->is_conflict && !divergence_->is_in_majority);
    Equal("whether a module sees a divergence",
          Group(group_).GetState(fiber_, now()).value_or(Group::State()).has_diverged,
          is_up_ && status_.divergence && !status_.divergence->is_serving);
  }

  void AwaitFreshest() {
    status_.no_space = !OneIn(4);
    if (is_up_) group_.status = status_;
    group_.caught_up = absl::DeadlineExceededError("slow");
    const raft::Configuration& members = status_.configuration;
    const bool has_all_writes = status_.no_space && status_.role == raft::Role::kLeader &&
                                members.voters.size() + members.outgoing.size() == 1 &&
                                status_.commit == status_.applied &&
                                status_.last_index <= status_.applied + 1;
    const absl::Status fresh =
        replica::AwaitFreshestState(fiber_, group_, Seconds(1), now() + Seconds(5));
    Equal("whether a lagging state is the best there is", fresh.ok(),
          is_up_ && (status_.leader == NodeId(0) || has_all_writes));
    if (is_up_ && !fresh.ok())
      Equal("whether the disk is blamed", absl::StrContains(fresh.message(), "disk is full"),
            status_.no_space);
  }

  void CallGroup() {
    const size_t size = edge::kSmallResponseBytes + Below(2);
    room_.available =
        Pick<size_t>({0, edge::kSmallResponseBytes, edge::kSmallResponseBytes, size + 1});
    room_.has_more = OneIn(2);
    group_.caught_up = absl::OkStatus();
    group_.state = Unless(OneIn(6), std::string(size, 'x'));
    std::string response;
    const bool has_room = size <= room_.available || (room_.available > 0 && room_.has_more);
    const bool is_answered = Call(fiber_, methods_, edge::kGroupQuery, "", response).ok();
    Equal("whether a query is answered", is_answered, has_room && group_.state.ok());
    Equal("its response", response.size(), is_answered ? size : 0);

    room_.has_more = true;
    Call(fiber_, methods_, edge::kGroupPropose, "it", response);
    Equal("a command passes a client's override", response, "did it");

    group_.verdict = Unless(OneIn(3), replica::MemberRefusal::kNone);
    const replica::Member learner{NodeId(0), "", {"n:1"}, {}, true, {}};
    const std::string change =
        replica::EncodeMemberChange({{{replica::MemberStep::Kind::kAdd, learner}}});
    group_.added = NodeId(0);
    Equal("whether a change is confirmed",
          Call(fiber_, methods_, "/lockstep.Group/ChangeMembers", change, response).ok(),
          group_.verdict.ok() && is_up_);
    Expect("a new member gets an id", group_.added != NodeId(0));
  }

  sim::FailingDisk disk_{environment_.disk};
  runtime::Environment node_{environment_.node,
                             environment_.shard,
                             environment_.scheduler,
                             environment_.clock,
                             environment_.random,
                             environment_.network,
                             disk_,
                             environment_.offload,
                             environment_.mailbox,
                             environment_.fault_points,
                             trace_};
  replica::ShardDirectory directory_{1};
  replica::NodeOptions options_;
  StagedGroup group_{node_, directory_, GroupId(1)};
  edge::GrpcRegistry methods_;
  replica::NodeMetrics pages_{group_, node_, options_};
  StagedRoom room_;
  const edge::Metadata metadata_{};
  const std::string peer_;
  std::string page_;

  replica::ReplicaStatus status_;
  std::optional<replica::Divergence> divergence_;  // as far as the node can find out
  std::vector<std::string> alarms_;
  bool is_up_ = true;
  bool is_held_ = false;
  bool refuses_state_ = false;
};

}  // namespace

void TryMonitors(const Setup& setup) { MonitorsTrial(setup).Run(); }

}  // namespace lockstep::components
