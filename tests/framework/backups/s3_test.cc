// Signatures and XML. tests/e2e/backup_s3.py has the tests against a server.
#include <gtest/gtest.h>

#include "framework/backups/s3/s3_client.h"
#include "framework/backups/s3/xml.h"
#include "tests/framework/fiber/run_in_fiber.h"

namespace lockstep::backups {
namespace {

// The keys, the request and the signature are the example "GET Object" of S3's API reference.
TEST(S3, SignsAsInTheReference) {
  const S3Config config{.host = "examplebucket.s3.amazonaws.com",
                        .is_path_style = false,
                        .region = "us-east-1",
                        .access_key = "EXAMPLE",
                        .secret_key = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
  RunInFiber([&](Fiber& fiber) {
    const edge::HttpRequest request =
        SignS3Request(fiber, config, WallTime() + Seconds(1'369'353'600),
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

}  // namespace
}  // namespace lockstep::backups
