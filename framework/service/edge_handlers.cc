#include "framework/service/edge_handlers.h"

#include "framework/node/shard.h"
#include "framework/replica/crashed_queries.h"

namespace lockstep::service {

absl::Status EdgeHandlers::Run(Fiber& fiber, const machine::Step& step,
                               absl::FunctionRef<void()> handler) {
  replica::Shard* const shard = client_.local().shard;
  if (shard == nullptr) {
    handler();
    return absl::OkStatus();
  }
  replica::CrashedQueries& crashes = shard->crashed_handlers();
  return is_pure_ ? crashes.RunStep(fiber, step, handler)
                  : crashes.RunImpureStep(fiber, step, handler);
}

}  // namespace lockstep::service
