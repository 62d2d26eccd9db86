#include "framework/node/backup/seed.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/sync.h"
#include "framework/log/log.h"
#include "framework/members/agreement.h"
#include "framework/members/history_keeper.h"
#include "framework/members/keys.h"
#include "framework/node/encryption/sealed_directory.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

// Where the log begins. Not at 0: who joins later must be sent the state.
constexpr raft::Index kSeedIndex(1);
constexpr raft::Term kSeedTerm(1);
constexpr Duration kSeedFailurePause = Milliseconds(100);

raft::SnapshotMeta MetaOf(const Identity& identity) {
  raft::SnapshotMeta meta;
  meta.index = kSeedIndex;
  meta.term = kSeedTerm;
  for (const Member& member : identity.initial) meta.configuration.voters.push_back(member.id);
  std::sort(meta.configuration.voters.begin(), meta.configuration.voters.end());
  return meta;
}

absl::Status CompleteState(Fiber& fiber, const raft::SnapshotMeta& meta, GroupId group,
                           machine::OrderedStore& store) {
  const std::unique_ptr<machine::GroupStore> rows = store.Group(group);
  std::unique_ptr<machine::StoreTransaction> last = rows->Begin();
  last->Put(machine::Column::kSystem, kAgreedKey, EncodeVersion(wire::kProtocolVersion));
  last->Put(machine::Column::kSystem, kAppliedKey, wire::EncodeSnapshotMeta(meta));
  RETURN_IF_ERROR(EndHistory(fiber, meta.index, /*holds_outbox=*/false, *last));
  RETURN_IF_ERROR(CommitWaiting(fiber, *rows, std::move(last)));
  return store.Flush(fiber);
}

class WaitingClient final : public LogClient {
 public:
  void OnDurable(raft::WriteId) override { durable.Set(); }
  fiber::Event durable;
};

absl::Status AppendAndWait(Fiber& fiber, Log& log, GroupId group, raft::Persist persist,
                           const absl::Status& failure) {
  WaitingClient client;
  log.Register(group, client);
  const absl::Cleanup unregister = [&] { log.Unregister(group); };
  log.Append(group, std::move(persist));
  while (!client.durable.Wait(fiber, fiber.now() + kSeedFailurePause)) {
    RETURN_IF_ERROR(failure);
    if (log.out_of_space()) return absl::ResourceExhaustedError("the disk of the log is full");
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CommitWaiting(Fiber& fiber, machine::GroupStore& store,
                           std::unique_ptr<machine::StoreTransaction> transaction) {
  for (;; fiber.SleepFor(Milliseconds(2))) {
    absl::Status status = store.Commit(fiber, std::move(transaction));
    if (!absl::IsResourceExhausted(status)) return status;
  }
}

absl::Status SeedLog(Fiber& fiber, runtime::Environment& environment, const std::string& directory,
                     ClusterId cluster, const std::vector<GroupSeed>& groups) {
  return SeedLog(fiber, environment, directory, cluster, groups, nullptr);
}

absl::Status SeedLog(Fiber& fiber, runtime::Environment& environment, const std::string& directory,
                     ClusterId cluster, const std::vector<GroupSeed>& groups,
                     const runtime::Cipher* cipher) {
  LogOptions options;
  options.cipher = cipher;
  options.cluster = cluster;
  options.directory = absl::StrCat(directory, "/log");
  std::map<GroupId, RecoveredGroup> found;
  ASSIGN_OR_RETURN(const std::unique_ptr<Log> log, Log::Open(fiber, environment, options, &found));
  if (!found.empty()) return absl::FailedPreconditionError("there is a log already");
  absl::Status failure;
  fiber::Scope writing(environment.scheduler);
  writing.Spawn("seed.log", [&](Fiber& writer) { failure = log->Run(writer); });
  for (const GroupSeed& seed : groups) {
    raft::HardState state{seed.applied.term, NodeId(0), seed.applied.index};
    auto next = seed.entries.begin();
    for (uint64_t write = 1; write == 1 || next != seed.entries.end(); ++write) {
      raft::Persist persist;
      persist.id = raft::WriteId(write);
      if (write == 1) persist.snapshot = seed.applied;
      for (size_t bytes = 0; next != seed.entries.end() && bytes < options.batch_bytes_max;
           ++next) {
        bytes += next->bytes();
        persist.entries.push_back(*next);
        state = {next->term, NodeId(0), next->index};
      }
      persist.hard_state = state;
      RETURN_IF_ERROR(AppendAndWait(fiber, *log, seed.group, std::move(persist), failure));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<GroupSeed> SeedState(Fiber& fiber, const Identity& identity, GroupId group,
                                    machine::OrderedStore& store) {
  const raft::SnapshotMeta meta = MetaOf(identity);
  RETURN_IF_ERROR(CompleteState(fiber, meta, group, store));
  return GroupSeed{group, meta};
}

ClusterId SeededCluster(ClusterId cluster, std::string_view content) {
  // (0 is no cluster.)
  return ClusterId(std::max<uint64_t>(1, base::Checksum64(content, cluster.value())));
}

}  // namespace lockstep::replica
