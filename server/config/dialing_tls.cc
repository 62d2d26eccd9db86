#include "server/config/dialing_tls.h"

#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"

namespace lockstep::server {
namespace {

// Whether the pair is given and takes effect.
absl::StatusOr<bool> UsesDialingPair(const std::string& prefix, const DialingPair& pair,
                                     bool has_use, ServePlan& plan) {
  if (!has_use) {
    if (!pair.cert_file.empty()) plan.ignored.push_back(prefix + "cert-file");
    if (!pair.key_file.empty()) plan.ignored.push_back(prefix + "key-file");
    return false;
  }
  if (pair.cert_file.empty() == pair.key_file.empty()) return !pair.cert_file.empty();
  return absl::InvalidArgumentError(
      absl::StrCat(prefix, pair.key_file.empty() ? "key-file" : "cert-file",
                   " is missing: a certificate and its key go together"));
}

absl::Status PlanPeerDialing(const DialingPair& pair, ServePlan& plan) {
  replica::NodeConfig& config = plan.config;
  std::optional<replica::TlsPort> port = config.peer_tls ? config.peer_tls : config.peer_dial_tls;
  ASSIGN_OR_RETURN(const bool is_used,
                   UsesDialingPair("--peer-client-", pair, port.has_value(), plan));
  if (!is_used || !port) return absl::OkStatus();
  if (port->self_signed) {
    return absl::InvalidArgumentError(
        "--peer-client-cert-file proves nothing with --peer-auto-tls, where members check no "
        "certificates: set --peer-cert-file, --peer-key-file and --peer-trusted-ca-file");
  }
  port->certificate_file = pair.cert_file;
  port->key_file = pair.key_file;
  config.peer_dial_tls = port;
  return absl::OkStatus();
}

}  // namespace

absl::Status PlanDialingTls(const ServeSettings& settings, ServePlan& plan) {
  RETURN_IF_ERROR(PlanPeerDialing(settings.peer_dialing, plan));
  const DialingPair& pair = settings.client_dialing;
  ASSIGN_OR_RETURN(const bool is_used,
                   UsesDialingPair("--client-", pair, plan.join.has_value(), plan));
  if (is_used && plan.join) {
    plan.join->certificate_file = pair.cert_file;
    plan.join->key_file = pair.key_file;
  }
  return absl::OkStatus();
}

}  // namespace lockstep::server
