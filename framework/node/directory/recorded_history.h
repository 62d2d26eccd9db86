// The history that a stopped member has recorded in its file PEERS (peer_records.h).
#ifndef LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_RECORDED_HISTORY_H_
#define LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_RECORDED_HISTORY_H_

#include <string>

#include "framework/base/ids.h"
#include "framework/runtime/disk.h"

namespace lockstep::replica {

// The cluster id that the member's clients see; `configured` if the file does not tell.
// `directory`: of a shard. Changes nothing. Suspends.
ClusterId ReadPublicClusterId(Fiber& fiber, runtime::Disk& disk, const std::string& directory,
                              ClusterId configured);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_RECORDED_HISTORY_H_
