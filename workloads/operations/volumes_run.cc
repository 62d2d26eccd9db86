// VolumesRun of runs.h.
#include <memory>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/edge/http/http_client.h"
#include "framework/node/admin_service.h"
#include "kv/cluster/proto/admin.pb.h"
#include "sim/scenario/stage.h"
#include "workloads/operations/pod.h"
#include "workloads/operations/runs.h"

namespace lockstep::operations {
namespace {

constexpr size_t kSurvivor = kInitialPods;  // the pod that is not in --initial-cluster
constexpr Duration kOperatorPatience = Seconds(120);
constexpr Duration kProbePause = Milliseconds(200);
// A returning member dials its peers, and they ask it for its member list.
constexpr Duration kDiscoveryTime = Seconds(4);
// The creator of a cluster first listens for members with data.
constexpr Duration kCreationTime = Seconds(6);

class VolumeOperator final {
 public:
  explicit VolumeOperator(sim::Stage& stage) : stage_(stage) {
    for (size_t pod = 0; pod <= kSurvivor; ++pod)
      pods_.push_back(&stage.AddHost({NodeId(pod + 1), PodName(pod)}));
  }

  void Run() {
    stage_.Boot(desk_, [this](Fiber& fiber, runtime::Environment&) { return Operate(fiber); });
    stage_.Await(10 * kOperatorPatience, "the operator hangs", [this] { return !desk_.running(); });
  }

 private:
  absl::Status Operate(Fiber& fiber) {
    const bool has_survivor = Below(2) == 0;
    const size_t count = kInitialPods + (has_survivor ? 1 : 0);
    for (const size_t pod : Shuffled(count)) Start(fiber, pod);
    for (size_t pod = 0; pod < count; ++pod) RETURN_IF_ERROR(AwaitReady(fiber, pod));
    RETURN_IF_ERROR(WriteKey(fiber, Below(count)));
    for (const size_t pod : Shuffled(count)) {
      if (!stage_.Happens("nemesis.volume_replaced")) continue;
      LoseVolume(fiber, pod);
      Start(fiber, pod);
      RETURN_IF_ERROR(AwaitReady(fiber, pod));
      stage_.Count({"volumes.replaced"});
      if (Below(3) == 0) RETURN_IF_ERROR(WriteKey(fiber, pod));
    }
    if (stage_.Happens("nemesis.mistaken_force", Below(2) == 0))
      RETURN_IF_ERROR(ForceByMistake(fiber, count));
    RETURN_IF_ERROR(CheckKeys(fiber, Below(count)));
    if (!has_survivor) Start(fiber, kSurvivor);
    RETURN_IF_ERROR(AwaitReady(fiber, kSurvivor));
    if (!has_survivor && stage_.Happens("nemesis.mistaken_removal")) return RemoveByMistake(fiber);
    return LoseInitialPods(fiber);
  }

  // One of four pods is down, and the operator removes another one. The main group can bear that,
  // but not the partition, which has its replicas on the initial pods.
  absl::Status RemoveByMistake(Fiber& fiber) {
    const std::vector<size_t> order = Shuffled(kInitialPods);
    ASSIGN_OR_RETURN(const std::string status,
                     Insist(fiber, order[0], "/v3/maintenance/status", "{}"));
    const std::pair<std::string, std::string> around = absl::StrSplit(status, R"("member_id":)");
    const std::string id = around.second.substr(0, around.second.find(','));
    Stop(fiber, order[1]);
    RETURN_IF_ERROR(WriteKey(fiber, kSurvivor));
    RETURN_IF_ERROR(CheckUnsafeToStop(fiber, order[0]));
    ASSIGN_OR_RETURN(const bool is_at_risk, HasPartitionWithoutSurvivor(fiber, order[0]));
    const auto removal =
        Request(fiber, kSurvivor, "/v3/cluster/member/remove", R"({"ID":)" + id + "}");
    if (removal.ok() && !is_at_risk) {
      Stop(fiber, order[0]);
      return CheckKeys(fiber, kSurvivor);
    }
    if (removal.ok())
      return absl::DataLossError("a removal leaves a partition with one running copy of two");
    if (!absl::StrContains(removal.status().message(), "unhealthy cluster"))
      return absl::InternalError("a removal gets no verdict: " + removal.status().ToString());
    stage_.Count({"volumes.removal_refused"}, is_at_risk ? 1 : 0);
    return LoseInitialPods(fiber);
  }

  // A pod that joins before the planner's first round gets a replica too.
  absl::StatusOr<bool> HasPartitionWithoutSurvivor(Fiber& fiber, size_t asked) {
    edge::GrpcChannel channel(fiber.scheduler(), desk_.environment(ShardId(0)).network,
                              ClientAddress(asked));
    const edge::GrpcResult result =
        channel.Call(fiber, "/lockstep.admin.v1.Admin/Status", "", {fiber.now() + Seconds(10)});
    admin::v1::StatusResponse status;
    if (!result.ok() || !status.ParseFromString(result.response))
      return absl::InternalError("a member tells no status: " + result.message);
    uint64_t survivor = 0;
    for (const auto& node : status.nodes()) {
      if (node.name() == PodName(kSurvivor)) survivor = node.id();
    }
    return absl::c_any_of(status.groups(), [&](const auto& group) {
      return !group.nodes().empty() && !absl::c_linear_search(group.nodes(), survivor) &&
             !absl::c_linear_search(group.voters(), survivor);
    });
  }

  absl::Status CheckUnsafeToStop(Fiber& fiber, size_t pod) {
    edge::GrpcChannel channel(fiber.scheduler(), desk_.environment(ShardId(0)).network,
                              ClientAddress(kSurvivor));
    const edge::GrpcResult risks = channel.Call(
        fiber, replica::kCheckMemberMethod, "stop " + PodName(pod), {fiber.now() + Seconds(10)});
    if (!risks.ok()) return absl::InternalError("a member check gets no verdict: " + risks.message);
    if (!risks.response.empty()) return absl::OkStatus();
    return absl::DataLossError("a member that the quorum needs is called safe to stop");
  }

  absl::Status ForceByMistake(Fiber& fiber, size_t count) {
    const size_t pod = Below(count);
    Stop(fiber, pod);
    RETURN_IF_ERROR(WriteKey(fiber, (pod + 1) % count));
    Start(fiber, pod, /*is_forced=*/true);
    stage_.Count({"volumes.mistaken_force"});
    return AwaitReady(fiber, pod);
  }

  // The survivor runs all the time, or returns at any moment before or after an empty cluster
  // forms.
  absl::Status LoseInitialPods(Fiber& fiber) {
    RETURN_IF_ERROR(CheckKeys(fiber, kSurvivor));
    const bool is_away = Below(3) != 0;
    if (is_away) Stop(fiber, kSurvivor);
    for (size_t pod = 0; pod < kInitialPods; ++pod) LoseVolume(fiber, pod);
    for (const size_t pod : Shuffled(kInitialPods)) Start(fiber, pod);
    if (is_away) {
      Pause(fiber, 2 * kCreationTime);
      stage_.Count({"volumes.empty_cluster"}, Request(fiber, 0, "/readyz").ok() ? 1 : 0);
      Start(fiber, kSurvivor);
      fiber.SleepFor(kDiscoveryTime);
    }
    for (const MonoTime end = fiber.now() + kCreationTime + Seconds(1); fiber.now() < end;) {
      for (size_t pod = 0; pod < kInitialPods; ++pod) {
        // A pod listens for clients only once it is a member.
        if (!is_away && Request(fiber, pod, "/version").ok())
          return absl::DataLossError("an empty cluster forms while a survivor dials it: " +
                                     PodName(pod));
        RETURN_IF_ERROR(CheckNotReady(fiber, pod));
        if (Request(fiber, pod, "/v3/kv/put", Row(0)).ok())
          return absl::DataLossError("an empty cluster writes beside a survivor: " + PodName(pod));
      }
      fiber.SleepFor(kProbePause);
    }
    stage_.Count({"volumes.survivor"});
    return absl::OkStatus();
  }

  absl::Status CheckNotReady(Fiber& fiber, size_t pod) {
    const absl::Status ready = Request(fiber, pod, "/readyz").status();
    if (ready.ok())
      return absl::DataLossError("an empty cluster is ready beside a survivor: " + PodName(pod));
    if (!absl::StrContains(ready.message(), "single_cluster failed: this node is in"))
      return absl::OkStatus();
    const absl::Status health = Request(fiber, pod, "/health?verbose&exclude=CORRUPT").status();
    if (absl::StrContains(health.message(), "SECOND CLUSTER") &&
        absl::StrContains(health.message(), R"("warnings":["this node is in)"))
      return absl::OkStatus();
    return absl::InternalError("/health does not name a second cluster: " + health.ToString());
  }

  // A pod may also crash while it joins.
  void Start(Fiber& fiber, size_t pod, bool is_forced = false) {
    sim::SimNode& host = *pods_[pod];
    for (;; Stop(fiber, pod)) {
      stage_.Boot(host, [&host, is_forced](Fiber& own, runtime::Environment& environment) {
        return RunPod(own, environment, host, {.is_forced = is_forced});
      });
      Pause(fiber, Below(2) == 0 ? Milliseconds(100) : Seconds(1));
      if (!stage_.Happens("nemesis.pod_crashes", Below(5) == 0)) return;
    }
  }

  void Stop(Fiber& fiber, size_t pod) {
    Below(2) == 0 ? pods_[pod]->Kill() : pods_[pod]->PowerLoss();
    while (pods_[pod]->state() != sim::SimNode::State::kOff) fiber.SleepFor(Milliseconds(1));
  }

  void LoseVolume(Fiber& fiber, size_t pod) {
    Stop(fiber, pod);
    pods_[pod]->disk().Wipe();
  }

  absl::Status AwaitReady(Fiber& fiber, size_t pod) {
    ASSIGN_OR_RETURN(const std::string checks, Insist(fiber, pod, "/readyz?verbose"));
    if (absl::StrContains(checks, "[+]single_cluster ok")) return absl::OkStatus();
    return absl::InternalError("a pod is ready without looking for other clusters: " + checks);
  }

  static std::string Key(int number) {
    return absl::StrCat("\"", absl::Base64Escape(absl::StrCat("key", number)), "\"");
  }
  static std::string Row(int number) {
    return absl::StrCat(R"({"key":)", Key(number), R"(,"value":)", Key(-number), "}");
  }

  absl::Status WriteKey(Fiber& fiber, size_t pod) {
    const std::string row = Row(++keys_);
    RETURN_IF_ERROR(Insist(fiber, pod, "/v3/kv/put", row).status());
    return Insist(fiber, pod, "/v3/ranges/commit", R"({"writes":[)" + row + "]}").status();
  }

  absl::Status CheckKeys(Fiber& fiber, size_t pod) {
    for (int number = 1; number <= keys_; ++number) {
      const std::pair<std::string, std::string> reads[] = {
          {"/v3/kv/range", R"({"key":)" + Key(number) + "}"},
          {"/v3/ranges/read", R"({"keys":[)" + Key(number) + "]}"}};
      for (const auto& [path, body] : reads) {
        ASSIGN_OR_RETURN(const std::string answer, Insist(fiber, pod, path, body));
        if (!absl::StrContains(answer, Key(-number)))
          return absl::DataLossError(absl::StrCat("a key is lost: ", path, " answers ", answer));
      }
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::string> Request(Fiber& fiber, size_t pod, const std::string& path,
                                      const std::string& body = "") {
    edge::HttpClient http(desk_.environment(ShardId(0)).network, ClientAddress(pod));
    const edge::HttpRequest request{body.empty() ? "GET" : "POST", path, {}, body};
    ASSIGN_OR_RETURN(auto response, http.Send(fiber, request, fiber.now() + Seconds(10)));
    if (response.status != 200) return absl::UnavailableError(response.body);
    return std::move(response.body);
  }

  absl::StatusOr<std::string> Insist(Fiber& fiber, size_t pod, const std::string& path,
                                     const std::string& body = "") {
    for (const MonoTime end = fiber.now() + kOperatorPatience;; fiber.SleepFor(kProbePause)) {
      auto answer = Request(fiber, pod, path, body);
      if (answer.ok()) return answer;
      if (fiber.now() < end) continue;
      return absl::DeadlineExceededError(
          absl::StrCat(path, " keeps failing: ", PodName(pod), ": ", answer.status().message()));
    }
  }

  uint64_t Below(uint64_t bound) { return stage_.Choose("operator.choice", random_, bound); }
  void Pause(Fiber& fiber, Duration longest) {
    fiber.SleepFor(Duration(Below(static_cast<uint64_t>(longest.count()))));
  }
  std::vector<size_t> Shuffled(size_t count) {
    std::vector<size_t> order(count);
    std::iota(order.begin(), order.end(), 0);
    for (size_t i = 0; i < count; ++i) std::swap(order[i], order[i + Below(count - i)]);
    return order;
  }

  sim::Stage& stage_;
  sim::SimNode& desk_ = stage_.AddHost({NodeId(101), "operator"});
  std::vector<sim::SimNode*> pods_;
  base::SequentialRandom random_{stage_.seed()};
  int keys_ = 0;
};

}  // namespace

sim::RunOptions VolumesRun() {
  return sim::DirectedBy<VolumeOperator>("volumes", OperatorProfile());
}

}  // namespace lockstep::operations
