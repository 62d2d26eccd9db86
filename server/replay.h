// --replay: applies the log of a stopped member, a backup or a log archive, and prints what
// changes.
#ifndef LOCKSTEP_SERVER_REPLAY_H_
#define LOCKSTEP_SERVER_REPLAY_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "server/serve.h"

namespace lockstep::server {

struct ReplayPlan final {
  // The first has the state. A later one is a data directory whose log continues it.
  std::vector<std::string> sources;
  std::string backup_key_file;
  std::optional<uint32_t> slot;  // nothing: all groups
  uint64_t first_printed = 0;
  uint64_t last = UINT64_MAX;
  uint64_t breaks_at = 0;    // SIGTRAP comes before this entry
  WallTime printed_since{};  // earlier entries are not printed
};

// Writes a line of JSON for each command to standard output, and changes no source. The state is in
// memory; that of an archive is in a temporary directory. `report` gets sentences for the operator.
// Blocks.
absl::Status ReplayBlocking(const ReplayPlan& replay, const ServePlan& plan,
                            const NodeService& service,
                            const std::function<void(const std::string&)>& report);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_REPLAY_H_
