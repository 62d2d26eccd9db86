#ifndef LOCKSTEP_DOCS_MEMORY_CRYPTO_OPENSSL_EXIT_H_
#define LOCKSTEP_DOCS_MEMORY_CRYPTO_OPENSSL_EXIT_H_

namespace lockstep::docs {

// Keeps OpenSSL from registering its exit handler, which would run before the stores close. If the
// process has already used OpenSSL, this does nothing, and that handler runs after they close.
void KeepOpenSslAtExit();

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_CRYPTO_OPENSSL_EXIT_H_
