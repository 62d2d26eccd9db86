// The bugs that can be planted in this folder: see framework/base/mutant.h.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_MUTANTS_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_MUTANTS_H_

#include "framework/base/mutant.h"

namespace lockstep::mutant {

// A memory and its links are separate writes.
inline constexpr Id kM390LinksWrittenApart{390};
// Equal scores are ordered by when the memories reached this store.
inline constexpr Id kM391TiesByArrival{391};
// All stores count uses in the same document.
inline constexpr Id kM392OneUseCounter{392};
// Forgetting a memory leaves its links.
inline constexpr Id kM393ForgetLeavesLinks{393};
// A search by vector ignores the scope.
inline constexpr Id kM394NearIgnoresScope{394};
// Memories that are written at the same time are not compared.
inline constexpr Id kM395ConcurrentNotCompared{395};

}  // namespace lockstep::mutant

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_MUTANTS_H_
