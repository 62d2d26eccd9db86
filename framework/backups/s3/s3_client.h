// S3Client: requests to one bucket, signed with AWS Signature Version 4.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_S3_S3_CLIENT_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_S3_S3_CLIENT_H_

#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "framework/edge/http/http_client.h"
#include "framework/runtime/clock.h"

namespace lockstep::backups {

// No field may contain a control character.
struct S3Config final {
  runtime::Address address{};
  std::string host{};  // the Host header
  std::string bucket{};
  bool is_path_style = true;  // otherwise `host` names the bucket
  std::string region{};
  std::string access_key{};
  std::string secret_key{};
  std::string session_token{};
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
edge::HttpRequest SignS3Request(Fiber& fiber, const S3Config& config, WallTime now,
                                S3Request request);

// Used by one fiber at a time. It follows no redirect, so it talks only to the configured address.
class S3Client final : private runtime::Network {
 public:
  // Borrows the network, which adds TLS if necessary, and the clock.
  S3Client(runtime::Network& network, runtime::Clock& clock, S3Config config);

  // Retries transient failures for a minute, and then returns UNAVAILABLE. NOT_FOUND,
  // PERMISSION_DENIED, OUT_OF_RANGE and others quote the server. Suspends.
  absl::StatusOr<edge::HttpResponse> Send(Fiber& fiber, S3Request request);

 private:
  enum class Contact { kNone, kAnswered, kGivenUp };

  // Leaves the request as it was.
  absl::StatusOr<edge::HttpResponse> SendOnce(Fiber& fiber, S3Request& request);

  // HttpClient dials its Host header, which must not have a default port.
  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber& fiber, const runtime::Address&,
                                                        MonoTime deadline) override {
    return network_.Dial(fiber, config_.address, deadline);
  }
  absl::StatusOr<std::unique_ptr<runtime::Listener>> Listen(
      const runtime::Address& address) override {
    return network_.Listen(address);
  }

  runtime::Network& network_;
  runtime::Clock& clock_;
  const S3Config config_;
  edge::HttpClient http_;
  Contact contact_ = Contact::kNone;
  Duration clock_offset_{0};  // of the server's clock, once it has refused a signature's time
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_S3_S3_CLIENT_H_
