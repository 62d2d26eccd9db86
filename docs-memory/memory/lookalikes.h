// Picks the few memories that are worth comparing with a text, with bounded work in a scope of any
// size.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_LOOKALIKES_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_LOOKALIKES_H_

#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/memory/fraction.h"
#include "docs-memory/memory/index_reader.h"

namespace lockstep::docs::memory {

// The ids, as keys, of memories that share about `overlap_min` of their words with the text, or
// that have all words of one of the probes.
std::vector<std::string> FindLookalikes(const IndexReader& index, std::string_view text,
                                        Fraction overlap_min,
                                        const std::vector<std::string>& probes);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_LOOKALIKES_H_
