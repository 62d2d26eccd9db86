#include "workloads/services/transports.h"

#include <array>
#include <boost/json.hpp>

#include "absl/strings/str_split.h"
#include "framework/edge/group_protocol.h"
#include "framework/edge/http/http_client.h"
#include "lockstep/client.h"
#include "workloads/services/steps.h"

namespace lockstep::services {
namespace {

// By gRPC code, as in etcd's gateway.
constexpr std::array kHttpStatuses = {200, 408, 500, 400, 504, 404, 409, 403, 429,
                                      412, 409, 400, 501, 500, 503, 500, 401};

edge::HttpRequest HttpRequestOf(const NoteCall& call) {
  const Note& note = call.note;
  // Not in the order of the fields, which must not matter to an idempotency key.
  boost::json::object body = {{"text", note.text()},
                              {"book", note.book()},
                              {"cursor", absl::StrCat(note.cursor())},
                              {"waitMs", note.wait_ms()},
                              {"error", note.error()}};
  edge::HttpRequest request{
      "POST", "/" + std::string(call.method), {}, boost::json::serialize(body)};
  if (call.is_cut) request.body.pop_back();
  if (call.transport == Transport::kWebSocket && !call.token.empty() && note.cursor() % 2 == 0) {
    request.headers.Add("Sec-WebSocket-Protocol", "Bearer, " + call.token);
  } else if (!call.token.empty()) {
    request.headers.Add("Authorization", "Bearer " + call.token);
  }
  if (!call.key.empty()) request.headers.Add("Idempotency-Key", call.key);
  if (note.cursor() % 3 == 0) request.headers.Add("Grpc-Timeout", "7S");
  for (const auto& [name, value] : call.metadata)
    request.headers.Add("Grpc-Metadata-" + name, value);
  return request;
}

// Returns the error that the line carries.
absl::Status TakeJsonLine(const NoteCall& call, const std::string& line, std::vector<Note>& notes) {
  boost::system::error_code failure;
  boost::json::value json = boost::json::parse(line, failure);
  if (!json.is_object()) return absl::UnknownError("not JSON: " + line);
  if (const auto* error = json.as_object().if_contains("error")) {
    const bool is_nested = error->is_object();
    const auto code =
        static_cast<size_t>((is_nested ? error->at("grpc_code") : json.at("code")).as_int64());
    if (is_nested && error->at("http_code") != kHttpStatuses.at(code))
      return absl::UnknownError(line);
    return {static_cast<absl::StatusCode>(code),
            (is_nested ? *error : json).at("message").as_string().c_str()};
  }
  const boost::json::object& fields = (call.is_stream() ? json.at("result") : json).as_object();
  const auto text = [&](const char* name) -> std::string {
    return fields.contains(name) ? fields.at(name).as_string().c_str() : "";
  };
  notes.push_back(MakeNote(text("book"), std::stoull("0" + text("cursor")), text("text")));
  return absl::OkStatus();
}

absl::Status SendJson(Fiber& fiber, runtime::Network& network, const NoteCall& call,
                      std::vector<Note>& notes) {
  edge::HttpClient http(network, call.address);
  ASSIGN_OR_RETURN(const auto response,
                   http.Send(fiber, HttpRequestOf(call), fiber.now() + kApiTimeout));
  absl::Status status;
  for (const absl::string_view line : absl::StrSplit(response.body, '\n', absl::SkipEmpty()))
    status.Update(TakeJsonLine(call, std::string(line), notes));
  if (call.may_fail_late && response.status == kHttpStatuses.at(0)) return status;
  if (response.status == kHttpStatuses.at(notes.empty() ? static_cast<size_t>(status.code()) : 0))
    return status;
  return absl::UnknownError(absl::StrCat("HTTP ", response.status, " for ", response.body));
}

absl::Status SendOverWebSocket(Fiber& fiber, runtime::Network& network, const NoteCall& call,
                               std::vector<Note>& notes) {
  constexpr size_t kLongFrame = 126;
  constexpr std::string_view kNormalClose = "\x88\x02\x03\xe8";
  const edge::HttpRequest request = HttpRequestOf(call);
  std::string head =
      absl::StrCat("GET ", request.target, " HTTP/1.1\r\nHost: ", call.address,
                   "\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: "
                   "13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n");
  for (const auto& [name, value] : request.headers.all())
    absl::StrAppend(&head, name, ": ", value, "\r\n");
  ASSIGN_OR_RETURN(const auto stream, network.Dial(fiber, call.address, fiber.now() + kApiTimeout));
  RETURN_IF_ERROR(stream->Write(fiber, head + "\r\n"));
  std::string bytes = ReadUntil(fiber, *stream, "\r\n\r\n");
  if (!bytes.starts_with("HTTP/1.1 101")) return absl::UnknownError(bytes);
  bytes.erase(0, bytes.find("\r\n\r\n") + 4);
  // The server refuses a stream before its request, and a write would then reset the connection.
  if (call.is_stream()) stream->SetReadDeadline(fiber.now() + Milliseconds(150));
  if (call.is_stream()) bytes += ReadUntil(fiber, *stream, kNormalClose);
  stream->SetReadDeadline(fiber.now() + kApiTimeout);
  std::string frame = {'\x81', static_cast<char>(0x80 | std::min(request.body.size(), kLongFrame))};
  if (request.body.size() >= kLongFrame) base::AppendBigEndian(request.body.size(), 2, frame);
  if (bytes.empty()) stream->Write(fiber, frame.append(4, '\0') + request.body).IgnoreError();
  if (!bytes.ends_with(kNormalClose)) bytes += ReadUntil(fiber, *stream, kNormalClose);
  while (bytes.starts_with('\x81')) {
    const size_t begin = static_cast<size_t>(bytes[1]) == kLongFrame ? 4 : 2;
    const size_t size = base::ReadBigEndian(bytes.substr(begin / 2, begin / 2));
    RETURN_IF_ERROR(TakeJsonLine(call, bytes.substr(begin, size), notes));
    bytes.erase(0, begin + size);
  }
  return bytes == kNormalClose ? absl::OkStatus()
                               : absl::UnknownError("the WebSocket was not closed");
}

absl::Status Keep(const absl::StatusOr<Note>& note, std::vector<Note>& notes) {
  if (note.ok()) notes.push_back(*note);
  return note.status();
}

absl::Status SendGrpc(Fiber& fiber, runtime::Network& network, const NoteCall& call,
                      std::vector<Note>& notes) {
  edge::Metadata metadata;
  if (!call.token.empty()) metadata.Add("authorization", "Bearer " + call.token);
  if (!call.key.empty()) metadata.Add(edge::kIdempotencyKeyHeader, call.key);
  for (const auto& [name, value] : call.metadata) metadata.Add(name, value);
  const edge::GrpcCallOptions options{fiber.now() + kApiTimeout, &metadata};
  edge::GrpcChannel channel(fiber.scheduler(), network, call.address);
  const std::string message = call.note.SerializeAsString() + (call.is_cut ? "\x10" : "");
  if (call.transport == Transport::kGroupBytes && !call.is_stream()) {
    ASSIGN_OR_RETURN(
        const std::string result,
        ResponseOf(channel.Call(fiber, call.is_query() ? edge::kGroupQuery : edge::kGroupPropose,
                                internal::EncodeRequest(call.method, message), options)));
    return Keep(Request<Note>::Decode(result), notes);
  }
  ASSIGN_OR_RETURN(const auto stream,
                   channel.OpenStream(fiber, "/" + std::string(call.method), options));
  stream->Write(fiber, message);
  stream->EndWrites();
  for (std::string bytes; stream->Read(fiber, &bytes);)
    notes.push_back(Codec<Note>::Decode(bytes).value());
  return {static_cast<absl::StatusCode>(stream->status().code), stream->status().message};
}

absl::Status SendWithClient(Fiber& fiber, runtime::Environment& environment, const NoteCall& call,
                            std::vector<Note>& notes) {
  Client client(environment, {.endpoints = {call.address},
                              .timeout = kApiTimeout,
                              .token = call.token,
                              .discovers_members = false});
  if (call.is_stream())
    return client.Subscribe(fiber, kFollow, call.note,
                            [&](const Note& note) { return Keep(note, notes).ok(); });
  const Request<Note> request{call.is_query(), Command<Note, Note>{call.method}(call.note).bytes};
  return Keep(client.Call(fiber, request, {.idempotency_key = call.key}), notes);
}

}  // namespace

std::string Reply::ToString() const {
  std::string text;
  for (const Note& note : notes)
    absl::StrAppend(&text, note.book(), "/", note.cursor(), "=", note.text(), " ");
  return text + CodeOf(status);
}

absl::StatusOr<std::string> ResponseOf(const edge::GrpcResult& result) {
  if (result.ok()) return result.response;
  return absl::Status(static_cast<absl::StatusCode>(result.code), result.message);
}

Reply SendCall(Fiber& fiber, runtime::Environment& environment, const NoteCall& call) {
  Reply reply;
  switch (call.transport) {
    case Transport::kClient:
      reply.status = SendWithClient(fiber, environment, call, reply.notes);
      break;
    case Transport::kGroupBytes:
    case Transport::kGrpc:
      reply.status = SendGrpc(fiber, environment.network, call, reply.notes);
      break;
    case Transport::kJson:
      reply.status = SendJson(fiber, environment.network, call, reply.notes);
      break;
    case Transport::kWebSocket:
      reply.status = SendOverWebSocket(fiber, environment.network, call, reply.notes);
      break;
  }
  return reply;
}

std::string ReadUntil(Fiber& fiber, runtime::Stream& stream, std::string_view end) {
  std::string text;
  for (std::array<char, 1024> buffer{}; text.find(end) == std::string::npos;) {
    const size_t size = stream.Read(fiber, absl::MakeSpan(buffer)).value_or(0);
    if (size == 0) break;
    text.append(buffer.data(), size);
  }
  return text;
}

}  // namespace lockstep::services
