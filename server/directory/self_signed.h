// Certificates that a node makes for itself: --auto-tls and --peer-auto-tls.
#ifndef LOCKSTEP_SERVER_DIRECTORY_SELF_SIGNED_H_
#define LOCKSTEP_SERVER_DIRECTORY_SELF_SIGNED_H_

#include <string>

#include "absl/status/status.h"
#include "framework/base/time.h"
#include "framework/node/config/node_config.h"

namespace lockstep::server {

// For each port of `config` that has no certificate of the operator's: names cert.pem and key.pem
// below the data directory, in fixtures/client and fixtures/peer as etcd. They are made if they are
// not there or have ended, and stay from start to start otherwise: clients may have been given
// them. Fails with the name of a file that is damaged, and leaves that. Blocks.
absl::Status NameSelfSignedBlocking(const std::string& data_dir, WallTime now,
                                    replica::NodeConfig& config);

// Names only the files that are there, and makes none. Blocks.
void FindSelfSignedBlocking(const std::string& data_dir, replica::NodeConfig& config);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_DIRECTORY_SELF_SIGNED_H_
