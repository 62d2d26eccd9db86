// SkippedEntries follows a log of skips and lifts, with restarts. It must refuse exactly the
// commands whose skips are in force, and its row must stay bounded.
#include <algorithm>
#include <map>

#include "framework/base/checksum.h"
#include "framework/members/envelope.h"
#include "framework/replica/skipped_entries.h"
#include "framework/store/memory_store.h"
#include "workloads/replication/trial.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

constexpr uint64_t kSkipSteps = 200;

class SkipLog final {
 public:
  SkipLog(Trial& trial, Fiber& fiber) : trial_(trial), fiber_(fiber) { Restart(); }

  void Step() {
    if (trial_.OneIn(10)) Restart();
    if (trial_.OneIn(30 * in_force_max_)) {
      skips_->OnMachineVersionRaised(*rows_);
      in_force_.clear();
    }
    in_force_.size() > in_force_max_ || (!in_force_.empty() && trial_.OneIn(3)) ? Lift() : Skip();
    Check();
  }

 private:
  using Index = raft::Index;
  using Verb = replica::EntryDecision::Verb;
  static constexpr GroupId kGroup{1};
  static constexpr uint32_t kChecksum = 7;
  static constexpr size_t kKeptMax = 64;

  std::string AnyCommand() { return absl::StrCat(trial_.Below(5)); }

  static raft::Entry EntryOf(Index index, const replica::EntryDecision& decision) {
    const std::string command = replica::EncodeEntryDecision(decision);
    raft::Entry entry;
    entry.index = index;
    entry.payload = std::make_shared<const std::string>(replica::EncodeEnvelope(
        {replica::EnvelopeKind::kAgree, SessionId(0), RequestNumber(1), {}, {}, command}));
    return entry;
  }

  void Restart() {
    trial_.ExpectOk(skips_.emplace(kGroup).Load(fiber_, *rows_), "loading skips");
    const auto other = other_group_->Begin();
    for (const machine::Row& row : Stored()) {
      other->Put(machine::Column::kSystem, row.key, row.value + "?");
      trial_.ExpectCode(replica::SkippedEntries(kGroup).Load(fiber_, *other),
                        absl::StatusCode::kDataLoss, "loading malformed skips");
    }
  }

  void Skip() {
    const std::string command = AnyCommand();
    raft::Entry crashed;
    crashed.index = last_ + 1;
    last_ += 2 + trial_.Below(3);
    const replica::EntryDecision decision{Verb::kSkip, crashed.index, kChecksum, last_ - 1,
                                          base::Checksum64(command)};
    // A decision about no entry is ignored.
    skips_->Foresee(EntryOf(last_, {Verb::kSkip}));
    for (uint64_t left = 1 + trial_.Below(2); left > 0; --left)
      skips_->Foresee(EntryOf(last_, decision));
    trial_.Expect(!skips_->IsSureToRun(command), "a result is predicted before a skip");
    trial_.Expect(skips_->SafeToCommit(last_ - 1, last_) == crashed.index - 1 &&
                      skips_->SafeToCommit(last_ - 1, last_ - 1) == last_ - 1 &&
                      skips_->SafeToCommit(last_, last_) == last_,
                  "a follower may commit an entry without its skip");
    trial_.Expect(skips_->BeginEntry(crashed, *rows_), "a skipped entry runs");
    trial_.ExpectOk(skips_->Apply(decision, last_, *rows_), "a skip");
    trial_.Expect(skips_->Of({kGroup, crashed.index, kChecksum}).size() == 1 &&
                      skips_->LastDecision() == last_,
                  "a skip is not known exactly once");
    in_force_[crashed.index] = command;
    most_in_force_ = std::max(most_in_force_, in_force_.size());
  }

  void Lift() {
    const Index index = trial_.OneOf(in_force_).first;
    const bool is_mistyped = trial_.OneIn(5);
    trial_.ExpectOk(skips_->Apply({Verb::kLift, index, is_mistyped ? kChecksum + 1 : kChecksum},
                                  ++last_, *rows_),
                    "a lift");
    if (!is_mistyped) in_force_.erase(index);
  }

  std::vector<machine::Row> Stored() const {
    return rows_->ReadRows(fiber_, machine::Column::kSystem, "", SIZE_MAX).value();
  }

  void Check() {
    const std::string command = AnyCommand();
    const auto oldest =
        std::ranges::find_if(in_force_, [&](const auto& skip) { return skip.second == command; });
    const auto refusing = skips_->BeginCommand(command);
    trial_.Expect(
        oldest == in_force_.end() ? !refusing : refusing && refusing->index == oldest->first,
        "a wrong skip refuses the command ", command);
    trial_.Expect(skips_->IsSureToRun(command) == !refusing, "a refused command is predicted");
    for (const machine::Row& row : Stored())
      trial_.Expect(
          replica::DecodeEntrySkips(row.value).value().size() <= std::max(kKeptMax, most_in_force_),
          "the row of skips grows without a bound");
  }

  Trial& trial_;
  Fiber& fiber_;
  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> group_ = store_.Group(kGroup);
  const std::unique_ptr<machine::GroupStore> other_group_ = store_.Group(GroupId(2));
  const std::unique_ptr<machine::StoreTransaction> rows_ = group_->Begin();
  std::optional<replica::SkippedEntries> skips_;
  std::map<Index, std::string> in_force_;  // the commands, by their skipped entries
  const size_t in_force_max_ = trial_.OneIn(3) ? kKeptMax + 2 : 2;
  size_t most_in_force_ = 0;
  Index last_;
};

}  // namespace

void TrySkips(Trial& trial) {
  Host(trial).RunProcess([&](Fiber& fiber, runtime::Environment&) {
    SkipLog log(trial, fiber);
    for (const uint64_t last = trial.step() + kSkipSteps; trial.NextStep(last);) log.Step();
  });
}

}  // namespace lockstep::replication
