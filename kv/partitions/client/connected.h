// How the client of the partitions uses a cluster connection.
#ifndef LOCKSTEP_KV_PARTITIONS_CLIENT_CONNECTED_H_
#define LOCKSTEP_KV_PARTITIONS_CLIENT_CONNECTED_H_

#include <optional>

#include "client/connection.h"
#include "kv/partitions/client/client.h"

namespace lockstep::ranges {

// The whole cluster as one endpoint: the connection chooses the member. From the first call on,
// `*is_seen` says whether any member was reached. Both are borrowed.
Endpoints EndpointsOver(client::Connection& connection, std::optional<bool>* is_seen = nullptr);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_CLIENT_CONNECTED_H_
