// Arrays in envelopes.
#ifndef LOCKSTEP_DOCS_MEMORY_SYNC_LISTS_H_
#define LOCKSTEP_DOCS_MEMORY_SYNC_LISTS_H_

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "docs-memory/bson/value.h"
#include "docs-memory/store/revision.h"
#include "docs-memory/sync/fields.h"

namespace lockstep::docs {

// A BSON array of `convert(item)` for each item.
template <typename Items, typename Convert>
Value EnvelopeArray(const Items& items, Convert convert) {
  std::string bytes;
  Writer writer(bytes);
  size_t index = 0;
  for (const auto& item : items) writer.Append(std::to_string(index++), Value(convert(item)));
  writer.Finish();
  return Value::Of(Type::kArray, std::move(bytes));
}
Value EnvelopeArray(const std::vector<Document>& documents);
Value EnvelopeArray(const std::vector<Revision>& revisions);

// The revisions in that array, which may be missing. An error is left in `fields`.
std::vector<Revision> RevisionsIn(Fields& fields, std::string_view name);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_SYNC_LISTS_H_
