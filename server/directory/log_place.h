// Where a node's logs are: --wal-dir.
//
// The log of a shard is DATA/shard-N/log. With --wal-dir that is a symbolic link to
// WAL-DIR/shard-N: whoever opens the data directory finds the log, whatever flags he has.
#ifndef LOCKSTEP_SERVER_DIRECTORY_LOG_PLACE_H_
#define LOCKSTEP_SERVER_DIRECTORY_LOG_PLACE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "disk/data_directory.h"

namespace lockstep::server {

struct PlacedLogs final {
  // Keep other nodes away from logs outside of the data directory.
  std::vector<std::unique_ptr<disk::DataDirectory>> locks;
  // How to move logs that are not in `wal_dir`; "": they are.
  std::string advice;
};

// Makes the links of a new node, checks those of one that was started before, and sets them anew if
// the logs have moved to `wal_dir`. "": they are where they were. A log that was begun elsewhere,
// perhaps by a release without the flag, stays there until somebody moves it.
//
// FAILED_PRECONDITION: a log is not where it should be, or there is one that may be another node's;
// the message says where and what to do. No log is begun in place of one that is missing. Blocks.
absl::StatusOr<PlacedLogs> PlaceLogsBlocking(const std::string& data_dir,
                                             const std::string& wal_dir, uint32_t shards);

// Its checks alone.
absl::Status CheckLogPlacesBlocking(const std::string& data_dir, const std::string& wal_dir,
                                    uint32_t shards);

// The same for whoever reads the data and changes nothing: the logs are where they were.
absl::Status CheckLogsBlocking(const std::string& data_dir, uint32_t shards);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_DIRECTORY_LOG_PLACE_H_
