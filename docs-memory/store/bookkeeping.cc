#include "docs-memory/store/bookkeeping.h"

#include <algorithm>

namespace lockstep::docs {
namespace {

// A prime, so that node ids with a pattern are not taken for each other.
constexpr uint64_t kBookkeepingStride = 16'777'213;
constexpr int64_t kMsPerStride = 16;
// Keeps the revisions of stores apart that act at the same moment.
constexpr uint64_t kBookkeepingJitter = 16;
// A wrong clock must not use up the revisions that are left.
constexpr uint64_t kShareOfStridesLeft = 256;

bool HasSameTime(const Revision& a, const Revision& b) {
  return !a.none() && !b.none() && a.ms == b.ms && a.counter == b.counter;
}

}  // namespace

Revision BookkeepingRevision(const Revision& base, int64_t elapsed_ms, uint64_t drawn) {
  const uint64_t left = (UINT64_MAX - base.node) / kBookkeepingStride;
  const auto elapsed = static_cast<uint64_t>(std::max<int64_t>(elapsed_ms, 0) / kMsPerStride);
  // The first stride is for ExpiryRevision.
  const uint64_t strides =
      std::min(elapsed, left / kShareOfStridesLeft) + 2 + drawn % kBookkeepingJitter;
  if (strides >= left) return {};
  return {base.ms, base.counter, base.node + strides * kBookkeepingStride};
}

Revision ExpiryRevision(const Revision& base) {
  if (UINT64_MAX - base.node <= kBookkeepingStride) return {};
  return {base.ms, base.counter, base.node + kBookkeepingStride};
}

Revision UnsharedBookkeepingRevision(const Revision& base, uint64_t drawn) {
  const uint64_t node = base.node + 1 + drawn % kBookkeepingJitter;
  if (StoreOf(node) != StoreOf(base.node)) return {};
  return {base.ms, base.counter, node};
}

const Revision& DocumentRevisionOf(const Mutation& logged) {
  const bool may_name_it = logged.op == MutationOp::kPut || logged.op == MutationOp::kExpire;
  if (!may_name_it || logged.resolves.size() != 1) return logged.rev;
  const Revision& named = logged.resolves[0];
  return named > logged.base && HasSameTime(named, logged.base) ? named : logged.rev;
}

bool KeepsTimeOfBase(const Mutation& mutation) {
  return mutation.op == MutationOp::kPut ? HasSameTime(mutation.rev, mutation.base)
                                         : IsSameWrite(mutation.rev, mutation.base);
}

bool IsSameWrite(const Revision& a, const Revision& b) {
  return HasSameTime(a, b) && a.node % kBookkeepingStride == b.node % kBookkeepingStride;
}

const Head* HeadOfWrite(const Heads& heads, const Revision& rev) {
  for (const Head& head : heads.all) {
    if (IsSameWrite(head.rev, rev)) return &head;
  }
  return nullptr;
}

bool FollowBookkeeping(const Heads& heads, Edit& edit) {
  const Head* const own = HeadOfWrite(heads, edit.head.rev);
  if (own == nullptr ? IsSameWrite(edit.head.rev, edit.base) : own->rev > edit.head.rev)
    return false;
  if (const Head* const base = HeadOfWrite(heads, edit.base)) edit.base = base->rev;
  for (const Head& head : heads.all) {
    if (head.rev == edit.base || std::ranges::count(edit.resolves, head.rev) > 0) continue;
    const auto is_same = [&](const Revision& rev) { return IsSameWrite(head.rev, rev); };
    if (is_same(edit.head.rev) || is_same(edit.base) || std::ranges::any_of(edit.resolves, is_same))
      edit.resolves.push_back(head.rev);
  }
  return true;
}

bool IsUseCount(std::string_view collection, ValueRef id) {
  return collection.ends_with(".meta") && id.is(Type::kDocument) && CountElements(id) == 2 &&
         FindField(id, "memory") && FindField(id, "store");
}

bool IsDispensable(std::string_view collection, const Mutation& mutation) {
  return mutation.op == MutationOp::kExpire || KeepsTimeOfBase(mutation) ||
         IsUseCount(collection, mutation.id);
}

}  // namespace lockstep::docs
