#include "framework/edge/http/outside_route.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_message.h"
#include "framework/edge/http/response_reading.h"
#include "framework/edge/http/retry_policy.h"
#include "framework/edge/tls/tls_stream.h"
#include "framework/edge/user_agent.h"

namespace lockstep::edge {
namespace {

constexpr int kProxyLoginRequired = 407;
constexpr int kRequestTimedOut = 408;

absl::Status ProxyRefusal(const Proxy& proxy, int status) {
  const std::string text = absl::StrCat("the proxy ", proxy.address, " answered HTTP ", status);
  if (IsTransientHttpStatus(status)) return absl::UnavailableError(text);
  return absl::PermissionDeniedError(
      text + (status == kProxyLoginRequired ? ": check USER:PASSWORD in its URL"
                                            : ": allow the host there, or add it to NO_PROXY"));
}

// [RFC 9110 9.3.6] Cannot read too far, because a TLS server is silent until its client has spoken.
absl::Status OpenTunnel(Fiber& fiber, runtime::Stream& stream, const Proxy& proxy,
                        const runtime::Address& server) {
  std::string request = absl::StrCat("CONNECT ", server, " HTTP/1.1\r\nHost: ", server,
                                     "\r\nUser-Agent: ", kUserAgent, "\r\n");
  if (!proxy.authorization.empty())
    absl::StrAppend(&request, "Proxy-Authorization: ", proxy.authorization, "\r\n");
  RETURN_IF_ERROR(stream.Write(fiber, request + "\r\n"));
  HttpReader reader(HttpReader::Side::kClient, {});
  reader.ExpectNoBody();
  while (!reader.has_header() && !reader.is_done()) {
    char buffer[1024];
    ASSIGN_OR_RETURN(const size_t count, stream.Read(fiber, absl::MakeSpan(buffer)));
    if (count > 0) reader.Feed({buffer, count});
    if (count == 0 || reader.refusal()) {
      return absl::UnavailableError(
          absl::StrCat("the proxy ", proxy.address, " sent no HTTP response to CONNECT"));
    }
  }
  return reader.status() / 100 == 2 ? absl::OkStatus() : ProxyRefusal(proxy, reader.status());
}

// With its own framing, a caller may have made the server see the request's end elsewhere.
bool EndsItsConnection(const HttpRequest& request) {
  const std::string wish(request.headers.Find("Connection").value_or("keep-alive"));
  return absl::AsciiStrToLower(wish) != "keep-alive" || request.headers.Find("Content-Length") ||
         request.headers.Find("Transfer-Encoding");
}

struct OutsideExchange final {
  absl::StatusOr<HttpResponse> response;
  // The server had closed the connection, or was closing it as idle.
  bool was_closed = false;
  bool is_reusable = false;
};

// Whether the connection stands exactly at the end of the response that `reader` has.
bool TakeWholeResponse(HttpReader& reader, HttpResponse& response) {
  bool keep_alive = false;
  response = reader.TakeResponse(&keep_alive);
  return keep_alive && !reader.has_begun();
}

OutsideExchange ExchangeOn(Fiber& fiber, runtime::Stream& stream, const HttpUrl& url,
                           const HttpRequest& request, MonoTime deadline,
                           const OutsideOptions& options) {
  stream.SetWriteDeadline(deadline);
  stream.SetReadDeadline(deadline);
  // An error may mean that the server has refused already. Then its response is there.
  const bool is_written = stream.Write(fiber, EncodeRequest(request, url.authority())).ok();

  // A body that is ignored must not fail the request, but its end decides about the connection.
  HttpReader head(HttpReader::Side::kClient, options.http.limits);
  HttpReader whole(HttpReader::Side::kClient, options.http.limits);
  head.ExpectNoBody();
  if (request.method == "HEAD") whole.ExpectNoBody();
  HttpReader& awaited = options.ignores_body ? head : whole;
  const auto after = ReceiveResponse(fiber, stream, url.authority(), options.http, deadline,
                                     awaited, options.ignores_body ? &whole : nullptr);
  if (!after.ok()) return {after.status(), !awaited.has_begun() && fiber.now() < deadline};

  // A failure returns at once, so that the caller stops its other requests in time.
  if (awaited.status() / 100 == 2) DrainIgnoredBody(fiber, stream, &whole);
  HttpResponse response;
  const bool is_whole = whole.is_done();
  const bool is_clean = TakeWholeResponse(is_whole ? whole : head, response) && is_whole;
  if (options.ignores_body) response.body.clear();
  const bool timed_out = response.status == kRequestTimedOut;
  return {std::move(response), timed_out && !is_clean,
          is_clean && is_written && *after == StreamAfterResponse::kOpen};
}

}  // namespace

OutsideRoute::OutsideRoute(const TlsDevices& devices, HttpUrl url, OutsidePool::Key key,
                           std::shared_ptr<OutsidePool> pool)
    : devices_(devices), url_(std::move(url)), key_(std::move(key)), pool_(std::move(pool)) {}

absl::StatusOr<std::unique_ptr<OutsideRoute>> OutsideRoute::Open(
    Fiber& fiber, const TlsDevices& devices, const HttpUrl& url, const ProxySettings& proxies,
    const std::string& trusted_pem, std::shared_ptr<OutsidePool> pool) {
  if (pool == nullptr) pool = std::make_shared<OutsidePool>(devices.scheduler);
  CHECK_EQ(&pool->scheduler(), &devices.scheduler) << "a pool belongs to one loop";
  OutsidePool::Key key{url.address()};
  ASSIGN_OR_RETURN(key.proxy, ChooseProxy(proxies, url));
  if (url.is_https) {
    ASSIGN_OR_RETURN(key.tls, pool->ContextTrusting(fiber, trusted_pem));
  }
  return std::unique_ptr<OutsideRoute>(
      new OutsideRoute(devices, url, std::move(key), std::move(pool)));
}

std::string OutsideRoute::Describe() const {
  return key_.proxy ? absl::StrCat(key_.server, " via ", key_.proxy->address) : key_.server;
}

absl::StatusOr<std::unique_ptr<runtime::Stream>> OutsideRoute::Dial(Fiber& fiber,
                                                                    MonoTime deadline) const {
  ASSIGN_OR_RETURN(
      std::unique_ptr<runtime::Stream> plain,
      devices_.network.Dial(fiber, key_.proxy ? key_.proxy->address : key_.server, deadline));
  if (!url_.is_https) return plain;
  plain->SetWriteDeadline(deadline);
  plain->SetReadDeadline(deadline);
  if (key_.proxy) RETURN_IF_ERROR(OpenTunnel(fiber, *plain, *key_.proxy, key_.server));
  auto secure = std::make_unique<TlsStream>(
      std::move(plain), key_.tls, devices_.scheduler, devices_.clock,
      TlsStreamOptions{TlsSide::kClient, HostOf(key_.server), deadline});
  if (absl::Status refusal = secure->Handshake(fiber); !refusal.ok()) {
    devices_.trace.Emit(runtime::TraceLevel::kWarning, "tls.refused",
                        {{"peer", key_.server}, {"reason", refusal.message()}});
    return refusal;
  }
  return std::unique_ptr<runtime::Stream>(std::move(secure));
}

void OutsideRoute::AddOwnHeaders(HttpRequest& request, const OutsideOptions& options) const {
  HttpHeaders& headers = request.headers;
  if (!headers.Find("User-Agent")) headers.Add("User-Agent", kUserAgent);
  if (!options.may_repeat && !headers.Find("Connection")) headers.Add("Connection", "close");
  if (!key_.proxy || url_.is_https) return;
  request.target.insert(0, "http://" + url_.authority());
  if (!key_.proxy->authorization.empty())
    headers.Add("Proxy-Authorization", key_.proxy->authorization);
}

absl::StatusOr<HttpResponse> OutsideRoute::Transmit(Fiber& fiber, const HttpRequest& request,
                                                    MonoTime deadline,
                                                    const OutsideOptions& options) {
  // This frame owns the connection, so a fiber that is unwound closes it.
  std::optional<OutsidePool::Connection> connection;
  OutsideExchange exchange;
  if (options.may_repeat) connection = pool_->Take(key_);
  if (connection)
    exchange = ExchangeOn(fiber, *connection->stream, url_, request, deadline, options);
  if (!connection || exchange.was_closed) {
    std::optional<OutsidePool::FirstRequest> first(std::in_place, *pool_, key_);
    connection = OutsidePool::Connection{nullptr, fiber.now()};
    ASSIGN_OR_RETURN(connection->stream,
                     Dial(fiber, std::min(deadline, fiber.now() + options.http.dial_timeout)));
    // A handshake shows that the server attends to this connection, whatever others it has.
    if (url_.is_https) first.reset();
    exchange = ExchangeOn(fiber, *connection->stream, url_, request, deadline, options);
  }
  if (exchange.is_reusable && options.may_repeat && !EndsItsConnection(request))
    pool_->Keep(key_, *std::move(connection), options.idle_timeout);
  // After a change in the network, the others would time out one by one.
  if (absl::IsDeadlineExceeded(exchange.response.status())) CloseIdle();
  return std::move(exchange.response);
}

absl::StatusOr<HttpResponse> OutsideRoute::Send(Fiber& fiber, HttpRequest& request,
                                                MonoTime deadline, const OutsideOptions& options) {
  AddOwnHeaders(request, options);
  ASSIGN_OR_RETURN(HttpResponse response, Transmit(fiber, request, deadline, options));
  if (key_.proxy && response.status == kProxyLoginRequired)
    return ProxyRefusal(*key_.proxy, response.status);
  return response;
}

}  // namespace lockstep::edge
