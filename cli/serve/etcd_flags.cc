#include "cli/serve/etcd_flags.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "framework/arguments/go_values.h"

namespace lockstep::cli {
namespace {

// Those with a value, and those that are switched on and off.
constexpr absl::string_view kValues =
    "backend-batch-interval backend-batch-limit backend-bbolt-freelist-type "
    "bootstrap-defrag-threshold-megabytes ca-file "
    "compaction-batch-limit compaction-sleep-interval "
    "discovery discovery-cacert discovery-cert discovery-dial-timeout "
    "discovery-endpoints discovery-fallback discovery-keepalive-time "
    "discovery-keepalive-timeout discovery-key discovery-password discovery-proxy "
    "discovery-request-timeout discovery-token "
    "discovery-user "
    "downgrade-check-time "
    "experimental-backend-bbolt-freelist-type "
    "experimental-bootstrap-defrag-threshold-megabytes "
    "experimental-compaction-batch-limit experimental-compaction-sleep-interval "
    "experimental-downgrade-check-time "
    "experimental-enable-v2v3 experimental-snapshot-catchup-entries "
    "experimental-snapshot-catch-up-entries "
    "grpc-keepalive-min-time "
    "log-package-levels log-rotation-config-json "
    "max-learners max-learners-per-cluster max-snapshots max-wals peer-ca-file "
    "proxy proxy-dial-timeout proxy-failure-wait "
    "proxy-read-timeout proxy-refresh-interval proxy-write-timeout raft-read-timeout "
    "raft-write-timeout snapshot-catchup-entries snapshot-count "
    "v2-deprecation";
constexpr absl::string_view kSwitches =
    "cluster-active-size cluster-remove-delay cluster-sync-interval "
    "config discovery-insecure-skip-tls-verify "
    "discovery-insecure-transport "
    "enable-lease-checkpoint enable-log-rotation enable-pprof enable-v2 "
    "experimental-enable-lease-checkpoint experimental-enable-lease-checkpoint-persist "
    "experimental-memory-mlock "
    "experimental-peer-skip-client-san-verification experimental-stop-grpc-service-on-defrag "
    "experimental-txn-mode-write-with-shared-buffer force "
    "initial-election-tick-advance max-result-buffer max-retry-attempts "
    "memory-mlock next-cluster-version-compatible peer-election-timeout "
    "peer-heartbeat-interval peer-skip-client-san-verification pre-vote retry-interval "
    "skip-client-san-verification snapshot socket-reuse-address socket-reuse-port "
    "strict-reconfig-check unsafe-no-fsync v vv";

}  // namespace

const std::vector<EtcdFlag>& EtcdOnlyFlags() {
  static const std::vector<EtcdFlag> flags = [] {
    std::vector<EtcdFlag> all;
    for (const auto name : absl::StrSplit(kValues, ' ')) all.push_back({std::string(name), false});
    for (const auto name : absl::StrSplit(kSwitches, ' ')) all.push_back({std::string(name), true});
    return all;
  }();
  return flags;
}

std::string BrokenPromise(const std::string& name, const std::string& value) {
  const bool is_of_peers = absl::StartsWith(name, "peer-");
  if (name == "ca-file" || name == "peer-ca-file") {
    return absl::StrCat("it is now --", is_of_peers ? "peer-" : "", "trusted-ca-file");
  }
  if (name == "discovery" || name == "discovery-endpoints" || name == "discovery-token") {
    return "nobody would be discovered: name the members in --initial-cluster or --discovery-srv";
  }
  if (name == "proxy" && ParseGoBool(value) != false) {
    return "this would be a member of its own: leave it out, or use etcd's grpc-proxy";
  }
  return "";
}

}  // namespace lockstep::cli
