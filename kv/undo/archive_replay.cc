#include "kv/undo/archive_replay.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/backups/log/archive_reader.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/recovery/restored_groups.h"
#include "kv/proto/revisions.pb.h"
#include "kv/state/auth/auth_actor.h"
#include "kv/state/kv_machine.h"
#include "kv/state/mvcc/changed_keys.h"
#include "kv/state/mvcc/revision_times.h"

namespace lockstep::undo {
namespace {

using Kind = Moment::Kind;

constexpr char kEarlierHistoryAdvice[] =
    "A cluster cannot use the archive from before a restore or --force-new-cluster";

absl::Status ParseOutcome(const absl::StatusOr<std::string>& bytes,
                          google::protobuf::MessageLite& response) {
  RETURN_IF_ERROR(bytes.status());
  ASSIGN_OR_RETURN(const kv::Outcome outcome, kv::DecodeOutcome(*bytes));
  if (outcome.ok() && response.ParseFromString(std::string(outcome.body))) return absl::OkStatus();
  return absl::OutOfRangeError(
      absl::StrCat("the replayed history cannot be read: ", std::string(outcome.body)));
}

// Follows the replay of one keyspace. Methods with a Fiber suspend.
class ChangeRecorder final {
 public:
  // `backup_ms`: when the backup was taken.
  ChangeRecorder(Request request, int64_t backup_ms)
      : request_(std::move(request)), backup_ms_(backup_ms) {}

  // Call it with the backup's rows. OUT_OF_RANGE: their history begins too late.
  absl::Status Begin(Fiber& fiber, const machine::StoreView& view) {
    if (std::exchange(has_begun_, true)) return absl::OkStatus();
    ASSIGN_OR_RETURN(const kv::Head head, kv::ReadHead(fiber, view));
    for (const Bound& bound : OpenBounds()) {
      if ((head.time_ms != 0 ? head.time_ms : backup_ms_) < bound.time_ms) continue;
      kv::TimesRequest request;
      request.set_before_ms(bound.time_ms);
      kv::TimesResponse times;
      RETURN_IF_ERROR(
          ParseOutcome(kv::QueryTimes(fiber, view, request.SerializeAsString()), times));
      if (times.revision_before() == 0) return TooLate();
      bound.Resolve(times.revision_before());
    }
    const bool is_compacted = request_.since.kind == Kind::kRevision && head.IsCompacted(after());
    return is_compacted ? TooLate() : absl::OkStatus();
  }

  // `revision` is the newest before a command with that time.
  void NoteCommand(int64_t revision, int64_t time_ms) {
    for (const Bound& bound : OpenBounds()) {
      if (time_ms >= bound.time_ms) bound.Resolve(revision);
    }
  }

  absl::Status Collect(Fiber& fiber, const machine::StoreView& view) {
    ASSIGN_OR_RETURN(head_, kv::ReadHead(fiber, view));
    if (request_.since.kind != Kind::kRevision || head_.revision < after()) return absl::OkStatus();
    const auto read = [&](const kv::ChangedKeysRequest& request, kv::ChangedKeysResponse& page) {
      kv::ResponseMeter meter(kv::kResponseBytesCeiling);
      return ParseOutcome(kv::QueryChangedKeys(fiber, view, request.SerializeAsString(), meter),
                          page);
    };
    const auto scan = [&](Window window, History::Visitor visit) {
      return ScanChangedKeys(read, request_.span, window, visit);
    };
    if (!changes_ && head_.IsCompacted(after())) return SkippedRevisionError(after() + 1);
    if (!changes_) changes_.emplace(after());
    const bool has_end = request_.until && request_.until->kind == Kind::kRevision;
    return changes_->Extend(scan, has_end ? request_.until->value : INT64_MAX, head_.revision);
  }

  // Call it after each compaction. One for an import may skip revisions, which no scan can begin
  // at.
  void NoteCompacted(int64_t newest) {
    if (changes_) changes_->SkipTo(newest);
  }

  // Call it after a last Collect.
  absl::StatusOr<ArchivedChanges> Finish() && {
    if (changes_) return ArchivedChanges{request_, *std::move(changes_), head_.time_ms};
    return absl::OutOfRangeError(absl::StrCat("the log archive ends before --since, at revision ",
                                              head_.revision, "; see `lockstep doctor`"));
  }

  bool is_too_late() const { return is_too_late_; }

 private:
  // --since or --until, while it is a time.
  struct Bound final {
    void Resolve(int64_t revision_before) const {
      *moment = {Kind::kRevision, revision_before + (is_end ? 0 : 1)};
    }

    Moment* moment;
    bool is_end;
    int64_t time_ms;  // of the first change after the bound
  };

  std::vector<Bound> OpenBounds() {
    std::vector<Bound> bounds;
    if (request_.since.kind == Kind::kTime)
      bounds.push_back({&request_.since, false, std::max<int64_t>(request_.since.value, 1)});
    if (std::optional<Moment>& until = request_.until; until && until->kind == Kind::kTime)
      bounds.push_back({&*until, true, until->value + until->span_ms});
    return bounds;
  }

  int64_t after() const { return std::max(request_.since.value - 1, kv::kFirstRevision); }

  absl::Status TooLate() {
    is_too_late_ = true;
    return absl::OutOfRangeError("the backup's history begins too late");
  }

  Request request_;
  int64_t backup_ms_;
  bool has_begun_ = false;
  bool is_too_late_ = false;
  kv::Head head_;  // at the last Collect
  std::optional<CollectedChanges> changes_;
};

class RecordedMachine final : public machine::StateMachine {
 public:
  explicit RecordedMachine(ChangeRecorder& recorder) : recorder_(recorder) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    recorder_.NoteCommand(machine_.head().revision, kv::RevisionTimeOf(context));
    if (!Compacts(command)) return machine_.Apply(fiber, command, context);
    RETURN_IF_ERROR(recorder_.Collect(fiber, context.store()));
    absl::StatusOr<std::string> result = machine_.Apply(fiber, command, context);
    recorder_.NoteCompacted(machine_.head().revision);
    return result;
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    return machine_.Query(fiber, request, view);
  }
  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override {
    RETURN_IF_ERROR(recorder_.Begin(fiber, view));
    return machine_.Load(fiber, view);
  }
  std::string DescribeCommand(std::string_view command) const override {
    return machine_.DescribeCommand(command);
  }
  uint32_t HighestMachineVersion() const override { return machine_.HighestMachineVersion(); }
  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                       machine::ApplyContext& context) override {
    return machine_.MigrateToMachineVersion(fiber, version, context);
  }

 private:
  static bool Compacts(std::string_view command) {
    kv::Actor actor;
    return kv::TakeActor(command, actor) &&
           (command.starts_with(static_cast<char>(kv::CommandKind::kCompact)) ||
            command.starts_with(static_cast<char>(kv::CommandKind::kAdvanceRevision)));
  }

  ChangeRecorder& recorder_;
  kv::KvMachine machine_;
};

// The service of a restore that has only the keyspace's group.
void ConfigureRecording(GroupId group, ChangeRecorder& recorder, replica::NodeOptions& options) {
  if (group == options.group) {
    options.make_machine = [&recorder] { return std::make_unique<RecordedMachine>(recorder); };
  } else {
    options.make_machine = [] { return std::make_unique<kv::KvMachine>(); };
    options.describe_hosted = [&recorder](const replica::HostedGroup&, runtime::Environment&) {
      return replica::HostedService{.machine = std::make_unique<RecordedMachine>(recorder)};
    };
  }
  options.backup.finish_restore = [group, &recorder](Fiber& fiber,
                                                     replica::RestoredGroups& groups) {
    if (!groups.Has(group))
      return absl::OutOfRangeError("the log archive does not have this keyspace yet");
    const auto view = groups.Rows(group).Snapshot();
    absl::Status collected = recorder.Begin(fiber, *view);
    if (collected.ok()) collected = recorder.Collect(fiber, *view);
    return collected.ok() ? absl::CancelledError("the copy is of no further use") : collected;
  };
}

// The backups that segments continue, in the order in which they are tried. The
// newest before the beginning has the least to replay. A later one may still have the history.
absl::StatusOr<std::vector<std::string>> ListBases(Fiber& fiber, backups::Target& target,
                                                   const Moment& since) {
  ASSIGN_OR_RETURN(const auto listing, backups::ArchiveListing::Read(fiber, target, ""));
  std::vector<backups::BackupLink> links = listing.links();
  std::erase_if(links,
                [&](const auto& one) { return !listing.verified_backups().contains(one.backup); });
  std::ranges::stable_sort(links, {}, [&](const backups::BackupLink& link) {
    const int64_t from_ms = (link.from - WallTime()) / Milliseconds(1);
    const bool is_later = since.kind == Kind::kTime && from_ms >= since.value;
    return std::pair(is_later, is_later ? link.from.ns : -link.from.ns);
  });
  return links | std::views::transform(&backups::BackupLink::backup) |
         std::ranges::to<std::vector>();
}

absl::StatusOr<replica::BackupManifest> ReadManifest(Fiber& fiber, backups::Target& target,
                                                     const backups::Key& key,
                                                     const std::string& backup) {
  ASSIGN_OR_RETURN(auto file, target.Open(fiber, backup));
  ASSIGN_OR_RETURN(const auto read, backups::ReadBackup(fiber, std::move(file), backup, key));
  return read.manifest();
}

// The advice of such an error is for `backup restore`.
absl::Status ExplainUnusableArchive(const std::string& backup, const absl::Status& cause) {
  return absl::OutOfRangeError(absl::StrCat(
      "the log archive cannot be replayed from ", backup,
      " to the present, so later edits are unknown. Use `lockstep backup restore --at` for a "
      "second cluster, and copy the keys from there. That command would say: ",
      cause.message()));
}

}  // namespace

absl::StatusOr<ArchivedChanges> ReplayArchive(Fiber& fiber, backups::Target& target,
                                              const backups::Key& key, const KeyspaceState& live,
                                              Request request, replica::NodeOptions options,
                                              RestoreScratchCopy restore) {
  for (Moment* const moment : {&request.since, request.until ? &*request.until : nullptr}) {
    if (moment != nullptr && moment->kind == Kind::kAgo && moment->value != 0)
      *moment = {Kind::kTime, live.present.time_ms - moment->value};
  }
  ASSIGN_OR_RETURN(const std::vector<std::string> bases, ListBases(fiber, target, request.since));
  // Another cluster's backups may need another key, so their errors count only without an own one.
  absl::Status unreadable;
  absl::Status unusable;
  std::optional<WallTime> oldest;  // of this cluster's backups
  for (const std::string& base : bases) {
    const auto manifest = ReadManifest(fiber, target, key, base);
    if (absl::IsUnavailable(manifest.status())) return manifest.status();
    unreadable.Update(manifest.status());
    if (!manifest.ok() || manifest->public_cluster.value_or(manifest->cluster) != live.cluster)
      continue;
    oldest = std::min(oldest.value_or(manifest->created), manifest->created);
    ChangeRecorder recorder(request, (manifest->created - WallTime()) / Milliseconds(1));
    options.backup.service = manifest->service;
    ConfigureRecording(live.group, recorder, options);
    const auto replay = [&]() -> absl::Status {
      ASSIGN_OR_RETURN(auto plan, backups::RestorePlan::Make(fiber, target, key, base, {}));
      plan.only_group = live.group;
      return backups::WithArchive(fiber, target, key, plan, [&](replica::BackupReader& backup) {
        return restore(options, backup);
      });
    };
    absl::Status replayed = replay();
    if (absl::IsCancelled(replayed)) return std::move(recorder).Finish();
    marks::Sometimes(recorder.is_too_late(), {"undo.older_backup_needed"});
    if (recorder.is_too_late()) continue;
    if (!absl::IsDataLoss(replayed) && !absl::IsFailedPrecondition(replayed) &&
        !absl::IsAborted(replayed))
      return replayed;
    unusable.Update(ExplainUnusableArchive(base, replayed));
  }
  RETURN_IF_ERROR(unusable);
  if (oldest) {
    return absl::OutOfRangeError(absl::StrCat(
        "the log archive does not reach back to --since: this cluster's oldest backup is from ",
        backups::FormatInstant(*oldest), ". ", kEarlierHistoryAdvice,
        unreadable.ok() ? "" : ". A backup cannot be read: ", unreadable.message()));
  }
  RETURN_IF_ERROR(unreadable);
  return absl::NotFoundError(absl::StrCat(
      "there is no log archive of this cluster: name the target of a schedule with --archive. ",
      kEarlierHistoryAdvice));
}

}  // namespace lockstep::undo
