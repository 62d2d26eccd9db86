// The bugs that can be planted in this folder: see framework/base/mutant.h.
#ifndef LOCKSTEP_DOCS_MEMORY_SHARE_MUTANTS_H_
#define LOCKSTEP_DOCS_MEMORY_SHARE_MUTANTS_H_

#include "framework/base/mutant.h"

namespace lockstep::mutant {

// A write that is sent again gets a new number.
inline constexpr Id kM382RetryRenumbered{382};
// Guests see asynchronous writes of the host before they are durable.
inline constexpr Id kM383GuestsSeeUndurable{383};
// After a takeover, a cursor continues on the newest state.
inline constexpr Id kM384CursorResumesOnNewest{384};
// Writes that are in flight together share one receipt.
inline constexpr Id kM385OneReceiptSlot{385};

}  // namespace lockstep::mutant

#endif  // LOCKSTEP_DOCS_MEMORY_SHARE_MUTANTS_H_
