#include "docs-memory/hub/api_context.h"

#include <algorithm>
#include <utility>

#include "docs-memory/bson/error.h"
#include "docs-memory/bson/utf8.h"
#include "docs-memory/hub/hub_request.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

int HttpStatusOf(std::string_view code) {
  static constexpr std::pair<std::string_view, int> kStatuses[] = {
      {"E_TENANT", 403},     {"E_FORBIDDEN", 403},   {"E_REV_MISMATCH", 409},
      {"E_CONTENDED", 409},  {"E_APPEND_ONLY", 409}, {"E_DOC_TOO_LARGE", 413},
      {"E_TOO_LARGE", 413},  {"E_SCHEMA", 422},      {"E_QUERY_LIMIT", 422},
      {"E_REQUEST_ID", 422}, {"E_UPGRADE", 409}};
  for (const auto& [name, status] : kStatuses) {
    if (name == code) return status;
  }
  return 400;
}

}  // namespace

absl::Status ApiError(std::string_view code, std::string_view message) {
  return absl::InvalidArgumentError(std::string(code).append(": ").append(message));
}

bool IsApiError(const absl::Status& status) { return !CodeOf(status).empty(); }

std::string ClientMessage(const absl::Status& error) {
  constexpr size_t kBytesMax = 2000;
  // Long values in it may have been cut inside a character.
  std::string message(error.message().substr(0, kBytesMax));
  while (!IsUtf8(message)) message.erase(Utf8PrefixBytes(message), 1);
  return message;
}

absl::StatusOr<HubReply> ApiReply(const absl::StatusOr<Document>& result) {
  if (result.ok()) return HubReply{200, *result};
  if (!IsApiError(result.status())) return result.status();
  const std::string_view code = CodeOf(result.status());
  std::string message = ClientMessage(result.status());
  message.erase(0, code.size() + 2);
  return Fail(HttpStatusOf(code), code, message, code == "E_CONTENDED");
}

absl::Status CheckPermission(const Claims& claims, Permission permission, std::string_view tenant,
                             std::string_view space) {
  const auto refusal = CheckScope(claims, permission, tenant, space, 0);
  if (!refusal) return absl::OkStatus();
  if (claims.tenant == tenant && claims.Reaches(space) && (claims.permissions & permission) == 0) {
    return ApiError("E_FORBIDDEN",
                    std::string("the token lacks the permission ").append(NameOf(permission)));
  }
  return ApiError(CodeIn(*refusal), FindField(*refusal->body.Find("error"), "message")->string());
}

absl::Status CheckDirectAccess(const Claims& claims, Permission permission, std::string_view tenant,
                               std::string_view space) {
  RETURN_IF_ERROR(CheckPermission(claims, permission, tenant, space));
  if (!claims.filters.empty())
    return ApiError("E_FORBIDDEN", "a token with registered filters is for sync only");
  if (permission == kMayPush && claims.node != 0)
    return ApiError("E_FORBIDDEN", "a token that is bound to a store writes only by sync");
  return absl::OkStatus();
}

const Head* LiveHead(const Heads& heads, int64_t now_ms) {
  const Head* const winner = heads.winner();
  if (winner == nullptr || winner->deleted) return nullptr;
  return winner->expires_ms != 0 && winner->expires_ms <= now_ms ? nullptr : winner;
}

}  // namespace lockstep::docs
