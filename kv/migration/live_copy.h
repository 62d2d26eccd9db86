// LiveCopy: the keys of a running etcd cluster, copied to another one and followed until its
// writers have stopped.
#ifndef LOCKSTEP_KV_MIGRATION_LIVE_COPY_H_
#define LOCKSTEP_KV_MIGRATION_LIVE_COPY_H_

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/fiber/sync.h"
#include "kv/migration/compaction_copy.h"
#include "kv/migration/lease_copy.h"
#include "kv/migration/source_history.h"
#include "kv/migration/steady_client.h"
#include "kv/migration/target_keys.h"
#include "kv/migration/write_batch.h"

namespace etcdserverpb {
class WatchResponse;
}

namespace lockstep::kv {

// First the target's keys are made equal to the source's, as of one revision; then every later
// change is made there, too. When a compaction was faster, or a watch was lost, it begins anew, and
// writes only what differs. In the end all keys are compared once more.
//
// Every copied key gets a revision that the source never had. A client that comes over with a
// revision of the source gets "compacted" or a failed comparison, and reads again.
//
// It overwrites nothing that another client writes to the target (target_keys.h), and stops if the
// source is replaced (source_history.h).
//
// Borrows the clients. Run suspends.
class LiveCopy final {
 public:
  // `say`: hears of progress, a line at a time.
  LiveCopy(SteadyClient& source, SteadyClient& target, std::function<void(std::string)> say)
      : source_(source), target_(target), say_(std::move(say)), leases_(source, target, say_) {}
  LiveCopy(const LiveCopy&) = delete;
  LiveCopy& operator=(const LiveCopy&) = delete;

  // Until `stopped` is set, which says that nobody writes to the source any more, and all of it is
  // in the target.
  absl::Status Run(Fiber& fiber, fiber::Event& stopped);
  // `show` hears of each key that is compared, and replaces the lines about that.
  void ShowProgress(std::function<void(uint64_t done, uint64_t total)> show) {
    show_ = std::move(show);
  }
  // How many keys the target has, which Run will replace. FAILED_PRECONDITION: it is the source, or
  // the source was never written to and would only erase them. Suspends.
  absl::StatusOr<int64_t> CountTarget(Fiber& fiber);

 private:
  struct Size final {
    uint64_t cluster = 0;  // its id
    int64_t revision = 0;
    int64_t keys = 0;
  };
  static absl::StatusOr<Size> SizeOf(Fiber& fiber, SteadyClient& client);

  // Raises the target's revision far above the source's and compacts there. Returns that revision,
  // or 0 if the target has no such method.
  absl::StatusOr<int64_t> AdvanceTarget(Fiber& fiber);

  struct Compared final {
    int64_t revision = 0;  // of the source
    uint64_t keys = 0;
    uint64_t put = 0;
    uint64_t deleted = 0;
    uint64_t orphaned = 0;  // only in the target, until their leases expire there
  };
  // OUT_OF_RANGE: the revision was compacted meanwhile.
  absl::StatusOr<Compared> MakeEqual(Fiber& fiber);
  // Makes the changes behind the revision, which rises. OK: `stopped` is set. OUT_OF_RANGE: they
  // are compacted. UNAVAILABLE: the watch has ended.
  absl::Status Follow(Fiber& fiber, fiber::Event& stopped, int64_t& revision);
  absl::Status Apply(Fiber& fiber, const etcdserverpb::WatchResponse& changes);
  // Spares a comparison of all keys for each look at a lease.
  absl::Status AwaitDeferredPuts(Fiber& fiber);
  void NoteLostLease();
  void SayNowAndThen(Fiber& fiber, const std::function<std::string()>& line);

  SteadyClient& source_;
  SteadyClient& target_;
  const std::function<void(std::string)> say_;
  std::function<void(uint64_t, uint64_t)> show_;
  LeaseCopy leases_;
  SourceHistory history_{source_};
  TargetKeys keys_{leases_, say_};
  CompactionCopy compactions_{source_, target_, say_};
  uint64_t changes_ = 0;
  MonoTime said_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_MIGRATION_LIVE_COPY_H_
