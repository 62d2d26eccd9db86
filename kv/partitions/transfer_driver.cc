#include "kv/partitions/transfer_driver.h"

#include <algorithm>
#include <set>
#include <string>

#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/proto/limit_checks.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/state/mutants.h"
#include "kv/partitions/upkeep.h"

namespace lockstep::ranges {
namespace {

using internal::TransferState;
using internal::TransferStep;

constexpr Duration kTransferStepTimeout = Seconds(3);
constexpr int kTransferStepAttempts = 3;
constexpr Duration kTransferPause = Milliseconds(1);
// Each freeze that ends before the release doubles the next one.
constexpr Duration kFirstFreeze = Milliseconds(80);
constexpr int kFreezes = 7;
// For votes that need a partition without a quorum. The copy is kept current meanwhile.
constexpr Duration kStuckVotesTimeout = Seconds(60);
constexpr Duration kStuckVotesPause = Milliseconds(200);
// Writers that outrun the copy are held up for a moment after each further page.
constexpr int kUnthrottledPages = 3;
constexpr Duration kThrottle = Milliseconds(50);
constexpr int kCatchUpPagesMax = 1000;
constexpr uint32_t kDrainedVotesMax = 2000;
constexpr size_t kDrainersMax = 64;
// Then a transaction that still lacks a vote is aborted.
constexpr Duration kDrainPatience = Milliseconds(10);

class TransferRun final {
 public:
  TransferRun(Fiber& fiber, Partitions& partitions, Settler& settler, const Transfer& transfer)
      : fiber_(fiber), partitions_(partitions), settler_(settler), transfer_(transfer) {}

  absl::StatusOr<Handover> Run() {
    RETURN_IF_ERROR(TellSource(StepOf(transfer_, TransferStep::BEGIN_EXPORT)));
    absl::Status failure = absl::CancelledError("an earlier attempt was given up");
    marks::Sometimes(!is_exporting(), {"transfer.resumed"});
    if (is_exporting()) failure = CopyAndRelease();
    marks::Sometimes(is_exporting(), {"transfer.interrupted"});
    if (is_exporting()) {
      // The next leader begins again.
      if (!partitions_.LeadsHere(fiber_, source_)) return absl::AbortedError("another node leads");
      RETURN_IF_ERROR(TellSource(StepOf(transfer_, TransferStep::CANCEL)));
    }
    if (told_.transfer().phase() != TransferState::RELEASED)
      return absl::CancelledError(WithoutAssurance(failure));
    TransferStep activate = StepOf(transfer_, TransferStep::ACTIVATE);
    activate.set_horizon(told_.transfer().horizon());
    activate.set_refused(told_.transfer().refused());
    activate.set_repaired_at(told_.transfer().repaired_at());
    ASSIGN_OR_RETURN(const internal::Result target, TellTarget(activate, TransferState::ACTIVATED));
    handover_.source = {transfer_.source, Span::Of(told_.range()), told_.epoch()};
    handover_.target = {transfer_.target, Span::Of(target.range()), target.epoch()};
    return handover_;
  }

 private:
  bool is_exporting() const { return told_.transfer().phase() == TransferState::EXPORTING; }

  absl::Status TellSource(TransferStep step) {
    ASSIGN_OR_RETURN(told_, ProposeStep(fiber_, partitions_, transfer_.source, std::move(step)));
    return absl::OkStatus();
  }

  absl::StatusOr<internal::Result> TellTarget(TransferStep step, TransferState::Phase expected) {
    auto result = ProposeStep(fiber_, partitions_, transfer_.target, std::move(step));
    if (!result.ok() || result->transfer().phase() == expected) return result;
    return absl::AbortedError("the target does not take the range");
  }

  absl::Status CopyAndRelease() {
    RETURN_IF_ERROR(
        TellTarget(StepOf(transfer_, TransferStep::BEGIN_IMPORT), TransferState::IMPORTING)
            .status());
    // This starts the journal. A sweep before the export is in every view from then on.
    transfer_.span.CopyTo(*written_.mutable_written()->mutable_span());
    ASSIGN_OR_RETURN(const internal::Answer journal, partitions_.Query(fiber_, source_, written_));
    const Stamp begun = std::max(told_.stamp(), journal.result().stamp());
    written_.mutable_written()->set_after(begun);
    RETURN_IF_ERROR(
        partitions_.CatchUp(fiber_, source_, begun, fiber_.now() + kTransferStepTimeout));
    for (const bool is_record : {false, true}) RETURN_IF_ERROR(CopyColumn(is_record, begun));
    for (int attempt = 0; attempt < kFreezes && is_exporting(); ++attempt) {
      const Duration length = kFirstFreeze * (1 << attempt);
      // The requests that the last freeze held up go first.
      if (attempt > 0) RETURN_IF_ERROR(OutlastOpenVotes(2 * length));
      RETURN_IF_ERROR(TryToRelease(length));
    }
    return absl::DeadlineExceededError("transactions or large deletions kept the source busy");
  }

  absl::StatusOr<internal::Answer> CopyRows(const internal::Query& query) {
    ASSIGN_OR_RETURN(internal::Answer answer, partitions_.Query(fiber_, source_, query));
    if (answer.result().code() == internal::Result::TOO_OLD)
      return absl::AbortedError("the copy fell behind the writes");
    if (answer.rows().empty()) return answer;
    TransferStep step = StepOf(transfer_, TransferStep::IMPORT);
    step.mutable_rows()->Swap(answer.mutable_rows());
    handover_.copied_bytes += step.ByteSizeLong();
    RETURN_IF_ERROR(TellTarget(std::move(step), TransferState::IMPORTING).status());
    return answer;
  }

  absl::Status CopyColumn(bool is_record, Stamp until) {
    internal::Query query;
    internal::Query::Export& page = *query.mutable_export_page();
    transfer_.span.CopyTo(*page.mutable_span());
    page.mutable_from()->set_is_record(is_record);
    page.set_until(until);
    do {
      if (!partitions_.LeadsHere(fiber_, source_)) return absl::AbortedError("another node leads");
      ASSIGN_OR_RETURN(const internal::Answer answer, CopyRows(query));
      page.mutable_from()->set_key(answer.next());
      fiber_.SleepFor(kTransferPause);
      RETURN_IF_ERROR(CopyWritten());
    } while (!page.from().key().empty());
    return absl::OkStatus();
  }

  absl::Status CopyWritten() {
    for (int page = 0; page < kCatchUpPagesMax; ++page) {
      const Stamp copied_until = written_.written().after();
      ASSIGN_OR_RETURN(const internal::Answer answer, CopyRows(written_));
      *written_.mutable_written() = answer.written();
      marks::Sometimes(answer.written().after() > copied_until, {"transfer.overtaken_by_writes"});
      if (answer.result().code() == internal::Result::DONE) break;
      if (page >= kUnthrottledPages) RETURN_IF_ERROR(Freeze(kThrottle));
    }
    return absl::OkStatus();
  }

  absl::Status Freeze(Duration length) {
    TransferStep freeze = StepOf(transfer_, TransferStep::FREEZE);
    freeze.set_freeze_ns(length.count());
    return TellSource(freeze);
  }

  absl::Status KeepUpFor(Duration length) {
    for (const MonoTime end = fiber_.now() + length; fiber_.now() < end;) {
      fiber_.SleepFor(kDrainPatience);
      RETURN_IF_ERROR(CopyWritten());
    }
    return absl::OkStatus();
  }

  // Takes at least `length`. A freeze cannot end a vote that is stuck, so it would only stop the
  // writes to other keys.
  absl::Status OutlastOpenVotes(Duration length) {
    ASSIGN_OR_RETURN(internal::Facts facts,
                     FactsOf(fiber_, partitions_, source_, kDrainedVotesMax));
    const std::set<std::string> old(facts.votes().begin(), facts.votes().end());
    RETURN_IF_ERROR(KeepUpFor(length));
    for (const MonoTime end = fiber_.now() + kStuckVotesTimeout; fiber_.now() < end;) {
      if (!partitions_.LeadsHere(fiber_, source_)) return absl::AbortedError("another node leads");
      ASSIGN_OR_RETURN(facts, FactsOf(fiber_, partitions_, source_, kDrainedVotesMax));
      if (std::ranges::none_of(facts.votes(), [&](const auto& id) { return old.contains(id); }))
        return absl::OkStatus();
      RETURN_IF_ERROR(KeepUpFor(kStuckVotesPause));
    }
    return absl::DeadlineExceededError("a transaction waits for a partition without a quorum");
  }

  absl::Status TryToRelease(Duration length) {
    const MonoTime begun = fiber_.now();
    handover_.frozen_at = begun;
    RETURN_IF_ERROR(Freeze(length));
    const MonoTime end = fiber_.now() + length;
    std::set<std::string> ending;
    while (is_exporting() && fiber_.now() < end) {
      ASSIGN_OR_RETURN(const internal::Facts facts,
                       FactsOf(fiber_, partitions_, source_, kDrainedVotesMax));
      if (facts.votes().empty() || mutant::Enabled(mutant::kM530ReleasedWithVotes)) {
        if (!mutant::Enabled(mutant::kM535ReleasedBeforeCopied)) RETURN_IF_ERROR(CopyWritten());
        TransferStep release = StepOf(transfer_, TransferStep::RELEASE);
        release.set_copied_until(written_.written().after());
        RETURN_IF_ERROR(TellSource(release));
      }
      Drain(facts, fiber_.now() - begun >= kDrainPatience, end, ending);
      if (is_exporting()) fiber_.SleepFor(kTransferPause);
    }
    return absl::OkStatus();
  }

  // `ending`: the transactions that are decided, and whose votes will be finished.
  void Drain(const internal::Facts& facts, bool aborts, MonoTime deadline,
             std::set<std::string>& ending) {
    std::vector<std::string> open;
    std::ranges::copy_if(facts.votes(), std::back_inserter(open),
                         [&](const std::string& id) { return !ending.contains(id); });
    marks::Sometimes(!open.empty(), {"transfer.met_open_votes"});
    InParallel(fiber_, std::min(open.size(), kDrainersMax), [&](Fiber& own, size_t first) {
      for (size_t i = first; i < open.size() && own.now() < deadline; i += kDrainersMax) {
        if (settler_.FinishIfCommitted(own, source_, open[i]) ||
            (aborts && settler_.SettleVote(own, source_, open[i], deadline).ok()))
          ending.insert(open[i]);
      }
    });
  }

  Fiber& fiber_;
  Partitions& partitions_;
  Settler& settler_;
  const Transfer& transfer_;
  const Partition source_{transfer_.source, Span::None()};
  internal::Result told_;    // the source's last result
  internal::Query written_;  // for the writes that the target lacks
  Handover handover_;
};

}  // namespace

TransferStep StepOf(const Transfer& transfer, TransferStep::Kind kind) {
  TransferStep step;
  step.set_id(transfer.id);
  step.set_kind(kind);
  transfer.span.CopyTo(*step.mutable_span());
  return step;
}

absl::StatusOr<internal::Result> ProposeStep(Fiber& fiber, Partitions& partitions, GroupId group,
                                             TransferStep step) {
  internal::Command command;
  *command.mutable_transfer() = std::move(step);
  const Partition partition{group, Span::None()};
  absl::StatusOr<internal::Result> result;
  for (int attempt = 0; attempt < kTransferStepAttempts && !result.ok(); ++attempt) {
    if (attempt > 0) fiber.SleepFor(kTransferPause * (attempt * attempt * 20));
    result = partitions.Propose(fiber, partition, command, fiber.now() + kTransferStepTimeout,
                                machine::Purpose::kUpkeep);
  }
  if (!result.ok() || result->transfer().id() == command.transfer().id()) return result;
  return absl::AbortedError(partition.Name() + " is at another transfer");
}

absl::StatusOr<Handover> HandOver(Fiber& fiber, Partitions& partitions, Settler& settler,
                                  const Transfer& transfer) {
  return TransferRun(fiber, partitions, settler, transfer).Run();
}

absl::Status CleanUp(Fiber& fiber, Partitions& partitions, const Transfer& transfer) {
  for (const GroupId group : {transfer.target, transfer.source}) {
    // The cancellation does nothing after a handover.
    for (auto kind = TransferStep::CANCEL;; kind = TransferStep::DROP) {
      ASSIGN_OR_RETURN(const internal::Result result,
                       ProposeStep(fiber, partitions, group, StepOf(transfer, kind)));
      if (result.code() != internal::Result::MORE) break;
      fiber.SleepFor(kTransferPause);
    }
  }
  return absl::OkStatus();
}

}  // namespace lockstep::ranges
