#include "framework/store/rewrite_turn.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/base/computed_once.h"
#include "framework/store/fork_safety.h"

namespace lockstep::store {
namespace {

// With two, a large store does not hold up all others.
constexpr int64_t kRewritesAtOnce = 2;
constexpr int64_t kTurnPauseMsMax = 100;

struct RewriteQueue final {
  std::mutex mutex;  // guards what follows
  size_t fork_depth = 0;
  uint64_t last_ticket = 0;
  std::vector<uint64_t> tickets;  // ascending
};

void WithRewriteQueue(absl::FunctionRef<void(RewriteQueue&)> use) {
  const ForkGuard no_fork;
  const auto& queue = base::ComputedOnce([] { return std::make_unique<RewriteQueue>(); });
  const std::lock_guard lock(queue->mutex);
  // The rewrites of the parent never end in a forked child.
  if (std::exchange(queue->fork_depth, ForkDepth()) != ForkDepth()) queue->tickets.clear();
  use(*queue);
}

}  // namespace

RewriteTurn::RewriteTurn() {
  WithRewriteQueue([&](RewriteQueue& queue) {
    ticket_ = ++queue.last_ticket;
    queue.tickets.push_back(ticket_);
  });
}

RewriteTurn::~RewriteTurn() {
  WithRewriteQueue([&](RewriteQueue& queue) { std::erase(queue.tickets, ticket_); });
}

// Polls, because the stores have different threads, and a waiting fiber must stay cancellable.
void RewriteTurn::Await(Fiber& fiber) const {
  for (;;) {
    int64_t ahead = 0;
    WithRewriteQueue([&](RewriteQueue& queue) {
      ahead = std::ranges::lower_bound(queue.tickets, ticket_) - queue.tickets.begin();
    });
    if (ahead < kRewritesAtOnce) return;
    fiber.SleepFor(std::chrono::milliseconds(std::min(2 * ahead, kTurnPauseMsMax)));
  }
}

}  // namespace lockstep::store
