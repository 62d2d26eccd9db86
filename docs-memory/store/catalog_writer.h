// CatalogWriter: changes collections: their indexes and their policies.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_CATALOG_WRITER_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_CATALOG_WRITER_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "docs-memory/store/catalog.h"
#include "docs-memory/store/options.h"
#include "docs-memory/store/unit_of_work.h"

namespace lockstep::docs {

// The collection of that name, which is created if it is not there. Valid until the catalog changes
// again. E_COLLECTION_NAME. Suspends.
absl::StatusOr<const CollectionInfo*> CollectionFor(Fiber& fiber, UnitOfWork& work,
                                                    const std::string& name);
// Clears CollectionPolicy::is_dropped, if it is set.
absl::Status ReviveCollection(Fiber& fiber, UnitOfWork& work, const std::string& name);

// Every function that takes a Fiber& may suspend.
class CatalogWriter final {
 public:
  explicit CatalogWriter(UnitOfWork& work) : work_(work) {}

  // Describes an index, empty at first: kBuildIndex operations fill it. Changes nothing if the same
  // index is there. E_INDEX: another one has its name, or the collection can have no more.
  absl::Status CreateIndex(Fiber& fiber, const Operation& operation, WriteResult& result);
  // E_INDEX: there is no index of that name. The same for the two below.
  absl::Status DropIndex(Fiber& fiber, const Operation& operation, WriteResult& result);
  // Puts the next documents into the index, unless it has all.
  absl::Status BuildIndex(Fiber& fiber, const Operation& operation, WriteResult& result);
  // Makes the index empty again, to be built anew.
  absl::Status RebuildIndex(Fiber& fiber, const Operation& operation, WriteResult& result);
  // E_POLICY, E_SCHEMA, E_REGEX.
  absl::Status SetPolicy(Fiber& fiber, const Operation& operation, WriteResult& result);

 private:
  // An index that is there. Valid until the catalog changes.
  struct Place final {
    uint32_t collection;
    const IndexDefinition& index;
  };
  absl::StatusOr<Place> Find(const Operation& operation) const;
  absl::Status ApplyTo(Fiber& fiber, uint32_t collection, MutationOp op, const Document& document,
                       WriteResult& result);

  UnitOfWork& work_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_CATALOG_WRITER_H_
