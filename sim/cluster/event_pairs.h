// How often a replica in each role got each kind of Raft message of an older, the same or a newer
// term. A pair that no seed reaches is a branch of the core that no seed tests.
#ifndef LOCKSTEP_SIM_CLUSTER_EVENT_PAIRS_H_
#define LOCKSTEP_SIM_CLUSTER_EVENT_PAIRS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

#include "framework/raft/message.h"
#include "framework/raft/types.h"

namespace lockstep::sim {

// A value. Counting draws nothing, so it changes no universe.
struct EventPairs final {
  static constexpr size_t kEvents = 13;
  static constexpr size_t kStates = 12;  // four roles, three relations of terms

  // `role` and `term` are the receiver's, before it sees the message.
  void Count(raft::Role role, raft::Term term, const raft::Message& message);
  void Add(const EventPairs& other);
  // A row for each event and a column for each state, with a line of totals; ends with a newline.
  std::string Table() const;

  std::array<uint64_t, kEvents * kStates> counts{};
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_EVENT_PAIRS_H_
