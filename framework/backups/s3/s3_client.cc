#include "framework/backups/s3/s3_client.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "framework/backups/s3/xml.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/retry_policy.h"
#include "framework/edge/tls/digest.h"
#include "framework/edge/tls/md5.h"

namespace lockstep::backups {
namespace {

constexpr int kS3AttemptsMin = 3;
constexpr Duration kS3RetryPeriod = Seconds(60);
// For an address that has never answered and may be wrong, and for cleaning up after a failure.
constexpr Duration kS3ShortRetryPeriod = Seconds(4);
constexpr Duration kS3BackoffMax = Seconds(5);
// A waiting backup keeps the store from dropping overwritten rows.
constexpr Duration kS3RetryAfterMax = Seconds(300);
// CompleteMultipartUpload may take minutes, and sends white space meanwhile.
constexpr Duration kS3OvertimeMax = Seconds(1800);
constexpr Duration kS3TransferTimeout = Seconds(240);
constexpr Duration kS3RequestTimeout = Seconds(20);
constexpr size_t kS3BytesPerSecondMin = size_t{32} << 10;
constexpr size_t kHashSliceBytes = size_t{256} << 10;

std::string HashPayload(Fiber& fiber, std::string_view body) {
  edge::RunningSha256 hash;
  for (size_t at = 0; at < body.size(); at += kHashSliceBytes) {
    hash.Add(body.substr(at, kHashSliceBytes));
    fiber.Yield();
  }
  return absl::BytesToHexString(hash.Finish());
}

std::string Authorization(const S3Config& config, const S3Keys& keys, const std::string& time,
                          const std::string& header_names, const std::string& canonical_request) {
  std::string key = "AWS4" + keys.secret_key;
  std::string scope;
  for (const std::string& part :
       {time.substr(0, 8), config.region, std::string("s3"), std::string("aws4_request")}) {
    key = edge::HmacSha256(key, part);
    absl::StrAppend(&scope, scope.empty() ? "" : "/", part);
  }
  const std::string text = absl::StrCat("AWS4-HMAC-SHA256\n", time, "\n", scope, "\n",
                                        absl::BytesToHexString(edge::Sha256(canonical_request)));
  return absl::StrCat("AWS4-HMAC-SHA256 Credential=", keys.access_key, "/", scope,
                      ",SignedHeaders=", header_names,
                      ",Signature=", absl::BytesToHexString(edge::HmacSha256(key, text)));
}

// These come with status 400 or 409, or in the body of a 200.
bool IsTransientS3Code(std::string_view code) {
  constexpr std::string_view kCodes[] = {"BadDigest",
                                         "ConditionalRequestConflict",
                                         "IncompleteBody",
                                         "InternalError",
                                         "KMS.ThrottlingException",
                                         "OperationAborted",
                                         "PriorRequestNotComplete",
                                         "RequestLimitExceeded",
                                         "RequestThrottled",
                                         "RequestTimeout",
                                         "ServiceUnavailable",
                                         "SlowDown",
                                         "Throttling",
                                         "ThrottlingException",
                                         "XAmzContentSHA256Mismatch"};
  return std::ranges::count(kCodes, code) > 0;
}

bool IsExpiryCode(std::string_view code) {
  return code == "ExpiredToken" || code == "TokenRefreshRequired";
}

absl::Status StatusOfS3(const S3Request& request, const edge::HttpResponse& response,
                        const S3Keys& keys) {
  const bool is_success = response.status / 100 == 2;
  if (is_success && request.method != "POST") return absl::OkStatus();
  // CompleteMultipartUpload can fail or break off after it has sent status 200.
  const std::string code = XmlText(response.body, "Code");
  if (is_success && code.empty()) {
    return request.query.contains("uploadId") && XmlText(response.body, "ETag").empty()
               ? absl::UnavailableError("the response ends without an ETag")
               : absl::OkStatus();
  }
  const std::string text = DescribeAwsError(response.status, response.body, keys.session_token);
  if (edge::IsTransientHttpStatus(response.status) || IsTransientS3Code(code))
    return absl::UnavailableError(text);
  if (response.status == 403 || IsExpiryCode(code))
    return absl::PermissionDeniedError(text +
                                       " (check the credentials, their permissions and the clock)");
  if (response.status == 404 || code == "NoSuchUpload") return absl::NotFoundError(text);
  if (response.status == 416) return absl::OutOfRangeError(text);
  if (response.status == 413)
    return absl::FailedPreconditionError(text + " (raise the proxy's limit on request bodies)");
  if (is_success || response.status >= 500) return absl::UnknownError(text);
  return absl::FailedPreconditionError(text + " (check AWS_REGION and AWS_ENDPOINT_URL)");
}

}  // namespace

edge::HttpRequest SignS3Request(Fiber& fiber, const S3Config& config, const S3Keys& keys,
                                WallTime now, S3Request request) {
  std::string path = config.is_path_style ? "/" + config.bucket : "";
  if (path.empty() || !request.key.empty())
    path += "/" + absl::StrReplaceAll(edge::PercentEncoded(request.key), {{"%2F", "/"}});
  std::string query;
  for (const auto& [name, value] : request.query)
    absl::StrAppend(&query, query.empty() ? "" : "&", name, "=", edge::PercentEncoded(value));
  const std::string time =
      absl::FormatTime("%Y%m%dT%H%M%SZ", absl::FromUnixNanos(now.ns), absl::UTCTimeZone());
  std::string& payload = request.headers["x-amz-content-sha256"];
  if (payload.empty()) payload = HashPayload(fiber, request.body);
  request.headers.insert({{"host", config.host}, {"x-amz-date", time}});
  if (!keys.session_token.empty()) request.headers["x-amz-security-token"] = keys.session_token;

  edge::HttpRequest http{
      request.method, query.empty() ? path : path + "?" + query, {}, std::move(request.body)};
  std::string canonical = absl::StrCat(request.method, "\n", path, "\n", query, "\n");
  std::string names;
  for (const auto& [name, value] : request.headers) {
    absl::StrAppend(&canonical, name, ":", value, "\n");
    absl::StrAppend(&names, names.empty() ? "" : ";", name);
    if (name != "host") http.headers.Add(name, value);
  }
  absl::StrAppend(&canonical, "\n", names, "\n", payload);
  http.headers.Add("Authorization", Authorization(config, keys, time, names, canonical));
  return http;
}

S3Client::S3Client(edge::OutsideRoute& route, runtime::Clock& clock, S3Config config,
                   S3Credentials credentials)
    : route_(route),
      clock_(clock),
      config_(std::move(config)),
      credentials_(std::move(credentials)) {}

bool S3Client::DiscardsKeysAfter(const std::string& code) {
  // Some servers forget expired keys. If no request has succeeded yet, the keys are just wrong.
  const bool is_forgotten = has_succeeded_ && (code == "InvalidAccessKeyId" ||
                                               code == "InvalidToken" || code == "InvalidTokenId");
  return (IsExpiryCode(code) || is_forgotten) && credentials_.Discard();
}

absl::StatusOr<edge::HttpResponse> S3Client::SendOnce(Fiber& fiber, S3Request& request) {
  ASSIGN_OR_RETURN(const S3Keys keys, credentials_.Get(fiber));
  // A small request must not wait for minutes on a dead connection.
  const size_t seconds = (request.body.size() + request.response_bytes) / kS3BytesPerSecondMin;
  const Duration timeout =
      std::min(kS3TransferTimeout, kS3RequestTimeout + Seconds(static_cast<int64_t>(seconds)));
  edge::HttpRequest http = SignS3Request(fiber, config_, keys, clock_.Wall() + clock_offset_,
                                         {request.method, request.key, request.query,
                                          request.headers, std::exchange(request.body, {})});
  absl::StatusOr<edge::HttpResponse> response =
      route_.Send(fiber, http, fiber.now() + timeout,
                  {.http = {.overtime_max = kS3OvertimeMax, .overtime_silence = kS3RequestTimeout},
                   .may_repeat = true});
  request.body = std::move(http.body);
  if (absl::IsPermissionDenied(response.status())) return response;
  if (!response.ok()) return absl::UnavailableError(response.status().message());
  absl::Status status = StatusOfS3(request, *response, keys);
  has_succeeded_ |= status.ok();
  if (status.ok() || contact_ == Contact::kNone) contact_ = Contact::kAnswered;
  if (status.ok()) return response;
  const std::string code = XmlText(response->body, "Code");
  if (DiscardsKeysAfter(code)) status = absl::UnavailableError(status.message());
  // The server may not have read the whole request, and another connection may reach a better one.
  if (absl::IsUnavailable(status)) route_.CloseIdle();
  const auto date = edge::ParseHttpDate(response->headers.Find("Date").value_or(""));
  if (date && code == "RequestTimeTooSkewed" &&
      std::chrono::abs(*date - clock_.Wall() - clock_offset_) > kS3RequestTimeout) {
    clock_offset_ = *date - clock_.Wall();
    status = absl::UnavailableError(status.message());
  }
  return edge::WithRetryAfter(status, edge::RetryAfter(response->headers, clock_.Wall()));
}

absl::StatusOr<edge::HttpResponse> S3Client::Send(Fiber& fiber, S3Request request) {
  request.headers["x-amz-content-sha256"] = HashPayload(fiber, request.body);
  // Object Lock demands a checksum, and this is the one that compatible servers know too.
  if (const auto md5 = request.method == "PUT" ? edge::Md5(fiber, request.body) : std::nullopt)
    request.headers["content-md5"] = absl::Base64Escape(*md5);
  edge::Backoff backoff(kS3BackoffMax, static_cast<uint64_t>(clock_.Wall().ns));
  for (MonoTime first_failure;;) {
    absl::StatusOr<edge::HttpResponse> response = SendOnce(fiber, request);
    if (response.ok()) return response;
    const absl::Status& error = response.status();
    if (backoff.failures() == 0) first_failure = fiber.now();
    const Duration pause = backoff.After(error);
    const Duration period = contact_ == Contact::kAnswered ? kS3RetryPeriod : kS3ShortRetryPeriod;
    const bool owes_attempts = backoff.failures() < kS3AttemptsMin && contact_ != Contact::kGivenUp;
    if (absl::IsUnavailable(error) && pause <= kS3RetryAfterMax &&
        (owes_attempts || fiber.now() + edge::RetryAfter(error) - first_failure < period)) {
      fiber.SleepFor(pause);
      continue;
    }
    if (absl::IsUnavailable(error)) contact_ = Contact::kGivenUp;
    std::string text = absl::StrCat(request.method, " s3://", config_.bucket, "/", request.key,
                                    " at ", route_.Describe(), ": ", error.message());
    if (pause > kS3BackoffMax) absl::StrAppend(&text, " (try again in ", pause / Seconds(1), " s)");
    return edge::WithRetryAfter({error.code(), text}, edge::RetryAfter(error));
  }
}

}  // namespace lockstep::backups
