// KvSettings: the flags of a node that concern etcd's API and nothing else.
#ifndef LOCKSTEP_KV_KV_SETTINGS_H_
#define LOCKSTEP_KV_KV_SETTINGS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/base/limits.h"
#include "framework/base/time.h"
#include "kv/api/auth/bcrypt.h"
#include "kv/api/auth/json_tokens.h"
#include "kv/compaction_schedule.h"
#include "kv/corruption_check.h"
#include "lockstep/setting.h"

namespace lockstep::kv {

// As typed; the defaults are etcd's.
struct KvSettings final {
  int64_t max_request_bytes = limits::kRequestBytesMax;
  int64_t max_txn_ops = 128;
  int64_t quota_backend_bytes = 0;    // 0: 2 GiB; negative: none
  std::string auth_token = "simple";  // auth_token_flag.h
  int64_t auth_token_ttl = 0;         // seconds; 0: as long as the password
  int64_t bcrypt_cost = kBcryptCostDefault;
  std::string auto_compaction_mode = "periodic";
  std::string auto_compaction_retention = "0";  // none
  std::string metrics = "basic";
  // Of the client port; 0: what it has by itself.
  int64_t max_concurrent_streams = 0;
  Duration keepalive_interval{0};
  Duration keepalive_timeout{0};
  std::string watch_progress_notify_interval = "10m";
  bool audit_log = false;
  int64_t user_rate_limit = 0;            // per second; 0: none
  int64_t user_space_limit = 0;           // bytes; 0: none
  std::string corrupt_check_time = "0s";  // never
  bool initial_corrupt_check = false;
  // The command line turns these three into the two above.
  std::string feature_gates;
  bool has_hash_check = false;
  // etcd hashes at each compaction, which Kubernetes asks for every 5 minutes.
  std::string hash_check_time = "5m";
  // Not typed: made of the files that auth_token names, if it names some.
  std::shared_ptr<const JsonTokens> json_tokens;
  // Of HTTP at the client port.
  bool enable_grpc_gateway = true;
  std::string cors = "*";
  std::string host_whitelist = "*";
  int64_t max_response_bytes = 0;  // 0: derived from memory_bytes
  // Not typed: the node's --memory-limit. 0: unknown.
  uint64_t memory_bytes = 0;
};

std::vector<Setting> KvTable(KvSettings& settings);
// INVALID_ARGUMENT names the flag, its value and what is allowed.
absl::Status Check(KvSettings settings);

// --max-request-bytes, or the most that a node takes, whatever is typed.
size_t RequestBytesMax(const KvSettings& settings);
// --max-response-bytes, or else a share of the memory. Less than 2 GiB.
size_t ResponseBytesMax(const KvSettings& settings);

// --bcrypt-cost, or the default if that is impossible, as with etcd.
int BcryptCost(const KvSettings& settings);
// --watch-progress-notify-interval, or what etcd makes of an impossible one. INVALID_ARGUMENT as
// Check.
absl::StatusOr<Duration> WatchNoticeInterval(const KvSettings& settings);
// --auto-compaction-mode and --auto-compaction-retention. INVALID_ARGUMENT as Check.
absl::StatusOr<CompactionPolicy> CompactionPolicyOf(const KvSettings& settings);
// --corrupt-check-time and --initial-corrupt-check. INVALID_ARGUMENT as Check.
absl::StatusOr<CorruptionCheckPolicy> CorruptionCheckPolicyOf(const KvSettings& settings);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_KV_SETTINGS_H_
