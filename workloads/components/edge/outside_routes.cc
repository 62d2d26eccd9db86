// URLs, the choice of a proxy, requests through a simulated one, and pauses between retries.
#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "framework/edge/http/outside_route.h"
#include "framework/edge/http/retry_policy.h"
#include "framework/edge/tls/tls_issuer.h"
#include "framework/edge/tls/tls_stream.h"
#include "workloads/components/edge/outside_connections.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class OutsideRoutesTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = OutsideRoutesTrial;
    Steps(400, {&Self::ParseUrl, &Self::MatchRange, &Self::ChooseProxy, &Self::ReadRetryAfter,
                &Self::BackOff});
    Steps(8, {&Self::UseProxy});
  }

 private:
  using Texts = std::pair<std::string, std::string>;

  void ParseUrl() {
    const bool is_https = OneIn(2);
    const auto [rest, target] = Pick<Texts>(
        {{"", "/"}, {"/a/b?c", "/a/b?c"}, {"?c:d", "/?c:d"}, {"/a#b", "/a"}, {"#/b", "/"}});
    std::array<std::string, 4> parts = {is_https ? "https://" : "http://",
                                        PickText({"a-b_c.Test9", "192.0.2.1", "[2001:db8::1]"}),
                                        PickText({"", ":80", ":443", ":65535"}), rest};
    const auto url = edge::ParseHttpUrl(absl::StrJoin(parts, ""));
    Expect("a valid URL is accepted", url.has_value(), absl::StrJoin(parts, ""));
    const std::string usual = is_https ? ":443" : ":80";
    Equal("a URL", Text(url->is_https, url->address(), url->target),
          Text(is_https, parts[1], parts[2].empty() ? usual : parts[2], target));
    Equal("its authority", url->authority(), parts[1] + (parts[2] == usual ? "" : parts[2]));
    const std::array<std::string, 4> bad = {PickText({"", "ftp://", "http:/"}),
                                            PickText({"", "unix", "u@a", "[192.0.2.1]", "[::g]",
                                                      "[:::]", "[::1", std::string(255, 'a')}),
                                            PickText({":", ":65536", ":+1", ":x"}),
                                            PickText({"/a b", "/\n"})};
    const size_t wrong = Below(parts.size());
    parts[wrong] = bad[wrong];
    Expect("a malformed URL is refused", !edge::ParseHttpUrl(absl::StrJoin(parts, "")),
           absl::StrJoin(parts, ""));
  }

  void MatchRange() {
    const auto dotted = [](uint64_t ip) {
      return Text(ip >> 24, ".", ip >> 16 & 255, ".", ip >> 8 & 255, ".", ip & 255);
    };
    const uint64_t first = Below(uint64_t{1} << 32);
    const int64_t same_bits = Between(1, 32);
    const int64_t bits = same_bits + Between(-1, 1);
    std::string host = dotted(first ^ (uint64_t{1} << 31 >> same_bits));
    if (OneIn(3)) host = "[::ffff:" + host + "]";
    Equal("whether an address is in a block",
          edge::IsInIpRange(host, Text(dotted(first), "/", bits)), bits <= same_bits);
    Expect("no other block matches",
           !edge::IsInIpRange(host, PickText({"::/0", dotted(first) + "/x", "name/0"})));
  }

  void ChooseProxy() {
    const auto [host, entry, is_direct] = Pick<std::tuple<std::string, std::string, bool>>(
        {{PickText({"a.b.test", "A.B.test."}),
          PickText({"*", "b.test", ".B.test", "*.b.test", "a.b.test.", "b.test:81"}), true},
         {"a.bb.test", PickText({"", ".", "b.test", "bb.test:82", "a.bb"}), false},
         {"192.0.2.7", PickText({"192.0.2.0/29", "192.0.2.7:81"}), true},
         {"192.0.2.7", PickText({"192.0.2.0/30", "2.7"}), false},
         {PickText({"localhost", "127.1.2.3", "[::1]", "0.0.0.0", "[::]"}), "", true}});
    const auto [proxy, wanted] =
        Pick<Texts>({{"p:1", "p:1 "},
                     {" http://p/ ", "p:80 "},
                     {"http://u:a@b%21@p:1", "p:1 Basic " + absl::Base64Escape("u:a@b!")},
                     {"u%@p", "p:80 Basic " + absl::Base64Escape("u%:")},
                     {PickText({"socks5://secret@p", "secret@p/x", "secret@p:x"}), "error"},
                     {"", "none"}});
    const bool is_https = OneIn(2);
    const std::string name = is_https ? "https_proxy" : "http_proxy";
    std::map<std::string, std::string> variables = {
        {"HTTP_PROXY", "other"}, {"HTTPS_PROXY", "other"}, {"NO_PROXY", "x.test, " + entry}};
    if (OneIn(2)) variables[name] = "";
    variables[proxy.empty() || OneIn(2) ? absl::AsciiStrToUpper(name) : name] = proxy;
    Given(Text(host, " ", entry, " ", proxy));
    const auto settings = edge::ProxySettingsOf([&](const char* one) {
      return variables.contains(one) ? variables[one].c_str() : nullptr;
    });
    const auto chosen = edge::ChooseProxy(settings, {is_https, host, "81", "/"});
    Equal("the proxy",
          !chosen.ok() ? "error"
          : *chosen    ? Text((*chosen)->address, " ", (*chosen)->authorization)
                       : "none",
          is_direct ? "none" : wanted);
    Expect("an error has no password", !absl::StrContains(chosen.status().message(), "secret"));
  }

  void ReadRetryAfter() {
    const auto date = [this](int64_t seconds) {
      return absl::FormatTime(PickText({"%a, %d %b %Y %H:%M:%S GMT", "%A, %d-%b-%y %H:%M:%S GMT",
                                        "%a %b %e %H:%M:%S %Y"}),
                              absl::FromUnixSeconds(seconds), absl::UTCTimeZone());
    };
    const int64_t sent = Between(1'000'000'000, 2'000'000'000);
    const int64_t pause = Pick({-5, 0, 1, 90, 3600, 3601});
    const auto [name, value, seconds] = Pick<std::tuple<std::string, std::string, int64_t>>(
        {{"Retry-After", Text(pause), pause},
         {"Retry-After", date(sent + pause), pause},
         {"Retry-After-Ms", Text(pause * 1000, ".0"), pause},
         {"Retry-After",
          PickText(
              {"soon", "1h1", "Sun, 01 Jan 2300 00:00:00 GMT", "Sun, 01 Jan 1950 00:00:00 GMT"}),
          0}});
    edge::HttpHeaders headers;
    headers.Add(name, value);
    const bool has_date = OneIn(2);
    if (has_date) headers.Add("Date", date(sent));
    Given(value);
    Equal("the pause of Retry-After",
          edge::RetryAfter(headers, WallTime() + Seconds(has_date ? 5 : sent)).count(),
          Seconds(std::clamp<int64_t>(seconds, 0, 3600)).count());
    Expect("a status is transient",
           edge::IsTransientHttpStatus(Pick({408, 429, 500, 502, 503, 504})));
    Expect("a status is final",
           !edge::IsTransientHttpStatus(Pick({200, 400, 404, 499, 501, 505, 507})));
  }

  void BackOff() {
    const Duration longest = Seconds(Between(1, 600));
    edge::Backoff backoff(longest, Below(1000));
    for (Duration full = Milliseconds(100); !OneIn(20); full = std::min(2 * full, longest)) {
      const Duration asked = Seconds(OneIn(4) ? 3 : 0);
      const Duration pause = backoff.After(edge::WithRetryAfter(absl::UnavailableError(""), asked));
      Expect("pauses double, with jitter",
             pause >= std::max(full / 2, asked) && pause <= std::max(full, asked));
    }
  }

  // Plays both the proxy and the server behind it.
  void ServeAsProxy(Fiber& fiber, bool is_https, bool has_login, const std::string& answer) {
    std::unique_ptr<runtime::Stream> stream = listener_->Accept(fiber).value();
    std::string login = has_login ? "Proxy-Authorization: Basic dTpw\r\n" : "";
    if (is_https) {
      Equal("the request for a tunnel", Receive(fiber, *stream, kMoment, "\r\n\r\n").bytes,
            Text("CONNECT s3.test:443 HTTP/1.1\r\nHost: s3.test:443\r\nUser-Agent: lockstep\r\n",
                 std::exchange(login, ""), "\r\n"));
      Ok("a write", stream->Write(fiber, answer));
      if (!answer.starts_with("HTTP/1.1 200")) return;
      stream = std::make_unique<edge::TlsStream>(
          std::move(stream), edge::TlsContext::Make(credentials_, {}).value(),
          environment_.scheduler, environment_.clock, edge::TlsStreamOptions());
    }
    Equal("the request through a proxy", Receive(fiber, *stream, Seconds(1), "\r\n\r\n").bytes,
          Text(is_https ? "GET / HTTP/1.1\r\nHost: s3.test"
                        : "GET http://s3.test:443/ HTTP/1.1\r\nHost: s3.test:443",
               "\r\nUser-Agent: lockstep\r\nConnection: close\r\n", login,
               "Content-Length: 0\r\n\r\n"));
    const bool wants_login = answer.starts_with("HTTP/1.1 407");
    Ok("a write", stream->Write(fiber, Text("HTTP/1.1 ", wants_login ? 407 : 403,
                                            " No\r\nContent-Length: 5\r\n\r\nhello")));
  }

  void UseProxy() {
    using enum absl::StatusCode;
    const bool is_https = !OneIn(3);
    const std::string login = PickText({"", "u:p@"});
    const auto route =
        Ok("a route",
           edge::OutsideRoute::Open(
               fiber_, {environment_.scheduler, environment_.network, environment_.clock, trace_},
               {is_https, "s3.test", "443", "/"}, {login + kAddress, login + kAddress},
               credentials_.certificate_chain));
    Equal("a route's name", route->Describe(), "s3.test:443 via server:80");
    using Answer = std::pair<std::string, absl::StatusCode>;
    Answer answer = Pick<Answer>(
        {{"HTTP/1.1 200 OK\r\n\r\n", kOk}, {"HTTP/1.1 407 No\r\n\r\n", kPermissionDenied}});
    if (is_https && OneIn(2)) {
      answer = Pick<Answer>(
          {{"HTTP/1.1 403 No\r\n\r\n", kPermissionDenied},
           {PickText({"HTTP/1.1 503 No\r\n\r\n", "", "nonsense\r\n\r\n"}), kUnavailable}});
    }
    fiber::Scope proxy(environment_.scheduler);
    proxy.Spawn("trial.proxy",
                [&](Fiber& own) { ServeAsProxy(own, is_https, !login.empty(), answer.first); });
    edge::HttpRequest request;
    const auto response = route->Send(fiber_, request, now() + Seconds(2));
    HasCode("a request through a proxy", response.status(), answer.second);
    if (response.ok())
      Equal("the server's own refusal", Text(response->status, response->body), "403hello");
  }

  const edge::TlsCredentials credentials_ = edge::MakeSelfSigned(
      {"s3", {"s3.test"}, WallTime(), environment_.clock.Wall() + Seconds(1000)});
  std::unique_ptr<runtime::Listener> listener_ = server_network_.Listen(kAddress).value();
};

}  // namespace

void TryOutsideRoutes(const Setup& setup) {
  OutsideRoutesTrial(setup).Run();
  TryOutsideConnections(setup);
}

}  // namespace lockstep::components
