// A node's data directory on the real file system.
#ifndef LOCKSTEP_SERVER_DIRECTORY_NODE_DIRECTORY_H_
#define LOCKSTEP_SERVER_DIRECTORY_NODE_DIRECTORY_H_

#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "framework/node/node_options.h"
#include "framework/store/rocks_store.h"

namespace lockstep::server {

// The file that names the directory's service, which an offline backup cannot tell from the rows.
inline constexpr char kServiceFileName[] = "SERVICE";

// Returns where the data directory is now: it may be moved while a node runs.
using FindDirectory = std::function<absl::StatusOr<std::string>()>;
// Sets `open_store` and `store_reader`. Stores for writing get the sizes in `tuning`. They are
// encrypted if `options.log.cipher` is a NodeCipher by now.
void UseRocksStores(const FindDirectory& find, replica::NodeOptions& options,
                    const store::RocksStoreOptions& tuning = {});

using DirectoryWork = std::function<absl::Status(Fiber&, runtime::Environment&)>;
// Runs `work` with an environment whose disk is the directory, which exists. Blocks.
absl::Status RunOnDirectoryBlocking(const std::string& data_dir, NodeId node,
                                    const DirectoryWork& work,
                                    const fiber::Scheduler::Options& scheduler = {});

// Returns an empty string if the directory does not name its service. Blocks.
std::string ReadServiceBlocking(const std::string& data_dir);
// FAILED_PRECONDITION: the directory names another service. Blocks.
absl::Status CheckServiceBlocking(const std::string& data_dir, const std::string& service);
// The same, and records the service if the directory names none.
absl::Status ClaimForServiceBlocking(const std::string& data_dir, const std::string& service);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_DIRECTORY_NODE_DIRECTORY_H_
