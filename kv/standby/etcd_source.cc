#include "kv/standby/etcd_source.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/parallel.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/verdict.h"

namespace lockstep::kv {
namespace {

constexpr char kEtcdRange[] = "/etcdserverpb.KV/Range";
constexpr char kEtcdAlarm[] = "/etcdserverpb.Maintenance/Alarm";
constexpr Duration kEtcdHashTimeout = Seconds(900);
constexpr size_t kLeasesAskedAtOnce = 64;

absl::Status EtcdError(edge::GrpcCode code, const std::string& message) {
  if (client::AsksForLogin(code, message) || absl::StrContains(message, "permission denied") ||
      absl::StrContains(message, "authentication failed")) {
    return absl::PermissionDeniedError(
        absl::StrCat("etcd: ", message,
                     ". --standby-user or --standby-cert must name a user with the role root"));
  }
  return absl::UnavailableError(absl::StrCat("etcd: ", message));
}

template <typename Response>
absl::StatusOr<Response> ResponseIn(const edge::GrpcResult& result) {
  if (!result.ok()) return EtcdError(result.code, result.message);
  Response response;
  if (response.ParseFromString(result.response)) return response;
  return absl::UnavailableError("etcd: the answer is malformed");
}

// It reads one key, which hardly exists. 0: at the newest revision.
etcdserverpb::RangeRequest CheapRead(int64_t revision) {
  etcdserverpb::RangeRequest range;
  range.set_key(std::string(kNoEnd));
  range.set_count_only(true);
  range.set_revision(revision);
  return range;
}

}  // namespace

edge::GrpcResult EtcdSource::Send(Fiber& fiber, const char* method, const Message& request,
                                  Duration timeout) {
  client::Connection::Answer answer =
      connection_.Call(fiber, method, request.SerializeAsString(),
                       client::Connection::Retry::kUntilAnswer, fiber.now() + timeout);
  if (client::IsOutage(answer.last)) {
    answer.last.message = answer.failures;
  } else {
    answered_ = fiber.now();
  }
  return std::move(answer.last);
}

template <typename Response>
absl::StatusOr<Response> EtcdSource::Ask(Fiber& fiber, const char* method, const Message& request) {
  return ResponseIn<Response>(Send(fiber, method, request, kEtcdCallTimeout));
}

edge::GrpcResult EtcdSource::AtCurrentMember(
    Fiber& fiber, absl::FunctionRef<edge::GrpcResult(Fiber&, client::Endpoint&)> then) {
  const MonoTime deadline = fiber.now() + kEtcdCallTimeout;
  const std::string read = CheapRead(0).SerializeAsString();
  const client::Connection::Answer answer =
      connection_.Call(fiber, kEtcdRange, read, client::Connection::Retry::kUntilAnswer, deadline);
  return answer.ok() ? then(fiber, connection_.endpoint(answer.endpoint)) : answer.last;
}

absl::StatusOr<EtcdSource::Stream> EtcdSource::Open(Fiber& fiber, const char* method,
                                                    const Message& request) {
  // A member that loses its leader then ends the call instead of falling silent.
  edge::Metadata metadata;
  metadata.Add("hasleader", "true");
  Stream stream;
  const edge::GrpcResult opened = AtCurrentMember(fiber, [&](Fiber& own, client::Endpoint& member) {
    return member.OpenStream(own, method, own.now() + kEtcdCallTimeout, stream, metadata);
  });
  if (!opened.ok()) return EtcdError(opened.code, opened.message);
  stream->Write(fiber, request.SerializeAsString());
  return stream;
}

absl::Status EtcdSource::FailureOf(const edge::GrpcClientStream& stream) {
  if (!stream.is_done()) return absl::UnavailableError("etcd: a stream has stalled");
  const edge::GrpcStatus& end = stream.status();
  if (end.code == edge::GrpcCode::kResourceExhausted)
    return absl::AbortedError("etcd: " + end.message);
  return EtcdError(end.code, end.ok() ? "a stream has ended early" : end.message);
}

absl::StatusOr<etcdserverpb::ResponseHeader> EtcdSource::ReadHeader(Fiber& fiber) {
  ASSIGN_OR_RETURN(const auto read,
                   Ask<etcdserverpb::RangeResponse>(fiber, kEtcdRange, CheapRead(0)));
  return read.header();
}

absl::StatusOr<bool> EtcdSource::IsCompacted(Fiber& fiber, int64_t revision) {
  const edge::GrpcResult read = Send(fiber, kEtcdRange, CheapRead(revision), kEtcdCallTimeout);
  if (read.ok() || read.message == kCompacted.text) return !read.ok();
  return EtcdError(read.code, read.message);
}

absl::StatusOr<int64_t> EtcdSource::ReadCompaction(Fiber& fiber, int64_t known) {
  const int64_t oldest = std::max(known, kFirstRevision);
  ASSIGN_OR_RETURN(const bool is_compacted, IsCompacted(fiber, oldest));
  if (!is_compacted) return known;
  // Only a watch is told the revision.
  ASSIGN_OR_RETURN(const Stream watch, OpenWatch(fiber, oldest));
  const MonoTime deadline = fiber.now() + kEtcdCallTimeout;
  etcdserverpb::WatchResponse response;
  for (std::string bytes; watch->Read(fiber, &bytes, deadline);) {
    if (response.ParseFromString(bytes) && response.compact_revision() > 0)
      return response.compact_revision();
  }
  return FailureOf(*watch);
}

absl::StatusOr<etcdserverpb::HashKVResponse> EtcdSource::ReadHash(Fiber& fiber, int64_t revision) {
  etcdserverpb::HashKVRequest request;
  request.set_revision(revision);
  const edge::GrpcResult hashed =
      Send(fiber, "/etcdserverpb.Maintenance/HashKV", request, kEtcdHashTimeout);
  if (hashed.message == kCompacted.text) return absl::NotFoundError("etcd: " + hashed.message);
  return ResponseIn<etcdserverpb::HashKVResponse>(hashed);
}

absl::StatusOr<std::vector<int64_t>> EtcdSource::ListLeases(Fiber& fiber) {
  // Each member answers from its own state.
  const auto list = [](Fiber& own, client::Endpoint& member) {
    return member.Call(own, "/etcdserverpb.Lease/LeaseLeases", "", own.now() + kEtcdCallTimeout);
  };
  ASSIGN_OR_RETURN(const auto listed,
                   ResponseIn<etcdserverpb::LeaseLeasesResponse>(AtCurrentMember(fiber, list)));
  std::vector<int64_t> ids;
  for (const etcdserverpb::LeaseStatus& lease : listed.leases()) ids.push_back(lease.id());
  return ids;
}

absl::StatusOr<LeaseTtlMap> EtcdSource::ReadTtls(Fiber& fiber, std::span<const int64_t> ids) {
  LeaseTtlMap ttls;
  absl::Status status;
  size_t next = 0;
  const auto ask = [&](Fiber& own, size_t) {
    while (next < ids.size() && status.ok()) {
      etcdserverpb::LeaseTimeToLiveRequest request;
      request.set_id(ids[next++]);
      const auto answer = Ask<etcdserverpb::LeaseTimeToLiveResponse>(
          own, "/etcdserverpb.Lease/LeaseTimeToLive", request);
      status.Update(answer.status());
      if (answer.ok()) ttls[request.id()] = std::max<int64_t>(answer->grantedttl(), 1);
    }
  };
  fiber::RunInParallel(fiber, "standby.lease", std::min(ids.size(), kLeasesAskedAtOnce), ask);
  RETURN_IF_ERROR(status);
  return ttls;
}

absl::StatusOr<std::optional<etcdserverpb::AuthStatusResponse>> EtcdSource::ReadAuthStatus(
    Fiber& fiber) {
  const edge::GrpcResult status = Send(fiber, "/etcdserverpb.Auth/AuthStatus",
                                       etcdserverpb::AuthStatusRequest(), kEtcdCallTimeout);
  if (status.code == edge::GrpcCode::kUnimplemented) return std::nullopt;
  return ResponseIn<etcdserverpb::AuthStatusResponse>(status);
}

absl::StatusOr<bool> EtcdSource::HasUsersOrRoles(Fiber& fiber) {
  ASSIGN_OR_RETURN(const auto users,
                   Ask<etcdserverpb::AuthUserListResponse>(fiber, "/etcdserverpb.Auth/UserList",
                                                           etcdserverpb::AuthUserListRequest()));
  ASSIGN_OR_RETURN(const auto roles,
                   Ask<etcdserverpb::AuthRoleListResponse>(fiber, "/etcdserverpb.Auth/RoleList",
                                                           etcdserverpb::AuthRoleListRequest()));
  return !users.users().empty() || !roles.roles().empty();
}

absl::StatusOr<EtcdSource::Stream> EtcdSource::OpenWatch(Fiber& fiber, int64_t first) {
  etcdserverpb::WatchRequest request;
  etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(std::string(kNoEnd));
  create.set_range_end(std::string(kNoEnd));
  create.set_start_revision(first);
  create.set_fragment(uses_fragments_);
  return Open(fiber, "/etcdserverpb.Watch/Watch", request);
}

absl::StatusOr<EtcdSource::Stream> EtcdSource::OpenSnapshot(Fiber& fiber) {
  ASSIGN_OR_RETURN(Stream stream, Open(fiber, "/etcdserverpb.Maintenance/Snapshot",
                                       etcdserverpb::SnapshotRequest()));
  stream->EndWrites();
  return stream;
}

absl::StatusOr<etcdserverpb::AlarmResponse> EtcdSource::ListAlarms(Fiber& fiber) {
  return Ask<etcdserverpb::AlarmResponse>(fiber, kEtcdAlarm, etcdserverpb::AlarmRequest());
}

absl::Status EtcdSource::SetFence(Fiber& fiber, uint64_t id, bool is_raised) {
  etcdserverpb::AlarmRequest request;
  request.set_action(is_raised ? etcdserverpb::AlarmRequest::ACTIVATE
                               : etcdserverpb::AlarmRequest::DEACTIVATE);
  request.set_memberid(id);
  // The first alarm of a type replaces etcd's refusals. So a later NOSPACE would let deletions
  // pass.
  for (const etcdserverpb::AlarmType type : {etcdserverpb::NOSPACE, etcdserverpb::CORRUPT}) {
    request.set_alarm(type);
    RETURN_IF_ERROR(Ask<etcdserverpb::AlarmResponse>(fiber, kEtcdAlarm, request).status());
  }
  return absl::OkStatus();
}

absl::Status EtcdSource::CheckIsFenced(Fiber& fiber) {
  // No lease has the id 0.
  const edge::GrpcResult revoked = Send(fiber, "/etcdserverpb.Lease/LeaseRevoke",
                                        etcdserverpb::LeaseRevokeRequest(), kEtcdCallTimeout);
  if (revoked.message == kCorrupt.text) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("etcd: the fence does not hold: a write was answered with: ", revoked.message));
}

}  // namespace lockstep::kv
