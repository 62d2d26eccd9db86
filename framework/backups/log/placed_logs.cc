#include "framework/backups/log/placed_logs.h"

#include <algorithm>
#include <ranges>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/fiber/parallel.h"

namespace lockstep::backups {
namespace {

// The member must have time to answer for its other groups after one has failed to catch up.
constexpr Duration kLogEndsTimeout = replica::kArchiveCatchUpTimeout * 3 / 2;
// One failed member must not delay the archive by a whole segment.
constexpr int kMembersAskedToCatchUp = 2;

}  // namespace

bool PlacedLogs::Locate(const std::vector<replica::PlacedGroup>& located) {
  std::map<GroupId, Group> groups;
  for (const replica::PlacedGroup& one : located) {
    CHECK(!one.nodes.empty());
    Group group{one.hosted, one.nodes, {}};
    std::ranges::stable_partition(group.nodes, [&](NodeId node) { return node == calls_.self(); });
    if (const auto known = groups_.find(one.hosted.group); known != groups_.end()) {
      group.end = known->second.end;
      if (std::ranges::is_permutation(group.nodes, known->second.nodes))
        group.nodes = known->second.nodes;
    }
    groups.emplace(one.hosted.group, std::move(group));
  }
  groups_.swap(groups);
  return std::ranges::equal(groups | std::views::keys, groups_ | std::views::keys);
}

std::map<GroupId, std::vector<raft::Index>> PlacedLogs::AskEnds(
    Fiber& fiber, const Questions& questions, std::optional<int64_t> stamp) const {
  std::map<GroupId, std::vector<raft::Index>> answers;
  const auto sources = questions | std::views::keys | std::ranges::to<std::vector>();
  fiber::RunInParallel(fiber, "archive.ends", sources.size(), [&](Fiber& own, size_t i) {
    const auto& [node, shard] = sources[i];
    const auto reply =
        calls_.Call(own, node, shard, replica::ArchiveEndsRequest(questions.at(sources[i]), stamp),
                    kLogEndsTimeout);
    for (const auto& [group, end] : replica::DecodeArchiveEnds(reply.value_or("")))
      answers[group].push_back(end);
  });
  return answers;
}

// One replica is not enough, because a follower that is cut off looks idle.
bool PlacedLogs::AreIdleAt(Fiber& fiber, const replica::ArchiveMarks& marks) const {
  Questions questions;
  for (const auto& [id, group] : groups_) {
    for (const NodeId node : group.nodes) questions[{node, calls_.ShardOf(id)}].push_back(id);
  }
  auto answers = AskEnds(fiber, questions, std::nullopt);
  return std::ranges::all_of(groups_, [&](const auto& one) {
    const auto& [id, group] = one;
    const std::vector<raft::Index>& ends = answers[id];
    return marks.contains(id) &&
           2 * std::ranges::count(ends, marks.at(id)) > std::ssize(group.nodes) &&
           std::ranges::max(ends) == marks.at(id);
  });
}

absl::Status PlacedLogs::CatchUp(Fiber& fiber, int64_t stamp, replica::ArchiveMarks& ends) {
  auto open = groups_ | std::views::keys | std::ranges::to<std::vector>();
  for (int round = 0; round < kMembersAskedToCatchUp && !open.empty(); ++round) {
    Questions questions;
    for (const GroupId id : open)
      questions[{groups_.at(id).nodes.front(), calls_.ShardOf(id)}].push_back(id);
    const auto answers = AskEnds(fiber, questions, stamp);
    for (const GroupId id : std::exchange(open, {})) {
      Group& group = groups_.at(id);
      if (answers.contains(id)) {
        ends[id] = group.end = answers.at(id).front();
        marks::Sometimes(group.nodes.front() != calls_.self(), {"archive.remote_group"});
      } else {
        std::ranges::rotate(group.nodes, group.nodes.begin() + 1);
        open.push_back(id);
        // A survivor may have entries that the other groups depend on.
        group.end = raft::Index(UINT64_MAX);
      }
    }
  }
  if (open.empty()) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("group ", open.front().value(), " has no leader that this member can reach"));
}

}  // namespace lockstep::backups
