// SmallLimitsScope: small limits for code that takes no fault profile, such as a unit test or a
// series of runs.
#ifndef LOCKSTEP_SIM_SMALL_LIMITS_SCOPE_H_
#define LOCKSTEP_SIM_SMALL_LIMITS_SCOPE_H_

#include <cstdint>
#include <utility>

#include "framework/base/tunable.h"
#include "sim/draws.h"
#include "sim/fault_profile.h"

namespace lockstep::sim {

// While it lives, this thread's tunables are drawn from `seed`, as in a run WithSmallLimits. That
// includes the events of any World. Destroy it after the objects that have read a limit.
class SmallLimitsScope final : public limits::Tuner {
 public:
  // With `replay`, the limits come from that tape, which must belong to `seed`.
  explicit SmallLimitsScope(uint64_t seed, const Tape* replay = nullptr) : draws_(seed, replay) {}
  SmallLimitsScope(const SmallLimitsScope&) = delete;
  SmallLimitsScope& operator=(const SmallLimitsScope&) = delete;
  ~SmallLimitsScope() override { limits::current_tuner = previous_; }

  uint64_t ValueOf(const limits::TunableRange& limit) override {
    return draws_.Limit(limit, percent_);
  }
  // The limits that were read so far and are small. See SmallLimitsLine.
  const Tape& tape() const { return draws_.tape(); }
  // For other decisions that belong on that tape.
  Draws& draws() { return draws_; }

 private:
  Draws draws_;
  const uint64_t percent_ = DrawRates(WithSmallLimits(CalmProfile()), draws_).small_limits_percent;
  limits::Tuner* const previous_ = std::exchange(limits::current_tuner, this);
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SMALL_LIMITS_SCOPE_H_
