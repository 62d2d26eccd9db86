#include "cli/client_settings.h"

#include <gtest/gtest.h>

#include <CLI/CLI.hpp>
#include <filesystem>
#include <fstream>
#include <map>

#include "cli/client_command.h"

namespace lockstep::cli {
namespace {

class ClientSettingsTest : public testing::Test {
 protected:
  ClientSettingsTest() : app_("", "lockstep") {
    AddClientFlags(app_, options_);
    directory_ = std::filesystem::path(testing::TempDir()) /
                 testing::UnitTest::GetInstance()->current_test_info()->name();
    std::filesystem::create_directories(directory_ / "lockstep");
  }
  ~ClientSettingsTest() override { std::filesystem::remove_all(directory_); }

  std::string Write(const std::string& text) {
    std::string path = directory_ / "lockstep" / "config.yaml";
    std::ofstream(path) << text;
    return path;
  }

  // "VALUE from SOURCE", "nothing", or what is wrong.
  std::string Find(const std::vector<std::string>& environment, const std::string& option,
                   const std::map<std::string, std::string>& typed = {}) {
    const auto found = ClientSettings(app_, environment)(*app_.get_option("--" + option), typed);
    if (!found.ok()) return std::string(found.status().message());
    return found->has_value() ? (*found)->value + " from " + (*found)->source : "nothing";
  }

  ClientOptions options_;
  CLI::App app_;
  std::filesystem::path directory_;
};

TEST_F(ClientSettingsTest, OurVariablesBeatEtcdctlsAndBothBeatTheFile) {
  const std::string file = Write("endpoints: [a:1, b:1]\nuser: filed\ndial-timeout: 3s\n");
  const std::string home = "XDG_CONFIG_HOME=" + directory_.string();
  const std::vector<std::string> environment = {home, "ETCDCTL_ENDPOINTS=c:1",
                                                "ETCDCTL_USER=theirs", "LOCKSTEP_USER=ours",
                                                "ETCDCTL_DIAL_TIMEOUT="};
  EXPECT_EQ(Find(environment, "user"), "ours from LOCKSTEP_USER");
  EXPECT_EQ(Find(environment, "endpoints"), "c:1 from ETCDCTL_ENDPOINTS");
  EXPECT_EQ(Find(environment, "dial-timeout"), "3s from line 3 of " + file);
  EXPECT_EQ(Find({home}, "endpoints"), "a:1,b:1 from line 1 of " + file);
  EXPECT_EQ(Find(environment, "cacert"), "nothing");
  EXPECT_EQ(Find({}, "endpoints"), "nothing");
}

TEST_F(ClientSettingsTest, AFileThatIsNamedHasToBeThere) {
  const std::string file = Write("endpoints: a:1\n");
  EXPECT_EQ(Find({}, "endpoints", {{"config", file}}), "a:1 from line 1 of " + file);
  EXPECT_EQ(Find({"LOCKSTEP_CONFIG=" + file}, "endpoints"), "a:1 from line 1 of " + file);
  EXPECT_EQ(Find({"LOCKSTEP_CONFIG=" + file}, "endpoints", {{"config", ""}}), "nothing");
  EXPECT_NE(Find({}, "endpoints", {{"config", file + ".gone"}}).find("No such file"),
            std::string::npos);
}

TEST_F(ClientSettingsTest, AMistypedLineIsNamed) {
  const std::string file = Write("endpoint: a:1\n");
  EXPECT_EQ(Find({}, "endpoints", {{"config", file}}),
            "line 1 of " + file + ": 'endpoint' is no setting; did you mean 'endpoints'?");
}

TEST_F(ClientSettingsTest, ATypedPasswordIsNotReplaced) {
  const std::vector<std::string> environment = {"ETCDCTL_PASSWORD=of somebody else"};
  EXPECT_EQ(Find(environment, "password", {{"user", "root:mine"}}), "nothing");
  EXPECT_EQ(Find(environment, "password", {{"user", "root"}}),
            "of somebody else from ETCDCTL_PASSWORD");
}

}  // namespace
}  // namespace lockstep::cli
