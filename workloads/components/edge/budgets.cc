// The memory budget and the connection limit, against queues.
#include <algorithm>
#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include "framework/edge/connection_limit.h"
#include "framework/edge/host_names.h"
#include "framework/edge/memory_budget.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class MemoryBudgetTrial final : public Trial {
 public:
  using Trial::Trial;
  ~MemoryBudgetTrial() {
    waiting_.clear();
    budget_.Release(budget_.used_bytes());
    other_.Release(other_.used_bytes());
  }

  void Run() {
    const auto pool = std::make_shared<edge::SharedCount>();
    if (is_pooled_) budget_.Join(pool, kGuaranteed);
    other_.Join(pool, 0);
    Steps(300, [this] {
      Change();
      Sleep();
      const size_t max = is_pooled_ ? std::max(kGuaranteed, kMax - other_.used_bytes()) : kMax;
      const auto needed = [&] { return used_ + std::min(waiting_.front()->bytes, max); };
      for (; !waiting_.empty() && needed() <= max; waiting_.pop_front()) {
        Expect("the first waiter gets what fits", waiting_.front()->is_granted);
        used_ += waiting_.front()->bytes;
      }
      Expect("no waiter overtakes", std::ranges::none_of(waiting_, &Waiter::is_granted));
      Equal(
          "a budget's used, free and missing bytes",
          Text(budget_.used_bytes(), " ", budget_.free_bytes(), " ", budget_.missing_bytes()),
          Text(used_, " ", max - std::min(max, used_), " ", waiting_.empty() ? 0 : needed() - max));
    });
  }

 private:
  static constexpr size_t kMax = 12;
  static constexpr size_t kGuaranteed = 3;

  struct Waiter final {
    Waiter(fiber::Scheduler& scheduler, size_t wanted) : bytes(wanted), scope(scheduler) {}
    size_t bytes;
    bool is_granted = false;
    fiber::Scope scope;
  };

  void Change() {
    const uint64_t kind = Below(8);
    if (kind < 3) {
      Waiter& one =
          *waiting_.emplace_back(std::make_unique<Waiter>(environment_.scheduler, Below(kMax + 3)));
      one.scope.Spawn("trial.wait", [this, &one](Fiber& own) {
        one.is_granted = budget_.Acquire(own, one.bytes, kNoDeadline);
      });
    } else if (kind < 6) {
      const size_t bytes = UpTo(used_);
      budget_.Release(bytes);
      used_ -= bytes;
      // It may have its bytes already, and must then give them back.
      if (!waiting_.empty() && OneIn(3)) waiting_.pop_front();
    } else if (kind == 6) {
      budget_.Charge(2);
      used_ += 2;
      Expect("a wait for memory times out", !budget_.Acquire(fiber_, kMax, now() + kMoment));
    } else {
      other_.Release(other_.used_bytes());
      other_.Charge(UpTo(kMax));
      budget_.Release(0);
    }
  }

  const bool is_pooled_ = OneIn(2);
  edge::MemoryBudget budget_{kMax};
  edge::MemoryBudget other_{kMax};
  size_t used_ = 0;
  std::deque<std::unique_ptr<Waiter>> waiting_;
};

class ConnectionLimitTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    const uint64_t closing_rarity = Pick({3, 6, 20});
    Steps(160, [&] {
      OneIn(closing_rarity) ? Close() : Connect();
      Equal("open and dropped connections",
            Text(limit_.open(), " ", limit_.dropped(), " ", limit_.is_reached()),
            Text(open_.size(), " ", dropped_, " ", open_.size() >= limit_.max()));
    });
    for (const Ends& ends : open_) {
      Ok("a write within the connection limit", ends.server->Write(fiber_, "x"));
      ends.server->CloseWrite();
      const Received received = Receive(fiber_, *ends.client, kMoment);
      Expect("a limited connection works", received.bytes == "x" && received.has_ended);
    }
    for (const char* local :
         {"localhost", "LocalHost:1", "127.0.0.1:80", "127.1", "[::1]", "[::1]:2", "unix:/s"})
      Expect("an address is local", edge::IsOnThisHost(local), local);
    for (const char* remote :
         {"", "80", "127.example:1", "127.0.0.1.2", "localhost.example", "[::2]:1"})
      Expect("an address is remote", !edge::IsOnThisHost(remote), remote);
    for (const auto& [address, host] : {std::pair("a:1", "a"),
                                        {"a", "a"},
                                        {"[::1]:1", "::1"},
                                        {"[::1]", "[::1]"},
                                        {"::1", "::1"},
                                        {"[a]", "[a]"}})
      Equal("the host of an address", edge::WithoutPort(address), host);
  }

 private:
  static constexpr size_t kSlots = edge::ConnectionLimit::kOverflowSlots;

  struct Ends final {
    std::unique_ptr<runtime::Stream> client;
    std::unique_ptr<runtime::Stream> server{};
  };

  void Connect() {
    Ends ends{Dial()};
    fiber::Scope accepting(environment_.scheduler);
    accepting.Spawn("trial.accept",
                    [&](Fiber& own) { ends.server = listener_->Accept(own).value(); });
    Sleep();
    const bool is_full = open_.size() == limit_.max() + kSlots;
    Equal("warnings of dropped connections", trace_.Take("grpc.connection.refused").size(),
          is_full);
    Equal("whether a connection is refused", ends.server == nullptr,
          is_full && displaced_.size() == 2 * kSlots);
    if (is_full) ++dropped_;
    if (ends.server == nullptr) return;
    open_.push_back(std::move(ends));
    if (!is_full) return;
    const auto oldest = open_.begin() + static_cast<ptrdiff_t>(limit_.max());
    Expect("the oldest connection beyond the limit is displaced",
           Receive(fiber_, *oldest->client, kMoment).has_ended);
    displaced_.push_back(std::move(*oldest));
    open_.erase(oldest);
  }

  void Close() {
    std::vector<Ends>& list = OneIn(4) ? displaced_ : open_;
    if (!list.empty()) list.erase(list.begin() + Between(0, OneIn(2) ? 0 : std::ssize(list) - 1));
  }

  edge::ConnectionLimit limit_{server_network_, trace_, 1 + Below(4)};
  std::unique_ptr<runtime::Listener> listener_ = limit_.Listen(kAddress).value();
  std::vector<Ends> open_;  // the oldest first
  std::vector<Ends> displaced_;
  uint64_t dropped_ = 0;
};

}  // namespace

void TryBudgets(const Setup& setup) {
  MemoryBudgetTrial(setup).Run();
  ConnectionLimitTrial(setup).Run();
}

}  // namespace lockstep::components
