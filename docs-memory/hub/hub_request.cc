#include "docs-memory/hub/hub_request.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/sync/protocol.h"
#include "framework/access/credentials.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

// What of a push goes into one entry of the log; the caller pushes the rest again.
constexpr limits::Tunable<size_t> kEntryBytesMax{"hub.push_entry_bytes", size_t{1} << 20, 1, 1024};
// A document of 1 MiB and what is around it.
constexpr size_t kChangeBytesMax = kEntryBytesMax.usual() + 64 * 1024;
constexpr int64_t kRetryAfterMs = 200;

bool IsSame(std::string_view a, std::string_view b) {
  return absl::EqualsIgnoreCase(absl::string_view(a.data(), a.size()),
                                absl::string_view(b.data(), b.size()));
}

}  // namespace

HubReply Fail(int status, std::string_view code, std::string_view message, bool is_retryable) {
  WireError error;
  error.status = status;
  error.code = code;
  error.message = message;
  error.retryable = is_retryable;
  if (is_retryable) error.retry_after_ms = kRetryAfterMs;
  return {status, Encode(error)};
}

HubReply Malformed(const absl::Status& status) {
  return Fail(400, "E_PARSE", std::string(status.message()));
}

HubReply Unavailable(const absl::Status& failure) {
  if (absl::IsResourceExhausted(failure))
    return Fail(503, "E_OVERLOADED", std::string(failure.message()), true);
  // (Other nodes have a store of their own.)
  if (absl::IsDataLoss(failure))
    return Fail(503, "E_DAMAGED", std::string(failure.message()), true);
  return Fail(503, "E_NO_LEADER", std::string(failure.message()), true);
}

absl::StatusOr<std::string> TokenOfHeaderOrQuery(const edge::HttpRequest& request) {
  const std::string_view token = access::BearerToken(request);
  if (!token.empty()) return std::string(token);
  ASSIGN_OR_RETURN(const auto parameter, request.Parameter("access_token"));
  return parameter.value_or("");
}

std::string_view ApiCallOf(std::string_view path) {
  for (const std::string_view route :
       {"/v1/find", "/v1/aggregate", "/v1/put", "/v1/update", "/v1/delete", "/v1/catalog"}) {
    if (path == route) return route.substr(route.rfind('/') + 1);
  }
  return {};
}

std::string_view TypeOf(const edge::HttpRequest& request, std::string_view header) {
  return request.headers.Find(header).value_or(kJsonType);
}

bool Prefers(const edge::HttpRequest& request, std::string_view type) {
  const auto accepted = request.headers.Find("Accept");
  if (!accepted) return false;
  const std::string list(*accepted);
  for (const absl::string_view one : absl::StrSplit(list, ',')) {
    const absl::string_view name = absl::StripAsciiWhitespace(one.substr(0, one.find(';')));
    const std::string_view media(name.data(), name.size());
    if (IsSame(media, type)) return true;
    if (IsSame(media, kJsonType)) return false;
  }
  return false;
}

bool WantsEvents(const edge::HttpRequest& request) {
  return request.method == "GET" && request.path() == "/v1/changes" &&
         Prefers(request, "text/event-stream");
}

bool IsRepeatableRead(const edge::HttpRequest& request) {
  const std::string_view path = request.path();
  return request.method == "GET" || path.ends_with("/pull") || path == "/v1/changes" ||
         path == "/v1/find" || path == "/v1/aggregate";
}

std::optional<std::string_view> VersionOf(const edge::HttpRequest& request) {
  const auto version = request.headers.Find(kProtocolHeader);
  return version ? version : request.headers.Find("X-Rango-Protocol-Version");
}

std::optional<HubReply> CheckVersion(const edge::HttpRequest& request) {
  const auto version = VersionOf(request);
  if (!version) return Fail(400, "E_PROTOCOL", "field 'X-Docs-Protocol': is missing; it is 1");
  if (*version == kProtocolVersion) return std::nullopt;
  return Fail(400, "E_PROTOCOL",
              absl::StrCat("field 'X-Docs-Protocol', value ", std::string(version->substr(0, 20)),
                           ": only 1 is spoken here"));
}

std::string_view MethodsOf(std::string_view path) {
  static constexpr std::string_view kRead = "GET, HEAD, OPTIONS";
  static constexpr std::string_view kWrite = "POST, OPTIONS";
  static constexpr std::string_view kBoth = "GET, HEAD, POST, OPTIONS";
  for (const std::string_view both : {"/v1/pull", "/pull", "/v1/changes", "/v1/retention", "*"}) {
    if (path == both) return kBoth;
  }
  for (const std::string_view write :
       {"/v1/push", "/push", "/v1/filters", "/v1/schemas", "/v1/erase", "/v1/epoch", "/v1/upgrade",
        "/v1/revision-clock", "/v1/tokens", "/v1/users/erase"}) {
    if (path.substr(0, write.size()) == write) return kWrite;
  }
  return ApiCallOf(path).empty() ? kRead : kWrite;
}

Document FirstOf(const Document& envelope, size_t bytes_max) {
  bytes_max = std::min(bytes_max, kEntryBytesMax());
  std::string bytes;
  Writer writer(bytes);
  ElementReader reader(envelope.view());
  Element element;
  while (reader.Next(&element)) {
    if (element.name != "mutations" || !element.value.is(Type::kArray)) {
      writer.Append(element);
      continue;
    }
    const size_t list = writer.Begin("mutations", Type::kArray);
    const size_t start = bytes.size();
    ElementReader changes(element.value);
    Element change;
    for (size_t i = 0; changes.Next(&change); ++i) {
      if (i > 0 && bytes.size() - start + change.value.bytes.size() > bytes_max) break;
      if (change.value.is(Type::kDocument) && change.value.bytes.size() > kChangeBytesMax) {
        const size_t one = writer.Begin(std::to_string(i), Type::kDocument);
        ElementReader fields(change.value);
        Element field;
        while (fields.Next(&field)) {
          if (field.name != "doc" && field.name != "h") writer.Append(field);
        }
        writer.Append("doc", Document().ref());
        writer.AppendBool("oversized", true);
        writer.End(one);
      } else {
        writer.Append(std::to_string(i), change.value);
      }
    }
    writer.End(list);
  }
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

absl::StatusOr<Document> EnvelopeOfQuery(const edge::HttpRequest& request) {
  std::string bytes;
  Writer writer(bytes);
  for (const char* name : {"tenant", "ns", "node", "since", "consistency", "filter_id"}) {
    ASSIGN_OR_RETURN(const auto value, request.Parameter(name));
    if (value) writer.AppendString(name, *value);
  }
  for (const char* name :
       {"limit", "max_bytes", "wait_ms", "own_from", "floor", "after", "as_of"}) {
    ASSIGN_OR_RETURN(const auto value, request.Parameter(name));
    if (!value) continue;
    int64_t number = 0;
    if (!absl::SimpleAtoi(*value, &number)) return ParseError(name, *value, "is no number");
    writer.AppendInt64(name, number);
  }
  ASSIGN_OR_RETURN(const auto collections, request.Parameter("coll"));
  if (collections && !collections->empty()) {
    const size_t list = writer.Begin("coll", Type::kArray);
    size_t i = 0;
    for (const absl::string_view one : absl::StrSplit(*collections, ','))
      writer.AppendString(std::to_string(i++), {one.data(), one.size()});
    writer.End(list);
  }
  ASSIGN_OR_RETURN(const auto filter, request.Parameter("filter"));
  if (filter) {
    ASSIGN_OR_RETURN(const Document parsed, ParseEnvelope(*filter, kJsonType));
    writer.Append("filter", parsed.ref());
  }
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

absl::StatusOr<Document> EnvelopeOf(const edge::HttpRequest& request) {
  if (request.method == "GET") return EnvelopeOfQuery(request);
  return ParseEnvelope(request.body, TypeOf(request, "Content-Type"));
}

absl::StatusOr<Document> EnvelopeOfPath(const edge::HttpRequest& request) {
  ASSIGN_OR_RETURN(const Document query, EnvelopeOfQuery(request));
  const std::vector<std::string> parts = absl::StrSplit(std::string(request.path()), '/');
  std::string bytes;
  Writer writer(bytes);
  ElementReader reader(query.view());
  Element element;
  while (reader.Next(&element)) {
    if (element.name != "coll") writer.Append(element);
  }
  if (parts.size() >= 5) {
    ASSIGN_OR_RETURN(const std::string collection, edge::PercentDecoded(parts[3]));
    ASSIGN_OR_RETURN(const std::string id, edge::PercentDecoded(parts[4]));
    writer.AppendString("coll", collection);
    writer.Append("id", ValueFromJson(id).value_or(Value(id)));
  }
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

bool IsEmptyPage(const HubReply& reply) {
  const auto changes = reply.body.Find("changes");
  const auto more = reply.body.Find("more");
  return reply.status == 200 && changes && CountElements(*changes) == 0 && more && !more->boolean();
}

std::string TenantIn(const HubReply& claims) {
  return std::string(claims.body.Find("tenant")->string());
}

std::string CodeIn(const HubReply& reply) {
  const auto error = reply.body.Find("error");
  const auto code = error ? FindField(*error, "code") : std::nullopt;
  return code ? std::string(code->string()) : std::string();
}

}  // namespace lockstep::docs
