// Conversion: rewrites every file of a stopped node that has user data, one file at a time.
#ifndef LOCKSTEP_FRAMEWORK_ENCRYPTION_CONVERSION_H_
#define LOCKSTEP_FRAMEWORK_ENCRYPTION_CONVERSION_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/encryption/file_rewriter.h"
#include "framework/log/log_format.h"
#include "framework/runtime/environment.h"

namespace lockstep::encryption {

// Each file says which key it is under, so a conversion needs no record of its progress, and may
// follow an interrupted one that had another target. All methods suspend.
class Conversion final {
 public:
  // Lists the files and changes nothing. FAILED_PRECONDITION: a part of the directory is missing
  // and would be left under a dropped key, or the directory has a newer format.
  static absl::StatusOr<Conversion> Survey(Fiber& fiber, runtime::Disk& disk,
                                           const std::string& store_name);

  // RESOURCE_EXHAUSTED: the disk has no room for the largest file and for the growth of all.
  absl::Status CheckSpace(Fiber& fiber) const;
  // Marks the shards as encrypted before the first file is, and as plaintext after the last.
  // Durable on return.
  absl::Status Run(Fiber& fiber, const FileRewriter& rewriter, runtime::Trace& trace) const;

 private:
  enum class Kind : uint8_t { kSegment, kStoreFile, kRecordFile };
  struct File final {
    Kind kind;
    std::string path;
    uint64_t bytes = 0;
    replica::LogIdentity log{};  // of a segment
    uint64_t sequence = 0;       // of a segment
  };

  explicit Conversion(runtime::Disk& disk) : disk_(disk) {}
  absl::Status SurveyShard(Fiber& fiber, ShardId shard, const std::string& store_name);
  absl::Status SurveyLog(Fiber& fiber, const std::string& path, const replica::LogIdentity& log);
  absl::Status SurveyFiles(Fiber& fiber, const std::string& path, Kind kind);
  absl::StatusOr<std::vector<std::string>> Enter(Fiber& fiber, const std::string& path);
  absl::Status Add(Fiber& fiber, File file);
  absl::Status MarkShards(Fiber& fiber, bool is_encrypted) const;
  absl::Status SyncDirectories(Fiber& fiber) const;
  static absl::Status Convert(Fiber& fiber, const FileRewriter& rewriter, const File& file);

  runtime::Disk& disk_;
  std::vector<std::string> shards_;
  std::vector<std::string> directories_;
  std::vector<File> files_;
  uint64_t bytes_ = 0;
  // Temporary ones, which are deleted instead.
  std::vector<std::string> leftover_files_;
  std::vector<std::string> leftover_directories_;
};

}  // namespace lockstep::encryption

#endif  // LOCKSTEP_FRAMEWORK_ENCRYPTION_CONVERSION_H_
