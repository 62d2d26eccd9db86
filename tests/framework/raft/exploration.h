// Visits every state that three cores can reach within small bounds, and checks the properties of
// the Raft paper's figure 3 in each. Messages are lost and overtake each other, writes end at any
// time, and a crash loses those under way.
#ifndef LOCKSTEP_TESTS_FRAMEWORK_RAFT_EXPLORATION_H_
#define LOCKSTEP_TESTS_FRAMEWORK_RAFT_EXPLORATION_H_

#include <cstdint>
#include <string>
#include <vector>

namespace lockstep::raft::testing {

struct Bounds final {
  uint64_t terms = 2;      // at most 4
  uint64_t in_flight = 2;  // messages in the network at one time, at most 4; any others are lost
  uint64_t campaigns = 3;  // election timeouts, of all nodes together
  uint64_t crashes = 0;
  uint64_t proposals = 0;  // at most 3
  bool reads = false;      // one linearizable read, on any node
  bool heartbeats = false;
  bool duplicates = false;  // a message may arrive more than once
  bool shortcuts = false;   // commit offers and direct reads
  // States that differ only in the names of the nodes count as one.
  bool symmetry = true;
};

struct Exploration final {
  uint64_t states = 0;
  uint64_t node_states = 0;
  // What some state reached, so that a test can tell that its bounds leave room for it.
  uint64_t leaders_max = 0;  // terms that had one
  uint64_t committed_max = 0;
  bool read_answered = false;
  // Empty if all is well. Otherwise the exploration stopped there, and `path` is a shortest way.
  std::string violation;
  std::vector<std::string> path;
};

// States are told apart by a hash of 64 bits. Aborts if a core breaks its own invariants.
Exploration Explore(const Bounds& bounds);

}  // namespace lockstep::raft::testing

#endif  // LOCKSTEP_TESTS_FRAMEWORK_RAFT_EXPLORATION_H_
