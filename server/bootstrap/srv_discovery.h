// --discovery-srv: the initial members come from DNS SRV records, as in etcd.
#ifndef LOCKSTEP_SERVER_BOOTSTRAP_SRV_DISCOVERY_H_
#define LOCKSTEP_SERVER_BOOTSTRAP_SRV_DISCOVERY_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/node/config/node_config.h"

namespace lockstep::server {

// Asks the system's resolver, and returns as ParseSrvRecords. A name without records is no error.
// UNAVAILABLE: no DNS server gave an answer. Blocks.
absl::StatusOr<std::vector<std::string>> LookUpSrvBlocking(const std::string& name);

// ParseNodeConfig, with the targets of _etcd-server[-ssl][-SERVICE]._tcp.DOMAIN as the members.
// UNAVAILABLE: the records are missing or do not name this member, which may change. Blocks.
absl::StatusOr<replica::NodeConfig> DiscoverConfigBlocking(replica::NodeSettings settings,
                                                           const std::string& domain,
                                                           const std::string& service);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BOOTSTRAP_SRV_DISCOVERY_H_
