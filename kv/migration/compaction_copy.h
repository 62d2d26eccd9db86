// CompactionCopy: compacts the target of an import wherever its source is compacted. Otherwise the
// target would keep every version, and reach its quota.
#ifndef LOCKSTEP_KV_MIGRATION_COMPACTION_COPY_H_
#define LOCKSTEP_KV_MIGRATION_COMPACTION_COPY_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "kv/migration/steady_client.h"

namespace lockstep::kv {

// Borrows its arguments.
class CompactionCopy final {
 public:
  CompactionCopy(SteadyClient& source, SteadyClient& target,
                 const std::function<void(std::string)>& say)
      : source_(source), target_(target), say_(say) {}

  // Call it often. The target has the source's `revision`, and `bytes` were copied since the last
  // call. If the target does not let this user compact, that is only said. Suspends every 2 s or
  // 1 MiB.
  absl::Status NoteCopied(Fiber& fiber, int64_t revision, size_t bytes);

 private:
  // The two clusters count their revisions differently.
  struct Checkpoint final {
    int64_t source = 0;
    int64_t target = 0;
  };

  absl::Status Update(Fiber& fiber, int64_t revision);

  SteadyClient& source_;
  SteadyClient& target_;
  const std::function<void(std::string)>& say_;
  std::deque<Checkpoint> checkpoints_;  // that the source still has, oldest first
  size_t bytes_ = 0;                    // since the last Update
  MonoTime due_;
  bool is_refused_ = false;  // by the target
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_MIGRATION_COMPACTION_COPY_H_
