#include "server/backups/s3_settings.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/status_macros.h"
#include "server/config/plain_text.h"

namespace lockstep::server {
namespace {

constexpr size_t kAwsTokenBytesMax = size_t{64} << 10;

bool IsAlphanumericOr(const std::string& text, std::string_view others) {
  return !text.empty() && std::ranges::all_of(text, [&](char c) {
    return absl::ascii_isalnum(c) || others.find(c) != std::string_view::npos;
  });
}

absl::Status CheckS3Keys(const backups::S3Keys& keys, const std::string& profile) {
  if (keys.IsUsable()) return absl::OkStatus();
  if (!keys.access_key.empty() && !keys.secret_key.empty()) {
    return absl::InvalidArgumentError(
        "the S3 access key or session token has a space or a non-ASCII character");
  }
  return absl::InvalidArgumentError(
      "S3 credentials are missing: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
      "AWS_SHARED_CREDENTIALS_FILE to a file with the profile [" +
      profile +
      "], or AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, or AWS_CONTAINER_CREDENTIALS_FULL_URI; "
      "for the role of an EC2 instance, set LOCKSTEP_S3_CREDENTIALS=instance");
}

// Users paste values from a shell's `export` line, quotes included.
absl::string_view WithoutQuotes(absl::string_view value) {
  const bool is_quoted = value.size() >= 2 && value.front() == value.back() &&
                         (value.front() == '"' || value.front() == '\'');
  return is_quoted ? value.substr(1, value.size() - 2) : value;
}

// The token and the keys cross this connection in the clear.
bool IsContainerAgent(const std::string& host) {
  return edge::IsLoopbackHost(host) || host == "169.254.170.2" || host == "169.254.170.23" ||
         edge::IsInIpRange(host, "fd00:ec2::23");
}

class S3SettingsReader final {
 public:
  explicit S3SettingsReader(const HostInputs& host) : host_(host) {}

  absl::StatusOr<S3Settings> Read(const std::string& bucket) {
    settings_.config.bucket = bucket;
    settings_.config.region = Variable("AWS_REGION", Variable("AWS_DEFAULT_REGION", "us-east-1"));
    if (!IsAlphanumericOr(settings_.config.region, "-_"))
      return absl::InvalidArgumentError("AWS_REGION must be a name such as eu-west-1");
    settings_.proxies = edge::ProxySettingsOf(host_.variable);
    settings_.trusted_file = Variable("AWS_CA_BUNDLE", host_.trust_file());
    settings_.profile = Variable("AWS_PROFILE", "default");
    RETURN_IF_ERROR(ReadEndpoint());
    RETURN_IF_ERROR(ReadSource());
    return settings_;
  }

 private:
  // A secret that was made with `echo` ends with a newline.
  std::string Variable(const char* name, const std::string& otherwise = "") const {
    const char* const value = host_.variable(name);
    return value == nullptr || *value == '\0' ? otherwise
                                              : std::string(absl::StripAsciiWhitespace(value));
  }
  bool IsSet(const char* name) const { return !Variable(name).empty(); }

  absl::StatusOr<edge::HttpUrl> ServerIn(const char* name, const std::string& otherwise) const {
    const std::optional<edge::HttpUrl> url = edge::ParseHttpUrl(Variable(name, otherwise));
    if (url && url->target == "/") return *url;
    return absl::InvalidArgumentError(
        absl::StrCat(name, " must be https://HOST[:PORT] or http://HOST[:PORT]"));
  }

  absl::StatusOr<edge::HttpUrl> ServiceEndpoint(const char* name, const std::string& host) const {
    const std::string& region = settings_.config.region;
    ASSIGN_OR_RETURN(edge::HttpUrl url,
                     ServerIn(IsSet(name) ? name : "AWS_ENDPOINT_URL",
                              absl::StrCat("https://", host, ".", region, ".amazonaws.com",
                                           region.starts_with("cn-") ? ".cn" : "")));
    RETURN_IF_ERROR(edge::ChooseProxy(settings_.proxies, url).status());
    return url;
  }

  absl::Status ReadEndpoint() {
    backups::S3Config& config = settings_.config;
    // AWS's wildcard certificate does not cover a bucket name with dots.
    config.is_path_style = IsSet("AWS_ENDPOINT_URL_S3") || IsSet("AWS_ENDPOINT_URL") ||
                           !IsAlphanumericOr(config.bucket, "-");
    const std::string host = config.is_path_style ? "s3" : config.bucket + ".s3";
    ASSIGN_OR_RETURN(settings_.endpoint, ServiceEndpoint("AWS_ENDPOINT_URL_S3", host));
    config.host = settings_.endpoint.authority();
    return absl::OkStatus();
  }

  // A source that fails never gives way to the next, which may be another identity.
  std::string FirstSource() const {
    if (IsSet("AWS_ACCESS_KEY_ID")) return "keys";
    if (IsSet("AWS_SHARED_CREDENTIALS_FILE")) return "file";
    if (IsSet("AWS_WEB_IDENTITY_TOKEN_FILE")) return "web-identity";
    return IsSet("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") ||
                   IsSet("AWS_CONTAINER_CREDENTIALS_FULL_URI")
               ? "container"
               : "keys";
  }

  absl::Status ReadSource() {
    const std::string source = Variable("LOCKSTEP_S3_CREDENTIALS", FirstSource());
    if (source == "keys") return ReadKeys();
    if (source == "file") return ReadFile();
    if (source == "web-identity") return ReadWebIdentity();
    if (source == "container") return ReadContainer();
    if (source == "instance") return ReadInstance();
    return absl::InvalidArgumentError(
        "LOCKSTEP_S3_CREDENTIALS must be keys, file, web-identity, container or instance");
  }

  absl::Status ReadKeys() {
    settings_.keys = {Variable("AWS_ACCESS_KEY_ID"), Variable("AWS_SECRET_ACCESS_KEY"),
                      Variable("AWS_SESSION_TOKEN")};
    return CheckS3Keys(settings_.keys, settings_.profile);
  }

  absl::Status ReadFile() {
    settings_.source = S3Settings::Source::kFile;
    settings_.file = Variable("AWS_SHARED_CREDENTIALS_FILE");
    if (settings_.file.empty())
      return absl::InvalidArgumentError("AWS_SHARED_CREDENTIALS_FILE is not set");
    return ReadS3KeysBlocking(settings_, host_).status();
  }

  absl::Status ReadWebIdentity() {
    settings_.source = S3Settings::Source::kWebIdentity;
    settings_.file = Variable("AWS_WEB_IDENTITY_TOKEN_FILE");
    settings_.role_arn = Variable("AWS_ROLE_ARN");
    settings_.session_name = Variable("AWS_ROLE_SESSION_NAME", "lockstep");
    if (settings_.file.empty() || settings_.role_arn.empty()) {
      return absl::InvalidArgumentError(
          "web identity needs both AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN");
    }
    ASSIGN_OR_RETURN(settings_.issuer, ServiceEndpoint("AWS_ENDPOINT_URL_STS", "sts"));
    return ReadS3TokenBlocking(settings_, host_).status();
  }

  absl::Status ReadContainer() {
    settings_.source = S3Settings::Source::kContainer;
    settings_.file = Variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    settings_.token = Variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    const std::string path = Variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    if (!path.empty() && !path.starts_with('/'))
      return absl::InvalidArgumentError("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must start with /");
    const std::optional<edge::HttpUrl> url =
        edge::ParseHttpUrl(path.empty() ? Variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")
                                        : "http://169.254.170.2" + path);
    if (!url || !(url->is_https || IsContainerAgent(url->host))) {
      return absl::InvalidArgumentError(
          "AWS_CONTAINER_CREDENTIALS_FULL_URI must be an https URL, or an http URL of loopback or "
          "of the ECS or EKS agent");
    }
    settings_.issuer = *url;
    return ReadS3TokenBlocking(settings_, host_).status();
  }

  absl::Status ReadInstance() {
    settings_.source = S3Settings::Source::kInstance;
    if (absl::EqualsIgnoreCase(Variable("AWS_EC2_METADATA_DISABLED"), "true")) {
      return absl::InvalidArgumentError(
          "AWS_EC2_METADATA_DISABLED forbids LOCKSTEP_S3_CREDENTIALS=instance: unset one of them");
    }
    const std::string mode =
        absl::AsciiStrToLower(Variable("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "ipv4"));
    if (mode != "ipv4" && mode != "ipv6") {
      return absl::InvalidArgumentError(
          "AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE must be IPv4 or IPv6");
    }
    ASSIGN_OR_RETURN(settings_.issuer, ServerIn("AWS_EC2_METADATA_SERVICE_ENDPOINT",
                                                mode == "ipv4" ? "http://169.254.169.254"
                                                               : "http://[fd00:ec2::254]"));
    return absl::OkStatus();
  }

  const HostInputs& host_;
  S3Settings settings_;
};

}  // namespace

backups::S3Keys ParseS3Credentials(const std::string& text, const std::string& profile) {
  backups::S3Keys keys;
  bool is_in_profile = false;
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    const std::pair<absl::string_view, absl::string_view> pair =
        absl::StrSplit(line, absl::MaxSplits('=', 1));
    std::string key(absl::StripAsciiWhitespace(pair.first));
    if (key.starts_with('[')) is_in_profile = key.starts_with("[" + profile + "]");
    if (!is_in_profile) continue;
    absl::AsciiStrToLower(&key);
    const std::string value(WithoutQuotes(absl::StripAsciiWhitespace(pair.second)));
    if (key == "aws_access_key_id") keys.access_key = value;
    if (key == "aws_secret_access_key") keys.secret_key = value;
    if (key == "aws_session_token") keys.session_token = value;
  }
  return keys;
}

absl::StatusOr<backups::S3Keys> ReadS3KeysBlocking(const S3Settings& settings,
                                                   const HostInputs& host) {
  ASSIGN_OR_RETURN(const std::string bytes, host.ReadFile(settings.file));
  ASSIGN_OR_RETURN(const std::string text, PlainText(bytes, settings.file));
  backups::S3Keys keys = ParseS3Credentials(text, settings.profile);
  RETURN_IF_ERROR(CheckS3Keys(keys, settings.profile));
  return keys;
}

absl::StatusOr<std::string> ReadS3TokenBlocking(const S3Settings& settings,
                                                const HostInputs& host) {
  if (settings.file.empty()) return settings.token;
  const auto text = host.read_file(settings.file, kAwsTokenBytesMax);
  std::string token(absl::StripAsciiWhitespace(text.value_or("")));
  if (!token.empty()) return token;
  // The message leaves the path out, because the token itself is easily put in its place.
  return absl::InvalidArgumentError(absl::StrCat(
      settings.source == S3Settings::Source::kWebIdentity
          ? "AWS_WEB_IDENTITY_TOKEN_FILE"
          : "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
      " must name a readable file with a token of up to 64 KiB (",
      text.ok() ? "it is empty" : absl::StatusCodeToString(text.status().code()), ")"));
}

absl::StatusOr<S3Settings> ReadS3SettingsBlocking(const std::string& bucket,
                                                  const HostInputs& host) {
  if (!IsAlphanumericOr(bucket, ".-_")) {
    return absl::InvalidArgumentError(
        "an S3 URL must be s3://BUCKET/PATH, without credentials or a port");
  }
  return S3SettingsReader(host).Read(bucket);
}

}  // namespace lockstep::server
