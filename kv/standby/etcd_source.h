// EtcdSource: the questions that a standby asks etcd 3.4 or later, and its fence there.
#ifndef LOCKSTEP_KV_STANDBY_ETCD_SOURCE_H_
#define LOCKSTEP_KV_STANDBY_ETCD_SOURCE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "client/connection.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {

// Granted seconds, by id.
using LeaseTtlMap = std::map<int64_t, int64_t>;

// Every function suspends, and its errors begin with "etcd: ". They are UNAVAILABLE, unless said
// otherwise, or PERMISSION_DENIED if the user is refused. Borrows the connection.
class EtcdSource final {
 public:
  using Stream = std::unique_ptr<edge::GrpcClientStream>;

  // etcd's time to cut a watch's response into fragments grows with the square of its events. So
  // set `uses_fragments` only after a response was too large. `answered` gets the time of each
  // answer.
  EtcdSource(client::Connection& connection, bool uses_fragments, MonoTime& answered)
      : connection_(connection), uses_fragments_(uses_fragments), answered_(answered) {}

  // Of a linearizable read.
  absl::StatusOr<etcdserverpb::ResponseHeader> ReadHeader(Fiber& fiber);
  // The compacted revision, or `known` if it is no higher.
  absl::StatusOr<int64_t> ReadCompaction(Fiber& fiber, int64_t known);
  // Whether a read of that revision is refused as compacted.
  absl::StatusOr<bool> IsCompacted(Fiber& fiber, int64_t revision);
  // Of some member; 0: at its newest revision. It reads all of etcd's database. NOT_FOUND: the
  // revision is compacted.
  absl::StatusOr<etcdserverpb::HashKVResponse> ReadHash(Fiber& fiber, int64_t revision);

  // Includes every grant and revocation that was acknowledged before the call.
  absl::StatusOr<std::vector<int64_t>> ListLeases(Fiber& fiber);
  // A lease that has ended gets 1 s.
  absl::StatusOr<LeaseTtlMap> ReadTtls(Fiber& fiber, std::span<const int64_t> ids);

  // Nothing from etcd 3.4, which does not tell.
  absl::StatusOr<std::optional<etcdserverpb::AuthStatusResponse>> ReadAuthStatus(Fiber& fiber);
  absl::StatusOr<bool> HasUsersOrRoles(Fiber& fiber);

  // Of all keys. The response that confirms it is not read yet.
  absl::StatusOr<Stream> OpenWatch(Fiber& fiber, int64_t first);
  // Includes every change that was acknowledged before the call.
  absl::StatusOr<Stream> OpenSnapshot(Fiber& fiber);
  bool uses_fragments() const { return uses_fragments_; }
  // How long a healthy watch may be silent although it has changes to send.
  Duration watch_patience() const { return Seconds(uses_fragments_ ? 900 : 70); }
  // Why Read has returned false. ABORTED: a response was too large.
  static absl::Status FailureOf(const edge::GrpcClientStream& stream);

  absl::StatusOr<etcdserverpb::AlarmResponse> ListAlarms(Fiber& fiber);
  // Raises or lifts the alarms NOSPACE and CORRUPT for that member id. While CORRUPT is raised,
  // etcd refuses all writes of keys and leases.
  absl::Status SetFence(Fiber& fiber, uint64_t id, bool is_raised);
  // Tries a write that can change nothing, and fails unless the alarm refuses it.
  absl::Status CheckIsFenced(Fiber& fiber);

 private:
  using Message = google::protobuf::MessageLite;

  edge::GrpcResult Send(Fiber& fiber, const char* method, const Message& request, Duration timeout);
  template <typename Response>
  absl::StatusOr<Response> Ask(Fiber& fiber, const char* method, const Message& request);
  // Runs `then` at a member that has just answered a linearizable read.
  edge::GrpcResult AtCurrentMember(
      Fiber& fiber, absl::FunctionRef<edge::GrpcResult(Fiber&, client::Endpoint&)> then);
  absl::StatusOr<Stream> Open(Fiber& fiber, const char* method, const Message& request);

  client::Connection& connection_;
  const bool uses_fragments_;
  MonoTime& answered_;
};

inline constexpr Duration kEtcdCallTimeout = Seconds(8);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STANDBY_ETCD_SOURCE_H_
