#include "server/config/log_outputs.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <fstream>
#include <sstream>

#include "absl/strings/match.h"

namespace lockstep::server {
namespace {

using Names = std::vector<std::string>;

TEST(LogOutputs, AreReadAsEtcdReadsThem) {
  EXPECT_EQ(*ParseLogOutputs(""), Names{"stderr"});
  EXPECT_EQ(*ParseLogOutputs("default,stderr,systemd/journal"), Names{"stderr"});
  EXPECT_EQ(*ParseLogOutputs("stdout, /var/log/n1.log,file:///n2.log"),
            (Names{"stdout", "/var/log/n1.log", "/n2.log"}));
  for (const char* wrong : {"/var/log/", "https://example.org/log", "file://"}) {
    const absl::Status status = ParseLogOutputs(wrong).status();
    EXPECT_TRUE(absl::StrContains(status.message(), "use stderr, stdout or the path")) << status;
  }
}

TEST(LogOutputs, LinesAreAddedToAFile) {
  const std::string path = testing::TempDir() + "/outputs.log";
  std::ofstream(path) << "old\n";
  {
    const auto outputs = LogOutputs::OpenBlocking({"stderr", path});
    ASSERT_TRUE(outputs.ok()) << outputs.status();
    ASSERT_EQ(outputs->descriptors().size(), 2u);
    ASSERT_EQ(write(outputs->descriptors()[1], "new\n", 4), 4);
  }
  std::stringstream text;
  text << std::ifstream(path).rdbuf();
  EXPECT_EQ(text.str(), "old\nnew\n");
  const absl::Status missing = LogOutputs::OpenBlocking({path + "/x"}).status();
  EXPECT_TRUE(absl::StrContains(missing.message(), "--log-outputs: open " + path)) << missing;
}

}  // namespace
}  // namespace lockstep::server
