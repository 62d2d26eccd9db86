#include "system/history_holds.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "framework/base/status_macros.h"
#include "system/system_rows.h"

namespace lockstep::system {
namespace {

constexpr char kHoldsPrefix[] = "_/holds/";
constexpr Duration kHoldsLookPause = Seconds(1);
constexpr Duration kHoldsTimeout = Seconds(2);

}  // namespace

void PublishHolds(Fiber& fiber, replica::GroupClient& system, NodeId self,
                  ranges::Partitions& partitions, ranges::ScanHolds& holds,
                  const std::function<Duration()>& history) {
  const std::string key = absl::StrFormat("%s%016x", kHoldsPrefix, self.value());
  std::optional<ranges::Stamp> published;
  for (MonoTime renewed;; fiber.SleepFor(std::min(kHoldsLookPause, history() / 8))) {
    const std::optional<ranges::Stamp> oldest = holds.Oldest(partitions.Estimate(), history());
    if (oldest == published && (!oldest || fiber.now() - renewed < history() / 4)) continue;
    const MonoTime deadline = fiber.now() + kHoldsTimeout;
    const auto now = partitions.Draw(fiber, deadline);
    if (!now.ok()) continue;
    SystemChange change;
    if (oldest) {
      change.puts.emplace_back(key, absl::StrCat(*oldest, " ", *now));
    } else {
      change.deletes.push_back(key);
    }
    if (!system.Propose(fiber, ChangeCommand(change), deadline, machine::Purpose::kUpkeep).ok())
      continue;
    published = oldest;
    renewed = fiber.now();
  }
}

absl::StatusOr<ranges::Stamp> LowerToHolds(Fiber& fiber, replica::GroupClient& system,
                                           ranges::Stamp horizon) {
  ASSIGN_OR_RETURN(
      const std::vector<SystemRow> rows,
      RowsOfAnswer(system.Query(fiber, RowsQuery(kHoldsPrefix), replica::Consistency::kLinearizable,
                                fiber.now() + kHoldsTimeout)));
  ranges::Stamp oldest = horizon;
  for (const SystemRow& row : rows) {
    const std::pair<std::string, std::string> words = absl::StrSplit(row.value, ' ');
    ranges::Stamp held = 0;
    ranges::Stamp renewed = 0;
    if (absl::SimpleAtoi(words.first, &held) && absl::SimpleAtoi(words.second, &renewed) &&
        renewed >= horizon) {
      oldest = std::min(oldest, held);
    }
  }
  return oldest;
}

}  // namespace lockstep::system
