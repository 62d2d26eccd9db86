#include "kv/state/mvcc/head.h"

#include <cstring>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "kv/state/mvcc/key_codec.h"

namespace lockstep::kv {
namespace {

// Little-endian, as both supported machines are.
constexpr size_t kHeadBytes = 16;
constexpr size_t kLeasedHeadBytes = 24;
constexpr size_t kRestoredHeadBytes = 40;
constexpr size_t kTimedHeadBytes = 56;

}  // namespace

absl::StatusOr<Head> ReadHead(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kPrimary, kHeadKey));
  Head head;
  if (!row.has_value()) return head;
  if (row->size() != kHeadBytes && row->size() != kLeasedHeadBytes &&
      row->size() != kRestoredHeadBytes && row->size() != kTimedHeadBytes) {
    return absl::DataLossError("malformed head of the key space");
  }
  std::memcpy(&head.revision, row->data(), 8);
  std::memcpy(&head.compacted, row->data() + 8, 8);
  if (row->size() >= kLeasedHeadBytes) std::memcpy(&head.lease_time, row->data() + 16, 8);
  if (row->size() >= kRestoredHeadBytes) {
    std::memcpy(&head.gap.start, row->data() + 24, 8);
    std::memcpy(&head.gap.end, row->data() + 32, 8);
  }
  if (row->size() == kTimedHeadBytes) {
    std::memcpy(&head.time_ms, row->data() + 40, 8);
    std::memcpy(&head.timed_from, row->data() + 48, 8);
  }
  if (head.revision < kFirstRevision || head.compacted > head.revision) {
    return absl::DataLossError("impossible head of the key space");
  }
  return head;
}

void WriteHead(const Head& head, machine::StoreTransaction& store) {
  CHECK_LE(head.compacted, head.revision);
  char row[kTimedHeadBytes];
  std::memcpy(row, &head.revision, 8);
  std::memcpy(row + 8, &head.compacted, 8);
  std::memcpy(row + 16, &head.lease_time, 8);
  std::memcpy(row + 24, &head.gap.start, 8);
  std::memcpy(row + 32, &head.gap.end, 8);
  std::memcpy(row + 40, &head.time_ms, 8);
  std::memcpy(row + 48, &head.timed_from, 8);
  size_t bytes = head.lease_time == kNeverLeased ? kHeadBytes : kLeasedHeadBytes;
  if (head.gap.start > 0) bytes = kRestoredHeadBytes;
  if (head.time_ms != 0) bytes = kTimedHeadBytes;
  store.Put(machine::Column::kPrimary, kHeadKey, {row, bytes});
}

}  // namespace lockstep::kv
