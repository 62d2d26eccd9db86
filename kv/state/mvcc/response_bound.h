// ResponseBound: an upper bound for the keys and values in a write's response, before it runs.
//
// It decides whether a capped write is applied, so a change of what it counts needs a new protocol
// version.
#ifndef LOCKSTEP_KV_STATE_MVCC_RESPONSE_BOUND_H_
#define LOCKSTEP_KV_STATE_MVCC_RESPONSE_BOUND_H_

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "absl/container/btree_map.h"
#include "absl/status/status.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/mvcc/head.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/scan_pacer.h"

namespace etcdserverpb {
class DeleteRangeRequest;
class PutRequest;
class RangeRequest;
class RequestOp;
}  // namespace etcdserverpb

namespace lockstep::kv {

// Borrows the operations and the state before them. Reads no large values, and may suspend.
class ResponseBound final {
 public:
  // Stops counting once it is beyond both `cap` and `counted_max`.
  ResponseBound(const machine::StoreView& view, const Head& head, size_t cap, size_t counted_max)
      : view_(view), head_(head), cap_(cap), counted_max_(std::max(cap, counted_max)) {}

  // Add the operations that will run, in their order. Those of a nested transaction come singly.
  // REQUIRES: the revision of a range can be read.
  absl::Status Add(Fiber& fiber, const etcdserverpb::RequestOp& op);
  absl::Status Add(Fiber& fiber, const etcdserverpb::PutRequest& put);
  absl::Status Add(Fiber& fiber, const etcdserverpb::DeleteRangeRequest& deletion);

  size_t bytes() const { return bytes_; }
  bool is_over_cap() const { return bytes_ > cap_; }

 private:
  void NoteDeleted(const KeyRange& range);
  bool IsDeleted(const KeyRange& range) const;
  absl::Status AddRange(Fiber& fiber, const etcdserverpb::RangeRequest& range);
  void AddPuts(Fiber& fiber, std::string_view key, std::string_view range_end, bool keys_only);
  absl::Status AddPrevious(Fiber& fiber, std::string_view key, std::string_view range_end);
  // `takes_first`: a limit keeps the first keys that match now.
  absl::Status AddStored(Fiber& fiber, const etcdserverpb::RangeRequest& range, bool takes_first);

  const machine::StoreView& view_;
  const Head& head_;
  const size_t cap_;
  const size_t counted_max_;
  size_t bytes_ = 0;
  // Of the operations so far, which later ranges see.
  absl::btree_map<std::string_view, size_t> put_value_bytes_;  // by key
  bool has_kept_value_ = false;
  absl::btree_map<std::string_view, KeyRange> deleted_;  // by first key; none covers another
  ScanPacer pacer_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_RESPONSE_BOUND_H_
