// TlsSettings: etcd's TLS flags of one port, checked and turned into what the port runs with.
#ifndef LOCKSTEP_FRAMEWORK_NODE_CONFIG_TLS_SETTINGS_H_
#define LOCKSTEP_FRAMEWORK_NODE_CONFIG_TLS_SETTINGS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "framework/base/time.h"
#include "framework/edge/tls/tls_context.h"
#include "framework/runtime/network.h"

namespace lockstep::replica {

// As typed.
struct TlsSettings final {
  std::string cert_file;
  std::string key_file;
  std::string trusted_ca_file;
  std::string crl_file;
  bool client_cert_auth = false;
  std::string allowed_cn;  // separated by commas, as the next
  std::string allowed_hostname;
  // Without cert_file and key_file: the node makes a certificate for itself.
  bool auto_tls = false;

  bool makes_certificate() const { return auto_tls && cert_file.empty() && key_file.empty(); }
};

// What both ports share, as typed.
struct TlsLimits final {
  std::string min_version;        // "", TLS1.2, TLS1.3
  std::string max_version;        // the same
  std::string cipher_suites;      // IANA's names, separated by commas
  int64_t self_signed_years = 1;  // that certificates last which nodes make for themselves
};

// A certificate that a node makes for itself.
struct SelfSigned final {
  std::vector<std::string> hosts;  // by which the port may be dialed
  Duration validity{};
};

// Whence a port's credentials come, and whom it believes. A value.
struct TlsPort final {
  std::string certificate_file;
  std::string key_file;
  // Whoever runs the node has it made, and names its files above.
  std::optional<SelfSigned> self_signed;
  std::string trusted_file;  // "": none
  std::string revoked_file;  // "": none
  edge::TlsPolicy policy;
};

// The names of the flags differ in `prefix`: "" for clients, "peer-" for peers. Nothing if the
// port's URLs are not https. `dialed_at`: for a certificate that the node makes for itself.
// INVALID_ARGUMENT names the flag that is missing or wrong.
absl::StatusOr<std::optional<TlsPort>> ParseTlsPort(absl::string_view prefix, bool is_https,
                                                    const TlsSettings& settings,
                                                    const TlsLimits& limits,
                                                    absl::Span<const runtime::Address> dialed_at);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_CONFIG_TLS_SETTINGS_H_
