// AdmitReaders: whoever may read a range may watch it.
#ifndef LOCKSTEP_KV_API_WATCH_WATCH_ADMISSION_H_
#define LOCKSTEP_KV_API_WATCH_WATCH_ADMISSION_H_

#include "framework/edge/grpc/grpc_service.h"
#include "kv/api/caller.h"
#include "kv/api/watch/watch_stream.h"

namespace lockstep::kv {

class Gate;

// Of whoever has made the request. A token that runs out opens no new watch and ends none: what it
// has proved is true as long as the user has that password. Borrows the caller.
WatchAdmission AdmitReaders(Caller& caller, const edge::GrpcRequest& request);
// Decides as `admission` does, and notes each watch that it refuses or ends. Borrows the log.
WatchAdmission AuditRefusals(Gate& gate, const edge::GrpcRequest& request,
                             WatchAdmission admission);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_WATCH_WATCH_ADMISSION_H_
