// Temporary S3 keys from a simulated issuer, and their renewal.
#include <algorithm>
#include <deque>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/match.h"
#include "absl/time/time.h"
#include "framework/backups/s3/key_sources.h"
#include "framework/edge/http/retry_policy.h"
#include "workloads/components/http_port.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class S3KeysTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    Steps(60, {&S3KeysTrial::Fetch});
    Steps(4, {&S3KeysTrial::Renew});
  }

 private:
  using enum absl::StatusCode;
  enum Issuer { kSts, kContainer, kInstance };
  struct Exchange final {
    std::string request;
    edge::HttpResponse response;
  };

  edge::HttpResponse DrawKeys(Issuer issuer, Duration& lifetime) {
    const auto time = [](const char* format, WallTime when) {
      return absl::FormatTime(format, absl::FromUnixNanos(when.ns), absl::UTCTimeZone());
    };
    const bool has_date = OneIn(2);
    const WallTime issued = environment_.clock.Wall() + Seconds(has_date ? -9000 : 0);
    const Duration life = Seconds(Pick({-5, 300, 3600, 50'000}));
    const std::string expiry = OneIn(6) ? "" : time("%Y-%m-%dT%H:%M:%SZ", issued + life);
    lifetime = expiry.empty() ? Seconds(600)
               : has_date     ? std::clamp(life, Seconds(0), Seconds(43'200))
                              : std::clamp(life, Seconds(10), Seconds(600));
    edge::HttpResponse response{
        200,
        {},
        issuer == kSts
            ? Text("<AccessKeyId>id</AccessKeyId><SecretAccessKey>key</"
                   "SecretAccessKey><SessionToken>t</SessionToken><Expiration>",
                   expiry, "</Expiration>")
            : Text(R"({"AccessKeyId":"id","SecretAccessKey":"key","Token":"t","Expiration":")",
                   expiry, "\"}")};
    if (has_date) response.headers.Add("Date", time("%a, %d %b %Y %H:%M:%S GMT", issued));
    return response;
  }

  static std::deque<Exchange> Script(Issuer issuer, const std::string& token,
                                     const edge::HttpResponse& keys) {
    if (issuer == kSts)
      return {
          {"POST /keys Content-Type=application/x-www-form-urlencoded "
           "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=a%3Ab&RoleSessionName=c%"
           "20d&WebIdentityToken=hush%2B",
           keys}};
    if (issuer == kContainer)
      return {{token.empty() ? "GET /keys " : "GET /keys Authorization=hush+ ", keys}};
    const std::string roles = "GET /latest/meta-data/iam/security-credentials/";
    return {
        {"PUT /latest/api/token X-aws-ec2-metadata-token-ttl-seconds=60 ", {200, {}, "hush+\n"}},
        {roles + " X-aws-ec2-metadata-token=hush+ ", {200, {}, "my-role\nother"}},
        {roles + "my-role X-aws-ec2-metadata-token=hush+ ", keys}};
  }

  absl::StatusCode Spoil(Exchange& exchange) {
    const std::string message =
        absl::StrContains(exchange.request, "hush") ? "<Message>hush+</Message>" : "";
    const auto [status, body, code] = Pick<std::tuple<int, std::string, absl::StatusCode>>(
        {{Pick({429, 500}), message, kUnavailable},
         {Pick({400, 403, 404}), message, kPermissionDenied},
         {400,
          Text("<Code>", PickText({"IDPCommunicationError", "Throttling", "ExpiredTokenException"}),
               "</Code>"),
          kUnavailable},
         {200,
          PickText({"", "{\n\"AccessKeyId\":1}", "{\n\"AccessKeyId\":\"id\"}",
                    "{\n\"AccessKeyId\":\"i d\",\"SecretAccessKey\":\"hush\"}"}),
          kPermissionDenied}});
    exchange.response = {status, {}, body};
    exchange.response.headers.Add("Retry-After", "9");
    Given(Text(exchange.request, status, body));
    return code;
  }

  void Fetch() {
    const Issuer kind = Pick({kSts, kContainer, kInstance});
    absl::StatusOr<std::string> token = kind == kContainer && OneIn(3) ? "" : "hush+";
    Duration lifetime;
    std::deque<Exchange> script = Script(kind, *token, DrawKeys(kind, lifetime));
    absl::StatusCode code = kOk;
    if (kind != kInstance && OneIn(8)) {
      token = absl::NotFoundError("no token file");
      if (kind == kContainer && OneIn(2)) token = "hush\n";
      script.clear();
      code = kPermissionDenied;
    } else if (OneIn(2)) {
      script.resize(1 + Below(script.size()));
      code = Spoil(script.back());
    }
    const backups::KeyIssuer issuer{
        edge::OutsideRoute::Open(
            fiber_, {environment_.scheduler, environment_.network, environment_.clock, trace_},
            {false, "server", "80", "/keys"})
            .value(),
        environment_.clock};
    const auto read = [&](Fiber&) { return token; };
    const backups::KeySource source = kind == kSts
                                          ? backups::WebIdentityKeys(issuer, "a:b", "c d", read)
                                      : kind == kContainer ? backups::ContainerKeys(issuer, read)
                                                           : backups::InstanceKeys(issuer);
    if (!script.empty()) HasCode("keys without an issuer", source(fiber_).status(), kUnavailable);
    const auto issued = Play(script, source);
    HasCode("fetching keys", issued.status(), code);
    Expect("an issuer's error has no secret",
           !absl::StrContains(issued.status().message(), "hush"));
    if (code == kUnavailable)
      Equal("the issuer's Retry-After", edge::RetryAfter(issued.status()) / Seconds(1), 9);
    if (!issued.ok()) return;
    Equal("the keys",
          Text(issued->keys.access_key, " ", issued->keys.secret_key, " ",
               issued->keys.session_token),
          "id key t");
    Expect("the keys' lifetime", std::chrono::abs(issued->lifetime - lifetime) < Seconds(2),
           Text(issued->lifetime.count()));
  }

  absl::StatusOr<backups::IssuedKeys> Play(const std::deque<Exchange>& script,
                                           const backups::KeySource& source) {
    size_t next = 0;
    HttpPort port(environment_, server_network_);
    port.handler.answer = [&](Fiber&, const edge::HttpRequest& request) {
      std::string text = Text(request.method, " ", request.target, " ");
      for (const auto& [name, value] : request.headers.all()) {
        const bool is_of_route = name == "Host" || name == "Content-Length" ||
                                 name == "User-Agent" || name == "Connection";
        if (!is_of_route) text += Text(name, "=", value, " ");
      }
      Equal("the request to the issuer", text + request.body,
            next < script.size() ? script[next].request : "none");
      return script[next++].response;
    };
    return source(fiber_);
  }

  void Renew() {
    absl::StatusOr<backups::IssuedKeys> next;
    backups::S3Credentials credentials([&](Fiber&) { return next; });
    std::string current;
    MonoTime due = now();
    for (int i = 0; i < 12; ++i) {
      const auto [life, used] = Pick<std::pair<int, int>>({{0, 1}, {100, 50}, {700, 400}});
      next = backups::IssuedKeys{{Word()}, Seconds(life)};
      if (OneIn(3)) next = absl::UnavailableError("down");
      if (OneIn(6) && credentials.Discard()) current.clear();
      fiber_.SleepUntil(due + Pick({-kMoment, kMoment}));
      if (current.empty() || now() >= due) {
        if (next.ok()) current = next->keys.access_key;
        due = now() + Seconds(next.ok() ? used : 10);
      }
      Equal("the keys in use", credentials.Get(fiber_).value_or(backups::S3Keys()).access_key,
            current);
    }
    Expect("only issued keys are discarded",
           credentials.Discard() && !backups::S3Credentials().Discard());
  }
};

}  // namespace

void TryS3Keys(const Setup& setup) { S3KeysTrial(setup).Run(); }

}  // namespace lockstep::components
