// GroupClient: a group of this node, from any of its shards.
//
// A request that was accepted on the wrong shard crosses by Mailbox, is served by a fiber of the
// right one, and its answer crosses back.
#ifndef LOCKSTEP_FRAMEWORK_NODE_GROUP_CLIENT_H_
#define LOCKSTEP_FRAMEWORK_NODE_GROUP_CLIENT_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/fiber/scheduler.h"
#include "framework/node/shard.h"
#include "framework/node/storage/storage_watch.h"
#include "framework/replica/replica.h"
#include "framework/runtime/environment.h"

namespace lockstep::telemetry {
class RequestMonitor;
}

namespace lockstep::replica {

class ClientThreads;
class GroupModules;
class MemberSafety;
class PublicId;
class RivalWatch;
class ViewLender;
struct MainGroupNews;

// The shards of one node that are up. Slot k is read and written on the thread of shard k only.
// Owned by the node's composer; outlives its shards.
class ShardDirectory final {
 public:
  explicit ShardDirectory(uint32_t shard_count) : slots_(shard_count), storage_(shard_count) {}

  // What runs on shard `id`; null while it is not up. Only from that shard's thread.
  struct Slot {
    Shard* shard = nullptr;
    fiber::Scope* requests = nullptr;  // where requests from other shards are served
    // The newest that another shard has told.
    std::shared_ptr<const MemberList> members;
    // The hosted groups that shard 0 has asked for (group_host.h).
    std::map<GroupId, HostedGroup> wanted;
    fiber::WaitQueue more_wanted;
    // How far each group had applied when it last answered another shard.
    std::map<GroupId, raft::Index> shown;
    // Whether the node listens for its peers with TLS.
    bool has_peer_tls = false;
    // Observes the requests of all client ports. Null except on shard 0 of a node with telemetry.
    telemetry::RequestMonitor* monitor = nullptr;
    // Null except on shard 0 of a node with client threads.
    ClientThreads* client_threads = nullptr;
    // Set while RunNode runs, also between two openings of the store.
    ViewLender* lender = nullptr;
    // Null except on shard 0 of a running node.
    MemberSafety* safety = nullptr;
    const RivalWatch* rivals = nullptr;
    // Requests of other shards, with their deadlines, until this shard is up for the first time.
    std::optional<std::vector<std::pair<MonoTime, std::function<void(Fiber&)>>>> early{
        std::in_place};
    std::shared_ptr<MainGroupNews> news = MakeNews();  // never null
    // The shard's. It stays after `shard` is reset, for the calls that are still in flight.
    NodeCalls* calls = nullptr;

    // A shard that opens its store again starts from an older state, while requests on other shards
    // go on and rely on what they have caught up with. UNAVAILABLE until it is that far again.
    absl::Status CheckNotSetBack(const Replica& replica) const;
  };
  Slot& slot(ShardId id) { return slots_.at(id.value()); }
  // What the shard's disk has done, whether or not it is up. Only from that shard's thread.
  StorageCounts& storage(ShardId id) { return storage_.at(id.value()); }
  uint32_t shard_count() const { return static_cast<uint32_t>(slots_.size()); }
  // From any thread.
  PublicId& public_id() const { return *public_id_; }
  // Which shard hosts the group, on every node with so many shards.
  ShardId ShardOf(GroupId group) const {
    return ShardId(static_cast<uint32_t>(group.value() % slots_.size()));
  }

 private:
  friend class GroupModules;

  static std::shared_ptr<PublicId> MakePublicId();
  static std::shared_ptr<MainGroupNews> MakeNews();

  GroupModules* modules_ = nullptr;  // of the first group; only shard 0 uses it
  std::vector<Slot> slots_;
  std::vector<StorageCounts> storage_;
  std::shared_ptr<PublicId> public_id_ = MakePublicId();
};

// What a question to a replica is answered with: an absl::Status or absl::StatusOr as it is, any
// other value as an absl::StatusOr.
template <typename T>
struct AnswerTo final {
  using Type = absl::StatusOr<T>;
};
template <typename T>
struct AnswerTo<absl::StatusOr<T>> final {
  using Type = absl::StatusOr<T>;
};
template <>
struct AnswerTo<absl::Status> final {
  using Type = absl::Status;
};

// What somebody makes of one view of a group's state: pieces, which it gives away one by one.
// Giving suspends while too many are under way. CANCELLED: nobody takes them any more.
using GivePiece = std::function<absl::Status(Fiber&, std::string piece)>;
using StateReader =
    std::function<absl::Status(Fiber&, const machine::StoreView&, const GivePiece&)>;

// Bound to the shard whose environment it was given. Methods suspend; the errors are Replica's, and
// UNAVAILABLE while the group's shard is starting or stopping (DEADLINE_EXCEEDED if that is another
// one, which cannot answer then). Whoever tests a service derives from it and replaces the methods
// that the service calls.
class GroupClient {
 public:
  GroupClient(runtime::Environment& environment, ShardDirectory& directory, GroupId group)
      : environment_(environment), directory_(directory), group_(group) {}
  GroupClient(const GroupClient&) = default;
  virtual ~GroupClient() = default;

  GroupId group() const { return group_; }
  // The cluster id for clients; `configured` unless the cluster's history has given it another.
  ClusterId PublicCluster(ClusterId configured) const;
  // A client of another group of this node.
  GroupClient Of(GroupId other) const { return {environment_, directory_, other}; }

  // False on a client thread, which has neither of the next two.
  bool is_on_shard() const { return environment_.shard.value() < directory_.shard_count(); }
  // What runs on this client's shard.
  const ShardDirectory::Slot& local() const { return directory_.slot(environment_.shard); }
  // Those of this client's shard. REQUIRES: it is up, as it is for every fiber of a service.
  NodeCalls& node_calls() const { return *directory_.slot(environment_.shard).calls; }

  // Calls `question(Fiber&, Replica&)` on the group's shard and returns its answer (AnswerTo): for
  // whatever has no method here. It may suspend. On another shard it may go on after the deadline
  // has ended this call, so it owns what it uses.
  template <typename Question>
  auto Ask(Fiber& fiber, MonoTime deadline, Question question);

  virtual absl::StatusOr<std::string> Propose(
      Fiber& fiber, std::string command, MonoTime deadline,
      machine::Purpose purpose = machine::Purpose::kRequest);
  virtual absl::StatusOr<std::string> Query(Fiber& fiber, std::string request,
                                            Consistency consistency, MonoTime deadline);
  // See Replica. A linearizable Query in two steps, for whoever has to wait for something else in
  // between: the serializable Query that follows is as good as a linearizable one, or UNAVAILABLE.
  virtual absl::Status CatchUp(Fiber& fiber, MonoTime deadline,
                               Duration max_staleness = Duration(0));
  // Calls `read` on the group's shard with the state as it is then, which stays as it is for as
  // long as that takes, and `take` on this one with the pieces, in their order. Returns what `read`
  // does. On another shard `read` may go on for a moment after this call was unwound, so it owns
  // what it uses.
  virtual absl::Status ReadState(Fiber& fiber, StateReader read,
                                 const std::function<void(Fiber&, std::string)>& take);
  // The last entry that is applied here, once it is `at_least`. DEADLINE_EXCEEDED.
  virtual absl::StatusOr<raft::Index> AwaitApplied(Fiber& fiber, raft::Index at_least,
                                                   MonoTime deadline);
  virtual absl::StatusOr<ReplicaStatus> Status(Fiber& fiber, MonoTime deadline);
  // For every answer, so cheaper than Status.
  virtual absl::StatusOr<raft::Term> Term(Fiber& fiber, MonoTime deadline);
  // A term that is at least that of every answer which this client has returned. It does not ask
  // another shard that has answered before, so call it right after such an answer.
  absl::StatusOr<raft::Term> TermOfAnswers(Fiber& fiber, MonoTime deadline);
  // What the store of the group's shard takes on disk.
  virtual absl::StatusOr<uint64_t> StoreBytes(Fiber& fiber, MonoTime deadline);
  // What of it is in use.
  virtual absl::StatusOr<uint64_t> StoreLiveBytes(Fiber& fiber, MonoTime deadline);
  // Has the store of the group's shard begin to clear away what was deleted.
  virtual absl::Status StartCompaction(Fiber& fiber, MonoTime deadline);
  // See Replica. Peer addresses may name their scheme (peer_schemes.h).
  virtual absl::StatusOr<MemberRefusal> ChangeMembers(Fiber& fiber, MemberChange change,
                                                      MonoTime deadline);
  virtual bool AwaitPlace(Fiber& fiber, NodeId node, Replica::Place place, MonoTime deadline);
  // Suspends until a granted change is carried out, as far as that does not wait for somebody to
  // start or to catch up, or until the deadline.
  virtual void AwaitChange(Fiber& fiber, const MemberChange& change, MonoTime deadline);
  // See Replica. Unless the group is hosted, it also finishes the upgrade of the node's other
  // groups.
  virtual absl::Status AgreeOn(Fiber& fiber, uint32_t version, MonoTime deadline);
  virtual absl::Status EnsureAgreed(Fiber& fiber, uint32_t version, MonoTime deadline);
  virtual absl::Status TransferLeadership(Fiber& fiber, NodeId target, MonoTime deadline);
  // Replica::AcceptClock for all groups of this node. FAILED_PRECONDITION: an upgrade is
  // unfinished.
  absl::Status AcceptClock(Fiber& fiber, MonoTime deadline);
  // The list as applied here; never null.
  virtual absl::StatusOr<std::shared_ptr<const MemberList>> Members(Fiber& fiber,
                                                                    MonoTime deadline);
  // Of all shards of this node, by shard.
  virtual absl::StatusOr<std::vector<StorageCounts>> Storage(Fiber& fiber, MonoTime deadline);
  // Of all shards of this node, together.
  virtual absl::StatusOr<ShardCounts> Counts(Fiber& fiber, MonoTime deadline);
  // The groups that this node has opened at run time, on all shards.
  absl::StatusOr<std::vector<HostedGroup>> Hosted(Fiber& fiber, MonoTime deadline);
  // False at the deadline.
  virtual bool AwaitLeader(Fiber& fiber, MonoTime deadline);
  // See Replica.
  virtual absl::StatusOr<uint64_t> AskLeader(Fiber& fiber, uint64_t count, MonoTime deadline);
  virtual absl::Status CatchUpWithAccepted(Fiber& fiber, WallTime stamp, MonoTime deadline);

 private:
  friend class GroupModules;

  // A question on its way to another shard and back. That shard writes the results before it posts
  // the errand back, and the asker reads them only after that.
  struct Errand {
    virtual ~Errand() = default;
    virtual void Run(Fiber& serving, Replica& replica) = 0;

    std::optional<raft::Term> term;               // after Run; none if the group is not up
    fiber::Event returned;                        // only the asking shard uses it
    std::shared_ptr<runtime::Timeline> timeline;  // of Run, if the asker's fiber has one
  };

  // What `read` says on each shard's thread, by shard. DEADLINE_EXCEEDED: one is not up.
  template <typename T>
  absl::StatusOr<std::vector<T>> FromAllShards(Fiber& fiber, MonoTime deadline,
                                               T (*read)(ShardDirectory&, ShardId));
  absl::Status FinishUpgradeOfOthers(Fiber& fiber, MonoTime deadline);
  // Asks the node's other groups, several at a time.
  absl::Status AskOthers(Fiber& fiber, MonoTime deadline,
                         const std::function<absl::Status(Fiber&, Replica&)>& question);
  bool IsOnThisShard() const { return directory_.ShardOf(group_) == environment_.shard; }
  // REQUIRES: IsOnThisShard(). Null while it is not up.
  Replica* ReplicaHere() const;
  static absl::Status NotUp(GroupId group);
  // Runs it with the replica on the group's shard, which is another one. OK: it has returned.
  absl::Status RunThere(Fiber& fiber, MonoTime deadline, const std::shared_ptr<Errand>& errand);

  runtime::Environment& environment_;
  ShardDirectory& directory_;
  GroupId group_;
  std::optional<raft::Term> answered_term_;  // the highest that another shard has told
};

template <typename Question>
auto GroupClient::Ask(Fiber& fiber, MonoTime deadline, Question question) {
  using Answer = typename AnswerTo<std::invoke_result_t<Question&, Fiber&, Replica&>>::Type;
  if (IsOnThisShard()) {
    Replica* const replica = ReplicaHere();
    return replica == nullptr ? Answer(NotUp(group_)) : Answer(question(fiber, *replica));
  }
  struct Asked final : Errand {
    explicit Asked(Question&& asked) : question(std::move(asked)) {}
    void Run(Fiber& serving, Replica& replica) override {
      answer.emplace(question(serving, replica));
    }

    Question question;
    std::optional<Answer> answer;
  };
  const std::shared_ptr<Errand> errand = std::make_shared<Asked>(std::move(question));
  const absl::Status ran = RunThere(fiber, deadline, errand);
  return ran.ok() ? *std::move(static_cast<Asked&>(*errand).answer) : Answer(ran);
}

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_GROUP_CLIENT_H_
