#include "framework/fiber/client_limit.h"

#include "framework/base/check.h"

namespace lockstep::fiber {

ClientLimit::Claim::Claim(ClientLimit& limit, const Fiber& fiber, size_t cost)
    : limit_(limit),
      account_(fiber.client() == 0 ? limit.accounts_.end()
                                   : limit.accounts_.try_emplace(fiber.client()).first),
      cost_(cost),
      since_(fiber.now()) {
  CHECK_GT(cost, 0U);
  if (account_ == limit_.accounts_.end()) {
    granted_.Set();
    return;
  }
  InsertBefore(account_->second.waiting);
  account_->second.queued += cost_;
  limit_.waiting_ += cost_;
  limit_.Grant(account_->second);
}

ClientLimit::Claim::~Claim() {
  if (account_ == limit_.accounts_.end()) return;
  Account& account = account_->second;
  if (is_granted()) {
    account.used -= cost_;
    limit_.used_ -= cost_;
  } else {
    Unlink();
    account.queued -= cost_;
    limit_.waiting_ -= cost_;
  }
  limit_.Grant(account);
  if (account.used == 0) limit_.accounts_.erase(account_);
}

MonoTime ClientLimit::Claim::queued_since() const {
  if (account_ == limit_.accounts_.end() || !account_->second.waiting.linked()) return kNoDeadline;
  return static_cast<const Claim*>(account_->second.waiting.next)->since_;
}

void ClientLimit::Grant(Account& account) {
  while (account.waiting.linked()) {
    Claim& first = *static_cast<Claim*>(account.waiting.next);
    if (account.used > 0 && account.used + first.cost_ > per_client_) return;
    first.Unlink();
    account.used += first.cost_;
    used_ += first.cost_;
    account.queued -= first.cost_;
    waiting_ -= first.cost_;
    first.granted_.Set();
  }
}

void YieldTurn(Fiber& fiber) {
  ClientLimit::Claim turn(ClientLimit::Turns(fiber.scheduler()), fiber);
  turn.Await(fiber);
  fiber.Yield();
}

}  // namespace lockstep::fiber
