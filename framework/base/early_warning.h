// What the health checks of all layers share to warn before clients are refused.
//
// A node runs its checks every kExaminationPause, so each one keeps its own Trend or
// ProcedureTimer. Both forget everything at a restart.
#ifndef LOCKSTEP_FRAMEWORK_BASE_EARLY_WARNING_H_
#define LOCKSTEP_FRAMEWORK_BASE_EARLY_WARNING_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "framework/base/time.h"

namespace lockstep::base {

inline constexpr Duration kExaminationPause = Seconds(120);

// Whether more than 90 % is used. A limit of 0 is none.
inline bool IsNearLimit(uint64_t used, uint64_t limit) {
  return limit > 0 && used > limit - limit / 10;
}

struct Forecast final {
  // The limit is at most four times as far away as the growth has lasted, and within a day.
  bool is_soon = false;
  // Ends a sentence: "; at the rate of the last 6 hours it is full in about 20 hours". Empty if the
  // use does not grow steadily.
  std::string clause{};
};

// Tells steady growth from single steps, and from the rise and fall that compactions cause.
class Trend final {
 public:
  // Records the use, and extrapolates it. REQUIRES: `now` does not go back.
  Forecast Note(MonoTime now, uint64_t used, uint64_t limit);

 private:
  struct Sample final {
    MonoTime time;
    uint64_t used = 0;
  };

  // Nothing unless the use has grown throughout the last `span`.
  std::optional<Duration> TimeLeft(Sample current, Duration span, uint64_t room) const;

  std::deque<Sample> samples_;  // of the last day, oldest first; at most one a minute
};

// Gives an operator an hour to get through an intermediate state of a procedure.
class ProcedureTimer final {
 public:
  // Whether every call of the last hour has found the procedure unfinished.
  bool IsOverdue(MonoTime now, bool is_unfinished);

 private:
  std::optional<MonoTime> since_;
};

}  // namespace lockstep::base

#endif  // LOCKSTEP_FRAMEWORK_BASE_EARLY_WARNING_H_
