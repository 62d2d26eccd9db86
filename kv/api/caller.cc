#include "kv/api/caller.h"

#include <algorithm>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/limits.h"
#include "framework/node/main_group_news.h"
#include "framework/node/node.h"
#include "framework/node/timeouts.h"
#include "framework/runtime/timeline.h"
#include "kv/api/errors.h"
#include "kv/api/large_reads.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_refusals.h"
#include "kv/state/capped_query.h"

namespace lockstep::kv {
namespace {

using edge::GrpcStatus;
using machine::Purpose;
using replica::Consistency;

std::string_view MessageOf(const Call& call) {
  return {call.request.message.data(), call.request.message.size()};
}

// What makes room is taken when nothing else is, and so is what keeps leases alive: one command at
// a time.
Purpose PurposeOf(CommandKind kind) {
  switch (kind) {
    case CommandKind::kCompact:
    case CommandKind::kSweep:
    case CommandKind::kAlarm:
      return Purpose::kUpkeep;
    case CommandKind::kLeaseRenew:
      return Purpose::kUrgent;
    default:
      return Purpose::kRequest;
  }
}

GrpcStatus StatusOf(const absl::StatusOr<std::string>& outcome) {
  if (!outcome.ok()) return ToGrpcStatus(outcome.status());
  const auto decoded = DecodeOutcome(*outcome);
  if (!decoded.ok()) return ToGrpcStatus(decoded.status());
  return decoded->ok() ? GrpcStatus() : ToGrpcStatus(Refusal{decoded->code, decoded->body});
}

}  // namespace

bool Parse(std::string_view bytes, google::protobuf::MessageLite& message) {
  return message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

Reply::Reply(absl::StatusOr<std::string> outcome) : status_(StatusOf(outcome)) {
  if (status_.ok()) outcome_ = *std::move(outcome);
}

bool Reply::Is(const Refusal& refusal) const {
  return !status_.ok() && status_.message == refusal.text;
}

std::string Reply::Complete(const etcdserverpb::ResponseHeader& rest) && {
  CHECK(ok());
  CompleteHeader(outcome_, rest);
  return std::move(outcome_);
}

GrpcStatus Caller::Write(const Call& call, CommandKind kind) {
  return Complete(call, Propose(call, kind, MessageOf(call)));
}

GrpcStatus Caller::Read(const Call& call, CommandKind kind, Consistency consistency,
                        bool is_lookup) {
  const MonoTime deadline = Deadline(call);
  const absl::StatusOr<Duration> staleness = replica::MaxStaleness(call.request);
  if (!staleness.ok()) return GrpcStatus::Of(staleness.status());
  if (consistency == Consistency::kLinearizable || *staleness > Duration(0)) {
    GrpcStatus caught_up = CatchUp(call.fiber, deadline, *staleness);
    if (!caught_up.ok()) return caught_up;
  }
  if (*staleness > Duration(0) && IsStandby(call.fiber)) return ToGrpcStatus(kIsStandby);
  const absl::Status has_state = replica::AwaitFirstState(call.fiber, group_, deadline);
  if (!has_state.ok()) return ToGrpcStatus(has_state);
  // Only now, as what waits for a leader takes no memory.
  auto status = ReadWhole(call, is_lookup, [&](size_t bytes_max) -> std::optional<GrpcStatus> {
    Reply reply = QueryCapped(call, kind, MessageOf(call), bytes_max, deadline);
    if (reply.Is(kResponseOverLimit)) return std::nullopt;
    return Complete(call, std::move(reply));
  });
  return status ? *std::move(status) : ReadLarge(call, kind);
}

// `proof`: the client's request, or what it has shown.
template <typename Proof>
Reply Caller::AsCaller(Fiber& fiber, const Proof& proof, MonoTime deadline,
                       absl::FunctionRef<Reply(const Actor& actor)> attempt) {
  Identity identity;
  // A node that thinks auth is off ignores the token. Auth may be switched again during a retry.
  constexpr int kAttemptsMax = 8;
  for (int attempts = 1;; ++attempts) {
    GrpcStatus recognized = identities_.Recognize(fiber, proof, deadline, &identity);
    if (!recognized.ok()) return Reply(std::move(recognized));
    runtime::NoteUser(fiber, identity.user);
    Reply reply = attempt(identity.actor());
    const bool needs_user = reply.Is(kUserEmpty) && !identity.is_known();
    if (!needs_user || attempts == kAttemptsMax) return reply;
    // A node that is stopping or awaits a snapshot cannot check the token. The client may retry.
    if (!identities_.Refresh(fiber)) return Reply(absl::UnavailableError("cannot read the users"));
  }
}

GrpcStatus Caller::ReadLarge(const Call& call, CommandKind kind) {
  edge::ResponseRoom& room = call.request.room;
  const bool has_ranges = kind == CommandKind::kRange || kind == CommandKind::kTxn;
  if (!has_ranges || large_reads_ == nullptr || !room.sends_parts()) {
    if (!room.Reserve(call.fiber, limits::kResponseRoomBytes)) return room.Busy();
    return Complete(call, Query(call, kind, MessageOf(call), Deadline(call)));
  }
  const auto send = [&](const Actor& actor) {
    GrpcStatus sent = large_reads_->Serve(*this, call, kind, actor);
    return sent.ok() ? Reply(EncodeResponse(std::string_view())) : Reply(std::move(sent));
  };
  return AsCaller(call.fiber, call.request, Deadline(call), send).status();
}

Reply Caller::Propose(const Call& call, CommandKind kind, std::string_view request,
                      std::string_view suffix) {
  // The command of a lock or an election is larger than its request.
  if (request.size() > request_bytes_max_) return Reply(ToGrpcStatus(kRequestTooLarge));
  const MonoTime deadline = Deadline(call);
  return AsCaller(call.fiber, call.request, deadline, [&](const Actor& actor) {
    return Reply(group_.Propose(call.fiber,
                                EncodeCommandFor(actor, kind, request) + std::string(suffix),
                                deadline, PurposeOf(kind)));
  });
}

Reply Caller::Query(const Call& call, CommandKind kind, std::string_view request,
                    MonoTime deadline) {
  return AsCaller(call.fiber, call.request, deadline, [&](const Actor& actor) {
    return Query(call.fiber, EncodeCommandFor(actor, kind, request), deadline);
  });
}

Reply Caller::QueryCapped(const Call& call, CommandKind kind, std::string_view request,
                          size_t bytes_max, MonoTime deadline) {
  return AsCaller(call.fiber, call.request, deadline, [&](const Actor& actor) {
    return Query(call.fiber, CapQuery(bytes_max, EncodeCommandFor(actor, kind, request)), deadline);
  });
}

Reply Caller::QueryAs(Fiber& fiber, const Credentials& credentials, CommandKind kind,
                      std::string_view request, MonoTime deadline) {
  return AsCaller(fiber, credentials, deadline, [&](const Actor& actor) {
    return Query(fiber, EncodeCommandFor(actor, kind, request), deadline);
  });
}

GrpcStatus Caller::MayRead(Fiber& fiber, const Credentials& credentials, std::string_view key,
                           std::string_view range_end, Identity* identity) {
  const auto ask = [&](const Actor& actor) {
    if (identity != nullptr) *identity = {std::string(actor.name), actor.revision};
    return AskMayRead(fiber, actor, key, range_end);
  };
  return AsCaller(fiber, credentials, LocalDeadline(fiber), ask).status();
}

GrpcStatus Caller::MayRead(Fiber& fiber, const Identity& identity, std::string_view key,
                           std::string_view range_end) {
  if (read_shortcut_ && read_shortcut_(fiber, identity, key, range_end)) return {};
  return AskMayRead(fiber, identity.actor(), key, range_end).status();
}

Reply Caller::AskMayRead(Fiber& fiber, const Actor& actor, std::string_view key,
                         std::string_view range_end) {
  etcdserverpb::RangeRequest range;
  range.set_key(std::string(key));
  range.set_range_end(std::string(range_end));
  const std::string question = EncodeAuthRequest(AuthOp::kMayRead, range.SerializeAsString());
  return Query(fiber, EncodeCommandFor(actor, CommandKind::kAuthFacts, question),
               LocalDeadline(fiber));
}

Reply Caller::ProposeAsMember(Fiber& fiber, CommandKind kind, std::string_view request,
                              MonoTime deadline) {
  const auto propose = [&](const Actor& actor) {
    return Reply(
        group_.Propose(fiber, EncodeCommandFor(actor, kind, request), deadline, PurposeOf(kind)));
  };
  if (identities_.facts().is_on) return propose(Actor::Node());
  // Members who have not agreed on users yet do not know what it would be to be one.
  Reply reply = propose(Actor());
  return reply.Is(kUserEmpty) ? propose(Actor::Node()) : reply;
}

Reply Caller::Propose(Fiber& fiber, std::string command, MonoTime deadline) {
  const Purpose purpose = PurposeOf(static_cast<CommandKind>(command.front()));
  return Reply(group_.Propose(fiber, std::move(command), deadline, purpose));
}

Reply Caller::Query(Fiber& fiber, std::string query, MonoTime deadline) {
  return Reply(group_.Query(fiber, std::move(query), Consistency::kSerializable, deadline));
}

GrpcStatus Caller::CatchUp(Fiber& fiber, MonoTime deadline, Duration max_staleness) {
  const absl::Status caught_up = group_.CatchUp(fiber, deadline, max_staleness);
  return caught_up.ok() ? GrpcStatus() : ToGrpcStatus(caught_up);
}

bool Caller::IsStandby(Fiber& fiber) {
  return Query(fiber, EncodeCommandFor(Actor::Node(), CommandKind::kServing, ""),
               LocalDeadline(fiber))
      .Is(kIsStandby);
}

void Caller::FillHeader(Fiber& fiber, etcdserverpb::ResponseHeader& header) {
  FillHeader(group_.Term(fiber, LocalDeadline(fiber)), header);
}

void Caller::FillHeader(const absl::StatusOr<raft::Term>& term,
                        etcdserverpb::ResponseHeader& header) const {
  header.set_cluster_id(group_.PublicCluster(cluster_).value());
  header.set_member_id(self().value());
  if (term.ok()) header.set_raft_term(term->value());
}

GrpcStatus Caller::Complete(const Call& call, Reply reply) {
  if (!reply.ok()) return reply.status();
  etcdserverpb::ResponseHeader header;
  FillHeader(group_.TermOfAnswers(call.fiber, LocalDeadline(call.fiber)), header);
  *call.response = std::move(reply).Complete(header);
  return {};
}

GrpcStatus Caller::AnswerAsIs(const Call& call, const google::protobuf::MessageLite& response) {
  CHECK(response.SerializeToString(call.response));
  return {};
}

MonoTime Caller::Deadline(const Call& call) const {
  return std::min(call.request.deadline, call.fiber.now() + request_timeout_);
}

MonoTime Caller::LocalDeadline(Fiber& fiber) { return fiber.now() + replica::kLocalTimeout; }

}  // namespace lockstep::kv
