// lockstep::Serve up to the start of the node. tests/e2e/any_service.py runs nodes.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "absl/strings/match.h"
#include "lockstep/client_limits.h"
#include "lockstep/serve.h"
#include "tests/server/journal.h"

namespace lockstep::server {
namespace {

// Expects that exit code and a part of the error.
void ExpectCheck(std::vector<const char*> words, const ServeOptions& options, int code,
                 const std::string& error, const std::string& service = "my-journal") {
  Journal journal;
  journal.service = service;
  words.insert(words.begin(), {"bin/journal", "--check-config"});
  testing::internal::CaptureStderr();
  EXPECT_EQ(Serve(static_cast<int>(words.size()), words.data(), journal, options), code) << error;
  const std::string printed = testing::internal::GetCapturedStderr();
  EXPECT_TRUE(absl::StrContains(printed, error)) << printed;
}

TEST(Serve, FlagsOverrideVariablesWhichOverrideTheFile) {
  const std::string file = absl::StrCat(testing::TempDir(), "/journal-", getpid(), ".yml");
  std::ofstream(file) << "text: file\nnumber: 1\npause: 2s\nlist: [x]\n";
  std::string text;
  int64_t number = 0;
  Duration pause{};
  std::vector<std::string> list;
  const ServeOptions options{.flags = {{"text", &text, ""},
                                       {"number", &number, ""},
                                       {"pause", &pause, ""},
                                       {"list", &list, ""}}};
  setenv("MY_JOURNAL_TEXT", "variable", 1);
  setenv("MY_JOURNAL_NUMBER", "2", 1);
  ExpectCheck({"--config-file", file.c_str(), "--text=flag", "--list=a,b", "--list=c"}, options, 0,
              "");
  unsetenv("MY_JOURNAL_TEXT");
  unsetenv("MY_JOURNAL_NUMBER");
  EXPECT_EQ(text, "flag");
  EXPECT_EQ(number, 2);
  EXPECT_EQ(pause, Seconds(2));
  EXPECT_EQ(list, (std::vector<std::string>{"a", "b", "c"}));
  ExpectCheck({"--pause=5"}, options, 2, "--pause '5' is not a time such as 100ms");
  ExpectCheck({"--config-file", file.c_str()}, {}, 2, "unknown key 'text'");
  std::ofstream(file) << "short\n";
  ExpectCheck({"--admin-token-file", file.c_str()}, {}, 2, "at least 16");
  std::filesystem::remove(file);
}

struct TunableService final : NodeService {
  std::string name() const override { return "tunable"; }
  void Configure(replica::NodeOptions& /*node*/) const override {}
  std::vector<Setting> DeclareSettings() const override {
    return {{"batch-size", &batch_size, "Jobs per delivery", Setting::Between(1, 1000)}};
  }
  ClientLimits* enforced_limits() const override { return &limits; }

  // Returns the exit code and all output.
  std::string Run(std::vector<const char*> words, const ServeOptions& options = {}) const {
    words.insert(words.begin(), {"tunable", "--check-config"});
    testing::internal::CaptureStdout();
    testing::internal::CaptureStderr();
    const int code = Serve(static_cast<int>(words.size()), words.data(), *this, options);
    return absl::StrCat(code, " ", testing::internal::GetCapturedStdout(),
                        testing::internal::GetCapturedStderr());
  }

  mutable int64_t batch_size = 16;
  mutable ClientLimits limits;
};

TEST(Serve, ARowGivesAFlagAVariableACheckAndHelp) {
  const TunableService service;
  EXPECT_TRUE(absl::StrContains(service.Run({"--help"}), "Jobs per delivery (default: 16)"));
  setenv("TUNABLE_BATCH_SIZE", "0", 1);
  EXPECT_EQ(service.Run({}),
            "2 tunable: TUNABLE_BATCH_SIZE: --batch-size 0 is not between 1 and 1000\n");
  EXPECT_TRUE(service.Run({"--batch-size=1000"}).starts_with("0 "));
  unsetenv("TUNABLE_BATCH_SIZE");
  EXPECT_EQ(service.batch_size, 1000);
}

TEST(Serve, AServiceKeepsItsOwnEncryptionFlag) {
  std::string own;
  const std::string result = TunableService().Run({"--encryption-key-file=own"},
                                                  {.flags = {{"encryption-key-file", &own, ""}}});
  EXPECT_TRUE(result.starts_with("0 ")) << result;
  EXPECT_EQ(own, "own");
}

TEST(Serve, SetsTheLimitsUnlessTheServiceHasAFlagOfThatName) {
  const TunableService service;
  std::string own;
  EXPECT_TRUE(service
                  .Run({"--audit-log=file", "--user-rate-limit=5", "--cors=http://a, http://b"},
                       {.flags = {{"audit-log", &own, ""}}})
                  .starts_with("0 "));
  EXPECT_EQ(own, "file");
  EXPECT_FALSE(service.limits.audit_log);
  EXPECT_EQ(service.limits.user_rate, 5);
  EXPECT_EQ(service.limits.origins, (std::vector<std::string>{"http://a", "http://b"}));
}

TEST(Serve, NamesTheOperatorsMistakes) {
  ExpectCheck({"--max-txn-ops=1"}, {}, 2, "is no flag");
  ExpectCheck({"--admin-token-file="}, {}, 2, "journal: --admin-token-file is empty");
  ExpectCheck({"--admin-cert-cn=ann"}, {}, 2, "--admin-cert-cn needs https");
  ExpectCheck({"--fiber-stack-bytes=4096"}, {}, 2, "is not between 262144 and");
  ExpectCheck({"--divergence-check-interval=-1s"}, {}, 2, "is negative");
  ExpectCheck({"--divergence-check-interval=0"}, {}, 0, "");
  ExpectCheck({"--listen-peer-urls=http://0.0.0.0:1"}, {}, 2,
              "--initial-advertise-peer-urls is missing");
}

TEST(Serve, AServiceKeepsItsOwnFlagForAClientCertificate) {
  std::string file;
  ExpectCheck({"--client-cert-file=c.pem"}, {.flags = {{"client-cert-file", &file, ""}}}, 0, "");
  EXPECT_EQ(file, "c.pem");
}

TEST(Serve, NamesTheProgrammersMistakes) {
  std::string text;
  ExpectCheck({}, {.flags = {{"data-dir", &text, ""}}}, 2, "'data-dir' exists already");
  ExpectCheck({}, {.flags = {{"help", &text, ""}}}, 2, "'help' exists already");
  ExpectCheck({}, {.flags = {{"--url", &text, ""}}}, 2, "needs a name such as");
  ExpectCheck({}, {.check = [] { return absl::InvalidArgumentError("no URL"); }}, 2, "no URL");
  ExpectCheck({}, {}, 2, "'kv' is reserved", "kv");
}

}  // namespace

}  // namespace lockstep::server
