// WatchSession: one client's stream of watches, every response judged.
#ifndef LOCKSTEP_WORKLOADS_KV_WATCH_SESSION_H_
#define LOCKSTEP_WORKLOADS_KV_WATCH_SESSION_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "checkers/monitors/watch_monitor.h"
#include "checkers/violation.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/fiber/sync.h"

namespace etcdserverpb {
class WatchResponse;
}

namespace lockstep::kv {

// What all sessions of a universe share.
struct WatchJudge final {
  checkers::WatchMonitor monitor;
  std::optional<checkers::Violation> violation;  // the first
  uint64_t watches = 0;                          // numbers for the monitor
  uint64_t responses = 0;
  uint64_t watches_max = 0;  // of a client at a node; 0: more than anybody has

  void Note(std::optional<checkers::Violation> found) {
    if (!violation) violation = std::move(found);
  }
};

// A watch as a client wants it, on whatever stream.
struct WatchPlan final {
  checkers::WatchRequest request;  // start_revision 0: from now on
  bool wants_notices = false;
  bool wants_fragments = false;
};

// What a client has at one node, at most: whoever knows the node's limits can tell from it when one
// was refused too early.
struct WatchCount final {
  uint64_t streams = 0;  // open, or being opened
  uint64_t alive = 0;    // watches that were asked for, and are not known to have ended
  uint64_t asked = 0;    // watches, ever
};

// Invariants:
//   1. Responses to creates come in the order of the requests: asked_ are those that are to come.
//   2. What a watch still wants, if its stream ends, begins at its plan's start revision.
// Borrows the judge, the count and the channel. Methods that take a Fiber suspend.
class WatchSession final {
 public:
  // Opens the stream; null: the node does not answer.
  static std::unique_ptr<WatchSession> Open(Fiber& fiber, edge::GrpcChannel& channel,
                                            WatchJudge& judge, WatchCount& count,
                                            bool needs_leader);
  ~WatchSession();
  WatchSession(const WatchSession&) = delete;
  WatchSession& operator=(const WatchSession&) = delete;

  void Create(Fiber& fiber, const WatchPlan& plan);
  // Of those that there are, the one with this place; nothing if there are none.
  void Cancel(Fiber& fiber, uint64_t place);
  // Those that begin later than that revision.
  void CancelFuture(Fiber& fiber, int64_t revision);
  void AskForProgress(Fiber& fiber);

  // Whether all watches that were asked for are there. False at the deadline, or if the stream is
  // over.
  bool AwaitCreated(Fiber& fiber, MonoTime deadline);
  // Whether the server has told, since it was asked last, that everything up to the revision is
  // sent. False at the deadline, or if the stream is over.
  bool AwaitProgress(Fiber& fiber, int64_t revision, MonoTime deadline);
  bool is_over() const { return stream_->is_done(); }
  // Whether it is over because the node has too many streams.
  bool is_refused() const;

  // What the watches want from here on: for a stream to another node.
  std::vector<WatchPlan> Rest() const;

 private:
  struct Asked final {
    WatchPlan plan;
    uint64_t others = 0;  // of the client's, at the node, when it was asked for
    uint64_t number = 0;
  };
  struct Watch final {
    uint64_t number = 0;  // the monitor's
    WatchPlan plan;
    int64_t first = 0;  // the revision that it began with
    std::vector<checkers::WatchEvent> fragments;
    bool is_leaving = false;  // a cancel was sent
  };

  WatchSession(fiber::Scheduler& scheduler, WatchJudge& judge, WatchCount& count,
               std::unique_ptr<edge::GrpcClientStream> stream);
  void Send(Fiber& fiber, const std::string& request);
  void Cancel(Fiber& fiber, int64_t id, Watch& watch);
  void Listen(Fiber& fiber);
  void OnResponse(const etcdserverpb::WatchResponse& response);
  void OnCreated(const etcdserverpb::WatchResponse& response);
  void OnRefused();
  void OnCanceled(const etcdserverpb::WatchResponse& response);
  void OnEvents(const etcdserverpb::WatchResponse& response);
  void OnProgress(const etcdserverpb::WatchResponse& response);
  void Accuse(const std::string& oracle, const std::string& verdict);

  WatchJudge& judge_;
  WatchCount& count_;
  std::unique_ptr<edge::GrpcClientStream> stream_;
  std::deque<Asked> asked_;
  std::map<int64_t, Watch> watches_;  // by the server's numbers
  int64_t progress_ = 0;              // as told for all of them
  fiber::WaitQueue heard_;
  fiber::Scope listener_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_WATCH_SESSION_H_
