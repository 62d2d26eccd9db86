// MergeRun of runs.h.
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/hub/hub_merge.h"
#include "docs-memory/hub/hub_node.h"
#include "docs-memory/memory/memory_writer.h"
#include "docs-memory/store/collection.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/sync/fields.h"
#include "docs-memory/sync/syncer.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "sim/cluster/exemptions.h"
#include "workloads/documents/fleet.h"
#include "workloads/documents/hub_operator.h"
#include "workloads/documents/runs.h"

namespace lockstep::docs {
namespace {

class MergeUniverse final {
 public:
  explicit MergeUniverse(sim::Stage& stage) : stage_(stage) {}

  void Run() {
    is_merging_ ? StartPlainHub(stage_, kHubMergeVersion) : StartOlderHub();
    sim::SimNode& admin = stage_.AddHost({NodeId(150), "admin"});
    admin.Boot([this](Fiber& fiber, runtime::Environment& environment) {
      admin_.MakeTokens(fiber, environment);
      MakeFilteredToken(fiber, environment);
      admin_.Insist(fiber, environment, "/v1/retention",
                    R"({"versions_max": 11, "history_ms": 300})");
    });
    stage_.Await(Seconds(600), "the hub makes no tokens", [&] { return !admin.running(); });
    for (int i = 0; i < 4; ++i) {
      fleet_.Boot(absl::StrCat("d", i), [this, i](Fiber& fiber, Store& store) {
        return Live(fiber, store, /*writes=*/i < 3);
      });
    }
    if (!is_merging_) Upgrade(admin);
    fleet_.Run(Seconds(5), Seconds(600));
    stage_.Count({"docs.written"}, static_cast<uint64_t>(serial_));
  }

 private:
  static constexpr char kMemories[] = "memories";
  static constexpr size_t kTextsMax = 8;  // of one memory, so that all can be in conflict
  static constexpr uint32_t kProtocolWithoutMerging = 8;
  using Names = std::set<std::string>;

  // Every text and tag is written once. So the end state follows from what each author saw,
  // whatever the clocks and the order of the syncs were.
  struct Fates final {
    Names added;    // acknowledged
    Names doubted;  // a removal was tried
    Names removed;  // acknowledged
  };
  struct Expected final {
    Fates texts;
    Fates tags;
    size_t corrections = 0;
    bool was_forgotten = false;
    bool predates_merging = false;
  };

  // The cluster restarts its nodes one by one.
  void StartOlderHub() {
    const auto watch = [this](Fiber& fiber, const Group& group, runtime::Environment&) {
      for (; !is_merging_; fiber.SleepFor(sim::Stage::kStep)) {
        const auto reply = DecodeReply(
            group.QueryLocally(fiber, Encode(HubCaller().Call("version")), fiber.now() + Seconds(1))
                .value_or(""));
        if (!reply.ok() || Fields(reply->body.view()).Number("version") < kHubMergeVersion)
          continue;
        is_merging_ = true;
        marks::Reach({"hub.upgraded_to_merging"});
      }
    };
    const auto configure = [this, watch](replica::NodeOptions& options) {
      ConfigureHub(options, {.admin_token_hash = TokenHash(HubOperator::kToken)});
      options.initial_machine_version = kHubMergeVersion - 1;
      options.protocol_version_max = kProtocolWithoutMerging + (has_new_program_ ? 1 : 0);
      AddTask(options, watch);
    };
    sim::ClusterShape shape;
    shape.upgrades = true;
    stage_.AddCluster(shape, configure).Start();
  }

  void Upgrade(sim::SimNode& admin) {
    has_new_program_ = true;
    admin.Boot([this](Fiber& fiber, runtime::Environment& environment) {
      for (; !is_merging_; fiber.SleepFor(sim::Stage::kStep))
        admin_
            .Call(fiber, environment, HubOperator::kToken, "POST", "/lockstep.Group/Agree",
                  absl::StrCat(kProtocolWithoutMerging + 1))
            .IgnoreError();
    });
    stage_.Await(Seconds(300), "the upgrade does not finish", [this] { return is_merging_; });
  }

  void MakeFilteredToken(Fiber& fiber, runtime::Environment& environment) {
    const auto token = [&](const std::string& claims) {
      return admin_.Obtain(fiber, environment, HubOperator::kToken, "/v1/tokens",
                           R"("ns": ["agents"], )" + claims, "token");
    };
    const std::string id =
        admin_.Obtain(fiber, environment, token(R"("perms": ["admin"])"), "/v1/filters",
                      R"("ns": "agents", "filter": {"text": {"$gt": "w"}})", "id");
    filtered_token_ = token(R"("perms": ["pull", "push"], "filters": [")" + id + R"("])");
  }

  absl::Status Live(Fiber& fiber, Store& store, bool writes) {
    RETURN_IF_ERROR(VerifyStore(fiber, *store.state()));
    SyncOptions options;
    options.hub = {HubAddresses(), admin_.TokenOf("ours"), /*speaks_json=*/random_.Below(2) == 0};
    options.scope.tenant = "ours";
    options.scope.space = HubOperator::kSpace;
    if (store.environment().node.value() % 2 == 0) {
      options.hub.token = filtered_token_;
      options.scope.filter = {{"text", Document{{"$gt", "w"}}}};
    }
    options.push_count = 1 + random_.Below(10);
    Syncer syncer(store, store.environment(), store.environment().network, options);
    memory::MemoryWriter writer(store, kMemories, {});
    const auto turn = [&](Fiber& on) {
      const Sequence before = store.state()->state.sequence;
      const absl::Status status = writes ? Step(on, store, writer) : absl::OkStatus();
      const bool met_pull = absl::IsNotFound(status) || Is(status, ErrorCode::kRevMismatch);
      const bool has_changed = store.status().state.sequence != before;
      return sim::Exempts(met_pull && has_changed, {"exemption.merge_met_pull"}) ? absl::OkStatus()
                                                                                 : status;
    };
    const auto sync = [&](Fiber& on) {
      absl::Status status = syncer.Once(on);
      while (IsHubFailure(status)) status = syncer.Once(on);
      return status;
    };
    RETURN_IF_ERROR(fleet_.Work(fiber, store, /*turns_per_power_loss=*/15, turn, sync));
    for (const auto& [id, expected] : expected_)
      RETURN_IF_ERROR(Check(fiber, writer.View(), id, expected));
    return VerifyStore(fiber, *store.state());
  }

  static Value VectorOf(std::string_view text) {
    return Value::Array({1, static_cast<int32_t>(base::Checksum64(text) % 1'000'000)});
  }

  static Names TagsOf(std::string_view document) {
    Names names;
    ElementReader reader(*FindField(document, "tags"));
    for (Element tag; reader.Next(&tag);) names.emplace(tag.value.string());
    return names;
  }

  absl::Status Step(Fiber& fiber, Store& store, memory::MemoryWriter& writer) {
    const std::string name = absl::StrCat("w", ++serial_);
    ASSIGN_OR_RETURN(const auto all, writer.View().Find(fiber, {}, "", {}));
    if (all.empty() || random_.Below(30) == 0) {
      const Document content{{"text", name}, {"tags", Value::Array({})}};
      expected_[name].predates_merging = !is_merging_;
      RETURN_IF_ERROR(writer.Remember(fiber, {content, {}, false}, name).status());
      expected_[name].texts.added.insert(name);
      return absl::OkStatus();
    }
    const memory::Memory& seen = all[random_.Below(all.size())];
    const auto revise = [&](const Document& content) {
      return writer.Revise(fiber, seen.id(), {content, {}, false}, seen.stored.meta.rev).status();
    };
    Expected& expected = expected_[memory::IdText(seen.id())];
    const uint64_t choice = random_.Below(20);
    if (choice < 3) return revise({{"vector", VectorOf(seen.text())}});
    if (choice < 15 || expected.corrections >= kTextsMax) {
      Names tags = TagsOf(seen.stored.document.view());
      const bool removes = random_.Below(6) < tags.size();
      const std::string old = removes ? tags.extract(tags.begin()).value() : "";
      if (tags.size() < 6) tags.insert(name);
      expected.tags.doubted.insert(old);
      RETURN_IF_ERROR(revise({{"tags", BuildArray(tags)}}));
      expected.tags.removed.insert(old);
      if (tags.contains(name)) expected.tags.added.insert(name);
      return absl::OkStatus();
    }
    RETURN_IF_ERROR(DoubtTexts(fiber, writer, seen, expected));
    if (choice == 15) {
      expected.was_forgotten = true;
      // Unlike Forget, this fails if a pull has changed the text meanwhile.
      RETURN_IF_ERROR(
          store
              .Write(fiber, DeleteOp(kMemories, memory::IdFilter(seen.id()), /*many=*/false,
                                     {.expect_rev = seen.stored.meta.rev}))
              .status());
    } else {
      ++expected.corrections;
      RETURN_IF_ERROR(revise({{"text", name}, {"vector", VectorOf(name)}}));
      expected.texts.added.insert(name);
    }
    expected.texts.removed.emplace(seen.text());
    return absl::OkStatus();
  }

  // A new text also decides the conflicts that its author sees.
  static absl::Status DoubtTexts(Fiber& fiber, memory::MemoryWriter& writer,
                                 const memory::Memory& seen, Expected& expected) {
    ASSIGN_OR_RETURN(const Heads heads,
                     ReadHeads(fiber, *writer.View().state, kMemories, seen.id()));
    expected.texts.doubted.merge(TextsOf(heads));
    return absl::OkStatus();
  }

  static Names TextsOf(const Heads& heads) {
    Names texts;
    for (const Head& head : heads.all) {
      if (!head.deleted) texts.emplace(FindField(head.document, "text")->string());
    }
    return texts;
  }

  static absl::Status CheckFates(const std::string& what, const Fates& fates, const Names& found) {
    for (const std::string& name : fates.added) {
      if (!fates.doubted.contains(name) && !found.contains(name))
        return absl::InternalError(absl::StrCat("a merge has lost ", name, ", ", what));
    }
    for (const std::string& name : fates.removed) {
      if (found.contains(name))
        return absl::InternalError(absl::StrCat("a merge has kept the removed ", name, ", ", what));
    }
    return absl::OkStatus();
  }

  absl::Status Check(Fiber& fiber, const memory::MemoryView& view, const std::string& id,
                     const Expected& expected) {
    ASSIGN_OR_RETURN(const Heads heads, ReadHeads(fiber, *view.state, kMemories, Value(id)));
    if (first_heads_.try_emplace(id, heads.all).first->second != heads.all)
      return absl::InternalError("devices have different versions of " + id);
    // Whole versions conflict until the upgrade is finished, so a replaced text may stay.
    if (sim::Exempts(expected.predates_merging, {"exemption.merge_before_upgrade"})) {
      if (sim::Exempts(heads.evicted > 0, {"exemption.merge_heads_evicted"}))
        return absl::OkStatus();
      return CheckFates("a text of " + id, {expected.texts.added, expected.texts.doubted, {}},
                        TextsOf(heads));
    }
    RETURN_IF_ERROR(CheckFates("a text of " + id, expected.texts, TextsOf(heads)));
    Names texts;
    for (const Head& head : heads.all) {
      if (head.deleted) continue;
      stage_.world().Note({}, base::Checksum64(head.document));
      const std::string_view text = FindField(head.document, "text")->string();
      if (!texts.emplace(text).second) return absl::InternalError("a needless conflict in " + id);
      const auto vector = FindField(head.document, "vector");
      if (vector ? *vector != VectorOf(text).ref() : text != id)
        return absl::InternalError("a text has lost its vector in " + id);
      if (!expected.was_forgotten)
        RETURN_IF_ERROR(CheckFates("a tag of " + id, expected.tags, TagsOf(head.document)));
      marks::Sometimes(StoreOf(head.rev.node) == 0, {"hub.fields_merged"});
    }
    ASSIGN_OR_RETURN(auto shown, view.Get(fiber, Value(id)));
    if (!shown) return absl::OkStatus();
    RETURN_IF_ERROR(view.Annotate(fiber, {&*shown, 1}));
    marks::Sometimes(!shown->conflicts.empty(), {"memory.conflict_shown"});
    if (shown->conflicts.size() + 1 == heads.all.size()) return absl::OkStatus();
    return absl::InternalError("a hidden conflict in " + id);
  }

  sim::Stage& stage_;
  base::SequentialRandom random_{stage_.seed()};
  HubOperator admin_{stage_, random_};
  Fleet fleet_{stage_,
               random_,
               {.turn_ms = 150,
                .power_loss_ms = 20,
                .clock_step_ms = 400'000,
                .encrypts = random_.Below(2) == 0}};
  bool is_merging_ = random_.Below(3) != 0;
  bool has_new_program_ = false;
  std::string filtered_token_;
  std::map<std::string, Expected> expected_;  // by id
  std::map<std::string, std::vector<Head>> first_heads_;
  int64_t serial_ = 0;
};

}  // namespace

sim::RunOptions MergeRun() { return sim::DirectedBy<MergeUniverse>("merge", Fleet::Faults()); }

}  // namespace lockstep::docs
