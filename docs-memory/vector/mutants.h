// The bugs that can be planted in this folder: see framework/base/mutant.h.
#ifndef LOCKSTEP_DOCS_MEMORY_VECTOR_MUTANTS_H_
#define LOCKSTEP_DOCS_MEMORY_VECTOR_MUTANTS_H_

#include "framework/base/mutant.h"

namespace lockstep::mutant {

// A search misses writes that the graph has not yet followed.
inline constexpr Id kM402GraphBehindReader{402};
// A search misses documents that changed after the reader's snapshot.
inline constexpr Id kM403GraphAheadOfReader{403};
// Documents that were written after a graph was saved never enter it.
inline constexpr Id kM404SavedGraphTrusted{404};

}  // namespace lockstep::mutant

#endif  // LOCKSTEP_DOCS_MEMORY_VECTOR_MUTANTS_H_
