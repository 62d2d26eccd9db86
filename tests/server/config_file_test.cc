#include "server/config/config_file.h"

#include <gtest/gtest.h>

namespace lockstep::server {
namespace {

TEST(ConfigFile, KeepsNamesValuesAndLines) {
  const auto values = ParseConfig("# a node\nname: n1\nheartbeat-interval: 50\n", "f.yml");
  ASSERT_TRUE(values.ok()) << values.status();
  ASSERT_EQ(values->size(), 2u);
  EXPECT_EQ((*values)[0].name, "name");
  EXPECT_EQ((*values)[1].value, "50");
  EXPECT_EQ((*values)[1].source, "line 3 of f.yml");
}

TEST(ConfigFile, ListsBecomeCommaSeparated) {
  const auto values = ParseConfig("log-outputs: [stderr, /tmp/x]\n", "f.yml");
  ASSERT_TRUE(values.ok()) << values.status();
  EXPECT_EQ(values->front().value, "stderr,/tmp/x");
}

TEST(ConfigFile, SecurityMappingsBecomeFlags) {
  const auto values = ParseConfig(
      "client-transport-security:\n  cert-file: a\npeer-transport-security:\n  cert-file: b\n",
      "f.yml");
  ASSERT_TRUE(values.ok()) << values.status();
  ASSERT_EQ(values->size(), 2u);
  EXPECT_EQ((*values)[0].name, "cert-file");
  EXPECT_EQ((*values)[1].name, "peer-cert-file");
  EXPECT_EQ((*values)[1].source, "line 4 of f.yml");
}

TEST(ConfigFile, AnEmptyFileSaysNothing) {
  const auto values = ParseConfig("# nothing\n", "f.yml");
  ASSERT_TRUE(values.ok()) << values.status();
  EXPECT_TRUE(values->empty());
}

TEST(ConfigFile, ErrorsNameTheLine) {
  for (const char* yaml : {"name: n1\nlist: [a\n", "a: 1\nb: {c: 1}\n", "a: 1\nb: [[c]]\n"}) {
    const auto values = ParseConfig(yaml, "f.yml");
    ASSERT_FALSE(values.ok()) << yaml;
    EXPECT_NE(values.status().message().find("of f.yml"), std::string::npos) << values.status();
  }
  EXPECT_FALSE(ParseConfig("just text", "f.yml").ok());
}

TEST(ConfigFile, SectionsOfLaterReleasesBecomeFlags) {
  const auto values = ParseConfig(
      "socket-options: {reuse-port: true}\ndiscovery-config:\n  client:\n    endpoints: [a]\n"
      "client-transport-security: {allowed-cn: [x, y], client-cert-file: c}\n",
      "f.yml");
  ASSERT_TRUE(values.ok()) << values.status();
  std::vector<std::string> found;
  for (const FlagValue& one : *values) found.push_back(one.name + "=" + one.value);
  EXPECT_EQ(found, (std::vector<std::string>{"socket-reuse-port=true", "discovery-endpoints=a",
                                             "client-cert-allowed-cn=x,y", "client-cert-file=c"}));
}

TEST(ConfigFile, KeysWithoutAValueSayNothing) {
  const auto values =
      ParseConfig("name:\nwal-dir: ~\npeer-transport-security:\ncors: ''\n", "f.yml");
  ASSERT_TRUE(values.ok()) << values.status();
  ASSERT_EQ(values->size(), 1u);
  EXPECT_EQ(values->front().name, "cors");
}

TEST(ConfigFile, OnlyTheFirstDocumentCountsAndAllOfIt) {
  const auto values = ParseConfig("---\na: 1\n---\na: 2\n", "f");
  ASSERT_TRUE(values.ok()) << values.status();
  ASSERT_EQ(values->size(), 2u);
  EXPECT_EQ((*values)[0].value, "1");
  EXPECT_EQ((*values)[1].source, "line 3 of f");
  // Behind this, yaml-cpp finds documents without end.
  EXPECT_FALSE(ParseConfig("&x |\n  text\n? c\n: d\n", "f").ok());
}

TEST(ConfigFile, ErrorsNameTheCause) {
  const std::vector<std::pair<std::string, std::string>> files = {
      {"a: 1\nname: \"n1\ndata-dir: /x\nb: 2\n", "line 2 of f: a quotation mark is not closed"},
      {"a: 1\nb: [x\nc: 2\n", "line "},
      {"a: 1\nb: [x\n", "line 2 of f: a '[' is not closed"},
      {"a: 1\nb:\n\tc: 2\n", "line 3 of f: it is indented by a tab: use spaces"},
      {"a: 1\n  b: 2\n", "line 2 of f: a ':' that does not belong there"},
      {"```\na: 1\n```\n", "line 1 of f: no value begins like that"},
      {"a: 1\nb:\u00a0x\nc: 1\n", "no-break space"},
      {"data-dir: /x\u00a0\n", "line 1 of f: '/x\u00a0' has a no-break space"},
      {"name: \u201cn1\u201d\n", "typographic quotation marks"},
      {"a: &a\n  b: *a\n", "line 1 of f: expected a value"},
      {"discovery-config: &a\n  b: *a\n", "expected lines of the form"},
      {"{a: 1}\nb: 2\n", "line "},
  };
  for (const auto& [yaml, message] : files) {
    const auto values = ParseConfig(yaml, "f");
    ASSERT_FALSE(values.ok()) << yaml;
    EXPECT_NE(values.status().message().find(message), std::string::npos)
        << yaml << values.status();
  }
}

}  // namespace
}  // namespace lockstep::server
