// SyncRun of runs.h.
#include <algorithm>
#include <deque>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <numeric>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "docs-memory/hub/hub_node.h"
#include "docs-memory/hub/hub_push.h"
#include "docs-memory/hub/token.h"
#include "workloads/documents/edge_disks.h"
#include "workloads/documents/event_listener.h"
#include "workloads/documents/hub_operator.h"
#include "workloads/documents/hub_watch.h"
#include "workloads/documents/hub_writer.h"
#include "workloads/documents/repeated_requests.h"
#include "workloads/documents/runs.h"
#include "workloads/documents/sync_edge.h"
#include "workloads/documents/workload_universe.h"

namespace lockstep::docs {
namespace {

constexpr Duration kDisastersLast = Seconds(12);
constexpr Duration kConvergenceLimit = Seconds(300);
// Of all stores together, once all is healed. Who has nothing to say and hears nothing new waits.
constexpr uint64_t kRequestsToRest = 20'000;

sim::FaultProfile Profile(bool operator_mistakes) {
  sim::FaultProfile profile = PowerLossProfile();
  // Media that fail end a store for good; this is about what can be survived.
  profile.damage_every_ns.on_ppm = profile.lost_node_every_ns.on_ppm = 0;
  profile.disk_swap_every_ns.on_ppm = 0;
  return operator_mistakes ? sim::WithOperatorMistakes(profile) : profile;
}

class Universe final {
 public:
  Universe(sim::Stage& stage, const SyncRunOptions& options) : stage_(stage), options_(options) {
    retains_ = traits_.Below(2) == 0 || wakes_late();
    if (retains_) oracle_.ExpectRetention();
    if (traits_.Below(4) == 0) {
      backup_at_ = 3 + traits_.Below(10);
      restore_at_ = backup_at_ + 3 + traits_.Below(15);
    }
    if (restores_often()) {
      backup_at_ = 2;
      restore_at_ = 4;
    }
    const size_t count = 2 + random_.Below(4);
    for (size_t i = 0; i < count; ++i) AddEdge(i, count);
    operator_ = AddMachine(150, "operator");
    if (situation_ % 3 == 0) listening_ = AddMachine(160, "listener");
  }

  void Run() {
    stage_.set_after_step([this] { Look(); });
    cluster_.Start();
    operator_->Boot([this](Fiber& fiber, runtime::Environment& env) { Operate(fiber, env); });
    for (auto& edge : edges_) {
      BootEdge(*edge);
      PlanTrouble(*edge);
      if (situation_ % 13 == 5) disks_.Damage(*edge, extent());
      if (hangs()) disks_.Hang(*edge);
      if (restores_often()) HoldAnswers(*edge);
    }
    PlanDisks();
    // Until its upgrade is finished, a hub forgets request ids when its time jumps by a day.
    const bool forgets_ids = mixes_versions() && world_.rates().wrong_clock_every_ns > 0;
    if (has_writers() && !forgets_ids) BootWriters();
    if (jumps()) PlanJump();
    if (listening_ != nullptr) {
      listening_->Boot([this](Fiber& fiber, runtime::Environment& env) {
        listener_.Live(fiber, env, admin_.TokenOf("ours"));
      });
    }
    stage_.RunFor(kDisastersLast);
    if (stage_.has_failed()) return;
    Heal();
    const sim::VirtualTime limit = world_.now() + kConvergenceLimit;
    if (!stage_.RunUntil(limit, [this] { return AllQuiet(); })) Fail(DescribeNoise());
    if (!stage_.RunUntil(limit, [this] { return is_audited_; }))
      Fail("the hub does not tell its state");
    for (auto& edge : edges_) edge->Compare(&truths_[edge->plan().tenant]);
    const auto compared = [this] {
      return std::all_of(edges_.begin(), edges_.end(),
                         [](const auto& edge) { return edge->is_compared(); });
    };
    if (!stage_.RunUntil(limit, compared)) Fail(DescribeNoise());
    // Its oracles count their exemptions between events.
    marks::Counts* const earlier = marks::Listen(&world_.marks());
    CheckHub(limit);
    marks::Listen(earlier);
    if (listening_ != nullptr) CheckListener(limit);
    if (shares_indexes() && world_.marks().contains(kMarkApiWrite.name)) CheckIndexes(limit);
    CountTotals();
  }

 private:
  sim::Cluster& AddHub() {
    FitDisasters();
    sim::ClusterShape shape;
    shape.mixes_versions = mixes_versions();
    shape.log_segment_bytes = 64 * 1024;
    shape.log_bytes_retained = 32 * 1024;
    return stage_.AddCluster(shape, [this](replica::NodeOptions& node) {
      const bool agrees_at_once = has_writers() && !mixes_versions();  // on the protocol version
      node.is_new_cluster = agrees_at_once;
      HubServiceOptions service;
      service.admin_token_hash = TokenHash(HubOperator::kToken);
      RepeatHubRequests(stage_, node);
      watch_.Configure(node, service);
      if (agrees_at_once) node.initial_machine_version = kHubPushRulesVersion;
    });
  }

  // The hub again and again, from the same backup.
  bool restores_often() const { return situation_ % 7 == 2; }

  // Of what goes bad on disks of stores.
  EdgeDisks::Extent extent() const {
    return situation_ % 4 == 0 ? EdgeDisks::Extent::kTable : EdgeDisks::Extent::kSector;
  }

  // Disks of stores, just before the power fails, while the hub is told all the time.
  bool hangs() const { return situation_ % 13 == 9; }

  // Stores, to where others were, and to where they were themselves some time ago.
  bool copies() const { return situation_ % 17 == 0 && situation_ % 13 != 5; }

  // Disks of stores read and write elsewhere now and then.
  bool misdirects() const { return situation_ % 19 == 8; }

  // Disks of stores have no room for what stores write of themselves.
  bool pinches() const { return situation_ % 43 == 4; }

  // There are documents that are read as BSON only. (Who listens is told in JSON.)
  bool outgrows_json() const { return situation_ % 5 == 4 && situation_ % 3 != 0; }

  // What only some universes have besides: drawn by its name, so that all others stay as they are.
  // `key`: one with which those have none of it whose seeds are kept in tests.
  bool Has(std::string_view what, uint64_t key, uint64_t one_in) const {
    return base::KeyedDraw(situation_, what, key, 0) % one_in == 0;
  }

  // The operator erases documents. (Of backups, and of stores that go back, they would come back.)
  bool erases() const { return Has("docs.erases", 12587, 4) && restore_at_ == 0 && !copies(); }

  // The hub comes back empty.
  bool wipes() const { return Has("docs.wipes", 0, 3); }

  // The hub is restored without a new epoch. Only stores can detect that, so nobody else takes
  // part.
  bool rolls_back() const {
    return restore_at_ != 0 && !restores_often() && !wipes() && listening_ == nullptr &&
           !has_writers();
  }

  // Hub and stores have schemas, which differ and change.
  bool has_rules() const { return Has("docs.rules", 1525, 6); }

  // Documents have fields whose names protocol 1 does not know.
  bool has_foreign() const { return Has("docs.foreign", 25590, 8); }

  // Some documents have ended when they are written, by an index of every store.
  bool ends() const { return Has("docs.ends", 882, 12); }

  // A store that writes nothing is away for long again and again, and then its power fails.
  bool wakes_late() const { return Has("docs.wakes_late", 157, 8) && !copies(); }

  // Where a store and its copy are at first, there is no network.
  bool travels() const { return copies() && Has("docs.travels", 51, 2); }

  // Disks of stores hang for a moment, while the hub is restored again and again.
  bool stalls() const { return restores_often() && Has("docs.stalls", 109, 2); }

  bool has_writers() const { return options_.hub_writers; }
  // Nodes of the hub start as the older release now and then.
  bool mixes_versions() const { return has_writers() && situation_ % 10 == 7; }
  // All clocks of the hub are an hour to two years ahead for some seconds.
  bool jumps() const { return has_writers() && situation_ % 5 == 3; }
  bool shares_indexes() const { return has_writers() && situation_ % 2 == 0; }

  void BootWriters() {
    ledger_.has_older_members = mixes_versions();
    for (uint64_t i = 0; i < 3; ++i) {
      const std::string name = absl::StrCat("h", i, "_");
      // A restore takes acknowledged increments back.
      HubWriter& writer = writers_.emplace_back(stage_, name, situation_ * 37 + i, restore_at_ == 0,
                                                oracle_, watch_, ledger_);
      AddMachine(180 + i, name)->Boot([this, &writer](Fiber& fiber, runtime::Environment& env) {
        writer.Live(fiber, env, admin_.TokenOf("ours"));
        fiber::Event().Wait(fiber);
      });
    }
  }

  // The stores of a tenant get the same indexes, and follow a creation and a drop.
  void CheckIndexes(sim::VirtualTime limit) {
    const auto agree = [this](bool has_last) {
      for (size_t i = 0; i < edges_.size(); ++i) {
        const bool is_ours = edges_[i]->plan().tenant == "ours";
        if (indexers_[i].indexes().contains("last") != (is_ours && has_last)) return false;
        if (is_ours && indexers_[i].indexes() != indexers_[0].indexes()) return false;
      }
      return true;
    };
    indexers_[0].Toggle("last");
    if (!stage_.RunUntil(limit, [&] { return agree(true); })) Fail("the stores' indexes differ");
    stage_.RunFor(Seconds(5));
    indexers_[1].Toggle("last");
    if (!stage_.RunUntil(limit, [&] { return agree(false); })) Fail("a dropped index stays");
  }

  // The profile's intervals are for a minute.
  void FitDisasters() {
    sim::FaultRates& rates = world_.rates();
    for (uint64_t sim::FaultRates::*interval :
         {&sim::FaultRates::partition_every_ns, &sim::FaultRates::clog_every_ns,
          &sim::FaultRates::slow_disk_every_ns, &sim::FaultRates::hung_disk_every_ns,
          &sim::FaultRates::clock_step_every_ns, &sim::FaultRates::kill_every_ns,
          &sim::FaultRates::cluster_power_loss_every_ns, &sim::FaultRates::pause_every_ns,
          &sim::FaultRates::wrong_flags_every_ns, &sim::FaultRates::moved_directory_every_ns,
          &sim::FaultRates::cloned_disk_every_ns, &sim::FaultRates::wrong_clock_every_ns}) {
      rates.*interval /= 5;
    }
    if (jumps()) rates.wrong_clock_every_ns = rates.clock_step_every_ns = 0;
  }

  void SetHubClocks(Duration error) {
    for (const auto& node : cluster_.nodes()) node->clock().StepWall(error - hub_clock_error_);
    hub_clock_error_ = error;
  }
  void PlanJump() {
    stage_.PlanFault("nemesis.hub_clocks", *operator_, UpTo(rare_, 500, 4000), [this] {
      if (hub_clock_error_ > Duration(0)) return SetHubClocks(Duration(0));
      if (watch_.times().may_go_back) SetHubClocks(Seconds(int64_t{3600} << rare_.Below(15)));
      PlanJump();
    });
  }
  void CheckJumpIsUndone() {
    const int64_t latest_ms = (sim::TrueWallTime(world_) + Seconds(120)).ns / 1'000'000;
    if (watch_.times().last_ms > latest_ms) Fail("the hub keeps the time of its wrong clocks");
    if (watch_.times().last_expiry_ms > latest_ms) Fail("the hub deleted by its wrong clocks");
  }

  sim::SimNode* AddMachine(uint64_t id, const std::string& name) {
    return &stage_.AddHost({NodeId(id), name});
  }

  // The last of several is of another tenant, with documents of the same names.
  void AddEdge(size_t i, size_t count) {
    EdgePlan plan;
    plan.name = absl::StrCat("e", i);
    plan.tenant = count > 2 && i + 1 == count ? "other" : "ours";
    plan.hub = HubAddresses();
    std::rotate(plan.hub.begin(), plan.hub.begin() + static_cast<int64_t>(i % 3), plan.hub.end());
    plan.speaks_json = random_.Below(2) == 0;
    plan.pull_count = static_cast<int64_t>(1 + random_.Below(6));
    plan.push_count = 1 + random_.Below(6);
    plan.outgrows_json = outgrows_json();
    plan.goes_deep = plan.speaks_json ? outgrows_json() : random_.Below(3) == 0;
    // (What everybody writes to all the time is never deleted for long.)
    if (retains_) plan.documents += static_cast<int>(traits_.Below(20));
    plan.expires = retains_ && traits_.Below(2) == 0;
    plan.has_private = hangs();
    // (It pushes to another node while it still waits for what the first one says: HoldAnswers.)
    if (restores_often()) {
      plan.timeout = Seconds(1);
      plan.live_wait = Seconds(4);
    }
    if (traits_.Below(4) == 0)
      plan.filter = Document{{"body.n", Value(Document{{"$lt", Value(int64_t{500})}})}};
    // (A copy is synced in the scope of what it is a copy of.)
    if (copies() && !edges_.empty()) plan.filter = edges_[0]->plan().filter;
    // (A copy has the schema of what it is a copy of.)
    if (has_rules() && (i % 2 == 0 || copies())) plan.n_max = 800;
    plan.has_foreign = has_foreign();
    plan.ends = ends();
    plan.makes_mistakes = options_.operator_mistakes;
    if (shares_indexes()) plan.indexer = &indexers_.emplace_back(situation_ * 41 + i);
    if (wakes_late() && i == 0) {
      plan.only_reads = true;
      plan.pull_count = 1;
    }
    sim::SimNode* const node = AddMachine(101 + i, plan.name);
    edges_.push_back(
        std::make_unique<SyncEdge>(stage_, plan, stage_.seed() * 31 + i, *node, oracle_, watch_));
    SyncEdge* const edge = edges_.back().get();
    node->set_on_exit([this, edge] { BootLater(*edge); });
  }

  void BootEdge(SyncEdge& edge) {
    stage_.Boot(edge.node(), [this, &edge](Fiber& fiber, runtime::Environment& environment) {
      edge.Live(fiber, environment, admin_.TokenOf(edge.plan().tenant));
      return absl::OkStatus();
    });
  }
  void BootLater(SyncEdge& edge) { stage_.BootLater(edge.node(), UpTo(random_, 1, 800)); }

  // Power, the network and the clock of one device.
  void PlanTrouble(SyncEdge& edge) {
    stage_.PlanFault("nemesis.edge", edge.node(), UpTo(random_, 100, 2500), [this, &edge] {
      if (stage_.Happens("nemesis.edge_full", traits_.Below(6) == 0)) disks_.Fill(edge, traits_);
      if (options_.operator_mistakes && stage_.Happens("nemesis.edge_clock", rare_.Below(8) == 0)) {
        marks::Reach({"edge.clock_wrong"});
        SetClockWrong(edge.node(), rare_);
      }
      switch (stage_.Choose("nemesis.edge_kind", random_, 4)) {
        case 0:
          edge.node().PowerLoss();
          stage_.Count({"edge.power_loss"});
          BootLater(edge);
          break;
        case 1:
        case 2:
          GoOffline(edge);
          break;
        default:
          edge.node().clock().StepWall(Seconds(
              static_cast<int64_t>(stage_.Choose("nemesis.edge_step", random_, 600)) - 200));
      }
      PlanTrouble(edge);
    });
  }

  // What goes wrong with disks of stores in this universe.
  void PlanDisks() {
    for (size_t i = 0; i < edges_.size(); ++i) {
      if (copies()) disks_.Copy(*edges_[i], *AddMachine(170 + i, absl::StrCat("b", i)));
      if (misdirects()) disks_.Misdirect(*edges_[i]);
      if (stalls()) disks_.Stall(*edges_[i]);
      if (pinches()) disks_.Pinch(*edges_[i]);
    }
    if (travels())
      disks_.set_on_copied([this](SyncEdge& one, SyncEdge& other) { Travel(one, other); });
  }

  // Both are used until both come back, with clocks that stand behind what they have seen.
  void Travel(SyncEdge& one, SyncEdge& other) {
    for (SyncEdge* const edge : {&one, &other}) {
      CutOff(edge->node());
      edge->node().clock().StepWall(Seconds(-300));
    }
    stage_.After(one.node(), UpTo(rare_, 1000, 2000), [this, &one, &other] {
      GoOnline(one.node());
      GoOnline(other.node());
    });
  }

  void Interrupt(SyncEdge& edge) {
    if (!edge.is_comparing() || !edge.node().running() || interruptions_left_ == 0) return;
    if (!stage_.Happens("nemesis.edge_interrupt", rare_.Below(3) == 0)) return;
    if (stage_.is_healed()) --interruptions_left_;
    stage_.Count({"edge.comparison_interrupted"});
    edge.node().PowerLoss();
    BootLater(edge);
  }

  // What one of the hub's nodes says comes late: by then the hub may be another.
  void HoldAnswers(SyncEdge& edge) {
    stage_.PlanFault("nemesis.edge_clog", edge.node(), UpTo(rare_, 500, 4000), [this, &edge] {
      const sim::HostId from = cluster_.nodes()[rare_.Below(cluster_.nodes().size())]->host();
      cluster_.network().Clog(from, edge.node().host(), UpTo(rare_, 1000, 3500));
      HoldAnswers(edge);
    });
  }

  // From the hub's nodes, or from the other ones.
  void CutOff(const sim::SimNode& host) {
    for (const auto& node : cluster_.nodes()) {
      if (node.get() != &host) cluster_.network().CutBoth(host.host(), node->host());
    }
  }
  void GoOffline(SyncEdge& edge) {
    CutOff(edge.node());
    const auto ms = static_cast<int64_t>(stage_.Choose("nemesis.edge_cut_lasts", random_, 4000));
    stage_.After(edge.node(), Milliseconds(100 + ms), [this, &edge] { GoOnline(edge.node()); });
  }
  void GoOnline(const sim::SimNode& host) {
    for (const auto& node : cluster_.nodes()) {
      cluster_.network().Restore(host.host(), node->host());
      cluster_.network().Restore(node->host(), host.host());
    }
  }

  void Heal() {
    SetHubClocks(Duration(0));
    requests_max_ = Requests() + kRequestsToRest;
    stage_.Heal();
    for (SyncIndexer& indexer : indexers_) indexer.Calm();
    for (auto& edge : edges_) {
      edge->node().disk().set_capacity(kRoomyDiskBytes);
      GoOnline(edge->node());
    }
  }

  bool AllQuiet() const {
    if (!std::all_of(writers_.begin(), writers_.end(), std::mem_fn(&HubWriter::is_done)))
      return false;
    return std::all_of(edges_.begin(), edges_.end(),
                       [](const auto& edge) { return edge->is_quiet(); });
  }
  uint64_t Requests() const {
    return std::accumulate(edges_.begin(), edges_.end(), uint64_t{0},
                           [](uint64_t sum, const auto& edge) { return sum + edge->requests(); });
  }
  // Who is not done, and what is pending there.
  std::string DescribeNoise() const {
    std::string text = "no rest:";
    for (const auto& edge : edges_) {
      if (!edge->is_quiet() || (is_audited_ && !edge->is_compared()))
        absl::StrAppend(&text, " ", edge->plan().name, " (", edge->noise(),
                        edge->node().running() ? "" : ", not running", ")");
    }
    return absl::StrCat(text, "; hub: ", cluster_.DescribeProgress());
  }

  void Look() {
    for (const auto& edge : edges_) {
      if (edge->is_broken()) disks_.Replace(*edge);
      if (wakes_late()) Interrupt(*edge);
    }
    if (stage_.is_healed() && Requests() > requests_max_) Fail(DescribeNoise());
  }

  // The hub's operator makes tokens, tries doors that must be locked, and reads everything at last.
  void Operate(Fiber& fiber, runtime::Environment& environment) {
    admin_.MakeTokens(fiber, environment);
    // (Before there is a backup.)
    if (erases() || has_rules()) admin_.MakeKeeperToken(fiber, environment);
    if (retains_) SetPolicy(fiber, environment);
    uint64_t round = 0;
    while (!stage_.is_healed() || !AllQuiet()) {
      admin_.TryDoor(fiber, environment);
      fiber.SleepFor(Milliseconds(300));
      ++round;
      if (!stage_.is_healed() && stage_.TakesTurn(operator_->id().value()))
        Govern(fiber, environment);
      if (round == backup_at_) admin_.Insist(fiber, environment, "/test/backup", "{}");
      if (round != restore_at_ || !stage_.Happens("nemesis.hub_restore")) continue;
      if (restores_often()) LeaveBehind();
      const char* const restore = wipes() ? "/test/wipe" : "/test/restore";
      admin_.Insist(fiber, environment, rolls_back() ? "/test/rollback" : restore, "{}");
      if (stage_.is_healed())
        fiber.SleepFor(4 *
                       sim::Stage::kStep);  // until the stores no longer report that they are quiet
      if (restores_often() && !stage_.is_healed()) restore_at_ = round + 2 + rare_.Below(5);
    }
    // (What a store pushed before it went back may still be under way within the hub.)
    // After a rollback, a store looks quiet until its long poll ends.
    if (copies() || rolls_back()) fiber.SleepFor(Seconds(20));
    // Any command shows the hub's time.
    if (jumps()) admin_.Insist(fiber, environment, "/v1/revision-clock", R"({"at_least_ms": 0})");
    // (What ends soon ends first.)
    for (int i = 0; i < 20 && admin_.HasEnding(fiber, environment); ++i) fiber.SleepFor(Seconds(1));
    while (!AllQuiet()) fiber.SleepFor(Milliseconds(300));
    for (const char* tenant : {"ours", "other"})
      truths_[tenant] = admin_.ReadTruth(fiber, environment, tenant);
    if (retains_) admin_.ProbePurgedTombstones(fiber, environment, "ours");
    is_audited_ = true;
  }

  // What the operator does to the documents of others.
  void Govern(Fiber& fiber, runtime::Environment& environment) {
    const auto ours = watch_.ever().find("ours");
    if (erases() && governing_.Below(5) == 0 && ours != watch_.ever().end()) {
      const auto& documents = ours->second.documents;
      const auto one = static_cast<int64_t>(governing_.Below(documents.size()));
      admin_.Erase(fiber, environment, std::string(std::next(documents.begin(), one)->first));
    }
    if (!has_rules() || governing_.Below(5) != 0) return;
    const auto n_max = static_cast<int64_t>(500 + governing_.Below(700));
    if (n_max > 1000) return admin_.SetSchema(fiber, environment, "{}");
    watch_.WillSetSchema("ours", n_max);
    admin_.SetSchema(fiber, environment, ToJson(SchemaOf(n_max)));
  }

  void SetPolicy(Fiber& fiber, runtime::Environment& environment) {
    const uint64_t tombstones = 300 + traits_.Below(1200);
    const uint64_t history = 500 + traits_.Below(4000);
    const std::string policy =
        absl::StrCat(R"({"tombstones_ms": )", tombstones, R"(, "node_ttl_ms": )",
                     150 + traits_.Below(tombstones - 150), R"(, "history_ms": )", history,
                     R"(, "versions_max": 11})");
    admin_.Insist(fiber, environment, "/v1/retention", policy);
  }

  // One of the nodes does not hear of what is to come for a while, and others may ask it.
  void LeaveBehind() {
    const sim::SimNode& left = *cluster_.nodes()[rare_.Below(cluster_.nodes().size())];
    if (stage_.is_healed() || !stage_.Happens("nemesis.hub_node_cut", rare_.Below(3) != 0)) return;
    CutOff(left);
    stage_.After(*operator_, UpTo(rare_, 200, 2000), [this, &left] {
      // (By then all links are restored but those of who stays broken.)
      if (!stage_.is_healed()) GoOnline(left);
    });
  }

  void CheckHub(sim::VirtualTime limit) {
    if (jumps()) CheckJumpIsUndone();
    oracle_.ExpectRevisionLead(watch_.times().revision_lead_ms);
    for (const char* tenant : {"ours", "other"}) {
      const auto ever = watch_.ever().find(tenant);
      const HubTruth nothing;
      if (!stage_.has_failed()) {
        Fail(oracle_.CheckTruth(tenant, truths_[tenant],
                                ever == watch_.ever().end() ? nothing : ever->second));
      }
    }
    if (ends() && !stage_.has_failed()) Fail(CheckEnded());
    for (const auto& [version, head] : watch_.undone()) oracle_.Lost(head);
    for (const Head& head : watch_.expired_before_return()) oracle_.Lost(head);
    if (!stage_.has_failed()) Fail(oracle_.CheckNothingLost());
    if (stage_.has_failed() || !cluster_.must_converge()) return;
    // This also upgrades a member that the others refuse because it runs the older program.
    cluster_.StopClients();
    if (!stage_.RunUntil(limit, [this] { return cluster_.Converged(); }))
      return Fail(absl::StrCat("the hub is not whole: ", cluster_.DescribeProgress()));
    bool met_damage = false;  // (there is none here)
    if (const auto differ = cluster_.CompareStates(met_damage)) Fail(differ->verdict);
    if (const auto cloned = cluster_.CheckClone()) Fail(cloned->verdict);
  }

  // What ends by an index goes from the hub, too, if some store has both.
  std::string CheckEnded() const {
    for (const auto& edge : edges_) {
      if (!edge->plan().filter.empty()) continue;
      for (const auto& [id, one] : truths_.at(edge->plan().tenant).documents) {
        const Head& winner = one.heads.all[0];
        const auto end = winner.deleted ? std::nullopt : FindField(winner.document, "ends");
        if (end && end->int64() <= 1) return absl::StrCat("has ended, and the hub has it: ", id);
      }
    }
    return {};
  }

  void CheckListener(sim::VirtualTime limit) {
    HubTruth truth = truths_["ours"];
    // A slow listener may start over after a document has expired and its tombstone is purged.
    const auto is_gone = [this](const auto& document) {
      return document.second.heads.all[0].expires_ms != 0 &&
             watch_.HasPurged("ours", document.first);
    };
    const auto is_told = [&] {
      stage_.Count({"exemption.sync_tombstone_dropped"}, std::erase_if(truth.documents, is_gone));
      return listener_.Compare(truth).empty();
    };
    if (!stage_.RunUntil(limit, is_told))
      Fail(absl::StrCat("the listener ", listener_.Compare(truth)));
  }

  void Fail(const std::string& text) { stage_.Fail(text); }

  void CountTotals() {
    stage_.Count({"docs.written"}, oracle_.acknowledged());
    stage_.Count({"edge.request"}, Requests());
    stage_.Count({"hub.rejected"}, oracle_.rejected());
    stage_.Count({"hub.conflict"}, oracle_.conflicts());
    if (wipes()) stage_.Count({"hub.wiped"}, watch_.restored());
  }

  sim::Stage& stage_;
  const SyncRunOptions options_;
  sim::World& world_ = stage_.world();
  const uint64_t situation_ = stage_.seed() % kSyncVariantStep;
  base::SequentialRandom random_{stage_.seed() ^ 0x73796e63};
  base::SequentialRandom traits_{situation_ ^ 0x74726169};  // of what only some universes have
  base::SequentialRandom rare_{stage_.seed() ^ 0x72617265};
  base::SequentialRandom governing_{stage_.seed() ^ 0x676f7665};  // for Govern
  HubWatch watch_{stage_, HubOperator::kSpace};
  HubOperator admin_{stage_, random_};
  EventListener listener_{stage_, situation_ ^ 0x6c697374};
  sim::Cluster& cluster_ = AddHub();
  SyncOracle oracle_{watch_.past()};
  HubLedger ledger_;
  std::deque<HubWriter> writers_;
  std::deque<SyncIndexer> indexers_;  // by store
  std::map<std::string, HubTruth> truths_;
  bool retains_ = false;  // the hub forgets soon
  // Rounds of the operator; 0: never.
  uint64_t backup_at_ = 0;
  uint64_t restore_at_ = 0;
  uint64_t interruptions_left_ = 4;  // once all is healed
  uint64_t requests_max_ = 0;        // then
  Duration hub_clock_error_{0};
  bool is_audited_ = false;
  std::vector<std::unique_ptr<SyncEdge>> edges_;
  EdgeDisks disks_{stage_, rare_, [this](SyncEdge& edge) { BootLater(edge); }};
  sim::SimNode* operator_ = nullptr;
  sim::SimNode* listening_ = nullptr;  // in some universes
};

}  // namespace

sim::RunOptions SyncRun(const SyncRunOptions& options) {
  return sim::DirectedBy<Universe>("sync", Profile(options.operator_mistakes), options);
}

}  // namespace lockstep::docs
