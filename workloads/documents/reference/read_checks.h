// Compares what a store returns with the model. Every function with a Fiber& may suspend.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_READ_CHECKS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_READ_CHECKS_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "docs-memory/memory/index_cache.h"
#include "workloads/documents/reference/generator.h"
#include "workloads/documents/reference/store_model.h"

namespace lockstep::docs::reference {

// Returns INTERNAL unless the texts are equal. `what` is the failure's signature, up to its first
// colon.
absl::Status ExpectSame(const std::string& what, const std::string& found,
                        const std::string& expected);
absl::Status ExpectDocuments(const std::string& what, const std::vector<Document>& found,
                             const std::vector<Document>& expected);
absl::Status Expect(bool holds, const std::string& failure);

// Compares documents, expiry times, policies, index definitions and snapshots.
absl::Status CompareState(Fiber& fiber, const ReadStateRef& state, const StoreModel& model,
                          int64_t now_ms);

// Each function makes one random query of one collection.
struct ReadChecks final {
  absl::Status CheckFind(Fiber& fiber, FindOptions options = {}) const;
  absl::Status CheckAggregation(Fiber& fiber) const;
  absl::Status CheckNear(Fiber& fiber) const;
  // REQUIRES: no index is being built.
  absl::Status CheckText(Fiber& fiber) const;
  // A recall through the cache must equal one without it.
  absl::Status CheckRecall(Fiber& fiber, std::shared_ptr<memory::IndexCache> cache) const;
  // These read the store's newest state, and need the expired documents to be swept.
  absl::Status CheckSummaries(Fiber& fiber, Collection collection) const;
  absl::Status CheckViolations(Fiber& fiber, Collection collection) const;

  Generator& draw;
  ReadStateRef state;
  std::string name;
  const CollectionModel& model;
  int64_t now_ms = 0;
};

}  // namespace lockstep::docs::reference

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_READ_CHECKS_H_
