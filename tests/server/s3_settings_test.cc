// Which source of credentials and which addresses the variables choose. Nothing is dialed.
#include "server/backups/s3_settings.h"

#include <gtest/gtest.h>

#include <map>

#include "absl/strings/match.h"

namespace lockstep::server {
namespace {

// The URL that issues the keys, or the error.
std::string IssuerOf(const std::map<std::string, std::string>& variables) {
  const auto settings = ReadS3SettingsBlocking(
      "bucket", {.variable = [&](const char* name) {
        return variables.contains(name) ? variables.at(name).c_str() : nullptr;
      }});
  return settings.ok() ? settings->issuer.address() + settings->issuer.target
                       : std::string(settings.status().message());
}

TEST(S3Settings, InstanceMetadataMustBeChosen) {
  EXPECT_PRED2(absl::StartsWith, IssuerOf({}), "S3 credentials are missing");
  EXPECT_EQ(IssuerOf({{"LOCKSTEP_S3_CREDENTIALS", "instance"}}), "169.254.169.254:80/");
  EXPECT_EQ(IssuerOf({{"LOCKSTEP_S3_CREDENTIALS", "instance"},
                      {"AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "IPv6"}}),
            "[fd00:ec2::254]:80/");
}

TEST(S3Settings, AContainersTokenStaysOnItsHostUnlessItIsEncrypted) {
  const char* const full = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
  const char* const relative = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
  EXPECT_EQ(IssuerOf({{relative, "/v2/a"}, {full, "https://a"}}), "169.254.170.2:80/v2/a");
  EXPECT_EQ(IssuerOf({{full, "http://169.254.170.23/v1"}}), "169.254.170.23:80/v1");
  EXPECT_EQ(IssuerOf({{full, "https://a/v1"}}), "a:443/v1");
  EXPECT_PRED2(absl::StartsWith, IssuerOf({{relative, ".example/"}}), relative);
  for (const char* url : {"http://a/v1", "http://127.0.0.1.example/", "http://169.254.169.254/"})
    EXPECT_PRED2(absl::StartsWith, IssuerOf({{full, url}}), full);
}

}  // namespace
}  // namespace lockstep::server
