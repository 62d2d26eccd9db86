// A store must notice rows that were altered.
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "docs-memory/store/applier.h"
#include "docs-memory/store/text_rows.h"
#include "workloads/documents/parts/checks.h"

namespace lockstep::docs::queries {
namespace {

using machine::Column;

// Loads and verifies the rows with one of them set or removed.
absl::Status VerifyWith(Rig& rig, ScratchStore& store, const Change::Write& write) {
  const auto group = store.rows().Group(kStoreGroup);
  const std::shared_ptr<machine::StoreTransaction> rows = group->Begin();
  write.value ? rows->Put(write.column, write.key, *write.value)
              : rows->Delete(write.column, write.key);
  Applier applier;
  RETURN_IF_ERROR(applier.Load(rig.fiber, *rows));
  return VerifyStore(rig.fiber, {rows, applier.catalog(), applier.state()});
}

std::vector<Change::Write> AlterationsOf(Rig& rig, const machine::StoreView& view, Column column,
                                         const std::string& prefix) {
  std::vector<Change::Write> writes;
  const auto row = view.NewIterator(column);
  for (row->Seek(rig.fiber, prefix); row->Valid() && row->key().starts_with(prefix);
       row->Next(rig.fiber)) {
    const std::string key(row->key());
    const std::string value(row->value());
    if (column != Column::kSystem) writes.push_back({column, key, std::nullopt});
    if (column == Column::kIndex) {
      writes.push_back({column, key + "x", value});
    } else {
      writes.push_back({column, key, value.substr(0, rig.trial.Below(value.size()))});
    }
  }
  return writes;
}

}  // namespace

void CheckAlteredRows(Rig& rig) {
  StoreOptions options;
  options.audit = true;
  ScratchStore store(rig, options);
  store.Write(*CreateIndexOp("c", {{"a", 1}}, {}));
  store.Write(*CreateIndexOp("c", {{"t", "text"}}, {}));
  store.AwaitIndexes();
  for (int i = 0; i < 2; ++i)
    store.Write(
        InsertOp("c", {rig.trial.Draw("{'a': <one-or-two>, 't': 'tea` pot`'}").document()}));
  const std::pair<Column, std::string> kinds[] = {
      {Column::kPrimary, ""},
      {Column::kIndex, ""},
      {Column::kSystem, ""},
      {Column::kHistory, OplogKey(0).substr(0, 2)},
      {Column::kHistory, NextAuditRow({}, Document().view()).key.substr(0, 2)}};
  rig.Ok(VerifyWith(rig, store, {Column::kPrimary, "absent", std::nullopt}));
  rig.trial.Same("newer format",
                 Term::Of(VerifyWith(rig, store, {Column::kSystem, kRowsFormatKey, "999"})),
                 Term::Refusal("E_VERSION"));
  for (const auto& [column, prefix] : kinds) {
    for (const Change::Write& write : AlterationsOf(rig, *store.state()->view, column, prefix)) {
      // Without its row of sums, a text index counts as outdated and is built again.
      if (column == Column::kIndex && write.key.substr(4) == "s") continue;
      rig.trial.Expect(!VerifyWith(rig, store, write).ok(),
                       "an altered row goes unnoticed: " + absl::CHexEscape(write.key));
    }
  }
}

}  // namespace lockstep::docs::queries
