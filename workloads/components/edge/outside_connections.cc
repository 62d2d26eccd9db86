// Which requests to an outside server share a connection, which are repeated, and whom TLS trusts.
#include "workloads/components/edge/outside_connections.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_replace.h"
#include "framework/edge/http/outside_route.h"
#include "framework/edge/tls/tls_issuer.h"
#include "framework/edge/tls/tls_stream.h"
#include "workloads/components/http_port.h"

namespace lockstep::components {
namespace {

class OutsideConnectionsTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = OutsideConnectionsTrial;
    Steps(8, {&Self::SendOneByOne});
    for (const auto step : {&Self::SendBurst, &Self::SendToOneThread, &Self::ChangeTrust})
      Steps(1, {step});
  }

 private:
  using enum absl::StatusCode;
  using Pool = edge::OutsidePool;
  static constexpr Duration kTimeout = Seconds(3);
  static constexpr Duration kIdleTimeout = Seconds(25);

  struct Reply final {
    std::string bytes = "HTTP/1.1 204 X\r\n\r\n";
    std::string body{};
    bool is_reusable = true;
    bool closes = false;
    bool hangs = false;  // in the body
    Duration delay{0};
    // If set, a connection that was idle gets this in place of the reply, and is closed.
    std::optional<std::string> farewell{};
  };

  // Each request names its reply by its target.
  void Serve(Fiber& fiber, runtime::Stream& stream, size_t connection) {
    for (bool is_first = true;; is_first = false) {
      const Received request = Receive(fiber, stream, Seconds(1000), "\r\n\r\n");
      if (request.has_ended) return;
      const size_t begin = request.bytes.find('/');
      const std::string target =
          request.bytes.substr(begin, request.bytes.find(' ', begin) - begin);
      arrivals_[target].push_back(connection);
      const Reply reply = replies_[target];
      const bool is_over = reply.farewell && !is_first;
      fiber.SleepFor(reply.delay);
      stream.Write(fiber, is_over ? *reply.farewell : reply.bytes).IgnoreError();
      if (!is_over && !reply.closes) continue;
      stream.CloseWrite();
      return fiber.SleepFor(kMoment / 2);
    }
  }

  void Accept(Fiber& fiber, bool has_one_thread) {
    for (fiber::Scope threads(environment_.scheduler);;) {
      std::unique_ptr<runtime::Stream> accepted = listener_->Accept(fiber).value();
      if (is_https_) {
        accepted = std::make_unique<edge::TlsStream>(std::move(accepted), server_tls_,
                                                     environment_.scheduler, environment_.clock,
                                                     edge::TlsStreamOptions());
      }
      const auto serve = [this, connection = ++accepted_,
                          stream = std::shared_ptr(std::move(accepted))](Fiber& own) {
        ++open_;
        Serve(own, *stream, connection);
        --open_;
      };
      has_one_thread ? serve(fiber) : threads.Spawn("trial.serve", serve);
    }
  }

  void Restart(bool is_https, bool has_one_thread = false) {
    pool_ = std::make_shared<Pool>(environment_.scheduler);
    server_.emplace(environment_.scheduler);
    is_https_ = is_https;
    open_ = 0;
    arrivals_.clear();
    replies_.clear();
    server_->Spawn("trial.accept", [=, this](Fiber& fiber) { Accept(fiber, has_one_thread); });
  }

  absl::StatusOr<edge::HttpResponse> Send(Fiber& fiber, edge::HttpRequest request,
                                          edge::OutsideOptions options = {.may_repeat = true}) {
    options.idle_timeout = kIdleTimeout;
    const auto route = edge::OutsideRoute::Open(
        fiber, {environment_.scheduler, environment_.network, environment_.clock, trace_},
        {is_https_, "server", "80", "/"}, {}, trusted_, pool_);
    if (!route.ok()) return route.status();
    return (*route)->Send(fiber, request, fiber.now() + kTimeout, options);
  }

  Reply DrawReply(bool is_head) {
    const std::string body = Word();
    const std::string length = "Content-Length: 5\r\n\r\n";
    const std::string ok = "HTTP/1.1 200 X\r\n";
    if (is_head) return {ok + length};
    if (!OneIn(3)) {
      return Pick<Reply>(
          {{ok + length + body, body},
           {ok + "Transfer-Encoding: chunked\r\n\r\n" + Chunk(body) + Chunk(""), body},
           {"HTTP/1.1 100 X\r\n\r\n" + ok + length + body, body},
           {"HTTP/1.0 200 X\r\nConnection: keep-alive\r\n" + length + body, body},
           {"HTTP/1.1 304 X\r\n" + length},
           {}});
    }
    return Pick<Reply>({{ok + "Connection: close\r\n" + length + body, body, false},
                        {"HTTP/1.0 200 X\r\n" + length + body, body, false},
                        {ok + length + body + ok + length + "stray", body, false},
                        {ok + length + body, body, false, /*closes=*/true},
                        {ok + "\r\n" + body, body, false, /*closes=*/true},
                        {ok + length + "ab", "", false, false, /*hangs=*/true}});
  }

  struct Kept final {
    size_t connection = 0;
    MonoTime dialed{};
    MonoTime idle_since{};
  };

  // Sleeps, but not to a moment at which the connection's end is too close to call.
  void Pause(std::optional<Kept>& kept) {
    Sleep(Pick({kMoment, kMoment, Seconds(22), Seconds(22), kIdleTimeout + Seconds(1)}));
    if (kept) {
      const MonoTime end = std::min(kept->idle_since + kIdleTimeout, kept->dialed + Pool::kAgeMax);
      if (now() + kMoment > end) {
        Sleep(3 * kMoment);
        kept.reset();
      }
    }
    Equal("the connections that the client keeps", open_, kept ? 1 : 0);
  }

  void SendOneByOne() {
    Restart(OneIn(3));
    std::optional<Kept> kept;
    for (int i = 0; i < 20; ++i) {
      SendOne(Text("/", i), kept);
      Pause(kept);
    }
  }

  void SendOne(const std::string& target, std::optional<Kept>& kept) {
    edge::HttpRequest request{PickText({"GET", "POST", "POST", "HEAD"}), target, {}, ""};
    const edge::OutsideOptions options{.may_repeat = !OneIn(8), .ignores_body = OneIn(2)};
    const bool asks_to_close = OneIn(12);
    if (asks_to_close) request.headers.Add("connection", "Close");
    Reply& reply = replies_[target] = DrawReply(request.method == "HEAD");
    if (OneIn(6)) reply.farewell = PickText({"", "HTTP/1.1 408 X\r\nConnection: close\r\n\r\n"});
    Given(reply.bytes);
    std::vector<size_t> wanted;
    if (kept && options.may_repeat) wanted.push_back(kept->connection);
    const bool dials = wanted.empty() || reply.farewell;
    if (dials) wanted.push_back(accepted_ + 1);
    const MonoTime begun = now();

    const bool is_unwound = reply.hangs && !options.ignores_body && OneIn(2);
    absl::StatusOr<edge::HttpResponse> response = absl::CancelledError("");
    fiber::Event ended;
    fiber::Scope caller(environment_.scheduler);
    caller.Spawn("trial.caller", [&](Fiber& own) {
      response = Send(own, request, options);
      ended.Set();
    });
    ended.Wait(fiber_, is_unwound ? now() + Seconds(1) : kNoDeadline);
    caller.Cancel();

    const bool times_out = reply.hangs && !options.ignores_body && !is_unwound;
    HasCode("an outside request", response.status(),
            is_unwound  ? kCancelled
            : times_out ? kDeadlineExceeded
                        : kOk);
    if (response.ok()) Equal("its body", response->body, options.ignores_body ? "" : reply.body);
    Expect("a request takes the right connections", arrivals_[target] == wanted);
    if (options.may_repeat && reply.is_reusable && !asks_to_close) {
      kept = Kept{wanted.back(), dials || !kept ? begun : kept->dialed, now()};
    } else if (options.may_repeat || times_out) {
      kept.reset();
    }
  }

  void SendAtOnce(size_t count, Duration delay) {
    fiber::Scope callers(environment_.scheduler);
    for (size_t i = 0; i < count; ++i) {
      const std::string target = Text("/", i);
      replies_[target].delay = delay;
      callers.Spawn("trial.caller", [this, target](Fiber& own) {
        Ok("one of many requests", Send(own, {"GET", target, {}, ""}));
      });
    }
    while (callers.size() > 0) Sleep();
    Sleep();
  }

  void SendBurst() {
    Restart(/*is_https=*/false);
    SendAtOnce(Pool::kIdleMax + 5, 2 * kMoment);
    Equal("the idle connections after a burst", open_, Pool::kIdleMax);
    Sleep(2 * Pool::kHoldUpMax);
    Equal("the idle connections a little later", open_, Pool::kIdleMax);
    pool_.reset();
    Sleep();
    Equal("the connections of a pool that has ended", open_, 0);
  }

  void SendToOneThread() {
    Restart(OneIn(2), /*has_one_thread=*/true);
    SendAtOnce(5, Duration(0));
  }

  void ChangeTrust() {
    Restart(/*is_https=*/true);
    const auto send = [this] { return Send(fiber_, {}).status(); };
    const std::string own = trusted_;
    std::string others;
    for (int i = 0; i < 40; ++i) {
      // One has the name of the right authority, and another key.
      others += edge::TlsIssuer::Create(Subject(i == 7 ? "authority" : Text(i))).certificate();
    }
    trusted_ = OneIn(2) ? others + own : own + others;
    SendAtOnce(3, kMoment);
    Equal("the connections that share a bundle", open_, 3);
    const size_t before = accepted_;
    Ok("a request with a known bundle", send());
    Equal("its new connections", accepted_ - before, 0);
    const auto context = Ok("a context", pool_->ContextTrusting(fiber_, trusted_));
    const std::string whole = std::exchange(trusted_, others);
    Contains("a request that trusts others", send().ToString(), "certificate of the other side");
    Equal("the logged refusals", trace_.Take("tls.refused").size(), 1);

    for (const std::string& bad : {own + own.substr(0, 200), std::string("text"),
                                   absl::StrReplaceAll(own, {{"\nMII", "\nAAA"}})}) {
      trusted_ = bad;
      HasCode("a malformed bundle", send(), kInvalidArgument);
    }
    Expect("a context is cached",
           Ok("a context", pool_->ContextTrusting(fiber_, whole)) == context);
    for (size_t i = 0; i < Pool::kContextsMax; ++i)
      Ok("a context", pool_->ContextTrusting(fiber_, own + Text(i)));
    Expect("the cache of contexts is bounded",
           Ok("a context", pool_->ContextTrusting(fiber_, whole)) != context);

    trusted_ = whole;
    Ok("a request before the certificate expires", send());
    Sleep(valid_until_ - environment_.clock.Wall() + Seconds(2));
    Contains("a request after the certificate has expired", send().ToString(), "expired");
  }

  edge::TlsSubject Subject(const std::string& name) const {
    return {name, {name}, WallTime(), valid_until_};
  }

  const WallTime valid_until_ = environment_.clock.Wall() + Seconds(10'000);
  const edge::TlsIssuer authority_ = edge::TlsIssuer::Create(Subject("authority"));
  const std::shared_ptr<const edge::TlsContext> server_tls_ =
      edge::TlsContext::Make(authority_.Issue(Subject("server")), {}).value();
  std::string trusted_ = authority_.certificate();
  bool is_https_ = false;
  std::map<std::string, Reply> replies_;
  std::map<std::string, std::vector<size_t>> arrivals_;  // the connections, by target
  size_t accepted_ = 0;
  size_t open_ = 0;
  std::shared_ptr<Pool> pool_;
  const std::unique_ptr<runtime::Listener> listener_ = server_network_.Listen(kAddress).value();
  std::optional<fiber::Scope> server_;
};

}  // namespace

void TryOutsideConnections(const Setup& setup) { OutsideConnectionsTrial(setup).Run(); }

}  // namespace lockstep::components
