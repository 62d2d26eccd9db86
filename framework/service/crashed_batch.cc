// The part of Tables that keeps calls away from the rows of a batch that has crashed the members.
// Nobody knows which row it was, nor whether the conversion or an index's function is to blame.
#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/service/handler_failure.h"
#include "framework/service/service_format.h"
#include "framework/service/tables.h"

namespace lockstep::service {
namespace {

// The table whose conversion and indexes the backfill calls.
const std::string& TargetTableOf(const DeclaredBackfill& backfill) {
  const bool converts = backfill.index.empty() && backfill.handler->derive;
  return converts ? backfill.handler->table : backfill.table;
}

}  // namespace

void Tables::StopAfterCrash(const std::string& id, const std::string& error) {
  const std::vector<DeclaredBackfill> declared = BackfillsAt(parts_.handlers, parts_.version);
  const auto crashed = std::ranges::find(declared, id, &DeclaredBackfill::id);
  if (crashed == declared.end()) return;
  const std::string& table = TargetTableOf(*crashed);
  const internal::RowRange batch = NextBatchOf(parts_.own.GetAs<BackfillState>(id));
  const std::optional<Source> source = SourceOf(table);
  std::string last = batch.from;
  for (const std::string_view name : {std::string_view(table), source ? source->table : table}) {
    for (const machine::Row& row : ScanTable(rows_, name, batch)) last = std::max(last, row.key);
  }
  parts_.own.Set(kCrashedBatches + table, Pack(batch.from, last));
  // The others would meet the same row.
  for (const DeclaredBackfill& one : declared) {
    auto state = parts_.own.GetAs<BackfillState>(one.id);
    if (state.phase != BackfillState::Phase::kRunning || TargetTableOf(one) != table) continue;
    state.error = error;
    parts_.own.Set(one.id, Encoded(state));
  }
}

bool Tables::IsInCrashedBatch(std::string_view table, std::string_view key) const {
  const std::optional<std::string> row = parts_.own.Get(std::string(kCrashedBatches).append(table));
  if (!row) return false;
  std::string first;
  std::string last;
  Unpack(*row, first, last);
  return first <= key && key <= last;
}

std::optional<std::string> Tables::Convert(const Source& source, std::string_view key,
                                           std::string_view value) const {
  if (IsInCrashedBatch(source.conversion.table, key)) {
    marks::Reach({"service.crashed_batch_awaits_repair"});
    PostponeHandler(absl::StrCat("a row of the table ", Quoted(source.conversion.table),
                                 " cannot be read, because its migration has crashed there; see "
                                 "`lockstep doctor`, and try again after the repair"));
  }
  RunningRow& running = parts_.running_row;
  const std::string_view outer = running.key;
  if (!running.backfill.empty()) running.key = key;
  const absl::Cleanup end = [&running, outer] { running.key = outer; };
  return source.conversion.derive(parts_.view, key, value);
}

}  // namespace lockstep::service
