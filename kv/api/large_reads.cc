#include "kv/api/large_reads.h"

#include <optional>
#include <string_view>
#include <utility>

#include "framework/base/bytes.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/runtime/timeline.h"
#include "kv/api/errors.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_book.h"
#include "kv/state/auth/auth_checks.h"
#include "kv/state/mvcc/planned_response.h"

namespace lockstep::kv {
namespace {

// Up to this size, one pass and one write cost less than streaming.
constexpr size_t kWholeResponseBytes = 4 * limits::kResponseRoomBytes;
constexpr limits::TunableCap kWholeResponseCap{"kv.whole_response_bytes", 16, 512};
constexpr limits::Tunable<size_t> kResponsePartBytes{"kv.response_part_bytes", size_t{64} * 1024,
                                                     64, 1024};

template <typename Request>
absl::StatusOr<Verdict> CheckRightsInView(Fiber& fiber, const machine::StoreView& view,
                                          const Actor& actor, const Request& request) {
  ASSIGN_OR_RETURN(const AuthHead head, ReadAuthHead(fiber, view));
  if (!head.is_on) return nullptr;
  Rights rights;
  ASSIGN_OR_RETURN(const Verdict verdict, AuthBook::JudgeAt(fiber, view, head, actor, &rights));
  return verdict != nullptr ? verdict : CheckRights(rights, request);
}

absl::Status GiveInParts(Fiber& fiber, const PlannedResponse& response,
                         const replica::GivePiece& give) {
  std::string part;
  size_t written = 0;
  const auto cut = [&](std::string_view bytes) {
    written += bytes.size();
    CHECK_LE(written, response.bytes());
    while (!bytes.empty()) {
      if (part.size() == kResponsePartBytes())
        RETURN_IF_ERROR(give(fiber, std::exchange(part, {})));
      const std::string_view some = bytes.substr(0, kResponsePartBytes() - part.size());
      part += some;
      bytes.remove_prefix(some.size());
    }
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(response.Write(fiber, cut));
  CHECK_EQ(written, response.bytes());
  return give(fiber, std::move(part));
}

// The reader has a fiber of its own, because only unwinding stops it when the client stalls.
edge::GrpcStatus SendPieces(replica::GroupClient& group, const Call& call,
                            const replica::StateReader& read) {
  edge::GrpcStatus status;
  fiber::Event ended;
  const auto end = [&](edge::GrpcStatus how) {
    if (!ended.is_set()) status = std::move(how);
    ended.Set();
  };
  std::optional<size_t> bytes_left;
  const auto take = [&](Fiber& fiber, std::string piece) {
    if (ended.is_set()) return;
    if (!bytes_left) {
      const Reply size(std::move(piece));
      if (!size.ok()) return end(size.status());
      bytes_left = base::ReadBigEndian(size.response());
      return;
    }
    *bytes_left -= piece.size();
    if (!call.request.room.SendPart(fiber, piece, *bytes_left)) end(ToGrpcStatus(kTimedOut));
  };
  const runtime::StageTimer timer(call.fiber, runtime::Stage::kQuery);
  fiber::Scope scope(call.fiber.scheduler());
  scope.Spawn("kv.large_read", [&](Fiber& fiber) {
    const absl::Status sent = group.ReadState(fiber, read, take);
    end(sent.ok() ? edge::GrpcStatus() : ToGrpcStatus(sent));
  });
  ended.Wait(call.fiber);
  return status;
}

size_t WholeResponseBytesMax(size_t room_bytes) {
  return kWholeResponseCap(room_bytes < limits::kResponseRoomBytes ? room_bytes
                                                                   : kWholeResponseBytes);
}

}  // namespace

std::optional<edge::GrpcStatus> ReadWhole(const Call& call, bool is_lookup, CappedRead read) {
  edge::ResponseRoom& room = call.request.room;
  size_t tried = 0;
  if (is_lookup) {
    tried = room.ReserveForLookup(call.fiber);
    if (tried == 0) return room.Busy();
    auto status = read(WholeResponseBytesMax(tried));
    if (status || tried == limits::kResponseRoomBytes) return status;
  }
  const size_t bytes = room.ReserveAvailable(call.fiber);
  if (bytes == 0) return room.Busy();
  return bytes > tried ? read(WholeResponseBytesMax(bytes)) : std::nullopt;
}

// Owns its bytes, because the group's shard may go on after the call has ended.
struct LargeReads::Order final {
  std::string query;
  etcdserverpb::ResponseHeader header;
};

template <typename Request>
absl::Status LargeReads::Produce(Fiber& fiber, const machine::StoreView& view, const Order& order,
                                 const replica::GivePiece& give) {
  std::string_view query = order.query;
  Actor actor;
  Request request;
  CHECK(TakeActor(query, actor) && Parse(query.substr(1), request));
  ASSIGN_OR_RETURN(const Verdict denied, CheckRightsInView(fiber, view, actor, request));
  if (denied != nullptr) return give(fiber, EncodeRefusal(*denied));
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  ResponseMeter meter(sorted_bytes_max_, &sorted_);
  const PlanSource source{view, head, counts_, meter};
  PlannedResponse response(source, response_bytes_max_);
  ASSIGN_OR_RETURN(const Verdict refused, response.Plan(fiber, request, order.header));
  if (refused != nullptr) return give(fiber, EncodeRefusal(*refused));
  RETURN_IF_ERROR(give(fiber, EncodeResponse(base::BigEndian64(response.bytes()))));
  return GiveInParts(fiber, response, give);
}

edge::GrpcStatus LargeReads::Serve(Caller& caller, const Call& call, CommandKind kind,
                                   const Actor& actor) {
  if (!call.request.room.Reserve(call.fiber, kStreamedReadRoomBytes))
    return call.request.room.Busy();
  const absl::string_view message = call.request.message;
  const auto order = std::make_shared<Order>();
  order->query = EncodeCommandFor(actor, kind, {message.data(), message.size()});
  caller.FillHeader(call.fiber, order->header);
  const auto read = [self = shared_from_this(), kind, order, client = call.fiber.client()](
                        Fiber& fiber, const machine::StoreView& view,
                        const replica::GivePiece& give) {
    fiber.set_client(client);
    return kind == CommandKind::kRange
               ? self->Produce<etcdserverpb::RangeRequest>(fiber, view, *order, give)
               : self->Produce<etcdserverpb::TxnRequest>(fiber, view, *order, give);
  };
  return SendPieces(caller.group(), call, read);
}

}  // namespace lockstep::kv
