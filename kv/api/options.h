// ServiceOptions: what the services of one node are configured to.
#ifndef LOCKSTEP_KV_API_OPTIONS_H_
#define LOCKSTEP_KV_API_OPTIONS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "framework/base/limits.h"
#include "framework/base/time.h"
#include "kv/api/auth/bcrypt.h"
#include "kv/api/watch/watch_allowance.h"
#include "kv/state/request_checks.h"

namespace lockstep::kv {

class JsonTokens;
class LargeReads;

struct ServiceOptions final {
  // What Status and clients that look for features are told; must be a semantic version.
  std::string version = "3.6.0";
  // A client that waits longer is answered then: etcd's 5 s and two election timeouts.
  Duration request_timeout = Seconds(7);
  size_t request_bytes_max = limits::kRequestBytesMax;
  int txn_ops_max = kTxnOpsMax;
  int64_t quota_bytes = 0;  // see Quota
  // With less than that left on its disk this node puts nothing: what is left is for deletions,
  // compactions and for what others put. By itself it goes on when there is more. 0: none.
  uint64_t disk_reserve_bytes = 0;
  // In seconds: leases for less are granted for that.
  int64_t lease_ttl_min = 2;
  // Of new passwords: the time for one doubles with each step.
  int bcrypt_cost = kBcryptCostDefault;
  // A token is good for so long. 0: as long as its user's password is.
  Duration token_ttl{0};
  // Whether who changes what is noted in a file (audit_log.h).
  bool has_audit_log = false;
  // Requests per second, of each user; 0: no limit.
  int64_t user_rate_max = 0;
  // What the keys may take that a user may write (user_quota.h); 0: no limit.
  int64_t user_space_max = 0;
  // Streams that need a leader end when there has been none for three of them.
  Duration election_timeout = Seconds(1);
  // How often an idle watch that wants it is told how far it has come.
  Duration watch_notice_interval = Seconds(600);
  // JSON Web Tokens instead. Null: this service's own.
  std::shared_ptr<const JsonTokens> json_tokens{};
  // Longer responses are cut for watches that ask for it.
  size_t watch_fragment_bytes = limits::kGrpcMessageBytesMax;
  WatchLimits watch_limits{};
  // Of peer URLs, as members are shown.
  std::string peer_scheme = "http://";
  // Of a keyspace beside the main one: its name, and how far its client ports are from the main
  // ones.
  std::string keyspace{};
  int port_offset = 0;
  // Clients may only read and watch keys.
  bool is_read_only = false;
  // Null, or the quota of now, in place of `quota_bytes`.
  std::function<int64_t()> current_quota_bytes{};
  // Null, or hears of each snapshot that a client was sent whole. Must not suspend.
  std::function<void(uint64_t bytes)> on_snapshot{};
  // Null: every response is built in memory.
  std::shared_ptr<LargeReads> large_reads{};
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_OPTIONS_H_
