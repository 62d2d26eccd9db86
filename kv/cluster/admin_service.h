// AdminService: the gRPC service lockstep.admin.v1.Admin (kv/cluster/proto/admin.proto).
#ifndef LOCKSTEP_KV_CLUSTER_ADMIN_SERVICE_H_
#define LOCKSTEP_KV_CLUSTER_ADMIN_SERVICE_H_

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "framework/edge/grpc/grpc_service.h"
#include "framework/node/backup/backup_scheduler.h"
#include "kv/cluster/catalog_follower.h"
#include "kv/cluster/keyspace_ports.h"
#include "kv/partitions/partitions.h"

namespace lockstep::admin::v1 {
class CreateKeyspaceRequest;
class ListResponse;
}  // namespace lockstep::admin::v1

namespace lockstep::system {

// All groups of a shard fit into its file GROUPS.
inline constexpr size_t kKeyspacesMax = 32;
inline constexpr size_t kPartitionsMax = 256;  // at their creation

inline constexpr size_t kBackupSchedulesMax = 16;

// Has no state of its own. Used on shard 0.
class AdminService final {
 public:
  // The references are borrowed.
  struct Parts final {
    CatalogFollower& follower;
    const KeyspacePorts& ports;
    ranges::Partitions& partitions;
    ClusterId cluster;
    Duration request_timeout;
    Duration transaction_lifetime;
    runtime::Trace* trace = nullptr;  // for warnings
    const replica::BackupScheduler* backups = nullptr;
    bool sets_first_factor = true;  // SystemOptions::creates_partitions
  };

  explicit AdminService(const Parts& parts) : parts_(parts) {}

  void Register(edge::GrpcRegistry& registry);

 private:
  absl::Status CreateKeyspace(Fiber& fiber, const admin::v1::CreateKeyspaceRequest& request,
                              MonoTime deadline);
  absl::Status CreateClosedKeyspace(Fiber& fiber, const admin::v1::CreateKeyspaceRequest& request,
                                    MonoTime deadline);
  // Adds the keyspace to the catalog. Without a port, an unfinished one of that name will do.
  absl::Status AddToCatalog(Fiber& fiber, const admin::v1::CreateKeyspaceRequest& request,
                            bool has_port, MonoTime deadline);
  // Warns if the main keyspace requires authentication.
  void WarnOfOpenPort(Fiber& fiber, const std::string& keyspace, const char* advice);
  absl::Status CreatePartitions(Fiber& fiber, const std::vector<std::string>& bounds,
                                MonoTime deadline);
  absl::Status SetConfig(Fiber& fiber, const std::string& name, const std::string& value,
                         MonoTime deadline);
  // The settings "off" remove the schedule.
  absl::Status SetBackupSchedule(Fiber& fiber, const std::string& name, const std::string& settings,
                                 MonoTime deadline);
  absl::Status List(Fiber& fiber, const std::string& prefix, MonoTime deadline,
                    admin::v1::ListResponse& response);
  // So that the first request after a creation finds them. Gives up in silence.
  void AwaitLeaders(Fiber& fiber, MonoTime deadline);

  Parts parts_;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_ADMIN_SERVICE_H_
