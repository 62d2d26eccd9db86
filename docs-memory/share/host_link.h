// HostLink: a guest's connection to one host.
#ifndef LOCKSTEP_DOCS_MEMORY_SHARE_HOST_LINK_H_
#define LOCKSTEP_DOCS_MEMORY_SHARE_HOST_LINK_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "docs-memory/share/channel.h"
#include "docs-memory/share/messages.h"
#include "docs-memory/share/shared_store.h"
#include "docs-memory/store/reader.h"

namespace lockstep::docs::share {

// E_HOST_CHANGED.
absl::Status HostChanged();

// Many fibers of the environment may call it at once; each holds a reference during its call.
class HostLink final : public std::enable_shared_from_this<HostLink> {
 public:
  // `channel` has passed the handshake with `process`. The options outlive the link and its states.
  HostLink(runtime::Environment& environment, const ShareOptions& options,
           std::unique_ptr<Channel> channel, uint64_t process);

  // Sends an encoded request and returns the encoded reply. Suspends; unwinding cancels the
  // request. E_HOST_CHANGED: the connection has ended. E_STORE_IN_USE: the host does not answer.
  absl::StatusOr<std::string> Call(Fiber& fiber, std::string_view request);
  // The newest durable state, whose rows are read through this link. Errors as Call.
  absl::StatusOr<ReadStateRef> Newest(Fiber& fiber);
  void Release(uint64_t view);
  // Pings the host. False: nothing has arrived after `wait`. Suspends.
  bool Probe(Fiber& fiber, Duration wait);
  // Ends all calls as if the connection had ended.
  void MarkLost();
  bool is_lost() const { return is_lost_; }

 private:
  struct PendingCall final {
    std::optional<std::string> reply;
    fiber::Event done;
  };

  absl::Status AwaitReply(Fiber& fiber, PendingCall& call);
  absl::StatusOr<CatalogRef> CatalogOf(Fiber& fiber, const machine::StoreView& view,
                                       uint64_t version);
  void ReceiveReplies(Fiber& fiber);
  void DropCachedStates(Fiber& fiber);

  runtime::Environment& environment_;
  const ShareOptions& options_;
  const std::unique_ptr<Channel> channel_;
  const uint64_t process_;
  bool is_lost_ = false;
  uint64_t last_number_ = 0;  // of requests and views
  std::map<uint64_t, PendingCall*> pending_;
  ReadStateRef cached_;  // used again while the store does not change
  fiber::WaitQueue cached_set_;
  CatalogRef catalog_;
  uint64_t catalog_version_ = 0;
  fiber::Scope fibers_;
};

}  // namespace lockstep::docs::share

#endif  // LOCKSTEP_DOCS_MEMORY_SHARE_HOST_LINK_H_
