// A client's TLS context for a CA bundle of any size.
//
// OpenSSL 3.0 takes about half a millisecond to parse a certificate, and a system's bundle has some
// 150. So only their subjects are read at first, and a certificate is parsed when a server's chain
// names it.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_TLS_TLS_BUNDLE_H_
#define LOCKSTEP_FRAMEWORK_EDGE_TLS_TLS_BUNDLE_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "framework/edge/tls/tls_context.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::edge {

// Trusts what TlsContext::Make would, but has no trusted_until. Use it on one thread.
// INVALID_ARGUMENT: the text is not a list of certificates. Suspends, so that the loop goes on.
absl::StatusOr<std::shared_ptr<const TlsContext>> MakeBundleContext(Fiber& fiber,
                                                                    const std::string& trusted_pem,
                                                                    const TlsPolicy& policy);

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_TLS_TLS_BUNDLE_H_
