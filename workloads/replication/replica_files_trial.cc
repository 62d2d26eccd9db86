// A replica's journal and staged snapshots, beside foreign files, cut short and with failing calls.
// A process must find what the last one recorded, or know that it may lack some of it.
#include <algorithm>

#include "framework/members/keys.h"
#include "framework/replica/outcome_journal.h"
#include "framework/replica/snapshot_store.h"
#include "framework/replica/state_gap.h"
#include "framework/runtime/open_or_create.h"
#include "framework/store/memory_store.h"
#include "framework/wire/codec.h"
#include "sim/failing_disk.h"
#include "workloads/replication/failing_store.h"
#include "workloads/replication/trial.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

constexpr uint64_t kReplicaFileSteps = 60;

class ReplicaFiles final {
 public:
  ReplicaFiles(Trial& trial, Fiber& fiber, runtime::Environment& real)
      : trial_(trial),
        fiber_(fiber),
        disk_(real.disk),
        environment_{real.node,    real.shard,        real.scheduler, real.clock,
                     real.random,  real.network,      disk_,          real.offload,
                     real.mailbox, real.fault_points, real.trace} {
    CHECK_OK(snapshots_.Open(fiber));
  }

  void Step() {
    CheckJournal();
    CheckStagedSnapshot();
    CheckStateGap();
  }

 private:
  static constexpr GroupId kGroup{1};
  static constexpr char kShard[] = "journaled";

  void MayFailAfter(uint64_t calls_max) {
    const auto calls = static_cast<int64_t>(trial_.Below(calls_max));
    disk_.FailAfter(trial_.OneIn(2) ? calls : sim::FailingDisk::kNever);
  }

  std::unique_ptr<runtime::File> Create(const std::string& path) {
    return runtime::OpenOrCreate(fiber_, disk_, path).value();
  }

  // Returns what it has recorded, as a process that is killed.
  replica::GroupOutcomes WriteJournal() {
    replica::OutcomeJournal journal(environment_, kShard);
    MayFailAfter(30);
    journal.Load(fiber_);
    journal.TrackLength();
    journal.Maintain(fiber_);
    journal.SetRun(kGroup, {.build = 1, .machine_version = 1});
    for (uint64_t count = 1 + trial_.Below(3); count > 0; --count) {
      // The large record makes it begin another file.
      const std::vector<replica::EntryOutcome> added(trial_.OneIn(400) ? 540'000 : 3, {1, 2});
      journal.Record(kGroup, std::max(raft::Index(1), journal.Of(kGroup).end()), added);
      if (trial_.OneIn(2)) journal.Maintain(fiber_);
    }
    was_journal_disturbed_ = disk_.has_failed();
    disk_.FailAfter(sim::FailingDisk::kNever);
    return journal.Of(kGroup);
  }

  void CheckJournal() {
    CHECK_OK(disk_.RemoveDirectory(fiber_, kShard));
    CHECK_OK(disk_.CreateDirectory(fiber_, kShard));
    const replica::GroupOutcomes recorded = WriteJournal();
    const std::string directory = absl::StrCat(kShard, "/outcomes/");
    const auto names = disk_.List(fiber_, directory).value_or(std::vector<std::string>());
    const uint64_t mishap = names.empty() ? 9 : trial_.Below(6);
    if (mishap == 0) Create(directory + "notes.txt");
    if (mishap == 1 || mishap == 2) {
      const auto file = Create(directory + names.back());
      const uint64_t size = file->Size(fiber_).value();
      std::string overflowing;
      replica::AppendOutcomeRecord(kGroup, {}, raft::Index(UINT64_MAX), {{{1, 2}}}, overflowing);
      CHECK_OK(mishap == 1 ? file->Truncate(fiber_, size - std::min(size, 1 + trial_.Below(16)))
                           : file->Write(fiber_, size, overflowing));
    }
    replica::OutcomeJournal journal(environment_, kShard);
    MayFailAfter(10);
    journal.Load(fiber_);
    const bool is_whole = journal.HasWholeRun(kGroup);
    trial_.Expect(is_whole || was_journal_disturbed_ || disk_.has_failed() || mishap == 1,
                  "an intact journal counts as cut");
    trial_.Expect(
        !is_whole || journal.Of(kGroup) == recorded || (mishap == 1 && was_journal_disturbed_),
        "a journal that lacks outcomes counts as whole");
    disk_.FailAfter(sim::FailingDisk::kNever);
  }

  // A transfer goes on only behind consecutive chunks of the very same snapshot.
  void CheckStagedSnapshot() {
    wire::SnapshotBegin begin{kGroup, {}, raft::Term(1), NodeId(1), trial_.step()};
    begin.meta = {raft::Index(7), raft::Term(1), {{NodeId(1)}, {}, {}, {}}};
    const uint64_t flaw = trial_.Below(4);
    const auto writer = snapshots_.Begin(fiber_, kGroup, begin.meta.index).value();
    if (flaw != 0) CHECK_OK(writer->Append(fiber_, begin));
    for (const uint64_t sequence : {0, flaw == 1 ? 2 : 1})
      CHECK_OK(writer->Append(fiber_, wire::SnapshotChunk{sequence, {{1, "key", "value"}}}));
    if (flaw == 2) ++begin.meta.timestamp_ns;
    constexpr std::array<uint64_t, 4> kChunks = {0, 1, 0, 2};
    trial_.Expect(snapshots_.Resume(fiber_, begin).value().chunks == kChunks.at(flaw), "flaw ",
                  flaw, " of a staged snapshot is misjudged");
    Create("staged/g1-copy.snap");
    trial_.ExpectOk(snapshots_.RemoveUpTo(fiber_, kGroup, raft::Index(UINT64_MAX)), "a removal");
    trial_.Expect(disk_.Exists(fiber_, "staged/g1-copy.snap").value(), "a foreign file is removed");
  }

  // The only voter must not clear a state that it could not read.
  void CheckStateGap() {
    const raft::SnapshotMeta start{raft::Index(5), raft::Term(1), {{NodeId(1)}, {}, {}, {}}};
    Countdown calls;
    const auto store = WithFailure(std::make_unique<store::MemoryStore>(), calls);
    const auto rows = store->Group(kGroup);
    const bool is_malformed = trial_.OneIn(2);
    auto transaction = rows->Begin();
    transaction->Put(machine::Column::kSystem, replica::kAppliedKey,
                     is_malformed ? "?" : wire::EncodeSnapshotMeta(start));
    CHECK_OK(rows->Commit(fiber_, std::move(transaction)));
    if (trial_.OneIn(3)) calls.good_calls = 0;
    MayFailAfter(1);
    const absl::Status status =
        replica::CheckGapCanBeFilled(fiber_, {kGroup, NodeId(1), start, {}}, *rows, snapshots_);
    trial_.Expect(status.ok() == (!is_malformed && !calls.has_failed()), "a gap is judged as ",
                  status.ToString());
    disk_.FailAfter(sim::FailingDisk::kNever);
  }

  Trial& trial_;
  Fiber& fiber_;
  sim::FailingDisk disk_;
  runtime::Environment environment_;
  replica::SnapshotStore snapshots_{disk_, "staged"};
  bool was_journal_disturbed_ = false;
};

}  // namespace

void TryReplicaFiles(Trial& trial) {
  Host(trial).RunProcess([&](Fiber& fiber, runtime::Environment& environment) {
    ReplicaFiles files(trial, fiber, environment);
    for (const uint64_t last = trial.step() + kReplicaFileSteps; trial.NextStep(last);)
      files.Step();
  });
}

}  // namespace lockstep::replication
