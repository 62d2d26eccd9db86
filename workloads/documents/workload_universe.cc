#include "workloads/documents/workload_universe.h"

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "sim/cluster/exemptions.h"
#include "workloads/documents/simulated_rows.h"

namespace lockstep::docs {
namespace {

// The lives before it end in a power loss. It closes the store, and one more checks what is left.
constexpr uint64_t kClosingLife = 6;
constexpr int kClosingTurns = 30;

}  // namespace

StoreWorkload::StoreWorkload(sim::Stage& stage, bool operator_mistakes)
    : stage_(stage),
      node_(stage.AddHost({NodeId(1), "device"})),
      random_(stage.seed()),
      makes_mistakes_(operator_mistakes),
      schedule_(~stage.seed()) {
  store_options_.maintenance_interval = Milliseconds(50);
  store_options_.eager_flush = stage.seed() % 2 == 0;
  store_options_.log_segment_bytes = uint64_t{256} << 10;
}

void StoreWorkload::Run() {
  for (life_ = 1; life_ <= kClosingLife + 1 && !stage_.has_failed(); ++life_) {
    if (life_ == kClosingLife) stage_.Heal();
    if (makes_mistakes_ && life_ > 1 && stage_.Happens("nemesis.store_mistake")) MakeMistake();
    RunLife();
  }
}

void StoreWorkload::RunLife() {
  const auto drawn = static_cast<uint64_t>(UpTo(Milliseconds(400)).count());
  const Duration length(stage_.world().draws().Given("nemesis.power_lasts", life_, drawn, 0));
  if (length == Duration(0) && !stage_.is_healed()) return;
  stage_.Boot(node_, std::bind_front(&StoreWorkload::Live, this));
  stage_.RunFor(length);
  if (stage_.is_healed())
    stage_.Await(Seconds(600), "the last life did not end", [this] { return !node_.running(); });
  if (stage_.has_failed()) return;
  BeforePowerLoss();
  node_.PowerLoss();
  stage_.RunFor(Milliseconds(1));
}

Duration StoreWorkload::UpTo(Duration most) {
  return Duration(1 + schedule_.Below(static_cast<uint64_t>(most.count())));
}

void StoreWorkload::MakeMistake() {
  stage_.Count({"docs.operator_mistake"});
  switch (schedule_.Below(3)) {
    case 0:
      store_options_.eager_flush = schedule_.Below(2) == 0;
      store_options_.audit = schedule_.Below(2) == 0;
      store_options_.versions_max = static_cast<uint32_t>(schedule_.Below(4));
      store_options_.log_segment_bytes = uint64_t{16 << 10} << schedule_.Below(5);
      return;
    case 1:
      return SetClockWrong(node_, schedule_);
    default:
      return OpenWithoutRows();
  }
}

// The store must refuse, or rebuild everything from its log. The next life has the rows again.
void StoreWorkload::OpenWithoutRows() {
  stage_.Boot(node_, [this](Fiber& fiber, runtime::Environment& environment) -> absl::Status {
    // A write that was under way may be in the rows only. This settles it for the workload.
    RETURN_IF_ERROR(OpenAndCheck(fiber, environment, "rows"));
    return OpenAndCheck(fiber, environment, absl::StrCat("empty", life_ - 1));
  });
  stage_.RunFor(Seconds(10));
  node_.PowerLoss();
}

absl::Status StoreWorkload::OpenAndCheck(Fiber& fiber, runtime::Environment& environment,
                                         const std::string& directory) {
  ASSIGN_OR_RETURN(const auto rows, OpenSimulatedRows(fiber, environment, node_, directory));
  // Maintenance would cut the log behind these rows, and so make them the store's.
  StoreOptions options = store_options_;
  options.maintenance_interval = Seconds(3600);
  const auto store = Store::Open(fiber, environment, *rows, options);
  if (sim::Exempts(absl::IsDataLoss(store.status()) && directory != "rows",
                   {"exemption.store_rows_withheld"}))
    return absl::OkStatus();
  RETURN_IF_ERROR(store.status());
  RETURN_IF_ERROR(Recover(fiber, **store));
  return (*store)->Sync(fiber);
}

StoreWorkload::Rows StoreWorkload::OpenRows(Fiber& fiber, runtime::Environment& environment) {
  return OpenSimulatedRows(fiber, environment, node_, "rows");
}

absl::Status StoreWorkload::Live(Fiber& fiber, runtime::Environment& environment) {
  ASSIGN_OR_RETURN(const auto rows, OpenRows(fiber, environment));
  ASSIGN_OR_RETURN(const auto store, Store::Open(fiber, environment, *rows, store_options_));
  RETURN_IF_ERROR(Recover(fiber, *store));
  if (life_ > kClosingLife) return absl::OkStatus();
  int acting = kClients;
  fiber::Event all_done;
  fiber::Scope clients(environment.scheduler);
  for (int client = 0; client < kClients; ++client) {
    clients.Spawn("client", [&, client](Fiber& own) {
      stage_.Judge(node_, Act(own, *store, client));
      if (--acting == 0) all_done.Set();
    });
  }
  all_done.Wait(fiber);
  RETURN_IF_ERROR(store->Close(fiber));
  return Recover(fiber, *store);
}

absl::Status StoreWorkload::Act(Fiber& fiber, Store& store, int client) {
  RETURN_IF_ERROR(Prepare(fiber, store, client));
  for (int turn = 0; !stage_.is_healed() || turn < kClosingTurns; ++turn) {
    fiber.SleepFor(UpTo(think_max_));
    if (stage_.TakesTurn(sim::KeyOf(life_, client)))
      RETURN_IF_ERROR(TakeTurn(fiber, store, client));
  }
  return absl::OkStatus();
}

sim::FaultProfile PowerLossProfile() {
  sim::FaultProfile profile = sim::DefaultProfile();
  profile.read_error_ppm.on_ppm = profile.write_error_ppm.on_ppm = 0;
  profile.sync_error_ppm.on_ppm = profile.disk_full_every_ns.on_ppm = 0;
  return profile;
}

void SetClockWrong(sim::SimNode& node, base::SequentialRandom& random) {
  const Duration error = Seconds(int64_t{3600} << random.Below(15));
  const int64_t direction = static_cast<int64_t>(random.Below(3)) - 1;
  node.clock().StepWall(sim::TrueWallTime(node.disk().world()) - node.clock().Wall() +
                        direction * error);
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
