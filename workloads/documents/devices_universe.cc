// DevicesRun of runs.h.
#include <deque>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/hub_push.h"
#include "docs-memory/store/collection.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/sync/syncer.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "sim/cluster/exemptions.h"
#include "workloads/documents/fleet.h"
#include "workloads/documents/hub_operator.h"
#include "workloads/documents/runs.h"

namespace lockstep::docs {
namespace {

class DevicesUniverse final {
 public:
  DevicesUniverse(sim::Stage& stage, const DevicesOptions& options)
      : stage_(stage), options_(options) {
    for (const char* user : {"ann", kColleague, kFiltered, kReader}) devices_.push_back({user});
  }

  void Run() {
    StartPlainHub(stage_, kHubPushRulesVersion);
    sim::SimNode& admin = stage_.AddHost({NodeId(150), "operator"});
    admin.Boot(std::bind_front(&DevicesUniverse::MakeTokens, this));
    stage_.Await(Seconds(600), "the hub makes no tokens", [&] { return !admin.running(); });
    for (Device& device : devices_) {
      fleet_.Boot(device.user, [this, &device](Fiber& fiber, Store& store) {
        return Live(fiber, store, device);
      });
    }
    fleet_.Run(Seconds(4), Seconds(600));
    stage_.Count({"docs.written"}, writes_);
  }

 private:
  static constexpr char kItems[] = "items";
  static constexpr char kOffers[] = "offers";
  static constexpr int64_t kForeverMs = 1'000'000'000;
  static constexpr char kFiltered[] = "bob";
  static constexpr char kColleague[] = "eve";
  static constexpr char kReader[] = "reader";
  // Never deleted, because any token may take the id of a deleted document.
  static constexpr char kLastingId[] = "ann0";
  static constexpr int64_t kTrespass = -1;

  struct Device final {
    std::string user;
    std::string token = {};
    std::string writing = {};  // the id of a write that a power loss may have undone
    bool has_begun = false;
    std::string other_token = {};  // if its scope changes
    bool is_wide = false;          // its filter includes the documents of kColleague
  };

  void MakeTokens(Fiber& fiber, runtime::Environment& environment) {
    const auto token = [&](const std::string& claims) {
      return admin_.Obtain(fiber, environment, HubOperator::kToken, "/v1/tokens",
                           R"("ns": ["agents"], )" + claims, "token");
    };
    const std::string admin = token(R"("perms": ["admin"])");
    const auto filtered_token = [&](bool is_wide) {
      const std::string id =
          admin_.Obtain(fiber, environment, admin, "/v1/filters",
                        R"("ns": "agents", "filter": )" + ToJson(FilterOf(is_wide)), "id");
      return token(R"("perms": ["pull", "push"], "filters": [")" + id + R"("])");
    };
    for (Device& device : devices_) {
      if (device.user == kFiltered && options_.filters_token) {
        device.token = filtered_token(/*is_wide=*/false);
        if (stage_.seed() % 8 != 1) device.other_token = filtered_token(/*is_wide=*/true);
      } else {
        device.token =
            token(device.user == kReader ? R"("perms": ["pull"])" : R"("perms": ["pull", "push"])");
      }
    }
  }

  static Document FilterOf(bool is_wide) {
    if (!is_wide) return Document{{"user", kFiltered}};
    return Document{{"user", Document{{"$in", Value::Array({kFiltered, kColleague})}}}};
  }

  // Bookkeeping on documents that the new token does not cover may still be queued.
  void MaybeChangeScope(Device& device) {
    if (device.other_token.empty() || stage_.is_healed()) return;
    if (!stage_.Happens("nemesis.device_scope", random_.Below(2) == 0)) return;
    std::swap(device.token, device.other_token);
    device.is_wide = !device.is_wide;
    marks::Reach({device.is_wide ? "edge.scope_widened" : "edge.scope_narrowed"});
  }

  absl::Status Live(Fiber& fiber, Store& store, Device& device) {
    RETURN_IF_ERROR(VerifyStore(fiber, *store.state()));
    if (!device.writing.empty()) RETURN_IF_ERROR(Write(fiber, store, device));
    if (!std::exchange(device.has_begun, true)) {
      RETURN_IF_ERROR(Step(fiber, store, device));
      if (CodeOf(Sync(fiber, store, device, "mistyped")) != "E_TENANT")
        return absl::InternalError("a mistyped tenant does not get E_TENANT");
    }
    const auto turn = [&](Fiber& on) { return Step(on, store, device); };
    const auto sync = [&](Fiber& on) {
      MaybeChangeScope(device);
      return Sync(on, store, device);
    };
    RETURN_IF_ERROR(fleet_.Work(fiber, store, /*turns_per_power_loss=*/20, turn, sync));
    if (device.user != kFiltered) RETURN_IF_ERROR(CheckOffers(fiber, store));
    const ReadStateRef state = store.state();
    RETURN_IF_ERROR(CheckDocuments(fiber, *state, device));
    return CheckNoLeftovers(fiber, *state);
  }

  absl::Status Sync(Fiber& fiber, Store& store, const Device& device, const char* tenant = "ours") {
    SyncOptions sync;
    sync.hub = {HubAddresses(), device.token, /*speaks_json=*/random_.Below(2) == 0};
    sync.scope.tenant = tenant;
    sync.scope.space = HubOperator::kSpace;
    if (device.user == kFiltered) sync.scope.filter = FilterOf(device.is_wide);
    sync.push_count = 1 + random_.Below(20);
    const bool has_lasting =
        device.user == "ann" && device.writing.empty() && values_.contains(kLastingId);
    Syncer syncer(store, store.environment(), store.environment().network, sync);
    // No fault strikes the hub, so the syncer's own retries must suffice.
    absl::Status status = syncer.Once(fiber);
    hub_has_lasting_ = hub_has_lasting_ || (has_lasting && status.ok());
    return status;
  }

  absl::Status Step(Fiber& fiber, Store& store, Device& device) {
    if ((device.user == "ann" || device.user == kColleague) && random_.Below(4) == 0)
      RETURN_IF_ERROR(MakeOrExtendOffers(fiber, store, device));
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
    values_[device.writing] = static_cast<int64_t>(++writes_);
    if (device.writing != kLastingId && random_.Below(3) == 0) values_.erase(device.writing);
    return Write(fiber, store, device);
  }

  // Ann's offers expire soon, unless her colleague extends them first.
  absl::Status MakeOrExtendOffers(Fiber& fiber, Store& store, const Device& device) {
    const bool makes = device.user == "ann";
    WriteOptions options;
    options.upsert = makes;
    options.expires_at_ms = store.environment().clock.Wall().ns / 1'000'000 +
                            (makes ? 500 + static_cast<int64_t>(random_.Below(2000)) : kForeverMs);
    for (int64_t id = makes ? ++offers_ : 1; id <= offers_; ++id) {
      if (extended_.contains(id)) continue;
      ASSIGN_OR_RETURN(
          const WriteResult result,
          store.Write(fiber, ReplaceOp(kOffers, {{"_id", id}}, {{"user", device.user}}, options)));
      if (!makes && result.modified > 0) extended_.insert(id);
    }
    return absl::OkStatus();
  }

  absl::Status CheckOffers(Fiber& fiber, Store& store) {
    for (const int64_t id : extended_) {
      ASSIGN_OR_RETURN(const auto found, Collection(store, kOffers).Get(fiber, Value(id)));
      if (!found) return absl::InternalError("an expiry has undone an edit that was in time");
      marks::Reach({"edge.expiry_extended"});
    }
    return absl::OkStatus();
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
        stage_.world().Note({}, base::Checksum64(record.document, 0));
        marks::Sometimes(FindField(record.document, "reads").has_value(),
                         {"edge.bookkeeping_kept"});
      }));
    }
    std::map<std::string, int64_t> written = values_;
    std::erase_if(written, [&](const auto& one) {
      return device.user == kFiltered && !one.first.starts_with(kFiltered) &&
             !(device.is_wide && one.first.starts_with(kColleague));
    });
    if (found == written) return absl::OkStatus();
    return absl::InternalError(absl::StrCat(
        "wrong documents: has ", absl::StrJoin(found, " ", absl::PairFormatter("=")),
        ", but the authors wrote ", absl::StrJoin(written, " ", absl::PairFormatter("="))));
  }

  static absl::Status CheckNoLeftovers(Fiber& fiber, const ReadState& state) {
    ASSIGN_OR_RETURN(const auto conflicts, ReadConflicts(fiber, state, 1));
    if (!conflicts.empty()) return absl::InternalError("a conflict in " + ToText(conflicts[0].id));
    ASSIGN_OR_RETURN(const auto rejected, ReadRejected(fiber, state, SIZE_MAX));
    for (const auto& [why, change] : rejected) {
      const bool is_trespass = change.op == MutationOp::kPut &&
                               FindField(change.document, "value") == Value(kTrespass).ref();
      const bool is_forbidden = why.code == "E_FORBIDDEN" || why.code == "E_DEPENDS_ON_REJECTED";
      if (!sim::Exempts(is_trespass && is_forbidden, {"exemption.devices_trespass"}))
        return absl::InternalError("a dead letter of " + ToText(change.id) + ": " + why.code);
    }
    return VerifyStore(fiber, state);
  }

  sim::Stage& stage_;
  const DevicesOptions options_;
  base::SequentialRandom random_{stage_.seed()};
  HubOperator admin_{stage_, random_};
  Fleet fleet_{stage_, random_, {.turn_ms = 200, .power_loss_ms = 20, .clock_step_ms = 200'000}};
  std::deque<Device> devices_;
  std::map<std::string, int64_t> values_;  // by id: the author's last write, unless it deleted
  int64_t offers_ = 0;
  std::set<int64_t> extended_;
  bool hub_has_lasting_ = false;
  uint64_t writes_ = 0;
};

}  // namespace

sim::RunOptions DevicesRun(const DevicesOptions& options) {
  return sim::DirectedBy<DevicesUniverse>("devices", Fleet::Faults(), options);
}

}  // namespace lockstep::docs
