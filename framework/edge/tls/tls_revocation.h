// RevokedCertificates: lists of certificates that their authorities have taken back (RFC 5280).
#ifndef LOCKSTEP_FRAMEWORK_EDGE_TLS_TLS_REVOCATION_H_
#define LOCKSTEP_FRAMEWORK_EDGE_TLS_TLS_REVOCATION_H_

#include <openssl/types.h>  // lint: allow(heavy) only the names of types

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace lockstep::edge {

// As in etcd, the operator's word counts: neither the signature of a list nor its end is looked at,
// so that a list that nobody renewed keeps nobody out, and lets nobody in.
class RevokedCertificates final {
 public:
  // Any number of lists in PEM form, or one in DER form. INVALID_ARGUMENT: there is none.
  static absl::StatusOr<std::unique_ptr<const RevokedCertificates>> Parse(const std::string& text);
  RevokedCertificates(const RevokedCertificates&) = delete;
  RevokedCertificates& operator=(const RevokedCertificates&) = delete;
  ~RevokedCertificates();

  // Whether the certificate's own authority lists it.
  bool Has(X509* certificate) const;

 private:
  RevokedCertificates() = default;

  std::vector<X509_CRL*> lists_;  // owned
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_TLS_TLS_REVOCATION_H_
