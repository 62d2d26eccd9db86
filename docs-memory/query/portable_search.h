// The `$text` of a filter that a hub stores.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_PORTABLE_SEARCH_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_PORTABLE_SEARCH_H_

#include "absl/status/statusor.h"
#include "docs-memory/query/text.h"

namespace lockstep::docs {

// Accepts exactly the operands that every released hub accepts, because replicas decide this in
// Apply. Its rules for counting words must never change or depend on a library's Unicode version.
// The result has placeholders for words: a hub has no text index and never matches them. E_QUERY.
absl::StatusOr<TextSearch> ParsePortableSearch(ValueRef operand);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_PORTABLE_SEARCH_H_
