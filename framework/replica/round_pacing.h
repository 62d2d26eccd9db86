// When the next round of a batched question may begin while earlier rounds are in flight.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_ROUND_PACING_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_ROUND_PACING_H_

#include <algorithm>
#include <cstddef>

#include "framework/base/time.h"

namespace lockstep::replica {

// `rounds` maps ascending numbers to rounds with a field `began`. The pause is about a sixteenth
// of the round trip, so a caller waits little and a busy node still batches.
// kNoDeadline: not before a round has ended.
template <typename Rounds>
MonoTime NextRoundAt(const Rounds& rounds) {
  constexpr size_t kRoundsMax = 64;
  constexpr Duration kPauseMin = Microseconds(500);
  if (rounds.empty()) return {};
  if (rounds.size() >= kRoundsMax) return kNoDeadline;
  const MonoTime oldest = rounds.begin()->second.began;
  const MonoTime newest = rounds.rbegin()->second.began;
  return newest + std::max(kPauseMin, (newest - oldest) / 16);
}

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_ROUND_PACING_H_
