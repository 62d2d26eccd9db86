// Reads an S3 endpoint and its credentials from the variables and the file that AWS's tools use.
// There is no other source, such as a metadata service.
#ifndef LOCKSTEP_SERVER_BACKUPS_S3_SETTINGS_H_
#define LOCKSTEP_SERVER_BACKUPS_S3_SETTINGS_H_

#include <string>

#include "absl/status/statusor.h"
#include "framework/backups/s3/s3_client.h"

namespace lockstep::server {

struct S3Settings final {
  backups::S3Config config;
  std::string trusted_file;  // empty: no TLS
};

// Errors name the variable and never quote its value. Blocks.
absl::StatusOr<S3Settings> ReadS3SettingsBlocking(const std::string& bucket);

// Sets the keys that the text of a credentials file has for the profile.
void ParseS3Credentials(const std::string& text, const std::string& profile,
                        backups::S3Config& config);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BACKUPS_S3_SETTINGS_H_
