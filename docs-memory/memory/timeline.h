// Timeline: which facts hold at a given time.
//
// A fact holds from `at` until `validUntil`, or until the next fact of its key or one that
// supersedes it begins. No end is stored for the last two, so the order of arrival cannot matter.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_TIMELINE_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_TIMELINE_H_

#include <map>
#include <optional>
#include <string>

#include "docs-memory/memory/asked_time.h"
#include "docs-memory/memory/memory_view.h"

namespace lockstep::docs::memory {

// How a memory relates to the asked time.
struct Standing final {
  enum class Phase : uint8_t {
    kTimeless,  // an event or a turn: nothing says that it holds for a period
    kHolds,     // during some of the time
    kFuture,
    kEnded,
    kSuperseded,
  };

  Phase phase = Phase::kTimeless;
  // The memory that answers in its place: a match on this one counts for that one.
  std::optional<Value> answer = {};
  // A fact that replaces it, but only after the asked time has begun.
  std::optional<Value> later = {};

  bool is_valid() const { return phase == Phase::kTimeless || phase == Phase::kHolds; }
};

// Borrows the view for one call.
class Timeline final {
 public:
  Timeline(const MemoryView& view, const AskedTime& asked) : view_(view), asked_(asked) {}

  // Also sets `superseded_by`. REQUIRES: the links of the memory are read.
  absl::StatusOr<Standing> Place(Fiber& fiber, Memory& memory);

 private:
  // The newest memories of one key: of all, and of those that have begun by each end of the time.
  struct KeyFacts final {
    std::optional<Memory> newest;
    std::optional<Memory> at_first;
    std::optional<Memory> at_last;
  };

  absl::StatusOr<const KeyFacts*> FactsOf(Fiber& fiber, const Memory& memory);
  absl::Status PlaceByLinks(Fiber& fiber, Memory& memory, bool has_begun, Standing& standing) const;
  void PlaceByKey(const KeyFacts& facts, Memory& memory, bool has_begun, Standing& standing) const;

  const MemoryView& view_;
  const AskedTime asked_;
  std::map<std::string, KeyFacts> facts_;  // by key, user and agent
};

absl::StatusOr<bool> HasBegun(Fiber& fiber, const MemoryView& view, const Memory& memory,
                              Cutoff cutoff);
// The newest other memory with the same key, user and agent that has begun by the cutoff.
absl::StatusOr<std::optional<Memory>> NewestOtherOfKey(Fiber& fiber, const MemoryView& view,
                                                       const Memory& memory, Cutoff cutoff);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_TIMELINE_H_
