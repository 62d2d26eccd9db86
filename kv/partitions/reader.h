// Reader: reads keys and ranges of any partitions at one stamp.
//
// Each partition is read at one replica, once that has all that its leader had accepted.
// Whatever is accepted later is stamped later. A lock up to the stamp is waited for.
#ifndef LOCKSTEP_KV_PARTITIONS_READER_H_
#define LOCKSTEP_KV_PARTITIONS_READER_H_

#include <cstddef>

#include "absl/status/statusor.h"
#include "kv/partitions/counts.h"
#include "kv/partitions/partitions.h"
#include "kv/partitions/scan_holds.h"
#include "kv/partitions/settler.h"

namespace lockstep::ranges {

// Borrows what it is made of.
class Reader final {
 public:
  Reader(Partitions& partitions, Settler& settler, GatewayCounts& counts)
      : partitions_(partitions), settler_(settler), counts_(counts) {}

  // Each range gets about `page_bytes` at most. Errors as docs/partitions.md says. Suspends.
  absl::Status Read(Fiber& fiber, const v1::ReadRequest& request, size_t page_bytes,
                    MonoTime deadline, v1::ReadResponse& response);

  // The same, but false and an empty response if it would exceed `bytes_max`.
  absl::StatusOr<bool> ReadWithin(Fiber& fiber, const v1::ReadRequest& request, size_t page_bytes,
                                  size_t bytes_max, MonoTime deadline, v1::ReadResponse& response);

  ScanHolds& holds() { return holds_; }

 private:
  class Run;

  Partitions& partitions_;
  Settler& settler_;
  GatewayCounts& counts_;
  ScanHolds holds_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_READER_H_
