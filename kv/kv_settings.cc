#include "kv/kv_settings.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "kv/api/options.h"
#include "kv/auth_token_flag.h"
#include "kv/gateway/http_access.h"
#include "kv/state/request_checks.h"
#include "kv/state/response_meter.h"

namespace lockstep::kv {
namespace {

constexpr int64_t kTokenTtlMax = int64_t{100} * 365 * 86'400;
constexpr Duration kWatchNoticeIntervalMin = Milliseconds(100);
// (A century; nanoseconds count up to three.)
constexpr int64_t kRetentionHoursMax = 876'000;

absl::StatusOr<CompactionPolicy> KeepNewest(const std::string& retention) {
  CompactionPolicy policy;
  if (absl::SimpleAtoi(retention, &policy.revisions) && policy.revisions >= 0) return policy;
  return absl::InvalidArgumentError(
      absl::StrCat("--auto-compaction-retention '", retention,
                   "' is not a number of revisions, which --auto-compaction-mode revision needs"));
}

absl::StatusOr<CompactionPolicy> KeepFor(const std::string& retention) {
  int64_t hours = 0;
  absl::Duration duration;
  const bool is_number = absl::SimpleAtoi(retention, &hours);
  if (is_number) duration = absl::Hours(hours);
  if ((!is_number && !absl::ParseDuration(retention, &duration)) ||
      duration < absl::ZeroDuration() || duration > absl::Hours(kRetentionHoursMax)) {
    return absl::InvalidArgumentError(
        absl::StrCat("--auto-compaction-retention '", retention,
                     "' is neither a number of hours nor a duration such as 30m or 1h30m"));
  }
  CompactionPolicy policy;
  policy.retention = absl::ToChronoNanoseconds(duration);
  return policy;
}

Setting::Check NumberFrom(int64_t min, const std::string& problem) {
  return [=](const Setting& row) {
    return *std::get<int64_t*>(row.value) >= min ? absl::OkStatus() : row.Invalid(problem);
  };
}

}  // namespace

std::vector<Setting> KvTable(KvSettings& settings) {
  const auto parsed_by = [&settings](auto parse) -> Setting::Check {
    return [&settings, parse](const Setting&) { return parse(settings).status(); };
  };
  const Setting::Check not_negative = Setting::NotNegative("use 0 for the default");
  return {
      {"max-request-bytes", &settings.max_request_bytes, "Size limit of one request, up to 16 MiB",
       NumberFrom(1,
                  absl::StrCat("is not a number of bytes: etcd's is ", limits::kRequestBytesMax))},
      {"max-response-bytes", &settings.max_response_bytes,
       "Size limit of one response, up to 2 GiB",
       Setting::NotNegative("give a number of bytes, or 0 for the default"),
       "2 GiB for reads, 1/16 of --memory-limit for writes"},
      {"max-txn-ops", &settings.max_txn_ops, "Maximum operations per transaction, up to 1024",
       Setting::Between(1, kTxnOpsCeiling)},
      {"quota-backend-bytes", &settings.quota_backend_bytes,
       "Storage quota, above which puts are rejected; 0: 2 GiB; negative: none"},
      {"auth-token", &settings.auth_token, "Auth token type: simple, or jwt,OPTION=...",
       [](const Setting& row) { return ParseAuthToken(row.text()).status(); }},
      {"auth-token-ttl", &settings.auth_token_ttl,
       "Seconds that an unused simple token lasts; 0: until the password changes",
       Setting::Between(0, kTokenTtlMax)},
      {"bcrypt-cost", &settings.bcrypt_cost, "bcrypt cost for new passwords, 4 to 31"},
      {"audit-log", &settings.audit_log,
       "Record who changes what in audit.log in the data directory"},
      {"user-rate-limit", &settings.user_rate_limit,
       "Per-user limit of requests per second on this member; 0: none",
       NumberFrom(0, "is no number of requests; 0 is no limit")},
      {"user-space-limit", &settings.user_space_limit,
       "Per-user storage quota in bytes, counted over all keys the user can write; 0: none",
       NumberFrom(0, "is no number of bytes; 0 is no limit")},
      {"auto-compaction-retention", &settings.auto_compaction_retention,
       "History to keep: hours, a duration such as 30m, or a revision count; 0 keeps all",
       parsed_by(CompactionPolicyOf)},
      {"auto-compaction-mode", &settings.auto_compaction_mode,
       "periodic retains by time, revision by count"},
      {"watch-progress-notify-interval", &settings.watch_progress_notify_interval,
       "Interval of progress notifications to idle watches that request them, at least 100ms",
       parsed_by(WatchNoticeInterval)},
      {"corrupt-check-time", &settings.corrupt_check_time,
       "Interval of corruption checks that compare all members' keys; 0s: never",
       parsed_by(CorruptionCheckPolicyOf)},
      {"initial-corrupt-check", &settings.initial_corrupt_check,
       "Run a corruption check after this member starts"},
      {"compact-hash-check-enabled", &settings.has_hash_check,
       "Run corruption checks even without --corrupt-check-time"},
      {"compact-hash-check-time", &settings.hash_check_time, "Interval of those checks"},
      {"feature-gates", &settings.feature_gates,
       "etcd's gates: InitialCorruptCheck=true, CompactHashCheck=true, or AllAlpha=true for both"},
      {"enable-grpc-gateway", &settings.enable_grpc_gateway, "Serve the JSON gateway at /v3/"},
      {"cors", &settings.cors, "Comma-separated origins allowed by CORS",
       [](const Setting& row) { return ParseHttpAccess(row.text(), "").status(); }},
      {"host-whitelist", &settings.host_whitelist,
       "Host header values accepted in HTTP requests without TLS"},
      {"max-concurrent-streams", &settings.max_concurrent_streams,
       "Maximum concurrent calls per gRPC client, and for all JSON together; 0: 4096, and no limit "
       "for JSON",
       not_negative},
      {"grpc-keepalive-interval", &settings.keepalive_interval,
       "Idle time before a client is sent a keepalive ping; 0: 1m", not_negative},
      {"grpc-keepalive-timeout", &settings.keepalive_timeout,
       "Timeout for the reply to a keepalive ping; 0: 20s", not_negative},
      {"metrics", &settings.metrics, "basic, or extensive to add call latencies to /metrics",
       Setting::OneOf({"basic", "extensive"})},
  };
}

absl::Status Check(KvSettings settings) { return CheckSettings(KvTable(settings)); }

absl::StatusOr<Duration> WatchNoticeInterval(const KvSettings& settings) {
  const std::string& typed = settings.watch_progress_notify_interval;
  const Duration usual = ServiceOptions().watch_notice_interval;
  absl::Duration interval;
  // Configuration files that Go programs write have nanoseconds.
  int64_t nanoseconds = 0;
  if (absl::SimpleAtoi(typed, &nanoseconds) &&
      nanoseconds >= kWatchNoticeIntervalMin / Nanoseconds(1)) {
    interval = absl::Nanoseconds(nanoseconds);
  } else if (!absl::ParseDuration(typed, &interval)) {
    return absl::InvalidArgumentError(absl::StrCat("--watch-progress-notify-interval '", typed,
                                                   "' is not a duration such as 5s or 10m"));
  }
  if (interval <= absl::ZeroDuration()) return usual;
  return std::clamp(absl::ToChronoNanoseconds(interval), kWatchNoticeIntervalMin, usual * 1000);
}

absl::StatusOr<CompactionPolicy> CompactionPolicyOf(const KvSettings& settings) {
  const std::string& mode = settings.auto_compaction_mode;
  const std::string& retention = settings.auto_compaction_retention;
  if (!mode.empty() && mode != "periodic" && mode != "revision") {
    return absl::InvalidArgumentError(
        absl::StrCat("--auto-compaction-mode '", mode, "' is unknown: use periodic or revision"));
  }
  if (retention.empty()) return CompactionPolicy();
  return mode == "revision" ? KeepNewest(retention) : KeepFor(retention);
}

absl::StatusOr<CorruptionCheckPolicy> CorruptionCheckPolicyOf(const KvSettings& settings) {
  const std::string& time = settings.corrupt_check_time;
  int64_t nanoseconds = 0;  // as etcd's configuration files have it
  absl::Duration interval;
  const bool is_number = time.empty() || absl::SimpleAtoi(time, &nanoseconds);
  if (is_number) interval = absl::Nanoseconds(nanoseconds);
  const bool is_duration = is_number || absl::ParseDuration(time, &interval);
  const bool is_possible =
      interval == absl::ZeroDuration() ||
      (interval >= absl::Seconds(1) && interval <= absl::Hours(kRetentionHoursMax));
  if (!is_duration || !is_possible) {
    return absl::InvalidArgumentError(
        absl::StrCat("--corrupt-check-time '", time,
                     "' is no duration such as 4h or 30m, of a second or more; 0s is never"));
  }
  return CorruptionCheckPolicy{absl::ToChronoNanoseconds(interval), settings.initial_corrupt_check};
}

size_t ResponseBytesMax(const KvSettings& settings) {
  // A response is copied on its way out, and as JSON it grows.
  constexpr uint64_t kMemoryShare = 16;
  const uint64_t bytes = settings.max_response_bytes > 0
                             ? static_cast<uint64_t>(settings.max_response_bytes)
                             : settings.memory_bytes / kMemoryShare;
  return bytes == 0 ? kResponseBytesCeiling : std::min<uint64_t>(bytes, kResponseBytesCeiling);
}

size_t RequestBytesMax(const KvSettings& settings) {
  return std::min(static_cast<size_t>(settings.max_request_bytes), limits::kRequestBytesCeiling);
}

int BcryptCost(const KvSettings& settings) {
  const bool is_possible =
      settings.bcrypt_cost >= kBcryptCostMin && settings.bcrypt_cost <= kBcryptCostMax;
  return is_possible ? static_cast<int>(settings.bcrypt_cost) : kBcryptCostDefault;
}

}  // namespace lockstep::kv
