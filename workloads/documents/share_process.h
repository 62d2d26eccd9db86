// ShareProcess: the devices of one of several processes on a simulated node.
//
// The processes share the node's disk and clock. Each is a scope of fibers: cancelling it is
// SIGKILL.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_SHARE_PROCESS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_SHARE_PROCESS_H_

#include <memory>

#include "docs-memory/share/shared_store.h"
#include "sim/sim_node.h"

namespace lockstep::docs {

// What the processes of a node have in common. Outlives them.
struct SharedMachine final {
  sim::SimNode& node;
  const runtime::Cipher* keys = nullptr;
  bool is_locked = false;
};

// Outlives the SharedStore that uses it.
class ShareProcess final : public share::Directory, private runtime::Network {
 public:
  ShareProcess(SharedMachine& machine, runtime::Environment& base);

  runtime::Environment& environment() { return environment_; }
  bool has_lock() const { return has_lock_; }
  // Until then its sockets neither send nor receive, which is how a stopped process looks to
  // others.
  void StallUntil(MonoTime end) { stalled_until_ = end; }

  absl::StatusOr<bool> TryLock() override;
  void Unlock() override { machine_.is_locked = has_lock_ = false; }
  runtime::Address address() const override { return machine_.node.name() + ":7000"; }
  absl::StatusOr<const runtime::Cipher*> OpenKeys(Fiber&) override { return machine_.keys; }
  absl::StatusOr<std::unique_ptr<machine::OrderedStore>> OpenRows(
      Fiber& fiber, const runtime::Cipher* keys) override;

 private:
  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber& fiber,
                                                        const runtime::Address& address,
                                                        MonoTime deadline) override;
  absl::StatusOr<std::unique_ptr<runtime::Listener>> Listen(
      const runtime::Address& address) override;

  SharedMachine& machine_;
  runtime::Network& network_;
  runtime::Environment environment_;
  bool has_lock_ = false;
  MonoTime stalled_until_;
};

// Destroying it is SIGKILL.
struct SharingProgram final {
  SharingProgram(SharedMachine& machine, runtime::Environment& environment,
                 const share::ShareOptions& options)
      : process(machine, environment),
        store(process.environment(), process, options),
        clients(environment.scheduler) {}
  ShareProcess process;
  share::SharedStore store;
  fiber::Scope clients;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_SHARE_PROCESS_H_
