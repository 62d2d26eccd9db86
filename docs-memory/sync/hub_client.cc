#include "docs-memory/sync/hub_client.h"

#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "client/rotation.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr char kHubPayload[] = "lockstep/docs.hub";

}  // namespace

absl::Status HubFailure(absl::StatusCode code, std::string_view text) {
  absl::Status status(code, {text.data(), text.size()});
  status.SetPayload(kHubPayload, absl::Cord());
  return status;
}

bool IsHubFailure(const absl::Status& status) { return status.GetPayload(kHubPayload).has_value(); }

HubClient::HubClient(runtime::Network& network, HubOptions options)
    : network_(network), options_(std::move(options)) {
  CHECK(!options_.addresses.empty());
}

void HubClient::TryNextNode() {
  client_.reset();
  current_ = client::EndpointAfterFailure(current_, current_, options_.addresses.size());
}

// JSON is read less deep than BSON, and may be many times as long. What is lost on its way is said
// once more in BSON: otherwise one document would be in the way of all others for ever.
absl::StatusOr<HubClient::Answer> HubClient::Call(Fiber& fiber, const std::string& path,
                                                  const Document& envelope, MonoTime deadline) {
  auto answer = Exchange(fiber, path, envelope, options_.speaks_json, deadline);
  const bool is_unread = answer.ok() ? answer->first == 400 || answer->first == 413
                                     : absl::IsInvalidArgument(answer.status()) ||
                                           absl::IsResourceExhausted(answer.status());
  if (options_.speaks_json && is_unread) answer = Exchange(fiber, path, envelope, false, deadline);
  if (answer.ok()) return answer;
  TryNextNode();
  return HubFailure(answer.status().code(), std::string(answer.status().message()));
}

absl::StatusOr<HubClient::Answer> HubClient::Exchange(Fiber& fiber, const std::string& path,
                                                      const Document& envelope, bool is_json,
                                                      MonoTime deadline) {
  edge::HttpRequest request;
  request.method = "POST";
  request.target = path;
  const std::string_view type = is_json ? kJsonType : kBsonType;
  request.headers.Add(kProtocolHeader, kProtocolVersion);
  request.headers.Add("Authorization", absl::StrCat("Bearer ", options_.token));
  request.headers.Add("Content-Type", type);
  request.headers.Add("Accept", type);
  request.body = is_json ? RenderJson(envelope) : envelope.bytes();
  if (client_ == nullptr) client_ = std::make_unique<edge::HttpClient>(network_, address());
  auto response = client_->Send(fiber, request, deadline);
  if (!response.ok()) {
    return absl::Status(response.status().code(),
                        absl::StrCat(address(), ": ", response.status().message()));
  }
  auto body =
      ParseEnvelope(response->body, response->headers.Find("Content-Type").value_or(kJsonType));
  if (body.ok()) return std::make_pair(response->status, *std::move(body));
  return absl::InvalidArgumentError(absl::StrCat(address(), " is no hub: status ", response->status,
                                                 ", ", body.status().message()));
}

absl::StatusOr<HubAnswer<PushAnswer>> HubClient::Push(Fiber& fiber, const PushRequest& request,
                                                      MonoTime deadline) {
  ASSIGN_OR_RETURN(const auto answer, Call(fiber, "/v1/push", Encode(request), deadline));
  HubAnswer<PushAnswer> result;
  if (answer.first == 200) {
    ASSIGN_OR_RETURN(result.value, DecodePushAnswer(answer.second.view()));
  } else {
    ASSIGN_OR_RETURN(result.refusal, DecodeError(answer.second.view(), answer.first));
  }
  return result;
}

absl::StatusOr<HubAnswer<PullAnswer>> HubClient::Pull(Fiber& fiber, const PullRequest& request,
                                                      MonoTime deadline) {
  ASSIGN_OR_RETURN(const auto answer, Call(fiber, "/v1/pull", Encode(request), deadline));
  HubAnswer<PullAnswer> result;
  if (answer.first == 200) {
    ASSIGN_OR_RETURN(result.value, DecodePullAnswer(answer.second.view()));
  } else {
    ASSIGN_OR_RETURN(result.refusal, DecodeError(answer.second.view(), answer.first));
  }
  return result;
}

// Always in BSON: specs are compared byte by byte, and plain JSON changes the types of numbers.
absl::StatusOr<HubAnswer<Document>> HubClient::ExchangeCatalog(Fiber& fiber,
                                                               const Document& request,
                                                               MonoTime deadline) {
  const auto answer = Exchange(fiber, "/v1/catalog", request, false, deadline);
  // A proxy that lets only push and pull through answers with a page of its own.
  if (absl::IsInvalidArgument(answer.status()))
    return HubAnswer<Document>{
        {.code = "E_PARSE", .message = std::string(answer.status().message())}, {}};
  if (!answer.ok()) {
    TryNextNode();
    return HubFailure(answer.status().code(), std::string(answer.status().message()));
  }
  if (answer->first == 200) return HubAnswer<Document>{{}, answer->second};
  ASSIGN_OR_RETURN(WireError refusal, DecodeError(answer->second.view(), answer->first));
  return HubAnswer<Document>{std::move(refusal), {}};
}

}  // namespace lockstep::docs
