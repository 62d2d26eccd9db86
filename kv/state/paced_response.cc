#include "kv/state/paced_response.h"

#include <cstdint>

#include "framework/base/check.h"
#include "framework/base/tunable.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/command.h"
#include "kv/state/mvcc/proto_fields.h"
#include "kv/state/mvcc/scan_pacer.h"
#include "kv/state/response_meter.h"

namespace lockstep::kv {
namespace {

constexpr limits::Tunable<size_t> kPacedFromBytes{"kv.paced_response_bytes", size_t{256} << 10, 0,
                                                  64};

// Writes fields in the order of their numbers, as protobuf does. REQUIRES: the sizes are cached.
class PacedEncoder final {
 public:
  PacedEncoder(Fiber& fiber, std::string& out) : fiber_(fiber), out_(out) {}

  void Write(etcdserverpb::RangeResponse& range) {
    if (range.has_header()) WriteField(1, range.header());
    for (mvccpb::KeyValue& kv : *range.mutable_kvs()) WriteField(2, kv);
    AppendField(NumberTag(3), range.more() ? 1 : 0, out_);
    AppendField(NumberTag(4), range.count(), out_);
  }
  void Write(etcdserverpb::DeleteRangeResponse& deletion) {
    if (deletion.has_header()) WriteField(1, deletion.header());
    AppendField(NumberTag(2), deletion.deleted(), out_);
    for (mvccpb::KeyValue& kv : *deletion.mutable_prev_kvs()) WriteField(3, kv);
  }
  void Write(etcdserverpb::TxnResponse& txn) {
    if (txn.has_header()) WriteField(1, txn.header());
    AppendField(NumberTag(2), txn.succeeded() ? 1 : 0, out_);
    for (etcdserverpb::ResponseOp& op : *txn.mutable_responses()) WriteField(3, op);
  }

 private:
  void Write(etcdserverpb::ResponseOp& op) {
    if (op.has_response_range()) WriteField(1, *op.mutable_response_range());
    if (op.has_response_put()) WriteField(2, op.response_put());
    if (op.has_response_delete_range()) WriteField(3, *op.mutable_response_delete_range());
    if (op.has_response_txn()) WriteField(4, *op.mutable_response_txn());
  }
  void Write(mvccpb::KeyValue& kv) {
    Write(static_cast<const google::protobuf::MessageLite&>(kv));
    std::string().swap(*kv.mutable_key());
    std::string().swap(*kv.mutable_value());
  }
  void Write(const google::protobuf::MessageLite& message) {
    const auto bytes = static_cast<size_t>(message.GetCachedSize());
    out_.resize(out_.size() + bytes);
    message.SerializeWithCachedSizesToArray(reinterpret_cast<uint8_t*>(&out_[out_.size() - bytes]));
    pacer_.Pass(fiber_, bytes);
  }
  template <typename Message>
  void WriteField(int number, Message& message) {
    const int64_t bytes = message.GetCachedSize();
    // AppendField leaves out a zero, but an empty message is still present.
    if (bytes == 0) out_.append({BytesTag(number), '\0'});
    AppendField(BytesTag(number), bytes, out_);
    Write(message);
  }

  Fiber& fiber_;
  std::string& out_;
  ScanPacer pacer_;
};

template <typename Response>
std::string EncodeInTurns(Fiber& fiber, Response& response) {
  constexpr size_t kRoomForCompleteHeader = 64;
  const size_t bytes = response.ByteSizeLong();
  if (bytes < kPacedFromBytes()) return EncodeResponse(response);
  if (bytes > kResponseBytesCeiling) return EncodeRefusal(kResponseTooLarge);
  std::string out = EncodeResponse(std::string_view());
  out.reserve(bytes + kRoomForCompleteHeader);
  PacedEncoder(fiber, out).Write(response);
  CHECK_EQ(out.size(), bytes + 1) << "a response has a field that PacedEncoder does not write";
  return out;
}

}  // namespace

std::string EncodePaced(Fiber& fiber, etcdserverpb::DeleteRangeResponse& response) {
  return EncodeInTurns(fiber, response);
}

std::string EncodePaced(Fiber& fiber, etcdserverpb::TxnResponse& response) {
  return EncodeInTurns(fiber, response);
}

}  // namespace lockstep::kv
