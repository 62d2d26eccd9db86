// Only the leader uses the backup targets, but any member may lead next.
#ifndef LOCKSTEP_SERVER_BACKUPS_TARGET_CHECK_H_
#define LOCKSTEP_SERVER_BACKUPS_TARGET_CHECK_H_

#include <string>

#include "framework/node/node_options.h"

namespace lockstep::server {

// Adds a health check that this member can use the directory of each schedule. It remembers their
// mount points in `data_dir`.
void AddBackupDirectoryCheck(const std::string& data_dir, replica::NodeOptions& options);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BACKUPS_TARGET_CHECK_H_
