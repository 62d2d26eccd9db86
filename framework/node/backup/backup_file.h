// The backup format: all groups of a node as one stream of checksummed records (docs/formats.md,
// "Backups"). It holds rows and log entries, so it does not depend on the state machines.
#ifndef LOCKSTEP_FRAMEWORK_NODE_BACKUP_BACKUP_FILE_H_
#define LOCKSTEP_FRAMEWORK_NODE_BACKUP_BACKUP_FILE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/members/member_list.h"
#include "framework/node/group_host.h"
#include "framework/raft/entry.h"
#include "framework/wire/frames.h"

namespace lockstep::replica {

// Writers put about this many bytes of rows or entries into one record.
inline constexpr size_t kBackupRecordBytes = size_t{256} * 1024;

// Takes the next bytes of a backup. May suspend.
using BackupOutput = std::function<absl::Status(Fiber&, std::string_view bytes)>;
// Returns the next bytes of a backup, or an empty string at its end. May suspend.
using BackupInput = std::function<absl::StatusOr<std::string>(Fiber&)>;

struct BackupGroup final {
  GroupId id;
  std::optional<HostedGroup> hosted;  // set if the group was opened at run time
};

// The first record of a backup.
struct BackupManifest final {
  uint64_t id = 0;      // random
  std::string service;  // BackupOptions::service
  ClusterId cluster;
  NodeId node;
  uint32_t shards = 1;
  WallTime created;
  // An offline backup comes from a stopped member, whose groups may lag behind the cluster.
  bool is_offline = false;
  // The result of BackupOptions::prepare; 0 in an offline backup.
  int64_t timestamp = 0;
  MemberList members;
  std::vector<BackupGroup> groups;            // in the order of their records
  std::optional<ClusterId> public_cluster{};  // what clients see; without it, `cluster`
};

// A part of one group: rows of its state, or log entries that follow the state. All rows of a group
// come before its entries.
struct BackupChunk final {
  GroupId group;
  std::vector<wire::SnapshotRow> rows{};
  std::vector<raft::Entry> entries{};  // commands and no-ops
};

std::string EncodeBackupChunk(const BackupChunk& chunk);

// Call Begin, then Add for each chunk, then Finish. They suspend and return the output's errors.
class BackupWriter final {
 public:
  explicit BackupWriter(BackupOutput output) : output_(std::move(output)) {}

  absl::Status Begin(Fiber& fiber, const BackupManifest& manifest);
  // `chunk` is a result of EncodeBackupChunk. OUT_OF_RANGE: it exceeds 2 GiB.
  absl::Status Add(Fiber& fiber, std::string_view chunk);
  absl::Status Finish(Fiber& fiber);

 private:
  absl::Status WriteRecord(Fiber& fiber, std::string_view body);

  BackupOutput output_;
  uint64_t checksum_ = 0;  // of the previous record
};

// What a reader has seen of one group.
struct BackupGroupSummary final {
  uint64_t rows = 0;
  uint64_t entries = 0;
  uint64_t bytes = 0;
  // Of the last entry, whether it is applied to the rows or follows them.
  raft::Index last_index;
  WallTime last_time;
};

// Holds one record in memory. Methods with a Fiber suspend. DATA_LOSS: the backup is corrupt or
// truncated. Other errors are the input's.
class BackupReader final {
 public:
  // Reads the manifest. FAILED_PRECONDITION: the input is not a backup, or has a newer format.
  static absl::StatusOr<BackupReader> Open(Fiber& fiber, BackupInput input);

  // Returns nothing at the end of the backup, which is then verified.
  absl::StatusOr<std::optional<BackupChunk>> Next(Fiber& fiber);
  // Reads and verifies the rest.
  absl::Status Verify(Fiber& fiber);

  const BackupManifest& manifest() const { return manifest_; }
  // In the order of the manifest's groups.
  const std::vector<BackupGroupSummary>& summaries() const { return summaries_; }

 private:
  explicit BackupReader(BackupInput input) : input_(std::move(input)) {}

  // Returns fewer bytes only at the end of the input.
  absl::StatusOr<std::string> Take(Fiber& fiber, size_t bytes);
  absl::StatusOr<std::string> ReadRecord(Fiber& fiber);
  bool Count(const BackupChunk& chunk);
  absl::Status Corrupt(const char* problem) const;

  BackupInput input_;
  std::string buffer_;
  uint64_t offset_ = 0;    // of buffer_
  uint64_t checksum_ = 0;  // of the previous record
  BackupManifest manifest_;
  std::vector<BackupGroupSummary> summaries_;
  size_t position_ = 0;  // of the last chunk's group
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_BACKUP_BACKUP_FILE_H_
