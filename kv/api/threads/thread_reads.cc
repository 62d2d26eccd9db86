#include "kv/api/threads/thread_reads.h"

#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/node/group_service.h"
#include "framework/runtime/timeline.h"
#include "kv/api/kv_service.h"
#include "kv/api/large_reads.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_checks.h"
#include "kv/state/capped_query.h"

namespace lockstep::kv {
namespace {

edge::GrpcStatus ForwardToShard() { return {edge::kForwardToShard, ""}; }

// A standby refuses it, so its reads go to the shard too.
std::string CorruptionQuery() {
  etcdserverpb::AlarmRequest request;
  request.set_alarm(etcdserverpb::CORRUPT);
  return EncodeCommandFor(Actor::Node(), CommandKind::kServing, request.SerializeAsString());
}

bool IsFreeOfCorruption(const replica::BorrowedView& view) {
  const auto alarms = DecodeOutcome(view.summary);
  return alarms.ok() && alarms->ok() && alarms->body.empty();
}

// All threads together build half as many bytes of responses at a time as the shard may.
ResponseLimits ThreadShareOf(ResponseLimits node, uint32_t threads) {
  node.bytes_max = node.bytes_max / 2 / threads;
  return node;
}

}  // namespace

ThreadReads::ThreadReads(const replica::ThreadContext& context, const ThreadOptions& options,
                         Caller& caller, const Gate& gate)
    : caller_(caller),
      gate_(gate),
      cluster_(options.cluster),
      txn_ops_max_(options.service.txn_ops_max),
      views_(context.environment, context.directory, context.group, CorruptionQuery()),
      machine_(ThreadShareOf(options.responses, context.thread_count)) {}

template <typename Request>
void ThreadReads::Add(edge::GrpcRegistry& registry, const char* method, CommandKind kind) {
  const MethodPolicy policy = PolicyOf(method).value();
  registry.AddUnary(method, [this, kind, policy](Fiber& fiber, const edge::GrpcRequest& received,
                                                 std::string* response) {
    const Call call{fiber, received, response};
    Request request;
    if (!gate_.PassesLocally(call, policy) ||
        !Parse({received.message.data(), received.message.size()}, request))
      return ForwardToShard();
    const auto consistency = PlanRead(fiber, request, txn_ops_max_);
    if (!consistency) return ForwardToShard();
    return Read(call, kind, *consistency, IsLookup(request),
                [&](const Rights& rights) { return CheckRights(rights, request) == nullptr; });
  });
}

void ThreadReads::Register(edge::GrpcRegistry& registry) {
  Add<etcdserverpb::RangeRequest>(registry, kThreadRangeMethod, CommandKind::kRange);
  Add<etcdserverpb::TxnRequest>(registry, kThreadTxnMethod, CommandKind::kTxn);
}

edge::GrpcStatus ThreadReads::Read(const Call& call, CommandKind kind,
                                   replica::Consistency consistency, bool is_lookup,
                                   Permits permits) {
  const MonoTime deadline = caller_.Deadline(call);
  const absl::StatusOr<Duration> staleness = replica::MaxStaleness(call.request);
  if (!staleness.ok()) return ForwardToShard();
  // This comes before the view, because a token from another member may make the node catch up.
  Identities& identities = caller_.identities();
  Identity identity;
  if (edge::GrpcStatus known = identities.Recognize(call.fiber, call.request, deadline, &identity);
      !known.ok()) {
    return known.code == edge::GrpcCode::kUnavailable ? known : ForwardToShard();
  }
  runtime::NoteUser(call.fiber, identity.user);
  const bool catches_up =
      consistency == replica::Consistency::kLinearizable || *staleness > Duration(0);
  auto view = views_.Await(call.fiber, {catches_up, *staleness, NeedsLeader(call)}, deadline);
  if (absl::IsUnimplemented(view.status())) return ForwardToShard();
  if (!view.ok()) return ToGrpcStatus(view.status());
  const auto rights = permissions_.Of(call.fiber, **view, identity);
  if (rights == nullptr && !identities.facts().is_on) identities.Refresh(call.fiber);
  if (rights == nullptr || !permits(*rights) || !IsFreeOfCorruption(**view))
    return ForwardToShard();
  const auto answer = [&](size_t bytes_max) { return Answer(call, kind, **view, bytes_max); };
  if (auto status = ReadWhole(call, is_lookup, answer)) return *std::move(status);
  view->reset();  // A borrowed view must not wait for a slow client.
  return AnswerLarge(call, kind, identity);
}

edge::GrpcStatus ThreadReads::AnswerLarge(const Call& call, CommandKind kind,
                                          const Identity& identity) {
  if (caller_.large_reads() == nullptr) return ForwardToShard();
  edge::GrpcStatus status = caller_.large_reads()->Serve(caller_, call, kind, identity.actor());
  // The users may have changed since the first view.
  const bool is_final = status.ok() || call.request.room.sent_bytes() > 0 ||
                        status.code == edge::GrpcCode::kResourceExhausted;
  return is_final ? status : ForwardToShard();
}

std::optional<edge::GrpcStatus> ThreadReads::Answer(const Call& call, CommandKind kind,
                                                    const replica::BorrowedView& view,
                                                    size_t bytes_max) {
  const absl::string_view message = call.request.message;
  const std::string query =
      CapQuery(bytes_max, EncodeCommandFor(Actor(), kind, {message.data(), message.size()}));
  runtime::Clock& clock = caller_.environment().clock;
  const MonoTime begin = clock.Monotonic();
  MonoTime end = kNoDeadline;
  const absl::Cleanup note_stage = [&] {
    if (runtime::Timeline* const timeline = call.fiber.timeline()) {
      timeline->Add({runtime::Stage::kQuery, begin, end == kNoDeadline ? clock.Monotonic() : end,
                     caller_.group().group()});
    }
  };
  absl::StatusOr<std::string> outcome = machine_.Query(call.fiber, query, *view.rows);
  end = clock.Monotonic();
  if (outcome.ok()) machine_.NoteTime(query, *outcome, end - begin);
  Reply reply(std::move(outcome));
  if (reply.Is(kResponseOverLimit)) return std::nullopt;
  if (!reply.ok()) return reply.status();
  etcdserverpb::ResponseHeader header;
  header.set_cluster_id(caller_.group().PublicCluster(cluster_).value());
  header.set_member_id(caller_.self().value());
  header.set_raft_term(view.term.value());
  *call.response = std::move(reply).Complete(header);
  return edge::GrpcStatus();
}

std::shared_ptr<const Rights> ThreadReads::CurrentRights(Fiber& fiber, const Identity& identity) {
  const auto view = views_.Await(fiber, {.catches_up = false}, Caller::LocalDeadline(fiber));
  return view.ok() ? permissions_.Of(fiber, **view, identity) : nullptr;
}

}  // namespace lockstep::kv
