// Which hub a store syncs with, and how far the sync has come.
#ifndef LOCKSTEP_DOCS_MEMORY_SHARE_SYNC_TARGET_H_
#define LOCKSTEP_DOCS_MEMORY_SHARE_SYNC_TARGET_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/store/sync_state.h"

namespace lockstep::docs {

struct SyncTarget final {
  std::vector<std::string> addresses;  // "host:port" of the hub's nodes; at least one
  std::optional<std::string> trusted;  // PEM of the hub's certificate authorities; nothing: no TLS
  std::string token;
  bool speaks_json = false;  // instead of BSON
  SyncScope scope;
  MissingAtHub missing = MissingAtHub::kRefuse;  // a live sync always refuses
};

// A document with concurrent versions that nobody has chosen among.
struct SyncConflict final {
  std::string collection;
  Value id;
};

// Counts begin at 0 with each sync, and again when a live sync restarts.
struct SyncReport final {
  bool is_running = false;
  bool is_caught_up = false;  // as of the last pull
  uint64_t pushed = 0;
  uint64_t pulled = 0;
  uint64_t rejected = 0;
  uint64_t failures = 0;  // requests without an answer, or refused
  absl::Status last_failure;
  SyncState state;
  // One sentence for each index or policy that is not synced, with the reason.
  std::vector<std::string> not_synced;
  // Up to 100, including those of earlier syncs. Empty while over 1000 changes are queued.
  std::vector<SyncConflict> conflicts = {};
};

// "host:port" of each URL. INVALID_ARGUMENT, with `option` in its message: a URL is malformed, or
// only some are https.
absl::StatusOr<std::vector<std::string>> ParseHubUrls(const std::vector<std::string>& urls,
                                                      const std::string& option, bool* is_tls);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_SHARE_SYNC_TARGET_H_
