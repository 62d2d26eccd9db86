#include "kv/api/leader_absence.h"

#include "framework/node/safety/giving_way.h"
#include "framework/node/timeouts.h"

namespace lockstep::kv {
namespace {

constexpr int kMissingMax = 3;  // election timeouts; as etcd

}  // namespace

bool LeaderAbsence::Lasts(Fiber& fiber) {
  fiber.SleepFor(election_timeout_);
  const auto status = group_.Status(fiber, fiber.now() + replica::kLocalTimeout);
  const bool has_leader =
      status.ok() && status->leader != NodeId(0) && !replica::GivesWay(fiber, group_);
  missing_ = has_leader ? 0 : missing_ + 1;
  return missing_ >= kMissingMax;
}

}  // namespace lockstep::kv
