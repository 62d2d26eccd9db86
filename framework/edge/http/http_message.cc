#include "framework/edge/http/http_message.h"

// gcc takes the copy of an empty boost::optional for a read of its value.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#pragma GCC diagnostic pop

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "framework/base/check.h"

namespace lockstep::edge {
namespace {

namespace http = boost::beast::http;

constexpr int kHttp11 = 11;  // as Beast counts

// Beast initializes its field names and its error category at their first use. On a sync's thread,
// a fork could interrupt that, and the child would wait for them forever.
[[maybe_unused]] const http::field kFirstLookup = http::string_to_field("host");
[[maybe_unused]] const boost::system::error_code kFirstError = http::error::need_more;

HttpRefusal RefusalOf(const boost::system::error_code& error) {
  if (error == http::error::header_limit) return {431, "the header is too large"};
  if (error == http::error::body_limit) return {413, "the body is too large"};
  return {400, absl::StrCat("malformed HTTP: ", error.message())};
}

template <typename Message>
HttpHeaders HeadersOf(const Message& message) {
  HttpHeaders headers;
  for (const auto& field : message) {
    headers.Add({field.name_string().data(), field.name_string().size()},
                {field.value().data(), field.value().size()});
  }
  return headers;
}

bool IsSame(boost::beast::string_view a, absl::string_view b) {
  return absl::EqualsIgnoreCase(absl::string_view(a.data(), a.size()), b);
}

// [RFC 9112 3.2.2] Who speaks to a proxy, or is one, sends the whole URL.
std::string OriginForm(std::string_view target) {
  const size_t scheme = target.find("://");
  if (target.substr(0, 1) == "/" || scheme == target.npos) return std::string(target);
  const size_t path = target.find_first_of("/?", scheme + 3);
  if (path == target.npos) return "/";
  return absl::StrCat(target[path] == '?' ? "/" : "", std::string(target.substr(path)));
}

// What Beast lets pass and a server must not. [RFC 9112 3.2, 6.1]
template <typename Message>
std::optional<HttpRefusal> RefusalOfHeader(const Message& message) {
  // (One that is missing hurts nobody here: monitors leave it out.)
  if (message.count(http::field::host) > 1) return HttpRefusal{400, "Host is there more than once"};
  const auto coding = message.find(http::field::transfer_encoding);
  if (coding == message.end()) return std::nullopt;
  // (Of another coding nobody knows where the body ends.)
  if (message.version() < kHttp11) return HttpRefusal{400, "HTTP/1.0 has no Transfer-Encoding"};
  if (message.count(http::field::transfer_encoding) == 1 && IsSame(coding->value(), "chunked"))
    return std::nullopt;
  return HttpRefusal{501, "Transfer-Encoding: only chunked is understood"};
}

bool IsClean(std::string_view text) {
  return std::all_of(text.begin(), text.end(),
                     [](char c) { return static_cast<uint8_t>(c) >= 0x20 && c != 0x7F; });
}

// (What would end the line early ends the program instead: names and values are ours.)
void AppendHeaders(const HttpHeaders& headers, std::optional<size_t> body_bytes, std::string& out) {
  for (const auto& [name, value] : headers.all()) {
    CHECK(IsClean(name) && IsClean(value)) << name;
    absl::StrAppend(&out, name, ": ", value, "\r\n");
  }
  if (body_bytes) absl::StrAppend(&out, "Content-Length: ", *body_bytes, "\r\n");
  out += "\r\n";
}

// The bytes of the head with its empty line, or 0 if that has not arrived.
size_t HeadBytes(std::string_view message, size_t searched) {
  for (size_t end = message.find('\n', searched); end != std::string_view::npos;
       end = message.find('\n', end + 1)) {
    const std::string_view head = message.substr(0, end + 1);
    if (head.ends_with("\n\n") || head.ends_with("\n\r\n")) return head.size();
  }
  return 0;
}

// Beast refuses heads that RFC 9112 lets a client accept: bare line feeds (2.2), no space before an
// empty reason (4), space before a colon (5.1), and a length beside chunks (6.3). A
// caller would then repeat a request that has succeeded.
std::string MendResponseHead(absl::string_view head) {
  const std::vector<absl::string_view> lines = absl::StrSplit(head, '\n');
  std::string mended(absl::StripSuffix(lines.front(), "\r"));
  mended += mended.size() == std::string_view("HTTP/1.1 200").size() ? " \r\n" : "\r\n";
  const auto is_chunked = [](absl::string_view line) {
    return absl::StartsWithIgnoreCase(line, "Transfer-Encoding") &&
           absl::EndsWithIgnoreCase(absl::StripTrailingAsciiWhitespace(line), "chunked");
  };
  const bool has_chunks = std::ranges::any_of(lines, is_chunked);
  bool is_dropped = false;
  for (size_t at = 1; at + 2 < lines.size(); ++at) {
    const absl::string_view line = absl::StripSuffix(lines[at], "\r");
    // Such a line continues the previous value.
    if (absl::StartsWith(line, " ") || absl::StartsWith(line, "\t")) {
      if (!is_dropped) absl::StrAppend(&mended, line, "\r\n");
      continue;
    }
    const size_t colon = std::min(line.find(':'), line.size());
    const absl::string_view name = absl::StripTrailingAsciiWhitespace(line.substr(0, colon));
    is_dropped = has_chunks && absl::EqualsIgnoreCase(name, "Content-Length");
    // Whatever follows a response with two lengths may be a part of it.
    if (is_dropped) mended += "Connection: close\r\n";
    if (!is_dropped) absl::StrAppend(&mended, name, line.substr(colon), "\r\n");
  }
  return mended + "\r\n";
}

constexpr size_t kLastChunkBytesMin = std::string_view("0\r\n\r\n").size();

}  // namespace

class HttpReader::Core final {
 public:
  Core(Side side, const HttpLimits& limits) : side_(side), limits_(limits) { Begin(); }

  void Feed(std::string_view bytes) {
    if (refusal_) return;
    unread_.append(bytes);
    Parse();
  }
  void FeedEnd() {
    if (refusal_ || is_done()) return;
    boost::system::error_code error;
    if (side_ == Side::kClient && has_header()) response_->put_eof(error);
    if (!is_done()) refusal_ = HttpRefusal{400, "the message is cut off"};
  }

  bool has_begun() const { return begun_; }
  bool has_header() const {
    return side_ == Side::kServer ? request_->is_header_done() : response_->is_header_done();
  }
  bool is_done() const {
    return !refusal_ && (side_ == Side::kServer ? request_->is_done() : response_->is_done());
  }
  const std::optional<HttpRefusal>& refusal() const { return refusal_; }
  void ExpectNoBody() {
    CHECK(side_ == Side::kClient && !begun_);
    has_no_body_ = true;
    response_->skip(true);
  }
  bool expects_continue() const {
    return side_ == Side::kServer && request_->get().version() >= kHttp11 &&
           IsSame(request_->get()[http::field::expect], "100-continue");
  }
  size_t body_bytes_announced() const {
    const auto length =
        side_ == Side::kServer ? request_->content_length() : response_->content_length();
    if (length) return static_cast<size_t>(*length);
    const bool chunked = side_ == Side::kServer ? request_->chunked() : response_->chunked();
    return chunked ? limits_.body_bytes_max : 0;
  }

  HttpRequest TakeRequest(bool* keep_alive) {
    CHECK(side_ == Side::kServer && is_done());
    auto message = request_->release();
    *keep_alive = message.keep_alive();
    HttpRequest taken;
    taken.method = std::string(message.method_string());
    taken.target = OriginForm({message.target().data(), message.target().size()});
    taken.headers = std::move(headers_);
    taken.body = std::move(message.body());
    taken.minor_version = message.version() >= kHttp11 ? 1 : 0;
    Begin();
    Parse();
    return taken;
  }
  HttpResponse TakeResponse(bool* keep_alive) {
    CHECK(side_ == Side::kClient && is_done());
    auto message = response_->release();
    *keep_alive = message.keep_alive();
    HttpResponse taken;
    taken.status = static_cast<int>(message.result_int());
    taken.headers = std::move(headers_);
    taken.body = std::move(message.body());
    has_no_body_ = false;
    Begin();
    Parse();
    return taken;
  }
  int status() const { return static_cast<int>(response_->get().result_int()); }
  std::string TakeBodyPart() { return std::exchange(response_->get().body(), {}); }

 private:
  template <typename Parser>
  void Limit(Parser& parser) {
    parser.header_limit(static_cast<uint32_t>(limits_.header_bytes_max));
    parser.body_limit(limits_.body_bytes_max);
    // First the header alone, until it was looked at.
    parser.eager(false);
  }
  void Begin() {
    begun_ = false;
    searched_ = 0;
    headers_ = HttpHeaders();
    if (side_ == Side::kServer) {
      Limit(request_.emplace());
    } else {
      Limit(response_.emplace());
      response_->skip(has_no_body_);
    }
  }

  // [RFC 9112 2.2] Some send an empty line behind a body.
  void SkipEmptyLines() {
    const size_t message = unread_.find_first_not_of("\r\n");
    unread_.erase(0, std::min(message, unread_.size()));
  }

  // Returns false while more of the head must come. Beast refuses what is no head, or is too long.
  bool MendHead() {
    constexpr std::string_view kBegin = "HTTP/1.";
    if (!kBegin.starts_with(std::string_view(unread_).substr(0, kBegin.size()))) return true;
    const size_t bytes = HeadBytes(unread_, std::exchange(searched_, unread_.size()));
    if (bytes == 0) return unread_.size() > limits_.header_bytes_max;
    unread_.replace(0, bytes, MendResponseHead({unread_.data(), bytes}));
    return true;
  }

  template <typename Parser>
  void OnHeader(Parser& parser) {
    headers_ = HeadersOf(parser.get());
    parser.eager(true);
    if (side_ != Side::kServer) return;
    refusal_ = RefusalOfHeader(parser.get());
    if (refusal_) unread_.clear();
  }

  template <typename Parser>
  void ParseWith(Parser& parser) {
    if (!begun_ && side_ == Side::kServer) SkipEmptyLines();
    if (side_ == Side::kClient && !parser.got_some()) {
      begun_ |= !unread_.empty();
      if (!MendHead()) return;
    }
    while (!unread_.empty() && !parser.is_done() && !refusal_) {
      // Beast 1.81 ends the process if it is shown less of a last chunk than the shortest has.
      const bool may_be_last = parser.is_header_done() && parser.chunked() && unread_[0] == '0';
      if (may_be_last && unread_.size() < kLastChunkBytesMin) return;
      begun_ = true;
      const bool had_header = parser.is_header_done();
      boost::system::error_code error;
      const size_t taken =
          parser.put(boost::asio::const_buffer(unread_.data(), unread_.size()), error);
      unread_.erase(0, taken);
      if (error == http::error::need_more) {
        // (It asks for the whole header at once, whose limit it does not see until then.)
        // It has no limit at all for a chunk's size line and for trailers.
        if (unread_.size() > limits_.header_bytes_max)
          error = http::error::header_limit;
        else
          return;
      }
      if (error) {
        refusal_ = RefusalOf(error);
        unread_.clear();
        return;
      }
      if (!had_header && parser.is_header_done()) OnHeader(parser);
    }
  }
  void Parse() {
    if (side_ == Side::kServer) return ParseWith(*request_);
    ParseWith(*response_);
    // [RFC 9110 15.2] The answer comes behind these, asked for or not.
    while (!refusal_ && response_->is_done() && response_->get().result_int() < 200) {
      Begin();
      begun_ = true;
      ParseWith(*response_);
    }
  }

  const Side side_;
  const HttpLimits limits_;
  std::optional<http::request_parser<http::string_body>> request_;
  std::optional<http::response_parser<http::string_body>> response_;
  std::string unread_;
  size_t searched_ = 0;  // so many bytes of it do not end a response's head
  HttpHeaders headers_;  // of the message that is being read, as soon as they are there
  bool begun_ = false;
  bool has_no_body_ = false;
  std::optional<HttpRefusal> refusal_;
};

HttpReader::HttpReader(Side side, const HttpLimits& limits)
    : core_(std::make_unique<Core>(side, limits)) {}
HttpReader::~HttpReader() = default;

void HttpReader::Feed(std::string_view bytes) { core_->Feed(bytes); }
void HttpReader::FeedEnd() { core_->FeedEnd(); }
void HttpReader::ExpectNoBody() { core_->ExpectNoBody(); }
bool HttpReader::has_begun() const { return core_->has_begun(); }
bool HttpReader::has_header() const { return core_->has_header(); }
bool HttpReader::is_done() const { return core_->is_done(); }
const std::optional<HttpRefusal>& HttpReader::refusal() const { return core_->refusal(); }
bool HttpReader::expects_continue() const { return core_->expects_continue(); }
size_t HttpReader::body_bytes_announced() const { return core_->body_bytes_announced(); }
HttpRequest HttpReader::TakeRequest(bool* keep_alive) { return core_->TakeRequest(keep_alive); }
HttpResponse HttpReader::TakeResponse(bool* keep_alive) { return core_->TakeResponse(keep_alive); }
int HttpReader::status() const { return core_->status(); }
std::string HttpReader::TakeBodyPart() { return core_->TakeBodyPart(); }

std::string EncodeRequest(const HttpRequest& request, std::string_view host) {
  CHECK(IsClean(request.method) && IsClean(request.target) && IsClean(host));
  std::string out = absl::StrCat(request.method, " ", request.target, " HTTP/1.1\r\n");
  if (!request.headers.Find("Host")) absl::StrAppend(&out, "Host: ", std::string(host), "\r\n");
  AppendHeaders(request.headers, request.body.size(), out);
  out += request.body;
  return out;
}

// [RFC 9110 8.6, 15.3.5, 15.4.5]
bool HasBody(const HttpResponse& response) {
  return response.status >= 200 && response.status != 204 && response.status != 304;
}

std::string EncodeHead(const HttpResponse& response, const HttpFraming& framing) {
  std::string out = absl::StrCat("HTTP/1.1 ", response.status, " ",
                                 std::string(HttpReason(response.status)), "\r\n");
  if (!framing.keep_alive) out += "Connection: close\r\n";
  if (framing.is_chunked) out += "Transfer-Encoding: chunked\r\n";
  const bool has_length = HasBody(response) && !response.more;
  AppendHeaders(response.headers,
                has_length ? std::optional<size_t>(response.body.size()) : std::nullopt, out);
  return out;
}

std::string EncodeResponse(const HttpResponse& response, bool keep_alive) {
  std::string out = EncodeHead(response, {.keep_alive = keep_alive});
  if (HasBody(response)) out += response.body;
  return out;
}

std::string EncodeChunk(std::string_view piece) {
  return absl::StrCat(absl::Hex(piece.size()), "\r\n", std::string(piece), "\r\n");
}

}  // namespace lockstep::edge
