#include "kv/state/mvcc/txn.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/fiber/client_limit.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/capped_write.h"
#include "kv/state/marks.h"
#include "kv/state/mutants.h"
#include "kv/state/mvcc/keyspace.h"
#include "kv/state/mvcc/range.h"
#include "kv/state/mvcc/response_bound.h"
#include "kv/state/mvcc/scan_pacer.h"
#include "kv/state/mvcc/write.h"

namespace lockstep::kv {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RequestOp;
using etcdserverpb::ResponseOp;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;
using Ops = google::protobuf::RepeatedPtrField<RequestOp>;

// Compares and operations that read the store, before other fibers get a turn.
constexpr limits::Tunable<size_t> kTxnReadsPerTurn{"kv.txn_reads_per_turn", 16, 1, 3};
// Once a response has this size, further ranges are measured before they are built. It is more than
// any session keeps, so only the answering node comes here.
constexpr limits::Tunable<size_t> kMeasuredFromBytes{"kv.txn_measured_from_bytes", size_t{32} << 20,
                                                     0, 512};

int ThreeWay(int64_t a, int64_t b) { return a < b ? -1 : a > b ? 1 : 0; }

// The sign of (what is stored) - (what the compare names). An unset operand is zero or empty.
int CompareTarget(const Compare& compare, const Record& record) {
  switch (compare.target()) {
    case Compare::VERSION:
      return ThreeWay(record.version, compare.version());
    case Compare::CREATE:
      return ThreeWay(record.create, compare.create_revision());
    case Compare::MOD:
      return ThreeWay(record.mod.main, compare.mod_revision());
    case Compare::VALUE:
      return ThreeWay(record.value.compare(compare.value()), 0);
    case Compare::LEASE:
      return ThreeWay(record.lease, compare.lease());
    default:
      return 0;
  }
}

bool Holds(const Compare& compare, const Record& record) {
  const int sign = CompareTarget(compare, record);
  switch (compare.result()) {
    case Compare::EQUAL:
      return sign == 0;
    case Compare::GREATER:
      return sign > 0;
    case Compare::LESS:
      return sign < 0;
    case Compare::NOT_EQUAL:
      return sign != 0;
    default:
      return true;
  }
}

// One execution of a transaction, in three passes over the request: choose the branches, look for
// refusals, run. The choices are kept in the order in which the passes come by them.
// Without `changes` and `leases` nothing may be written.
class TxnRun final {
 public:
  TxnRun(const machine::StoreView& view, const Head& head, Changes* changes, const Leases* leases,
         ResponseMeter* meter, KeyCounts* counts, ResponseBound* bound = nullptr)
      : view_(view),
        head_(head),
        changes_(changes),
        leases_(leases),
        meter_(meter),
        counts_(counts),
        bound_(bound) {}

  absl::StatusOr<Verdict> Execute(Fiber& fiber, const TxnRequest& request, TxnResponse& response) {
    RETURN_IF_ERROR(Choose(fiber, request));
    ASSIGN_OR_RETURN(const Verdict verdict, Check(fiber, request));
    if (verdict != nullptr) return verdict;
    if (bound_ != nullptr && bound_->is_over_cap()) return &kWriteNeedsRoom;
    CHECK_EQ(next_choice_, choices_.size());
    next_choice_ = 0;
    RETURN_IF_ERROR(Run(fiber, request, response));
    CHECK_EQ(next_choice_, choices_.size());
    response.mutable_header()->set_revision(head().revision);
    return nullptr;
  }

 private:
  const Head& head() const { return changes_ != nullptr ? changes_->head() : head_; }
  const Ops& NextBranch(const TxnRequest& request) {
    return choices_[next_choice_++] ? request.success() : request.failure();
  }
  void NoteRead(Fiber& fiber) {
    if (++reads_ % kTxnReadsPerTurn() == 0) fiber::YieldTurn(fiber);
  }
  // Exceeds the meter if the consecutive ranges from `first` on would. Returns where they end.
  absl::StatusOr<int> MeasureRanges(Fiber& fiber, const Ops& ops, int first);

  absl::Status Choose(Fiber& fiber, const TxnRequest& request);
  absl::StatusOr<bool> HoldsForRange(Fiber& fiber, const Compare& compare);
  absl::StatusOr<Verdict> Check(Fiber& fiber, const TxnRequest& request);
  Verdict CheckRevision(const etcdserverpb::RangeRequest& request) const;
  absl::Status Run(Fiber& fiber, const TxnRequest& request, TxnResponse& response);
  absl::Status RunOp(Fiber& fiber, const RequestOp& op, ResponseOp& response);
  absl::Status RunRange(Fiber& fiber, const etcdserverpb::RangeRequest& request,
                        etcdserverpb::RangeResponse& response);

  const machine::StoreView& view_;
  const Head& head_;
  Changes* changes_;
  const Leases* leases_;
  ResponseMeter* meter_;
  KeyCounts* counts_;
  ResponseBound* bound_;
  size_t reads_ = 0;
  ScanPacer puts_;             // nested transactions can have over 100,000
  std::vector<bool> choices_;  // whether the compares of each transaction held, parents first
  size_t next_choice_ = 0;
};

absl::StatusOr<bool> TxnRun::HoldsForRange(Fiber& fiber, const Compare& compare) {
  // An older member ignores the field, and all must take the same branch.
  if (compare.unchanged_since() != 0 && (changes_ == nullptr || changes_->has_time())) {
    NoteRead(fiber);
    ASSIGN_OR_RETURN(const auto last, FindLastChange(fiber, view_, compare.key()));
    if (last && last->main > compare.unchanged_since()) return false;
  }
  if (changes_ != nullptr && compare.range_end().empty() && compare.target() != Compare::VALUE) {
    if (const auto known = changes_->Recent(compare.key())) return Holds(compare, known->record);
  }
  NoteRead(fiber);
  bool found = false;
  bool holds = true;
  RETURN_IF_ERROR(VisitNewest(
      fiber, view_, KeyRange(compare.key(), compare.range_end()),
      [&](std::string_view, const Record& record) -> absl::StatusOr<bool> {
        found = true;
        holds = Holds(compare, record);
        return holds;
      },
      compare.target() == Compare::VALUE ? AllValues : NoValues));
  if (found) return holds;
  // A key that is not there has no value; everything else of it is zero.
  return compare.target() != Compare::VALUE && Holds(compare, Record{});
}

absl::Status TxnRun::Choose(Fiber& fiber, const TxnRequest& request) {
  bool all_hold = true;
  for (const Compare& compare : request.compare()) {
    ASSIGN_OR_RETURN(all_hold, HoldsForRange(fiber, compare));
    if (!all_hold) break;
  }
  choices_.push_back(all_hold);
  for (const RequestOp& op : all_hold ? request.success() : request.failure()) {
    if (op.has_request_txn()) RETURN_IF_ERROR(Choose(fiber, op.request_txn()));
  }
  return absl::OkStatus();
}

// Unlike a range of its own, one in a transaction has no use for negative revisions: they are
// before whatever was compacted (and -1 is "never compacted"), as in etcd.
Verdict TxnRun::CheckRevision(const etcdserverpb::RangeRequest& request) const {
  if (request.revision() == 0) return nullptr;
  if (request.revision() > head().revision) return &kFutureRevision;
  return head().IsCompacted(request.revision()) ? &kCompacted : nullptr;
}

absl::StatusOr<Verdict> TxnRun::Check(Fiber& fiber, const TxnRequest& request) {
  for (const RequestOp& op : NextBranch(request)) {
    Verdict verdict = nullptr;
    if (op.has_request_range()) {
      verdict = CheckRevision(op.request_range());
    } else if (op.has_request_put()) {
      if (op.request_put().ignore_value() || op.request_put().ignore_lease()) NoteRead(fiber);
      ASSIGN_OR_RETURN(verdict, CheckPutAgainst(fiber, view_, *leases_, op.request_put()));
    } else if (op.has_request_txn()) {
      ASSIGN_OR_RETURN(verdict, Check(fiber, op.request_txn()));
    }
    if (verdict != nullptr) return verdict;
    if (bound_ != nullptr) RETURN_IF_ERROR(bound_->Add(fiber, op));
  }
  return nullptr;
}

absl::Status TxnRun::Run(Fiber& fiber, const TxnRequest& request, TxnResponse& response) {
  marks::Sometimes(!choices_[next_choice_], kMarkCompareFailed);
  response.set_succeeded(choices_[next_choice_]);
  const Ops& ops = NextBranch(request);
  int measured_end = 0;
  for (int i = 0; i < ops.size(); ++i) {
    if (i >= measured_end && meter_ != nullptr && meter_->peak_bytes() > kMeasuredFromBytes()) {
      ASSIGN_OR_RETURN(measured_end, MeasureRanges(fiber, ops, i));
    }
    RETURN_IF_ERROR(RunOp(fiber, ops[i], *response.add_responses()));
  }
  return absl::OkStatus();
}

absl::StatusOr<int> TxnRun::MeasureRanges(Fiber& fiber, const Ops& ops, int first) {
  if (meter_->is_exceeded()) return ops.size();
  ResponseMeter ahead(meter_->free_bytes());
  int end = first;
  for (; end < ops.size() && ops[end].has_request_range() && !ahead.is_exceeded(); ++end) {
    NoteRead(fiber);
    RETURN_IF_ERROR(MeasureRange(fiber, view_, head(), ops[end].request_range(), ahead));
  }
  if (ahead.is_exceeded()) meter_->Add(fiber, ahead.peak_bytes());
  return end;
}

absl::Status TxnRun::RunOp(Fiber& fiber, const RequestOp& op, ResponseOp& response) {
  switch (op.request_case()) {
    case RequestOp::kRequestRange:
      return RunRange(fiber, op.request_range(), *response.mutable_response_range());
    case RequestOp::kRequestPut:
      CHECK(changes_ != nullptr);
      if (op.request_put().ignore_value() || op.request_put().prev_kv()) NoteRead(fiber);
      puts_.Pass(fiber, op.request_put().value().size());
      return ExecutePut(fiber, *changes_, op.request_put(), *response.mutable_response_put(),
                        meter_);
    case RequestOp::kRequestDeleteRange:
      CHECK(changes_ != nullptr);
      NoteRead(fiber);
      return ExecuteDeleteRange(fiber, *changes_, op.request_delete_range(),
                                *response.mutable_response_delete_range(), meter_);
    case RequestOp::kRequestTxn: {
      TxnResponse& nested = *response.mutable_response_txn();
      nested.mutable_header();  // present and empty, as etcd's
      return Run(fiber, op.request_txn(), nested);
    }
    case RequestOp::REQUEST_NOT_SET:
      break;
  }
  return absl::InternalError("an operation without content passed the checks");
}

absl::Status TxnRun::RunRange(Fiber& fiber, const etcdserverpb::RangeRequest& request,
                              etcdserverpb::RangeResponse& response) {
  if (IsExceeded(meter_)) return absl::OkStatus();
  NoteRead(fiber);
  const etcdserverpb::RangeRequest* actual = &request;
  etcdserverpb::RangeRequest before_own_writes;
  if (mutant::Enabled(mutant::kM74TxnReadsBeforeOwnWrites) && changes_ != nullptr &&
      request.revision() <= 0) {
    before_own_writes = request;
    before_own_writes.set_revision(changes_->base_revision());
    actual = &before_own_writes;
  }
  ASSIGN_OR_RETURN(const Verdict verdict,
                   ExecuteRange(fiber, view_, head(), *actual, response, counts_, meter_));
  CHECK(verdict == nullptr) << "a range passed the checks and was refused: " << verdict->text;
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Verdict> ExecuteTxn(Fiber& fiber, Changes& changes, const Leases& leases,
                                   const TxnRequest& request, TxnResponse& response,
                                   ResponseMeter* meter, ResponseBound* bound) {
  return TxnRun(changes.store(), changes.head(), &changes, &leases, meter, nullptr, bound)
      .Execute(fiber, request, response);
}

absl::StatusOr<Verdict> ExecuteReadOnlyTxn(Fiber& fiber, const machine::StoreView& view,
                                           const Head& head, const TxnRequest& request,
                                           TxnResponse& response, ResponseMeter* meter,
                                           KeyCounts* counts) {
  return TxnRun(view, head, nullptr, nullptr, meter, counts).Execute(fiber, request, response);
}

}  // namespace lockstep::kv
