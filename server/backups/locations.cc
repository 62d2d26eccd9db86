#include "server/backups/locations.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "framework/backups/sealed_snapshot.h"
#include "framework/base/status_macros.h"
#include "server/backups/s3_access.h"
#include "server/backups/s3_settings.h"
#include "server/config/plain_text.h"

namespace lockstep::server {
namespace {

constexpr char kS3Scheme[] = "s3://";

std::pair<std::string, std::string> BucketAndKey(const std::string& url) {
  return absl::StrSplit(absl::StripPrefix(url, kS3Scheme), absl::MaxSplits('/', 1));
}

absl::Status CheckLocationForm(const std::string& location) {
  if (!absl::StrContains(location, "://")) return absl::OkStatus();
  // The message leaves out the URL, which may have a secret.
  if (IsS3Url(location) && !absl::StrContains(location, '?')) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "a backup location must be a path or s3://BUCKET/PATH, without a query; AWS_ENDPOINT_URL "
      "names the server");
}

absl::StatusOr<crypto::SecretKey> ReadKeyFile(const std::string& file, const HostInputs& host) {
  ASSIGN_OR_RETURN(const std::string content, host.ReadFile(file));
  absl::StatusOr<crypto::SecretKey> key = backups::ParseSnapshotKey(content);
  if (key.ok()) return key;
  // (PowerShell writes in UTF-16 what `openssl rand -hex` prints.)
  const absl::StatusOr<std::string> text = PlainText(content, file);
  return text.ok() ? backups::ParseSnapshotKey(*text) : key;
}

}  // namespace

bool IsS3Url(const std::string& location) { return location.starts_with(kS3Scheme); }

absl::Status CheckLocationBlocking(const std::string& location, const HostInputs& host) {
  RETURN_IF_ERROR(CheckLocationForm(location));
  return IsS3Url(location) ? ReadS3SettingsBlocking(BucketAndKey(location).first, host).status()
                           : absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<backups::Target>> OpenTarget(Fiber& fiber,
                                                            const BackupDevices& devices,
                                                            const std::string& prefix,
                                                            const DiskReserve& reserve) {
  RETURN_IF_ERROR(CheckLocationForm(prefix));
  if (!IsS3Url(prefix)) return MakeDirectoryTarget(devices.offload, prefix, reserve);
  const auto [bucket, key] = BucketAndKey(prefix);
  return OpenS3Target(fiber, devices, bucket, key);
}

absl::StatusOr<BackupLocation> Locate(Fiber& fiber, const BackupDevices& devices,
                                      const std::string& location) {
  RETURN_IF_ERROR(CheckLocationForm(location));
  const size_t name_at = location.rfind('/') + 1;
  ASSIGN_OR_RETURN(auto target, OpenTarget(fiber, devices, location.substr(0, name_at)));
  if (name_at == location.size())
    return absl::InvalidArgumentError("'" + location + "' lacks a file name");
  return BackupLocation{std::move(target), location.substr(name_at)};
}

absl::Status WithBackup(Fiber& fiber, const BackupDevices& devices, const std::string& location,
                        const backups::Key& key, const backups::Progress& progress,
                        const std::function<absl::Status(replica::BackupReader&)>& use) {
  ASSIGN_OR_RETURN(const BackupLocation found, Locate(fiber, devices, location));
  ASSIGN_OR_RETURN(auto file, found.target->Open(fiber, found.name));
  ASSIGN_OR_RETURN(auto backup,
                   backups::ReadBackup(fiber, std::move(file), location, key, progress));
  return use(backup);
}

absl::StatusOr<backups::Key> ReadBackupKeyBlocking(const std::string& flag, const std::string& file,
                                                   const HostInputs& host) {
  if (file.empty()) return backups::Key();
  const absl::StatusOr<crypto::SecretKey> key = ReadKeyFile(file, host);
  if (key.ok()) return backups::Key(*key);
  return absl::InvalidArgumentError(absl::StrCat(flag, " ", file, ": ", key.status().message()));
}

}  // namespace lockstep::server
