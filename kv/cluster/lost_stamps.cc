#include "kv/cluster/lost_stamps.h"

#include <algorithm>
#include <limits>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/backup/history_calls.h"
#include "kv/cluster/clock_poll.h"
#include "kv/partitions/partitions.h"

namespace lockstep::system {
namespace {

constexpr Duration kLostStampsTimeout = Seconds(2);
// Each election has put the old oracle up to 3 s ahead of the clocks, for half a minute.
constexpr Duration kOldOracleLead = Seconds(6);

absl::StatusOr<std::vector<SystemRow>> ReadLostRows(Fiber& fiber, replica::Replica& leader) {
  return RowsOfAnswer(leader.Query(fiber, RowsQuery(kLostStampsPrefix),
                                   replica::Consistency::kSerializable,
                                   fiber.now() + kLostStampsTimeout));
}

// Sets it first if the interval is open.
absl::StatusOr<ranges::Stamp> EndOfInterval(Fiber& fiber, replica::Replica& leader,
                                            const SystemRow& row, ranges::Stamp next,
                                            bool may_jump) {
  const ranges::Stamp stored = ranges::ParseNumber(row.value).value_or(0);
  if (stored != ranges::kNewest) return stored;
  ASSIGN_OR_RETURN(const WallTime now,
                   PollClocks(fiber, leader, {std::numeric_limits<int64_t>::max()}));
  if (now.ns == 0) return absl::UnavailableError("no majority has told its time");
  const ranges::Stamp end = std::max(next + 1, (may_jump ? now.ns : next) + kOldOracleLead.count());
  const SystemChange change{{{row.key, absl::StrCat(end)}, {kCatalogKey, ""}}};
  ASSIGN_OR_RETURN(
      const bool is_closed,
      TookEffect(leader.Propose(fiber, ChangeIfUnchangedCommand(change, row.key, row.revision),
                                fiber.now() + kLostStampsTimeout, machine::Purpose::kUpkeep)));
  if (!is_closed) return absl::AbortedError("an earlier proposal has set the end");
  return end;
}

}  // namespace

void AddLostStamps(ranges::Stamp after, ranges::Stamp before, SystemChange& change) {
  change.puts.emplace_back(absl::StrCat(kLostStampsPrefix, std::max(after, kFirstStamp)),
                           absl::StrCat(before));
}

absl::StatusOr<ranges::Stamp> SkipLostStamps(Fiber& fiber, replica::Replica& leader,
                                             ranges::Stamp next, bool may_jump) {
  ASSIGN_OR_RETURN(const std::vector<SystemRow> rows, ReadLostRows(fiber, leader));
  for (const SystemRow& row : rows) {
    ASSIGN_OR_RETURN(const ranges::Stamp end, EndOfInterval(fiber, leader, row, next, may_jump));
    next = std::max(next, end);
  }
  return next;
}

absl::Status NoteLateJump(Fiber& fiber, replica::Replica& leader, ranges::Stamp from,
                          ranges::Stamp to) {
  ASSIGN_OR_RETURN(const std::vector<SystemRow> rows, ReadLostRows(fiber, leader));
  if (rows.empty()) return absl::OkStatus();
  SystemChange change{{{kCatalogKey, ""}}};
  AddLostStamps(from, to, change);
  return TookEffect(leader.Propose(fiber, ChangeCommand(change), fiber.now() + kLostStampsTimeout,
                                   machine::Purpose::kUpkeep))
      .status();
}

absl::StatusOr<uint64_t> LostStamps::Id(Fiber& fiber, uint64_t expected, MonoTime deadline) {
  if (id_ == 0) {
    const bool is_current = expected == 0 || follower_.main().CatchUp(fiber, deadline).ok();
    const auto history = replica::HistoryOf(fiber, follower_.main(), deadline);
    if (history.ok() && history->has_begun()) id_ = history->id;
    if (id_ == 0 && expected != 0 && !(is_current && history.ok()))
      return ranges::Unavailable("this node cannot read the main keyspace: ask another node");
  }
  if (expected == 0 || expected == id_) return id_;
  const std::string own = id_ == 0 ? "a new history" : absl::StrCat("history ", id_);
  return absl::OutOfRangeError(
      absl::StrCat("the position is of history ", expected, ", and this is ", own,
                   ": the cluster was restored or replaced, so start again from a scan"));
}

bool LostStamps::MayBeLost(ranges::Stamp stamp) const {
  return std::ranges::any_of(follower_.catalog().lost_stamps, [&](const auto& lost) {
    return lost.first < stamp && stamp < lost.second;
  });
}

absl::Status LostStamps::CheckNotLost(Fiber& fiber, ranges::Stamp stamp, const char* what,
                                      MonoTime deadline) {
  if (!MayBeLost(stamp)) return absl::OkStatus();
  // This node may not have heard of the interval's end yet.
  if (!follower_.Sync(fiber, deadline).ok())
    return ranges::Unavailable("this node cannot read the system group: ask another node");
  if (!MayBeLost(stamp)) return absl::OkStatus();
  return absl::OutOfRangeError(
      absl::StrCat(what, " ", stamp,
                   " is from before the cluster was restored, and its backup was not complete up "
                   "to it: start again from a scan at the present"));
}

}  // namespace lockstep::system
