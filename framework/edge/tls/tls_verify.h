// Whose certificate is believed: OpenSSL's rules, and Go's where those are looser. A cluster that
// moves here from etcd keeps the certificates that it has.
//
// Not taken over: names in the common name alone, which Go refuses and OpenSSL accepts, and keys of
// fewer than 2048 bits (RSA), the other way round.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_TLS_TLS_VERIFY_H_
#define LOCKSTEP_FRAMEWORK_EDGE_TLS_TLS_VERIFY_H_

#include <openssl/types.h>  // lint: allow(heavy) only the names of types

#include <string>

namespace lockstep::edge {

// The store's certificates are believed as they stand: also that of an intermediate authority, or a
// single one. Who was signed by an authority stays believed when the same key gets a new
// certificate, with another serial number.
void BelieveWhatIsListed(X509_STORE* store);

// For SSL_set_verify: whoever may be a server (a client) by the extended key usage is one, and so
// is who may be anything. Other usages are not asked for.
int ForgivePurpose(int is_good, X509_STORE_CTX* chain);

// The name that the server has to prove, and by which it may choose a certificate (SNI, names
// only).
void ExpectServer(SSL* ssl, std::string host);

// Whether it is the common name, or among the alternative names.
bool IsNamed(X509* certificate, const std::string& name);
std::string CommonName(const X509* certificate);

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_TLS_TLS_VERIFY_H_
