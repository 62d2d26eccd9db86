#include "docs-memory/mcp/json_rpc.h"

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/bson/utf8.h"

namespace lockstep::docs::mcp {
namespace {

std::string Envelope(const std::optional<Value>& id, std::string_view kind, const Document& body) {
  DocumentBuilder response;
  response.Add("jsonrpc", "2.0");
  if (id) response.Add("id", *id);
  response.Add(kind, body);
  return ToJson(response.Build());
}

std::optional<Value> RequestId(ValueRef id) {
  if (id.is(Type::kString)) return id;
  return IsNumber(id.type) ? ToInteger(id) : std::nullopt;
}

}  // namespace

Request Request::From(ValueRef message) {
  if (!message.is(Type::kDocument)) return {.fault = "a message must be a JSON object"};
  const Document object = Document::FromBytes(std::string(message.bytes));
  Request request{RequestId(object.Find("id").value_or(ValueRef())),
                  StringIn(object, "method").value_or(""),
                  ObjectIn(object, "params").value_or(Document())};
  const ValueRef params = object.Find("params").value_or(ValueRef());
  if (StringIn(object, "jsonrpc") != "2.0") {
    request.fault = "jsonrpc must be \"2.0\"";
  } else if (request.method.empty() && (object.Find("result") || object.Find("error"))) {
    request.id.reset();  // a response is never answered
  } else if (object.Find("id") && !request.id) {
    request.fault = "id must be a string or an integer";
  } else if (request.method.empty()) {
    request.fault = "method must be a string";
  } else if (!params.is_null() && !params.is(Type::kDocument)) {
    request.fault = "params must be an object";
  }
  return request;
}

Response Request::Succeed(const Document& result) const {
  return {200, Envelope(id, "result", result)};
}

Response Request::Fail(int http_status, RpcError code, std::string_view message,
                       const Document& data) const {
  // The message may quote the input, which has any length and any bytes.
  constexpr size_t kErrorBytesMax = 1000;
  message = message.substr(0, Utf8PrefixBytes(message.substr(0, kErrorBytesMax)));
  DocumentBuilder error;
  error.AddAll({{"code", static_cast<int32_t>(code)}, {"message", message}});
  if (!data.empty()) error.Add("data", data);
  return {http_status, Envelope(id, "error", error.Build())};
}

std::optional<std::string> StringIn(const Document& object, std::string_view name) {
  const auto value = object.Find(name);
  if (!value || !value->is(Type::kString)) return std::nullopt;
  return std::string(value->string());
}

std::optional<Document> ObjectIn(const Document& object, std::string_view name) {
  const auto value = object.Find(name);
  if (!value || !value->is(Type::kDocument)) return std::nullopt;
  return Document::FromBytes(std::string(value->bytes));
}

Document WithFields(const Document& object, const Document& fields) {
  DocumentBuilder merged;
  ElementReader reader(object.view());
  for (Element field; reader.Next(&field);) {
    if (!fields.Find(field.name)) merged.Add(field.name, field.value);
  }
  merged.AddAll(fields);
  return merged.Build();
}

}  // namespace lockstep::docs::mcp
