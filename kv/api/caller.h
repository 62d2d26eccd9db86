// Caller: what the methods of all services do alike: ask the group on a client's behalf, and
// answer.
#ifndef LOCKSTEP_KV_API_CALLER_H_
#define LOCKSTEP_KV_API_CALLER_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/access/call.h"
#include "framework/base/ids.h"
#include "framework/base/time.h"
#include "framework/edge/grpc/grpc_service.h"
#include "framework/fiber/scheduler.h"
#include "framework/node/group_client.h"
#include "framework/runtime/environment.h"
#include "kv/api/auth/identities.h"
#include "kv/api/options.h"
#include "kv/state/command.h"

namespace google::protobuf {
class MessageLite;
}
namespace etcdserverpb {
class ResponseHeader;
}

namespace lockstep::kv {

using access::Call;

// False if the bytes are no such message. The message must be empty.
bool Parse(std::string_view bytes, google::protobuf::MessageLite& message);

// What came of a command or a query. A value.
class Reply final {
 public:
  explicit Reply(absl::StatusOr<std::string> outcome);
  // REQUIRES: !refused.ok().
  explicit Reply(edge::GrpcStatus refused) : status_(std::move(refused)) {}

  bool ok() const { return status_.ok(); }
  // What the client is told: OK, or in etcd's words why there is no response.
  const edge::GrpcStatus& status() const { return status_; }
  // The state machine's response, serialized. Its header has the revision alone. REQUIRES: ok().
  std::string_view response() const { return std::string_view(outcome_).substr(1); }
  bool Is(const Refusal& refusal) const;
  // The same response with `rest` added to its header. REQUIRES: ok().
  std::string Complete(const etcdserverpb::ResponseHeader& rest) &&;

 private:
  std::string outcome_;
  edge::GrpcStatus status_;
};

// Borrows the group's client and the environment of the shard that serves clients.
class Caller final {
 public:
  Caller(replica::GroupClient& group, runtime::Environment& environment, ClusterId cluster,
         const ServiceOptions& options)
      : group_(group),
        environment_(environment),
        cluster_(cluster),
        request_timeout_(options.request_timeout),
        request_bytes_max_(options.request_bytes_max),
        large_reads_(options.large_reads),
        identities_(group, environment, options) {}

  // ---- What most methods end with: the request goes on as it came, and the state machine's
  // response goes back with a complete header. Both suspend.

  // Replicates the request. If its response may have keys and values, use CappedWrites.
  edge::GrpcStatus Write(const Call& call, CommandKind kind);
  // Asks this node's state. How old it may be, the client's metadata may say too: MaxStaleness.
  // A lookup does not wait for the lists of its connection.
  edge::GrpcStatus Read(const Call& call, CommandKind kind, replica::Consistency consistency,
                        bool is_lookup = false);

  // ---- The same in steps, for methods that make more of it. They suspend.

  // Replicates a command on behalf of whoever calls. `suffix` does not count for the size limit.
  Reply Propose(const Call& call, CommandKind kind, std::string_view request,
                std::string_view suffix = {});
  // Asks this node's state as it is, however old, on behalf of whoever calls.
  Reply Query(const Call& call, CommandKind kind, std::string_view request, MonoTime deadline);
  // The same, but kResponseOverLimit if the response would exceed `bytes_max`.
  Reply QueryCapped(const Call& call, CommandKind kind, std::string_view request, size_t bytes_max,
                    MonoTime deadline);
  // The same on behalf of whoever shows that.
  Reply QueryAs(Fiber& fiber, const Credentials& credentials, CommandKind kind,
                std::string_view request, MonoTime deadline);
  // OK: whoever shows that may read the range from now on, as far as this node knows. `identity`,
  // if it is not null: who that is.
  edge::GrpcStatus MayRead(Fiber& fiber, const Credentials& credentials, std::string_view key,
                           std::string_view range_end, Identity* identity = nullptr);
  // The same for a user who was recognized before.
  edge::GrpcStatus MayRead(Fiber& fiber, const Identity& identity, std::string_view key,
                           std::string_view range_end);
  // That method asks the shortcut first, and the state machine only if it returns false.
  using ReadShortcut = std::function<bool(Fiber&, const Identity&, std::string_view key,
                                          std::string_view range_end)>;
  void SetReadShortcut(ReadShortcut shortcut) { read_shortcut_ = std::move(shortcut); }
  // Replicates a command for the cluster's sake: no user has to have the right to it.
  Reply ProposeAsMember(Fiber& fiber, CommandKind kind, std::string_view request,
                        MonoTime deadline);
  // On nobody's behalf: with users, refused as whatever comes without one.
  Reply Propose(Fiber& fiber, std::string command, MonoTime deadline);
  Reply Query(Fiber& fiber, std::string query, MonoTime deadline);
  // OK: this node's state is from now on no older than this call, or than so long before it.
  edge::GrpcStatus CatchUp(Fiber& fiber, MonoTime deadline, Duration max_staleness = Duration(0));
  // Whether this node's state is that of a standby of etcd.
  bool IsStandby(Fiber& fiber);
  // Answers with the state machine's response and a complete header, or with its refusal.
  edge::GrpcStatus Complete(const Call& call, Reply reply);
  // Fills in all but the revision.
  void FillHeader(Fiber& fiber, etcdserverpb::ResponseHeader& header);
  // Answers with a message of the method's own; FillHeader included.
  template <typename Response>
  edge::GrpcStatus Answer(const Call& call, Response& response) {
    FillHeader(call.fiber, *response.mutable_header());
    return AnswerAsIs(call, response);
  }
  static edge::GrpcStatus AnswerAsIs(const Call& call,
                                     const google::protobuf::MessageLite& response);

  // Until when something that begins now may take: the client's deadline, or etcd's timeout.
  MonoTime Deadline(const Call& call) const;
  // The same for facts about this node: they are there at once, on its own shards.
  static MonoTime LocalDeadline(Fiber& fiber);

  size_t request_bytes_max() const { return request_bytes_max_; }
  // May be null.
  LargeReads* large_reads() const { return large_reads_.get(); }
  replica::GroupClient& group() { return group_; }
  runtime::Environment& environment() { return environment_; }
  NodeId self() const { return environment_.node; }
  Identities& identities() { return identities_; }

 private:
  // Tries as the user who calls, or as nobody if users seem not to count; if that was old news,
  // again. (What was refused has done nothing.)
  template <typename Proof>
  Reply AsCaller(Fiber& fiber, const Proof& proof, MonoTime deadline,
                 absl::FunctionRef<Reply(const Actor& actor)> attempt);
  edge::GrpcStatus ReadLarge(const Call& call, CommandKind kind);
  Reply AskMayRead(Fiber& fiber, const Actor& actor, std::string_view key,
                   std::string_view range_end);
  void FillHeader(const absl::StatusOr<raft::Term>& term,
                  etcdserverpb::ResponseHeader& header) const;

  replica::GroupClient& group_;
  runtime::Environment& environment_;
  ClusterId cluster_;
  Duration request_timeout_;
  size_t request_bytes_max_;
  std::shared_ptr<LargeReads> large_reads_;
  Identities identities_;
  ReadShortcut read_shortcut_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_CALLER_H_
