// Runs the requests of get, put and del on the partitions, for --keyspace partitions.
#ifndef LOCKSTEP_CLI_PARTITIONS_ETCD_REQUESTS_H_
#define LOCKSTEP_CLI_PARTITIONS_ETCD_REQUESTS_H_

#include <string>

#include "cli/kv/kv_requests.h"
#include "cli/partitions/ranges_session.h"

namespace lockstep::cli {

// Each prints as `lockstep ranges` does, and returns the exit code. A field that the partitions
// cannot honor is a usage error. They block.
int RunInPartitions(const std::string& what, const RangesFlags& flags,
                    const etcdserverpb::RangeRequest& request);
int RunInPartitions(const std::string& what, const RangesFlags& flags,
                    const etcdserverpb::PutRequest& request);
int RunInPartitions(const std::string& what, const RangesFlags& flags,
                    const etcdserverpb::DeleteRangeRequest& request);
// Only puts and deletions, without comparisons.
int RunInPartitions(const std::string& what, const RangesFlags& flags,
                    const etcdserverpb::TxnRequest& request);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_PARTITIONS_ETCD_REQUESTS_H_
