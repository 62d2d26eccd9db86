#include "server/directory/self_signed.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "absl/strings/match.h"
#include "server/tls_files.h"

namespace lockstep::server {
namespace {

constexpr WallTime kNow{1'800'000'000'000'000'000};
constexpr Duration kYear = Seconds(int64_t{365} * 86'400);

class SelfSignedTest : public testing::Test {
 protected:
  SelfSignedTest() { std::filesystem::remove_all(data_dir_); }

  // The certificate of the client port, as a start at `now` finds or makes it.
  absl::StatusOr<edge::TlsCredentials> Start(WallTime now) {
    replica::NodeSettings settings;
    settings.listen_client_urls = "https://127.0.0.1:2379";
    settings.advertise_client_urls = "https://n1.example:2379";
    settings.client_tls.auto_tls = true;
    auto config = replica::ParseNodeConfig(settings);
    if (!config.ok()) return config.status();
    if (absl::Status named = NameSelfSignedBlocking(data_dir_, now, *config); !named.ok()) {
      return named;
    }
    EXPECT_FALSE(config->peer_tls.has_value());
    return ReadCredentialsBlocking(*config->client_tls);
  }

  const std::string data_dir_ = testing::TempDir() + "/self_signed";
  const std::string directory_ = data_dir_ + "/fixtures/client";
};

TEST_F(SelfSignedTest, StaysUntilItHasEnded) {
  const auto first = Start(kNow);
  ASSERT_TRUE(first.ok()) << first.status();
  EXPECT_EQ((*edge::TlsContext::Make(*first, {}))->valid_until(), kNow + kYear);
  EXPECT_EQ(*Start(kNow + kYear + -Seconds(1)), *first);
  const auto second = Start(kNow + kYear);
  ASSERT_TRUE(second.ok()) << second.status();
  EXPECT_NE(second->certificate_chain, first->certificate_chain);
}

TEST_F(SelfSignedTest, AKeyAloneIsReplacedAndADamagedFileIsNot) {
  const auto first = Start(kNow);
  ASSERT_TRUE(first.ok()) << first.status();
  std::filesystem::remove(directory_ + "/cert.pem");
  const auto second = Start(kNow);
  ASSERT_TRUE(second.ok()) << second.status();
  EXPECT_NE(second->private_key, first->private_key);
  std::ofstream(directory_ + "/cert.pem") << "nonsense";
  const absl::Status damaged = Start(kNow).status();
  EXPECT_TRUE(absl::StrContains(damaged.message(), directory_ + "/cert.pem: no certificate"))
      << damaged;
}

}  // namespace
}  // namespace lockstep::server
