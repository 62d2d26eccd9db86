// What a peer's message must satisfy beyond its encoding. The core and the applier rely on it.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_WELL_FORMED_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_WELL_FORMED_H_

#include <string_view>

#include "framework/raft/message.h"

namespace lockstep::replica {

bool IsWellFormedRequest(std::string_view payload);
bool IsWellFormed(const raft::Message& message);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_WELL_FORMED_H_
