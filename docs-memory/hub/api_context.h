// What the handlers of the JSON API (docs/hub-api.md) share: the caller, access checks and errors.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_API_CONTEXT_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_API_CONTEXT_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/hub_machine.h"
#include "docs-memory/hub/token.h"

namespace lockstep::docs {

// A call whose token the state machine has accepted.
struct ApiContext final {
  Claims claims;
  std::string token_hint;  // for the audit trail
  uint64_t epoch = 0;
  int64_t now_ms = 0;            // the entry's time in a command, the voters' clocks in a query
  uint64_t salt = 0;             // random; new ids are derived from it
  int64_t revision_lead_ms = 0;  // of a command; see RevisionClock
  bool stamps_fields = false;    // from kHubMergeVersion on
};

// An error for the client. Any status whose message begins with a code ("E_...: ") is one; other
// statuses are failures of this replica's store.
absl::Status ApiError(std::string_view code, std::string_view message);
bool IsApiError(const absl::Status& status);
// The message, cut to a few lines of valid UTF-8.
std::string ClientMessage(const absl::Status& error);
// Turns a body or an error for the client into a reply. Failures of the store stay statuses.
absl::StatusOr<HubReply> ApiReply(const absl::StatusOr<Document>& result);

// Whether the token has the permission in that namespace. E_TENANT, E_FORBIDDEN.
absl::Status CheckPermission(const Claims& claims, Permission permission, std::string_view tenant,
                             std::string_view space);
// The same for direct reads (kMayRead) and writes (kMayPush), which must not get around a token's
// restriction to registered filters or to one store.
absl::Status CheckDirectAccess(const Claims& claims, Permission permission, std::string_view tenant,
                               std::string_view space);

// The winning version, or null if the document is missing, deleted or expired.
const Head* LiveHead(const Heads& heads, int64_t now_ms);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_API_CONTEXT_H_
