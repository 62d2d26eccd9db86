// Keeps etcd from starting with an empty store on a Lockstep data directory.
#ifndef LOCKSTEP_SERVER_DIRECTORY_ETCD_FENCE_H_
#define LOCKSTEP_SERVER_DIRECTORY_ETCD_FENCE_H_

#include <string>

#include "absl/status/status.h"

namespace lockstep::server {

// etcd keeps its data in a directory of this name, and fails if a regular file is there.
inline constexpr char kEtcdFenceName[] = "member";

// Creates that file in `data_dir` unless it exists. FAILED_PRECONDITION: etcd has run here and its
// directory is in the way; nothing is removed. Blocks.
absl::Status FenceOutEtcdBlocking(const std::string& data_dir);

// FAILED_PRECONDITION: the directory has only etcd's data. A node that began with an empty store
// beside it would look as if all keys were lost.
absl::Status CheckIsNotEtcdsBlocking(const std::string& data_dir);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_DIRECTORY_ETCD_FENCE_H_
