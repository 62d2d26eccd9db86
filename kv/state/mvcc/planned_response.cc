#include "kv/state/mvcc/planned_response.h"

#include <utility>

#include "framework/base/status_macros.h"
#include "framework/base/varint.h"
#include "framework/fiber/client_limit.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/mvcc/proto_fields.h"
#include "kv/state/mvcc/txn.h"

namespace lockstep::kv {
namespace {

// The reduced request takes the same branches and meets the same refusals, but reads no keys.
void ReduceToOutline(etcdserverpb::RangeRequest& range) {
  range.clear_range_end();
  range.set_count_only(true);
}

void ReduceToOutline(etcdserverpb::TxnRequest& txn) {
  for (auto* branch : {txn.mutable_success(), txn.mutable_failure()}) {
    for (etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_range()) ReduceToOutline(*op.mutable_request_range());
      if (op.has_request_txn()) ReduceToOutline(*op.mutable_request_txn());
    }
  }
}

std::string TagAndLength(int field, size_t length) {
  std::string bytes(1, BytesTag(field));
  base::AppendVarint(length, bytes);
  return bytes;
}

}  // namespace

absl::StatusOr<Verdict> PlannedResponse::Plan(Fiber& fiber,
                                              const etcdserverpb::RangeRequest& request,
                                              const etcdserverpb::ResponseHeader& header) {
  auto reduced = request;
  ReduceToOutline(reduced);
  etcdserverpb::RangeResponse outline;
  ASSIGN_OR_RETURN(const Verdict verdict,
                   ExecuteRange(fiber, source_.view, source_.head, reduced, outline));
  if (verdict != nullptr) return verdict;
  outline.mutable_header()->MergeFrom(header);
  RETURN_IF_ERROR(Add(fiber, request, outline));
  return CheckSize();
}

absl::StatusOr<Verdict> PlannedResponse::Plan(Fiber& fiber, const etcdserverpb::TxnRequest& request,
                                              const etcdserverpb::ResponseHeader& header) {
  auto reduced = request;
  ReduceToOutline(reduced);
  etcdserverpb::TxnResponse outline;
  ASSIGN_OR_RETURN(const Verdict verdict,
                   ExecuteReadOnlyTxn(fiber, source_.view, source_.head, reduced, outline));
  if (verdict != nullptr) return verdict;
  outline.mutable_header()->MergeFrom(header);
  RETURN_IF_ERROR(Add(fiber, request, outline));
  return CheckSize();
}

absl::Status PlannedResponse::Add(Fiber& fiber, const etcdserverpb::RangeRequest& request,
                                  etcdserverpb::RangeResponse& outline) {
  outline.clear_count();
  PlannedRange& range = AddLiteral(outline.SerializeAsString()).range.emplace(source_, request);
  RETURN_IF_ERROR(range.Measure(fiber));
  bytes_ += range.bytes();
  fiber::YieldTurn(fiber);
  return absl::OkStatus();
}

absl::Status PlannedResponse::Add(Fiber& fiber, const etcdserverpb::TxnRequest& request,
                                  etcdserverpb::TxnResponse& outline) {
  using etcdserverpb::ResponseOp;
  google::protobuf::RepeatedPtrField<ResponseOp> results;
  results.Swap(outline.mutable_responses());
  AddLiteral(outline.SerializeAsString());
  const auto& ops = outline.succeeded() ? request.success() : request.failure();
  for (int i = 0; i < ops.size() && CheckSize() == nullptr; ++i) {
    std::string& lengths = AddLiteral("").literal;
    const size_t begin = bytes_;
    const bool is_range = ops[i].has_request_range();
    RETURN_IF_ERROR(is_range
                        ? Add(fiber, ops[i].request_range(), *results[i].mutable_response_range())
                        : Add(fiber, ops[i].request_txn(), *results[i].mutable_response_txn()));
    const size_t size = bytes_ - begin;
    lengths = TagAndLength(
        is_range ? ResponseOp::kResponseRangeFieldNumber : ResponseOp::kResponseTxnFieldNumber,
        size);
    lengths.insert(
        0, TagAndLength(etcdserverpb::TxnResponse::kResponsesFieldNumber, lengths.size() + size));
    bytes_ += lengths.size();
  }
  return absl::OkStatus();
}

PlannedResponse::Piece& PlannedResponse::AddLiteral(std::string literal) {
  bytes_ += literal.size();
  return pieces_.emplace_back(Piece{std::move(literal), std::nullopt});
}

Verdict PlannedResponse::CheckSize() const {
  if (source_.meter.is_exceeded()) return &source_.meter.refusal();
  if (bytes_ <= bytes_max_) return nullptr;
  return bytes_max_ < kResponseBytesCeiling ? &kResponseOverLimit : &kResponseTooLarge;
}

absl::Status PlannedResponse::Write(Fiber& fiber, ResponseSink sink) const {
  for (const Piece& piece : pieces_) {
    RETURN_IF_ERROR(sink(piece.literal));
    if (piece.range) RETURN_IF_ERROR(piece.range->Write(fiber, sink));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::kv
