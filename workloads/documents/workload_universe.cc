#include "workloads/documents/workload_universe.h"

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "sim/sim_network.h"
#include "workloads/documents/simulated_rows.h"

namespace lockstep::docs {
namespace {

class WorkloadUniverse final {
 public:
  WorkloadUniverse(const UniverseOptions& options, StoreWorkload& workload)
      : options_(options), workload_(workload) {
    store_options_.maintenance_interval = Milliseconds(50);
    store_options_.eager_flush = options_.seed % 2 == 0;
    store_options_.log_segment_bytes = uint64_t{256} << 10;
  }

  UniverseReport Run() {
    for (int life = 1; life <= options_.lives && report_.failure.empty(); ++life) {
      is_last_life_ = life == options_.lives;
      if (is_last_life_) world_.rates().power_loss_in_operation_ppm = 0;
      if (options_.operator_mistakes && life > 1) MakeMistake();
      node_.Boot([this](Fiber& fiber, runtime::Environment& environment) {
        Judge(Live(fiber, environment));
      });
      world_.RunFor(Draw(Milliseconds(options_.life_ms)));
      for (int second = 0; is_last_life_ && !is_over_ && second < 600; ++second)
        world_.RunFor(Seconds(1));
      node_.PowerLoss();
      world_.RunFor(Milliseconds(1));
    }
    if (!is_over_)
      report_.failure = absl::StrCat("seed ", options_.seed, ": the last life did not end");
    report_.checks = workload_.checks();
    report_.hash = world_.log().hash();
    return report_;
  }

 private:
  Duration Draw(Duration most) {
    return Duration(1 + random_.Below(static_cast<uint64_t>(most.count())));
  }

  // The errors of a process that has lost its power do not count.
  void Judge(const absl::Status& status) {
    if (status.ok() || !node_.process().alive() || std::exchange(is_over_, true)) return;
    report_.failure = absl::StrCat("seed ", options_.seed, ": ", status.ToString());
  }

  void MakeMistake() {
    ++report_.mistakes;
    switch (random_.Below(3)) {
      case 0:
        store_options_.eager_flush = random_.Below(2) == 0;
        store_options_.audit = random_.Below(2) == 0;
        store_options_.versions_max = static_cast<uint32_t>(random_.Below(4));
        store_options_.log_segment_bytes = uint64_t{16 << 10} << random_.Below(5);
        return;
      case 1:
        return SetClockWrong(node_, random_);
      default:
        return OpenWithoutRows();
    }
  }

  // The store must refuse, or rebuild everything from its log. The next life has the rows again.
  void OpenWithoutRows() {
    node_.Boot([this](Fiber& fiber, runtime::Environment& environment) {
      // A write that was under way may be in the rows only. This settles it for the workload.
      const absl::Status settled = OpenAndCheck(fiber, environment, "rows");
      if (!settled.ok()) return Judge(settled);
      Judge(OpenAndCheck(fiber, environment, absl::StrCat("empty", report_.mistakes)));
    });
    world_.RunFor(Seconds(10));
    node_.PowerLoss();
  }

  absl::Status OpenAndCheck(Fiber& fiber, runtime::Environment& environment,
                            const std::string& directory) {
    ASSIGN_OR_RETURN(const auto rows, OpenSimulatedRows(fiber, environment, node_, directory));
    // Maintenance would cut the log behind these rows, and so make them the store's.
    StoreOptions options = store_options_;
    options.maintenance_interval = Seconds(3600);
    const auto store = Store::Open(fiber, environment, *rows, options);
    if (absl::IsDataLoss(store.status()) && directory != "rows") return absl::OkStatus();
    RETURN_IF_ERROR(store.status());
    RETURN_IF_ERROR(workload_.Recover(fiber, **store));
    return (*store)->Sync(fiber);
  }

  absl::Status Live(Fiber& fiber, runtime::Environment& environment) {
    ASSIGN_OR_RETURN(const auto rows, OpenSimulatedRows(fiber, environment, node_, "rows"));
    ASSIGN_OR_RETURN(const auto store, Store::Open(fiber, environment, *rows, store_options_));
    RETURN_IF_ERROR(workload_.Recover(fiber, *store));
    int acting = options_.clients;
    fiber::Event all_done;
    fiber::Scope clients(environment.scheduler);
    for (int client = 0; client < options_.clients; ++client) {
      clients.Spawn("client", [&, client](Fiber& own) {
        Judge(Act(own, *store, client));
        if (--acting == 0) all_done.Set();
      });
    }
    all_done.Wait(fiber);
    is_over_ = is_over_ || is_last_life_;
    return absl::OkStatus();
  }

  absl::Status Act(Fiber& fiber, Store& store, int client) {
    constexpr int kLastTurns = 30;
    for (int turn = 0; !is_last_life_ || turn < kLastTurns; ++turn) {
      fiber.SleepFor(Draw(Milliseconds(10)));
      RETURN_IF_ERROR(workload_.TakeTurn(fiber, store, client));
    }
    return absl::OkStatus();
  }

  const UniverseOptions options_;
  StoreWorkload& workload_;
  base::SequentialRandom random_{~options_.seed};
  sim::World world_{options_.seed, PowerLossProfile()};
  sim::SimNetwork network_{world_};
  sim::SimNode node_{world_, network_, {NodeId(1), "device"}};
  StoreOptions store_options_;
  UniverseReport report_;
  bool is_last_life_ = false;
  bool is_over_ = false;
};

}  // namespace

sim::FaultProfile PowerLossProfile() {
  sim::FaultProfile profile = sim::DefaultProfile();
  for (const char* name :
       {"read_error_ppm", "write_error_ppm", "sync_error_ppm", "disk_full_every_ns"}) {
    sim::Knob* const knob = sim::KnobNamed(profile, name);
    CHECK(knob != nullptr) << name;
    knob->on_ppm = 0;
  }
  return profile;
}

void SetClockWrong(sim::SimNode& node, base::SequentialRandom& random) {
  const Duration error = Seconds(int64_t{3600} << random.Below(15));
  const int64_t direction = static_cast<int64_t>(random.Below(3)) - 1;
  node.clock().StepWall(sim::TrueWallTime(node.disk().world()) - node.clock().Wall() +
                        direction * error);
}

UniverseReport RunWorkloadUniverse(const UniverseOptions& options, StoreWorkload& workload) {
  return WorkloadUniverse(options, workload).Run();
}

absl::StatusOr<std::vector<StoredDocument>> FindAllIn(Fiber& fiber, ReadStateRef state,
                                                      std::string_view collection,
                                                      const Document& filter,
                                                      const FindOptions& options, int64_t now_ms) {
  ASSIGN_OR_RETURN(const auto cursor,
                   Cursor::Open(fiber, std::move(state), collection, filter, options, now_ms));
  std::vector<StoredDocument> all;
  for (;;) {
    ASSIGN_OR_RETURN(auto found, cursor->Next(fiber));
    if (!found) return all;
    all.push_back(*std::move(found));
  }
}

}  // namespace lockstep::docs
