// DocumentWriter: inserts, updates, replaces, deletes and erases documents.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_DOCUMENT_WRITER_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_DOCUMENT_WRITER_H_

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/store/options.h"
#include "docs-memory/store/unit_of_work.h"
#include "docs-memory/store/walk.h"
#include "docs-memory/update/update.h"

namespace lockstep::docs {

// Finds the documents that an operation is about, checks what shall become of them, and makes one
// mutation for each. `result` says what happened, also if an operation ends early: each document
// changes wholly or not at all. Every function that takes a Fiber& may suspend.
//
// All return E_REV_MISMATCH, E_PROJECTION, E_QUERY, and what Applier::Prepare refuses, a unique key
// that is taken above all.
class DocumentWriter final {
 public:
  explicit DocumentWriter(UnitOfWork& work) : work_(work) {}

  // A collection that is not there is created. E_DUPLICATE_ID, E_ID_INVALID, E_SCHEMA,
  // E_DOC_TOO_LARGE, E_COLLECTION_NAME, and what Canonicalize refuses.
  absl::Status Insert(Fiber& fiber, const Operation& operation, WriteResult& result);
  // Updates and replacements, which insert if they find nothing and are told to. As Insert, and
  // E_APPEND_ONLY, E_ID_IMMUTABLE, E_UPDATE and what an update may fail with.
  absl::Status Change(Fiber& fiber, const Operation& operation, WriteResult& result);
  // E_APPEND_ONLY.
  absl::Status Delete(Fiber& fiber, const Operation& operation, WriteResult& result);
  // One document with all of its versions, by its _id. E_ID_INVALID, E_SYNCED.
  absl::Status Purge(Fiber& fiber, const Operation& operation, WriteResult& result);
  // Checks the revision of one document, by its _id. E_ID_INVALID, E_COLLECTION_NAME.
  absl::Status Expect(Fiber& fiber, const Operation& operation);

 private:
  // What shall become of the documents that the filter matches.
  struct Wanted final {
    const Filter& filter;
    const Update* update;  // null: they are replaced
  };
  absl::Status InsertOne(Fiber& fiber, const Operation& operation, const Document& document,
                         WriteResult& result);
  absl::StatusOr<Revision> CheckIdIsFree(Fiber& fiber, const CollectionInfo& info, ValueRef id);
  absl::Status ChangeOne(Fiber& fiber, const Operation& operation, const Wanted& wanted,
                         const Found& found, WriteResult& result);
  absl::StatusOr<Document> Changed(const Operation& operation, const Wanted& wanted,
                                   const Document& before) const;
  absl::Status Upsert(Fiber& fiber, const Operation& operation, const Wanted& wanted,
                      WriteResult& result);
  absl::StatusOr<Document> Upserted(const Operation& operation, const Wanted& wanted) const;
  absl::StatusOr<std::vector<Found>> FindTargetsOf(Fiber& fiber, const Operation& operation,
                                                   Filter& filter);
  int64_t ExpiryOfWrite(const WriteOptions& options, const CollectionInfo& info,
                        int64_t before_ms) const;
  Value NewId();

  UnitOfWork& work_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_DOCUMENT_WRITER_H_
