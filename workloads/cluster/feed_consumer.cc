#include "workloads/cluster/feed_consumer.h"

#include <algorithm>
#include <map>
#include <utility>

#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/backup/chain_writer.h"
#include "sim/backups/backup_bucket.h"
#include "workloads/cluster/ranges_sim_client.h"
#include "workloads/kv/exemptions.h"

namespace lockstep::system {
namespace {

constexpr Duration kFeedHoldTtl = Seconds(3600);
constexpr char kFeedHold[] = "consumer";

using FedCopy = std::map<std::string, checkers::StampedRow>;

void ApplyToCopy(const ranges::Change& change, FedCopy& copy) {
  copy.erase(change.key);
  if (change.value) copy[change.key] = {change.key, *change.value, change.stamp};
}

class FeedConsumer final {
 public:
  FeedConsumer(runtime::Environment& environment, const sim::ClientPlan& plan,
               ranges::Endpoints endpoints, RangesHistory& history, bool has_space,
               sim::BackupBucket& bucket)
      : environment_(environment),
        plan_(plan),
        history_(history),
        has_space_(has_space),
        bucket_(bucket),
        client_(std::move(endpoints), environment.random, {Milliseconds(600), Duration()}) {}

  void Run(Fiber& fiber) {
    // Most runs have no hold, so that sweeps stay frequent.
    const uint64_t mode = random_.Below(5);
    // Polls would keep the groups from quiescing in every run.
    if (mode == 4 || !plan_.turns->TakesStep(kFeedSteps, kFeedSteps)) return;
    holds_ = mode == 0;
    fiber::Scope backing_up(fiber.scheduler());
    if (mode % 2 == 1) backing_up.Spawn("feed.backup", [this](Fiber& own) { BackUp(own); });
    while (plan_.go_on()) {
      client_.Prefer(random_.Below(plan_.endpoints.size()));
      const absl::Status status = cursor_.after == 0 ? Start(fiber) : Poll(fiber);
      if (absl::IsInvalidArgument(status)) Fail(status);
      if (status.ok() && !cursor_.resume.empty()) continue;
      // The long absences outlast the journal, or the history.
      Pause(fiber, random_.Below(12) == 0 ? 5000 : 400);
    }
  }

 private:
  void Pause(Fiber& fiber, uint64_t most_ms) {
    const MonoTime end =
        fiber.now() + Milliseconds(1 + static_cast<int64_t>(random_.Below(most_ms)));
    while (fiber.now() < end && plan_.go_on())
      fiber.SleepUntil(std::min(end, fiber.now() + Milliseconds(200)));
  }

  void Fail(const absl::Status& status) {
    history_.Report({"change feed", status.ToString(), "refusal"});
  }

  void Record(const char* name, const ranges::Span& range, ranges::Stamp at, const FedCopy& copy) {
    checkers::StampedRead read{range.begin, range.end, {}};
    for (const auto& row : copy) read.rows.push_back(row.second);
    const int64_t now = plan_.universe_ns();
    history_.AddRead(
        {checkers::StampedOperation::Kind::kPastRead, name, now, now, at, {std::move(read)}});
  }

  absl::Status Start(Fiber& fiber) {
    ASSIGN_OR_RETURN(const ranges::Holds holds,
                     holds_ ? client_.SetHold(fiber, kFeedHold, 0, kFeedHoldTtl)
                            : client_.ReleaseHold(fiber, kFeedHold));
    const auto own = std::ranges::find(holds.all, std::string(kFeedHold), &ranges::Hold::name);
    held_until_ = own == holds.all.end() ? 0 : own->expires;
    ranges::ChangeCursor cursor{random_.Below(4) == 0 ? ranges::Span{"3", "87"} : ranges::Span()};
    RETURN_IF_ERROR(client_.ReadChanges(fiber, cursor).status());
    copy_.clear();
    RETURN_IF_ERROR(
        client_.Scan(fiber, cursor.range, {}, cursor.after, [&](const ranges::Rows& page) {
          for (const ranges::Row& row : page.rows) copy_[row.key] = {row.key, row.value, row.stamp};
        }));
    cursor_ = cursor;
    window_ = {cursor.range, cursor.after};
    return absl::OkStatus();
  }

  absl::Status Poll(Fiber& fiber) {
    const ranges::ChangeOptions options{
        .wait = Milliseconds(random_.Below(4) == 0 ? 30 : 0),
        .page_bytes = random_.Below(2) == 0 ? 0 : 1 + random_.Below(200)};
    const auto changes = client_.ReadChanges(fiber, cursor_, options);
    if (absl::IsOutOfRange(changes.status())) {
      history_.JudgeRefusal(fiber, client_, changes.status(), std::exchange(cursor_, {}).after,
                            history_.length);
      ASSIGN_OR_RETURN(const ranges::Transaction now, client_.Begin(fiber));
      if (has_space_ && now.read_stamp() < held_until_ && !kv::IsExemptByFullDisk(history_.world))
        Fail(changes.status());
    }
    RETURN_IF_ERROR(changes.status());
    for (const ranges::Change& change : *changes) {
      ApplyToCopy(change, copy_);
      window_.changes.push_back(change);
    }
    if (!cursor_.resume.empty()) return absl::OkStatus();
    window_.until = cursor_.after;
    history_.AddWindow(std::exchange(window_, {cursor_.range, cursor_.after}));
    Record("the copy of the change feed", cursor_.range, cursor_.after, copy_);
    if (!holds_ || random_.Below(4) != 0) return absl::OkStatus();
    return client_.SetHold(fiber, kFeedHold, cursor_.after, kFeedHoldTtl).status();
  }

  void BackUp(Fiber& fiber) {
    const auto target = bucket_.Connect(0);
    ranges::Stamp held_from = 0;  // the end of the chain
    const ranges::ChainStore store{*target, std::nullopt};
    // The first run must also meet keys that have been deleted.
    if (random_.Below(4) != 0) Pause(fiber, 2000);
    for (; plan_.go_on(); Pause(fiber, 3000)) {
      const auto added =
          ranges::ChainWriter(client_, store, environment_.random, kFeedHoldTtl).Extend(fiber);
      if (added.ok()) held_from = added->link.until;
      if (absl::IsFailedPrecondition(added.status()) && held_from != 0) Fail(added.status());
      if (absl::IsOutOfRange(added.status())) {
        if (held_from != 0)
          history_.JudgeRefusal(fiber, client_, added.status(), held_from,
                                has_space_ && !kv::IsExemptByFullDisk(history_.world)
                                    ? kFeedHoldTtl
                                    : history_.length);
        held_from = 0;
        bucket_.files.clear();
      }
      const absl::Status status = added.ok() ? Replay(fiber, store, added->link) : added.status();
      if (added.ok() ? !status.ok() : absl::IsDataLoss(status)) Fail(status);
    }
  }

  absl::Status Replay(Fiber& fiber, const ranges::ChainStore& store,
                      const ranges::ChainLink& last) {
    const auto choices = static_cast<uint64_t>(last.after == 0 ? 1 : last.until - last.after);
    const ranges::Stamp at = last.until - static_cast<int64_t>(random_.Below(choices));
    ASSIGN_OR_RETURN(const auto chain, ranges::FindChain(fiber, store, at));
    FedCopy copy;
    RETURN_IF_ERROR(ranges::ReplayChain(fiber, store, chain, at, [&](const ranges::Change& change) {
      ApplyToCopy(change, copy);
      return absl::OkStatus();
    }));
    Record("the incremental backup", {}, at, copy);
    return absl::OkStatus();
  }

  runtime::Environment& environment_;
  const sim::ClientPlan& plan_;
  RangesHistory& history_;
  const bool has_space_;
  sim::BackupBucket& bucket_;
  ranges::Client client_;
  base::SequentialRandom random_{base::KeyedDraw(plan_.seed, "ranges.feed", 0, 0)};
  bool holds_ = false;
  ranges::Stamp held_until_ = 0;
  ranges::ChangeCursor cursor_;
  FeedWindow window_;
  FedCopy copy_;
};

}  // namespace

void ConsumeFeed(Fiber& fiber, runtime::Environment& environment, const sim::ClientPlan& plan,
                 ranges::Endpoints endpoints, RangesHistory& history, bool has_space,
                 sim::BackupBucket& backup) {
  FeedConsumer(environment, plan, std::move(endpoints), history, has_space, backup).Run(fiber);
}

}  // namespace lockstep::system
