#include "framework/recovery/log_tail.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/sync.h"
#include "framework/members/envelope.h"
#include "framework/members/keys.h"
#include "framework/members/member_change.h"
#include "framework/replica/applier.h"
#include "framework/replica/entry_decision.h"
#include "framework/replica/replay_check.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

std::optional<Envelope> MemberChangeIn(const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand) return std::nullopt;
  const std::optional<Envelope> envelope = DecodeEnvelope(*entry.payload);
  return envelope && envelope->kind == EnvelopeKind::kMembers ? envelope : std::nullopt;
}

struct TailSink final : ApplySink {
  void OnBatchApplied(raft::Index index, std::vector<AppliedRequest>) override {
    if (index == last) done.Set();
  }
  void OnSnapshotInstalled(const raft::SnapshotMeta&) override {}
  void OnPublished(raft::Index, const std::string&) override {}
  void OnMembersChanged() override {}

  raft::Index last;
  fiber::Event done;
};

}  // namespace

absl::StatusOr<raft::SnapshotMeta> ReadApplied(Fiber& fiber, machine::GroupStore& rows) {
  ASSIGN_OR_RETURN(const std::optional<std::string> row,
                   rows.Snapshot()->Get(fiber, machine::Column::kSystem, kAppliedKey));
  return row ? wire::DecodeSnapshotMeta(*row) : raft::SnapshotMeta();
}

void ApplyMemberChanges(const std::vector<raft::Entry>& tail, raft::Configuration configuration,
                        MemberList& list) {
  for (const raft::Entry& entry : tail) {
    if (entry.kind == raft::EntryKind::kConfiguration) configuration = *entry.configuration;
    if (const auto change = MemberChangeIn(entry)) Grant(change->command, configuration, list);
  }
}

raft::Entry WithoutMemberChange(raft::Entry entry) {
  if (entry.kind == raft::EntryKind::kConfiguration) {
    entry.kind = raft::EntryKind::kNoop;
    entry.configuration.reset();
    entry.payload.reset();
  } else if (std::optional<Envelope> change = MemberChangeIn(entry)) {
    // An empty change is refused. The envelope stays because it also ends earlier requests.
    change->command = "";
    entry.payload = std::make_shared<const std::string>(EncodeEnvelope(*change));
  }
  if (base::AreCostlyChecksOn()) {
    const std::optional<Envelope> left = MemberChangeIn(entry);
    CHECK(!left || left->command.empty()) << "the restored cluster would repeat a member change";
  }
  return entry;
}

void CutLogTail(std::vector<raft::Entry>& tail, raft::Index last) {
  const auto is_needed = [last](const raft::Entry& entry) {
    const std::optional<EntryDecision> decision = DecisionIn(entry.payload);
    return entry.index <= last ||
           (decision && decision->verb == EntryDecision::Verb::kSkip && decision->index <= last);
  };
  while (!tail.empty() && !is_needed(tail.back())) tail.pop_back();
  for (raft::Entry& entry : tail) {
    if (is_needed(entry)) continue;
    entry.kind = raft::EntryKind::kNoop;
    entry.configuration.reset();
    entry.payload.reset();
  }
}

absl::Status ApplyLogTail(Fiber& fiber, runtime::Environment& environment, GroupId group,
                          machine::GroupStore& rows, machine::StateMachine& machine,
                          std::vector<raft::Entry> tail,
                          const std::vector<std::string>& skip_entries,
                          const ReplayOptions& replay) {
  if (tail.empty()) return absl::OkStatus();
  TailSink sink;
  sink.last = tail.back().index;
  SnapshotStore no_snapshots(environment.disk, "");
  Applier::Parts parts{group, rows, machine, no_snapshots, sink, environment.fault_points, nullptr};
  parts.skip_entries = skip_entries;
  ReplayCheck check({group, machine, replay, environment.trace});
  parts.replay = &check;
  Applier applier(parts, {});
  RETURN_IF_ERROR(applier.Recover(fiber, {}));
  applier.Enqueue(std::move(tail));
  absl::Status failure;
  fiber::Scope scope(environment.scheduler);
  scope.Spawn("restore.apply", [&](Fiber& applying) {
    failure = applier.Run(applying);
    sink.done.Set();
  });
  sink.done.Wait(fiber);
  return failure;
}

}  // namespace lockstep::replica
