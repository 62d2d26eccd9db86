// It reads the history of an etcd keyspace just before each compaction.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/recovery/restored_groups.h"
#include "kv/proto/revisions.pb.h"
#include "kv/state/auth/auth_actor.h"
#include "kv/state/kv_machine.h"
#include "kv/state/mvcc/changed_keys.h"
#include "kv/state/mvcc/revision_times.h"
#include "kv/undo/change_recorder.h"
#include "kv/undo/keyspace_history.h"

namespace lockstep::undo {
namespace {

absl::Status ParseOutcome(const absl::StatusOr<std::string>& bytes,
                          google::protobuf::MessageLite& response) {
  RETURN_IF_ERROR(bytes.status());
  ASSIGN_OR_RETURN(const kv::Outcome outcome, kv::DecodeOutcome(*bytes));
  if (outcome.ok() && response.ParseFromString(std::string(outcome.body))) return absl::OkStatus();
  return absl::OutOfRangeError(
      absl::StrCat("the replayed history cannot be read: ", std::string(outcome.body)));
}

// Follows the replay of one keyspace. Methods with a Fiber suspend.
class KeyspaceRecorder final : public ChangeRecorder {
 public:
  // `backup_ms`: when the backup was taken.
  KeyspaceRecorder(GroupId group, Request request, int64_t backup_ms)
      : group_(group), request_(std::move(request)), backup_ms_(backup_ms) {}

  void Configure(replica::NodeOptions& options) override;
  std::optional<GroupId> only_group() const override { return group_; }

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
    const bool is_compacted =
        request_.since.kind == Moment::Kind::kRevision && head.IsCompacted(after());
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
    if (request_.since.kind != Moment::Kind::kRevision || head_.revision < after())
      return absl::OkStatus();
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
    const bool has_end = request_.until && request_.until->kind == Moment::Kind::kRevision;
    return changes_->Extend(scan, has_end ? request_.until->value : INT64_MAX, head_.revision);
  }

  // Call it after each compaction. One for an import may skip revisions, which no scan can begin
  // at.
  void NoteCompacted(int64_t newest) {
    if (changes_) changes_->SkipTo(newest);
  }

  absl::StatusOr<ArchivedChanges> Finish() override {
    if (changes_) return ArchivedChanges{request_, *std::move(changes_), head_.time_ms};
    return absl::OutOfRangeError(absl::StrCat("the log archive ends before --since, at revision ",
                                              head_.revision, "; see `lockstep doctor`"));
  }

  bool is_too_late() const override { return is_too_late_; }

 private:
  // --since or --until, while it is a time.
  struct Bound final {
    void Resolve(int64_t revision_before) const {
      *moment = {Moment::Kind::kRevision, revision_before + (is_end ? 0 : 1)};
    }

    Moment* moment;
    bool is_end;
    int64_t time_ms;  // of the first change after the bound
  };

  std::vector<Bound> OpenBounds() {
    std::vector<Bound> bounds;
    if (request_.since.kind == Moment::Kind::kTime)
      bounds.push_back({&request_.since, false, std::max<int64_t>(request_.since.value, 1)});
    if (std::optional<Moment>& until = request_.until; until && until->kind == Moment::Kind::kTime)
      bounds.push_back({&*until, true, until->value + until->span_ms});
    return bounds;
  }

  int64_t after() const { return std::max(request_.since.value - 1, kv::kFirstRevision); }

  absl::Status TooLate() {
    is_too_late_ = true;
    return absl::OutOfRangeError("the backup's history begins too late");
  }

  GroupId group_;
  Request request_;
  int64_t backup_ms_;
  bool has_begun_ = false;
  bool is_too_late_ = false;
  kv::Head head_;  // at the last Collect
  std::optional<CollectedChanges> changes_;
};

class RecordedKeyspace final : public machine::StateMachine {
 public:
  explicit RecordedKeyspace(KeyspaceRecorder& recorder) : recorder_(recorder) {}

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

  KeyspaceRecorder& recorder_;
  kv::KvMachine machine_;
};

// The service of a restore that has only the keyspace's group.
void KeyspaceRecorder::Configure(replica::NodeOptions& options) {
  if (group_ == options.group) {
    options.make_machine = [this] { return std::make_unique<RecordedKeyspace>(*this); };
  } else {
    options.make_machine = [] { return std::make_unique<kv::KvMachine>(); };
    options.describe_hosted = [this](const replica::HostedGroup&, runtime::Environment&) {
      return replica::HostedService{.machine = std::make_unique<RecordedKeyspace>(*this)};
    };
  }
  options.backup.finish_restore = [this](Fiber& fiber, replica::RestoredGroups& groups) {
    if (!groups.Has(group_))
      return absl::OutOfRangeError("the log archive does not have this keyspace yet");
    const auto view = groups.Rows(group_).Snapshot();
    absl::Status collected = Begin(fiber, *view);
    if (collected.ok()) collected = Collect(fiber, *view);
    return collected.ok() ? RecordingDone() : collected;
  };
}

}  // namespace

std::unique_ptr<ChangeRecorder> RecordKeyspace(GroupId group, Request request, int64_t backup_ms) {
  return std::make_unique<KeyspaceRecorder>(group, std::move(request), backup_ms);
}

}  // namespace lockstep::undo
