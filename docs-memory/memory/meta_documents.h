// Links and use counts, as documents of the collection COLLECTION.meta:
//
//   {_id: {type, from, to}, of: [from, to], type, reason?, removed?, user?, agent?}
//   {_id: {memory, store}, of: [memory], uses, usedAt, user?, agent?}
//
// They are not fields of the memory, because sync keeps the last version of a whole document. They
// carry the scope for sync filters, and expire with their memories.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_META_DOCUMENTS_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_META_DOCUMENTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "docs-memory/memory/memory.h"
#include "docs-memory/memory/wording.h"

namespace lockstep::docs::memory {

std::string MetaCollection(const std::string& collection);
// A filter for the links and use counts of a memory.
Document MetaFilter(ValueRef id);

// The same in every store, and in both directions for the types that have no direction.
Document LinkId(std::string_view type, ValueRef from, ValueRef to);
// A removed link stays as a marker, so that it is not detected again.
enum class LinkState : uint8_t { kPresent, kRemoved };
Operation PutLinkOp(const std::string& collection, const Memory& from, const Memory& to,
                    const Relation& relation, LinkState state = LinkState::kPresent);
// The link as the memory `id` sees it. Nothing for a removed link or another kind of document.
std::optional<Link> ReadLink(const Document& meta, ValueRef id);

// Each store counts in its own document, so that concurrent uses add up.
Operation CountUseOp(const std::string& collection, const Memory& memory, uint64_t store,
                     int64_t now_ms);
// Does nothing for another kind of document.
void AddUses(const Document& meta, Memory& memory);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_META_DOCUMENTS_H_
