// Reads the SRV records in a DNS response.
#ifndef LOCKSTEP_SERVER_BOOTSTRAP_SRV_RECORDS_H_
#define LOCKSTEP_SERVER_BOOTSTRAP_SRV_RECORDS_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace lockstep::server {

// Returns "HOST:PORT" of each record, the preferred ones first. Hosts are in lower case.
// INVALID_ARGUMENT: the response is malformed.
absl::StatusOr<std::vector<std::string>> ParseSrvRecords(std::string_view answer);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BOOTSTRAP_SRV_RECORDS_H_
