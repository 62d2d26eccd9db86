// PlannedResponse: the response to a Range or a read-only Txn, without holding it in memory.
//
// gRPC and protobuf put lengths first, so one pass over the view measures and a second one writes.
#ifndef LOCKSTEP_KV_STATE_MVCC_PLANNED_RESPONSE_H_
#define LOCKSTEP_KV_STATE_MVCC_PLANNED_RESPONSE_H_

#include <cstddef>
#include <deque>
#include <optional>
#include <string>

#include "kv/state/mvcc/planned_range.h"

namespace etcdserverpb {
class ResponseHeader;
class TxnRequest;
class TxnResponse;
}  // namespace etcdserverpb

namespace lockstep::kv {

// Borrows the source and the request.
class PlannedResponse final {
 public:
  PlannedResponse(const PlanSource& source, size_t bytes_max)
      : source_(source), bytes_max_(bytes_max) {}

  // Call one of them, once. `header` lacks only the revision. REQUIRES: the request has passed
  // request_checks.h and only reads.
  absl::StatusOr<Verdict> Plan(Fiber& fiber, const etcdserverpb::RangeRequest& request,
                               const etcdserverpb::ResponseHeader& header);
  absl::StatusOr<Verdict> Plan(Fiber& fiber, const etcdserverpb::TxnRequest& request,
                               const etcdserverpb::ResponseHeader& header);

  // REQUIRES: Plan has refused nothing.
  size_t bytes() const { return bytes_; }
  absl::Status Write(Fiber& fiber, ResponseSink sink) const;

 private:
  struct Piece final {
    std::string literal;
    std::optional<PlannedRange> range;  // follows the literal
  };

  // `outline`: the response without keys.
  absl::Status Add(Fiber& fiber, const etcdserverpb::RangeRequest& request,
                   etcdserverpb::RangeResponse& outline);
  absl::Status Add(Fiber& fiber, const etcdserverpb::TxnRequest& request,
                   etcdserverpb::TxnResponse& outline);
  Piece& AddLiteral(std::string literal);
  Verdict CheckSize() const;

  const PlanSource& source_;
  const size_t bytes_max_;
  std::deque<Piece> pieces_;
  size_t bytes_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_PLANNED_RESPONSE_H_
