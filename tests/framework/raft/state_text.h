// A node or a message as text, so that an exploration can tell whether it has met it before.
#ifndef LOCKSTEP_TESTS_FRAMEWORK_RAFT_STATE_TEXT_H_
#define LOCKSTEP_TESTS_FRAMEWORK_RAFT_STATE_TEXT_H_

#include <array>
#include <cstdint>
#include <string>

#include "workloads/raft/support.h"

namespace lockstep::raft::testing {

// The new name of each of the nodes 1 to 3. Element 0 is 0, which stands for nobody.
using Renaming = std::array<uint64_t, 4>;

// Nodes with equal texts behave alike from now on, provided that no timer runs out, members do not
// change, nothing is compacted and there are no leases.
std::string StateText(const Node& node, const Renaming& renaming);
// Also fit for people. REQUIRES: no InstallSnapshot.
std::string StateText(const Message& message, const Renaming& renaming);

}  // namespace lockstep::raft::testing

#endif  // LOCKSTEP_TESTS_FRAMEWORK_RAFT_STATE_TEXT_H_
