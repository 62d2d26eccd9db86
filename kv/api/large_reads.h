// LargeReads: sends the response to a Range or a read-only Txn while it is read (decision 106).
#ifndef LOCKSTEP_KV_API_LARGE_READS_H_
#define LOCKSTEP_KV_API_LARGE_READS_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "framework/base/limits.h"
#include "kv/api/caller.h"
#include "kv/state/mvcc/key_counts.h"
#include "kv/state/response_meter.h"

namespace lockstep::kv {

// What a streamed read reserves for its buffers.
inline constexpr size_t kStreamedReadRoomBytes = 2 * limits::kResponseRoomBytes;

// Answers a call unless the response exceeds `bytes_max`.
using CappedRead = absl::FunctionRef<std::optional<edge::GrpcStatus>(size_t bytes_max)>;
// Reserves room and builds the response in memory. Nothing: it is too large for that.
std::optional<edge::GrpcStatus> ReadWhole(const Call& call, bool is_lookup, CappedRead read);

// One for a keyspace on a node. Any thread may call Serve; only the group's shard changes the
// fields.
class LargeReads final : public std::enable_shared_from_this<LargeReads> {
 public:
  LargeReads(size_t response_bytes_max, size_t sorted_bytes_max)
      : response_bytes_max_(response_bytes_max), sorted_bytes_max_(sorted_bytes_max) {}

  // The limit of any response that is built in memory.
  size_t built_bytes_max() const { return sorted_bytes_max_; }

  // Answers from one new view, and checks the actor's permissions in it.
  // REQUIRES: the state machine has refused the request only for its size; the room sends parts.
  edge::GrpcStatus Serve(Caller& caller, const Call& call, CommandKind kind, const Actor& actor);

 private:
  struct Order;

  // The first piece is an outcome (command.h) that holds the size. The others are the response.
  template <typename Request>
  absl::Status Produce(Fiber& fiber, const machine::StoreView& view, const Order& order,
                       const replica::GivePiece& give);

  const size_t response_bytes_max_;
  const size_t sorted_bytes_max_;
  KeyCounts counts_;
  ResponseBudget sorted_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_LARGE_READS_H_
