// Credentials of TLS from the files that flags name.
#ifndef LOCKSTEP_SERVER_TLS_FILES_H_
#define LOCKSTEP_SERVER_TLS_FILES_H_

#include <string>

#include "absl/status/statusor.h"
#include "framework/edge/tls/tls_context.h"
#include "framework/node/config/tls_settings.h"
#include "framework/node/node.h"

namespace lockstep::server {

// Empty names stand for nothing. Fails with the name of the file that cannot be read. Blocks.
absl::StatusOr<edge::TlsCredentials> ReadCredentialsBlocking(const std::string& certificate_file,
                                                             const std::string& key_file,
                                                             const std::string& trusted_file);

// The same for a port of a node.
absl::StatusOr<edge::TlsCredentials> ReadCredentialsBlocking(const replica::TlsPort& port);

// What a node's port runs with: reads the files off the shard's thread, whenever it is asked.
replica::NodeTls ToNodeTls(const replica::TlsPort& port);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_TLS_FILES_H_
