// HTTP/1.1 messages as values.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_HTTP_HTTP_TYPES_H_
#define LOCKSTEP_FRAMEWORK_EDGE_HTTP_HTTP_TYPES_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::runtime {
class Stream;
}

namespace lockstep::edge {

// In the order of the message; names compare without regard to case.
class HttpHeaders final {
 public:
  void Add(std::string_view name, std::string_view value) { all_.emplace_back(name, value); }
  // The first of that name.
  std::optional<std::string_view> Find(std::string_view name) const;
  const std::vector<std::pair<std::string, std::string>>& all() const { return all_; }

 private:
  std::vector<std::pair<std::string, std::string>> all_;
};

struct HttpRequest final {
  std::string method = "GET";
  std::string target = "/";  // "/v1/pull?limit=5"; of a whole URL the server keeps this part
  HttpHeaders headers;
  std::string body;
  // Of the HTTP that a client speaks: 1, or 0 for HTTP/1.0. What is sent is always HTTP/1.1.
  int minor_version = 1;
  // Of a request that a server has read: who sent it, for logs, and whether over TLS.
  std::string peer = {};
  bool is_encrypted = false;

  std::string_view path() const;
  // Of the query, with %XX and + undone; nothing if it is not there. INVALID_ARGUMENT: malformed.
  absl::StatusOr<std::optional<std::string>> Parameter(std::string_view name) const;
  // The same if it may be there several times: all of them.
  absl::StatusOr<std::vector<std::string>> Parameters(std::string_view name) const;
};

struct HttpResponse final {
  int status = 200;
  HttpHeaders headers;
  std::string body;
  // What follows the body, piece by piece, until there is nothing: an answer whose length nobody
  // knows. Each piece is sent at once. May suspend; is unwound when the client or the server goes.
  std::function<std::optional<std::string>(Fiber&)> more = {};
  // Of an answer 101, over HTTP/1.1: what is done with the connection from now on. May suspend; is
  // unwound when the server goes.
  std::function<void(Fiber&, runtime::Stream&)> take_over = {};
  // Let go when the answer was sent, or cannot be.
  std::shared_ptr<const void> keeps = {};
  // Set if `more` yields one finite document, which a stopping server then waits for. Called after
  // the last piece. False breaks the transfer off, so that the client sees an error.
  std::function<bool()> is_complete = {};
};

// A request that was refused before anybody could handle it: the status and why.
struct HttpRefusal final {
  int status = 400;
  std::string reason;
};

// What a server is written against. Outlives its calls.
class HttpHandler {
 public:
  virtual ~HttpHandler() = default;
  // May suspend; is unwound when the server goes, or when it takes long and the client has gone.
  // HEAD arrives as GET: the server leaves the body out.
  // The request's body is freed when this returns.
  virtual HttpResponse Handle(Fiber& fiber, const HttpRequest& request) = 0;
  // The words for a refusal; the connection is closed behind them.
  virtual HttpResponse Refuse(const HttpRefusal& refusal) = 0;
};

// For people and for Prometheus, which wants to hear the version of its text format.
HttpResponse PlainText(int status, std::string body);
// "Not Found"; "Status" for what has no name.
std::string_view HttpReason(int status);
// A path or a parameter with all but letters, digits and -._~ as %XX.
std::string PercentEncoded(std::string_view text);
absl::StatusOr<std::string> PercentDecoded(std::string_view text);

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_HTTP_HTTP_TYPES_H_
