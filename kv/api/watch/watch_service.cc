#include "kv/api/watch/watch_service.h"

#include <utility>

#include "framework/node/main_group_news.h"
#include "framework/node/safety/giving_way.h"
#include "kv/api/errors.h"
#include "kv/api/watch/watch_admission.h"

namespace lockstep::kv {

WatchService::WatchService(Caller& caller, ClusterId cluster, const ServiceOptions& options)
    : caller_(caller),
      fragment_bytes_(options.watch_fragment_bytes),
      hub_(caller.group(), caller.environment(),
           {cluster, options.election_timeout, options.watch_notice_interval,
            options.watch_limits}) {}

void WatchService::AddTo(Gate& gate) {
  gate_ = &gate;
  gate.AddStreaming("/etcdserverpb.Watch/Watch", this, &WatchService::Watch);
}

edge::GrpcStatus WatchService::Watch(const Call& call, edge::GrpcServerStream& stream) {
  const absl::Status has_state =
      replica::AwaitFirstState(call.fiber, caller_.group(), caller_.Deadline(call));
  if (!has_state.ok()) return ToGrpcStatus(has_state);
  if (replica::GivesWay(call.fiber, caller_.group())) return ToGrpcStatus(kStopped);
  if (caller_.IsStandby(call.fiber)) {
    // This member may not have applied the promotion yet.
    const bool is_caught_up = caller_.CatchUp(call.fiber, caller_.Deadline(call)).ok();
    if (!is_caught_up || caller_.IsStandby(call.fiber)) return ToGrpcStatus(kIsStandby);
  }
  gate_->NoteUserOf(call);
  WatchStreamOptions options;
  options.needs_leader = NeedsLeader(call);
  options.admission = AdmitReaders(caller_, call.request);
  if (gate_->has_audit_log())
    options.admission = AuditRefusals(*gate_, call.request, std::move(options.admission));
  options.fragment_bytes = fragment_bytes_;
  options.client = call.request.peer;
  stream.KeepOpen(hub_.Open(std::move(options)));
  return {};
}

}  // namespace lockstep::kv
