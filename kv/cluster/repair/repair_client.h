// The client's side of `lockstep admin partitions repair`: chooses the copies, and moves the rows.
#ifndef LOCKSTEP_KV_CLUSTER_REPAIR_REPAIR_CLIENT_H_
#define LOCKSTEP_KV_CLUSTER_REPAIR_REPAIR_CLIENT_H_

#include <functional>
#include <string>

#include "client/connection.h"
#include "framework/node/backup/backup_file.h"

namespace lockstep::system {

struct RepairOptions final {
  // Null, or opens an online backup of this cluster, once for each pass over it. It supplies the
  // keys of which no survivor has a newer copy. May suspend.
  std::function<absl::StatusOr<replica::BackupReader>(Fiber&)> open_backup{};
  // The flags that would pass the cluster's newest scheduled backup. If they are set without
  // `open_backup`, the repair is refused, because it could lose writes that the backup has.
  std::string unused_backup{};
  // Keys without any copy start empty. Otherwise their partition is left as it is.
  bool allows_missing_ranges = false;
  bool is_dry_run = false;
  // Takes a sentence for the operator.
  std::function<void(const std::string&)> report{};
};

// Repairs each lost partition, and continues interrupted repairs. One that fails does not stop the
// others; the error names it. FAILED_PRECONDITION: the operator has to act first. Suspends.
absl::Status RepairPartitions(Fiber& fiber, client::Connection& cluster,
                              const RepairOptions& options);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_REPAIR_REPAIR_CLIENT_H_
