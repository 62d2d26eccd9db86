// EtcdDatabase: a plain model of what etcd stores, and of what a restore makes of it.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_TOOLS_ETCD_DATABASE_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_TOOLS_ETCD_DATABASE_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "kv/proto/rpc.pb.h"
#include "workloads/cluster/conformance/tools/bolt_builder.h"

namespace lockstep::mixed {

struct EtcdDatabase final {
  struct Row final {
    int64_t revision = 0;
    int64_t sub = 0;
    mvccpb::KeyValue version{};  // of a deletion, only the key
  };

  // Its compaction is scheduled, and has removed nothing yet.
  static EtcdDatabase Draw(Script& script);

  void Restore(int64_t bump);
  BoltContent Buckets() const;

  std::vector<Row> rows;
  int64_t revision = 1;
  int64_t compacted = 0;
  std::map<int64_t, int64_t> leases;                      // their TTLs
  std::map<std::string, std::vector<std::string>> users;  // their roles
  BoltContent others;                                     // which a restore keeps as they are
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_TOOLS_ETCD_DATABASE_H_
