#include "workloads/cluster/chain_restorer.h"

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/sync.h"
#include "kv/partitions/backup/restore.h"
#include "sim/report/difference.h"

namespace lockstep::system {
namespace {

constexpr int kInterruptedRestores = 4;
constexpr uint64_t kTargetFaultPercent = 3;
constexpr Duration kRestoreRetryPause = Milliseconds(100);

using KeysAndValues = std::map<std::string, std::string>;

std::vector<std::string> LinesOf(const KeysAndValues& rows) {
  std::vector<std::string> lines;
  for (const auto& [key, value] : rows) lines.push_back(absl::StrCat("\"", key, "\" = ", value));
  return lines;
}

// The process is killed when its `last_commit`-th commit has been sent, before it learns the
// answer. That gives CANCELLED.
absl::Status RestoreUpTo(Fiber& fiber, uint64_t last_commit, ranges::Endpoints nodes,
                         runtime::Random& random, const ranges::ChainStore& store,
                         ranges::Stamp at) {
  absl::Status status = absl::CancelledError("interrupted");
  fiber::Event ended;
  nodes.call = [&, call = nodes.call](Fiber& own, size_t node, std::string_view method,
                                      const std::string& request, MonoTime deadline) {
    if (method != ranges::kCommitMethod || --last_commit > 0)
      return call(own, node, method, request, deadline);
    call(own, node, method, request,
         own.now() + Microseconds(250 << random.Below("restore.kill", 8)));
    ended.Set();
    for (;;) own.SleepFor(Seconds(1));
  };
  ranges::Client client(std::move(nodes), random);
  fiber::Scope process(fiber.scheduler());
  process.Spawn("ranges.restore", [&](Fiber& own) {
    status = ranges::RestoreChain(own, client, store, at).status();
    ended.Set();
  });
  ended.Wait(fiber);
  return status;
}

absl::Status RestoreUntilDone(Fiber& fiber, const ranges::Endpoints& nodes, runtime::Random& random,
                              sim::BackupBucket& bucket, const ranges::ChainStore& store,
                              ranges::Stamp at) {
  for (int attempt = 0;; ++attempt, fiber.SleepFor(kRestoreRetryPause)) {
    const bool is_interrupted = attempt < kInterruptedRestores;
    bucket.fault_percent = is_interrupted && attempt % 2 == 1 ? kTargetFaultPercent : 0;
    const uint64_t last_commit =
        is_interrupted ? 1 + bucket.random.Below(2) + (attempt == 0 ? 1 : 0) : UINT64_MAX;
    absl::Status status = RestoreUpTo(fiber, last_commit, nodes, random, store, at);
    // The last commit of an earlier attempt may have arrived after all. The comparison shows it.
    if (status.ok() || (attempt > 0 && absl::StrContains(status.message(), "are not empty")))
      return absl::OkStatus();
    const bool may_pass = absl::IsCancelled(status) || absl::IsUnavailable(status) ||
                          absl::IsDeadlineExceeded(status) || absl::IsResourceExhausted(status) ||
                          absl::IsAborted(status) || absl::IsOutOfRange(status) ||
                          (attempt > 0 && absl::StrContains(status.message(), "another restore"));
    if (!may_pass) return status;
  }
}

}  // namespace

absl::StatusOr<KeysAndValues> RestoreAndCompare(Fiber& fiber, const ranges::Endpoints& nodes,
                                                runtime::Random& random,
                                                sim::BackupBucket& bucket) {
  const auto target = bucket.Connect(0);
  const ranges::ChainStore store{*target, std::nullopt};
  ASSIGN_OR_RETURN(const auto whole, ranges::FindChain(fiber, store, 0));
  const ranges::ChainLink& link =
      whole[std::min<size_t>(bucket.random.Below(2 * whole.size()), whole.size() - 1)];
  const ranges::Stamp at =
      link.after == 0 ? link.until : link.until - (link.until - link.after) / 3;
  ASSIGN_OR_RETURN(const auto chain, ranges::FindChain(fiber, store, at));
  KeysAndValues expected;
  RETURN_IF_ERROR(ranges::ReplayChain(fiber, store, chain, at, [&](const ranges::Change& change) {
    expected.erase(change.key);
    if (change.value) expected[change.key] = *change.value;
    return absl::OkStatus();
  }));

  ranges::Client client(nodes, random);
  while (!client.Apply(fiber, {{ranges::Write::Op::kDeleteRange, "0", "9"}}).ok())
    fiber.SleepFor(kRestoreRetryPause);
  RETURN_IF_ERROR(RestoreUntilDone(fiber, nodes, random, bucket, store, at));
  KeysAndValues found;
  const auto collect = [&](const ranges::Rows& page) {
    for (const ranges::Row& row : page.rows) found[row.key] = row.value;
  };
  for (; !client.Scan(fiber, {}, {}, 0, collect).ok(); found.clear())
    fiber.SleepFor(kRestoreRetryPause);
  marks::Reach({"backup.chain_restored"});
  if (found == expected) return found;
  return absl::DataLossError("the restored keys differ from the backup: " +
                             sim::ShowDifference(LinesOf(found), LinesOf(expected)));
}

}  // namespace lockstep::system
