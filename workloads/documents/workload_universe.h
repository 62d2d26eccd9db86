// Runs a workload on one simulated store whose power fails again and again.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_WORKLOAD_UNIVERSE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_WORKLOAD_UNIVERSE_H_

#include <cstdint>
#include <string_view>
#include <vector>

#include "docs-memory/store/collection.h"
#include "sim/scenario/stage.h"

namespace lockstep::docs {

// The default faults without errors of the medium, which end a store.
sim::FaultProfile PowerLossProfile();

// Sets the wall clock between an hour and two years ahead or behind, or corrects it.
void SetClockWrong(sim::SimNode& node, base::SequentialRandom& random);

// An oracle has made a comparison.
inline constexpr marks::Mark kMarkCompared{"docs.compared"};

// Survives the power losses. A status that is not OK fails the universe. The calls may suspend, and
// do not return if the power fails meanwhile.
class StoreWorkload {
 public:
  static constexpr int kClients = 3;

  // With `operator_mistakes`, between two lives the options change, the clock is set wrong, or the
  // store is opened while its rows are elsewhere.
  StoreWorkload(sim::Stage& stage, bool operator_mistakes);
  virtual ~StoreWorkload() = default;

  void Run();

 protected:
  using Rows = absl::StatusOr<std::unique_ptr<machine::OrderedStore>>;

  // Called at each boot; may change `store_options_`.
  virtual Rows OpenRows(Fiber& fiber, runtime::Environment& environment);
  // Called after each opening of the store, before any turn, and after it is closed.
  virtual absl::Status Recover(Fiber& fiber, Store& store) = 0;
  // Called before a client's first turn of each life.
  virtual absl::Status Prepare(Fiber&, Store&, int /*client*/) { return absl::OkStatus(); }
  // One action of one client. Clients run concurrently.
  virtual absl::Status TakeTurn(Fiber& fiber, Store& store, int client) = 0;
  // Does not suspend.
  virtual void BeforePowerLoss() {}

  sim::Stage& stage_;
  sim::SimNode& node_;
  base::SequentialRandom random_;
  StoreOptions store_options_;
  Duration think_max_ = Milliseconds(10);

 private:
  Duration UpTo(Duration most);
  void RunLife();
  void MakeMistake();
  void OpenWithoutRows();
  absl::Status OpenAndCheck(Fiber& fiber, runtime::Environment& environment,
                            const std::string& directory);
  absl::Status Live(Fiber& fiber, runtime::Environment& environment);
  absl::Status Act(Fiber& fiber, Store& store, int client);

  const bool makes_mistakes_;
  base::SequentialRandom schedule_;
  uint64_t life_ = 0;
};

// All results of a find in this state.
absl::StatusOr<std::vector<StoredDocument>> FindAllIn(Fiber& fiber, ReadStateRef state,
                                                      std::string_view collection,
                                                      const Document& filter = {},
                                                      const FindOptions& options = {},
                                                      int64_t now_ms = 0);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_WORKLOAD_UNIVERSE_H_
