#include "framework/gateway/answers.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/json_text.h"

namespace lockstep::gateway {

using edge::GrpcCode;

int HttpStatusOf(GrpcCode code) {
  switch (code) {
    case GrpcCode::kOk:
      return 200;
    case GrpcCode::kInvalidArgument:
    case GrpcCode::kOutOfRange:
      return 400;
    case GrpcCode::kUnauthenticated:
      return 401;
    case GrpcCode::kPermissionDenied:
      return 403;
    case GrpcCode::kNotFound:
      return 404;
    case GrpcCode::kCancelled:
      return 408;
    case GrpcCode::kAlreadyExists:
    case GrpcCode::kAborted:
      return 409;
    case GrpcCode::kFailedPrecondition:
      return 412;
    case GrpcCode::kResourceExhausted:
      return 429;
    case GrpcCode::kUnimplemented:
      return 501;
    case GrpcCode::kUnavailable:
      return 503;
    case GrpcCode::kDeadlineExceeded:
      return 504;
    case GrpcCode::kUnknown:
    case GrpcCode::kInternal:
    case GrpcCode::kDataLoss:
      break;
  }
  return 500;
}

edge::HttpResponse JsonAnswer(int status, std::string json) {
  edge::HttpResponse response;
  response.status = status;
  response.headers.Add("Content-Type", "application/json");
  response.body = std::move(json);
  return response;
}

edge::HttpResponse ErrorAnswer(const edge::GrpcStatus& status) {
  std::string json = R"({"error":)";
  base::AppendJsonString(json, status.message);
  json += R"(,"message":)";
  base::AppendJsonString(json, status.message);
  absl::StrAppend(&json, R"(,"code":)", static_cast<int>(status.code), "}");
  return JsonAnswer(HttpStatusOf(status.code), std::move(json));
}

std::string StreamError(const edge::GrpcStatus& status) {
  const int http_status = HttpStatusOf(status.code);
  std::string json = absl::StrCat(R"({"error":{"grpc_code":)", static_cast<int>(status.code),
                                  R"(,"http_code":)", http_status, R"(,"message":)");
  base::AppendJsonString(json, status.message);
  json += R"(,"http_status":)";
  base::AppendJsonString(json, edge::HttpReason(http_status));
  return json + "}}";
}

}  // namespace lockstep::gateway
