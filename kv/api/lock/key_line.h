// KeyLine: clients wait for each other in a line of keys, as etcd's locks and elections do.
//
// Everybody has a key "PREFIX/LEASE" with a lease, so that who dies leaves the line. The key that
// was created first is the owner's; its create revision is larger than that of every owner before,
// which makes it a fencing token.
#ifndef LOCKSTEP_KV_API_LOCK_KEY_LINE_H_
#define LOCKSTEP_KV_API_LOCK_KEY_LINE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "framework/edge/grpc/grpc_types.h"
#include "framework/fiber/scheduler.h"
#include "kv/api/caller.h"
#include "kv/api/lease/lease_service.h"
#include "kv/api/quota/user_quota.h"
#include "kv/api/watch/local_watch.h"
#include "kv/api/watch/watch_admission.h"
#include "kv/api/watch/watch_hub.h"
#include "kv/proto/kv.pb.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {

// Borrows what it is made of. Ends its own fibers. All but the constructor suspend.
class KeyLine final {
 public:
  KeyLine(Caller& caller, UserQuota& user_quota, LeaseService& leases, WatchHub& hub)
      : caller_(caller),
        user_quota_(user_quota),
        leases_(leases),
        hub_(hub),
        leaving_(caller.environment().scheduler) {}
  KeyLine(const KeyLine&) = delete;
  KeyLine& operator=(const KeyLine&) = delete;

  struct Place final {
    std::string key;
    int64_t created = 0;  // its create revision
    int64_t lease = 0;
    etcdserverpb::ResponseHeader header;  // complete, of when it was taken
    std::optional<std::string> value;     // another one than wanted: the key was there before
  };
  // Takes a place in the line `name`, for a lease that has none there. `lease` 0: a new one of 60
  // s.
  edge::GrpcStatus Join(const Call& call, const std::string& name, int64_t lease,
                        const std::string& value, Place* place);
  // Waits until nobody is in front of the place. If the call ends before, the place is given up.
  edge::GrpcStatus AwaitTurn(const Call& call, const std::string& name, const Place& place);
  // The owner's key; nothing: the line is empty. `header`: complete, of the same moment.
  edge::GrpcStatus Owner(const Call& call, const std::string& name,
                         std::optional<mvccpb::KeyValue>* owner,
                         etcdserverpb::ResponseHeader* header);
  // Executes the transaction with a complete header in its response.
  edge::GrpcStatus Txn(const Call& call, const etcdserverpb::TxnRequest& txn,
                       etcdserverpb::TxnResponse* response);

  WatchHub& hub() { return hub_; }
  // For a watch on behalf of whoever calls.
  WatchAdmission AdmissionFor(const Call& call) { return AdmitReaders(caller_, call.request); }

 private:
  class Waiting;

  edge::GrpcStatus Range(const Call& call, const etcdserverpb::RangeRequest& range,
                         etcdserverpb::RangeResponse* response);
  // Deletes the key unless it is another one by now.
  void GiveUp(const Place& place);

  Caller& caller_;
  UserQuota& user_quota_;
  LeaseService& leases_;
  WatchHub& hub_;
  fiber::Scope leaving_;
};

// The next response that has events, or says that the watch has ended, after which one has to look
// what is true. Refused: the deadline has passed, or this node has too many watches. Suspends.
edge::GrpcStatus NextEvents(Fiber& fiber, LocalWatch& watch, MonoTime deadline,
                            etcdserverpb::WatchResponse* response);

// Whether the key still is the one that was created at that revision.
etcdserverpb::Compare IsStill(const std::string& key, int64_t created);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_LOCK_KEY_LINE_H_
