#include "sim/cluster/store_ambush.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/machine/purgeable_store.h"
#include "framework/members/keys.h"
#include "sim/cluster/premises/flush_watch.h"

namespace lockstep::sim {
namespace {

// So many times more often a commit is struck that closely follows another.
constexpr uint64_t kCloseCommitFactor = 100;
// An installation clears the group and then commits several times.
constexpr uint64_t kCommitsOfInstallation = 4;
// Between two strikes of a kind the cluster has time to do something else.
constexpr Duration kStrikePause = Seconds(1);
// So many ordinary turns are followed by a silence as often as one suggestion is.
constexpr uint64_t kTurnsPerSuggestion = 400;
constexpr Duration kFlushTime = Milliseconds(200);
constexpr Duration kRestartTime = Milliseconds(200);

class WatchedStore final : public machine::OrderedStore,
                           public machine::PurgeableStore,
                           public FlushWatch {
 public:
  WatchedStore(StoreAmbush& ambush, const World& world, size_t target,
               std::unique_ptr<machine::OrderedStore> store)
      : ambush_(ambush), world_(world), target_(target), store_(std::move(store)) {}

  std::unique_ptr<machine::GroupStore> Group(GroupId group) override {
    OnFlushed(group, std::nullopt);
    return std::make_unique<WatchedGroup>(*this, group, store_->Group(group));
  }
  absl::Status StartFlush() override { return store_->StartFlush(); }
  absl::Status Flush(Fiber& fiber) override { return store_->Flush(fiber); }
  absl::Status StartCompaction() override { return store_->StartCompaction(); }
  absl::StatusOr<uint64_t> VerifyNextFile(Fiber& fiber, std::string* after) override {
    return store_->VerifyNextFile(fiber, after);
  }
  absl::Status PurgeFiles(Fiber& fiber, MonoTime deadline) override {
    return machine::PurgeStoreFiles(fiber, *store_, deadline);
  }
  absl::Status ReadAgain(Fiber& fiber) override { return store_->ReadAgain(fiber); }
  uint64_t DiskBytes() const override { return store_->DiskBytes(); }
  uint64_t LiveBytes() const override { return store_->LiveBytes(); }
  absl::Status health() const override { return store_->health(); }

 private:
  class WatchedGroup final : public machine::GroupStore {
   public:
    WatchedGroup(WatchedStore& owner, GroupId id, std::unique_ptr<machine::GroupStore> group)
        : owner_(owner), id_(id), group_(std::move(group)) {}

    std::unique_ptr<machine::StoreView> Snapshot() override { return group_->Snapshot(); }
    std::unique_ptr<machine::StoreTransaction> Begin() override { return group_->Begin(); }
    absl::Status Commit(Fiber& fiber,
                        std::unique_ptr<machine::StoreTransaction>&& transaction) override {
      const bool follows_closely = last_commit_ == owner_.world_.now() || installs_ > 0;
      owner_.ambush_.BeforeCommit(fiber, owner_.target_, *owner_.store_, follows_closely);
      RETURN_IF_ERROR(group_->Commit(fiber, std::move(transaction)));
      last_commit_ = owner_.world_.now();
      if (installs_ > 0) --installs_;
      return absl::OkStatus();
    }
    absl::StatusOr<std::optional<std::string>> GetFlushed(Fiber& fiber,
                                                          std::string_view key) override {
      auto row = group_->GetFlushed(fiber, key);
      if (row.ok() && key == replica::kAppliedKey) owner_.OnFlushed(id_, *row);
      return row;
    }
    absl::Status Clear(Fiber& fiber) override {
      installs_ = kCommitsOfInstallation;
      return group_->Clear(fiber);
    }
    absl::Status SetRowPrefix(GroupId prefix) override { return group_->SetRowPrefix(prefix); }
    std::optional<uint64_t> DiskBytes() const override { return group_->DiskBytes(); }

   private:
    WatchedStore& owner_;
    const GroupId id_;
    std::unique_ptr<machine::GroupStore> group_;
    std::optional<VirtualTime> last_commit_;
    uint64_t installs_ = 0;  // for so many commits more
  };

  StoreAmbush& ambush_;
  const World& world_;
  size_t target_;
  std::unique_ptr<machine::OrderedStore> store_;
};

}  // namespace

replica::StoreOpener StoreAmbush::Watch(size_t target, replica::StoreOpener open) {
  return
      [this, target, open = std::move(open)](
          Fiber& fiber, runtime::Environment& environment,
          const std::string& directory) -> absl::StatusOr<std::unique_ptr<machine::OrderedStore>> {
        ASSIGN_OR_RETURN(auto store, open(fiber, environment, directory));
        return std::make_unique<WatchedStore>(*this, world_, target, std::move(store));
      };
}

void StoreAmbush::BeforeCommit(Fiber& fiber, size_t target, machine::OrderedStore& store,
                               bool follows_closely) {
  const uint64_t ppm = world_.rates().commit_crash_ppm * (follows_closely ? kCloseCommitFactor : 1);
  if (stopped_ ||
      !world_.draws().Chance("ambush.commit", target, std::min<uint64_t>(ppm, kMillion)))
    return;
  if (world_.now() < next_commit_strike_) return;
  next_commit_strike_ = world_.now() + kStrikePause;
  if (!store.Flush(fiber).ok()) return;
  CrashLater(Duration(0), target, FaultClass::kCrashBetweenCommits);
  fiber.SleepFor(Milliseconds(1));
}

void StoreAmbush::Offer(uint32_t client, bool is_suggested) {
  const uint64_t ppm =
      world_.rates().silence_percent * (kMillion / 100) / (is_suggested ? 1 : kTurnsPerSuggestion);
  Draws& draws = world_.draws();
  if (stopped_ || !draws.Chance("ambush.silence", KeyOf(client, is_suggested ? 1 : 0), ppm)) return;
  if (world_.now() < silence_ends_ + kStrikePause) return;
  // A replica that compacts its log eagerly flushes its store for that.
  const Duration flushed =
      Nanoseconds(static_cast<int64_t>(world_.rates().compaction_ns)) + kFlushTime;
  silence_ends_ = world_.now() + flushed + kRestartTime;
  const uint64_t all = (uint64_t{1} << nodes_.size()) - 1;
  const uint64_t restarted = draws.Range("ambush.silence_restarts", client, 1, all, all);
  for (size_t target = 0; target < nodes_.size(); ++target) {
    if ((restarted >> target & 1) == 0) continue;
    nodes_[target]->fault_points().Demand("replica.eager_compaction", world_.now() + flushed);
    CrashLater(flushed, target, FaultClass::kRestartInSilence);
  }
}

void StoreAmbush::CrashLater(Duration wait, size_t target, FaultClass fault) {
  world_.After(wait, {nodes_[target]->id(), EventKind::kNemesis, target}, [this, target, fault] {
    if (stopped_ || !nodes_[target]->running()) return;
    world_.CountFault(fault);
    ambush_.Crash(target, KeyOf(target, ++crashes_), kRestartTime / 2);
  });
}

}  // namespace lockstep::sim
