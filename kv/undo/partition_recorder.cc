// It reads the versions of a key just before each sweep of it, and all that are left at the end.
//
// A split or merge takes a key's versions to another partition, and the replay keeps no order
// between partitions. So what is recorded of a key must not depend on the order of these readings,
// nor on how often a version is seen.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/recovery/restored_groups.h"
#include "kv/partitions/state/changes.h"
#include "kv/partitions/state/garbage.h"
#include "kv/partitions/state/partition_machine.h"
#include "kv/partitions/state/versions.h"
#include "kv/undo/change_recorder.h"
#include "kv/undo/partition_history.h"

namespace lockstep::undo {
namespace {

using ranges::PartitionMachine;
using ranges::Stamp;

constexpr limits::Tunable<size_t> kRecordedPageBytes{"undo.recorded_page_bytes", size_t{1} << 20, 1,
                                                     256};

// As Undo resolves it.
Stamp LastStampOf(const Moment& moment, bool is_end) {
  if (moment.kind == Moment::Kind::kAgo) return ranges::kNewest;
  if (moment.kind == Moment::Kind::kRevision) return is_end ? moment.value : moment.value - 1;
  return StampBefore(std::max<int64_t>(moment.value + (is_end ? moment.span_ms : 0), 1));
}

// Methods with a Fiber suspend.
class PartitionRecorder final : public ChangeRecorder {
 public:
  explicit PartitionRecorder(Request request)
      : request_(std::move(request)),
        window_{std::max<Stamp>(LastStampOf(request_.since, /*is_end=*/false), 1),
                request_.until ? LastStampOf(*request_.until, /*is_end=*/true) : ranges::kNewest} {}

  void Configure(replica::NodeOptions& options) override;
  std::optional<GroupId> only_group() const override { return std::nullopt; }
  bool is_too_late() const override { return is_too_late_; }
  absl::StatusOr<ArchivedChanges> Finish() override;

  // Call it with a partition's rows before its first command.
  absl::Status Begin(Fiber& fiber, GroupId group, const machine::StoreView& view);
  absl::Status BeforeSweep(Fiber& fiber, GroupId group, const ranges::internal::Sweep& sweep,
                           machine::ApplyContext& context);

 private:
  struct Recorded final {
    Stamp old_stamp = 0;  // of the newest version before the window, which may be a deletion
    std::optional<ChangedKey::Old> old;
    std::vector<Change> in_window;  // the last ones, newest first
    Change newest;
  };

  absl::Status ReadRest(Fiber& fiber, replica::RestoredGroups& groups);
  absl::Status Read(Fiber& fiber, const machine::StoreView& view,
                    const ranges::Tombstones& tombstones, const Span& span, Stamp until);
  absl::Status Add(Fiber& fiber, ranges::Versions& versions, const ranges::v1::Change& change);

  const Request request_;
  const Window window_;
  std::map<GroupId, std::shared_ptr<const PartitionMachine>> machines_;
  std::set<GroupId> begun_;
  bool is_too_late_ = false;
  std::map<std::string, Recorded> keys_;
  size_t bytes_ = 0;
  Stamp end_ = 0;  // all partitions are complete up to here
};

class RecordedPartition final : public machine::StateMachine {
 public:
  RecordedPartition(PartitionRecorder& recorder, GroupId group,
                    std::shared_ptr<PartitionMachine> machine)
      : recorder_(recorder), group_(group), machine_(std::move(machine)) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    ranges::internal::Command parsed;
    if (parsed.ParseFromArray(command.data(), static_cast<int>(command.size())) &&
        parsed.has_sweep())
      RETURN_IF_ERROR(recorder_.BeforeSweep(fiber, group_, parsed.sweep(), context));
    return machine_->Apply(fiber, command, context);
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    return machine_->Query(fiber, request, view);
  }
  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override {
    RETURN_IF_ERROR(recorder_.Begin(fiber, group_, view));
    return machine_->Load(fiber, view);
  }

 private:
  PartitionRecorder& recorder_;
  const GroupId group_;
  const std::shared_ptr<PartitionMachine> machine_;
};

void PartitionRecorder::Configure(replica::NodeOptions& options) {
  CHECK(options.describe_hosted && options.backup.finish_restore);
  options.describe_hosted =
      [this, describe = options.describe_hosted](
          const replica::HostedGroup& group,
          runtime::Environment& environment) -> absl::StatusOr<replica::HostedService> {
    ASSIGN_OR_RETURN(replica::HostedService service, describe(group, environment));
    const auto partition = dynamic_cast<PartitionMachine*>(service.machine.get());
    if (partition == nullptr) return service;
    const std::shared_ptr<PartitionMachine> shared(
        std::shared_ptr<machine::StateMachine>(std::move(service.machine)), partition);
    machines_[group.group] = shared;
    service.machine = std::make_unique<RecordedPartition>(*this, group.group, shared);
    return service;
  };
  options.backup.finish_restore = [this, finish = options.backup.finish_restore](
                                      Fiber& fiber,
                                      replica::RestoredGroups& groups) -> absl::Status {
    for (const auto& [group, machine] : machines_) {
      if (groups.Has(group)) RETURN_IF_ERROR(Begin(fiber, group, *groups.Rows(group).Snapshot()));
    }
    // This decides the open transactions, and gives each key to one partition.
    RETURN_IF_ERROR(finish(fiber, groups));
    RETURN_IF_ERROR(ReadRest(fiber, groups));
    return RecordingDone();
  };
}

// Every partition counts, because its keys may be on their way into the range of another.
absl::Status PartitionRecorder::Begin(Fiber& fiber, GroupId group, const machine::StoreView& view) {
  if (!begun_.insert(group).second) return absl::OkStatus();
  ASSIGN_OR_RETURN(const ranges::Head head, ranges::ReadHead(fiber, view));
  if (head.horizon <= window_.after) return absl::OkStatus();
  is_too_late_ = true;
  return absl::OutOfRangeError("the backup's history begins too late");
}

absl::Status PartitionRecorder::BeforeSweep(Fiber& fiber, GroupId group,
                                            const ranges::internal::Sweep& sweep,
                                            machine::ApplyContext& context) {
  const auto is_undone = [this](const std::string& key) { return request_.span.Contains(key); };
  if (std::ranges::none_of(sweep.keys(), is_undone)) return absl::OkStatus();
  ASSIGN_OR_RETURN(const ranges::PartitionState state,
                   machines_.at(group)->StateOf(fiber, context.store()));
  // As ApplySweep will set it.
  const Stamp limit =
      context.time().ns - ranges::kLifetimesKept * state.descriptor.lifetime.count();
  const Stamp horizon = std::max(state.head.horizon, std::min(sweep.horizon(), limit));
  if (horizon <= window_.after) return absl::OkStatus();
  marks::Reach({"undo.swept_version_recorded"});
  for (const std::string& key : sweep.keys()) {
    if (is_undone(key) && state.descriptor.range.Contains(key))
      RETURN_IF_ERROR(Read(fiber, context.store(), state.tombstones, Span::OfKey(key), horizon));
  }
  return absl::OkStatus();
}

absl::Status PartitionRecorder::ReadRest(Fiber& fiber, replica::RestoredGroups& groups) {
  end_ = groups.manifest().timestamp;
  for (const auto& [group, machine] : machines_) {
    if (!groups.Has(group)) continue;
    const auto view = groups.Rows(group).Snapshot();
    ASSIGN_OR_RETURN(const ranges::PartitionState state, machine->StateOf(fiber, *view));
    const Span& range = state.descriptor.range;
    if (!range.Overlaps(request_.span)) continue;
    // The archive may have changes that the repair has lost.
    if (state.descriptor.repaired_at > window_.after) {
      return absl::OutOfRangeError(absl::StrCat("the range ", ranges::Shown(range),
                                                " was repaired after --since, at stamp ",
                                                state.descriptor.repaired_at,
                                                ". Use `lockstep backup restore --at` for a second "
                                                "cluster, and copy the keys from there"));
    }
    RETURN_IF_ERROR(Read(fiber, *view, state.tombstones, range.Intersection(request_.span), end_));
  }
  return absl::OkStatus();
}

absl::Status PartitionRecorder::Read(Fiber& fiber, const machine::StoreView& view,
                                     const ranges::Tombstones& tombstones, const Span& span,
                                     Stamp until) {
  // Without a horizon, it gets whatever versions are left.
  ranges::Head head;
  head.changed = until;
  ranges::internal::Query::Read read;
  span.CopyTo(*read.mutable_range()->mutable_range());
  read.set_changes_after(window_.after);
  read.set_stamp(until);
  read.set_bytes_max(kRecordedPageBytes());
  for (ranges::Versions versions(view, &tombstones);;) {
    ranges::internal::Answer page;
    RETURN_IF_ERROR(ranges::ReadChanges(fiber, view, head, tombstones, std::nullopt, read, page));
    for (const ranges::v1::Change& change : page.changes())
      RETURN_IF_ERROR(Add(fiber, versions, change));
    if (!page.has_rest()) return absl::OkStatus();
    *read.mutable_range()->mutable_range() = page.rest();
    read.set_seen(page.seen());
  }
}

absl::Status PartitionRecorder::Add(Fiber& fiber, ranges::Versions& versions,
                                    const ranges::v1::Change& change) {
  const auto [place, is_new] = keys_.try_emplace(change.key());
  Recorded& key = place->second;
  if (is_new) bytes_ += sizeof(ChangedKey) + 2 * change.key().size();
  const Change seen = ChangeAtStamp(change.stamp(), change.deleted());
  if (seen.revision > key.newest.revision) key.newest = seen;
  if (seen.revision > window_.until) return CheckCollectedBytes(bytes_);
  // Some reading has the version from before the window. After a sweep that has stopped in the
  // middle of this key, others find an older one or none.
  ASSIGN_OR_RETURN(const std::optional<ranges::Version> old,
                   versions.Find(fiber, change.key(), window_.after));
  if (old && old->stamp > key.old_stamp) {
    key.old_stamp = old->stamp;
    key.old.reset();
    if (!old->is_deletion) key.old = {std::string(old->value), old->stamp};
    bytes_ += old->value.size();
  }
  const auto next = std::ranges::lower_bound(key.in_window, seen.revision, std::ranges::greater(),
                                             &Change::revision);
  if (next == key.in_window.end() || next->revision != seen.revision)
    key.in_window.insert(next, seen);
  if (key.in_window.size() > 1 + kEarlierChangesListed) key.in_window.pop_back();
  return CheckCollectedBytes(bytes_);
}

absl::StatusOr<ArchivedChanges> PartitionRecorder::Finish() {
  if (end_ < window_.after) {
    return absl::OutOfRangeError(absl::StrCat("the log archive ends before --since, at stamp ",
                                              end_, "; see `lockstep doctor`"));
  }
  // The first window takes all keys, and they have their newest versions already.
  const auto hand_over = [this](Window, History::Visitor visit) -> absl::Status {
    for (; !keys_.empty(); keys_.erase(keys_.begin())) {
      auto& [name, key] = *keys_.begin();
      if (key.in_window.empty()) continue;
      RETURN_IF_ERROR(visit({.key = name,
                             .old = std::move(key.old),
                             .changed = key.in_window.front(),
                             .newest = key.newest,
                             .earlier = {key.in_window.begin() + 1, key.in_window.end()}}));
    }
    return absl::OkStatus();
  };
  CollectedChanges changes(window_.after);
  RETURN_IF_ERROR(changes.Extend(hand_over, window_.until, end_));
  return ArchivedChanges{request_, std::move(changes)};
}

}  // namespace

std::unique_ptr<ChangeRecorder> RecordPartitions(Request request) {
  return std::make_unique<PartitionRecorder>(std::move(request));
}

}  // namespace lockstep::undo
