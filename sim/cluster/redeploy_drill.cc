#include "sim/cluster/redeploy_drill.h"

#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/replica/replay_check.h"

namespace lockstep::sim {
namespace {

constexpr Duration kRedeployLimit = Seconds(120);
constexpr std::string_view kRefusedMark = "redeploy.refused";
constexpr std::string_view kNothingReplayedMark = "redeploy.nothing_replayed";

// Writes one more row for each entry up to `last`.
class ChangedMachine final : public machine::StateMachine {
 public:
  ChangedMachine(std::unique_ptr<machine::StateMachine> machine, raft::Index last,
                 std::optional<uint64_t>& first_changed)
      : machine_(std::move(machine)), last_(last), first_changed_(first_changed) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    absl::StatusOr<std::string> result = machine_->Apply(fiber, command, context);
    if (context.index() > last_.value()) return result;
    context.store().Put(machine::Column::kSystem, "redeployed", "");
    if (!first_changed_) first_changed_ = context.index();
    return result;
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    return machine_->Query(fiber, request, view);
  }
  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override {
    return machine_->Load(fiber, view);
  }
  uint32_t HighestMachineVersion() const override { return machine_->HighestMachineVersion(); }
  uint32_t MachineVersionNeeded(std::string_view command) const override {
    return machine_->MachineVersionNeeded(command);
  }
  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                       machine::ApplyContext& context) override {
    return machine_->MigrateToMachineVersion(fiber, version, context);
  }

 private:
  const std::unique_ptr<machine::StateMachine> machine_;
  const raft::Index last_;
  std::optional<uint64_t>& first_changed_;
};

}  // namespace

RedeployDrill::~RedeployDrill() {
  for (Deployed& deployed : nodes_) deployed.node.Kill();
}

void RedeployDrill::AddNode(SimNode& node, replica::NodeOptions options) {
  options.observer = nullptr;
  options.add_metrics = nullptr;  // it may rely on the machine's type
  nodes_.push_back({node, std::move(options)});
}

void RedeployDrill::Boot(Deployed& deployed) {
  deployed.ended = absl::OkStatus();
  deployed.shared = std::make_unique<replica::NodeShared>(deployed.node.shard_count());
  deployed.node.Boot([&deployed](Fiber& fiber, runtime::Environment& environment) {
    fiber::Event never;
    deployed.ended.Update(
        replica::RunNode(fiber, environment, deployed.options, *deployed.shared, never));
  });
}

absl::Status RedeployDrill::AwaitApplied(raft::Index index) {
  const Deployed& target = nodes_.front();
  World& world = target.node.process().world();
  replica::ShardDirectory& directory = target.shared->directory;
  for (const VirtualTime end = world.now() + kRedeployLimit; world.now() < end;) {
    if (!target.ended.ok()) return target.ended;
    replica::Shard* const shard = directory.slot(directory.ShardOf(target.options.group)).shard;
    if (shard != nullptr && shard->group(target.options.group)->status().applied >= index) {
      return absl::OkStatus();
    }
    world.RunFor(Milliseconds(10));
  }
  return absl::DeadlineExceededError("it did not catch up");
}

absl::Status RedeployDrill::Run(raft::Index applied, bool is_flushed) {
  Deployed& target = nodes_.front();
  World& world = target.node.process().world();
  const auto make_old = target.options.make_machine;
  target.options.make_machine = [this, make_old, applied] {
    return std::make_unique<ChangedMachine>(make_old(), applied, first_changed_);
  };
  for (Deployed& deployed : nodes_) Boot(deployed);
  absl::Status changed = AwaitApplied(applied);
  if (!first_changed_) {
    ++world.marks()[kNothingReplayedMark];
    return changed;
  }
  const std::string entry = absl::StrCat("index ", *first_changed_, " ");
  if (is_flushed) return absl::InternalError(entry + "was replayed after a clean stop");
  if (!replica::IsRefusedReplay(changed) || !absl::StrContains(changed.message(), entry)) {
    return absl::InternalError(absl::StrCat("a changed program replayed ", entry,
                                            "and was not refused there: ", changed.ToString()));
  }
  ++world.marks()[kRefusedMark];
  target.node.Kill();
  target.options.make_machine = make_old;
  Boot(target);
  const absl::Status old = AwaitApplied(applied);
  if (old.ok()) return absl::OkStatus();
  return absl::InternalError("the old program failed after a refused replay: " + old.ToString());
}

}  // namespace lockstep::sim
