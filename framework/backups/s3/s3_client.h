// S3Client: requests to one bucket, signed with AWS Signature Version 4.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_S3_S3_CLIENT_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_S3_S3_CLIENT_H_

#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "framework/backups/s3/credentials.h"
#include "framework/edge/http/outside_route.h"
#include "framework/runtime/clock.h"

namespace lockstep::backups {

// No field may contain a control character.
struct S3Config final {
  std::string host{};  // the Host header
  std::string bucket{};
  bool is_path_style = true;  // otherwise `host` names the bucket
  std::string region{};
};

struct S3Request final {
  std::string method;
  std::string key{};  // empty: the bucket
  std::map<std::string, std::string> query{};
  std::map<std::string, std::string> headers{};  // names in lowercase
  std::string body{};
  size_t response_bytes = 0;  // at most; it extends the timeout
};

// Yields while it hashes the body, unless the request has x-amz-content-sha256 already.
edge::HttpRequest SignS3Request(Fiber& fiber, const S3Config& config, const S3Keys& keys,
                                WallTime now, S3Request request);

// Used by one fiber at a time. It follows no redirect, so it talks only to the configured address.
class S3Client final {
 public:
  // Borrows the route and the clock.
  S3Client(edge::OutsideRoute& route, runtime::Clock& clock, S3Config config,
           S3Credentials credentials);

  // Retries transient failures for a minute, and then returns UNAVAILABLE. NOT_FOUND,
  // PERMISSION_DENIED, OUT_OF_RANGE and others quote the server. Suspends.
  absl::StatusOr<edge::HttpResponse> Send(Fiber& fiber, S3Request request);

 private:
  enum class Contact { kNone, kAnswered, kGivenUp };

  // Leaves the request as it was.
  absl::StatusOr<edge::HttpResponse> SendOnce(Fiber& fiber, S3Request& request);
  // Whether the request is worth repeating with new keys.
  bool DiscardsKeysAfter(const std::string& code);

  edge::OutsideRoute& route_;
  runtime::Clock& clock_;
  const S3Config config_;
  S3Credentials credentials_;
  bool has_succeeded_ = false;
  Contact contact_ = Contact::kNone;
  Duration clock_offset_{0};  // of the server's clock, once it has refused a signature's time
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_S3_S3_CLIENT_H_
