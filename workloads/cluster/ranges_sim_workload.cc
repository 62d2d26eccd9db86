#include "workloads/cluster/ranges_sim_workload.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "framework/recovery/restored_groups.h"
#include "kv/cluster/proto/admin.pb.h"
#include "kv/cluster/system_rows.h"
#include "workloads/cluster/admin_calls.h"
#include "workloads/cluster/backup_auditor.h"
#include "workloads/cluster/chain_restorer.h"
#include "workloads/cluster/feed_consumer.h"
#include "workloads/cluster/layout_operator.h"
#include "workloads/cluster/ranges_sim_client.h"
#include "workloads/cluster/resumed_feed.h"

namespace lockstep::system {
namespace {

// A burst is about thirty calls.
constexpr int64_t kThinkTimesPerBurst = 12;
constexpr Duration kRestLookPause = Milliseconds(200);

}  // namespace

RangesSimWorkload::RangesSimWorkload(sim::World& world) : history_(world) {
  const uint64_t seed = world.seed();
  base::SequentialRandom random(base::KeyedDraw(seed, "ranges.shape", 0, 0));
  constexpr int64_t kLifetimesMs[] = {1000, 1000, 4000, 60'000};
  options_.transaction_lifetime = Milliseconds(kLifetimesMs[random.Below(std::size(kLifetimesMs))]);
  history_.length = options_.history = 2 * options_.transaction_lifetime;
  incremental_backup_.random = base::SequentialRandom(seed);
  std::set<std::string> cuts = {absl::StrCat("8", 3 + random.Below(4))};
  for (const uint64_t count = 2 + random.Below(4); cuts.size() < count;) {
    const char* const suffix = random.Below(2) == 0 ? "" : "l";
    cuts.insert(absl::StrCat(1 + random.Below(kKeyDigits - 1), suffix));
  }
  bounds_ = {""};
  bounds_.insert(bounds_.end(), cuts.begin(), cuts.end());
  bounds_.emplace_back();
  options_.gathers_leaders = random.Below(2) == 0;
  options_.creates_partitions = false;
}

void RangesSimWorkload::EnableScaling(int64_t least_factor) {
  least_factor_ = least_factor;
  options_.planner_pause = Milliseconds(250);
  // Its replication factor would be 3.
  options_.creates_partitions = least_factor > 0 && bounds_.size() % 2 == 0;
}

void RangesSimWorkload::Configure(replica::NodeOptions& options) {
  ConfigureSimulatedNode(options, options_);
  options.backup.finish_restore = [this, finish = options.backup.finish_restore](
                                      Fiber& fiber, replica::RestoredGroups& groups) {
    lost_stamp_ = FirstStampAfter(groups);
    return finish(fiber, groups);
  };
}

ranges::Endpoints RangesSimWorkload::EndpointsOf(
    runtime::Environment& environment, const std::vector<runtime::Address>& addresses) const {
  return connect_ ? connect_(environment, addresses)
                  : ranges::Connect(environment.scheduler, environment.network, addresses);
}

bool RangesSimWorkload::CreatePartitions(Fiber& fiber, runtime::Environment& environment,
                                         const sim::ClientPlan& plan) {
  admin::v1::CreatePartitionsRequest request;
  request.mutable_bounds()->Add(bounds_.begin(), bounds_.end());
  const std::string bytes = request.SerializeAsString();
  if (!connect_ && !options_.creates_partitions)
    return InsistOnAdmin(fiber, environment, plan, "CreatePartitions", bytes);
  const ranges::Endpoints nodes = EndpointsOf(environment, plan.endpoints);
  for (size_t node = plan.index; plan.go_on(); ++node) {
    const edge::GrpcResult result =
        nodes.call(fiber, node % nodes.count,
                   options_.creates_partitions ? ranges::kBeginMethod
                                               : "/lockstep.admin.v1.Admin/CreatePartitions",
                   bytes, fiber.now() + Seconds(2));
    if (result.ok() || result.code == edge::GrpcCode::kAlreadyExists) return true;
    fiber.SleepFor(Milliseconds(50));
  }
  return false;
}

void RangesSimWorkload::RunClient(Fiber& fiber, runtime::Environment& environment,
                                  const sim::ClientPlan& plan) {
  if (!CreatePartitions(fiber, environment, plan)) return;
  RangesSimClient client(environment, plan, history_, EndpointsOf(environment, plan.endpoints));
  base::SequentialRandom random(plan.seed);
  const auto longest = static_cast<uint64_t>(2 * kThinkTimesPerBurst * plan.think_time.count());
  LayoutOperator layout(plan, EndpointsOf(environment, plan.endpoints), least_factor_.value_or(0),
                        history_.moves);
  fiber::Scope operating(fiber.scheduler());
  if (clients_at_work_ == 0) {
    operating.Spawn("ranges.feed", [&](Fiber& own) {
      ConsumeFeed(own, environment, plan, EndpointsOf(environment, plan.endpoints), history_,
                  /*has_space=*/!connect_, incremental_backup_);
    });
  }
  if (clients_at_work_++ == 0 && least_factor_) {
    operating.Spawn("ranges.operator", [&](Fiber& own) { layout.Run(own); });
    operating.Spawn("ranges.probes", [&](Fiber& own) { client.ProbeOwnershipChanges(own); });
    operating.Spawn("ranges.backups",
                    [&](Fiber& own) { AuditBackups(own, environment, plan, history_); });
  }
  while (plan.turns->Await(fiber, Nanoseconds(static_cast<int64_t>(random.Below(longest + 1))))) {
    client.RunBurst(fiber);
    random = plan.turns->Random();
  }
  while (operating.size() > 0) fiber.SleepFor(kRestLookPause);
  client.AwaitRepeats(fiber);
  if (--clients_at_work_ > 0) return;
  // If these never end, the run fails for its liveness.
  while (plan.go_on()) fiber.SleepFor(kRestLookPause);
  if (const auto flaw = least_factor_ ? layout.AwaitRest(fiber) : std::nullopt)
    history_.Report(*flaw);
  AwaitRest(fiber, environment, plan);
  while (!client.ReadAll(fiber)) fiber.SleepFor(kRestLookPause);
  last_contents_ = history_.last_read().reads.back().rows;
  // Other workloads that contain this one may have set a quota.
  if (!connect_ && !incremental_backup_.files.empty())
    RestoreIncrementalBackup(fiber, EndpointsOf(environment, plan.endpoints), environment.random);
}

void RangesSimWorkload::RestoreIncrementalBackup(Fiber& fiber, const ranges::Endpoints& nodes,
                                                 runtime::Random& random) {
  last_contents_.reset();
  history_.votes().IgnoreLaterValues();
  const auto restored = RestoreAndCompare(fiber, nodes, random, incremental_backup_);
  if (!restored.ok())
    return history_.Report({"backup", restored.status().ToString(), "the incremental backup"});
  last_contents_.emplace();
  for (const auto& [key, value] : *restored) last_contents_->push_back({key, value, 0});
}

void RangesSimWorkload::AwaitRest(Fiber& fiber, runtime::Environment& environment,
                                  const sim::ClientPlan& plan) {
  const ranges::Endpoints nodes = EndpointsOf(environment, plan.endpoints);
  const auto is_at_rest = [](const admin::v1::StatusResponse::Group& group) {
    return group.leader() != 0 && group.locks() == 0 && group.unfinished_votes() == 0;
  };
  for (size_t node = 0;; ++node) {
    const edge::GrpcResult result = nodes.call(
        fiber, node % nodes.count, "/lockstep.admin.v1.Admin/Status", "", fiber.now() + Seconds(1));
    admin::v1::StatusResponse status;
    // (A node that has just started knows the main and the system group only.)
    if (result.ok() && status.ParseFromString(result.response) && status.groups_size() > 2 &&
        std::ranges::all_of(status.groups(), is_at_rest)) {
      return;
    }
    fiber.SleepFor(kRestLookPause);
  }
}

void RangesSimWorkload::OnAppliedIn(GroupId group, std::string_view command,
                                    std::string_view result) {
  history_.votes().OnAppliedIn(group, command, result);
}

std::optional<checkers::Violation> RangesSimWorkload::Check() {
  if (clients_at_work_ > 0 && !history_.HasFailed()) {
    return checkers::Violation{checkers::kUndecided, "the run has ended with commits under way",
                               "clients"};
  }
  return history_.Check();
}

absl::Status RangesSimWorkload::CheckRecovered(Fiber& fiber, runtime::Environment& environment,
                                               const runtime::Address& endpoint) {
  if (!last_contents_) return absl::OkStatus();
  ranges::Client client(EndpointsOf(environment, {endpoint}), environment.random);
  std::vector<ranges::Row> rows;
  const auto collect = [&](const ranges::Rows& page) {
    rows.insert(rows.end(), page.rows.begin(), page.rows.end());
  };
  while (!client.Scan(fiber, {}, {}, 0, collect).ok()) {
    rows.clear();
    fiber.SleepFor(kRestLookPause);
  }
  if (lost_stamp_ > 1) RETURN_IF_ERROR(CheckResumedFeed(fiber, client, lost_stamp_));
  const auto is_same = [](const ranges::Row& row, const checkers::StampedRow& last) {
    return row.key == last.key && row.value == last.value;
  };
  if (std::ranges::equal(rows, *last_contents_, is_same)) return absl::OkStatus();
  return absl::InternalError("the recovered partitions differ from the last scan of the old ones");
}

}  // namespace lockstep::system
