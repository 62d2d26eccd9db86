// A universe of one log on one simulated disk: no network, no store, no Raft. Its process dies
// dozens of times in a simulated second, which costs some milliseconds.
#ifndef LOCKSTEP_WORKLOADS_LOG_LOG_UNIVERSE_H_
#define LOCKSTEP_WORKLOADS_LOG_LOG_UNIVERSE_H_

#include <cstdint>
#include <map>
#include <string>

namespace lockstep::sim {

struct LogUniverseResult final {
  std::string violation;  // the first; empty if there is none
  uint64_t recoveries = 0;
  uint64_t repairs = 0;
  uint64_t rewrites = 0;
  uint64_t reads = 0;  // of compacted entries, for a follower
  uint64_t hash = 0;   // of all events
  uint64_t events = 0;
  std::map<std::string, uint64_t> marks;
};

// Up to three groups write, compact and keep entries for a follower. Writes and data syncs fail,
// the disk fills, the power fails, and one sector may be damaged. What must hold:
//   - recovery finds each group as some write left it, and no earlier than the last acknowledged;
//   - only damage makes it refuse; a repair keeps every vote and invents no entry;
//   - the scrubber reports damage only where there is some;
//   - what is kept for a follower can be read;
//   - once all is well again, writes are acknowledged and old segments leave the disk.
LogUniverseResult RunLogUniverse(uint64_t seed);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_WORKLOADS_LOG_LOG_UNIVERSE_H_
