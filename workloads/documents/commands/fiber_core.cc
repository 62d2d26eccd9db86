#include "workloads/documents/commands/fiber_core.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "framework/base/check.h"
#include "sim/failing_rows.h"
#include "sim/sim_node.h"
#include "workloads/documents/simulated_rows.h"

namespace lockstep::docs::queries {

// FailingRows needs a transaction, but only its reads are handed out.
struct FiberCore::FailingView final : machine::StoreTransaction {
  FailingView(ReadStateRef of, int good_reads) : state(std::move(of)), rows(*this, good_reads) {}

  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key) const override {
    return state->view->Get(fiber, column, key);
  }
  std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override {
    return state->view->NewIterator(column);
  }
  void Put(machine::Column, std::string_view, std::string_view) override { CHECK(false); }
  void Delete(machine::Column, std::string_view) override { CHECK(false); }
  void DeleteRange(machine::Column, std::string_view, std::string_view) override { CHECK(false); }

  const ReadStateRef state;
  sim::FailingRows rows;
};

FiberCore::FiberCore(Fiber& caller, sim::SimNode& node, const StoreOptions& options)
    : caller_(caller),
      node_(node),
      shared_(node.environment(ShardId(0)), *this, {.store = options, .run_on_loop = {}}) {}

absl::StatusOr<std::unique_ptr<machine::OrderedStore>> FiberCore::OpenRows(
    Fiber& fiber, const runtime::Cipher* keys) {
  return OpenSimulatedRows(fiber, environment(), node_, "rows", keys);
}

ReadStateRef FiberCore::state() const {
  if (!good_reads_) return store().state();
  const auto& view =
      failing_.emplace_back(std::make_shared<FailingView>(store().state(), *good_reads_));
  auto state = std::make_shared<ReadState>(*view->state);
  state->view = {view, &view->rows};
  return state;
}

bool FiberCore::StopFailing() {
  good_reads_.reset();
  return std::ranges::any_of(std::exchange(failing_, {}),
                             [](const auto& view) { return view->rows.has_failed(); });
}

bool FiberCore::WaitForChange(Sequence sequence, std::chrono::milliseconds wait) {
  if (!waits_ended_) store().WaitForChange(caller_, sequence, caller_.now() + wait);
  return store().state()->state.sequence > sequence;
}

std::chrono::steady_clock::time_point FiberCore::steady_now() const {
  return std::chrono::steady_clock::time_point(caller_.now() - MonoTime());
}

}  // namespace lockstep::docs::queries
