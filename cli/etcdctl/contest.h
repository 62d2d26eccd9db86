// Contest: who was first, of those who want the same.
#ifndef LOCKSTEP_CLI_ETCDCTL_CONTEST_H_
#define LOCKSTEP_CLI_ETCDCTL_CONTEST_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/client_command.h"
#include "framework/fiber/scheduler.h"
#include "kv/proto/rpc.pb.h"  // lint: allow(heavy) requests and answers are its vocabulary

namespace lockstep::cli {

// The protocol of etcd's own locks and elections (client/v3/concurrency), so that all clients take
// part in the same: everybody puts a key NAME/LEASE, which ends with its lease, and the oldest one
// wins. The others each wait for the one before them.
class Contest final {
 public:
  // The client outlives it.
  Contest(Client& client, const std::string& name, int64_t lease);
  Contest(const Contest&) = delete;
  Contest& operator=(const Contest&) = delete;

  // Suspends until we have won, however long servers are gone: whoever calls unwinds it with the
  // lease. UNKNOWN: refused, or our key is gone. An unwound fiber leaves the key behind: Leave.
  absl::Status Enter(Fiber& fiber, const std::string& value);
  // Deletes our key, if it is there. Suspends.
  absl::Status Leave(Fiber& fiber);

  const std::string& key() const { return key_; }
  // Of the store, when we had won. Whoever wins later has a greater one.
  int64_t revision() const { return revision_; }

 private:
  // Puts our key, or finds it; sets created_. Returns whether it is the oldest.
  absl::StatusOr<bool> Put(Fiber& fiber, const std::string& value);
  // The youngest of the keys that are older than ours; "": there is none, and we have won.
  absl::StatusOr<std::string> FindPrevious(Fiber& fiber);
  // Until it is deleted after revision_.
  absl::Status AwaitDeletion(Fiber& fiber, const std::string& key);

  Client& client_;
  const std::string prefix_;
  const int64_t lease_;
  const std::string key_;
  int64_t created_ = 0;  // the revision of our key
  int64_t revision_ = 0;
};

// Asks who leads a contest; an answer without keys: nobody.
etcdserverpb::RangeRequest WinnerOf(const std::string& name);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_ETCDCTL_CONTEST_H_
