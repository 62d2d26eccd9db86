// What a result of recall says about its score and its period.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_EXPLANATION_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_EXPLANATION_H_

#include "docs-memory/memory/ranking.h"

namespace lockstep::docs::memory {

// The fields of ExplainMatch, and `validity` for a fact that has ended or not begun.
Document ExplainResult(const Ranked& ranked, const KeywordMatcher& keywords, int64_t now_ms);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_EXPLANATION_H_
