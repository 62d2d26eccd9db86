// Looks up DNS SRV records with the system resolver.
#ifndef LOCKSTEP_SERVER_BOOTSTRAP_SRV_RECORDS_H_
#define LOCKSTEP_SERVER_BOOTSTRAP_SRV_RECORDS_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace lockstep::server {

// Returns "HOST:PORT" of each record, the preferred ones first, or nothing if the name has none.
// UNAVAILABLE: no DNS server gave an answer. INVALID_ARGUMENT: the answer is malformed. Blocks.
absl::StatusOr<std::vector<std::string>> LookUpSrvBlocking(const std::string& name);

// The same for the bytes of a DNS response. Hosts are in lower case.
absl::StatusOr<std::vector<std::string>> ParseSrvRecords(std::string_view answer);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BOOTSTRAP_SRV_RECORDS_H_
