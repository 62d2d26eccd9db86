#include "server/directory/self_signed.h"

#include <fcntl.h>

#include <filesystem>
#include <optional>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "disk/directories.h"
#include "disk/errno_status.h"
#include "disk/text_file.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/tls_context.h"
#include "framework/edge/tls/tls_issuer.h"
#include "server/tls_files.h"

namespace lockstep::server {
namespace {

constexpr char kCommonName[] = "lockstep";
// Clocks of other machines may be behind.
constexpr Duration kBackdated = Seconds(3600);

// The key first: a certificate that is there has its key.
absl::Status Make(const std::string& directory, WallTime now, const replica::TlsPort& port) {
  std::error_code error;
  std::filesystem::remove(port.certificate_file, error);
  if (!error) std::filesystem::remove(port.key_file, error);
  if (error) return disk::ErrnoStatus(error.value(), "replace the certificate in", directory);
  const edge::TlsCredentials made = edge::MakeSelfSigned(
      {kCommonName, port.self_signed->hosts, now + -kBackdated, now + port.self_signed->validity});
  RETURN_IF_ERROR(
      disk::CreateTextFileBlocking(port.key_file, made.private_key, disk::Secrecy::kSecret));
  return disk::CreateTextFileBlocking(port.certificate_file, made.certificate_chain,
                                      disk::Secrecy::kPublic);
}

void SetFileNames(const std::string& directory, replica::TlsPort& port) {
  port.certificate_file = absl::StrCat(directory, "/cert.pem");
  port.key_file = absl::StrCat(directory, "/key.pem");
}

template <typename Visit>
absl::Status ForEachSelfSigned(const std::string& data_dir, replica::NodeConfig& config,
                               const Visit& visit) {
  const auto one = [&](std::optional<replica::TlsPort>& port, const char* directory) {
    if (!port || !port->self_signed) return absl::OkStatus();
    return visit(absl::StrCat(data_dir, "/fixtures/", directory), *port);
  };
  RETURN_IF_ERROR(one(config.client_tls, "client"));
  RETURN_IF_ERROR(one(config.peer_dial_tls, "peer"));
  return one(config.peer_tls, "peer");
}

absl::Status NameFiles(const std::string& directory, WallTime now, replica::TlsPort& port) {
  SetFileNames(directory, port);
  if (const int error = disk::CreateDirectories(AT_FDCWD, directory); error != 0) {
    return disk::ErrnoStatus(error, "create directory", directory);
  }
  const absl::StatusOr<edge::TlsCredentials> found =
      ReadCredentialsBlocking(port.certificate_file, port.key_file, "");
  if (absl::IsNotFound(found.status())) return Make(directory, now, port);
  if (!found.ok()) return found.status();
  const auto context = edge::TlsContext::Make(*found, {});
  if (!context.ok()) {
    return absl::FailedPreconditionError(
        absl::StrCat(port.certificate_file, ": ", context.status().message(),
                     ": remove it, and this node makes another one"));
  }
  return (*context)->valid_until() <= now ? Make(directory, now, port) : absl::OkStatus();
}

}  // namespace

absl::Status NameSelfSignedBlocking(const std::string& data_dir, WallTime now,
                                    replica::NodeConfig& config) {
  return ForEachSelfSigned(data_dir, config, [now](const std::string& directory, auto& port) {
    return NameFiles(directory, now, port);
  });
}

void FindSelfSignedBlocking(const std::string& data_dir, replica::NodeConfig& config) {
  ForEachSelfSigned(data_dir, config, [](const std::string& directory, replica::TlsPort& port) {
    SetFileNames(directory, port);
    if (absl::IsNotFound(
            ReadCredentialsBlocking(port.certificate_file, port.key_file, "").status()))
      port.certificate_file = port.key_file = "";
    return absl::OkStatus();
  }).IgnoreError();
}

}  // namespace lockstep::server
