// The member that `backup restore` or `snapshot restore` creates.
#ifndef LOCKSTEP_SERVER_DIRECTORY_RESTORE_TARGET_H_
#define LOCKSTEP_SERVER_DIRECTORY_RESTORE_TARGET_H_

#include <string>

#include "absl/status/status.h"
#include "framework/node/config/node_config.h"
#include "server/directory/node_directory.h"

namespace CLI {
class App;
}

namespace lockstep::server {

struct RestoreTarget final {
  std::string data_dir;
  std::string wal_dir;  // "": in data_dir (log_place.h)
  replica::NodeSettings node;
  std::string encryption_key_file{};  // "": the directory is plaintext
  // Only this process will read the directory, which is encrypted with a key that is not stored.
  bool is_scratch = false;
};

void AddRestoreTargetFlags(CLI::App& app, RestoreTarget& target);

// Creates and locks the directory, places the logs, sets the stores in `config`, and runs
// `restore`, which alone may use those stores. After an error the partial data is removed, and so
// is a directory that this call created. FAILED_PRECONDITION: the directory is in use or not empty;
// it is unchanged. Blocks.
absl::Status RestoreIntoBlocking(const RestoreTarget& target, replica::NodeConfig& config,
                                 const DirectoryWork& restore);

// FAILED_PRECONDITION: an older program's restore into this directory was interrupted. Blocks.
absl::Status CheckIsRestored(const std::string& data_dir);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_DIRECTORY_RESTORE_TARGET_H_
