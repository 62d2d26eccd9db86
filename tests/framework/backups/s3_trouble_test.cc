// The S3 client against a simulated server that throttles, is slow or loses responses.
#include <gtest/gtest.h>

#include <functional>
#include <optional>

#include "absl/strings/match.h"
#include "framework/backups/s3/key_sources.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_server.h"
#include "framework/edge/http/retry_policy.h"
#include "sim/backups/patience_oracle.h"
#include "sim/backups/s3_server.h"
#include "sim/sim_node.h"

namespace lockstep::backups {
namespace {

constexpr size_t kTwoParts = (size_t{8} << 20) + 1;

edge::HttpResponse S3Failure(int status, const std::string& code, const char* header = "Server",
                             const char* value = "test") {
  edge::HttpResponse response{status, {}, "<Error><Code>" + code + "</Code></Error>"};
  response.headers.Add(header, value);
  return response;
}

bool IsCompletion(const edge::HttpRequest& request) {
  return request.method == "POST" && absl::StrContains(request.target, "uploadId");
}

class S3Trouble : public testing::Test, public edge::HttpHandler {
 protected:
  using Answer = std::function<edge::HttpResponse(Fiber&, const edge::HttpRequest&)>;

  absl::Status Put(size_t bytes, Answer answer) {
    answer_ = std::move(answer);
    sim::World world(1, sim::CalmProfile());
    sim::SimNetwork network(world);
    sim::SimNode host(world, network, {NodeId(1), "s3"});
    std::optional<absl::Status> result;
    host.Boot([&](Fiber& fiber, runtime::Environment& environment) {
      const auto listener = environment.network.Listen("s3:80").value();
      edge::HttpServer server(environment.scheduler, environment.trace, *this);
      fiber::Scope scope(environment.scheduler);
      scope.Spawn("s3", [&](Fiber& own) { server.Serve(own, *listener); });
      began_ = fiber.now();
      result = Write(fiber, environment, bytes);
      took_ = fiber.now() - began_;
    });
    for (int second = 0; second < 1000 && !result; ++second) world.RunFor(Seconds(1));
    host.Kill();
    return result.value();
  }

  sim::BackupBucket bucket_;
  sim::S3Server s3_{bucket_, 1, 10};
  MonoTime began_;
  Duration took_{0};
  int requests_ = 0;
  bool renews_keys_ = false;
  bool only_fetches_instance_keys_ = false;

 private:
  absl::Status Write(Fiber& fiber, runtime::Environment& environment, size_t bytes) {
    if (only_fetches_instance_keys_) {
      const edge::TlsDevices devices{environment.scheduler, environment.network, environment.clock,
                                     environment.trace};
      ASSIGN_OR_RETURN(auto route,
                       edge::OutsideRoute::Open(fiber, devices, {false, "s3", "80", "/"}));
      return InstanceKeys({std::move(route), environment.clock})(fiber).status();
    }
    const auto target =
        sim::CheckPatience(sim::ConnectToS3(fiber, environment, "s3:80", renews_keys_), bucket_);
    ASSIGN_OR_RETURN(const auto upload, target->Create(fiber, "file"));
    RETURN_IF_ERROR(upload->Append(fiber, std::string(bytes, 'n')));
    return upload->Commit(fiber);
  }
  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    ++requests_;
    return answer_(fiber, request);
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return s3_.Refuse(refusal);
  }

  Answer answer_;
};

TEST_F(S3Trouble, AThrottledSessionTokenKeepsItsRetryAfter) {
  only_fetches_instance_keys_ = true;
  const absl::Status status = Put(
      0, [](Fiber&, const edge::HttpRequest&) { return S3Failure(429, "", "Retry-After", "9"); });
  EXPECT_EQ(edge::RetryAfter(status), Seconds(9));
}

TEST_F(S3Trouble, OutlastsThrottlingAndTimeoutsAndSendsAChecksum) {
  EXPECT_EQ(Put(0,
                [&](Fiber& fiber, const auto& request) {
                  EXPECT_EQ(request.headers.Find("Content-MD5"), "1B2M2Y8AsgTpgAmY7PhCfg==");
                  if (requests_ == 1) return S3Failure(400, "RequestTimeout");
                  return fiber.now() < began_ + Seconds(55) ? S3Failure(503, "SlowDown")
                                                            : s3_.Handle(fiber, request);
                }),
            absl::OkStatus());
  EXPECT_LT(requests_, 30);
}

TEST_F(S3Trouble, GivesUpAfterAMinute) {
  EXPECT_TRUE(absl::IsUnavailable(Put(1, [](auto&&...) { return S3Failure(500, ""); })));
  EXPECT_EQ(took_ / Seconds(10), 6);
}

TEST_F(S3Trouble, WaitsAsAskedAndLeavesALongPauseToTheCaller) {
  const absl::Status status = Put(1, [&](auto&&...) {
    return S3Failure(429, "", "Retry-After", requests_ == 1 ? "100" : "900");
  });
  EXPECT_EQ(edge::RetryAfter(status), Seconds(900));
  EXPECT_EQ(took_ / Seconds(10), 10);
}

TEST_F(S3Trouble, SignsWithTheServersTimeIfItsOwnIsRefused) {
  EXPECT_EQ(Put(1,
                [&](Fiber& fiber, const auto& request) {
                  if (request.headers.Find("x-amz-date")->starts_with("19941106"))
                    return s3_.Handle(fiber, request);
                  return S3Failure(403, "RequestTimeTooSkewed", "Date",
                                   "Sun, 06 Nov 1994 08:49:37 GMT");
                }),
            absl::OkStatus());
}

TEST_F(S3Trouble, WaitsForACompletionThatSendsWhiteSpace) {
  EXPECT_EQ(Put(kTwoParts,
                [&](Fiber& fiber, const auto& request) {
                  edge::HttpResponse response = s3_.Handle(fiber, request);
                  return IsCompletion(request) ? sim::AfterWhiteSpace(response, 300) : response;
                }),
            absl::OkStatus());
  EXPECT_EQ(requests_, 4);
}

TEST_F(S3Trouble, FindsTheObjectOfALostCompletion) {
  EXPECT_EQ(Put(kTwoParts,
                [&](Fiber& fiber, const auto& request) {
                  edge::HttpResponse response = s3_.Handle(fiber, request);
                  if (IsCompletion(request) && response.status == 200) response.body = " ";
                  return response;
                }),
            absl::OkStatus());
}

TEST_F(S3Trouble, DoesNotTakeAnOlderObjectForItsOwn) {
  bucket_.files["file"] = {std::string(kTwoParts, 'o')};
  EXPECT_TRUE(absl::IsNotFound(Put(kTwoParts, [&](Fiber& fiber, const auto& request) {
    return IsCompletion(request) ? S3Failure(404, "NoSuchUpload") : s3_.Handle(fiber, request);
  })));
}

TEST_F(S3Trouble, RenewsKeysDuringAnUploadBeforeTheyExpire) {
  renews_keys_ = true;
  int renewals = 0;
  EXPECT_EQ(Put(kTwoParts,
                [&](Fiber& fiber, const auto& request) {
                  edge::HttpResponse response = s3_.Handle(fiber, request);
                  EXPECT_EQ(response.status, 200) << response.body;
                  if (request.target == "/") ++renewals;
                  if (request.method == "PUT") fiber.SleepFor(Seconds(3));
                  return response;
                }),
            absl::OkStatus());
  EXPECT_GE(renewals, 3);
}

TEST_F(S3Trouble, ReplacesRefusedKeysAndOutlastsAnOutageOfTheIssuer) {
  renews_keys_ = true;
  EXPECT_EQ(Put(1,
                [&](Fiber& fiber, const auto& request) {
                  if (requests_ == 2) return S3Failure(400, "ExpiredToken");
                  if (requests_ == 1 || fiber.now() > began_ + Seconds(30))
                    return s3_.Handle(fiber, request);
                  EXPECT_EQ(request.target, "/");
                  return S3Failure(400, "IDPCommunicationError");
                }),
            absl::OkStatus());
}

TEST_F(S3Trouble, FixedKeysThatHaveExpiredAreFinal) {
  EXPECT_TRUE(
      absl::IsPermissionDenied(Put(1, [](auto&&...) { return S3Failure(400, "ExpiredToken"); })));
  EXPECT_EQ(requests_, 1);
}

TEST_F(S3Trouble, ARefusalIsFinalAndTheOracleNoticesIt) {
  EXPECT_TRUE(absl::IsPermissionDenied(Put(1, [](auto&&...) { return S3Failure(403, ""); })));
  EXPECT_EQ(requests_, 1);
  EXPECT_NE(bucket_.violation, "");
}

}  // namespace
}  // namespace lockstep::backups
