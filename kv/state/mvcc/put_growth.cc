#include "kv/state/mvcc/put_growth.h"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>

#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/mvcc/key_sizes.h"
#include "kv/state/mvcc/keyspace.h"
#include "kv/state/mvcc/scan_pacer.h"

namespace lockstep::kv {
namespace {

using Ops = google::protobuf::RepeatedPtrField<etcdserverpb::RequestOp>;

absl::StatusOr<int64_t> NewestSize(Fiber& fiber, const machine::StoreView& view,
                                   std::string_view key) {
  ASSIGN_OR_RETURN(const auto row, GetNewestRow(fiber, view, key));
  if (!row.has_value()) return 0;
  ASSIGN_OR_RETURN(const Newest newest, DecodeNewest(*row));
  return SizeOf(key, newest.record);
}

int64_t PutSize(const etcdserverpb::PutRequest& put) {
  return static_cast<int64_t>(put.key().size() + put.value().size());
}

// The keys whose present versions were taken off already: two operations may delete the same one.
class Gone final {
 public:
  // `before`: what the operations around a nested transaction have done until then.
  explicit Gone(const Gone* before) : before_(before) {}

  // False: it was there.
  bool Add(std::string_view key) {
    for (const Gone* one = before_; one != nullptr; one = one->before_) {
      if (one->keys_.contains(key)) return false;
    }
    return keys_.emplace(key).second;
  }
  void Take(Gone& nested) {
    // Or each level of nesting would move all keys again.
    if (keys_.size() < nested.keys_.size()) keys_.swap(nested.keys_);
    keys_.merge(nested.keys_);
  }

 private:
  const Gone* before_;
  std::set<std::string, std::less<>> keys_;
};

class TxnGrowth final {
 public:
  TxnGrowth(Fiber& fiber, const machine::StoreView& view, const etcdserverpb::TxnRequest& txn)
      : fiber_(fiber), view_(view), puts_max_(static_cast<int64_t>(txn.ByteSizeLong())) {}

  absl::StatusOr<int64_t> Of(const etcdserverpb::TxnRequest& txn, Gone& gone) {
    Gone by_success(&gone);
    Gone by_failure(&gone);
    ASSIGN_OR_RETURN(const int64_t success, OfBranch(txn.success(), by_success));
    ASSIGN_OR_RETURN(const int64_t failure, OfBranch(txn.failure(), by_failure));
    // What either has taken off, nobody takes off again.
    gone.Take(by_success);
    gone.Take(by_failure);
    return std::max(success, failure);
  }

 private:
  absl::StatusOr<int64_t> OfBranch(const Ops& branch, Gone& gone) {
    int64_t growth = 0;
    for (const etcdserverpb::RequestOp& op : branch) {
      int64_t more = 0;
      if (op.has_request_put()) {
        ASSIGN_OR_RETURN(more, OfPut(op.request_put(), gone));
      } else if (op.has_request_delete_range()) {
        ASSIGN_OR_RETURN(more, OfDelete(op.request_delete_range(), gone));
      } else if (op.has_request_txn()) {
        ASSIGN_OR_RETURN(more, Of(op.request_txn(), gone));
      }
      growth += more;
    }
    return growth;
  }

  absl::StatusOr<int64_t> OfPut(const etcdserverpb::PutRequest& put, Gone& gone) {
    if (put.ignore_value()) return 0;
    pacer_.Pass(fiber_, 0);
    if (!gone.Add(put.key())) return PutSize(put);
    ASSIGN_OR_RETURN(const int64_t before, NewestSize(fiber_, view_, put.key()));
    return PutSize(put) - before;
  }

  absl::StatusOr<int64_t> OfDelete(const etcdserverpb::DeleteRangeRequest& deletion, Gone& gone) {
    int64_t deleted = 0;
    RETURN_IF_ERROR(VisitNewest(
        fiber_, view_, KeyRange(deletion.key(), deletion.range_end()),
        [&](std::string_view key, const Record& record) -> absl::StatusOr<bool> {
          if (gone.Add(key)) deleted += SizeOf(key, record);
          return deleted < puts_max_;
        },
        NoValues));
    // Whoever deletes much, again and again, lets others go on.
    fiber_.Yield();
    return -deleted;
  }

  Fiber& fiber_;
  const machine::StoreView& view_;
  int64_t puts_max_;  // more than all puts together
  ScanPacer pacer_;
};

}  // namespace

absl::StatusOr<int64_t> GrowthBy(Fiber& fiber, const machine::StoreView& view,
                                 const etcdserverpb::PutRequest& put) {
  if (put.ignore_value()) return 0;
  ASSIGN_OR_RETURN(const int64_t before, NewestSize(fiber, view, put.key()));
  return PutSize(put) - before;
}

absl::StatusOr<int64_t> GrowthBy(Fiber& fiber, const machine::StoreView& view,
                                 const etcdserverpb::TxnRequest& txn) {
  Gone gone(nullptr);
  return TxnGrowth(fiber, view, txn).Of(txn, gone);
}

}  // namespace lockstep::kv
