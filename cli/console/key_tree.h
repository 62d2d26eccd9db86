// Keys as a tree of folders, split at "/".
#ifndef LOCKSTEP_CLI_CONSOLE_KEY_TREE_H_
#define LOCKSTEP_CLI_CONSOLE_KEY_TREE_H_

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"
#include "cli/console/cluster.h"

namespace lockstep::console {

// Both take a serialized RangeRequest whose keys share their first `depth` bytes, and return JSON:
// `entries`, `revision`, and in `next` the key to continue from, unless the range has ended. Keys
// are base64. Both suspend.

// One page of keys and folders. It seeks past each folder, so the folders' sizes do not matter.
absl::StatusOr<std::string> ListKeys(Fiber& fiber, Cluster& cluster, const std::string& range,
                                     size_t depth);
// Reads a part of the range, and returns its total `keys` and `bytes`. The entries are its 50
// largest keys and folders, and the two at its ends, which may continue in other parts.
absl::StatusOr<std::string> MeasureKeys(Fiber& fiber, Cluster& cluster, const std::string& range,
                                        size_t depth);

}  // namespace lockstep::console

#endif  // LOCKSTEP_CLI_CONSOLE_KEY_TREE_H_
