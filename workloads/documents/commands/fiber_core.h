// FiberCore: runs a BlockingStore on a simulated node, for one caller that is a fiber of the node.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_COMMANDS_FIBER_CORE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_COMMANDS_FIBER_CORE_H_

#include <chrono>
#include <memory>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "docs-memory/blocking/store_core.h"
#include "sim/sim_node.h"

namespace lockstep::docs::queries {

// The handle is always the host, and keeps no vector graphs.
class FiberCore final : public StoreCore, private share::Directory {
 public:
  FiberCore(Fiber& caller, sim::SimNode& node, const StoreOptions& options);

  absl::Status Open() { return shared_.Join(caller_); }
  Store& store() const { return *shared_.hosted(); }
  // Until StopFailing, each state that is handed out fails once, after so many reads.
  void FailRead(int good_reads) { good_reads_ = good_reads; }
  // Returns whether a read has failed.
  bool StopFailing();

  void OnLoop(absl::FunctionRef<void(Fiber&)> call) override { call(caller_); }
  void Read(absl::FunctionRef<void(Fiber&)> read) override { read(caller_); }
  ReadStateRef state() const override;
  VectorIndexes* vectors() const override { return nullptr; }
  bool WaitForChange(Sequence sequence, std::chrono::milliseconds wait) override;
  void EndWaits() override { waits_ended_ = true; }
  bool waits_ended() const override { return waits_ended_; }
  std::chrono::steady_clock::time_point steady_now() const override;
  runtime::Environment& environment() const override { return node_.environment(ShardId(0)); }
  absl::Status Close() override { return shared_.Close(caller_); }

 private:
  struct FailingView;

  share::SharedStore& shared_store() override { return shared_; }
  absl::StatusOr<bool> TryLock() override { return true; }
  void Unlock() override {}
  runtime::Address address() const override { return node_.name() + ":7000"; }
  absl::StatusOr<const runtime::Cipher*> OpenKeys(Fiber& /*fiber*/) override { return nullptr; }
  absl::StatusOr<std::unique_ptr<machine::OrderedStore>> OpenRows(
      Fiber& fiber, const runtime::Cipher* keys) override;

  Fiber& caller_;
  sim::SimNode& node_;
  mutable share::SharedStore shared_;
  bool waits_ended_ = false;
  std::optional<int> good_reads_;
  mutable std::vector<std::shared_ptr<FailingView>> failing_;
};

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_COMMANDS_FIBER_CORE_H_
