// The methods of NodeCalls. Their numbers travel between nodes (docs/protocol.md).
#ifndef LOCKSTEP_FRAMEWORK_NODE_PEERS_NODE_METHODS_H_
#define LOCKSTEP_FRAMEWORK_NODE_PEERS_NODE_METHODS_H_

#include <cstdint>

namespace lockstep::replica {

enum NodeMethod : uint8_t {
  kReplicaMethod = 1,
  kReportMethod = 2,
  kExplainMethod = 3,
  kPinMethod = 4,
  kCopiesMethod = 8,
  kRivalMethod = 9,  // the request is a rival's peer address
  kHealthReportMethod = 10,
  // The request is a timeout in ms, because a purge may outlast a call's deadline.
  kFilePurgeMethod = 11,
  kHoldMethod = 12,
  kRehearsalMethod = 13,  // the reply says why the member would not come back from a restart
  kDialBackMethod = 14,   // the request is the caller's id, or empty to dial nobody
  kSlotCallMethod = 16,
  kSlotReportMethod = 17,
  kRelayPauseMethod = 18,
  kUpgradeMethod = 21,
  kArchiveMethod = 22,
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_PEERS_NODE_METHODS_H_
