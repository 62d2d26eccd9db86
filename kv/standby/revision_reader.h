// RevisionReader: etcd's changes from a watch, as whole revisions without a gap.
#ifndef LOCKSTEP_KV_STANDBY_REVISION_READER_H_
#define LOCKSTEP_KV_STANDBY_REVISION_READER_H_

#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/standby/etcd_source.h"
#include "kv/state/standby/standby_row.h"

namespace lockstep::kv {

class RevisionReader final {
 public:
  // The watch starts at revision `first`, and must come from etcd's cluster with that id.
  RevisionReader(EtcdSource::Stream watch, uint64_t cluster, int64_t first)
      : watch_(std::move(watch)), cluster_(cluster), next_(first) {}

  // The versions of the next revision; none at the deadline. OUT_OF_RANGE: etcd has compacted it.
  // NOT_FOUND: the watch has left it out. Other errors are EtcdSource's. Suspends.
  absl::StatusOr<std::vector<StandbyVersion>> Next(Fiber& fiber, MonoTime deadline);

 private:
  bool HasWholeRevision() const;
  absl::Status Take(const std::string& bytes);

  EtcdSource::Stream watch_;
  uint64_t cluster_;
  int64_t next_;
  std::deque<mvccpb::Event> events_;
  bool is_in_fragment_ = false;  // the last event's revision may go on in the next response
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STANDBY_REVISION_READER_H_
