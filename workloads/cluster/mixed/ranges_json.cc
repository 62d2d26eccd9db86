#include "workloads/cluster/mixed/ranges_json.h"

#include <boost/json.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "kv/gateway/descriptors.h"

namespace lockstep::mixed {

edge::GrpcResult CallRangesAsJson(Fiber& fiber, Stage& stage, edge::HttpClient& http,
                                  std::string_view method, const std::string& request,
                                  const edge::Metadata& metadata, MonoTime deadline) {
  using edge::GrpcCode;
  using edge::GrpcOutcome;
  if (!stage.json) stage.json.emplace(gateway::JsonSchema{std::string(kv::Descriptors())});
  const gateway::MethodTypes types = stage.json->TypesOf(method);
  edge::HttpRequest post;
  post.method = "POST";
  post.target = "/v3/ranges" + absl::AsciiStrToLower(std::string(method.substr(method.rfind('/'))));
  post.body = stage.json->ToJson(fiber, types.request, request).value();
  for (size_t i = 0; i < metadata.size(); ++i) {
    post.headers.Add("Grpc-Metadata-" + std::string(metadata.name(i)),
                     std::string(metadata.value(i)));
  }
  if (const int64_t left = (deadline - fiber.now()) / Milliseconds(1); left > 0)
    post.headers.Add("Grpc-Timeout", absl::StrCat(left, "m"));
  const auto response = http.Send(fiber, post, deadline);
  if (!response.ok()) {
    return {GrpcCode::kUnavailable, std::string(response.status().message()), GrpcOutcome::kUnknown,
            ""};
  }
  if (response->status == 200) {
    return {GrpcCode::kOk, "", GrpcOutcome::kAnswered,
            stage.json->ToBytes(types.response, response->body).value()};
  }
  // The HTTP server itself refuses in plain text when it is busy or a request stalls.
  if (!response->body.starts_with('{')) {
    CHECK(response->status != 404) << post.target;
    return {GrpcCode::kUnavailable, response->body, GrpcOutcome::kUnknown, ""};
  }
  const boost::json::value error = boost::json::parse(response->body);
  std::string message(error.at("message").as_string());
  const auto code = static_cast<GrpcCode>(error.at("code").as_int64());
  // The client then trusts the field, and the history shows if it is wrong.
  if (method == ranges::kCommitMethod && error.at("nothing_happened").as_bool() &&
      response->status >= 500 && !message.ends_with(ranges::kNothingHappened)) {
    message += ranges::kNothingHappened;
  }
  return {code, message, GrpcOutcome::kAnswered, ""};
}

}  // namespace lockstep::mixed
