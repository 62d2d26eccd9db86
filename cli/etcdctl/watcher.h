// Watcher: one watch that outlives connections and members.
#ifndef LOCKSTEP_CLI_ETCDCTL_WATCHER_H_
#define LOCKSTEP_CLI_ETCDCTL_WATCHER_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "cli/client_command.h"
#include "client/stream.h"
#include "kv/proto/rpc.pb.h"  // lint: allow(heavy) requests and answers are its vocabulary

namespace lockstep::cli {

// Invariants:
//   1. Whatever breaks, each event is returned once, in order of revisions. A new stream begins
//      behind the last revision that the old one has told in full.
//   2. If the servers no longer have what is missing, they say so (`canceled`), and Next does.
// Used by one fiber; the client outlives it.
class Watcher final {
 public:
  // `request`: what to watch; without a revision, from now on. `tell_outage` hears why nobody
  // answers, if that lasts, once until somebody does.
  Watcher(Client& client, const etcdserverpb::WatchCreateRequest& request,
          std::function<void(const std::string&)> tell_outage = {});
  Watcher(const Watcher&) = delete;
  Watcher& operator=(const Watcher&) = delete;

  // Suspends until a server is reached. UNAVAILABLE: no endpoint was reached in
  // --command-timeout. May be left out: Next tries for as long as it takes.
  absl::Status Begin(Fiber& fiber);
  // Suspends until there are events, or progress if that was asked for, or the end: `canceled`,
  // after which there is nothing more.
  etcdserverpb::WatchResponse Next(Fiber& fiber);
  // Asks how far the server is; Next returns the answer, which has no events. May be called while
  // another fiber is in Next.
  void AskProgress(Fiber& fiber);

 private:
  // Opens the stream and sends the request, or notes why not.
  void Connect(Fiber& fiber);
  void NoteOutage(Fiber& fiber, const absl::Status& failure);
  // Whether the caller wants to hear of it. Keeps next_revision_.
  bool Take(Fiber& fiber, const etcdserverpb::WatchResponse& response);

  Client& client_;
  const etcdserverpb::WatchCreateRequest request_;
  const std::function<void(const std::string&)> tell_outage_;
  int64_t next_revision_;  // 0: from now on
  client::Stream stream_;
  std::string outage_;    // why there is no stream
  bool is_over_ = false;  // and there will be none
  std::optional<MonoTime> outage_began_;
  bool has_told_ = false;
  int progress_asked_ = 0;
};

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_ETCDCTL_WATCHER_H_
