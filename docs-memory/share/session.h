// Session: answers the requests of one guest, and holds the states that it has pinned.
#ifndef LOCKSTEP_DOCS_MEMORY_SHARE_SESSION_H_
#define LOCKSTEP_DOCS_MEMORY_SHARE_SESSION_H_

#include <cstdint>
#include <map>
#include <string>

#include "docs-memory/share/messages.h"
#include "docs-memory/share/sync_service.h"
#include "docs-memory/store/store.h"

namespace lockstep::docs::share {

// Many fibers may call it at once. The arguments of the constructor outlive it.
class Session final {
 public:
  Session(Store& store, SyncService& sync, VectorSearcher* vectors)
      : store_(store), sync_(sync), vectors_(vectors) {}

  // The encoded reply. Suspends.
  std::string Answer(Fiber& fiber, Request request);
  void Release(uint64_t view) { views_.erase(view); }

 private:
  absl::StatusOr<Reply> Run(Fiber& fiber, const Pin& pin);
  absl::StatusOr<Reply> Run(Fiber& fiber, const GetRows& get);
  absl::StatusOr<Reply> Run(Fiber& fiber, const ScanRows& scan);
  absl::StatusOr<Reply> Run(Fiber& fiber, const SearchVectors& search);
  absl::StatusOr<Reply> Run(Fiber& fiber, const AwaitChange& wait);
  absl::StatusOr<Reply> Run(Fiber& fiber, const RunSync& sync);
  absl::StatusOr<Reply> Run(Fiber& fiber, const RunDecidedSync& sync);
  absl::StatusOr<Reply> Run(Fiber& fiber, const GetStatus& get);
  absl::StatusOr<Reply> Run(Fiber& fiber, const GetMetrics& get);
  absl::StatusOr<Reply> Run(Fiber& fiber, const GetSyncReport& get);
  absl::StatusOr<std::string> Write(Fiber& fiber, ForwardedWrite write);
  absl::StatusOr<ReadStateRef> ViewOf(uint64_t view) const;

  Store& store_;
  SyncService& sync_;
  VectorSearcher* const vectors_;  // may be null
  std::map<uint64_t, ReadStateRef> views_;
  CatalogRef catalog_;  // of the state that was pinned last
  uint64_t catalog_version_ = 0;
};

}  // namespace lockstep::docs::share

#endif  // LOCKSTEP_DOCS_MEMORY_SHARE_SESSION_H_
