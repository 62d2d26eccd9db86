// Reads an S3 endpoint, its proxy and the source of its credentials from the variables that AWS's
// tools use. Instance metadata is a source only if LOCKSTEP_S3_CREDENTIALS names it.
#ifndef LOCKSTEP_SERVER_BACKUPS_S3_SETTINGS_H_
#define LOCKSTEP_SERVER_BACKUPS_S3_SETTINGS_H_

#include <string>

#include "absl/status/statusor.h"
#include "framework/backups/s3/s3_client.h"
#include "framework/edge/http/proxy.h"
#include "server/config/host_inputs.h"

namespace lockstep::server {

struct S3Settings final {
  enum class Source { kKeys, kFile, kWebIdentity, kContainer, kInstance };

  backups::S3Config config;
  edge::HttpUrl endpoint;
  edge::ProxySettings proxies;
  std::string trusted_file;

  // Which of the following fields are set depends on this.
  Source source = Source::kKeys;
  backups::S3Keys keys;
  std::string file;  // the credentials file or the token file
  std::string profile;
  edge::HttpUrl issuer;
  std::string role_arn;
  std::string session_name;
  std::string token;  // of a container without a token file
};

// Sends nothing. Errors name the variable and never quote a secret. Blocks.
absl::StatusOr<S3Settings> ReadS3SettingsBlocking(const std::string& bucket,
                                                  const HostInputs& host);

// These read `settings.file` as it is now.
absl::StatusOr<backups::S3Keys> ReadS3KeysBlocking(const S3Settings& settings,
                                                   const HostInputs& host);
absl::StatusOr<std::string> ReadS3TokenBlocking(const S3Settings& settings, const HostInputs& host);

// The keys that the text of a credentials file has for the profile.
backups::S3Keys ParseS3Credentials(const std::string& text, const std::string& profile);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BACKUPS_S3_SETTINGS_H_
