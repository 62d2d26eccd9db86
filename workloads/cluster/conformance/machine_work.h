// Anything that reads the rows of a KvMachine, in a form that can be repeated on other rows.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MACHINE_WORK_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MACHINE_WORK_H_

#include <functional>
#include <string>

#include "workloads/cluster/conformance/machine_script.h"

namespace lockstep::mixed {

// The machine is loaded. The same rows give the same result.
using MachineWork =
    std::function<absl::StatusOr<std::string>(kv::KvMachine&, machine::StoreTransaction&)>;

// These note the request in the script, and borrow the script.
MachineWork DrawCommandWork(MachineScript& script);
MachineWork DrawQueryWork(MachineScript& script);

// The outcome of a range or a read-only transaction that is sent while it is read. The sink takes
// `good_pieces` pieces, and then fails with CANCELLED.
absl::StatusOr<std::string> ReadInPieces(Fiber& fiber, const machine::StoreView& view,
                                         const pb::RequestOp& read,
                                         const kv::ResponseLimits& limits, int64_t good_pieces);
// A valid request for ReadInPieces.
pb::RequestOp DrawValidRead(MachineScript& script);

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MACHINE_WORK_H_
