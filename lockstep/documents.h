// Documents: an embedded, durable store of BSON documents, with queries, indexes and sync.
//
//   auto store = lockstep::docs::BlockingStore::Open("memory");
//   if (!store.ok()) return store.status();
//   return (*store)->collection("people").InsertOne({{"_id", "ann"}, {"age", 34}}).status();
//
// Link lockstep::docs. docs/documents.md is the manual. For C, include <lockstep/docs.h>.
#ifndef LOCKSTEP_LOCKSTEP_DOCUMENTS_H_
#define LOCKSTEP_LOCKSTEP_DOCUMENTS_H_

#include "docs-memory/blocking/blocking_store.h"  // IWYU pragma: export
#include "docs-memory/bson/error.h"               // IWYU pragma: export
#include "docs-memory/bson/json.h"                // IWYU pragma: export
#include "docs-memory/bson/value.h"               // IWYU pragma: export

#endif  // LOCKSTEP_LOCKSTEP_DOCUMENTS_H_
