// CompactionSchedule: when old revisions are compacted without being asked, and which.
//
// As etcd's --auto-compaction-mode. By time: every hour, or every retention if that is shorter, up
// to the revision that was current a retention ago. By number: every five minutes, all but the
// newest so many.
#ifndef LOCKSTEP_KV_COMPACTION_SCHEDULE_H_
#define LOCKSTEP_KV_COMPACTION_SCHEDULE_H_

#include <cstdint>
#include <deque>
#include <optional>

#include "framework/base/time.h"
#include "kv/state/mvcc/revision.h"

namespace lockstep::kv {

// At most one of them is more than 0; none: nothing is compacted by itself.
struct CompactionPolicy final {
  Duration retention{0};  // for so long every state can be read
  int64_t revisions = 0;  // so many states before the newest one can be read

  bool is_on() const { return retention > Duration(0) || revisions > 0; }
};

// Knows only what it was told itself. Whoever begins a schedule, after a restart say, compacts
// nothing for a retention.
//
// Invariant: history_ rises in time and revision. A value.
class CompactionSchedule final {
 public:
  // REQUIRES: policy.is_on().
  CompactionSchedule(const CompactionPolicy& policy, MonoTime now);

  // How long to wait between two calls of Due.
  Duration pause() const { return pause_; }
  // The key space has reached `revision`, or is further. Returns what is to be compacted now.
  std::optional<int64_t> Due(MonoTime now, int64_t revision);
  // That was done, by whomever.
  void Compacted(MonoTime now, int64_t revision);

 private:
  struct Known final {
    MonoTime at;
    int64_t revision = 0;
  };

  // The newest revision that was current a retention ago, as far as is known.
  int64_t RevisionBefore(MonoTime now);

  CompactionPolicy policy_;
  Duration period_;  // between two compactions
  Duration pause_;
  MonoTime last_;  // compaction; at first: the beginning
  int64_t compacted_ = kFirstRevision;
  std::deque<Known> history_;  // with a retention: the newest before it, and what came since
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_COMPACTION_SCHEDULE_H_
