#include "framework/node/threads/view_lender.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/node/main_group_news.h"
#include "framework/node/mutants.h"
#include "framework/node/public_id.h"
#include "framework/node/safety/giving_way.h"
#include "framework/replica/apply_failure.h"
#include "framework/runtime/timeline.h"

namespace lockstep::replica {
namespace {

constexpr Duration kSlowViewDelay = Milliseconds(100);

// Answers when it is destroyed, so a fiber that is unwound or never runs answers too.
struct PendingLoan final {
  PendingLoan(runtime::Environment& shard, ViewLender::Request asked)
      : mailbox(shard.mailbox), request(std::move(asked)), timeline(shard.clock, false) {}
  ~PendingLoan() {
    loan.apply_wait = timeline.totals()[static_cast<size_t>(runtime::Stage::kCatchUp)];
    mailbox.Post(request.thread,
                 [deliver = std::move(request.deliver), answer = std::move(loan)]() mutable {
                   deliver(std::move(answer));
                 });
  }

  runtime::Mailbox& mailbox;
  ViewLender::Request request;
  runtime::Timeline timeline;
  ViewLender::Loan loan;
};

}  // namespace

void ViewLender::Lend(Request request) {
  auto pending = std::make_shared<PendingLoan>(environment_, std::move(request));
  if (slot_.requests == nullptr) return;
  slot_.requests->Spawn("views.lend", [this, pending = std::move(pending)](Fiber& fiber) {
    fiber.set_timeline(&pending->timeline);
    pending->loan.view = Pin(fiber, pending->request);
    if (environment_.fault_points.Fire("views.slow")) fiber.SleepFor(kSlowViewDelay);
  });
}

absl::StatusOr<BorrowedView> ViewLender::Pin(Fiber& fiber, const Request& request) {
  const ViewOptions& options = request.options;
  if (options.catches_up) RETURN_IF_ERROR(CheckServesClients(fiber, public_id_, request.deadline));
  Replica* const replica = slot_.shard->group(request.group);
  if (replica == nullptr) return absl::UnavailableError("the group is not up on this node");
  if (options.needs_leader && replica->leader() == NodeId(0))
    return absl::FailedPreconditionError("this node knows no leader");
  if (options.needs_leader && public_id_.gives_way()) return GivingWayError();
  if (options.catches_up)
    RETURN_IF_ERROR(replica->CatchUp(fiber, request.deadline, options.max_staleness));
  if (slot_.news->protocol_version == 0 && replica->CheckReadable().ok())
    RETURN_IF_ERROR(replica->AwaitFounding(fiber, request.deadline));
  RETURN_IF_ERROR(slot_.CheckNotSetBack(*replica));
  RETURN_IF_ERROR(replica->CheckReadable());
  std::unique_ptr<machine::StoreView> view = replica->Snapshot();
  auto* const lendable = dynamic_cast<machine::LendableView*>(view.get());
  if (lendable == nullptr) return absl::UnimplementedError("this store cannot lend views");
  raft::Index& shown = slot_.shown[request.group];
  shown = std::max(shown, replica->raft().applied());
  absl::StatusOr<std::string> summary = std::string();
  if (!request.summary_query.empty()) {
    const auto thrown = ExceptionOf(
        [&] { summary = replica->machine().Query(fiber, request.summary_query, *view); });
    if (thrown) return absl::InternalError("Query threw " + *thrown);
    RETURN_IF_ERROR(summary.status());
  }
  lendable->Lend(*request.offload);
  lent_.emplace(++last_id_, std::move(view));
  return BorrowedView{last_id_, lendable, replica->raft().term(), *std::move(summary)};
}

void ViewLender::TakeBack(const std::vector<uint64_t>& ids) {
  for (const uint64_t id : ids) {
    const auto entry = lent_.extract(id);
    CHECK(!entry.empty()) << "view " << id << " is not lent";
    // A store that is about to close must not start a flush.
    if (slot_.shard != nullptr) static_cast<machine::LendableView&>(*entry.mapped()).TakeBack();
  }
  returned_.WakeAll();
}

void ViewLender::AwaitReturns(Fiber& fiber) {
  if (mutant::Enabled(mutant::kM522ViewOutlivesStore)) return;
  while (!lent_.empty()) returned_.Wait(fiber);
}

void ViewLender::OnStoreClosing() {
  CHECK(lent_.empty() || std::uncaught_exceptions() > 0) << "a view outlives its store";
  lent_.clear();
}

}  // namespace lockstep::replica
