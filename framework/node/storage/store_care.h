// StoreCare: what becomes of a shard whose store has failed.
#ifndef LOCKSTEP_FRAMEWORK_NODE_STORAGE_STORE_CARE_H_
#define LOCKSTEP_FRAMEWORK_NODE_STORAGE_STORE_CARE_H_

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "framework/node/storage/store_reader.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

struct StoreCareOptions final {
  std::string directory;   // of the shard
  std::string store_name;  // of the store's directory in it
  // Whether somebody else holds the state too.
  bool has_peers = false;
  // After so many failures of the device in a row the store's files are looked at, and a node
  // without peers ends.
  int device_failures_max = 3;
  Duration pause = Milliseconds(200);  // before it is opened again
  Duration pause_max = Seconds(5);     // ... if it fails again and again
  Duration good_run = Seconds(10);     // what lasted so long was no failure in a row
  // Without: damage that the store tells of is believed.
  StoreReader reader;
};

// The store is derived from the log, and every peer has it: so a damaged one is set aside (under
// its name and ".damaged", for people to look at; one is kept), and the shard opens an empty one
// and fetches the state from the leader (Replica::Open).
//
// Only damage that is proven leads to that. A full disk is waited for; a device that fails is tried
// again, for ever: where it fails on every node at once, the cluster would have no state left.
//
// Invariants:
//   1. Nothing is set aside while the store is open, nor if nobody else could have it.
//   2. A store that is whole is never removed for one that is not.
// Belongs to RunNode. Methods that take a Fiber suspend.
class StoreCare final {
 public:
  StoreCare(runtime::Environment& environment, StoreCareOptions options)
      : environment_(environment), options_(std::move(options)) {}

  // The shard ended with `ended`, after it had run for so long, because its store, now closed, had
  // failed with `store`. True: open it again. False: the node has to stop.
  absl::StatusOr<bool> Mend(Fiber& fiber, const absl::Status& ended, const absl::Status& store,
                            Duration ran = Duration(0));

  // Replaces StoreCareOptions::has_peers, because members come and go.
  void SetHasPeers(bool has_peers) { options_.has_peers = has_peers; }

  // Where what was set aside is kept.
  std::string aside() const;
  // Puts the store that was set aside in the place of the one that is there. REQUIRES: neither is
  // open. What is replaced is gone.
  absl::Status TakeBack(Fiber& fiber);

 private:
  std::string path() const;
  absl::Status Examine(Fiber& fiber, const std::string& path);
  // Whether it has to be set aside, or opened again.
  bool IsProven(Fiber& fiber, const absl::Status& damage);
  absl::Status SetAside(Fiber& fiber, const absl::Status& cause);

  runtime::Environment& environment_;
  StoreCareOptions options_;
  int device_failures_ = 0;
  int refuted_ = 0;  // damage that was told of, and not found
  bool waits_for_space_ = false;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_STORAGE_STORE_CARE_H_
