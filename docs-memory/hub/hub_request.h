// Requests of protocol v1 over HTTP as envelopes, and the refusals that the service gives by
// itself.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_REQUEST_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_REQUEST_H_

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/hub/hub_machine.h"
#include "framework/edge/http/http_types.h"

namespace lockstep::docs {

HubReply Fail(int status, std::string_view code, std::string_view message,
              bool is_retryable = false);
HubReply Malformed(const absl::Status& status);
// What a failure of the group means to a client, who may always ask again: numbers make pushes
// idempotent.
HubReply Unavailable(const absl::Status& failure);
// "E_GAP"; empty if it is no refusal.
std::string CodeIn(const HubReply& reply);
// REQUIRES: the reply is a successful one of the query "claims".
std::string TenantIn(const HubReply& claims);
// A pull's answer that has nothing new.
bool IsEmptyPage(const HubReply& reply);

// The bearer token, or else `access_token` of the query: EventSource cannot send headers. [RFC
// 6750 2.3]
absl::StatusOr<std::string> TokenOfHeaderOrQuery(const edge::HttpRequest& request);
// "find" for "/v1/find"; empty if the path is not one of the JSON API.
std::string_view ApiCallOf(std::string_view path);
// Of that header; JSON if it is not there.
std::string_view TypeOf(const edge::HttpRequest& request, std::string_view header);
// Whether the client accepts this type, and JSON only behind it, or not.
bool Prefers(const edge::HttpRequest& request, std::string_view type);
bool WantsEvents(const edge::HttpRequest& request);
bool IsRepeatableRead(const edge::HttpRequest& request);
// What the request says of its version; nothing: it does not.
std::optional<std::string_view> VersionOf(const edge::HttpRequest& request);
// A refusal, if the request is not of this version.
std::optional<HubReply> CheckVersion(const edge::HttpRequest& request);
// The methods that a path is made for, as a client is told them.
std::string_view MethodsOf(std::string_view path);

// Of the body, or of a GET's query.
absl::StatusOr<Document> EnvelopeOf(const edge::HttpRequest& request);
absl::StatusOr<Document> EnvelopeOfQuery(const edge::HttpRequest& request);
// "/v1/docs/{coll}/{id}": the id is Extended JSON, or else a string.
absl::StatusOr<Document> EnvelopeOfPath(const edge::HttpRequest& request);
// A push with as many of its changes as fit into an entry of the log and into `bytes_max`, and at
// least one.
Document FirstOf(const Document& envelope, size_t bytes_max = SIZE_MAX);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_REQUEST_H_
