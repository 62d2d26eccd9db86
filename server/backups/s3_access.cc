#include "server/backups/s3_access.h"

#include <utility>

#include "disk/file_thread.h"
#include "disk/text_file.h"
#include "framework/backups/s3/key_sources.h"
#include "framework/backups/s3/s3_target.h"
#include "framework/base/status_macros.h"
#include "server/backups/s3_settings.h"

namespace lockstep::server {
namespace {

// A credentials file does not say when its keys expire, so it is read again every minute.
constexpr Duration kFileKeysLifetime = Seconds(120);

absl::StatusOr<std::unique_ptr<edge::OutsideRoute>> OpenAwsRoute(
    Fiber& fiber, const BackupDevices& devices, const S3Settings& settings,
    const edge::HttpUrl& url, const edge::ProxySettings& proxies) {
  std::string trusted;
  if (url.is_https) {
    const auto read = [file = settings.trusted_file] { return disk::ReadTextFileBlocking(file); };
    ASSIGN_OR_RETURN(trusted, disk::FileThread().Run(fiber, devices.offload, read));
  }
  return edge::OutsideRoute::Open(fiber, devices.network, url, proxies, trusted);
}

absl::StatusOr<backups::KeySource> OpenKeySource(Fiber& fiber, const BackupDevices& devices,
                                                 const S3Settings& settings) {
  using Source = S3Settings::Source;
  runtime::Offload& offload = devices.offload;
  // A file that fails now was good when the target was opened, so it is probably being replaced.
  const auto reread = [&offload, settings, thread = disk::FileThread()](
                          auto read, Fiber& own) -> decltype(read(settings, {})) {
    auto result = thread.Run(own, offload, [read, settings] { return read(settings, {}); });
    if (result.ok()) return result;
    return absl::UnavailableError(result.status().message());
  };
  if (settings.source == Source::kFile) {
    return backups::KeySource([reread](Fiber& own) -> absl::StatusOr<backups::IssuedKeys> {
      ASSIGN_OR_RETURN(backups::S3Keys keys, reread(&ReadS3KeysBlocking, own));
      return backups::IssuedKeys{std::move(keys), kFileKeysLifetime};
    });
  }
  // The other two issuers identify their caller by its address, so they never use a proxy.
  const bool is_sts = settings.source == Source::kWebIdentity;
  ASSIGN_OR_RETURN(auto route, OpenAwsRoute(fiber, devices, settings, settings.issuer,
                                            is_sts ? settings.proxies : edge::ProxySettings()));
  const backups::KeyIssuer issuer{std::move(route), devices.network.clock};
  const auto read_token = [reread](Fiber& own) { return reread(&ReadS3TokenBlocking, own); };
  if (is_sts)
    return backups::WebIdentityKeys(issuer, settings.role_arn, settings.session_name, read_token);
  return settings.source == Source::kContainer ? backups::ContainerKeys(issuer, read_token)
                                               : backups::InstanceKeys(issuer);
}

}  // namespace

absl::StatusOr<std::unique_ptr<backups::Target>> OpenS3Target(Fiber& fiber,
                                                              const BackupDevices& devices,
                                                              const std::string& bucket,
                                                              const std::string& prefix) {
  const auto read = [bucket] { return ReadS3SettingsBlocking(bucket, {}); };
  ASSIGN_OR_RETURN(const S3Settings settings, disk::FileThread().Run(fiber, devices.offload, read));
  backups::S3Credentials credentials(settings.keys);
  if (settings.source != S3Settings::Source::kKeys) {
    ASSIGN_OR_RETURN(backups::KeySource source, OpenKeySource(fiber, devices, settings));
    credentials = backups::S3Credentials(std::move(source));
  }
  ASSIGN_OR_RETURN(auto route,
                   OpenAwsRoute(fiber, devices, settings, settings.endpoint, settings.proxies));
  return backups::MakeS3Target(std::move(route), devices.network.clock, settings.config,
                               std::move(credentials), prefix);
}

}  // namespace lockstep::server
