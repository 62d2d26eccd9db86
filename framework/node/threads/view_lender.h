// ViewLender: a shard's side of ViewSource. It owns the views that client threads read.
#ifndef LOCKSTEP_FRAMEWORK_NODE_THREADS_VIEW_LENDER_H_
#define LOCKSTEP_FRAMEWORK_NODE_THREADS_VIEW_LENDER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "framework/machine/lendable_view.h"
#include "framework/node/threads/view_source.h"

namespace lockstep::replica {

class ViewLender final {
 public:
  struct Loan final {
    absl::StatusOr<BorrowedView> view = absl::UnavailableError("");
    Duration apply_wait{0};
  };
  struct Request final {
    GroupId group;
    ViewOptions options;
    MonoTime deadline;
    std::string summary_query;
    ShardId thread;
    runtime::Offload* offload;               // of `thread`
    absl::AnyInvocable<void(Loan)> deliver;  // runs on `thread`
  };

  // Is the slot's lender while it lives.
  ViewLender(runtime::Environment& environment, ShardDirectory& directory)
      : environment_(environment),
        slot_(directory.slot(environment.shard)),
        public_id_(directory.public_id()) {
    slot_.lender = this;
  }
  ViewLender(const ViewLender&) = delete;
  ViewLender& operator=(const ViewLender&) = delete;
  ~ViewLender() { slot_.lender = nullptr; }

  // Always answers, also if the shard is down or stops meanwhile. Does not suspend.
  void Lend(Request request);
  void TakeBack(const std::vector<uint64_t>& ids);
  // Suspends until all views are back. REQUIRES: the shard is down.
  void AwaitReturns(Fiber& fiber);
  // Call it before the store closes. Views may be out only if the node is being unwound, which ends
  // the client threads first.
  void OnStoreClosing();

 private:
  absl::StatusOr<BorrowedView> Pin(Fiber& fiber, const Request& request);

  runtime::Environment& environment_;
  ShardDirectory::Slot& slot_;
  const PublicId& public_id_;
  std::map<uint64_t, std::unique_ptr<machine::StoreView>> lent_;  // all are LendableViews
  uint64_t last_id_ = 0;
  fiber::WaitQueue returned_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_THREADS_VIEW_LENDER_H_
