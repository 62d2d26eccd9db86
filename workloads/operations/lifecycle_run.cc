// LifecycleRun of runs.h.
#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/connection.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/edge/http/http_client.h"
#include "framework/node/admin_service.h"
#include "framework/node/node.h"
#include "framework/node/safety/member_safety.h"
#include "kv/cluster/placement/explanation.h"
#include "kv/cluster/proto/admin.pb.h"
#include "kv/cluster/system_node.h"
#include "lockstep/client.h"
#include "lockstep/service.h"
#include "sim/cluster/simulated_store.h"
#include "workloads/operations/founding_oracle.h"
#include "workloads/operations/pod.h"
#include "workloads/operations/runs.h"

namespace lockstep::operations {
namespace {

constexpr size_t kFounders = 4;
constexpr Duration kLifecycleCallTimeout = Seconds(3);
constexpr Duration kServeTimeout = Seconds(20);
constexpr Duration kRemovalTimeout = Seconds(60);
constexpr std::array kLifecycleKeys = {"a", "e", "i", "m", "q", "u"};
// From three on, shard 0 has neither the main group nor the system group.
constexpr std::array<uint32_t, 6> kShardCounts = {1, 2, 3, 3, 4, 4};

std::string WholeKey(const std::string& key) { return key; }
constexpr Command<std::string, Empty> kAddKey{"add", WholeKey};
constexpr Query<std::string, bool> kHasKey{"has", WholeKey};

class KeySetService final : public Service {
 public:
  explicit KeySetService(uint32_t replicas) : Service("key-set", 2) {
    const Table<std::string, bool> keys{"keys"};
    Declare(Slots{.count = 3, .replicas = replicas});
    Declare(keys);
    Handle(kAddKey, [=](Transaction& tx, const std::string& key) {
      keys.Put(tx, key, true);
      return Empty();
    });
    Handle(kHasKey,
           [=](View& view, const std::string& key) { return keys.Get(view, key).has_value(); });
  }
};

class LifecycleOperator final {
 public:
  explicit LifecycleOperator(sim::Stage& stage) : stage_(stage) {
    for (size_t pod = 0; pod < kFounders; ++pod)
      hosts_.push_back(&stage.AddHost({NodeId(pod + 1), PodName(pod), shards_}));
  }

  void Run() {
    stage_.Boot(desk_, [this](Fiber& fiber, runtime::Environment&) { return Operate(fiber); });
    stage_.Await(10 * kRemovalTimeout, "the operator hangs", [this] { return !desk_.running(); });
  }

 private:
  struct Process final {
    Process(sim::Stage& stage, uint32_t shards) : shared(shards), oracle(stage, shared.directory) {}

    replica::NodeShared shared;
    FoundingOracle oracle;
    replica::NodeOptions options;
  };

  absl::Status Operate(Fiber& fiber) {
    // A slot with fewer replicas needs each of them.
    const bool is_one_late =
        stage_.Happens("nemesis.late_founder", Below(3) != 0) && (!has_slots_ || factor_ == 3);
    while (members_.size() < kFounders - (is_one_late ? 1 : 0)) StartNextFounder();
    if (stage_.Happens("nemesis.founder_crashes", Below(2) == 0)) InterruptFounding(fiber);
    if (!has_slots_) RETURN_IF_ERROR(CreatePartitions(fiber));
    for (const char* key : kLifecycleKeys)
      RETURN_IF_ERROR(Insist(fiber, "a key cannot be written", [&] { return Write(fiber, key); }));
    if (is_one_late) StartNextFounder();
    if (!has_slots_) RETURN_IF_ERROR(SetFactor(fiber));
    // The replicas may or may not have reached their places by then.
    fiber.SleepFor(Seconds(1 + static_cast<int64_t>(Below(4))));
    if (stage_.Happens("nemesis.manual_placement", Below(2) == 0))
      RETURN_IF_ERROR(PlaceByHand(fiber));
    while (members_.size() > std::max<size_t>(factor_, 2)) RETURN_IF_ERROR(RemoveOne(fiber));
    return CheckKeys(fiber);
  }

  void StartNextFounder() {
    members_.push_back(members_.size());
    Start(members_.back());
  }

  // Stops a node between two entries of the founding.
  void InterruptFounding(Fiber& fiber) {
    const auto has_agreed = [&](size_t pod) {
      return processes_.at(pod)->oracle.has_applied_agreement();
    };
    while (std::ranges::none_of(members_, has_agreed)) fiber.SleepFor(Milliseconds(1));
    Crash(fiber, *std::ranges::find_if(members_, has_agreed));
  }

  void Crash(Fiber& fiber, size_t pod) {
    hosts_[pod]->PowerLoss();
    while (hosts_[pod]->state() != sim::SimNode::State::kOff) fiber.SleepFor(Milliseconds(1));
    Start(pod);
  }

  void Start(size_t pod) {
    const bool is_first_start = !processes_.contains(pod);
    processes_[pod] = std::make_unique<Process>(stage_, shards_);
    Process& process = *processes_[pod];
    process.options.is_new_cluster = is_first_start;
    Configure(pod, process.options);
    process.oracle.Attach(process.options);
    stage_.Boot(*hosts_[pod], [this, pod, &process](Fiber& fiber, runtime::Environment& own) {
      fiber::Event never;
      absl::Status ended = replica::RunNode(fiber, own, process.options, process.shared, never);
      if (!replica::WasRemoved(ended) || std::ranges::count(members_, pod) > 0) return ended;
      stage_.Count({"exemption.removed_member_ends"});
      // The other shards end with the process.
      hosts_[pod]->Kill();
      return absl::OkStatus();
    });
  }

  void Configure(size_t pod, replica::NodeOptions& options) const {
    options.cluster = ClusterId(1);
    for (const sim::SimNode* host : hosts_) {
      for (uint32_t shard = 0; shard < shards_; ++shard)
        options.members[host->id()].push_back(absl::StrCat(host->name(), ":", 2380 + shard));
    }
    options.may_be_new_cluster = true;
    options.client_listen = {ClientAddress(pod)};
    // The default timeouts, with fewer events.
    options.tick = Milliseconds(50);
    options.raft.heartbeat_ticks = 2;
    options.raft.election_ticks = 20;
    options.log.segment_bytes = 64 << 10;
    options.open_store = sim::OpenSimulatedRocks(*hosts_[pod]);
    options.store_name = "db";
    if (has_slots_) return service_.Configure(options);
    kv::KvNodeOptions kv;
    kv.cluster = options.cluster;
    system::Configure(options, std::move(kv), {.planner_pause = Milliseconds(200)});
  }

  absl::Status CreatePartitions(Fiber& fiber) {
    admin::v1::CreatePartitionsRequest request;
    for (const char* bound : {"", "h", "p", ""}) request.add_bounds(bound);
    return Administer(fiber, "CreatePartitions", request.SerializeAsString());
  }

  absl::Status SetFactor(Fiber& fiber) {
    admin::v1::SetConfigRequest request;
    request.set_name("partitions/replication-factor");
    request.set_value(absl::StrCat(factor_));
    return Administer(fiber, "SetConfig", request.SerializeAsString());
  }

  absl::Status Administer(Fiber& fiber, const std::string& method, const std::string& request) {
    return Insist(fiber, method + " keeps failing", [&] {
      const edge::GrpcResult result = Call(fiber, "/lockstep.admin.v1.Admin/" + method, request);
      return result.code == edge::GrpcCode::kAlreadyExists ? absl::OkStatus()
                                                           : client::StatusOf(result);
    });
  }

  absl::Status PlaceByHand(Fiber& fiber) {
    RETURN_IF_ERROR(MoveOne(fiber));
    const uint64_t node = hosts_[AnyMember()]->id().value();
    RETURN_IF_ERROR(Below(2) == 0 ? Drain(fiber, node)
                                  : ShareZone(fiber, node, node % kFounders + 1));
    stage_.Count({"lifecycle.placed_by_hand"});
    return absl::OkStatus();
  }

  absl::Status MoveOne(Fiber& fiber) {
    ASSIGN_OR_RETURN(const placement::Explanation before, AwaitRest(fiber));
    const size_t index = Below(before.groups.size());
    const placement::Explanation::Group& group = before.groups[index];
    uint64_t to = 1;
    while (Has(group, to)) ++to;
    const uint64_t from = group.replicas[Below(factor_)];
    const placement::MoveRequest move{group.number, absl::StrCat(from), absl::StrCat(to)};
    admin::v1::MoveRequest request;
    request.set_partition(move.number);
    request.set_from(move.from);
    request.set_to(move.to);
    RETURN_IF_ERROR(Insist(fiber, "a move is refused", [&] {
      return AskPlanner(fiber, "Move", request, {.move = move}).status();
    }));
    // A new planner may move it again, so this comes before any crash.
    ASSIGN_OR_RETURN(const placement::Explanation after, Explain(fiber));
    if (!Has(after.groups[index], to) || Has(after.groups[index], from))
      return absl::InternalError("a granted move is not in the map:" + Setting());
    return Disturb(fiber);
  }

  absl::Status Drain(Fiber& fiber, uint64_t node) {
    RETURN_IF_ERROR(Label(fiber, {.node = absl::StrCat(node), .drain = true}));
    RETURN_IF_ERROR(Disturb(fiber));
    ASSIGN_OR_RETURN(const placement::Explanation view, AwaitRest(fiber));
    if (std::ranges::any_of(view.groups, [&](const auto& group) { return Has(group, node); }))
      return absl::InternalError("a drained node keeps a replica:" + Setting());
    return Label(fiber, {.node = absl::StrCat(node), .drain = false});
  }

  absl::Status ShareZone(Fiber& fiber, uint64_t one, uint64_t other) {
    for (const uint64_t node : {one, other})
      RETURN_IF_ERROR(Label(fiber, {.node = absl::StrCat(node), .zone = "shared"}));
    RETURN_IF_ERROR(Disturb(fiber));
    ASSIGN_OR_RETURN(const placement::Explanation view, AwaitRest(fiber));
    if (std::ranges::any_of(
            view.groups, [&](const auto& group) { return Has(group, one) && Has(group, other); }))
      return absl::InternalError("two replicas stay in one zone:" + Setting());
    return absl::OkStatus();
  }

  // For the time in which replicas move.
  absl::Status Disturb(Fiber& fiber) {
    fiber.SleepFor(Milliseconds(static_cast<int64_t>(Below(800))));
    if (stage_.Happens("nemesis.crash_in_move", Below(2) == 0)) Crash(fiber, AnyMember());
    return CheckKeys(fiber);
  }

  static bool Has(const placement::Explanation::Group& group, uint64_t node) {
    return std::ranges::count(group.replicas, node) > 0;
  }

  absl::StatusOr<placement::Explanation> AwaitRest(Fiber& fiber) {
    placement::Explanation view;
    const auto is_up = [](const auto& node) { return node.silent_ms == 0; };
    const auto has_factor = [&](const auto& group) { return group.replicas.size() == factor_; };
    const auto check = [&]() -> absl::Status {
      ASSIGN_OR_RETURN(view, Explain(fiber));
      if (view.is_at_rest && std::ranges::all_of(view.nodes, is_up) &&
          std::ranges::all_of(view.groups, has_factor))
        return absl::OkStatus();
      return absl::UnavailableError(view.problems.empty() ? "" : view.problems.front());
    };
    RETURN_IF_ERROR(Insist(fiber, "the planner does not come to rest", check));
    return view;
  }

  absl::StatusOr<placement::Explanation> Explain(Fiber& fiber) {
    absl::StatusOr<std::string> bytes;
    RETURN_IF_ERROR(Insist(fiber, "the planner does not answer", [&] {
      bytes = AskPlanner(fiber, "Explain", admin::v1::Empty(), {});
      return bytes.status();
    }));
    if (has_slots_) return Codec<placement::Explanation>::Decode(*bytes).value();
    admin::v1::ExplainResponse response;
    CHECK(response.ParseFromString(*bytes));
    return system::ToExplanation(response);
  }

  absl::Status Label(Fiber& fiber, const placement::LabelRequest& label) {
    admin::v1::SetNodeRequest request;
    request.set_node(label.node);
    if (label.zone) request.set_zone(*label.zone);
    if (label.drain) request.set_drain(*label.drain);
    return Insist(fiber, "a label is refused",
                  [&] { return AskPlanner(fiber, "SetNode", request, {.label = label}).status(); });
  }

  absl::StatusOr<std::string> AskPlanner(Fiber& fiber, const std::string& method,
                                         const google::protobuf::MessageLite& request,
                                         const placement::OperatorRequest& for_slots) {
    const edge::GrpcResult result =
        has_slots_ ? Call(fiber, replica::kPlaceMethod,
                          Codec<placement::OperatorRequest>::Encode(for_slots))
                   : Call(fiber, "/lockstep.admin.v1.Admin/" + method, request.SerializeAsString());
    RETURN_IF_ERROR(client::StatusOf(result));
    return result.response;
  }

  absl::Status RemoveOne(Fiber& fiber) {
    const size_t pod = AnyMember();
    std::erase(members_, pod);
    replica::MemberStep step{replica::MemberStep::Kind::kRemove, {}};
    step.member.id = hosts_[pod]->id();
    edge::Metadata metadata;
    metadata.Add(replica::kRemovalMetadata, replica::kHandOverRemoval);
    // A removal is refused while a move leaves too few copies.
    for (const MonoTime end = fiber.now() + kRemovalTimeout; hosts_[pod]->running();) {
      const edge::GrpcResult result = Call(fiber, replica::kChangeMembersMethod,
                                           replica::EncodeMemberChange({{step}}), metadata);
      if (fiber.now() >= end) {
        return absl::DeadlineExceededError(
            absl::StrCat("a removal does not end: ", PodName(pod), Setting(), result.response));
      }
      RETURN_IF_ERROR(CheckKeys(fiber));
      fiber.SleepFor(Seconds(1));
    }
    stage_.Count({"lifecycle.member_removed"});
    return absl::OkStatus();
  }

  absl::Status CheckKeys(Fiber& fiber) {
    for (const size_t pod : members_) {
      for (const char* key : kLifecycleKeys)
        RETURN_IF_ERROR(
            Insist(fiber, "a key is not served", [&] { return Read(fiber, pod, key); }));
    }
    return absl::OkStatus();
  }

  absl::Status Write(Fiber& fiber, const std::string& key) {
    if (has_slots_) return ClientOf(AnyMember()).Call(fiber, kAddKey(key)).status();
    const std::string body = absl::StrCat(R"({"writes":[{"key":")", absl::Base64Escape(key),
                                          R"(","value":")", EncodedValueOf(key), R"("}]})");
    return Post(fiber, AnyMember(), "/v3/ranges/commit", body).status();
  }

  absl::Status Read(Fiber& fiber, size_t pod, const std::string& key) {
    bool is_there = false;
    if (has_slots_) {
      ASSIGN_OR_RETURN(is_there, ClientOf(pod).Call(fiber, kHasKey(key)));
    } else {
      const std::string body = absl::StrCat(R"({"keys":[")", absl::Base64Escape(key), R"("]})");
      ASSIGN_OR_RETURN(const std::string answer, Post(fiber, pod, "/v3/ranges/read", body));
      is_there = absl::StrContains(answer, EncodedValueOf(key));
      if (is_there) RETURN_IF_ERROR(CheckRefusedWrite(fiber, pod, key));
    }
    return is_there ? absl::OkStatus() : absl::DataLossError("a key is lost: " + key);
  }

  // It may fail in any way, but a refusal must tell the client that it has changed nothing.
  absl::Status CheckRefusedWrite(Fiber& fiber, size_t pod, const std::string& key) {
    // The key exists, and its value is no number.
    const bool adds = key < "m";
    const char* const op = adds ? R"("op":"ADD","value":"MQ==")" : R"("op":"PUT_IF_ABSENT")";
    const std::string body =
        absl::StrCat(R"({"writes":[{)", op, R"(,"key":")", absl::Base64Escape(key), R"("}]})");
    const absl::Status status = Post(fiber, pod, "/v3/ranges/commit", body).status();
    if (status.ok()) return absl::DataLossError("an impossible write is accepted: " + body);
    if (absl::StrContains(status.message(), adds ? "FAILED_PRECONDITION" : "ALREADY_EXISTS") &&
        !absl::StrContains(status.message(), R"("nothing_happened":true)")) {
      return absl::DataLossError(absl::StrCat("a refusal looks undecided: ", status.message()));
    }
    return absl::OkStatus();
  }

  static std::string EncodedValueOf(const std::string& key) {
    return absl::Base64Escape("value of " + key);
  }

  Client ClientOf(size_t pod) {
    return Client(desk_.environment(ShardId(0)), {.endpoints = {ClientAddress(pod)},
                                                  .timeout = kLifecycleCallTimeout,
                                                  .discovers_members = false});
  }

  edge::GrpcResult Call(Fiber& fiber, const std::string& method, const std::string& request,
                        const edge::Metadata& metadata = {}) {
    edge::GrpcChannel channel(fiber.scheduler(), desk_.environment(ShardId(0)).network,
                              ClientAddress(AnyMember()));
    return channel.Call(fiber, method, request, {fiber.now() + kLifecycleCallTimeout, &metadata});
  }

  absl::StatusOr<std::string> Post(Fiber& fiber, size_t pod, const std::string& path,
                                   const std::string& body) {
    edge::HttpClient http(desk_.environment(ShardId(0)).network, ClientAddress(pod));
    const edge::HttpRequest request{"POST", path, {}, body};
    ASSIGN_OR_RETURN(auto response, http.Send(fiber, request, fiber.now() + kLifecycleCallTimeout));
    if (response.status != 200) return absl::UnavailableError(response.body);
    return std::move(response.body);
  }

  absl::Status Insist(Fiber& fiber, const std::string& complaint,
                      absl::FunctionRef<absl::Status()> attempt) const {
    for (const MonoTime end = fiber.now() + kServeTimeout;; fiber.SleepFor(Milliseconds(100))) {
      absl::Status status = attempt();
      if (status.ok() || absl::IsDataLoss(status)) return status;
      if (fiber.now() >= end)
        return absl::DeadlineExceededError(
            absl::StrCat(complaint, ":", Setting(), status.message()));
    }
  }

  std::string Setting() const {
    return absl::StrCat(" (", has_slots_ ? "slots" : "partitions", ", ", shards_,
                        " shards, factor ", factor_, ") ");
  }
  size_t AnyMember() { return members_[Below(members_.size())]; }
  uint64_t Below(uint64_t bound) { return stage_.Choose("operator.choice", random_, bound); }

  sim::Stage& stage_;
  base::SequentialRandom random_{stage_.seed()};
  const bool has_slots_ = Below(2) == 1;
  const uint32_t shards_ = kShardCounts[Below(kShardCounts.size())];
  // 1 is the most frequent, because no other replica can then hide a fault.
  const uint32_t factor_ = std::max(1u, static_cast<uint32_t>(Below(4)));
  const KeySetService service_{factor_};
  sim::SimNode& desk_ = stage_.AddHost({NodeId(101), "operator"});
  std::vector<sim::SimNode*> hosts_;
  std::map<size_t, std::unique_ptr<Process>> processes_;
  std::vector<size_t> members_;  // that were started and not removed
};

}  // namespace

sim::RunOptions LifecycleRun(uint64_t /*seed*/) {
  return sim::DirectedBy<LifecycleOperator>("lifecycle", OperatorProfile());
}

}  // namespace lockstep::operations
