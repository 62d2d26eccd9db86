// One file of an incremental backup (docs/formats.md, "Incremental backups").
#ifndef LOCKSTEP_KV_PARTITIONS_BACKUP_CHANGE_FILE_H_
#define LOCKSTEP_KV_PARTITIONS_BACKUP_CHANGE_FILE_H_

#include <functional>
#include <string>
#include <vector>

#include "framework/runtime/byte_source.h"
#include "kv/partitions/client/client.h"

namespace lockstep::ranges {

struct ChangeFileHeader final {
  uint64_t chain = 0;  // drawn for the first file
  uint64_t cluster = 0;
  Stamp after = 0;  // 0: the file is a full scan
  Stamp until = 0;
};

// Returns the bytes of a file piece by piece. Call Begin first, and End last.
class ChangeFileWriter final {
 public:
  std::string Begin(const ChangeFileHeader& header);
  // REQUIRES: they are at most one page of the feed or of a scan.
  std::string Add(const std::vector<Change>& changes);
  std::string End() { return Frame(""); }
  // A record with any body.
  std::string Frame(std::string_view body);

 private:
  uint64_t checksum_ = 0;
};

// May suspend.
using TakeChange = std::function<absl::Status(Change)>;

// Borrows the file. The methods suspend. DATA_LOSS: the file is corrupt or truncated.
class ChangeFileReader final {
 public:
  explicit ChangeFileReader(runtime::ByteSource& file) : file_(file) {}

  // FAILED_PRECONDITION: the file has a newer format.
  absl::StatusOr<ChangeFileHeader> ReadHeader(Fiber& fiber);
  // Reads to the end. REQUIRES: ReadHeader has succeeded.
  absl::Status ReadChanges(Fiber& fiber, const TakeChange& take);

 private:
  absl::StatusOr<std::string> ReadBytes(Fiber& fiber, uint64_t count);
  absl::StatusOr<std::string> ReadFrame(Fiber& fiber);
  absl::Status Corrupt(const char* why) const;

  runtime::ByteSource& file_;
  ChangeFileHeader header_;
  uint64_t offset_ = 0;
  uint64_t checksum_ = 0;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_BACKUP_CHANGE_FILE_H_
