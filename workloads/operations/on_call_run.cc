// OnCallRun of runs.h.
#include <algorithm>
#include <array>
#include <map>
#include <numeric>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "framework/node/peers/node_members.h"
#include "kv/cluster/proto/admin.pb.h"
#include "sim/scenario/stage.h"
#include "workloads/operations/on_call_clients.h"
#include "workloads/operations/on_call_desk.h"
#include "workloads/operations/pod.h"
#include "workloads/operations/runs.h"

namespace lockstep::operations {
namespace {

constexpr std::string_view kPodZones = "abcab";
constexpr size_t kPods = kPodZones.size();
constexpr uint64_t kPodDiskReserve = uint64_t{4} << 20;
constexpr uint64_t kPodDiskBytes = uint64_t{1} << 34;
// Outlasts an election, and the 7 s after which an idle connection notices a cut link.
constexpr Duration kSustained = Seconds(10);
// Includes the minute after which flapping leaders count as calm.
constexpr Duration kShiftLength = Seconds(180);
constexpr Duration kRoundPause = Seconds(2);
// For so long after a split, merge or move, a node may still act on the old layout.
constexpr Duration kReshapeSettling = Seconds(1);

enum class Trouble : uint8_t { kNone, kStopped, kFrozen, kDiskFull, kLost, kRemoved };

std::string DescribeFindings(const health::Assessment& assessment) {
  std::string text = assessment.status();
  for (const health::Finding& one : assessment.findings)
    absl::StrAppend(&text, "; [", one.check, "] ", one.member, " ", one.problem);
  return text;
}

// Others blame the request or the program.
bool IsTransient(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
         absl::IsAborted(status) || absl::IsFailedPrecondition(status);
}

class OnCallOperator final {
 public:
  explicit OnCallOperator(sim::Stage& stage) : stage_(stage) {
    for (size_t pod = 0; pod < kPods; ++pod) {
      pods_.push_back(&stage.AddHost({NodeId(pod + 1), PodName(pod)}));
      pods_.back()->trace().set_on_emit([this](const sim::TraceEvent& event) {
        // Moves change the roles of replicas.
        if (event.name.starts_with("partition.") || event.name == "raft.role" ||
            event.name == "replica.discarded")
          reshaped_at_ = stage_.world().now();
      });
    }
  }

  void Run() {
    stage_.Boot(host_, [this](Fiber& fiber, runtime::Environment& environment) {
      client::Connection cluster(SettingsForPods(kPods));
      RETURN_IF_ERROR(cluster.Prepare(fiber, {environment.scheduler, environment.network,
                                              environment.clock, environment.trace}));
      OnCallDesk desk(cluster, environment.clock);
      OnCallClients clients(cluster, stage_.seed());
      desk_ = &desk;
      clients_ = &clients;
      return Operate(fiber);
    });
    stage_.Await(10 * kShiftLength, "the operator hangs", [this] { return !host_.running(); });
  }

 private:
  absl::Status Operate(Fiber& fiber) {
    RETURN_IF_ERROR(SetUp(fiber));
    fiber::Scope background(fiber.scheduler());
    background_ = &background;
    background.Spawn("on_call.clients", [this](Fiber& own) { clients_->Run(own); });
    Pause(fiber, Seconds(2));
    const bool has_backup = Below(2) == 0;
    if (has_backup) RETURN_IF_ERROR(BackUpHealthyCluster(fiber));
    Pause(fiber, Seconds(2));
    if (Below(2) == 0) Reshape(fiber);
    for (uint64_t count = 1 + Below(2); count > 0; --count) Strike(fiber, has_backup);
    fiber.SleepFor(kSustained);
    RETURN_IF_ERROR(JudgeDoctor(fiber));
    RETURN_IF_ERROR(FollowDoctor(fiber).status());
    RETURN_IF_ERROR(CheckNoTrouble());
    RETURN_IF_ERROR(AwaitService(fiber, Duration(0), "the doctor is green"));
    RETURN_IF_ERROR(clients_->Audit(fiber));
    return Below(3) == 0 ? JudgeTolerance(fiber) : absl::OkStatus();
  }

  absl::Status SetUp(Fiber& fiber) {
    for (size_t pod = 0; pod < kPods; ++pod) Start(pod);
    // With one or two replicas, a loss often leaves only the backup.
    const std::string factor = absl::StrCat(Below(4) == 0 ? 1 + Below(2) : 3);
    admin::v1::SplitRequest split;
    split.add_keys("g");
    split.add_keys("p");
    const MonoTime end = fiber.now() + kShiftLength;
    RETURN_IF_ERROR(AwaitService(fiber, kShiftLength, "the cluster has started"));
    while (!desk_->CallAdmin(fiber, "Split", split.SerializeAsString()).ok() && fiber.now() < end)
      fiber.SleepFor(kRoundPause);
    if (fiber.now() >= end) return absl::DeadlineExceededError("a new cluster accepts no split");
    SetConfig(fiber, "partitions/replication-factor " + factor);
    fiber.SleepFor(Seconds(4));
    return FollowDoctor(fiber).status();
  }

  // Returns whether it has succeeded.
  bool SetConfig(Fiber& fiber, const std::string& name_and_value) {
    const sim::VirtualTime called = stage_.world().now();
    const absl::Status status =
        desk_->Run(fiber, "lockstep admin config set " + name_and_value).status();
    JudgeAdminCall(fiber, called, status);
    return status.ok();
  }

  // Without a trouble, a valid call can only meet a split, a merge or a move.
  void JudgeAdminCall(Fiber& fiber, sim::VirtualTime called, const absl::Status& status) {
    if (status.ok()) return;
    const bool is_impaired = !cuts_.empty() || std::ranges::any_of(troubles_, [](Trouble one) {
      return one != Trouble::kNone;
    });
    if (is_impaired && IsExplainedByTrouble(status))
      return stage_.Count({"exemption.admin_call_in_trouble"});
    if (MetReshaping(fiber, called, status)) return stage_.Count({"exemption.admin_call_met_move"});
    stage_.Fail("an admin call fails without a cause: " + status.ToString());
  }

  bool IsExplainedByTrouble(const absl::Status& status) const {
    return IsTransient(status) || (absl::IsResourceExhausted(status) &&
                                   std::ranges::count(troubles_, Trouble::kDiskFull) > 0);
  }

  // Whether the layout was changing during a call that has just failed. Suspends.
  bool MetReshaping(Fiber& fiber, sim::VirtualTime called, const absl::Status& status) {
    return IsTransient(status) &&
           (desk_->IsReshaping(fiber) || reshaped_at_ + kReshapeSettling >= called);
  }

  // Replicas may still be moving after the change of the replication factor.
  absl::Status BackUpHealthyCluster(Fiber& fiber) {
    constexpr int kAttempts = 3;
    for (int attempt = 1;; ++attempt) {
      const sim::VirtualTime called = stage_.world().now();
      const absl::Status status = desk_->TakeBackup(fiber);
      if (status.ok()) return absl::OkStatus();
      if (attempt == kAttempts || !MetReshaping(fiber, called, status))
        return absl::InternalError("the doctor is green, and backups fail: " + status.ToString());
      stage_.Count({"exemption.backup_repeated"});
      fiber.SleepFor(kRoundPause);
    }
  }

  // The fault then finds a split or a merge at any of its steps.
  void Reshape(Fiber& fiber) {
    admin::v1::MergeRequest merge;
    merge.set_key(Below(2) == 0 ? "g" : "p");
    admin::v1::SplitRequest split;
    split.add_keys("k3");
    const bool merges = Below(3) != 0;
    const sim::VirtualTime called = stage_.world().now();
    JudgeAdminCall(
        fiber, called,
        desk_->CallAdmin(fiber, merges ? "Merge" : "Split",
                         merges ? merge.SerializeAsString() : split.SerializeAsString()));
    Pause(fiber, merges ? Milliseconds(300) : Milliseconds(1500));
  }

  void Strike(Fiber& fiber, bool has_backup) {
    const size_t pod = Below(kPods);
    const size_t other = (pod + 1 + Below(kPods - 1)) % kPods;
    const uint64_t kind = Below(10);
    if (!stage_.Happens("nemesis.trouble")) return;
    if (kind == 0) {
      cuts_.emplace(pod, other);
      stage_.network().CutBoth(pods_[pod]->host(), pods_[other]->host());
      stage_.Count({"on_call.link_cut"});
    } else if (kind == 1) {
      has_quota_ |= SetConfig(fiber, "partitions/quota-bytes 1");
    } else if (kind <= 4) {
      Afflict(fiber, pod, static_cast<Trouble>(kind - 1));
    } else if (kind == 5) {
      for (const size_t one : {pod, other, Below(kPods)}) Afflict(fiber, one, Trouble::kStopped);
    } else {
      // A follower that lags has less than was acknowledged.
      if (Below(3) == 0) LagBehind(fiber, Below(kPods), has_backup);
      Afflict(fiber, pod, Trouble::kLost);
      Afflict(fiber, other, kind == 6 ? Trouble::kStopped : Trouble::kLost);
    }
  }

  void LagBehind(Fiber& fiber, size_t pod, bool takes_backup) {
    if (troubles_[pod] != Trouble::kNone) return;
    Stop(fiber, pod);
    Pause(fiber, Seconds(3));
    const absl::Status status = takes_backup ? desk_->TakeBackup(fiber) : absl::OkStatus();
    if (IsExplainedByTrouble(status)) {
      stage_.Count({"exemption.backup_beside_stopped_member"});
    } else if (!status.ok()) {
      stage_.Fail("a stopped member does not explain this backup: " + status.ToString());
    }
    Start(pod);
  }

  void Afflict(Fiber& fiber, size_t pod, Trouble trouble) {
    // With more, `main` would need --force-new-cluster.
    if (troubles_[pod] != Trouble::kNone ||
        (trouble == Trouble::kLost && std::ranges::count(troubles_, Trouble::kLost) == 2))
      return;
    troubles_[pod] = trouble;
    sim::SimDiskCore& disk = pods_[pod]->disk();
    if (trouble == Trouble::kFrozen) return pods_[pod]->Pause(10 * kShiftLength);
    if (trouble == Trouble::kDiskFull)
      return disk.set_capacity(disk.used_bytes() + Below(2) * kPodDiskReserve / 2);
    Stop(fiber, pod);
  }

  absl::Status JudgeDoctor(Fiber& fiber) {
    const health::Assessment assessment = desk_->RunDoctor(fiber, RunningPods());
    const std::string told = DescribeFindings(assessment);
    if (assessment.findings.empty()) RETURN_IF_ERROR(CheckNoTrouble());
    const std::vector<size_t> pods = RunningPods();
    for (const std::vector<size_t>& refusing : clients_->Probe(fiber, pods)) {
      if (!refusing.empty() && assessment.findings.empty())
        return absl::InternalError("the doctor is green while clients are refused");
      if (refusing.size() < pods.size()) continue;
      stage_.Count({"on_call.outage"});
      if (!told.starts_with("critical"))
        return absl::InternalError("all nodes refuse some keys, and nothing is critical: " + told);
    }
    return absl::OkStatus();
  }

  absl::StatusOr<health::Tolerance> FollowDoctor(Fiber& fiber) {
    for (const MonoTime end = fiber.now() + kShiftLength;; fiber.SleepFor(kRoundPause)) {
      const health::Assessment assessment = desk_->RunDoctor(fiber, RunningPods());
      if (assessment.findings.empty() && !StartNewMembers(fiber))
        return assessment.tolerance.value();
      if (fiber.now() >= end) {
        return absl::DeadlineExceededError(
            absl::StrCat("the doctor's advice does not heal: ", DescribeFindings(assessment),
                         DescribeTroubles(), "; ", output_));
      }
      for (const health::Finding& finding : assessment.findings) {
        for (const RepairStep& step : finding.repair) TakeStep(fiber, finding, step);
      }
    }
  }

  // The operator knows the state of the machines, but takes all else from the doctor's words.
  void TakeStep(Fiber& fiber, const health::Finding& finding, const RepairStep& step) {
    std::vector<size_t> named;
    for (size_t pod = 0; pod < kPods; ++pod) {
      if (finding.member.starts_with(PodName(pod)) || absl::StrContains(step.text, PodName(pod)))
        named.push_back(pod);
    }
    const auto says = [&](const char* words) { return absl::StrContains(step.text, words); };
    for (const size_t pod : named) {
      const Trouble trouble = troubles_[pod];
      if ((says("Start") || says("Restart it if it hangs")) &&
          (trouble == Trouble::kStopped || trouble == Trouble::kFrozen)) {
        Stop(fiber, pod);
        Start(pod);
      }
      if ((says("grow this file system") || says("wait for disk space")) &&
          trouble == Trouble::kDiskFull) {
        pods_[pod]->disk().set_capacity(kPodDiskBytes);
        troubles_[pod] = Trouble::kNone;
      }
      if (says("firewall")) RestoreLinks(pod);
      if (says("is lost permanently") && trouble == Trouble::kLost)
        Remove(fiber, pod, step.command);
    }
    if (says("firewall") && named.empty()) {
      for (size_t pod = 0; pod < kPods; ++pod) RestoreLinks(pod);
    }
    if (says("start a new member") || says("start new members")) StartNewMembers(fiber);
    if (!absl::StrContains(step.command, "member remove")) RunCommand(fiber, step.command);
  }

  void Remove(Fiber& fiber, size_t pod, const std::string& command) {
    const absl::Status status = desk_->Run(fiber, command).status();
    if (!status.ok()) output_ = command + ": " + status.ToString();
    if (!status.ok() && !absl::IsNotFound(status)) return;
    troubles_[pod] = Trouble::kRemoved;
    if (!stage_.Happens("nemesis.lost_node_returns", Below(4) == 0)) return;
    background_->Spawn("on_call.return", [this, pod](Fiber& own) {
      Pause(own, Seconds(12));
      if (troubles_[pod] != Trouble::kRemoved) return;
      Boot(pod);
      stage_.Count({"on_call.lost_node_returned"});
    });
  }

  void RunCommand(Fiber& fiber, const std::string& command) {
    const absl::StatusOr<std::string> output = desk_->Run(fiber, command);
    if (!output.ok()) return;
    if (absl::StrContains(command, "quota-bytes")) has_quota_ = false;
    if (output->empty()) return;
    output_ = *output;
    clients_->NoteRepair(output_);
    if (absl::StrContains(output_, "is replaced by")) stage_.Count({"on_call.partition_repaired"});
    if (absl::StrContains(output_, "from the backup"))
      stage_.Count({"on_call.repaired_from_backup"});
  }

  // Returns whether it has started any.
  bool StartNewMembers(Fiber& fiber) {
    if (std::ranges::count(troubles_, Trouble::kRemoved) == 0) return false;
    for (size_t pod = 0; pod < kPods; ++pod) {
      if (troubles_[pod] != Trouble::kRemoved) continue;
      troubles_[pod] = Trouble::kStopped;
      Stop(fiber, pod);
      pods_[pod]->disk().Wipe();
      Start(pod);
    }
    return true;
  }

  void RestoreLinks(size_t pod) {
    std::erase_if(cuts_, [&](const auto& cut) {
      if (cut.first != pod && cut.second != pod) return false;
      stage_.network().Restore(pods_[cut.first]->host(), pods_[cut.second]->host());
      stage_.network().Restore(pods_[cut.second]->host(), pods_[cut.first]->host());
      return true;
    });
  }

  absl::Status JudgeTolerance(Fiber& fiber) {
    ASSIGN_OR_RETURN(const health::Tolerance tolerance, FollowDoctor(fiber));
    const bool loses_zone = !tolerance.zones.empty() && Below(2) == 0;
    const std::string zone = loses_zone ? tolerance.zones[Below(tolerance.zones.size())] : "";
    for (size_t pod = 0; pod < kPods; ++pod) {
      if (kPodZones.substr(pod, 1) == zone) Afflict(fiber, pod, Trouble::kStopped);
    }
    for (int i = 0; !loses_zone && i < tolerance.nodes; ++i)
      Afflict(fiber, Below(kPods), Trouble::kStopped);
    stage_.Count({loses_zone ? "on_call.spare_zone_lost" : "on_call.spare_nodes_lost"});
    return AwaitService(fiber, Seconds(20), "only what the doctor calls spare is lost");
  }

  absl::Status AwaitService(Fiber& fiber, Duration patience, const std::string& although) {
    for (const MonoTime end = fiber.now() + patience;; fiber.SleepFor(Seconds(1))) {
      const OnCallClients::Refusals refusals = clients_->Probe(fiber, RunningPods());
      if (std::ranges::all_of(refusals, &std::vector<size_t>::empty)) return absl::OkStatus();
      if (fiber.now() >= end) {
        return absl::UnavailableError(
            absl::StrCat("clients are refused, although ", although, DescribeTroubles(), "; ",
                         DescribeFindings(desk_->RunDoctor(fiber, RunningPods()))));
      }
    }
  }

  absl::Status CheckNoTrouble() const {
    const std::string troubles = DescribeTroubles();
    return troubles.empty() ? absl::OkStatus()
                            : absl::InternalError("the doctor is green" + troubles);
  }

  std::string DescribeTroubles() const {
    constexpr std::array kNames{"", "stopped", "frozen", "full", "lost", "removed"};
    std::string troubles = has_quota_ ? "; the quota is reached" : "";
    for (const auto& [one, other] : cuts_)
      absl::StrAppend(&troubles, "; ", PodName(one), " is cut from ", PodName(other));
    for (size_t pod = 0; pod < kPods; ++pod) {
      if (troubles_[pod] == Trouble::kNone) continue;
      absl::StrAppend(&troubles, "; ", PodName(pod), " is ",
                      kNames.at(static_cast<size_t>(troubles_[pod])));
    }
    return troubles;
  }

  std::vector<size_t> RunningPods() const {
    std::vector<size_t> pods;
    for (size_t pod = 0; pod < kPods; ++pod) {
      if (troubles_[pod] == Trouble::kNone || troubles_[pod] == Trouble::kDiskFull)
        pods.push_back(pod);
    }
    return pods.empty() ? std::vector<size_t>{0, 1, 2, 3, 4} : pods;
  }

  void Start(size_t pod) {
    troubles_[pod] = Trouble::kNone;
    pods_[pod]->disk().set_capacity(kPodDiskBytes);
    Boot(pod);
  }

  void Boot(size_t pod) {
    sim::SimNode& host = *pods_[pod];
    const PodFlags flags{false, std::string(kPodZones.substr(pod, 1)), kPodDiskReserve};
    stage_.Boot(host, [this, pod, &host, flags](Fiber& own, runtime::Environment& environment) {
      absl::Status ended = RunPod(own, environment, host, flags);
      if (!replica::WasRemoved(ended) || troubles_[pod] != Trouble::kRemoved) return ended;
      stage_.Count({"exemption.removed_member_ends"});
      return absl::OkStatus();
    });
  }

  void Stop(Fiber& fiber, size_t pod) {
    if (pods_[pod]->state() == sim::SimNode::State::kOff) return;
    Below(2) == 0 ? pods_[pod]->Kill() : pods_[pod]->PowerLoss();
    while (pods_[pod]->state() != sim::SimNode::State::kOff) fiber.SleepFor(Milliseconds(1));
  }

  uint64_t Below(uint64_t bound) { return stage_.Choose("operator.choice", random_, bound); }

  void Pause(Fiber& fiber, Duration longest) {
    fiber.SleepFor(Duration(Below(static_cast<uint64_t>(longest.count()))));
  }

  sim::Stage& stage_;
  sim::SimNode& host_ = stage_.AddHost({NodeId(101), "operator"});
  std::vector<sim::SimNode*> pods_;
  base::SequentialRandom random_{stage_.seed()};
  // These three live on the operator's stack.
  OnCallDesk* desk_ = nullptr;
  OnCallClients* clients_ = nullptr;
  fiber::Scope* background_ = nullptr;
  std::vector<Trouble> troubles_ = std::vector(kPods, Trouble::kNone);
  std::set<std::pair<size_t, size_t>> cuts_;
  sim::VirtualTime reshaped_at_;
  bool has_quota_ = false;
  std::string output_;  // of the last command that had any
};

}  // namespace

sim::RunOptions OnCallRun(uint64_t /*seed*/) {
  return sim::DirectedBy<OnCallOperator>("on_call", OperatorProfile());
}

}  // namespace lockstep::operations
