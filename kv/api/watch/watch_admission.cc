#include "kv/api/watch/watch_admission.h"

#include <memory>
#include <string>
#include <utility>

#include "kv/api/gate.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {

WatchAdmission AdmitReaders(Caller& caller, const edge::GrpcRequest& request) {
  const Credentials shown = EtcdCredentials(request);
  return [&caller, token = std::string(shown.token), client = std::string(shown.client_name),
          proven = std::make_shared<Identity>()](Fiber& fiber, const WatchWish& wish,
                                                 bool is_running) {
    if (is_running && proven->is_known()) {
      return caller.MayRead(fiber, *proven, wish.key, wish.range_end);
    }
    return caller.MayRead(fiber, {token, client}, wish.key, wish.range_end, proven.get());
  };
}

WatchAdmission AuditRefusals(Gate& gate, const edge::GrpcRequest& request,
                             WatchAdmission admission) {
  const Credentials shown = EtcdCredentials(request);
  return [&gate, admission = std::move(admission), peer = request.peer,
          token = std::string(shown.token), client = std::string(shown.client_name)](
             Fiber& fiber, const WatchWish& wish, bool is_running) {
    edge::GrpcStatus admitted = admission(fiber, wish, is_running);
    if (admitted.ok()) return admitted;
    etcdserverpb::WatchRequest watch;
    watch.mutable_create_request()->set_key(wish.key);
    watch.mutable_create_request()->set_range_end(wish.range_end);
    gate.NoteRefusal(fiber, "/etcdserverpb.Watch/Watch", watch.SerializeAsString(), peer,
                     {token, client}, admitted);
    return admitted;
  };
}

}  // namespace lockstep::kv
