#include "disk/system_trust.h"

#include <unistd.h>

#include <cstdlib>

namespace lockstep::disk {

std::string SystemTrustFile() {
  constexpr const char* kBundles[] = {
      "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Arch
      "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // RHEL, Fedora, Amazon Linux
      "/etc/pki/tls/certs/ca-bundle.crt",                   // the same, in minimal images
      "/etc/ssl/ca-bundle.pem",                             // SUSE
      "/etc/ssl/cert.pem",                                  // OpenSSL's own name
  };
  const char* const chosen = secure_getenv("SSL_CERT_FILE");
  if (chosen != nullptr && *chosen != '\0') return chosen;
  for (const char* const bundle : kBundles) {
    if (access(bundle, F_OK) == 0) return bundle;
  }
  return kBundles[0];
}

}  // namespace lockstep::disk
