// When certificates expire.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_TLS_TLS_EXPIRY_H_
#define LOCKSTEP_FRAMEWORK_EDGE_TLS_TLS_EXPIRY_H_

#include <optional>

#include "framework/base/time.h"
#include "framework/edge/tls/tls_context.h"
#include "framework/edge/tls/tls_handles.h"

namespace lockstep::edge {

WallTime ValidUntil(const X509* certificate);

// When the CAs expire that the credentials depend on: the intermediates of their chain, and the
// last trusted one that has signed it. If none has, the last of all trusted ones counts, since a
// bundle may keep CAs that nobody uses. Nothing: there are no CAs.
std::optional<WallTime> AuthorityValidUntil(const TlsCredentials& credentials);

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_TLS_TLS_EXPIRY_H_
