#include "kv/state/auth/auth_checks.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <string_view>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_refusals.h"

namespace lockstep::kv {
namespace {

using etcdserverpb::RequestOp;
using RequestOps = google::protobuf::RepeatedPtrField<RequestOp>;

Verdict Unless(bool is_permitted) { return is_permitted ? nullptr : &kPermissionDenied; }

Verdict CheckBranch(const Rights& rights, const RequestOps& branch) {
  for (const RequestOp& op : branch) {
    Verdict verdict = nullptr;
    if (op.has_request_range()) {
      verdict = CheckRights(rights, op.request_range());
    } else if (op.has_request_put()) {
      verdict = CheckRights(rights, op.request_put());
    } else if (op.has_request_delete_range()) {
      verdict = CheckRights(rights, op.request_delete_range());
    } else if (op.has_request_txn()) {
      verdict = CheckRights(rights, op.request_txn());
    }
    if (verdict != nullptr) return verdict;
  }
  return nullptr;
}

void CollectLeases(const RequestOps& branch, std::vector<int64_t>& leases);

void CollectLeases(const etcdserverpb::TxnRequest& request, std::vector<int64_t>& leases) {
  CollectLeases(request.success(), leases);
  CollectLeases(request.failure(), leases);
}

void CollectLeases(const RequestOps& branch, std::vector<int64_t>& leases) {
  for (const RequestOp& op : branch) {
    if (op.has_request_put() && op.request_put().lease() != 0) {
      leases.push_back(op.request_put().lease());
    }
    if (op.has_request_txn()) CollectLeases(op.request_txn(), leases);
  }
}

// Leases that are looked at before others go on.
constexpr limits::Tunable<int> kLeasesAtATime{"auth.leases_per_turn", 1000, 1, 3};

absl::StatusOr<Verdict> HasAllOf(Fiber& fiber, const KeySet& set, AttachedKeys& keys,
                                 int64_t lease) {
  std::string from;
  while (true) {
    ASSIGN_OR_RETURN(const auto found, keys.Find(fiber, lease, from));
    if (!found.has_value() || found->lease != lease) return nullptr;
    const std::optional<std::string_view> end = set.EndAfter(found->key);
    if (!end.has_value()) return &kPermissionDenied;
    if (end->empty()) return nullptr;
    from = *end;
  }
}

}  // namespace

Verdict CheckRights(const Rights& rights, const etcdserverpb::RangeRequest& request) {
  return Unless(rights.MayRead(request.key(), request.range_end()));
}

Verdict CheckRights(const Rights& rights, const etcdserverpb::DeleteRangeRequest& request) {
  return Unless(rights.MayWrite(request.key(), request.range_end()) &&
                (!request.prev_kv() || rights.MayRead(request.key(), request.range_end())));
}

Verdict CheckRights(const Rights& rights, const etcdserverpb::PutRequest& request) {
  return Unless(rights.MayWrite(request.key()) &&
                (!request.prev_kv() || rights.MayRead(request.key())));
}

Verdict CheckRights(const Rights& rights, const etcdserverpb::TxnRequest& request) {
  for (const etcdserverpb::Compare& compare : request.compare()) {
    if (!rights.MayRead(compare.key(), compare.range_end())) return &kPermissionDenied;
  }
  if (Verdict verdict = CheckBranch(rights, request.success())) return verdict;
  return CheckBranch(rights, request.failure());
}

std::vector<int64_t> LeasesOf(const etcdserverpb::PutRequest& request) {
  if (request.lease() == 0) return {};
  return {request.lease()};
}

std::vector<int64_t> LeasesOf(const etcdserverpb::TxnRequest& request) {
  std::vector<int64_t> leases;
  CollectLeases(request, leases);
  std::sort(leases.begin(), leases.end());
  leases.erase(std::unique(leases.begin(), leases.end()), leases.end());
  return leases;
}

absl::StatusOr<Verdict> MayWriteLease(Fiber& fiber, const Rights& rights, AttachedKeys& keys,
                                      int64_t lease) {
  if (rights.is_root) return nullptr;
  return HasAllOf(fiber, rights.writable, keys, lease);
}

absl::StatusOr<Verdict> MayReadLease(Fiber& fiber, const Rights& rights, AttachedKeys& keys,
                                     int64_t lease) {
  if (rights.is_root) return nullptr;
  return HasAllOf(fiber, rights.readable, keys, lease);
}

absl::StatusOr<Verdict> MayReadLeases(Fiber& fiber, const Rights& rights, AttachedKeys& keys) {
  if (rights.is_root) return nullptr;
  int looked_at = 0;
  constexpr auto kLast = std::numeric_limits<uint64_t>::max();  // in the order of their bits
  for (uint64_t next = 0;; ++next) {
    ASSIGN_OR_RETURN(const auto found, keys.Find(fiber, static_cast<int64_t>(next), ""));
    if (!found.has_value()) return nullptr;
    ASSIGN_OR_RETURN(const Verdict verdict, HasAllOf(fiber, rights.readable, keys, found->lease));
    next = static_cast<uint64_t>(found->lease);
    if (verdict != nullptr || next == kLast) return verdict;
    if (++looked_at % kLeasesAtATime() == 0) fiber.Yield();
  }
}

}  // namespace lockstep::kv
