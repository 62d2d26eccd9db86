// ChangeQuery: what was changed from a revision on, as the store has it. What watches read.
#ifndef LOCKSTEP_KV_STATE_WATCH_CHANGE_QUERY_H_
#define LOCKSTEP_KV_STATE_WATCH_CHANGE_QUERY_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/mvcc/record.h"
#include "kv/state/mvcc/revision_gap.h"
#include "kv/state/watch/recent_changes.h"

namespace lockstep::kv {

struct ChangeQuery final {
  // The first revision that is wanted; beyond the newest one: none is, and the page says how far
  // the store has come.
  int64_t from = 0;
  // Whole revisions are read until they have about so many bytes.
  uint64_t bytes_max = 0;
  // Of these keys alone, as requests name them (KeyRange).
  std::string key{'\0'};
  std::string range_end{'\0'};
  // With the versions that were replaced or deleted.
  bool wants_previous = false;
  // From one who has read everything before `from` and will go on so: what is compacted meanwhile
  // is kept for it (recent_changes.h).
  bool follows = false;
  // A revision whose events need more memory than this is read in parts, each a page of its own.
  // 0: never.
  uint64_t part_bytes_max = 0;
  // To read the next part of revision `from`: ChangePage::next_sub of the part before.
  int64_t from_sub = 0;
  // Tells the followers of one node apart: 0 for shard 0, and from 1 for the client threads.
  uint8_t follower = 0;
};

// One change, and the row of its prev_kv (FindPrevKv): empty if there was none, it was not asked
// for or it is compacted.
struct FoundChange final {
  Revision revision;
  std::string_view row;       // DecodeChange
  std::string_view previous;  // DecodeChange, at the change's own `previous`
};

// What a query found.
struct ChangePage final {
  int64_t head = 0;  // the newest revision
  int64_t compacted = 0;
  int64_t rights = 0;  // another number than before: users or their rights have changed
  // Refused: the query began before `compacted`, and what it wants is gone.
  bool is_compacted = false;
  // Everything from `from` up to this revision was looked at. Less than `head`: there is more.
  int64_t done = 0;
  std::vector<FoundChange> changes;
  // Not 0: the page is a part of revision `from`, and not the last one.
  int64_t next_sub = 0;
  RevisionGap gap{};
};

std::string EncodeChangeQuery(const ChangeQuery& query);
// Refers into `body`, which is the response of an Outcome.
absl::StatusOr<ChangePage> DecodeChangePage(std::string_view body);

// Answers an encoded query with an outcome. Suspends.
absl::StatusOr<std::string> ExecuteChangeQuery(Fiber& fiber, const machine::StoreView& view,
                                               RecentChanges& recent, std::string_view body);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_WATCH_CHANGE_QUERY_H_
