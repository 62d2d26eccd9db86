// RivalWatch: finds another cluster that claims this one's members, and reports it while it runs.
//
// A cluster can be founded, restored or forced while members of an earlier one are down or cut off.
// Peer admission keeps the two apart. rivalry.h decides what follows.
#ifndef LOCKSTEP_FRAMEWORK_NODE_SAFETY_RIVAL_WATCH_H_
#define LOCKSTEP_FRAMEWORK_NODE_SAFETY_RIVAL_WATCH_H_

#include <map>
#include <set>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "framework/node/node_options.h"
#include "framework/node/safety/rivalry.h"

namespace lockstep::replica {

// Belongs to shard 0, and is used while that runs. Borrows its arguments.
class RivalWatch final {
 public:
  RivalWatch(GroupClient& first, runtime::Environment& environment, const NodeOptions& options,
             PublicId& public_id)
      : first_(first), environment_(environment), options_(options), public_id_(public_id) {}

  // Before the node serves. Suspends.
  absl::Status Load(Fiber& fiber);
  [[noreturn]] void Run(Fiber& fiber);

  const Rivalry& finding() const { return finding_; }
  // For /readyz. With `auto`, it waits for the first round. NOT_FOUND: nothing to list.
  absl::Status Check(Fiber& fiber);

  // Makes this node give way until Resume, also after a restart; an earlier cause of that stays.
  // After OK, it acknowledges no client's write any more. UNAVAILABLE: call it again. Suspends.
  // REQUIRES: finding.is_superseded.
  absl::Status GiveWay(Fiber& fiber, Rivalry finding, MonoTime deadline);
  // Does nothing unless the finding is about that rival. Suspends.
  void Resume(Fiber& fiber, uint64_t rival);

 private:
  using Addresses = std::set<runtime::Address>;
  using Reports = std::map<runtime::Address, HistoryReport>;

  PeerAdmission& admission() const { return first_.local().shard->admission(); }
  bool is_auto() const { return !options_.bootstrap_peers.empty(); }
  void NoteOwnState(Fiber& fiber);
  HistoryReport ReportSelf(Fiber& fiber);
  Addresses TakeSuspects(MonoTime now);
  void RunRound(Fiber& fiber);
  Reports Ask(Fiber& fiber, const Addresses& addresses);
  RivalSide Survey(Fiber& fiber, HistoryReport known, Reports& answers);
  bool Overlap(const RivalSide& own, const RivalSide& other) const;
  void SetFinding(Rivalry finding);
  // `change` runs first, while no other fiber works on the file.
  void SyncWithFile(
      Fiber& fiber, absl::FunctionRef<void()> change = [] {});
  void Publish(Fiber& fiber, Rivalry finding, const runtime::Address& address);

  GroupClient& first_;
  runtime::Environment& environment_;
  const NodeOptions& options_;
  PublicId& public_id_;
  Addresses suspects_;  // for the next round
  Addresses rivals_;    // behind the finding
  Rivalry finding_;
  MonoTime found_at_;
  MonoTime next_search_;
  int served_rounds_ = 0;
  bool is_restored_ = false;
  bool is_stored_ = false;    // kGaveWayPath is durable
  bool has_yielded_ = false;  // then a restart of the rival does not establish this node
  fiber::Event has_looked_;
  fiber::Semaphore file_turn_{1};
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SAFETY_RIVAL_WATCH_H_
