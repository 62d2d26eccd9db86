// Highlights: the passages of a document that a text search matched.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_HIGHLIGHT_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_HIGHLIGHT_H_

#include <string_view>
#include <vector>

#include "docs-memory/query/text.h"

namespace lockstep::docs {

// Returns up to five passages in the order of the document, in the shape of MongoDB Atlas:
// [{path, texts: [{value, type: "hit" or "text"}, ...]}, ...]. The values of a passage, joined, are
// a substring of the field. They contain no markup.
Value HighlightsOf(const TextSearch& search, std::string_view document,
                   const std::vector<Path>& paths);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_HIGHLIGHT_H_
