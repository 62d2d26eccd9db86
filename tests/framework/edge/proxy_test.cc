// URLs, and the choice of a proxy. tests/e2e/cloud.py sends requests through one.
#include "framework/edge/http/proxy.h"

#include <gtest/gtest.h>

#include <map>

namespace lockstep::edge {
namespace {

// The proxy's address and authorization, "direct", or the error.
std::string WayTo(const std::string& url, const ProxySettings& settings) {
  const auto chosen = ChooseProxy(settings, ParseHttpUrl(url).value());
  if (!chosen.ok()) return std::string(chosen.status().message());
  const Proxy proxy = chosen->value_or(Proxy{"direct", ""});
  return proxy.address + proxy.authorization;
}

TEST(HttpUrl, TakesOnlyAHostAPortAndATarget) {
  const HttpUrl url = ParseHttpUrl("https://[::1]?a=b#c").value();
  EXPECT_EQ(url.address() + " " + url.authority() + " " + url.target, "[::1]:443 [::1] /?a=b");
  for (const char* bad : {"a", "ftp://a", "http://", "http://:1", "http://a:", "http://a:65536",
                          "http://u@a", "http://unix:1", "http://::1", "http://[a]", "http://[::1",
                          "http://a/b c", "http://a/\r\n"}) {
    EXPECT_FALSE(ParseHttpUrl(bad)) << bad;
  }
}

TEST(Proxy, EachSchemeHasItsOwnAndLowercaseWins) {
  const std::map<std::string, std::string> variables = {{"http_proxy", "low:1\n"},
                                                        {"HTTP_PROXY", "up:1"},
                                                        {"https_proxy", ""},
                                                        {"HTTPS_PROXY", "http://u:p%2F@w@[::2]/"}};
  const ProxySettings settings = ProxySettingsOf([&](const char* name) {
    return variables.contains(name) ? variables.at(name).c_str() : nullptr;
  });
  EXPECT_EQ(WayTo("http://a", settings), "low:1");
  EXPECT_EQ(WayTo("https://a", settings), "[::2]:80Basic dTpwL0B3");
  EXPECT_EQ(WayTo("https://a", {.http = "p"}), "direct");
}

TEST(Proxy, IsNeverUsedForLoopbackOrMetadata) {
  for (const std::string host : {"LocalHost", "127.3.0.1", "[::1]", "[::ffff:127.0.0.1]",
                                 "169.254.169.254", "[fd00:ec2::254]", "[fe80::1]"}) {
    EXPECT_EQ(WayTo("http://" + host, {"p"}), "direct") << host;
  }
  EXPECT_EQ(WayTo("http://127.0.0.1.example", {"p"}), "p:80");
}

TEST(Proxy, NoProxyNamesDomainsAddressesRangesAndPorts) {
  const ProxySettings settings{"p", "p",
                               "A.test, .b.test,*.c.test d.test:81,10.0.0.0/9,::5,[::6]:80,,2.1"};
  for (const std::string host : {"a.test", "x.a.test.", "b.test", "x.c.test", "d.test:81",
                                 "10.127.0.1", "[0::5]", "[::6]"}) {
    EXPECT_EQ(WayTo("http://" + host, settings), "direct") << host;
  }
  for (const std::string host : {"xa.test", "d.test", "10.128.0.1", "[::6]:81", "192.0.2.1"})
    EXPECT_EQ(WayTo("http://" + host, settings), "p:80") << host;
  EXPECT_EQ(WayTo("http://a", {"socks5://p", "", "*"}), "direct");
}

TEST(Proxy, AMalformedOneIsRefusedAndNotQuoted) {
  for (const std::string bad :
       {"socks5://u:secret@p", "https://u:secret@p", "u:secret@p/x", "u:secret"}) {
    const std::string way = WayTo("https://a", {.https = bad});
    EXPECT_TRUE(way.starts_with("HTTPS_PROXY must be") && way.find("secret") == way.npos) << way;
  }
}

}  // namespace
}  // namespace lockstep::edge
