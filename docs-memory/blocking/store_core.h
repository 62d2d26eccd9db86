// StoreCore: how the callers of a BlockingStore reach its loop and wait for it. Production uses
// threads. The simulator has one caller, which is a fiber of that loop.
#ifndef LOCKSTEP_DOCS_MEMORY_BLOCKING_STORE_CORE_H_
#define LOCKSTEP_DOCS_MEMORY_BLOCKING_STORE_CORE_H_

#include <chrono>
#include <memory>
#include <optional>
#include <type_traits>
#include <vector>

#include "docs-memory/blocking/blocking_store.h"
#include "docs-memory/share/shared_store.h"

namespace lockstep::docs {

// Calls without a comment are those of BlockingStore.
class StoreCore {
 public:
  static std::unique_ptr<BlockingStore> Wrap(std::unique_ptr<StoreCore> core);
  static StoreCore& Of(BlockingStore& store) { return *store.core_; }
  virtual ~StoreCore() = default;

  // Runs `call` in a fiber of the store's loop, and waits for it.
  virtual void OnLoop(absl::FunctionRef<void(Fiber&)> call) = 0;
  virtual void Read(absl::FunctionRef<void(Fiber&)> read) = 0;
  // Null in a guest.
  virtual ReadStateRef state() const = 0;
  // Only in a host. Null if it keeps no graphs.
  virtual VectorIndexes* vectors() const = 0;
  // Only in a host.
  virtual bool WaitForChange(Sequence sequence, std::chrono::milliseconds wait) = 0;
  virtual void EndWaits() = 0;
  virtual bool waits_ended() const = 0;
  virtual std::chrono::steady_clock::time_point steady_now() const = 0;
  virtual runtime::Environment& environment() const = 0;
  virtual absl::Status Close() = 0;

  template <typename Call>
  auto OnShared(const Call& call) {
    std::invoke_result_t<Call, Fiber&, share::SharedStore&> result{};
    OnLoop([&](Fiber& fiber) { result = call(fiber, shared_store()); });
    return result;
  }
  template <typename Request>
  auto Ask(const Request& request) {
    return OnShared(
        [&](Fiber& fiber, share::SharedStore& shared) { return shared.Ask(fiber, request); });
  }
  absl::StatusOr<WriteResult> Write(std::vector<Operation> operations,
                                    std::optional<BatchMode> batch, Durability durability);
  int64_t now_ms() const { return environment().clock.Wall().ns / 1'000'000; }

 private:
  virtual share::SharedStore& shared_store() = 0;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_BLOCKING_STORE_CORE_H_
