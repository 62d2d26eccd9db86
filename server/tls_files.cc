#include "server/tls_files.h"

#include <utility>

#include "disk/file_thread.h"
#include "disk/text_file.h"
#include "framework/base/status_macros.h"
#include "framework/runtime/environment.h"

namespace lockstep::server {
namespace {

// Of a list of revoked certificates: more than a million have room.
constexpr size_t kRevokedBytesMax = size_t{64} * 1024 * 1024;

absl::Status Read(const std::string& file, std::string& text) {
  if (file.empty()) return absl::OkStatus();
  ASSIGN_OR_RETURN(text, disk::ReadTextFileBlocking(file));
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<edge::TlsCredentials> ReadCredentialsBlocking(const std::string& certificate_file,
                                                             const std::string& key_file,
                                                             const std::string& trusted_file) {
  edge::TlsCredentials credentials;
  RETURN_IF_ERROR(Read(certificate_file, credentials.certificate_chain));
  RETURN_IF_ERROR(Read(key_file, credentials.private_key));
  RETURN_IF_ERROR(Read(trusted_file, credentials.trusted));
  return credentials;
}

absl::StatusOr<edge::TlsCredentials> ReadCredentialsBlocking(const replica::TlsPort& port) {
  ASSIGN_OR_RETURN(
      edge::TlsCredentials credentials,
      ReadCredentialsBlocking(port.certificate_file, port.key_file, port.trusted_file));
  if (port.revoked_file.empty()) return credentials;
  ASSIGN_OR_RETURN(credentials.revoked,
                   disk::ReadTextFileBlocking(port.revoked_file, kRevokedBytesMax));
  return credentials;
}

replica::NodeTls ToNodeTls(const replica::TlsPort& port) {
  replica::NodeTls tls;
  tls.policy = port.policy;
  tls.load = [port, thread = disk::FileThread()](Fiber& fiber, runtime::Environment& environment) {
    return thread.Run(fiber, environment.offload, [port] { return ReadCredentialsBlocking(port); });
  };
  return tls;
}

}  // namespace lockstep::server
