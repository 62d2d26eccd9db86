// Transactions over several collections, under power losses.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_TRANSACTION_UNIVERSE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_TRANSACTION_UNIVERSE_H_

#include "workloads/documents/universe.h"

namespace lockstep::docs {

// Clients read, write and delete a few shared documents. Each transaction also adds itself to a
// journal. The oracle replays the journal serially: every read must have seen the latest write, the
// documents must be what the replay gives, acknowledged transactions must be in the journal and
// refused ones not. A pipeline that joins the collections must see one snapshot.
UniverseReport RunTransactionUniverse(const UniverseOptions& options);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_TRANSACTION_UNIVERSE_H_
