// KvModel: what a key-value store with etcd's semantics answers, executed one request at a time in
// memory. The oracle for the replicated machine; shares nothing with it but the messages.
#ifndef LOCKSTEP_WORKLOADS_KV_KV_MODEL_H_
#define LOCKSTEP_WORKLOADS_KV_KV_MODEL_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/proto/lease_commands.pb.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {

// Code 0 with a serialized response, or a gRPC code with the text of the refusal.
struct ModelAnswer final {
  int code = 0;
  std::string body;

  bool operator==(const ModelAnswer&) const = default;
};

// Invariants:
//   1. Each key has all its versions that can still be read, oldest first.
//   2. compacted_ <= revision_.
// A value: copy it to try something out. Copies share the versions of unchanged keys.
class KvModel final {
 public:
  int64_t revision() const { return revision_; }
  int64_t compacted() const { return compacted_; }

  ModelAnswer Range(const etcdserverpb::RangeRequest& request) const;
  ModelAnswer Put(const etcdserverpb::PutRequest& request);
  ModelAnswer DeleteRange(const etcdserverpb::DeleteRangeRequest& request);
  ModelAnswer Txn(const etcdserverpb::TxnRequest& request);
  ModelAnswer Compact(const etcdserverpb::CompactionRequest& request);
  ModelAnswer HashKv(const etcdserverpb::HashKVRequest& request) const;

  // Leases end by ticks alone. `ended_keys_max`: kEndedKeysMax.
  int64_t lease_time() const { return lease_time_; }
  ModelAnswer LeaseGrant(const etcdserverpb::LeaseGrantRequest& request);
  ModelAnswer LeaseRevoke(const etcdserverpb::LeaseRevokeRequest& request);
  ModelAnswer LeaseRenew(const internal::LeaseRenewRequest& request);
  ModelAnswer LeaseTick(const internal::LeaseTick& tick, int64_t ended_keys_max);
  // Time left is what it was at the last tick.
  ModelAnswer LeaseTimeToLive(const etcdserverpb::LeaseTimeToLiveRequest& request) const;

  // The granted TTL of each lease.
  std::map<int64_t, int64_t> LeaseTtls() const;
  std::vector<std::string> KeysOf(int64_t lease) const;

  // lockstep.kv.Revisions/Advance.
  ModelAnswer Advance(const etcdserverpb::CompactionRequest& request);
  // What a watch of all keys gets, with previous values. REQUIRES: compacted() <= after.
  std::vector<mvccpb::Event> EventsAfter(int64_t after) const;
  // The refusal of a request that is wrong in every state, or code 0.
  static ModelAnswer Validate(const etcdserverpb::RequestOp& request);

 private:
  struct Version final {
    int64_t main = 0;
    int64_t sub = 0;
    bool is_deleted = false;
    mvccpb::KeyValue kv;
  };
  struct Refused final {
    int code = 0;
    const char* text = "";
  };
  using Refusal = std::optional<Refused>;

  struct Lease final {
    int64_t ttl = 0;  // in seconds
    // The lease time from which it counts; nothing before the first tick after a renewal.
    std::optional<int64_t> from;
    int64_t extension = 0;  // by outages since the last renewal
    int64_t end() const { return *from + ttl * 1000 + extension; }
  };

  // One request while it runs: which revision its changes get and how many there are.
  struct Session final {
    int64_t base = 0;
    int64_t changes = 0;
    int64_t now() const { return changes > 0 ? base + 1 : base; }
  };

  static Refusal CheckRange(const etcdserverpb::RangeRequest& request);
  static Refusal CheckPut(const etcdserverpb::PutRequest& request);
  static Refusal CheckTxn(const etcdserverpb::TxnRequest& request, int budget);
  static bool HasDuplicates(const etcdserverpb::TxnRequest& request);

  // The keys of a request that exist at a revision.
  std::vector<const mvccpb::KeyValue*> Find(const std::string& key, const std::string& range_end,
                                            int64_t revision) const;
  Refusal CheckState(const etcdserverpb::PutRequest& request) const;
  Refusal CheckState(const etcdserverpb::TxnRequest& request) const;
  bool Holds(const etcdserverpb::Compare& compare) const;
  bool AllHold(const etcdserverpb::TxnRequest& request) const;

  Refusal RunRange(const etcdserverpb::RangeRequest& request, int64_t now,
                   etcdserverpb::RangeResponse& response) const;
  void RunPut(const etcdserverpb::PutRequest& request, Session& session,
              etcdserverpb::PutResponse& response);
  void RunDelete(const etcdserverpb::DeleteRangeRequest& request, Session& session,
                 etcdserverpb::DeleteRangeResponse& response);
  // Compares look at revision_, which stays what it was until the request is through.
  void RunTxn(const etcdserverpb::TxnRequest& request, Session& session,
              etcdserverpb::TxnResponse& response);
  void RunOp(const etcdserverpb::RequestOp& op, Session& session,
             etcdserverpb::ResponseOp& response);

  std::vector<Version>& MutableVersions(const std::string& key);
  // The number of keys that were deleted.
  int64_t EndLease(int64_t lease);

  std::map<std::string, std::shared_ptr<std::vector<Version>>> keys_;
  std::map<int64_t, Lease> leases_;
  int64_t lease_time_ = 0;
  int64_t margin_end_ = 0;  // the lease time of the latest outage, plus its margin
  int64_t revision_ = 1;
  int64_t compacted_ = -1;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_KV_MODEL_H_
