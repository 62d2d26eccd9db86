// Compares the result of a write, its events and its audit record with the model's prediction.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_WRITE_CHECKS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_WRITE_CHECKS_H_

#include <string>

#include "workloads/documents/reference/generator.h"
#include "workloads/documents/reference/store_model.h"

namespace lockstep::docs::reference {

// Sends the request through the matching function of Collection or Store.
absl::StatusOr<WriteResult> SendDirectly(Fiber& fiber, Store& store, const Request& request);

absl::Status CheckResult(const absl::StatusOr<WriteResult>& result, const Prediction& prediction);
// `before` is the store's sequence before the write.
absl::Status CheckEvents(Fiber& fiber, Store& store, Sequence before, const WatchOptions& options,
                         const Prediction& prediction);
// `query` selects the records of this write.
absl::Status CheckAudit(Fiber& fiber, ReadStateRef state, const AuditQuery& query,
                        const Prediction& prediction);

}  // namespace lockstep::docs::reference

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_WRITE_CHECKS_H_
