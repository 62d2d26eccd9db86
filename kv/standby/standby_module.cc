#include "kv/standby/standby_module.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_join.h"
#include "framework/base/status_macros.h"
#include "framework/health/standby_report.h"
#include "framework/node/group_client.h"
#include "framework/node/node_options.h"
#include "framework/node/timeouts.h"
#include "kv/api/errors.h"
#include "kv/standby/follower.h"
#include "kv/standby/snapshot_load.h"
#include "kv/state/auth/auth_actor.h"
#include "kv/state/standby/standby_phases.h"
#include "lockstep/outside_network.h"

namespace lockstep::kv {
namespace {

constexpr Duration kStandbyLeaderPause = Milliseconds(100);
constexpr Duration kStandbyRetryPause = Seconds(1);
// A load that fails has cost etcd a snapshot.
constexpr Duration kStandbyLoadPause = Seconds(10);

// The calls that can be the first write of an empty keyspace, and those that write beside it.
constexpr const char* kFirstWrites[] = {"/etcdserverpb.KV/Put",
                                        "/etcdserverpb.KV/DeleteRange",
                                        "/etcdserverpb.KV/Txn",
                                        "/etcdserverpb.KV/Compact",
                                        "/etcdserverpb.Lease/LeaseGrant",
                                        "/etcdserverpb.Auth/UserAdd",
                                        "/etcdserverpb.Auth/RoleAdd",
                                        "/v3lockpb.",
                                        "/v3electionpb.",
                                        "/lockstep.kv.Revisions/Advance",
                                        "/lockstep.admin.v1.Admin/Create",
                                        "/lockstep.ranges.v1.Ranges/Commit"};

// The page needs no login, so it shows no error's text.
const char* KindOfEtcdProblem(const StandbyState& state) {
  switch (static_cast<absl::StatusCode>(state.problem_code())) {
    case absl::StatusCode::kOk:
      return "";
    case absl::StatusCode::kDataLoss:
      return "etcd was restored, or its data differs from the standby's";
    case absl::StatusCode::kOutOfRange:
      return "etcd has compacted changes that the standby lacks, or was restored";
    case absl::StatusCode::kFailedPrecondition:
      return "--standby-of names another etcd cluster than before";
    case absl::StatusCode::kAlreadyExists:
      return "etcd has the alarm CORRUPT: another standby has taken over, or its members differ";
    case absl::StatusCode::kPermissionDenied:
      return "etcd refuses the standby's user";
    case absl::StatusCode::kResourceExhausted:
      return "the disk has no room for etcd's snapshot, or a revision needs a higher "
             "--memory-limit";
    case absl::StatusCode::kInvalidArgument:
      return "etcd has data that the standby cannot store";
    default:
      return "following etcd has failed, and is tried again";
  }
}

const char* NameOfPhase(StandbyState::Phase phase) {
  switch (phase) {
    case StandbyState::LOADING:
      return "loading";
    case StandbyState::FOLLOWING:
      return "following";
    case StandbyState::SWITCHING:
      return "promoting";
    case StandbyState::STOPPED:
      return "stopped";
    default:
      return "waiting";
  }
}

class EtcdStandbyModule final : public Module {
 public:
  EtcdStandbyModule(const ModuleHost& host, client::Settings etcd, health::StandbyReport member,
                    size_t revision_memory_max)
      : group_(host.group),
        environment_(host.environment),
        etcd_(std::move(etcd)),
        member_(std::move(member)) {
    memory_.revision_limit.memory_bytes_max = revision_memory_max;
  }

  void AddHealthChecks(HealthChecks& checks) override {
    checks.AddConditions([this](Fiber& fiber, std::vector<Condition>& found) {
      if (Serves(fiber)) return;
      const std::string kind = Report(fiber).problem;
      if (kind.empty()) return;
      const std::string cause = ReadState(fiber).problem();
      found.push_back({Condition::Severity::kCritical,
                       "standby_stalled",
                       "the standby does not follow etcd: " + (cause.empty() ? kind : cause),
                       {{"Remove the cause, as docs/operations/from-etcd.md says, and look again.",
                         "lockstep standby status"}},
                       /*is_of_cluster=*/true});
    });
  }

  void AddPages(edge::HttpRegistry& pages) override {
    pages.AddGet(health::kStandbyPath, [this](Fiber& fiber, const edge::HttpRequest&) {
      if (Serves(fiber)) return edge::PlainText(404, "this cluster is no standby\n");
      edge::HttpResponse response{200, {}, Report(fiber).ToJson()};
      response.headers.Add("Content-Type", "application/json");
      return response;
    });
  }

  // The state machine refuses writes only after the first claim, and only in its own keyspace.
  void GuardMethods(edge::GrpcRegistry& methods) override {
    for (const char* const prefix : kFirstWrites) {
      methods.AddGuard(prefix, [this](Fiber& fiber, const edge::GrpcRequest& request) {
        if (Serves(fiber)) return edge::GrpcStatus();
        const absl::Status caught_up =
            group_.CatchUp(fiber, std::min(request.deadline, fiber.now() + kEtcdCallTimeout));
        return caught_up.ok() && Serves(fiber) ? edge::GrpcStatus() : ToGrpcStatus(kIsStandby);
      });
    }
  }

  void Spawn(fiber::Scope& work) override {
    work.Spawn("standby.etcd", [this](Fiber& fiber) { Run(fiber); });
  }

  void WriteMetrics(Fiber& fiber, edge::MetricText& text) override {
    if (!Serves(fiber)) health::WriteStandbyMetrics(Report(fiber), text);
  }

 private:
  // Whether the keyspace is promoted or has data of its own, as far as this member knows.
  bool Serves(Fiber& fiber) {
    if (serves_) return true;
    const auto outcome =
        group_.QueryLocally(fiber, EncodeCommandFor(Actor::Node(), CommandKind::kServing, ""),
                            fiber.now() + replica::kLocalTimeout);
    serves_ |= outcome.ok() && outcome->starts_with('\0');
    return serves_;
  }

  // Empty while this member's state cannot be read.
  StandbyState ReadState(Fiber& fiber) {
    return StandbyGroup(group_).ReadState(fiber).value_or(StandbyState());
  }

  health::StandbyReport Report(Fiber& fiber) {
    const StandbyState state = ReadState(fiber);
    // The state has the times of its entries.
    const auto time = group_.GetTime(fiber, fiber.now() + replica::kLocalTimeout);
    const WallTime now = time.ok() ? time->clock : environment_.clock.Wall();
    health::StandbyReport report = member_;
    report.history = state.source_cluster();
    report.phase = NameOfPhase(state.phase());
    report.has_archive = state.phase() > StandbyState::LOADING;
    report.is_current = IsStandbyCurrent(state, (now - WallTime()) / Milliseconds(1));
    report.until = WallTime() + Milliseconds(state.until_ms());
    if (state.until_ms() > 0) report.lag = std::max<Duration>(now - report.until, Duration(0));
    report.problem = KindOfEtcdProblem(state);
    if (report.problem.empty() && !report.is_current && state.verified_revision() > 0)
      report.problem =
          "it is far behind etcd, lacks a quorum or disk space, or its leader lacks --standby-of";
    report.hash_revision = state.verified_revision();
    return report;
  }

  bool Leads(Fiber& fiber) {
    const auto state = group_.GetState(fiber, fiber.now() + replica::kLocalTimeout);
    return state.ok() && state->leader == environment_.node;
  }

  void Run(Fiber& fiber) {
    RemoveDownloadedSnapshot(fiber, environment_.disk);
    absl::Status problem;
    bool has_paused = true;
    while (!Serves(fiber)) {
      if (!Leads(fiber)) {
        problem = absl::OkStatus();
        fiber.SleepFor(kStandbyLeaderPause);
        continue;
      }
      const absl::Status ended = FollowWhileLeading(fiber, problem);
      LiftUnusedFence(fiber);
      RemoveDownloadedSnapshot(fiber, environment_.disk);
      if (Serves(fiber)) break;
      if (ended != problem && !ended.ok()) {
        environment_.trace.Emit(runtime::TraceLevel::kWarning, "standby.stalled",
                                {{"problem", std::string(ended.message())}});
      }
      // The first claim after a new failure comes at once: it reports it, and etcd may be fenced.
      // Failures that alternate still pause every second time.
      has_paused = ended.code() == problem.code() || (!has_paused && !problem.ok());
      if (has_paused) fiber.SleepFor(PauseAfterFailure(ReadState(fiber)));
      memory_.has_begun_load = false;
      problem = ended;
    }
    if (ReadState(fiber).phase() != StandbyState::NONE) return;
    environment_.trace.Emit(
        runtime::TraceLevel::kWarning, "standby.ignored",
        {{"problem", "--standby-of has no effect, because this cluster has data of its own"}});
  }

  Duration PauseAfterFailure(const StandbyState& state) const {
    if (state.fenced_ms() != 0 || state.phase() == StandbyState::SWITCHING)
      return kStandbyLeaderPause;
    const bool has_snapshot_failed =
        state.phase() == StandbyState::LOADING && memory_.has_begun_load;
    return has_snapshot_failed ? kStandbyLoadPause : kStandbyRetryPause;
  }

  absl::Status FollowWhileLeading(Fiber& fiber, const absl::Status& problem) {
    absl::Status ended = absl::UnavailableError("this member no longer leads the standby");
    fiber::Event has_ended;
    fiber::Scope scope(fiber.scheduler());
    scope.Spawn("standby.epoch", [&](Fiber& own) {
      ended = RunEpoch(own, problem);
      has_ended.Set();
    });
    while (!has_ended.Wait(fiber, fiber.now() + kStandbyLeaderPause) && Leads(fiber)) {
    }
    return ended;
  }

  absl::Status RunEpoch(Fiber& fiber, const absl::Status& problem) {
    if (problem.ok()) etcd_answered_ = fiber.now();
    RETURN_IF_ERROR(
        group_.client().EnsureAgreed(fiber, kEtcdStandbyVersion, fiber.now() + kEtcdCallTimeout));
    StandbyStep step;
    StandbyStep::Claim& claim = *step.mutable_claim();
    claim.set_source(absl::StrJoin(etcd_.targets, ",", [](std::string* out, const auto& target) {
      out->append(target.name);
    }));
    claim.mutable_problem()->set_code(static_cast<int>(problem.code()));
    claim.mutable_problem()->set_text(std::string(problem.message()));
    claim.set_silent_ms((fiber.now() - etcd_answered_) / Milliseconds(1));
    StandbyGroup group(group_);
    RETURN_IF_ERROR(group.Propose(fiber, std::move(step)));

    return WithEtcd(fiber, /*uses_fragments=*/absl::IsAborted(problem), [&](EtcdSource& etcd) {
      return EtcdFollower(etcd, group, environment_, memory_).Run(fiber);
    });
  }

  // This needs neither a quorum nor disk space. If it fails, the next epoch lifts the fence.
  void LiftUnusedFence(Fiber& fiber) {
    const uint64_t fence = std::exchange(memory_.unused_fence, 0);
    if (fence == 0) return;
    WithEtcd(fiber, /*uses_fragments=*/false, [&](EtcdSource& etcd) {
      return etcd.SetFence(fiber, fence, /*is_raised=*/false);
    }).IgnoreError();
  }

  absl::Status WithEtcd(Fiber& fiber, bool uses_fragments,
                        absl::FunctionRef<absl::Status(EtcdSource&)> work) {
    const std::unique_ptr<runtime::Network> network = OutsideNetwork(environment_);
    client::Connection connection(etcd_);
    RETURN_IF_ERROR(connection.Prepare(
        fiber, {environment_.scheduler, *network, environment_.clock, environment_.trace}));
    EtcdSource etcd(connection, uses_fragments, etcd_answered_);
    return work(etcd);
  }

  const Group group_;
  runtime::Environment& environment_;
  const client::Settings etcd_;
  const health::StandbyReport member_;  // the fields that never change
  bool serves_ = false;
  FollowerMemory memory_;
  MonoTime etcd_answered_;  // or when this member began to lead
};

}  // namespace

void AddEtcdStandby(replica::NodeOptions& options, client::Settings etcd,
                    size_t revision_memory_max) {
  // etcd closes a connection that pings as often as Lockstep's own clients do.
  etcd.channel = {.limits = etcd.channel.limits};
  health::StandbyReport member;
  member.name = options.name;
  member.standby = options.cluster.value();
  member.members = options.members.size();
  AddModule(options, {.start = [etcd = std::move(etcd), member,
                                revision_memory_max](const ModuleHost& host) {
              if (host.is_first_group)
                host.Start<EtcdStandbyModule>(etcd, member, revision_memory_max);
            }});
}

}  // namespace lockstep::kv
