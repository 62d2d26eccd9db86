#include "docs-memory/store/text_migration.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/store/text_rows.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

constexpr limits::Tunable<size_t> kMigrationStepRows{"docs.text_migration_rows", 10'000, 1, 16};

class TextMigration final {
 public:
  TextMigration(StoreRows& rows, uint32_t collection, const IndexDefinition& index)
      : rows_(rows), collection_(collection), index_(index), clear_from_(IndexPrefix(index.id)) {}

  absl::Status Run(Fiber& fiber) {
    while (!is_done_) RETURN_IF_ERROR(Step(fiber));
    return rows_.Flush(fiber);
  }

 private:
  absl::Status Step(Fiber& fiber) {
    const ReadStateRef state = rows_.Snapshot();
    TextRows text(*state->view, index_);
    RETURN_IF_ERROR(text.Load(fiber));
    const bool is_clearing = text.rebuilt_until().empty() && !clear_from_.empty();
    RETURN_IF_ERROR(is_clearing ? ClearSome(fiber, *state->view)
                                : AddSome(fiber, *state->view, text));
    // This also restores the row of the sums if ClearSome has deleted it.
    text.Finish(writes_);
    std::unique_ptr<machine::StoreTransaction> transaction = rows_.Begin();
    for (const auto& [column, key, value] : std::exchange(writes_, {}))
      value ? transaction->Put(column, key, *value) : transaction->Delete(column, key);
    return rows_.Commit(fiber, std::move(transaction));
  }

  absl::Status ClearSome(Fiber& fiber, const machine::StoreView& view) {
    const std::string prefix = IndexPrefix(index_.id);
    const auto row = view.NewIterator(machine::Column::kIndex);
    row->Seek(fiber, std::exchange(clear_from_, ""));
    for (; row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
      if (writes_.size() == kMigrationStepRows()) {
        clear_from_ = row->key();
        break;
      }
      writes_.push_back({machine::Column::kIndex, std::string(row->key()), std::nullopt});
    }
    return row->status();
  }

  absl::Status AddSome(Fiber& fiber, const machine::StoreView& view, TextRows& text) {
    const std::string prefix = DocumentKey(collection_, "");
    const auto row = view.NewIterator(machine::Column::kPrimary);
    row->Seek(fiber, prefix + text.rebuilt_until() + '\0');
    for (; row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
      if (writes_.size() >= kMigrationStepRows()) return absl::OkStatus();
      const std::string_view id = row->key().substr(prefix.size());
      ASSIGN_OR_RETURN(const Record record, DecodeRecord(row->value()));
      text.SetRebuiltUntil(id);
      if (!record.meta.deleted)
        RETURN_IF_ERROR(text.Change(fiber, id, "", record.document, writes_));
    }
    text.SetRebuiltUntil("");
    is_done_ = true;
    return row->status();
  }

  StoreRows& rows_;
  const uint32_t collection_;
  const IndexDefinition& index_;
  std::string clear_from_;  // empty: the old rows are gone
  std::vector<Change::Write> writes_;
  bool is_done_ = false;
};

}  // namespace

absl::Status MigrateTextIndexes(Fiber& fiber, StoreRows& rows,
                                absl::FunctionRef<absl::Status()> check_room) {
  for (const auto& [name, info] : rows.applier().catalog()->collections) {
    for (const IndexDefinition& index : info->indexes) {
      if (!index.is_text) continue;
      ASSIGN_OR_RETURN(const bool is_current,
                       IsTextIndexCurrent(fiber, *rows.Snapshot()->view, index));
      if (is_current) continue;
      RETURN_IF_ERROR(check_room());
      RETURN_IF_ERROR(TextMigration(rows, info->id, index).Run(fiber));
    }
  }
  return absl::OkStatus();
}

}  // namespace lockstep::docs
