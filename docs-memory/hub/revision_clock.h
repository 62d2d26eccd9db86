// RevisionClock: the time that a hub's revisions are made of, which stores follow.
//
// It is the hub's time, unless that went back behind existing revisions. Stores hold those, and a
// new revision must exceed them. So this clock then continues from the newest, with a fixed lead.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_REVISION_CLOCK_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_REVISION_CLOCK_H_

#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/machine/state_machine.h"

namespace lockstep::docs {

// Before this state machine version, nothing is stored and there is no lead.
inline constexpr uint32_t kHubRevisionClockVersion = 3;
// Column::kPrimary.
inline constexpr std::string_view kRevisionClockKey = "R";

// For one entry. Borrows the context's store.
class RevisionClock final {
 public:
  static absl::StatusOr<RevisionClock> Open(Fiber& fiber, machine::ApplyContext& context);
  // Finds the newest revision of a hub that has kept no record of it.
  static absl::Status Migrate(Fiber& fiber, machine::ApplyContext& context);

  int64_t now_ms() const { return entry_ms_ + lead_ms_; }
  int64_t lead_ms() const { return lead_ms_; }
  // A revision of that time exists, so the hub must accept its successors from now on.
  void Note(int64_t revision_ms);

 private:
  RevisionClock() = default;

  machine::StoreTransaction* store_ = nullptr;  // null: an earlier version
  int64_t entry_ms_ = 0;
  int64_t lead_ms_ = 0;
  int64_t newest_ms_ = 0;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_REVISION_CLOCK_H_
