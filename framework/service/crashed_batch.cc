// The part of Tables that keeps calls away from rows at which a backfill may have crashed the
// members. Nobody knows which rows those are, nor whether a conversion or an index is to blame.
#include <algorithm>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/handler_failure.h"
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
  for (const DeclaredBackfill& one : declared) {
    auto state = parts_.own.GetAs<BackfillState>(one.id);
    if (state.phase != BackfillState::Phase::kRunning ||
        TargetTableOf(one) != TargetTableOf(*crashed)) {
      continue;
    }
    state.error = error;
    parts_.own.Set(one.id, Encoded(state));
  }
}

bool Tables::MayCrashAt(const std::string& id, std::string_view key) const {
  const auto state = parts_.own.GetAs<BackfillState>(id);
  return replica::IsCrashRefusal(state.error) && key >= state.next_key;
}

std::optional<std::string> Tables::Convert(const Source& source, std::string_view key,
                                           std::string_view value) const {
  if (source.has_crashed) {
    marks::Reach({"service.crashed_batch_awaits_repair"});
    PostponeHandler(absl::StrCat("a row of the table ", Quoted(source.conversion.table),
                                 " cannot be read, because its migration has crashed; see "
                                 "`lockstep doctor`, and try again after the repair"));
  }
  RunningRow& running = parts_.running_row;
  const std::string_view outer = running.key;
  if (!running.backfill.empty()) running.key = key;
  const absl::Cleanup end = [&running, outer] { running.key = outer; };
  return source.conversion.derive(parts_.view, key, value);
}

}  // namespace lockstep::service
