// RevisionReader: etcd's changes from a watch, as whole revisions without a gap.
#ifndef LOCKSTEP_KV_STANDBY_REVISION_READER_H_
#define LOCKSTEP_KV_STANDBY_REVISION_READER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/standby/etcd_source.h"
#include "kv/state/standby/standby_row.h"

namespace lockstep::kv {

// A revision is applied whole, so its changes must fit into memory together.
struct RevisionLimit final {
  // RESOURCE_EXHAUSTED, for `exceeded_by`.
  absl::Status Refusal() const;

  size_t memory_bytes_max = SIZE_MAX;
  int64_t exceeded_by = 0;  // the last revision that needed more; 0: none
};

class RevisionReader final {
 public:
  // The watch starts at revision `first`, and must come from etcd's cluster with that id.
  // Borrows the limit.
  RevisionReader(EtcdSource::Stream watch, bool uses_fragments, uint64_t cluster, int64_t first,
                 RevisionLimit& limit)
      : watch_(std::move(watch)),
        uses_fragments_(uses_fragments),
        cluster_(cluster),
        next_(first),
        limit_(limit) {}

  // The versions of the next revision; none at the deadline. OUT_OF_RANGE: etcd has compacted it.
  // NOT_FOUND: the watch has left it out. RESOURCE_EXHAUSTED: it exceeds the limit. Other errors
  // are EtcdSource's. Suspends.
  absl::StatusOr<std::vector<StandbyVersion>> Next(Fiber& fiber, MonoTime deadline);

 private:
  bool HasWholeRevision() const;
  absl::Status Take(const std::string& bytes);
  // False: its revision exceeds the limit, and is dropped.
  bool Add(mvccpb::Event event);

  EtcdSource::Stream watch_;
  bool uses_fragments_;
  uint64_t cluster_;
  int64_t next_;
  RevisionLimit& limit_;
  std::deque<mvccpb::Event> events_;
  size_t last_memory_bytes_ = 0;     // what the newest revision in `events_` will need
  bool has_exceeded_limit_ = false;  // after `events_`
  bool is_in_fragment_ = false;      // the last event's revision may go on in the next response
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STANDBY_REVISION_READER_H_
