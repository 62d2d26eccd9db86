// MD5, for protocols that ask for it as a checksum. It is not a secure hash.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_TLS_MD5_H_
#define LOCKSTEP_FRAMEWORK_EDGE_TLS_MD5_H_

#include <optional>
#include <string>
#include <string_view>

#include "framework/fiber/scheduler.h"

namespace lockstep::edge {

// Returns 16 bytes, or nothing if OpenSSL has no MD5, as in FIPS mode. Yields within long inputs.
std::optional<std::string> Md5(Fiber& fiber, std::string_view bytes);

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_TLS_MD5_H_
