#include "kv/cluster/partition_space.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/tunable.h"
#include "framework/health/report.h"
#include "framework/node/timeouts.h"
#include "kv/cluster/config.h"
#include "kv/partitions/proto/partition.pb.h"

namespace lockstep::system {
namespace {

constexpr Duration kReclaimPauseMax = Seconds(5);
constexpr limits::Tunable<uint64_t> kReclaimedBytesMin{"system.reclaimed_bytes", 1 << 20, 1, 1024};
// A compaction may rewrite the whole store, so it must free such a share of the store or the quota.
constexpr uint64_t kStoreShare = 4;
constexpr uint64_t kQuotaShare = 16;
// One request may miss the deletions because a flush is under way, and moves them only one level.
constexpr int kCompactionRequests = 3;

}  // namespace

uint64_t PartitionSpace::QuotaBytes() const {
  const int64_t setting = follower_.catalog().Setting(kPartitionsQuotaSetting);
  return static_cast<uint64_t>(std::max<int64_t>(0, setting != 0 ? setting : default_quota_));
}

std::vector<GroupId> PartitionSpace::PartitionGroups() const {
  std::vector<GroupId> groups;
  groups.reserve(follower_.catalog().partitions.size());
  for (const ranges::Partition& one : follower_.catalog().PartitionsAndSpares())
    groups.push_back(one.group);
  return groups;
}

uint64_t PartitionSpace::BytesOf(Fiber& fiber, const std::vector<GroupId>& groups) {
  uint64_t bytes = 0;
  for (const GroupId group : groups) {
    bytes += follower_.main()
                 .Of(group)
                 .StoreBytes(fiber, fiber.now() + replica::kLocalTimeout)
                 .value_or(0);
  }
  return bytes;
}

bool PartitionSpace::Admit(Fiber& fiber, size_t bytes) {
  const auto bytes_max = static_cast<int64_t>(QuotaBytes());
  if (bytes_max == 0 || follower_.catalog().partitions.empty()) return true;
  if (quota_.bytes_max() != bytes_max) quota_ = kv::Quota(bytes_max);
  if (quota_.is_stale(fiber.now())) {
    const uint64_t used = BytesOf(fiber, PartitionGroups());
    quota_.Refresh(fiber.now(), static_cast<int64_t>(used));
  }
  if (quota_.Admit(bytes)) return true;
  refused_at_ = fiber.now();
  return false;
}

void PartitionSpace::Examine(Fiber& fiber, std::vector<Condition>& conditions) {
  constexpr Duration kRefusalMemory = Seconds(15);
  const uint64_t quota = QuotaBytes();
  if (quota == 0) return;
  const uint64_t used = BytesOf(fiber, PartitionGroups());
  // A large value is refused well below the quota.
  const bool has_refused = refused_at_ && fiber.now() - *refused_at_ < kRefusalMemory &&
                           std::cmp_equal(quota_.bytes_max(), quota);
  const base::Forecast forecast = trend_.Note(fiber.now(), used, quota);
  const bool is_near = base::IsNearLimit(used, quota);
  if (!has_refused && !is_near && !forecast.is_soon) return;
  const bool is_full = has_refused || used >= quota;
  // A small value from one member's mistaken flag must not become the cluster's setting.
  constexpr uint64_t kAdvisedQuotaMin = uint64_t{2} << 30;
  const bool is_from_flag = follower_.catalog().Setting(kPartitionsQuotaSetting) == 0;
  conditions.push_back(
      {is_full ? Condition::Severity::kCritical : Condition::Severity::kWarning,
       "quota",
       absl::StrCat(is_full   ? "the quota of the partitions blocks writes: "
                    : is_near ? "the quota of the partitions is nearly used up: "
                              : "the quota of the partitions is filling up: ",
                    health::ShownBytes(static_cast<int64_t>(used)), " of ",
                    health::ShownBytes(static_cast<int64_t>(quota)), forecast.clause),
       {{absl::StrCat(
             is_from_flag
                 ? "The quota comes from --quota-backend-bytes; correct that if it is a mistake. "
                 : "",
             "Delete keys, which frees their space after partitions/history-seconds. Or raise the "
             "quota, if the disks have room."),
         absl::StrCat("lockstep admin config set partitions/quota-bytes ",
                      std::max({2 * used, 2 * quota, is_from_flag ? kAdvisedQuotaMin : 0}))}},
       /*is_of_cluster=*/true});
}

bool PartitionSpace::IsNearlyFull(Fiber& fiber, uint64_t sixteenths) {
  const uint64_t quota = QuotaBytes();
  return quota > 0 && BytesOf(fiber, PartitionGroups()) >= quota - quota / 16 * sixteenths;
}

uint64_t PartitionSpace::NewlySweptBytes(Fiber& fiber, ranges::Partitions& partitions) {
  ranges::internal::Query query;
  query.set_swept_bytes(true);
  uint64_t bytes = 0;
  const std::vector<ranges::Partition> all = follower_.catalog().PartitionsAndSpares();
  for (const ranges::Partition& partition : all) {
    const auto answer = partitions.Query(fiber, partition, query);
    if (!answer.ok()) {
      // A replica that has moved away deletes all its rows.
      if (!partitions.router().IsLocal(partition.group))
        bytes += std::exchange(held_[partition.group], 0);
      continue;
    }
    held_[partition.group] = BytesOf(fiber, {partition.group});
    const uint64_t count = answer->swept_bytes();
    const uint64_t before = std::exchange(swept_[partition.group], count);
    // A replica counts from 0 after a snapshot.
    bytes += count >= before ? count - before : count;
  }
  return bytes;
}

bool PartitionSpace::IsWorthCompacting(Fiber& fiber, uint64_t swept_bytes) {
  if (const uint64_t quota = QuotaBytes(); quota > 0 && swept_bytes > quota / kQuotaShare)
    return true;
  if (swept_bytes < kReclaimedBytesMin()) return false;
  std::vector<GroupId> groups = {follower_.main().group()};
  for (const replica::HostedGroup& one : follower_.catalog().groups) groups.push_back(one.group);
  return swept_bytes >= BytesOf(fiber, groups) / kStoreShare;
}

void PartitionSpace::Reclaim(Fiber& fiber, ranges::Partitions& partitions,
                             const std::function<Duration()>& history) {
  uint64_t swept_bytes = 0;
  for (MonoTime compacted = fiber.now();;) {
    const Duration pause = std::min(kReclaimPauseMax, history() / 4);
    fiber.SleepFor(pause);
    const uint64_t more = NewlySweptBytes(fiber, partitions);
    swept_bytes += more;
    const bool is_overdue = fiber.now() - compacted >= history();
    if (more > 0 && !is_overdue) continue;  // the sweep may not be over
    // A restart loses the count, which must not leave the keyspace full for ever.
    if (!IsWorthCompacting(fiber, swept_bytes) && !(is_overdue && IsNearlyFull(fiber))) continue;
    for (int i = 0; i < kCompactionRequests; ++i, fiber.SleepFor(pause)) {
      for (const GroupId group : PartitionGroups()) {
        follower_.main()
            .Of(group)
            .StartCompaction(fiber, fiber.now() + replica::kLocalTimeout)
            .IgnoreError();
      }
    }
    swept_bytes = 0;
    compacted = fiber.now();
  }
}

}  // namespace lockstep::system
