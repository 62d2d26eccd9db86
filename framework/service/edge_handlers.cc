#include "framework/service/edge_handlers.h"

#include <algorithm>
#include <vector>

#include "framework/node/shard.h"
#include "framework/replica/entry_hold.h"

namespace lockstep::service {

absl::Status EdgeHandlers::Run(Fiber& fiber, const machine::Step& step,
                               absl::FunctionRef<void()> handler) {
  if (replica::CrashedQueries* const crashes = FindRecords()) {
    return is_pure_ ? crashes->RunStep(fiber, step, handler)
                    : crashes->RunImpureStep(fiber, step, handler);
  }
  handler();
  return absl::OkStatus();
}

replica::CrashedQueries* EdgeHandlers::FindRecords() {
  replica::Shard* const shard = client_.local().shard;
  if (shard == nullptr) return nullptr;
  if (shard->group(crash_keeper_) == nullptr) {
    const std::vector<GroupId> groups = shard->group_ids();
    if (groups.empty()) return nullptr;
    crash_keeper_ = std::ranges::min(groups);
  }
  return &replica::EntryHold::Of(*shard->group(crash_keeper_)).queries();
}

}  // namespace lockstep::service
