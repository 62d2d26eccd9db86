// ShareWorkload: clients of a shared store, and the oracle that judges what they see.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_SHARE_WORKLOAD_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_SHARE_WORKLOAD_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "docs-memory/share/shared_store.h"
#include "framework/base/random.h"

namespace lockstep::docs {

// Each writer increments a counter of its own, so a lost or repeated write shows in its value.
// The clients run until they are unwound, or return what the oracle found. Outlives all processes.
class ShareWorkload final {
 public:
  // A call that took less than `patience` may not fail.
  ShareWorkload(uint64_t seed, Duration patience) : random_(seed), patience_(patience) {}

  // Calls may fail only if they overlap a stall, or a time without a host.
  void NoteStall(MonoTime end) { disturbed_until_ = std::max(disturbed_until_, end); }
  void NoteBoot() {
    disturbed_until_ = MonoTime();
    has_host_ = false;
  }
  void NoteHost(bool exists, MonoTime now) {
    if (!std::exchange(has_host_, exists)) NoteStall(now);
  }

  absl::Status Increment(Fiber& fiber, share::SharedStore& store);
  // Asynchronous writes, which the death of the host may undo.
  absl::Status Scribble(Fiber& fiber, share::SharedStore& store);
  // Slow cursors: each returns every counter once, as of the instant at which it began.
  absl::Status Scan(Fiber& fiber, share::SharedStore& store);
  // A watch returns every increment once and in order.
  absl::Status Follow(Fiber& fiber, share::SharedStore& store);
  // At the end: every acknowledged write, and every change that a guest saw, is there.
  absl::Status Verify(Fiber& fiber, share::SharedStore& store);

 private:
  absl::Status IncrementOne(Fiber& fiber, share::SharedStore& store);
  absl::Status ScanOnce(Fiber& fiber, share::SharedStore& store);
  absl::Status CatchUp(Fiber& fiber, share::SharedStore& store, Sequence& after,
                       std::map<int64_t, int64_t>& values);
  bool WasDisturbed(MonoTime since) const { return !has_host_ || disturbed_until_ >= since; }
  // OK for a timeout of a disturbed call that began long enough ago.
  absl::Status Excuse(Fiber& fiber, const absl::Status& status, MonoTime began) const;
  void Pause(Fiber& fiber, Duration longest);

  base::SequentialRandom random_;
  const Duration patience_;
  MonoTime disturbed_until_;
  bool has_host_ = false;
  std::vector<int64_t> acknowledged_;  // by counter; at most one more increment has been sent
  std::map<Sequence, Revision> seen_by_guests_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_SHARE_WORKLOAD_H_
