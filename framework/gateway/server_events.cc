#include "framework/gateway/server_events.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/wire_format_lite.h>

#include <boost/json.hpp>
#include <optional>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/check.h"
#include "framework/base/json_text.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_streams.h"
#include "framework/gateway/answers.h"
#include "framework/gateway/wire_field.h"

namespace lockstep::gateway {
namespace {

// An empty id would make the browser resume from the cursor in the URL. No encoded text has a star.
constexpr char kIdOfEmptyCursor[] = "*";

// C++ accessors have the field's name in lower case.
const google::protobuf::FieldDescriptor& CursorFieldOf(const std::string& type) {
  const auto* field = google::protobuf::DescriptorPool::generated_pool()
                          ->FindMessageTypeByName(type)
                          ->FindFieldByLowercaseName("cursor");
  CHECK(field != nullptr) << type << " has no cursor";
  return *field;
}

enum class Keep : uint8_t { kCursor, kOtherFields };

std::string FieldsOf(const std::string& type, std::string_view message, Keep keep) {
  const int number = CursorFieldOf(type).number();
  std::string kept;
  while (const std::optional<WireField> field = FirstField(message)) {
    if ((field->number == number) == (keep == Keep::kCursor)) kept += field->bytes;
    message.remove_prefix(field->bytes.size());
  }
  return kept;
}

// An `optional` cursor that is absent may mean another position than one that is 0 or "".
std::string ZeroCursorOf(const std::string& type) {
  using Encoding = google::protobuf::internal::WireFormatLite;
  const google::protobuf::FieldDescriptor& field = CursorFieldOf(type);
  const Encoding::WireType wire =
      Encoding::WireTypeForFieldType(static_cast<Encoding::FieldType>(field.type()));
  std::string bytes;
  uint32_t tag = Encoding::MakeTag(field.number(), wire);
  for (; tag >= 0x80; tag >>= 7) bytes += static_cast<char>(tag | 0x80);
  bytes += static_cast<char>(tag);
  if (wire == Encoding::WIRETYPE_FIXED64) return bytes.append(8, '\0');
  return bytes.append(wire == Encoding::WIRETYPE_FIXED32 ? 4 : 1, '\0');
}

// `json` is an object with the cursor, or an empty one.
std::string EventIdOf(const std::string& json) {
  const size_t colon = json.find(':');
  if (colon == json.npos) return kIdOfEmptyCursor;
  std::string text = json.substr(colon + 1, json.size() - colon - 2);
  // A number stays text, because parsing could round it.
  if (text.starts_with('"')) text = std::string(boost::json::parse(text).as_string());
  return text.empty() ? kIdOfEmptyCursor : edge::PercentEncoded(text);
}

bool IsPassingFailure(int http_status) {
  using enum edge::GrpcCode;
  for (const edge::GrpcCode code :
       {kCancelled, kDeadlineExceeded, kResourceExhausted, kUnavailable}) {
    if (http_status == HttpStatusOf(code)) return true;
  }
  return false;
}

std::optional<std::string> NextEvents(Fiber& fiber, StreamCall& call) {
  if (call.is_over()) return std::nullopt;
  if (!call.AwaitNews(fiber, fiber.now() + edge::kStreamHeartbeat)) return edge::kEventHeartbeat;
  std::optional<std::string> events = call.Take(fiber);
  if (!call.is_over()) return events;
  if (call.status().ok()) return "event: end\ndata: {}\n\n";
  const edge::HttpResponse error = ErrorAnswer(call.status());
  return absl::StrCat(IsPassingFailure(error.status) ? ": " : "event: error\ndata: ", error.body,
                      "\n\n");
}

}  // namespace

bool WantsEvents(const edge::HttpRequest& request) {
  const std::string accepted(request.headers.Find("Accept").value_or(""));
  return request.method == "GET" &&
         absl::StrContains(absl::AsciiStrToLower(accepted), edge::kEventStreamType);
}

absl::StatusOr<EventQuery> EventQuery::Of(const edge::HttpRequest& request) {
  // A field that was ignored would select another stream than the caller meant.
  const std::string query = request.target.substr(request.path().size());
  for (const absl::string_view pair :
       absl::StrSplit(query, absl::ByAnyChar("?&"), absl::SkipEmpty())) {
    if (absl::StartsWith(pair, "request=") || absl::StartsWith(pair, "access_token=")) continue;
    return absl::InvalidArgumentError(
        "the URL may only have the parameters request and access_token; put the request's fields "
        "into request=, as percent-encoded JSON");
  }
  ASSIGN_OR_RETURN(const auto json, request.Parameter("request"));
  ASSIGN_OR_RETURN(const auto token, request.Parameter("access_token"));
  return EventQuery{json.value_or(""), token.value_or("")};
}

absl::Status ResumeAfterLastEvent(const edge::HttpRequest& request, const MessageJson& json,
                                  const std::string& type, std::string& message) {
  const std::string_view id = request.headers.Find("Last-Event-ID").value_or("");
  if (id.empty()) return absl::OkStatus();
  message = FieldsOf(type, message, Keep::kOtherFields);
  if (id == kIdOfEmptyCursor) {
    message += ZeroCursorOf(type);
    return absl::OkStatus();
  }
  absl::StatusOr<std::string> cursor = edge::PercentDecoded(id);
  if (cursor.ok()) {
    // Protobuf's JSON takes numbers in quotes too.
    std::string object = absl::StrCat("{\"", CursorFieldOf(type).name(), "\":");
    base::AppendJsonString(object, *cursor);
    cursor = json.ToBytes(type, object + "}");
  }
  if (!cursor.ok()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "Last-Event-ID is not the id of an event of this stream: ", cursor.status().message()));
  }
  message += *cursor;
  return absl::OkStatus();
}

edge::HttpResponse AnswerWithEvents(Fiber& fiber, const std::shared_ptr<StreamCall>& call,
                                    const MessageJson& json, const std::string& type) {
  call->set_format([&json, type](Fiber& own, std::string_view message,
                                 const std::string& data) -> absl::StatusOr<std::string> {
    ASSIGN_OR_RETURN(const std::string cursor,
                     json.ToJson(own, type, FieldsOf(type, message, Keep::kCursor)));
    return absl::StrCat("id: ", EventIdOf(cursor), "\ndata: ", data, "\n\n");
  });
  const std::string first = call->AwaitAcceptance(fiber) ? call->Take(fiber).value_or("") : "";
  // The browser reconnects after the end of a stream, and this status stops it.
  if (call->is_over() && call->status().ok()) {
    edge::HttpResponse ended = edge::EventStream("");
    ended.status = 204;
    return ended;
  }
  if (call->is_over()) return ErrorAnswer(call->status());
  edge::HttpResponse answer = edge::EventStream(edge::kEventRetry + first);
  answer.more = [call](Fiber& own) { return NextEvents(own, *call); };
  return answer;
}

edge::HttpResponse KeepListener(edge::HttpResponse answer) {
  return IsPassingFailure(answer.status) ? edge::PostponedEventStream(answer.body)
                                         : std::move(answer);
}

}  // namespace lockstep::gateway
