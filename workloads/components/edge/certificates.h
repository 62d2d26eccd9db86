// Keys, certificates and revocation lists that the product reads but does not make. All are PEM.
#ifndef LOCKSTEP_WORKLOADS_COMPONENTS_EDGE_CERTIFICATES_H_
#define LOCKSTEP_WORKLOADS_COMPONENTS_EDGE_CERTIFICATES_H_

#include <string>

#include "framework/edge/tls/tls_issuer.h"

namespace lockstep::components {

struct KeyPair final {
  std::string public_key;
  std::string private_key;
};

// `kind` is "RSA" (1024 bits, which is quick), "ED25519" or a curve such as "P-256".
KeyPair MakeKeyPair(const std::string& kind);

// The certificate with another extended key usage, such as "clientAuth".
std::string WithUsage(const std::string& certificate, const std::string& usage,
                      const edge::TlsIssuer& issuer);

std::string RevocationListOf(const std::string& certificate, const edge::TlsIssuer& issuer,
                             bool is_der);

}  // namespace lockstep::components

#endif  // LOCKSTEP_WORKLOADS_COMPONENTS_EDGE_CERTIFICATES_H_
