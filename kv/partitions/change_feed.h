// ChangeFeed: pages of the changes in a key range (docs/change-feed.md).
//
// A window is read like a scan at its last stamp (reader.h). A position names keys and stamps but
// no partition, so it survives splits, merges and moves.
#ifndef LOCKSTEP_KV_PARTITIONS_CHANGE_FEED_H_
#define LOCKSTEP_KV_PARTITIONS_CHANGE_FEED_H_

#include "kv/partitions/partitions.h"
#include "kv/partitions/scan_holds.h"
#include "kv/partitions/settler.h"

namespace lockstep::ranges {

// Borrows its arguments.
class ChangeFeed final {
 public:
  ChangeFeed(Partitions& partitions, Settler& settler, ScanHolds& holds)
      : partitions_(partitions), settler_(settler), holds_(holds) {}

  // Suspends.
  absl::Status Poll(Fiber& fiber, const v1::ChangesRequest& request, MonoTime deadline,
                    v1::ChangesResponse& response);

 private:
  class Page;

  Partitions& partitions_;
  Settler& settler_;
  ScanHolds& holds_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_CHANGE_FEED_H_
