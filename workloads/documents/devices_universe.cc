#include "workloads/documents/devices_universe.h"

#include <deque>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/hub_push.h"
#include "docs-memory/store/collection.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/sync/syncer.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "sim/cluster/simulated_store.h"
#include "sim/profile_text.h"
#include "workloads/documents/plain_hub.h"
#include "workloads/documents/simulated_rows.h"

namespace lockstep::docs {
namespace {

sim::FaultProfile DeviceFaults() {
  const auto profile = sim::ParseProfile("devices", R"(base calm
sync_ns 100% 500us 2ms
unsynced_lost_percent 100% 20 100
fiber_shuffle 50% 1 1
)");
  CHECK_OK(profile.status());
  return *profile;
}

class DevicesUniverse final {
 public:
  explicit DevicesUniverse(const DevicesOptions& options)
      : options_(options), world_(options.seed, DeviceFaults()), random_(options.seed) {
    for (const char* user : {"ann", "eve", kFiltered, kReader}) {
      const sim::SimNode::Options node{NodeId(101 + devices_.size()), user};
      devices_.push_back({std::make_unique<sim::SimNode>(world_, cluster_.network(), node), user});
    }
  }
  DevicesUniverse(const DevicesUniverse&) = delete;
  DevicesUniverse& operator=(const DevicesUniverse&) = delete;
  ~DevicesUniverse() {
    operator_.Kill();
    for (Device& device : devices_) device.node->Kill();
  }

  DevicesReport Run() {
    cluster_.Start();
    operator_.Boot([this](Fiber& fiber, runtime::Environment& environment) {
      MakeTokens(fiber, environment);
    });
    RunUntil([this] { return !devices_.back().token.empty(); });
    for (Device& device : devices_) Boot(device);
    world_.RunUntil(world_.now() + Seconds(4));
    is_calm_ = true;
    RunUntil([this] { return checked_ == devices_.size(); });
    return report_;
  }

 private:
  static constexpr Duration kPoll = Milliseconds(50);
  static constexpr char kItems[] = "items";
  static constexpr char kFiltered[] = "bob";
  static constexpr char kReader[] = "reader";
  // Never deleted, because any token may take the id of a deleted document.
  static constexpr char kLastingId[] = "ann0";
  static constexpr int64_t kTrespass = -1;

  struct Device final {
    std::unique_ptr<sim::SimNode> node;
    std::string user;
    std::string token = {};
    std::string writing = {};  // the id of a write that a power loss may have undone
    bool has_begun = false;
  };

  void RunUntil(absl::FunctionRef<bool()> is_done) {
    const sim::VirtualTime limit = world_.now() + Seconds(600);
    while (report_.failure.empty() && !is_done()) {
      world_.RunUntil(world_.now() + kPoll);
      if (limit < world_.now()) report_.failure = "the devices do not finish syncing";
    }
  }

  Duration UpToMs(uint64_t ms) {
    return Microseconds(static_cast<int64_t>(1 + random_.Below(ms * 1000)));
  }

  void MakeTokens(Fiber& fiber, runtime::Environment& environment) {
    const auto post = [&](const std::string& token, const char* path, const std::string& fields,
                          const char* wanted) {
      for (;; fiber.SleepFor(kPoll)) {
        const auto answer = admin_.Call(fiber, environment, token, "POST", path,
                                        R"({"tenant": "ours", )" + fields + "}");
        const auto value = answer.ok() ? answer->second.Find(wanted) : std::nullopt;
        if (value) return std::string(value->string());
      }
    };
    const auto token = [&](const std::string& claims) {
      return post(HubOperator::kToken, "/v1/tokens", R"("ns": ["agents"], )" + claims, "token");
    };
    const std::string filter = post(token(R"("perms": ["admin"])"), "/v1/filters",
                                    R"("ns": "agents", "filter": {"user": "bob"})", "id");
    for (Device& device : devices_) {
      std::string claims =
          device.user == kReader ? R"("perms": ["pull"])" : R"("perms": ["pull", "push"])";
      if (device.user == kFiltered && options_.filters_token)
        absl::StrAppend(&claims, R"(, "filters": [")", filter, R"("])");
      device.token = token(claims);
    }
  }

  void Boot(Device& device) {
    device.node->Boot([this, &device](Fiber& fiber, runtime::Environment& environment) {
      Note(device, Live(fiber, environment, device));
    });
  }

  void Note(const Device& device, const absl::Status& status) {
    if (!status.ok() && report_.failure.empty())
      report_.failure = device.user + ": " + status.ToString();
  }

  void PlanPowerLoss(Device& device) {
    sim::SimNode& node = *device.node;
    world_.After(UpToMs(20), {node.id(), sim::EventKind::kNemesis, 0}, [this, &device, &node] {
      if (is_calm_ || !node.running()) return;
      node.clock().StepWall(UpToMs(400'000) - Seconds(200));
      node.PowerLoss();
      world_.After(UpToMs(200), {node.id(), sim::EventKind::kNemesis, 0},
                   [this, &device] { Boot(device); });
    });
  }

  absl::Status Live(Fiber& fiber, runtime::Environment& environment, Device& device) {
    ASSIGN_OR_RETURN(const auto rows, OpenSimulatedRows(fiber, environment, *device.node, "rows"));
    ASSIGN_OR_RETURN(const auto store, Store::Open(fiber, environment, *rows,
                                                   {.rules = {}, .log_segment_bytes = 65'536}));
    RETURN_IF_ERROR(VerifyStore(fiber, *store->state()));
    if (!device.writing.empty()) RETURN_IF_ERROR(Write(fiber, *store, device));
    if (!std::exchange(device.has_begun, true)) {
      RETURN_IF_ERROR(Step(fiber, *store, device));
      if (Sync(fiber, *store, device, "mistyped").ok())
        return absl::InternalError("the hub accepts a mistyped tenant");
    }
    fiber::Scope syncing(environment.scheduler);
    syncing.Spawn("devices.sync", [&](Fiber& on) {
      for (; !is_calm_; on.SleepFor(UpToMs(1000))) Note(device, Sync(on, *store, device));
    });
    for (; !is_calm_; fiber.SleepFor(UpToMs(200))) {
      if (random_.Below(20) == 0) PlanPowerLoss(device);
      RETURN_IF_ERROR(Step(fiber, *store, device));
    }
    while (syncing.size() > 0) fiber.SleepFor(kPoll);
    RETURN_IF_ERROR(Sync(fiber, *store, device));
    for (++pushed_; pushed_ < devices_.size();) fiber.SleepFor(kPoll);
    RETURN_IF_ERROR(Sync(fiber, *store, device));
    const ReadStateRef state = store->state();
    RETURN_IF_ERROR(CheckDocuments(fiber, *state, device));
    RETURN_IF_ERROR(CheckNoLeftovers(fiber, *state));
    ++checked_;
    return absl::OkStatus();
  }

  absl::Status Sync(Fiber& fiber, Store& store, const Device& device, const char* tenant = "ours") {
    SyncOptions sync;
    sync.hub = {hub_addresses_, device.token, /*speaks_json=*/random_.Below(2) == 0};
    sync.scope.tenant = tenant;
    sync.scope.space = HubOperator::kSpace;
    if (device.user == kFiltered) sync.scope.filter = Document{{"user", device.user}};
    sync.push_count = 1 + random_.Below(20);
    const bool has_lasting =
        device.user == "ann" && device.writing.empty() && values_.contains(kLastingId);
    Syncer syncer(store, store.environment(), store.environment().network, sync);
    absl::Status status = syncer.Once(fiber);
    while (IsHubFailure(status)) status = syncer.Once(fiber);
    hub_has_lasting_ = hub_has_lasting_ || (has_lasting && status.ok());
    return status;
  }

  absl::Status Step(Fiber& fiber, Store& store, Device& device) {
    if (device.user == kReader || random_.Below(2) == 0) {
      WriteOptions options;
      options.durability = Durability::kAsync;
      options.is_bookkeeping = options_.marks_bookkeeping || device.user == kReader;
      const Document some{{"slot", static_cast<int64_t>(random_.Below(3))}};
      return store
          .Write(fiber,
                 UpdateOp(kItems, some, {{"$inc", Document{{"reads", 1}}}}, /*many=*/true, options))
          .status();
    }
    if (device.user == kFiltered && random_.Below(3) == 0) {
      if (hub_has_lasting_ && random_.Below(2) == 0)
        return Put(fiber, store, kLastingId, kFiltered, kTrespass);
      return Put(fiber, store, "ann9", "ann", kTrespass);
    }
    device.writing = absl::StrCat(device.user, random_.Below(3));
    values_[device.writing] = static_cast<int64_t>(++report_.writes);
    if (device.writing != kLastingId && random_.Below(3) == 0) values_.erase(device.writing);
    return Write(fiber, store, device);
  }

  absl::Status Write(Fiber& fiber, Store& store, Device& device) {
    const std::string& id = device.writing;
    RETURN_IF_ERROR(
        values_.contains(id)
            ? Put(fiber, store, id, device.user, values_.at(id))
            : store.Write(fiber, DeleteOp(kItems, {{"_id", id}}, /*many=*/false)).status());
    device.writing.clear();
    return absl::OkStatus();
  }

  static absl::Status Put(Fiber& fiber, Store& store, const std::string& id,
                          const std::string& user, int64_t value) {
    const Document item{{"user", user}, {"slot", id.back() - '0'}, {"value", value}};
    return store.Write(fiber, ReplaceOp(kItems, {{"_id", id}}, item, {.upsert = true})).status();
  }

  absl::Status CheckDocuments(Fiber& fiber, const ReadState& state, const Device& device) {
    std::map<std::string, int64_t> found;
    if (const CollectionInfo* const info = state.catalog->Find(kItems)) {
      RETURN_IF_ERROR(VisitRows(fiber, state, *info, [&](std::string_view, const Record& record) {
        if (record.meta.deleted) return;
        found.emplace(FindField(record.document, "_id")->string(),
                      FindField(record.document, "value")->int64());
        report_.documents += ToJson(Document::FromBytes(std::string(record.document)));
      }));
    }
    std::map<std::string, int64_t> written = values_;
    if (device.user == kFiltered)
      std::erase_if(written, [](const auto& one) { return !one.first.starts_with(kFiltered); });
    if (found == written) return absl::OkStatus();
    return absl::InternalError(absl::StrCat(
        "has ", absl::StrJoin(found, " ", absl::PairFormatter("=")), ", but the authors wrote ",
        absl::StrJoin(written, " ", absl::PairFormatter("="))));
  }

  static absl::Status CheckNoLeftovers(Fiber& fiber, const ReadState& state) {
    ASSIGN_OR_RETURN(const auto conflicts, ReadConflicts(fiber, state, 1));
    if (!conflicts.empty()) return absl::InternalError("a conflict in " + ToText(conflicts[0].id));
    ASSIGN_OR_RETURN(const auto rejected, ReadRejected(fiber, state, SIZE_MAX));
    for (const auto& [why, change] : rejected) {
      if (change.op != MutationOp::kPut ||
          FindField(change.document, "value")->int64() != kTrespass)
        return absl::InternalError("a dead letter of " + ToText(change.id) + ": " + why.code);
    }
    return VerifyStore(fiber, state);
  }

  const DevicesOptions options_;
  const std::vector<runtime::Address> hub_addresses_ = {"n1:2379", "n2:2379", "n3:2379"};
  sim::World world_;
  base::SequentialRandom random_;
  PlainHub hub_{kHubPushRulesVersion};
  HubOperator admin_{hub_addresses_, random_};
  sim::Cluster cluster_{world_, PlainHub::WithoutClients(), {&hub_}, sim::OpenSimulatedRocks};
  sim::SimNode operator_{world_, cluster_.network(), {NodeId(150), "operator"}};
  std::deque<Device> devices_;
  std::map<std::string, int64_t> values_;  // by id: the author's last write, unless it deleted
  bool hub_has_lasting_ = false;
  bool is_calm_ = false;
  size_t pushed_ = 0;
  size_t checked_ = 0;
  DevicesReport report_;
};

}  // namespace

DevicesReport RunDevicesUniverse(const DevicesOptions& options) {
  return DevicesUniverse(options).Run();
}

}  // namespace lockstep::docs
