// The module of a member with `--standby-of` and etcd's URLs. While the member leads, it follows
// etcd. On every member it reports the standby's state.
#ifndef LOCKSTEP_KV_STANDBY_STANDBY_MODULE_H_
#define LOCKSTEP_KV_STANDBY_STANDBY_MODULE_H_

#include <cstddef>

#include "client/client_settings.h"
#include "lockstep/module.h"

namespace lockstep::kv {

// Call it after the key-value service was configured with KvNodeOptions::awaits_etcd. In a cluster
// that is promoted or has data of its own, the module does nothing. The channel's largest message
// bounds the memory of a watch's response. The standby waits before a revision that would need more
// than `revision_memory_max` bytes.
void AddEtcdStandby(replica::NodeOptions& options, client::Settings etcd,
                    size_t revision_memory_max);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STANDBY_STANDBY_MODULE_H_
