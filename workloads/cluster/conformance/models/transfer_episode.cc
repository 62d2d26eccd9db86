// Splits, merges, repairs and backups, one page at a time, between the steps of clients.
#include <algorithm>

#include "workloads/cluster/conformance/models/models.h"
#include "workloads/cluster/conformance/models/split_keyspace.h"
#include "workloads/cluster/conformance/models/staggered_backup.h"

namespace lockstep::mixed {
namespace {

using ranges::internal::TransferState;
using ranges::internal::TransferStep;

class TransferEpisode final : public SplitKeyspace {
 public:
  explicit TransferEpisode(Script& its_script) : SplitKeyspace(its_script) { Publish(); }

  void Advance() {
    switch (stage_) {
      case kIdle:
        return Begin();
      case kCopying:
        return script.Chance(70) ? CopyPages() : static_cast<void>(CopyWritten());
      case kReleasing:
        return TryToRelease();
      case kReleased:
        return Activate();
      case kDropping:
        return Drop();
    }
  }

  void Cancel() {
    if (stage_ != kCopying && stage_ != kReleasing) return;
    for (Owner* side : {source_, target_})
      Tell(*side, Step(TransferStep::CANCEL), TransferState::CANCELLED);
    source_->is_exporting = false;
    stage_ = kDropping;
  }

  // A deposed leader may repeat any step of an earlier transfer.
  void RepeatOldStep() {
    if (sent_.empty()) return;
    const auto [owner, step] = PickFrom(script, sent_);
    if (step.id() != id_ || stage_ == kIdle) CheckRange(*owner, Send(*owner, step));
  }

  void SendUnfitStep() {
    TransferStep step =
        Step(script.OneOf({TransferStep::BEGIN_EXPORT, TransferStep::BEGIN_IMPORT}));
    step.set_id(now);
    if (stage_ == kCopying || stage_ == kReleasing || stage_ == kReleased) {
      script.Expect(Send(*script.OneOf({source_, target_}), step).transfer().id(), id_);
      return ImportBadRow();
    }
    if (stage_ != kIdle) return;
    Owner& owner = PickFrom(script, owners);
    const Span& own = owner.range;
    const Span span = script.Chance(10) ? Span::None() : Requests().Range({});
    span.CopyTo(*step.mutable_span());
    const bool is_edge =
        (span.begin == own.begin || span.end == own.end) && span.Intersection(own) == span;
    const bool fits =
        step.kind() == TransferStep::BEGIN_EXPORT ? is_edge : own.is_empty() || Touch(own, span);
    if (span.is_empty() || !fits) Tell(owner, step, TransferState::CANCELLED);
  }

  // As after a lost quorum: a spare gets all rows of a survivor, its locks and votes too.
  void Repair() {
    if (stage_ != kIdle || backup_ || !ChooseSides() || !target_->range.is_empty()) return;
    span_ = source_->range;
    Tell(*target_, Step(TransferStep::BEGIN_IMPORT), TransferState::IMPORTING);
    ranges::internal::Query query;
    query.set_facts(0);
    StartPages(source_->replica->Query(query).facts().time());
    auto& from = *page_.mutable_export_page()->mutable_from();
    for (const machine::Column column : {ranges::kOpenRows, ranges::kVersions, ranges::kRecords}) {
      from.set_is_open(column == ranges::kOpenRows);
      from.set_is_record(column == ranges::kRecords);
      do {
        from.set_key(Copy(page_).next());
      } while (!from.key().empty());
    }
    stage_ = kReleasing;
    if (script.Chance(30)) return Cancel();
    sent_.clear();
    *source_ = NewOwner(source_->group, Span::None());
    released_.set_horizon(id_);
    released_.set_refused(id_);
    released_.set_repaired_at(id_);
    Activate();
    marks::Sometimes(!unfinished.empty(), {"models.repaired_with_votes"});
  }

  void BackUp() {
    if (!backup_) backup_.emplace(*this);
    if (!backup_->CopyAnother()) return;
    backup_->Judge(map_);
    backup_.reset();
  }

 private:
  enum Stage { kIdle, kCopying, kReleasing, kReleased, kDropping };

  static bool Precedes(const Span& left, const Span& right) {
    return !left.end.empty() && left.end == right.begin;
  }
  static bool Touch(const Span& a, const Span& b) { return Precedes(a, b) || Precedes(b, a); }

  TransferStep Step(TransferStep::Kind kind) const {
    TransferStep step;
    step.set_id(id_);
    step.set_kind(kind);
    span_.CopyTo(*step.mutable_span());
    return step;
  }

  Result Send(Owner& owner, const TransferStep& step) {
    ranges::internal::Command command;
    *command.mutable_transfer() = step;
    return Apply(owner, command);
  }

  void CheckRange(const Owner& owner, const Result& result) {
    script.Require(Span::Of(result.range()) == owner.range && result.epoch() == owner.epoch &&
                       result.stamp() == now,
                   "the model's range and epoch");
  }

  void Tell(Owner& owner, const TransferStep& step, TransferState::Phase expected) {
    sent_.emplace_back(&owner, step);
    do {
      const Result result = Send(owner, step);
      script.Expect(result.transfer().id(), step.id());
      script.Expect(result.transfer().phase(), expected);
      CheckRange(owner, result);
    } while (script.Chance(15));
  }

  void Publish() {
    map_.clear();
    for (const Owner& one : owners) {
      if (!one.range.is_empty()) map_.push_back({one.group, one.range, one.epoch});
    }
    std::ranges::sort(map_, {}, [](const ranges::Partition& one) { return one.range.begin; });
  }

  bool ChooseSides() {
    do {
      source_ = &PickFrom(script, owners);
    } while (source_->range.is_empty());
    target_ = &PickFrom(script, owners);
    id_ = now;
    return source_ != target_;
  }

  void StartPages(Stamp until) {
    page_.Clear();
    span_.CopyTo(*page_.mutable_export_page()->mutable_span());
    page_.mutable_export_page()->set_until(until);
  }

  void Begin() {
    if (!ChooseSides()) return;
    const Span& own = source_->range;
    const std::string key = Requests().Key({});
    span_ = own;
    if (key > own.begin && system::SpanHas(own, key) && script.Chance(80))
      (script.Chance(60) ? span_.begin : span_.end) = key;
    if (!target_->range.is_empty() && !Touch(target_->range, span_)) return;
    Tell(*source_, Step(TransferStep::BEGIN_EXPORT), TransferState::EXPORTING);
    source_->is_exporting = true;
    source_->frozen_until = source_->journaled = 0;
    StartPages(now + 1);
    script.Expect(source_->replica->Query(page_).result().code(), Result::TOO_OLD);
    StartPages(now);
    written_.Clear();
    span_.CopyTo(*written_.mutable_written()->mutable_span());
    written_.mutable_written()->set_after(now);
    Tell(*target_, Step(TransferStep::BEGIN_IMPORT), TransferState::IMPORTING);
    stage_ = kCopying;
    CopyWritten();
  }

  ranges::internal::Answer Copy(const ranges::internal::Query& query) {
    ranges::internal::Answer answer = source_->replica->Query(query);
    TransferStep step = Step(TransferStep::IMPORT);
    *step.mutable_rows() = answer.rows();
    if (!answer.rows().empty()) Tell(*target_, step, TransferState::IMPORTING);
    return answer;
  }

  void CopyPages() {
    auto& from = *page_.mutable_export_page()->mutable_from();
    do {
      from.set_key(Copy(page_).next());
    } while (!from.key().empty() && script.Chance(70));
    if (!from.key().empty()) return;
    if (from.is_record()) stage_ = kReleasing;
    from.set_is_record(true);
  }

  Result::Code CopyWritten() {
    const ranges::internal::Answer answer = Copy(written_);
    *written_.mutable_written() = answer.written();
    if (answer.result().code() == Result::TOO_OLD) {
      script.Require(source_->journaled >= kJournalCommands, "the journal has the recent writes");
      marks::Reach({"exemption.journal_lost"});
      Cancel();
    }
    return answer.result().code();
  }

  void ImportBadRow() {
    const std::string key = script.Chance(20) && !span_.end.empty() ? span_.end : span_.begin;
    const std::string id = ranges::MakeId(2, 0);
    TransferStep step = Step(TransferStep::IMPORT);
    auto& row = *step.add_rows();
    row.set_value(ranges::EncodeVersion({0, false, id, "bad"}));
    row.set_key(ranges::VersionKey(key, 2));
    if (key == span_.begin) {
      row.set_key(script.OneOf<std::string>(
          {"", ranges::RowsOf(key), ranges::VersionKey(key, 1), ranges::VersionKey(key, now + 2)}));
      row.set_is_record(script.Chance(20));
      row.set_is_open(script.Chance(20));
    }
    script.Expect(Send(*target_, step).code(), Result::MALFORMED);
  }

  void Freeze() {
    TransferStep step = Step(TransferStep::FREEZE);
    step.set_freeze_ns(script.Chance(90) ? script.Between(-1, 8) : INT64_MAX);
    const Stamp until = Send(*source_, step).transfer().frozen_until();
    source_->frozen_until = std::max(
        source_->frozen_until, now + std::clamp<Stamp>(step.freeze_ns(), 0, Seconds(5).count()));
    script.Expect(until, source_->frozen_until);
  }

  // Returns whether the target has all rows.
  bool Drain() {
    while (!unfinished.empty()) Conclude();
    ranges::internal::Command command;
    command.set_expand(true);
    for (auto code = Result::MORE; code == Result::MORE;) code = Apply(*source_, command).code();
    for (auto code = Result::MORE; code == Result::MORE;) code = CopyWritten();
    return stage_ == kReleasing;
  }

  void TryToRelease() {
    if (script.Chance(25)) return Freeze();
    const bool is_drained = script.Chance(25) && Drain();
    if (stage_ == kReleasing && script.Chance(50)) CopyWritten();
    if (stage_ != kReleasing) return;
    TransferStep step = Step(TransferStep::RELEASE);
    step.set_copied_until(written_.written().after());
    released_ = Send(*source_, step).transfer();
    if (released_.phase() == TransferState::EXPORTING)
      return script.Require(!is_drained, "a drained source releases its span");
    const Span own = source_->range;
    for (const Transaction& one : unfinished)
      script.Require(!system::SpanHas(own, one.key), "no release with an unfinished vote");
    script.Expect(released_.horizon(), source_->horizon);
    script.Expect(released_.repaired_at(), source_->repaired_at);
    const Span rest =
        own.begin == span_.begin ? Span{span_.end, own.end} : Span{own.begin, span_.begin};
    Resize(*source_, own == span_ ? Span::None() : rest, now);
    Tell(*source_, Step(TransferStep::CANCEL), TransferState::RELEASED);
    CheckStored(*source_, own);
    stage_ = kReleased;
  }

  void Resize(Owner& owner, const Span& range, Stamp at) {
    owner.range = range;
    ++owner.epoch;
    owner.resized_at = at;
    owner.is_exporting = false;
    if (backup_) backup_->NoteHandover();
  }

  void CheckStored(Owner& owner, const Span& expected) {
    ranges::internal::Query query;
    query.set_facts(0);
    script.Require(Span::Of(owner.replica->Query(query).facts().stored()) == expected,
                   "a replica tells which keys it has in full");
  }

  void Activate() {
    const auto old_view = target_->replica->rows().Snapshot();
    TransferStep step = Step(TransferStep::ACTIVATE);
    step.set_horizon(released_.horizon());
    step.set_refused(released_.refused());
    step.set_repaired_at(released_.repaired_at());
    const Span own = target_->range;
    const Span both =
        Precedes(own, span_) ? Span{own.begin, span_.end} : Span{span_.begin, own.end};
    Resize(*target_, own.is_empty() ? span_ : both, now + 1);
    target_->horizon = std::max(target_->horizon, step.horizon());
    target_->repaired_at = std::max(target_->repaired_at, step.repaired_at());
    Tell(*target_, step, TransferState::ACTIVATED);

    ranges::internal::Query query;
    span_.CopyTo(script.Chance(50) ? *query.mutable_validate()->mutable_range()
                                   : *query.mutable_read()->mutable_range()->mutable_range());
    script.Expect(target_->replica->Query(query, old_view.get()).result().code(), Result::MOVED);
    script.Expect(source_->replica->Query(query).result().code(), Result::MOVED);
    Compare(*target_, span_, now);
    Compare(*target_, span_, now, std::max<Stamp>(1, target_->horizon));
    marks::Sometimes(!own.is_empty(), {"models.merged"});
    Publish();
    stage_ = kDropping;
  }

  void Drop() {
    for (Owner* side : {target_, source_}) {
      Result result;
      do {
        result = Send(*side, Step(TransferStep::DROP));
        CheckStored(*side, side->range);
      } while (result.code() == Result::MORE && script.Chance(80));
      if (result.code() == Result::MORE) return;
      // Its invariants find a row outside the range.
      side->replica->Copy()->Reload();
    }
    stage_ = kIdle;
  }

  std::vector<ranges::Partition> map_;
  std::vector<std::pair<Owner*, TransferStep>> sent_;
  std::optional<StaggeredBackup> backup_;
  // Of the newest transfer.
  Stage stage_ = kIdle;
  Stamp id_ = 0;
  Span span_;
  Owner* source_ = nullptr;
  Owner* target_ = nullptr;
  ranges::internal::Query page_;
  ranges::internal::Query written_;
  TransferState released_;
};

}  // namespace

void RunTransferEpisode(Script& script) {
  using Self = TransferEpisode;
  Self episode(script);
  RunSteps(script, episode, 600,
           {{"write", 120, &Self::Write},
            {"conclude", 24, &Self::Conclude},
            {"outcome", 30, &Self::AskOutcome},
            {"read", 60, &Self::Read},
            {"measure", 4, &Self::Measure},
            {"open rows", 8, &Self::FilterOpenRows},
            {"sweep", 16, &Self::Sweep},
            {"expand", 10, &Self::Expand},
            {"restart", 8, &Self::Restart},
            {"pause", 1, &Self::Pause},
            {"transfer", 110, &Self::Advance},
            {"cancel", 3, &Self::Cancel},
            {"old step", 8, &Self::RepeatOldStep},
            {"unfit step", 14, &Self::SendUnfitStep},
            {"repair", 60, &Self::Repair},
            {"backup", 40, &Self::BackUp}});
}

}  // namespace lockstep::mixed
