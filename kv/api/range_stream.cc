#include "kv/api/range_stream.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <string>

#include "framework/base/limits.h"
#include "framework/base/tunable.h"
#include "framework/edge/grpc/grpc_types.h"
#include "kv/api/errors.h"
#include "kv/api/large_reads.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/request_checks.h"

namespace lockstep::kv {
namespace {

using edge::GrpcStatus;
using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

// Keys of the first piece. The next ones grow and shrink towards these bytes.
constexpr limits::Tunable<int64_t> kFirstKeys{"kv.stream_first_keys", 10, 1, 3};
constexpr int64_t kMostKeys = 1 << 16;
constexpr limits::Tunable<size_t> kPieceBytes{"kv.stream_piece_bytes", size_t{512} * 1024, 1, 512};

constexpr limits::Tunable<size_t> kUnreservedStreamBytes{"kv.stream_unreserved_bytes",
                                                         size_t{32} * 1024, 1, 512};

// How many keys the next piece should have, after one of so many bytes.
int64_t NextKeys(int64_t keys, size_t bytes) {
  if (bytes > kPieceBytes()) return std::max<int64_t>(1, keys / 2);
  return bytes < kPieceBytes() / 2 ? std::min(kMostKeys, keys * 2) : keys;
}

// One call. On the stack of its fiber.
class Streaming final {
 public:
  Streaming(Caller& caller, const Call& call, RangeRequest request, edge::GrpcServerStream& stream)
      : caller_(caller),
        call_(call),
        request_(std::move(request)),
        stream_(stream),
        left_(request_.limit() > 0 ? request_.limit() : std::numeric_limits<int64_t>::max()) {}

  GrpcStatus Run() {
    int64_t keys = kFirstKeys();
    while (true) {
      RangeResponse piece;
      GrpcStatus read = Read(CommandKind::kRangePart, std::min(keys, left_), piece);
      if (!read.ok()) return read;
      request_.set_revision(revision_);
      sent_ += piece.kvs_size();
      left_ -= piece.kvs_size();
      if (!piece.more() || left_ == 0) return Finish(piece);
      request_.set_key(piece.kvs().rbegin()->key() + '\0');
      keys = NextKeys(keys, piece.ByteSizeLong());
      piece.clear_header();
      piece.clear_more();
      piece.clear_count();
      Write(piece);
    }
  }

  // A number instead of keys.
  GrpcStatus Count() {
    RangeResponse answer;
    GrpcStatus read = Read(CommandKind::kRange, 0, answer);
    if (!read.ok()) return read;
    sent_ = answer.count();
    return Finish(answer);
  }

 private:
  // What is left of the range, `limit` keys at most. The first read says which revision it is.
  GrpcStatus Read(CommandKind kind, int64_t limit, RangeResponse& response) {
    request_.set_limit(limit);
    const Reply reply =
        kind == CommandKind::kRange ? Query(kind, kResponseBytesCeiling) : QueryPiece();
    if (!reply.ok()) return reply.status();
    if (!Parse(reply.response(), response)) return ToGrpcStatus(kMalformed);
    if (revision_ == 0) {
      newest_ = response.header().revision();
      revision_ = request_.revision() > 0 ? request_.revision() : newest_;
    }
    return {};
  }

  Reply Query(CommandKind kind, size_t bytes_max) {
    return caller_.QueryCapped(call_, kind, request_.SerializeAsString(), bytes_max,
                               caller_.Deadline(call_));
  }

  // A short stream reserves nothing, so that it does not wait for long ones.
  Reply QueryPiece() {
    if (unreserved_bytes_ > 0) {
      Reply reply = Query(CommandKind::kRangePart, unreserved_bytes_);
      // (At least one byte is left, so that the next piece comes here too.)
      if (reply.ok()) unreserved_bytes_ -= std::min(unreserved_bytes_ - 1, reply.response().size());
      if (!reply.Is(kResponseOverLimit)) return reply;
      unreserved_bytes_ = 0;
      if (!call_.request.room.Reserve(call_.fiber, 2 * kStreamedReadRoomBytes))
        return Reply(call_.request.room.Busy());
    }
    Reply reply = Query(CommandKind::kRangePart, limits::kResponseRoomBytes);
    if (!reply.Is(kResponseOverLimit)) return reply;
    request_.set_limit(1);  // The next value alone is larger than a piece.
    return Query(CommandKind::kRangePart, kResponseBytesCeiling);
  }

  // The last piece, with what describes the whole answer.
  GrpcStatus Finish(RangeResponse& piece) {
    int64_t count = sent_;
    // The first count after a start or a compaction walks all keys, so a client may decline it.
    if (piece.more() && call_.request.metadata.Find("lockstep-count") != "skip") {
      RangeResponse rest;
      request_.set_key(piece.kvs().rbegin()->key() + '\0');
      request_.set_count_only(true);
      GrpcStatus read = Read(CommandKind::kRange, 0, rest);
      if (!read.ok()) return read;
      count += rest.count();
    }
    piece.set_count(count);
    caller_.FillHeader(call_.fiber, *piece.mutable_header());
    piece.mutable_header()->set_revision(newest_);
    Write(piece);
    return {};
  }

  void Write(RangeResponse& piece) {
    etcdserverpb::RangeStreamResponse message;
    message.mutable_range_response()->Swap(&piece);
    stream_.Write(call_.fiber, message.SerializeAsString());
  }

  Caller& caller_;
  const Call& call_;
  RangeRequest request_;  // for the next piece
  edge::GrpcServerStream& stream_;
  int64_t left_;                                        // of the client's limit
  size_t unreserved_bytes_ = kUnreservedStreamBytes();  // 0 once the call has room
  int64_t sent_ = 0;                                    // keys, or what was counted
  int64_t revision_ = 0;  // that all pieces are read at; 0 before the first
  int64_t newest_ = 0;    // when the first was read
};

}  // namespace

GrpcStatus StreamRange(Caller& caller, const Call& call, RangeRequest request,
                       edge::GrpcServerStream& stream) {
  if (!IsPlainScan(request)) {
    return {edge::GrpcCode::kUnimplemented,
            "etcdserver: a range is streamed in the order of its keys and without filters: use "
            "Range"};
  }
  if (!request.serializable()) {
    GrpcStatus caught_up = caller.CatchUp(call.fiber, caller.Deadline(call));
    if (!caught_up.ok()) return caught_up;
  }
  const bool counts = request.count_only();
  Streaming streaming(caller, call, std::move(request), stream);
  return counts ? streaming.Count() : streaming.Run();
}

}  // namespace lockstep::kv
