#include "docs-memory/hub/write_history.h"

#include <algorithm>
#include <set>

namespace lockstep::docs {
namespace {

// It only combines the values of its parents.
bool IsResultOfMerge(const Revision& rev, const PastWrite& write) {
  return StoreOf(rev.node) == 0 && write.parents.size() > 1;
}

}  // namespace

WriteHistory::WriteHistory(std::map<Revision, PastWrite> writes, const std::vector<Revision>& seen)
    : writes_(std::move(writes)) {
  const auto is_kept = [this](const Revision& rev) { return writes_.contains(rev); };
  for (const auto& [rev, write] : writes_) {
    if (!write.is_upload && !IsResultOfMerge(rev, write) &&
        std::ranges::all_of(write.parents, is_kept) && !MayDescend(seen, rev))
      unseen_.push_back(rev);
  }
}

// A revision is greater than those of its ancestors, so the walk ends at smaller ones.
bool WriteHistory::MayDescend(const std::vector<Revision>& parents,
                              const Revision& ancestor) const {
  std::set<Revision> reached(parents.begin(), parents.end());
  for (auto at = reached.end(); at != reached.begin();) {
    const Revision& rev = *--at;
    if (rev <= ancestor) return rev == ancestor;
    const auto write = writes_.find(rev);
    if (write == writes_.end() || write->second.is_upload) return true;
    reached.insert(write->second.parents.begin(), write->second.parents.end());
  }
  return false;
}

bool WriteHistory::AnyParentHas(const PastWrite& write, HasValue has) const {
  return std::ranges::any_of(write.parents, [&](const Revision& rev) {
    const auto parent = writes_.find(rev);
    return parent != writes_.end() && has(parent->second.fields);
  });
}

std::optional<Revision> WriteHistory::FirstWith(HasValue has) const {
  for (const auto& [rev, write] : writes_) {
    if (has(write.fields)) return rev;
  }
  return std::nullopt;
}

WriteHistory::Origin WriteHistory::OriginOf(HasValue has) const {
  Origin last;
  for (const auto& [rev, write] : writes_) {
    if (!write.is_upload && has(write.fields) && !AnyParentHas(write, has))
      last = std::max(last, Origin(write.time_ms, rev));
  }
  return last;
}

bool WriteHistory::HasUnseenWrite(HasValue has) const {
  return std::ranges::any_of(unseen_, [&](const Revision& rev) {
    const auto replaces = [&](const auto& later) {
      const PastWrite& write = later.second;
      return !IsResultOfMerge(later.first, write) && !has(write.fields) &&
             AnyParentHas(write, has) && MayDescend(write.parents, rev);
    };
    const PastWrite& write = writes_.at(rev);
    return has(write.fields) && !AnyParentHas(write, has) &&
           std::none_of(writes_.upper_bound(rev), writes_.end(), replaces);
  });
}

}  // namespace lockstep::docs
