// GroupRecords: the file GROUPS, with the hosted groups of one shard.
//
// A group is recorded before it is opened. So a restart opens it without asking anybody, and the
// repair of a damaged log knows every group whose vote may be lost.
#ifndef LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_GROUP_RECORDS_H_
#define LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_GROUP_RECORDS_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/node/directory/twin_file.h"
#include "framework/node/group_host.h"

namespace lockstep::replica {

// The file's body (docs/formats.md), and back. DATA_LOSS: malformed.
std::string EncodeHostedGroups(const std::vector<HostedGroup>& groups);
absl::StatusOr<std::vector<HostedGroup>> DecodeHostedGroups(std::string_view body);

// Owned by the Shard. Methods with a Fiber suspend; one fiber at a time calls them.
class GroupRecords final {
 public:
  GroupRecords(runtime::Disk& disk, const std::string& directory)
      : file_(disk, directory + "/GROUPS") {}

  absl::Status Load(Fiber& fiber);
  // Durable on return. RESOURCE_EXHAUSTED: the disk or the file is full. REQUIRES: they are new.
  absl::Status Add(Fiber& fiber, const std::vector<HostedGroup>& groups);

  const std::vector<HostedGroup>& groups() const { return groups_; }
  TwinFile& file() { return file_; }

 private:
  TwinFile file_;
  std::vector<HostedGroup> groups_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_DIRECTORY_GROUP_RECORDS_H_
