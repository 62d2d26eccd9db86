// BuildCheck: keeps replicas equal while they run different builds (docs/decisions/0146).
//
// A replica with the group's build (group_build.h) applies entries freely. Any other replica stores
// a batch only after a voter has reported the same outcomes. So a program that changed without a
// new version neither stores nor answers anything that the group has not. Once a majority of the
// voters runs another build, that becomes the group's.
//
// A leader that finds no voter with the group's build claims the entry (build_claims.h), unless an
// absent one may have applied it (build_check_absence.cc). So a follower with that build applies
// freely only under a lease, which ends before the leader can have passed it over. The leader does
// not wait for learners, so a learner stores only what a voter has applied.
//
// The same build may behave differently after a restart, with other flags, variables or libraries.
// So a replica that has just started is on probation (build_check_probation.cc).
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_BUILD_CHECK_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_BUILD_CHECK_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "framework/replica/build_claims.h"
#include "framework/replica/build_report.h"
#include "framework/replica/entry_digest.h"
#include "framework/replica/founding.h"
#include "framework/replica/hash_history.h"
#include "framework/replica/replica.h"
#include "lockstep/health.h"

namespace lockstep::replica {

// Owned by the DivergenceAlarm. Only methods with a Fiber suspend.
class BuildCheck final {
 public:
  struct Parts final {
    Replica& replica;
    PeerLink& peers;
    runtime::Environment& environment;
    uint64_t build;              // 0: this replica checks nothing, and tells that to those who ask
    const GroupOutcomes* known;  // the journal's; null only if `build` is 0
    const FoundingOptions* founding;  // may be null
    bool is_accepted;  // the operator has said that this build applies all as the one before
  };

  // What the previous process has left.
  struct Past final {
    bool has_log = false;
    uint16_t strangers = 0;                 // what Strangers returned there
    std::optional<raft::Index> replays_to;  // the last recorded entry, if the store lacks it
    UnverifiedLog unverified;
  };

  explicit BuildCheck(const Parts& parts);

  bool is_on() const { return parts_.build != 0; }
  // As of the last entry that was noted.
  bool has_group_build() const { return is_on() && group_build_ != 0; }
  // Whether what this replica computes now is final, without a peer's word.
  bool IsTrusted() const {
    return held_.empty() && NeedsNoPeer(parts_.replica.raft().applied() + 1);
  }

  // Whether the applier has waited for seconds, and so has the leader's. Only a claim may end that,
  // so a full log must take more.
  bool IsStalled() const;
  // The replica has dropped entries from the leader, because its log is full.
  void OnAppendHeldOff() { held_off_at_ = now(); }

  // After Confirm has asked for a peer's state, and until Load: the entry that it must include.
  std::optional<raft::Index> wanted_state() const { return wanted_state_; }

  // The applier makes the next ten calls.
  void Start(const Past& past);
  // Has a bit, in the order of the configuration, for each voter that cannot have got an entry from
  // this replica, or given it one, that it has not applied. The top bit is 0.
  uint16_t Strangers() const;
  // Reads the group's build from a state that was recovered or installed.
  absl::Status Load(Fiber& fiber, const machine::StoreView& view);
  // Takes each entry of a batch. `needs_peer`: the program may change what the entry does, and this
  // replica has no record of that. `agreed` is as for HashHistory::Add.
  void Note(const raft::Entry& entry, EntryOutcome outcome, bool needs_peer,
            std::string_view agreed);
  // Whether another build decides this entry than those that wait in the batch.
  bool ChangesHandsAt(raft::Index index) const;
  // Whether the wait for this entry's outcome may last. The entries before it must be stored first,
  // because the awaited voter may need a snapshot that has them.
  bool MayStallAt(const raft::Entry& entry) const;
  // Peers must not see the hash of an outcome that may yet be dropped. True: Confirm will add it.
  bool HoldsBack(const EntryDigest& digest, std::string_view agreed);
  // Waits until the batch may be stored. Otherwise it must be dropped. ABORTED: all other members
  // run builds that apply an entry differently. NeedsOtherState: this replica needs a
  // peer's state. `hashes` may be null.
  absl::Status Confirm(Fiber& fiber, HashHistory* hashes);
  // The journal has the batch's outcomes.
  void OnRecorded();
  // The program has refused a peer's snapshot. Returns whether the replica goes on without a state.
  // Otherwise the process ends. It may be called before Start.
  bool StaysWithoutState(const absl::Status& refusal, const raft::SnapshotMeta& meta);

  void Receive(NodeId from, BuildReport report);
  // A message of Raft has arrived.
  void OnContact(ReplicaId from);
  // Tells the node's other groups whether they may end the process. Call it regularly.
  void AnnounceNeed();
  // Makes this replica's build the group's if it is time. The Shard calls it regularly.
  void RunRound(Fiber& fiber);
  // Does that now. Errors as Replica::Propose. REQUIRES: all members speak kGroupBuildVersion.
  absl::Status NameOwnBuild(Fiber& fiber, MonoTime deadline);
  // For a further group without a build: names that of the main group. Errors and REQUIRES as
  // above.
  absl::Status AdoptClusterBuild(Fiber& fiber, MonoTime deadline);
  // Before a stop: if a majority runs another build, waits until that is the group's.
  void AwaitSuccessor(Fiber& fiber, MonoTime deadline);
  // The journal may drop the outcomes up to this index.
  raft::Index UnneededUpTo() const;
  // UNAVAILABLE while StaysWithoutState holds.
  absl::Status CheckTakesState() const;
  // Nothing unless this replica waits for an absent voter now, or keeps giving up its state.
  std::optional<Condition> FindTrouble() const;

 private:
  struct HeldEntry final {
    raft::Index index;
    raft::Term term;
    EntryOutcome outcome;
    uint64_t named_build;  // the group's build before this entry
    uint64_t group_build;  // the one that decides it: the same, or that of a claim
  };
  struct Peer final {
    BuildReport last;  // without its outcomes
    MonoTime heard_at;
    GroupOutcomes outcomes;
    bool has_reported = false;
    bool differs = false;  // its present process has this build and computes other outcomes
    int passes = 0;
    MonoTime passed_until;  // until then, the probation does not wait for it
  };
  // A peer that is sent outcomes as soon as there are any.
  struct Subscriber final {
    raft::Index next;
    raft::Index end;
    MonoTime until;
    uint64_t request = 0;
  };
  // What the other voters have said about one entry.
  struct Survey final {
    bool is_complete = true;    // all that are connected have answered
    bool lacks_voter = false;   // one is not connected
    bool is_promised = false;   // one has the outcome, or runs the group's build and will have it
    bool is_forgotten = false;  // one has applied the entry, and has no outcome of it
  };

  bool NeedsNoPeer(raft::Index index) const;
  uint64_t DecidingBuild(raft::Index index, uint64_t named) const;
  bool HasLease() const;
  void RenewLease();
  bool KnowsAllClaims() const;
  absl::Status AwaitOutcomes(Fiber& fiber);
  std::optional<EntryOutcome> ReportedOutcome(raft::Index index) const;
  // Whether one of the voters that have reported the outcome could also send its state.
  bool HasReporterWithState(raft::Index index) const;
  // Each returns nothing while it must wait for more answers. `since`: when the wait began.
  std::optional<absl::Status> JudgeDifference(const HeldEntry& entry, MonoTime since) const;
  void NoteDifference(const HeldEntry& entry);
  std::optional<absl::Status> JudgeUnreported(const HeldEntry& entry, MonoTime since);
  std::optional<absl::Status> JudgeWithoutLease(const HeldEntry& entry, MonoTime since);
  std::optional<absl::Status> JudgeUnconfirmed(const HeldEntry& entry, MonoTime since);
  std::optional<absl::Status> JudgeBeforeClaim(const HeldEntry& entry, MonoTime since) const;
  bool MustAwaitAsLearner(const HeldEntry& entry, MonoTime since) const;
  // Whether a peer knows a claim that may cover the entry, and that this replica's log lacks.
  bool MayLackClaim(const HeldEntry& entry) const;
  // Returns when the claim is committed, or this replica no longer leads.
  void Claim(Fiber& fiber, raft::Index from);
  void ReportOwnBuildNamed();
  absl::Status Refusal(const HeldEntry& entry) const;
  static absl::Status Forgotten(const std::string& entry);
  // The leader's answer to the wait for a lease; null until it has come.
  const BuildReport* LeaderAnswer() const;
  bool LeaderHasOwnBuild() const;
  bool BlocksLeader(const HeldEntry& entry, MonoTime since) const;
  bool LeaderTakesNoPart() const;
  // Although a majority has reported.
  bool LacksLeader(MonoTime since) const;
  bool IsStuck(MonoTime since) const;
  bool AppliesFreely(const HeldEntry& entry) const;
  Survey SurveyOn(const HeldEntry& entry, MonoTime since) const;
  // Counts only the voters with another build that have applied the entry.
  Survey SurveyOtherBuilds(const HeldEntry& entry) const;
  // `build` is nothing for any build.
  bool HasMajority(std::optional<uint64_t> build, MonoTime since,
                   bool counts_fetching = false) const;
  bool IsAlone() const;
  bool IsNeeded() const;
  bool HasOthersPastOwnBuild() const;
  void AnnounceClusterBuild();
  void Announce(ProgramNeed need);
  bool is_main() const { return parts_.founding == nullptr || !parts_.founding->cluster_build; }
  std::vector<NodeId> OtherVoters() const;
  bool Votes(NodeId node) const;
  bool CanReach(NodeId node) const;
  bool Leads() const;
  bool IsHeld() const;
  void YieldToOtherBuild(Fiber& fiber);
  MonoTime now() const { return parts_.environment.scheduler.now(); }
  std::string Name(const HeldEntry& entry) const;
  void Ask(raft::Index from);
  void SendOutcomes(NodeId to, Subscriber& subscriber);
  BuildReport MakeReport();
  void Send(NodeId to, BuildReport report);

  // build_check_absence.cc
  void NoteAbsences();
  // Returns the last moment at which it found a voter absent that is connected now.
  MonoTime NoteLatestReturn();
  bool MayHaveLostOutcome(const BuildReport& report) const;
  bool MayHaveReceived(NodeId absent, raft::Index index) const;
  bool MayHaveApplied(NodeId voter, const HeldEntry& entry, MonoTime since) const;
  bool MustAwaitFetchingMajority(const HeldEntry& entry, MonoTime since);
  bool MayDecideAlone(const HeldEntry& entry) const;
  bool MustAwaitAbsentVoter(const HeldEntry& entry, MonoTime since);
  bool MustAwaitWithoutLeader(const HeldEntry& entry, MonoTime since);
  // Empty if the voter is down or hangs.
  std::string_view AdviceOnRunningVoter(NodeId voter, const HeldEntry& entry) const;
  void ReportAwaitedBuild(NodeId voter, const HeldEntry& entry);
  // `voter` is 0 if it is not known.
  void ReportAwaitedVoter(NodeId voter, const HeldEntry& entry, std::string_view other_way);

  // build_check_probation.cc
  bool IsOnProbation() const { return now() < probation_end_; }
  void BeginProbation();
  void EndProbationAfterRollout();
  bool IsSenior(const Peer& peer) const;
  std::optional<absl::Status> JudgeOnProbation(const HeldEntry& entry, MonoTime since);
  bool MustAwaitOnProbation(NodeId voter, const HeldEntry& entry, MonoTime since);
  void NoteDifferingPeers(const HeldEntry& entry);
  void YieldSeniorityIfOutvoted();
  // Nothing while an answer is missing.
  std::optional<bool> DiffersFromAllSeniors(const HeldEntry& entry) const;

  const Parts parts_;
  uint64_t group_build_ = 0;  // after the last entry that was noted
  raft::Index named_at_;      // of the last such change that this process has noted
  MonoTime lease_end_;
  raft::Term lease_term_;
  uint64_t last_request_ = 0;
  // The first request since the wait for a lease began; nothing while there is no such wait.
  std::optional<uint64_t> lease_request_;
  std::deque<HeldEntry> held_;
  std::optional<MonoTime> waits_since_;  // for an outcome; nothing outside Confirm
  MonoTime held_off_at_;
  std::vector<std::pair<EntryDigest, std::string>> held_digests_;
  std::map<NodeId, Peer> peers_;
  std::map<NodeId, Subscriber> subscribers_;
  fiber::WaitQueue reported_;
  std::optional<MonoTime> asked_at_;
  raft::Index asked_from_;
  ClusterBuild announced_;
  std::optional<ProgramNeed> announced_need_;
  BuildClaims claims_;
  // Below this index, peers know of claims, or have applied entries with another build.
  raft::Index disputed_to_;
  // This leader has resolved to claim the first held entry. Until then it grants no lease.
  bool is_claiming_ = false;
  // It has decided an entry of this batch without a claim, and must not wait before that is stored.
  bool decides_batch_ = false;
  // The leader has said that the group has no build yet, so nobody checks.
  bool is_unnamed_ = false;

  Past past_;
  CutOffs cut_offs_;
  std::map<NodeId, MonoTime> missed_at_;  // by voter
  std::optional<Condition> awaited_;
  MonoTime awaited_at_;  // the last moment of that wait
  MonoTime next_awaited_report_;
  // About the last entry for which this replica gave up its state, because of another build.
  std::optional<Condition> difference_;
  MonoTime differed_at_;
  std::optional<raft::Index> wanted_state_;
  bool has_given_up_state_ = false;
  bool refuses_state_ = false;
  // How long this leader waits for a majority that fetches its state, and when it last did.
  Duration fetch_patience_ = Seconds(30);
  MonoTime fetch_awaited_at_;

  MonoTime started_at_;
  MonoTime probation_end_;
  // Whether this replica was a voter when it first heard from a peer. One that joins is not.
  std::optional<bool> has_begun_as_voter_;
  std::optional<raft::Index> own_from_;  // see BuildReport
  bool has_replaced_state_ = false;
  int own_differences_ = 0;  // entries of its own build for which this process has taken a snapshot
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_BUILD_CHECK_H_
