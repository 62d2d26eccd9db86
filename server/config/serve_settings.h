// ServeSettings: what an operator can set on every server, and the tables for it.
#ifndef LOCKSTEP_SERVER_CONFIG_SERVE_SETTINGS_H_
#define LOCKSTEP_SERVER_CONFIG_SERVE_SETTINGS_H_

#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "framework/node/config/node_config.h"
#include "lockstep/client_limits.h"
#include "lockstep/node.h"
#include "lockstep/setting.h"
#include "server/config/telemetry_settings.h"

namespace lockstep::server {

// A certificate for outgoing connections; empty: the one that the port serves with.
struct DialingPair final {
  std::string cert_file;
  std::string key_file;
};

struct ServeSettings final {
  replica::NodeSettings node;
  DialingPair client_dialing;
  DialingPair peer_dialing;
  std::string data_dir;   // "": NAME.lockstep
  std::string wal_dir;    // "": in data_dir
  std::string join;       // client URLs, separated by commas
  std::string join_user;  // NAME:PASSWORD
  std::string zone;
  std::string discovery_srv;
  std::string discovery_srv_name;
  std::string log_level = "info";
  bool is_debug = false;
  std::string log_outputs;  // "": standard error
  std::string logger = "zap";
  std::string log_format;  // "": auto
  TelemetrySettings telemetry;
  std::string client_threads = "auto";
  std::string config_file;
  std::string memory_limit;  // "": auto
  bool force_new_cluster = false;
  bool hold_outbox = false;  // at a restore or with force_new_cluster
  bool check_config = false;
  bool check_restart = false;
  Node::Options::Backups backups;
  Node::Options::Machine machine;
  // What was given and has no effect here: for one line of the log.
  std::vector<std::string> ignored;
  // The values of the flags that should be equal on all members, for the health model.
  std::map<std::string, std::string> shared;
  // Why these flags cannot start a member without data. A member with data ignores it.
  absl::Status bootstrap_error{};
  Node::Options::Encryption encryption{};
  std::string standby_of{};
  bool may_follow_etcd = false;  // not typed: the service handles etcd's URLs in `standby_of`
};

std::vector<Setting> StartTable(ServeSettings& settings);
// A row needs a variable, so this gives an absent `divergence_check_interval` the usual value.
std::vector<Setting> ResourceTable(ServeSettings& settings);
std::vector<Setting> DialingTlsTable(ServeSettings& settings);
std::vector<Setting> LogTable(ServeSettings& settings);
std::vector<Setting> RecoveryTable(ServeSettings& settings);
std::vector<Setting> EncryptionTable(ServeSettings& settings);
// For the hub and typed services. The key-value store has these flags with etcd's defaults.
std::vector<Setting> LimitTable(ClientLimits& limits);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_CONFIG_SERVE_SETTINGS_H_
