// Signatures, XML and issued keys. tests/e2e/backup_s3.py has the tests against a server.
#include <gtest/gtest.h>

#include "framework/backups/s3/key_sources.h"
#include "framework/backups/s3/s3_client.h"
#include "framework/backups/s3/xml.h"
#include "tests/framework/fiber/run_in_fiber.h"

namespace lockstep::backups {
namespace {

// The keys, the request and the signature are the example "GET Object" of S3's API reference.
TEST(S3, SignsAsInTheReference) {
  const S3Config config{
      .host = "examplebucket.s3.amazonaws.com", .is_path_style = false, .region = "us-east-1"};
  const S3Keys keys{"EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
  RunInFiber([&](Fiber& fiber) {
    const edge::HttpRequest request =
        SignS3Request(fiber, config, keys, WallTime() + Seconds(1'369'353'600),
                      {"GET", "test.txt", {}, {{"range", "bytes=0-9"}}});
    EXPECT_EQ(request.target, "/test.txt");
    EXPECT_EQ(request.headers.Find("Authorization").value_or(""),
              "AWS4-HMAC-SHA256 Credential=EXAMPLE/20130524/us-east-1/s3/aws4_request,"
              "SignedHeaders=host;range;x-amz-content-sha256;x-amz-date,"
              "Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
  });
}

TEST(S3, ReadsElementsAndReferences) {
  EXPECT_EQ(XmlText("<KeyCount>1</KeyCount><Key>&amp;lt;&#34;&#x41;&b</Key>", "Key"), "&lt;\"A&b");
  EXPECT_EQ(XmlElements("<a>1</a><a></a><a>cut", "a"), (std::vector<std::string_view>{"1", ""}));
}

TEST(S3, TheLifetimeOfKeysDoesNotRestOnTheLocalClock) {
  edge::HttpResponse response{
      200, {}, R"({"AccessKeyId": "a", "SecretAccessKey": "s\/", "Token": "t",
                                          "Expiration": "2001-09-09T02:46:40Z"})"};
  const WallTime sent = WallTime() + Seconds(1'000'000'000);
  EXPECT_EQ(ParseIssuedKeys(response, sent)->keys.secret_key, "s/");
  EXPECT_EQ(ParseIssuedKeys(response, WallTime())->lifetime, Seconds(600));
  EXPECT_EQ(ParseIssuedKeys(response, sent + Seconds(86'400))->lifetime, Seconds(10));
  response.headers.Add("Date", "Sun, 09 Sep 2001 01:46:40 GMT");
  EXPECT_EQ(ParseIssuedKeys(response, WallTime())->lifetime, Seconds(3600));
  response.body = R"({"AccessKeyId": "a", "SecretAccessKey": "s", "Token": "t\r\nX: y"})";
  EXPECT_FALSE(ParseIssuedKeys(response, sent).ok());
}

TEST(S3, ErrorsDoNotRepeatTheToken) {
  EXPECT_EQ(
      DescribeAwsError(400, "<Code>Bad</Code><Message>not a&amp;b\n!</Message><T>a&b</T>", "a&b"),
      "HTTP 400 Bad not ***\\n!");
}

}  // namespace
}  // namespace lockstep::backups
