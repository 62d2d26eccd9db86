// The files of an incremental backup: a full scan, and windows of the change feed that follow it.
//
// A file is named by its window, so concurrent writers never replace each other's files. They only
// leave branches, and any path from a full scan is a valid chain.
#ifndef LOCKSTEP_KV_PARTITIONS_BACKUP_CHAIN_H_
#define LOCKSTEP_KV_PARTITIONS_BACKUP_CHAIN_H_

#include <optional>
#include <string>
#include <vector>

#include "framework/backups/transfer.h"
#include "kv/partitions/backup/change_file.h"

namespace lockstep::ranges {

struct ChainStore final {
  backups::Target& target;
  backups::Key key;
};

struct ChainLink final {
  Stamp after = 0;  // 0: a full scan
  Stamp until = 0;

  std::string FileName() const;
  static std::optional<ChainLink> OfFileName(const std::string& name);
};

// The hold that keeps the history for the chain's next file.
std::string HoldNameOf(const ChangeFileHeader& header);

// RFC 3339, in UTC.
std::string TimeOfStamp(Stamp stamp);

// The files that lead to `at`, or with 0 to the newest one. Reads only names. NOT_FOUND: there is
// no file. DATA_LOSS: there is a gap. OUT_OF_RANGE: `at` is not covered. Suspends.
absl::StatusOr<std::vector<ChainLink>> FindChain(Fiber& fiber, const ChainStore& store, Stamp at);

// With a null `take` it reads only the header. The file's errors name it. Suspends.
absl::StatusOr<ChangeFileHeader> ReadLink(Fiber& fiber, const ChainStore& store,
                                          const ChainLink& link, const TakeChange& take);

// Verifies the files, and passes on the changes up to `at`, those of each key in order. Suspends.
absl::Status ReplayChain(Fiber& fiber, const ChainStore& store, const std::vector<ChainLink>& chain,
                         Stamp at, const TakeChange& take);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_BACKUP_CHAIN_H_
