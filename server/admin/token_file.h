// Bearer tokens in files.
#ifndef LOCKSTEP_SERVER_ADMIN_TOKEN_FILE_H_
#define LOCKSTEP_SERVER_ADMIN_TOKEN_FILE_H_

#include <string>

#include "absl/status/statusor.h"

namespace lockstep::server {

// The first line of a file; "-": of standard input. INVALID_ARGUMENT.
absl::StatusOr<std::string> ReadToken(const std::string& file);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_ADMIN_TOKEN_FILE_H_
