#include "kv/undo/archived_history.h"

#include <map>
#include <ranges>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"

namespace lockstep::undo {
namespace {

// Below etcd's limit of operations in a transaction. Each answer may have a large value.
constexpr size_t kValuesComparedAtOnce = 32;

}  // namespace

absl::StatusOr<int64_t> ArchivedHistory::CheckIsSameCluster(Fiber& fiber) {
  const int64_t end = archived_.changes.end();
  if (partitions_ != nullptr) {
    ASSIGN_OR_RETURN(const bool is_same,
                     partitions_->HadNewest(fiber, archived_.changes.keys(), end));
    // A scan reads up to its own present, and later writes are checked from there on.
    if (is_same) return ranges::kNewest;
  } else {
    ASSIGN_OR_RETURN(const KeyspaceState live, keyspace_->ReadState(fiber, end));
    if (live.present.revision >= end &&
        (live.asked_time_ms == 0 || live.asked_time_ms == archived_.end_time_ms))
      return live.present.revision;
  }
  return absl::FailedPreconditionError(
      absl::StrCat("the log archive differs from this cluster at ", live_.Describe({end}),
                   ", so a copy of the cluster has written it. Name the target of this cluster's "
                   "schedule"));
}

absl::Status ArchivedHistory::AddLiveChanges(Fiber& fiber, int64_t until) {
  const auto scan = [&](Window window, Visitor visit) {
    return live_.Scan(fiber, archived_.request.span, window, visit);
  };
  const int64_t end = archived_.changes.end();
  const absl::StatusOr<int64_t> newest = CheckIsSameCluster(fiber);
  absl::Status extended =
      newest.ok() ? archived_.changes.Extend(scan, until, *newest) : newest.status();
  if (!absl::IsOutOfRange(extended)) return extended;
  return absl::OutOfRangeError(absl::StrCat(
      "the history is compacted beyond ", live_.Describe({end}),
      ", where the log archive ended when it was read. Run the command again. If this repeats, ",
      partitions_ != nullptr ? "raise partitions/history-seconds" : "pause the compactions",
      ", and check the archive with `lockstep doctor`"));
}

absl::Status ArchivedHistory::FindEndedLeases(Fiber& fiber) {
  std::map<int64_t, bool> is_alive;
  for (ChangedKey& key : archived_.changes.keys() | std::views::values) {
    if (!key.old || key.old->lease == 0) continue;
    if (!is_alive.contains(key.old->lease)) {
      ASSIGN_OR_RETURN(is_alive[key.old->lease], keyspace_->HasLease(fiber, key.old->lease));
    }
    key.old->lease_has_ended = !is_alive.at(key.old->lease);
  }
  return absl::OkStatus();
}

absl::Status ArchivedHistory::CompareValues(Fiber& fiber) {
  std::vector<ChangedKey*> existing;
  for (ChangedKey& key : archived_.changes.keys() | std::views::values) {
    key.has_old_value = false;
    if (key.old && !key.newest.is_deletion) existing.push_back(&key);
  }
  for (const auto some : existing | std::views::chunk(kValuesComparedAtOnce)) {
    std::vector<Write> writes;
    // No key is at that revision, so the answer only says whether the key has the value.
    for (const ChangedKey* const key : some)
      writes.push_back({key->key, key->old->value, key->lease, /*expected_revision=*/-1});
    ASSIGN_OR_RETURN(const std::vector<WriteState> states, live_.Check(fiber, writes));
    for (const auto& [key, state] : std::views::zip(some, states))
      key->has_old_value = state == WriteState::kDone;
  }
  return absl::OkStatus();
}

absl::Status ArchivedHistory::Scan(Fiber& fiber, const Span& span, Window window, Visitor visit) {
  if (!is_current_) {
    RETURN_IF_ERROR(AddLiveChanges(fiber, window.until));
    if (keyspace_ != nullptr) RETURN_IF_ERROR(FindEndedLeases(fiber));
    RETURN_IF_ERROR(CompareValues(fiber));
    is_current_ = true;
    marks::Reach({"undo.archive_used"});
  }
  CHECK_EQ(window.after, archived_.changes.after());
  for (const auto& [name, key] : archived_.changes.keys()) {
    if (span.Contains(name)) RETURN_IF_ERROR(visit(key));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::undo
