#include "server/backups/s3_settings.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "disk/system_trust.h"
#include "disk/text_file.h"
#include "framework/base/status_macros.h"
#include "server/config/plain_text.h"

namespace lockstep::server {
namespace {

// A secret that was made with `echo` ends with a newline.
std::string AwsVariable(const char* name, const std::string& otherwise = "") {
  const char* const value = std::getenv(name);
  return value == nullptr || *value == '\0' ? otherwise
                                            : std::string(absl::StripAsciiWhitespace(value));
}

absl::Status ReadS3Keys(backups::S3Config& config) {
  config.access_key = AwsVariable("AWS_ACCESS_KEY_ID");
  config.secret_key = AwsVariable("AWS_SECRET_ACCESS_KEY");
  config.session_token = AwsVariable("AWS_SESSION_TOKEN");
  const std::string file = AwsVariable("AWS_SHARED_CREDENTIALS_FILE");
  const std::string profile = AwsVariable("AWS_PROFILE", "default");
  if (config.access_key.empty() && !file.empty()) {
    ASSIGN_OR_RETURN(const std::string bytes, disk::ReadTextFileBlocking(file));
    ASSIGN_OR_RETURN(const std::string text, PlainText(bytes, file));
    ParseS3Credentials(text, profile, config);
  }
  if (config.access_key.empty() || config.secret_key.empty()) {
    return absl::InvalidArgumentError(
        "S3 credentials are missing: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
        "AWS_SHARED_CREDENTIALS_FILE to a file with the profile [" +
        profile + "]");
  }
  if (std::ranges::all_of(config.access_key + config.session_token, absl::ascii_isgraph))
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the S3 access key or session token has a space or a non-ASCII character");
}

bool IsAlphanumericOr(const std::string& text, std::string_view others) {
  return !text.empty() && std::ranges::all_of(text, [&](char c) {
    return absl::ascii_isalnum(c) || others.find(c) != std::string_view::npos;
  });
}

absl::Status SetS3Endpoint(absl::string_view url, S3Settings& settings) {
  const bool has_tls = absl::ConsumePrefix(&url, "https://");
  const bool has_scheme = has_tls || absl::ConsumePrefix(&url, "http://");
  const char* const port = has_tls ? ":443" : ":80";
  const std::string host(absl::StripSuffix(absl::StripSuffix(url, "/"), port));
  if (!has_scheme || !IsAlphanumericOr(host, ".-_:[]")) {
    return absl::InvalidArgumentError(
        "AWS_ENDPOINT_URL must be https://HOST[:PORT] or http://HOST[:PORT]");
  }
  const bool has_port = host.back() != ']' && host.find(':') != std::string::npos;
  settings.config.host = host;
  settings.config.address = has_port ? host : host + port;
  if (has_tls) settings.trusted_file = AwsVariable("AWS_CA_BUNDLE", disk::SystemTrustFile());
  return absl::OkStatus();
}

// Users paste values from a shell's `export` line, quotes included.
absl::string_view WithoutQuotes(absl::string_view value) {
  const bool is_quoted = value.size() >= 2 && value.front() == value.back() &&
                         (value.front() == '"' || value.front() == '\'');
  return is_quoted ? value.substr(1, value.size() - 2) : value;
}

}  // namespace

void ParseS3Credentials(const std::string& text, const std::string& profile,
                        backups::S3Config& config) {
  bool is_in_profile = false;
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    const std::pair<absl::string_view, absl::string_view> pair =
        absl::StrSplit(line, absl::MaxSplits('=', 1));
    std::string key(absl::StripAsciiWhitespace(pair.first));
    if (key.starts_with('[')) is_in_profile = key.starts_with("[" + profile + "]");
    if (!is_in_profile) continue;
    absl::AsciiStrToLower(&key);
    const std::string value(WithoutQuotes(absl::StripAsciiWhitespace(pair.second)));
    if (key == "aws_access_key_id") config.access_key = value;
    if (key == "aws_secret_access_key") config.secret_key = value;
    if (key == "aws_session_token") config.session_token = value;
  }
}

absl::StatusOr<S3Settings> ReadS3SettingsBlocking(const std::string& bucket) {
  if (!IsAlphanumericOr(bucket, ".-_")) {
    return absl::InvalidArgumentError(
        "an S3 URL must be s3://BUCKET/PATH, without credentials or a port");
  }
  S3Settings settings;
  backups::S3Config& config = settings.config;
  config.bucket = bucket;
  config.region = AwsVariable("AWS_REGION", AwsVariable("AWS_DEFAULT_REGION", "us-east-1"));
  if (!IsAlphanumericOr(config.region, "-_"))
    return absl::InvalidArgumentError("AWS_REGION must be a name such as eu-west-1");
  std::string url = AwsVariable("AWS_ENDPOINT_URL_S3", AwsVariable("AWS_ENDPOINT_URL"));
  if (url.empty()) {
    // AWS's wildcard certificate does not cover a bucket name with dots.
    config.is_path_style = !IsAlphanumericOr(bucket, "-");
    url = absl::StrCat("https://", config.is_path_style ? "" : bucket + ".", "s3.", config.region,
                       ".amazonaws.com");
  }
  RETURN_IF_ERROR(SetS3Endpoint(url, settings));
  RETURN_IF_ERROR(ReadS3Keys(config));
  return settings;
}

}  // namespace lockstep::server
