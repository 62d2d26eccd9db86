#include "docs-memory/crypto/openssl_exit.h"

#include <openssl/crypto.h>

namespace lockstep::docs {

// The call fails after OPENSSL_cleanup. Stores without encryption still work then.
void KeepOpenSslAtExit() { OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr); }

}  // namespace lockstep::docs
