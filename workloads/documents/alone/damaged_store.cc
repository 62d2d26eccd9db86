#include "workloads/documents/alone/damaged_store.h"

#include "absl/strings/str_cat.h"
#include "docs-memory/store/executor.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/store/violations.h"

namespace lockstep::docs::alone {
namespace {

using Outcomes = std::vector<absl::StatusOr<std::string>>;

class StoreCopy final {
 public:
  StoreCopy(Turns& turns, const AllRows& rows) : turns_(turns) {
    ReplaceAllRows(turns.fiber, *group_, rows);
    turns.Ok(applier_.Load(turns.fiber, *group_->Snapshot()));
    state_ = std::make_shared<ReadState>(
        ReadState{group_->Snapshot(), applier_.catalog(), applier_.state()});
  }

  absl::Status Verify() { return VerifyStore(turns_.fiber, *state_); }

  void Find(const FindOptions& options) {
    for (const char* filter : {"{}", "{'_id': 1}", "{'mine': true}", "{'text': {'$gt': 'a'}}",
                               "{'$text': {'$search': 'note'}}"})
      Note(FindTexts(turns_.fiber, state_, Json(filter), options), Show);
  }

  void Read(int id) {
    Fiber& fiber = turns_.fiber;
    Find({.with_meta = true});
    Find({.as_of = state_->state.sequence / 2});
    Note(HistoryOf(fiber, *state_, "c", Value(id)), std::ranges::size);
    Note(ReadViolations(fiber, *state_, "c", 1), std::ranges::size);
    Note(ReadQueue(fiber, *state_, 0, 100, SIZE_MAX), std::ranges::size);
    Note(ReadSyncFacts(fiber, *state_), &SyncFacts::oldest_queued_ms);
    Note(ReadHeads(fiber, *state_, "c", Value(id)), &Heads::sequence);
    Note(ReadById(fiber, *state_, "c", Value(id), 0),
         [](const auto& found) { return found ? found->meta.sequence : 0; });
    Sequence after = state_->state.sequence / 2;
    Note(NextChange(fiber, *state_, {.newest_only = true}, &after),
         [&](const auto&) { return after; });
  }

  void Write(int id) {
    using Kind = Operation::Kind;
    const Document by_id{{"_id", id}};
    StoreOptions options;
    options.versions_max = 1;
    options.history_ms = 1;
    for (const Operation& operation :
         {InsertOp("c", {by_id}), UpdateOp("c", by_id, Json("{'$inc': {'n': 1}}"), false),
          DeleteOp("c", {}, true), ExpectOp("c", Value(id), std::nullopt), PurgeOp("c", Value(id)),
          IndexOp(Kind::kTrim, "", ""), IndexOp(Kind::kSyncEnqueue, "", ""),
          IndexOp(Kind::kSyncRejoin, "", "")}) {
      applier_.Restore(state_->state, state_->catalog);
      const auto transaction = group_->Begin();
      HybridClock clock(1, state_->state.last_rev);
      UnitOfWork work(turns_.environment, options, applier_, clock, *transaction);
      TrimProgress trimmed;
      std::string swept;
      const Executor::Outcome done =
          Executor(work, trimmed, &swept).Run(turns_.fiber, {operation}, std::nullopt);
      outcomes_.emplace_back(
          absl::StrCat(done.result.inserted, " ", done.result.modified, " ", done.result.deleted));
      if (!done.status.ok()) outcomes_.back() = done.status;
    }
  }

  void CompareWith(const StoreCopy& intact) {
    for (size_t i = 0; i < outcomes_.size(); ++i) {
      turns_.Expect(absl::IsDataLoss(outcomes_[i].status()) || outcomes_[i] == intact.outcomes_[i],
                    "a damaged row changes an outcome",
                    absl::StrCat("call ", i, " gives ",
                                 outcomes_[i].value_or(outcomes_[i].status().ToString())));
    }
  }

 private:
  template <typename T, typename Summary>
  void Note(const absl::StatusOr<T>& result, Summary summary) {
    outcomes_.push_back(result.ok()
                            ? Outcomes::value_type(absl::StrCat(std::invoke(summary, *result)))
                            : result.status());
  }

  Turns& turns_;
  store::MemoryStore memory_;
  const std::unique_ptr<machine::GroupStore> group_ = memory_.Group(kStoreGroup);
  Applier applier_;
  ReadStateRef state_;
  Outcomes outcomes_;
};

}  // namespace

void LoseRow(Turns& turns, Device& device) {
  AllRows rows = device.Rows();
  const auto row = rows.begin() + turns.Below(rows.size());
  // Only derived rows can be missed.
  if (row->first != machine::Column::kIndex && row->first != machine::Column::kHistory) return;
  StoreCopy intact(turns, rows);
  rows.erase(row);
  StoreCopy damaged(turns, rows);
  const absl::Status verdict = damaged.Verify();
  if (absl::IsDataLoss(verdict) || !turns.Ok(verdict)) return;
  for (StoreCopy* const copy : {&intact, &damaged}) copy->Find({});
  damaged.CompareWith(intact);
}

void TruncateRows(Turns& turns, Device& device, int id) {
  AllRows rows = device.Rows();
  StoreCopy intact(turns, rows);
  const auto prefix = turns.Pick<std::string>(
      {"", OplogKey(0).substr(0, 2), std::string(kBasePrefix), std::string(kQueuePrefix)});
  const auto chosen = prefix.empty() ? machine::Column::kPrimary : machine::Column::kHistory;
  for (auto& [column, row] : rows) {
    if (column == chosen && row.key.starts_with(prefix) && !row.value.empty() && turns.OneIn(2))
      row.value.resize(turns.Below(row.value.size()));
  }
  StoreCopy damaged(turns, rows);
  if (const absl::Status verdict = damaged.Verify(); !absl::IsDataLoss(verdict)) turns.Ok(verdict);
  for (StoreCopy* const copy : {&intact, &damaged}) {
    copy->Read(id);
    copy->Write(id);
  }
  damaged.CompareWith(intact);
}

}  // namespace lockstep::docs::alone
