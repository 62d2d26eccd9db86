// Host: serves an open store to the guests that connect.
#ifndef LOCKSTEP_DOCS_MEMORY_SHARE_HOST_H_
#define LOCKSTEP_DOCS_MEMORY_SHARE_HOST_H_

#include <cstdint>
#include <memory>

#include "docs-memory/share/sync_service.h"
#include "docs-memory/store/store.h"
#include "framework/fiber/sync.h"
#include "framework/runtime/network.h"

namespace lockstep::docs::share {

struct HostOptions final {
  const runtime::Cipher* keys = nullptr;  // of a sealed store
  uint64_t process = 0;
  Duration receipt_lifetime{};
  VectorSearcher* vectors = nullptr;
};

// Destroying it drops all connections at once. Guests treat that like a crash, and send their
// requests to the next host. The store, the service, the keys and the indexes outlive it.
class Host final {
 public:
  Host(Store& store, SyncService& sync, std::unique_ptr<runtime::Listener> listener,
       const HostOptions& options);

  bool has_guests() const { return guests_ > 0; }

 private:
  void Accept(Fiber& fiber);
  void Serve(Fiber& fiber, std::unique_ptr<runtime::Stream> stream);
  void ExpireReceipts(Fiber& fiber);

  Store& store_;
  SyncService& sync_;
  const std::unique_ptr<runtime::Listener> listener_;
  const HostOptions options_;
  int guests_ = 0;
  fiber::Event had_guest_;
  fiber::Scope fibers_;
};

}  // namespace lockstep::docs::share

#endif  // LOCKSTEP_DOCS_MEMORY_SHARE_HOST_H_
