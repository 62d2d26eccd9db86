#include "server/config/serve_settings.h"

#include "absl/strings/ascii.h"
#include "framework/access/web_policy.h"
#include "framework/base/status_macros.h"
#include "framework/health/zones.h"

namespace lockstep::server {
namespace {

absl::Status CheckStackBytes(const Setting& bytes) {
  if (bytes.text() == "0") return absl::OkStatus();  // the service chooses
  return Setting::Between(int64_t{256} << 10, int64_t{256} << 20)(bytes);
}

// As in etcd, these lists may have spaces around their commas.
absl::Status TrimEntries(const Setting& list) {
  for (std::string& entry : *std::get<std::vector<std::string>*>(list.value))
    absl::StripAsciiWhitespace(&entry);
  return absl::OkStatus();
}

absl::Status CheckOriginList(const Setting& list) {
  RETURN_IF_ERROR(access::ParseOrigins(list.text()).status());
  return TrimEntries(list);
}

}  // namespace

std::vector<Setting> StartTable(ServeSettings& settings) {
  return {
      {"discovery-srv", &settings.discovery_srv,
       "Domain whose DNS SRV records name the initial members"},
      {"discovery-srv-name", &settings.discovery_srv_name,
       "Suffix of those records, for several clusters in one domain"},
      {"join", &settings.join,
       "Client URLs of a running cluster to join; the node adds itself as a member"},
      {"zone", &settings.zone, "Name that this member shares with those that may fail with it",
       [](const Setting& row) {
         const absl::Status valid = health::CheckZone(row.text());
         return valid.ok() ? valid : row.Invalid("is invalid: " + std::string(valid.message()));
       }},
      {"data-dir", &settings.data_dir, "Data directory", nullptr, "NAME.lockstep"},
      {"wal-dir", &settings.wal_dir, "Directory for the write-ahead log", nullptr,
       "inside --data-dir"},
      {"config-file", &settings.config_file, "YAML file with these flags as keys"},
      {"check-config", &settings.check_config, "Validate the configuration and exit"},
      {"check-restart", &settings.check_restart,
       "Rehearse a start with these flags, even while the member runs, and exit with 0 if it would "
       "come back"},
  };
}

std::vector<Setting> ResourceTable(ServeSettings& settings) {
  std::optional<Duration>& interval = settings.machine.divergence_check_interval;
  if (!interval) interval = replica::NodeOptions().divergence_check_interval;
  return {
      {"memory-limit", &settings.memory_limit,
       "Memory of this node, such as 2GiB; sizes its caches and budgets", nullptr,
       "3/4 of the cgroup's limit, at most half of the machine"},
      {"client-threads", &settings.client_threads,
       "Threads for client connections, 0 to 64; auto uses up to 8 spare cores"},
      {"fiber-stack-bytes", &settings.machine.stack_bytes,
       "Stack size of Apply, Query and request handlers, 256 KiB to 256 MiB", CheckStackBytes,
       "262144"},
      {"divergence-check-interval", &*interval, "How often replicas compare their hashes; 0: never",
       Setting::NotNegative("use a time such as 250ms, or 0 for never")},
  };
}

std::vector<Setting> DialingTlsTable(ServeSettings& settings) {
  return {
      {"peer-client-cert-file", &settings.peer_dialing.cert_file,
       "TLS certificate (PEM) for dialing peers", nullptr, "--peer-cert-file"},
      {"peer-client-key-file", &settings.peer_dialing.key_file,
       "Private key (PEM) for that certificate"},
      {"client-cert-file", &settings.client_dialing.cert_file,
       "TLS certificate (PEM) for dialing the URLs of --join", nullptr, "--cert-file"},
      {"client-key-file", &settings.client_dialing.key_file,
       "Private key (PEM) for that certificate"},
  };
}

std::vector<Setting> LogTable(ServeSettings& settings) {
  return {
      {"log-level", &settings.log_level, "Log level: debug, info, warn or error"},
      {"debug", &settings.is_debug, "The same as --log-level=debug"},
      {"log-outputs", &settings.log_outputs,
       "Comma-separated log destinations: stderr, stdout or files", nullptr, "stderr"},
      {"log-format", &settings.log_format,
       "json, text, or auto: text on a terminal and JSON elsewhere", nullptr, "auto"},
  };
}

std::vector<Setting> RecoveryTable(ServeSettings& settings) {
  return {
      {"backup-target", &settings.backups.targets,
       "Where scheduled backups may go: [NAME=]DIRECTORY or [NAME=]s3://BUCKET/PREFIX"},
      {"backup-schedule", &settings.backups.schedules,
       "Backups that the leader takes: NAME:every=24h[:offset=3h][:keep=7][:target=NAME]"
       "[:archive=on]"},
      {"backup-key-file", &settings.backups.key_file,
       "File with the 256-bit key that encrypts scheduled backups"},
      {"backup-unencrypted", &settings.backups.unencrypted,
       "Write scheduled backups without encryption"},
      {"standby-of", &settings.standby_of,
       "Follow the log archive in this directory or s3://BUCKET/PREFIX until `lockstep standby "
       "promote`"},
      {"force-new-cluster", &settings.force_new_cluster,
       "After a lost quorum: keep this member's data and remove all other members"},
      {"skip-entry", &settings.machine.skip_entries,
       "GROUP:INDEX:CHECKSUM of a log entry that crashes Apply; set it on all members"},
      {"accept-replay", &settings.machine.accepted_replays,
       "Token from a 'replay refused' message; lets that replay go ahead"},
  };
}

std::vector<Setting> EncryptionTable(ServeSettings& settings) {
  Node::Options::Encryption& encryption = settings.encryption;
  return {
      {"encryption-key-file", &encryption.key_file,
       "File with the 256-bit key that encrypts the data directory"},
      {"previous-encryption-key-file", &encryption.previous_key_files,
       "Files with earlier keys; data under them is re-encrypted at the start"},
      {"disable-encryption", &encryption.disable,
       "Decrypt the data directory at the start; needs --encryption-key-file"},
      {"audit-log-unencrypted", &encryption.audit_log_unencrypted,
       "Allow --audit-log on an encrypted node, although that file is plaintext"},
  };
}

std::vector<Setting> LimitTable(ClientLimits& limits) {
  return {
      {"max-request-bytes", &limits.request_bytes,
       "Size limit of one request; 0: only the service's own",
       Setting::NotNegative("use a number of bytes")},
      {"quota-backend-bytes", &limits.quota_bytes,
       "Storage quota, above which writes that add data are rejected; 0: none"},
      {"user-rate-limit", &limits.user_rate,
       "Per-user limit of requests per second on this member; 0: none",
       Setting::NotNegative("use 0 for no limit")},
      {"audit-log", &limits.audit_log,
       "Record who changes what in audit.log in the data directory"},
      {"cors", &limits.origins, "Origins allowed by CORS, or *", CheckOriginList},
      {"host-whitelist", &limits.hosts,
       "The only Host header values accepted in HTTP requests without TLS", TrimEntries},
  };
}

}  // namespace lockstep::server
