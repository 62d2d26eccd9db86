#include "kv/state/request_checks.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using Ops = google::protobuf::RepeatedPtrField<RequestOp>;

Verdict CheckTxnFields(const TxnRequest& txn, int ops_max);

Verdict CheckOp(const RequestOp& op, int ops_max) {
  switch (op.request_case()) {
    case RequestOp::kRequestRange:
      return CheckRange(op.request_range());
    case RequestOp::kRequestPut:
      return CheckPut(op.request_put());
    case RequestOp::kRequestDeleteRange:
      return CheckDeleteRange(op.request_delete_range());
    case RequestOp::kRequestTxn:
      return CheckTxnFields(op.request_txn(), ops_max);
    case RequestOp::REQUEST_NOT_SET:
      break;
  }
  return &kKeyNotFound;
}

Verdict CheckTxnFields(const TxnRequest& txn, int ops_max) {
  const int ops = std::max({txn.compare_size(), txn.success_size(), txn.failure_size()});
  if (ops > ops_max) return &kTooManyOps;
  for (const auto& compare : txn.compare()) {
    if (compare.key().empty()) return &kEmptyKey;
  }
  for (const Ops* branch : {&txn.success(), &txn.failure()}) {
    for (const RequestOp& op : *branch) {
      if (Verdict verdict = CheckOp(op, ops_max - ops); verdict != nullptr) return verdict;
    }
  }
  return nullptr;
}

// The keys that a list of operations puts, and the intervals that it deletes. The end of an
// interval is a plain string here: a single zero byte does not mean "no end", so such a delete
// overlaps nothing, as in etcd.
class WriteSet final {
 public:
  void AddDelete(const etcdserverpb::DeleteRangeRequest& request) {
    if (request.range_end().empty()) {
      deleted_keys_.insert(request.key());
    } else if (request.key() < request.range_end()) {
      AddInterval(request.key(), request.range_end());
    }
  }
  // This and Excludes walk the smaller set, or each level of nesting would walk all keys again.
  void Merge(WriteSet other) {
    if (size() < other.size()) std::swap(*this, other);
    puts_.insert(other.puts_.begin(), other.puts_.end());
    deleted_keys_.insert(other.deleted_keys_.begin(), other.deleted_keys_.end());
    for (const auto& [end, begin] : other.intervals_) AddInterval(begin, end);
  }
  // Whether `later` puts a key that this set puts or deletes.
  bool Excludes(const WriteSet& later) const {
    if (later.puts_.size() <= size()) {
      return std::ranges::any_of(later.puts_,
                                 [&](std::string_view key) { return Puts(key) || Deletes(key); });
    }
    for (const auto& [end, begin] : intervals_) {
      const auto put = later.puts_.lower_bound(begin);
      if (put != later.puts_.end() && *put < end) return true;
    }
    const auto is_put = [&](std::string_view key) { return later.Puts(key); };
    return std::ranges::any_of(puts_, is_put) || std::ranges::any_of(deleted_keys_, is_put);
  }
  bool Puts(std::string_view key) const { return puts_.contains(key); }
  bool Deletes(std::string_view key) const {
    const auto next = intervals_.upper_bound(key);
    return deleted_keys_.contains(key) || (next != intervals_.end() && next->second <= key);
  }
  void AddPut(std::string_view key) { puts_.insert(key); }

 private:
  size_t size() const { return puts_.size() + deleted_keys_.size() + intervals_.size(); }
  void AddInterval(std::string_view begin, std::string_view end) {
    for (auto at = intervals_.lower_bound(begin); at != intervals_.end() && at->second <= end;
         at = intervals_.erase(at)) {
      begin = std::min(begin, at->second);
      end = std::max(end, at->first);
    }
    intervals_.emplace(end, begin);
  }

  absl::btree_set<std::string_view> puts_;
  absl::btree_set<std::string_view> deleted_keys_;
  // Disjoint; each begin by its end. Nested transactions can have thousands.
  absl::btree_map<std::string_view, std::string_view> intervals_;
};

Verdict CollectWrites(const Ops& ops, WriteSet& writes);

// Adds the puts of one nested transaction's two branches, of which only one will run.
Verdict CollectNested(const TxnRequest& txn, WriteSet& writes) {
  WriteSet success;
  WriteSet failure;
  if (Verdict verdict = CollectWrites(txn.success(), success); verdict != nullptr) return verdict;
  if (Verdict verdict = CollectWrites(txn.failure(), failure); verdict != nullptr) return verdict;
  if (writes.Excludes(success) || writes.Excludes(failure)) return &kDuplicateKey;
  writes.Merge(std::move(success));
  writes.Merge(std::move(failure));
  return nullptr;
}

// The order matters: this list's deletes, then nested transactions one by one, then this list's
// puts. It decides which overlaps are noticed.
Verdict CollectWrites(const Ops& ops, WriteSet& writes) {
  for (const RequestOp& op : ops) {
    if (op.has_request_delete_range()) writes.AddDelete(op.request_delete_range());
  }
  for (const RequestOp& op : ops) {
    if (!op.has_request_txn()) continue;
    if (Verdict verdict = CollectNested(op.request_txn(), writes); verdict != nullptr) {
      return verdict;
    }
  }
  for (const RequestOp& op : ops) {
    if (!op.has_request_put()) continue;
    const std::string_view key = op.request_put().key();
    if (writes.Puts(key) || writes.Deletes(key)) return &kDuplicateKey;
    writes.AddPut(key);
  }
  return nullptr;
}

constexpr size_t kPutOverheadBytes = 256;

size_t PutCostOf(const Ops& branch) {
  size_t cost = 0;
  for (const RequestOp& op : branch) {
    if (op.has_request_put()) cost += PutCost(op.request_put());
    if (op.has_request_txn()) cost += PutCost(op.request_txn());
  }
  return cost;
}

template <typename Predicate>
bool AllOps(const TxnRequest& txn, Predicate predicate) {
  return std::all_of(txn.success().begin(), txn.success().end(), predicate) &&
         std::all_of(txn.failure().begin(), txn.failure().end(), predicate);
}

}  // namespace

Verdict CheckRange(const etcdserverpb::RangeRequest& request) {
  if (request.key().empty()) return &kEmptyKey;
  if (!RangeRequest::SortOrder_IsValid(request.sort_order()) ||
      !RangeRequest::SortTarget_IsValid(request.sort_target())) {
    return &kInvalidSortOption;
  }
  return nullptr;
}

Verdict CheckPut(const etcdserverpb::PutRequest& request) {
  if (request.key().empty()) return &kEmptyKey;
  if (request.ignore_value() && !request.value().empty()) return &kValueProvided;
  if (request.ignore_lease() && request.lease() != 0) return &kLeaseProvided;
  return nullptr;
}

Verdict CheckDeleteRange(const etcdserverpb::DeleteRangeRequest& request) {
  return request.key().empty() ? &kEmptyKey : nullptr;
}

Verdict CheckTxn(const TxnRequest& request, int ops_max) {
  if (Verdict verdict = CheckTxnFields(request, ops_max); verdict != nullptr) return verdict;
  for (const Ops* branch : {&request.success(), &request.failure()}) {
    WriteSet writes;
    if (Verdict verdict = CollectWrites(*branch, writes); verdict != nullptr) return verdict;
  }
  return nullptr;
}

bool IsReadOnly(const TxnRequest& request) {
  return AllOps(request, [](const RequestOp& op) {
    return op.has_request_range() || (op.has_request_txn() && IsReadOnly(op.request_txn()));
  });
}

bool IsPlainScan(const RangeRequest& request) {
  const bool in_key_order =
      request.sort_order() == RangeRequest::NONE || request.sort_order() == RangeRequest::ASCEND;
  const bool has_filters = request.min_mod_revision() != 0 || request.max_mod_revision() != 0 ||
                           request.min_create_revision() != 0 || request.max_create_revision() != 0;
  return in_key_order && request.sort_target() == RangeRequest::KEY && !has_filters;
}

bool IsLookup(const RangeRequest& request) { return request.range_end().empty(); }

bool IsLookup(const TxnRequest& request) {
  return AllOps(request, [](const RequestOp& op) {
    return op.has_request_range() && IsLookup(op.request_range());
  });
}

bool AnswersKeys(const TxnRequest& request) {
  return !AllOps(request, [](const RequestOp& op) {
    if (op.has_request_txn()) return !AnswersKeys(op.request_txn());
    return !op.has_request_range() && !op.request_put().prev_kv() &&
           !op.request_delete_range().prev_kv();
  });
}

bool IsSerializable(const TxnRequest& request) {
  if (request.success().empty() && request.failure().empty()) return false;
  return AllOps(request, [](const RequestOp& op) {
    return op.has_request_range() && op.request_range().serializable();
  });
}

size_t PutCost(const etcdserverpb::PutRequest& request) {
  return kPutOverheadBytes + request.key().size() + request.value().size();
}

size_t PutCost(const TxnRequest& request) {
  return std::max(PutCostOf(request.success()), PutCostOf(request.failure()));
}

}  // namespace lockstep::kv
