// Endpoints that a domain's SRV records name, as etcd's --discovery-srv finds them.
#ifndef LOCKSTEP_CLI_DISCOVERY_H_
#define LOCKSTEP_CLI_DISCOVERY_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace lockstep::cli {

// "https://HOST:PORT" of _etcd-client-ssl._tcp.DOMAIN, then "http://HOST:PORT" of
// _etcd-client._tcp.DOMAIN unless `only_tls`; both with -SERVICE if that is given. NOT_FOUND: there
// are none. Blocks.
absl::StatusOr<std::vector<std::string>> DiscoverBlocking(const std::string& domain,
                                                          const std::string& service,
                                                          bool only_tls);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_DISCOVERY_H_
