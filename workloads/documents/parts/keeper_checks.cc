// VectorIndexes with its keepers and its cache, while searches, writes, stops and crashes overlap.
#include <algorithm>
#include <array>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/vector/vector_indexes.h"
#include "framework/base/marks.h"
#include "workloads/documents/parts/checks.h"
#include "workloads/documents/parts/fiber_threads.h"

namespace lockstep::docs::queries {
namespace {

// Its reads take time, so that other fibers run between them.
class SlowView final : public machine::StoreView {
 public:
  SlowView(std::shared_ptr<const StoreView> view, Duration pause)
      : view_(std::move(view)), pause_(pause) {}

  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key) const override {
    fiber.SleepFor(pause_);
    return view_->Get(fiber, column, key);
  }
  std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override {
    return std::make_unique<Steps>(view_->NewIterator(column), pause_);
  }

 private:
  struct Steps final : machine::Iterator {
    Steps(std::unique_ptr<Iterator> inner, Duration each) : at(std::move(inner)), pause(each) {}
    void Seek(Fiber& fiber, std::string_view to) override { at->Seek(fiber, to); }
    void SeekBefore(Fiber& fiber, std::string_view to) override { at->SeekBefore(fiber, to); }
    void Next(Fiber& fiber) override {
      fiber.SleepFor(pause);
      at->Next(fiber);
    }
    void Previous(Fiber& fiber) override { at->Previous(fiber); }
    bool Valid() const override { return at->Valid(); }
    std::string_view key() const override { return at->key(); }
    std::string_view value() const override { return at->value(); }
    absl::Status status() const override { return at->status(); }

    const std::unique_ptr<Iterator> at;
    const Duration pause;
  };

  const std::shared_ptr<const StoreView> view_;
  const Duration pause_;
};

// The documents share a few places on a line. A graph never has so many nodes that it prunes
// links, so its search is exact.
class KeeperTrial final {
 public:
  explicit KeeperTrial(Rig& rig) : rig_(rig) {}
  ~KeeperTrial() { Crash(); }

  void Check() {
    for (int32_t id = 0; id < kDocuments; ++id) Put(id, 1 + id % last_place_);
    for (int32_t length = 3; length < 3 + other_lengths_; ++length)
      store_.Write(
          InsertOp("c", {Term::Object({{"_id", 1000 + length},
                                       {"v", Term::Array(Terms(static_cast<size_t>(length), 1))}})
                             .document()}));
    store_.Write(*CreateIndexOp("c", {{"indexed", 1}}, {}));
    CreateIndex();
    Start();
    if (trial_.OneIn(2))
      trial_.Same("documents of a new graph", Settle(), kDocuments + other_lengths_);
    for (int turn = 0; turn < 50 && trial_.verdict().ok(); ++turn) TakeTurn();
    if (trial_.OneIn(2)) FailKeeper();
    Stop();
  }

 private:
  static constexpr int32_t kDocuments = 96;
  static constexpr int32_t kPlacesMax = 26;
  static constexpr std::chrono::milliseconds kPatience{2000};

  void TakeTurn() {
    rig_.fiber.SleepFor(Microseconds(rig_.Below(500)));
    const int32_t choice = rig_.Below(32);
    if (choice < 14) return Change();
    if (choice < 24) return SearchConcurrently();
    if (choice < 26) return SearchWithFailingReads();
    if (choice == 26) return Reload();
    if (choice == 27) return ReplaceIndex();
    if (choice == 28) Stop();
    if (choice <= 29) return Start();
    store_.Trim();
    indexes_->OnState(*store_.state());
  }

  void Put(int32_t id, int32_t place) {
    places_[id] = place;
    store_.Write(ReplaceOp("c", {{"_id", id}},
                           {{"v", Value::Array({place, 0})},
                            {"w", Value::Array({-place, 0})},
                            {"indexed", id % 7},
                            {"plain", id % 7}},
                           {.upsert = true}));
  }

  // Moves or deletes one document, or moves all of one place to a new one.
  void Change() {
    const int32_t place = std::next(places_.begin(), rig_.Below(places_.size()))->second;
    const int32_t id = rig_.Below(kDocuments);
    if (last_place_ < kPlacesMax && !trial_.OneIn(3)) {
      ++last_place_;
      for (const auto& [other, at] : places_) {
        if (at == place) Put(other, last_place_);
      }
    } else if (trial_.OneIn(3)) {
      places_.erase(id);
      store_.Write(DeleteOp("c", {{"_id", id}}, false));
    } else {
      Put(id, place);
    }
    if (trial_.OneIn(8)) store_.Trim();
    indexes_->OnState(*store_.state());
  }

  void CreateIndex() {
    store_.Write(*CreateIndexOp("c", {{"v", "vector:euclidean"}}, {.name = "v"}));
    store_.AwaitIndexes();
    index_ = *store_.state()->catalog->Find("c")->Index("v");
  }

  ReadStateRef State() {
    auto state = std::make_shared<ReadState>(*store_.state());
    if (trial_.OneIn(2))
      state->view = std::make_shared<SlowView>(state->view, Microseconds(1 + rig_.Below(50)));
    state->vectors = indexes_.get();
    return state;
  }

  void Crash() {
    if (platform_) platform_->threads.Cancel();
    indexes_.reset();
  }

  void Start() {
    Crash();
    platform_.emplace(rig_.environment, files_);
    indexes_ = std::make_unique<VectorIndexes>(GraphFiles("s", nullptr, *platform_),
                                               [this] { return State(); });
  }

  void Stop() {
    indexes_->Stop();
    trial_.Same("wait after a stop", Term::Of(Wait(index_).status()), Term::Refusal("E_CLOSED"));
    trial_.Expect(!AskGraph(index_), "a stopped graph answers");
    trial_.Expect(files_.contents.size() == files_.contents.count(GraphPath()),
                  "the graph of a dropped index stays");
    Rest();
    trial_.Expect(platform_->threads.size() == 0, "a thread outlives the stop");
  }

  std::string GraphPath() const { return "s/vectors/" + std::to_string(index_.id) + ".graph"; }
  // Until all searches have ended, and the keeper is idle.
  void Rest() { rig_.fiber.SleepFor(Milliseconds(300)); }

  absl::StatusOr<VectorIndexes::Progress> Wait(const IndexDefinition& index, Sequence ahead = 0) {
    const ReadStateRef state = store_.state();
    const MonoTime deadline = rig_.fiber.now() + kPatience;
    auto progress = indexes_->WaitFor(state->catalog->Find("c")->id, index,
                                      state->state.sequence + ahead, kPatience);
    const bool times_out = progress.ok() && ahead > 0;
    trial_.Same("timeout of a wait for a graph", rig_.fiber.now() >= deadline, times_out);
    if (progress.ok()) trial_.Same("readiness of a graph", progress->is_ready, !times_out);
    return progress;
  }

  std::optional<VectorCandidates> AskGraph(const IndexDefinition& index) {
    const ReadStateRef state = store_.state();
    return indexes_->Search(rig_.fiber, {*state, *state->catalog->Find("c"), index, {1, 0}, 1, 8})
        .value();
  }

  // Returns how many documents this process has added in builds.
  int32_t Settle() {
    const auto progress = Wait(index_);
    if (!rig_.Ok(progress.status())) return 0;
    const auto found = AskGraph(index_);
    trial_.Expect(found && found->nearest.size() == 1 && found->changed.empty(),
                  "a graph that is called ready is behind");
    trial_.Expect(files_.contents.contains(GraphPath()), "a built graph is not saved");
    rig_.Ok(Wait(index_, 1).status());
    return static_cast<int32_t>(progress->documents_added);
  }

  // Only 16 lengths have a graph.
  void Reload() {
    Settle();
    Stop();
    Start();
    trial_.Same("documents that a saved graph lacks", Settle(), std::max(0, other_lengths_ - 15));
    marks::Reach({"docs.graph_reloaded"});
  }

  void ReplaceIndex() {
    const IndexDefinition old = index_;
    AskGraph(old);
    store_.Write(IndexOp(Operation::Kind::kDropIndex, "c", "v"));
    if (trial_.OneIn(2)) indexes_->OnState(*store_.state());
    CreateIndex();
    indexes_->OnState(*store_.state());
    trial_.Expect(absl::IsCancelled(Wait(old, 1).status()) && !AskGraph(old),
                  "a dropped index lives on");
  }

  void FailKeeper() {
    Settle();
    if (trial_.OneIn(2)) Start();
    if (trial_.OneIn(2)) files_.contents.clear();
    Put(0, ++last_place_);
    store_.rows().failing_read = store_.rows().reads + 1 + rig_.Below(2);
    indexes_->OnState(*store_.state());
    trial_.Expect(Wait(index_).status() == FaultyRows::Fault() && !AskGraph(index_),
                  "a graph hides a failed read");
    SearchConcurrently();
  }

  // The search returns the store's refusal, or else judges the answer.
  std::function<Term(Fiber&)> DrawSearch() {
    const int32_t wanted = rig_.Below(kPlacesMax);
    const int32_t least = trial_.Pick(std::array{0, 0, 1, 6});
    const Term filter =
        least == 0 ? Document()
                   : Document{{trial_.OneIn(2) ? "indexed" : "plain", Document{{"$gte", least}}}};
    const FindOptions options{.near = trial_.OneIn(4) ? Document{{"w", Value::Array({-wanted, 0})}}
                                                      : Document{{"v", Value::Array({wanted, 0})}},
                              .metric = Metric::kEuclidean,
                              .skip = rig_.Below(2),
                              .limit = trial_.Pick(std::array{1, 1, 1, 2, 3, 0}),
                              .exact = trial_.OneIn(3),
                              .candidates = 1};
    std::vector<int64_t> distances;
    for (const auto& [id, place] : places_) {
      if (id % 7 >= least) distances.push_back(std::abs(place - wanted));
    }
    std::ranges::sort(distances);
    if (options.limit > 0)
      distances.resize(
          std::min(distances.size(), static_cast<size_t>(options.skip + options.limit)));
    const Term expected = Term::Array(Slice(Term::List(distances).items(), options.skip));
    return [=, this, state = State()](Fiber& fiber) -> Term {
      Term found = FindIn(fiber, state, filter, options);
      if (found.is_refusal()) return found;
      const auto distance = [&](const Term& one) {
        return Term(std::abs(one["v"]["0"].whole() - wanted));
      };
      return trial_.Same("distances", Term::Array(Mapped(found.items(), distance)), expected);
    };
  }

  void SearchConcurrently() {
    for (const Duration delay : {Duration(0), Microseconds(rig_.Below(3000))}) {
      platform_->threads.Spawn("search", [this, delay, search = DrawSearch()](Fiber& fiber) {
        fiber.SleepFor(delay);
        trial_.Same("outcome of a search", search(fiber), true);
      });
    }
  }

  void SearchWithFailingReads() {
    Settle();
    const auto search = DrawSearch();
    trial_.Same("outcome of a search", store_.Insist([&] { return search(rig_.fiber); }), true);
  }

  Rig& rig_;
  Trial& trial_ = rig_.trial;
  ScratchStore store_{rig_};
  const int32_t other_lengths_ = trial_.OneIn(4) ? 17 : 0;
  int32_t last_place_ = 8 + rig_.Below(5);
  std::map<int32_t, int32_t> places_;  // by id
  IndexDefinition index_;
  MemoryFiles files_;
  std::optional<FiberPlatform> platform_;
  std::unique_ptr<VectorIndexes> indexes_;
};

}  // namespace

void CheckVectorIndexes(Rig& rig) { KeeperTrial(rig).Check(); }

}  // namespace lockstep::docs::queries
