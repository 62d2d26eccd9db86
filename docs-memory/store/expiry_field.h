// An export carries a document's expiry as the date `_lockstep_expires_at`.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_EXPIRY_FIELD_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_EXPIRY_FIELD_H_

#include <cstdint>

#include "docs-memory/bson/value.h"

namespace lockstep::docs {

struct ExpiringDocument final {
  Document document;
  int64_t expires_ms = 0;  // 0: never
};
Document WithExpiryField(const Document& document, int64_t expires_ms);
ExpiringDocument TakeExpiryField(Document document);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_EXPIRY_FIELD_H_
