#include "kv/api/quota/quota_usage.h"

#include <algorithm>
#include <utility>

#include "framework/base/status_macros.h"
#include "kv/state/auth/auth_actor.h"

namespace lockstep::kv {
namespace {

// A recount that no put depends on waits so many times as long as the last one took.
constexpr int64_t kRecountPauseFactor = 50;

}  // namespace

bool QuotaUsage::Count(Fiber& fiber, int64_t full_bytes, MonoTime deadline) {
  const uint64_t awaited = started_ + 1;
  wanted_ = std::min(wanted_.value_or(full_bytes), full_bytes);
  if (worker_.size() == 0) worker_.Spawn("kv.quota_usage", [this](Fiber& one) { Run(one); });
  asked_.WakeOne();
  while (ended_ < awaited) {
    if (!counted_.Wait(fiber, deadline)) return false;
  }
  return true;
}

void QuotaUsage::Run(Fiber& fiber) {
  for (;;) {
    while (!wanted_) asked_.Wait(fiber);
    ++started_;
    // A node that cannot read its state keeps the last result.
    CountOnce(fiber, *std::exchange(wanted_, std::nullopt)).IgnoreError();
    ++ended_;
    counted_.WakeAll();
  }
}

absl::Status QuotaUsage::CountOnce(Fiber& fiber, int64_t full_bytes) {
  RETURN_IF_ERROR(Extend(fiber, sum_));
  const MonoTime began = fiber.now();
  if (sum_.swept != sum_.last.swept && (sum_.bytes() >= full_bytes || began >= recount_at_)) {
    sum_ = {};
    RETURN_IF_ERROR(Extend(fiber, sum_));
    recount_at_ = fiber.now() + (fiber.now() - began) * kRecountPauseFactor;
  }
  bytes_ = sum_.bytes();
  was_shrinking_ = sum_.swept.main < sum_.compacted;
  return absl::OkStatus();
}

absl::Status QuotaUsage::Extend(Fiber& fiber, Sum& sum) {
  for (std::optional<int64_t> head; !head || sum.last.next.main <= *head;) {
    const Revision from = sum.last.next;
    const Reply reply = caller_.Query(fiber, PutActor(Actor::Node(), EncodeStoredBytesQuery(from)),
                                      Caller::LocalDeadline(fiber));
    if (!reply.ok()) return absl::UnavailableError(reply.status().message);
    ASSIGN_OR_RETURN(sum.last, DecodeStoredBytesPage(reply.response()));
    // A state that is being rebuilt from the log may be older than the one that was counted.
    sum.last.next = std::max(sum.last.next, from);
    sum.version_bytes += sum.last.version_bytes;
    if (from == Revision{}) sum.swept = sum.last.swept;
    if (!head) sum.compacted = sum.last.compacted;
    head = std::min(head.value_or(sum.last.head), sum.last.head);
  }
  return absl::OkStatus();
}

}  // namespace lockstep::kv
