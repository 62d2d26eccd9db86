// The store's own facts as fields of a document: how a read shows them, and how they go again when
// the document is written back. Documents of other databases may have fields of the same names.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_META_FIELDS_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_META_FIELDS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "docs-memory/bson/value.h"
#include "docs-memory/store/revision.h"

namespace lockstep::docs {

struct MetaFields final {
  Revision rev;                     // _rev, and of whom: _source_node
  int64_t updated_ms = 0;           // _updated_at
  std::optional<int64_t> score;     // _score
  std::vector<Revision> conflicts;  // _conflicts, unless there are none
};

// The document with these fields at its end. If it has a field of such a name itself, that one
// stays as it is, and all of the store's are in one field: `_lockstep`.
Document WithMeta(const Document& document, const MetaFields& meta);
// The document without what WithMeta has added, wherever it stands by now. Every other field stays:
// a `_rev` that is none of ours is the user's.
Document WithoutMeta(const Document& document);

// Whether this is no document but says that there was one, as CouchDB and its kin export it:
// `_deleted: true`, and a revision like "3-917fa2".
bool IsForeignTombstone(const Document& document);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_META_FIELDS_H_
