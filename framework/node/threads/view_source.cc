#include "framework/node/threads/view_source.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/node/mutants.h"
#include "framework/node/threads/view_lender.h"
#include "framework/runtime/timeline.h"

namespace lockstep::replica {
namespace {

// A released view usually travels with the next request, which saves the shard a wake-up.
constexpr Duration kViewReturnDelay = Milliseconds(10);
constexpr Duration kLateViewReturnDelay = Seconds(5);

// The lender exists as long as one of its views is out.
void ReturnViews(runtime::Mailbox& mailbox, ShardId home, ShardDirectory::Slot& slot,
                 std::vector<uint64_t> ids) {
  if (!ids.empty())
    mailbox.Post(home, [&slot, ids = std::move(ids)] { slot.lender->TakeBack(ids); });
}

}  // namespace

// Owned by its reads.
struct ViewSource::Batch final {
  explicit Batch(ViewSource& owner) : source(owner) {}
  ~Batch() {
    if (!loan.view.ok()) return;
    source.released_.push_back(loan.view->id);
    source.has_released_.Set();
  }

  ViewSource& source;
  MonoTime deadline;  // the latest of its reads
  bool is_sent = false;
  fiber::Event answered;
  ViewLender::Loan loan;
};

ViewSource::ViewSource(runtime::Environment& environment, ShardDirectory& directory, GroupId group,
                       std::string summary_query)
    : environment_(environment),
      group_(group),
      home_(directory.ShardOf(group)),
      slot_(directory.slot(home_)),
      summary_query_(std::move(summary_query)),
      fibers_(environment.scheduler) {
  fibers_.Spawn("views.request", [this](Fiber& fiber) { SendRequests(fiber); });
  fibers_.Spawn("views.return", [this](Fiber& fiber) { SendReturns(fiber); });
}

ViewSource::~ViewSource() { ReturnViews(environment_.mailbox, home_, slot_, std::move(released_)); }

absl::StatusOr<std::shared_ptr<const BorrowedView>> ViewSource::Await(Fiber& fiber,
                                                                      const ViewOptions& options,
                                                                      MonoTime deadline) {
  marks::Reach({"threads.read"});
  const std::shared_ptr<Batch> batch = Join(options);
  CHECK(!batch->is_sent) << "a late read takes an earlier view";
  batch->deadline = std::max(batch->deadline, deadline);
  runtime::Timeline* const timeline = fiber.timeline();
  const MonoTime begin = timeline == nullptr ? MonoTime() : timeline->Now(fiber);
  const absl::Cleanup note_stages = [&] {
    if (timeline == nullptr) return;
    using runtime::Stage;
    const MonoTime end = timeline->Now(fiber);
    const MonoTime confirmed = std::max(begin, end - batch->loan.apply_wait);
    timeline->Add(
        {options.catches_up ? Stage::kReadIndex : Stage::kShard, begin, confirmed, group_});
    if (confirmed < end) timeline->Add({Stage::kCatchUp, confirmed, end, group_});
  };
  if (!batch->answered.Wait(fiber, deadline))
    return absl::DeadlineExceededError("the read was not confirmed in time");
  if (!batch->loan.view.ok()) return batch->loan.view.status();
  return std::shared_ptr<const BorrowedView>(batch, &*batch->loan.view);
}

std::shared_ptr<ViewSource::Batch> ViewSource::Join(const ViewOptions& options) {
  std::weak_ptr<Batch>& open = unsent_[options];
  std::shared_ptr<Batch> batch = open.lock();
  marks::Sometimes(batch != nullptr, {"threads.reads_share_view"});
  marks::Sometimes(batch == nullptr && unsent_.size() > 1, {"threads.reads_differ_in_options"});
  if (batch != nullptr) return batch;
  batch = std::make_shared<Batch>(*this);
  open = batch;
  has_unsent_.Set();
  return batch;
}

// The first read wakes this fiber, which then runs after the other reads that are ready.
void ViewSource::SendRequests(Fiber& fiber) {
  for (;;) {
    has_unsent_.Wait(fiber);
    has_unsent_.Reset();
    for (const auto& [options, open] : unsent_) {
      const std::shared_ptr<Batch> batch = open.lock();
      if (batch != nullptr && !std::exchange(batch->is_sent, true)) Send(options, batch);
    }
    if (!mutant::Enabled(mutant::kM520LateReadTakesEarlierView)) unsent_.clear();
  }
}

void ViewSource::Send(const ViewOptions& options, const std::shared_ptr<Batch>& batch) {
  // The reads, and this object, may be gone when the answer arrives.
  auto deliver = [waiting = std::weak_ptr(batch), &mailbox = environment_.mailbox, home = home_,
                  &slot = slot_](ViewLender::Loan loan) {
    if (const std::shared_ptr<Batch> alive = waiting.lock()) {
      alive->loan = std::move(loan);
      alive->answered.Set();
    } else if (loan.view.ok()) {
      ReturnViews(mailbox, home, slot, {loan.view->id});
    }
  };
  ViewLender::Request request{group_,
                              options,
                              batch->deadline,
                              summary_query_,
                              environment_.shard,
                              &environment_.offload,
                              std::move(deliver)};
  environment_.mailbox.Post(home_, [&slot = slot_, request = std::move(request),
                                    released = std::exchange(released_, {})]() mutable {
    if (slot.lender == nullptr) return;
    slot.lender->TakeBack(released);
    slot.lender->Lend(std::move(request));
  });
}

void ViewSource::SendReturns(Fiber& fiber) {
  for (;;) {
    has_released_.Wait(fiber);
    const bool is_late = environment_.fault_points.Fire("views.late_return");
    fiber.SleepFor(is_late ? kLateViewReturnDelay : kViewReturnDelay);
    has_released_.Reset();
    ReturnViews(environment_.mailbox, home_, slot_, std::exchange(released_, {}));
  }
}

}  // namespace lockstep::replica
