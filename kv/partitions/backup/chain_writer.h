// ChainWriter: adds files to an incremental backup, and holds the history for the next one.
#ifndef LOCKSTEP_KV_PARTITIONS_BACKUP_CHAIN_WRITER_H_
#define LOCKSTEP_KV_PARTITIONS_BACKUP_CHAIN_WRITER_H_

#include "kv/partitions/backup/chain.h"

namespace lockstep::ranges {

struct AddedLink final {
  ChainLink link;
  uint64_t changes = 0;
  std::string hold;
};

// Borrows its arguments.
class ChainWriter final {
 public:
  ChainWriter(Client& client, const ChainStore& store, runtime::Random& random, Duration hold_ttl)
      : client_(client), store_(store), random_(random), hold_ttl_(hold_ttl) {}

  // Adds one file, up to the present. It may be called again after any error. FAILED_PRECONDITION
  // and OUT_OF_RANGE: this cluster cannot continue the chain. Suspends.
  absl::StatusOr<AddedLink> Extend(Fiber& fiber);

 private:
  using WritePage = absl::FunctionRef<absl::Status(const std::vector<Change>&)>;

  absl::Status FindLast(Fiber& fiber);
  absl::StatusOr<ChangeFileHeader> NextHeader(Fiber& fiber);
  absl::Status CopyRows(Fiber& fiber, const ChangeFileHeader& header, WritePage write);
  absl::Status CopyChanges(Fiber& fiber, const ChangeFileHeader& header, WritePage write);
  absl::Status HoldFrom(Fiber& fiber, const ChangeFileHeader& header);

  Client& client_;
  const ChainStore& store_;
  runtime::Random& random_;
  const Duration hold_ttl_;
  std::optional<ChangeFileHeader> last_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_BACKUP_CHAIN_WRITER_H_
