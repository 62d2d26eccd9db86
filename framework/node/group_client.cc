#include "framework/node/group_client.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/fiber/sync.h"
#include "framework/node/config/urls.h"
#include "framework/node/main_group_news.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/mutants.h"
#include "framework/node/peers/peer_schemes.h"
#include "framework/node/public_id.h"
#include "framework/node/safety/giving_way.h"
#include "framework/replica/time_jumps.h"
#include "framework/runtime/timeline.h"

namespace lockstep::replica {
namespace {

// With several shards, any call may fail because the group's shard is reopening or slow.
constexpr std::string_view kGroupCallFails = "scripted.group_call_fails";

}  // namespace

absl::Status ShardDirectory::Slot::CheckNotSetBack(const Replica& replica) const {
  const auto found = shown.find(replica.group());
  if (found == shown.end() || replica.raft().applied() >= found->second ||
      mutant::Enabled(mutant::kM463ReopenedShardAnswersFromOlderState)) {
    return absl::OkStatus();
  }
  return absl::UnavailableError("the state of this node is being rebuilt");
}

absl::Status GroupClient::NotUp(GroupId group) {
  return absl::UnavailableError(absl::StrCat("group ", group.value(), " is not up on this node"));
}

Replica* GroupClient::ReplicaHere() const {
  if (environment_.fault_points.Fire(kGroupCallFails)) return nullptr;
  Shard* const shard = directory_.slot(environment_.shard).shard;
  return shard == nullptr ? nullptr : shard->group(group_);
}

// The two sides' clocks are one node's, so a deadline means the same on both.
absl::Status GroupClient::RunThere(Fiber& fiber, MonoTime deadline,
                                   const std::shared_ptr<Errand>& errand) {
  const ShardId home = directory_.ShardOf(group_);
  ShardDirectory::Slot& slot = directory_.slot(home);
  runtime::Timeline* const timeline = fiber.timeline();
  // Without an answer, the stages on the other shard are unknown.
  runtime::StageTimer unanswered(fiber, runtime::Stage::kShard, group_);
  // The pointer is moved all the way: each copy would write to a cache line of both threads.
  auto serve = [&slot, group = group_, asker = environment_.shard, is_timed = timeline != nullptr,
                is_sampled = timeline != nullptr && timeline->is_sampled(), client = fiber.client(),
                sent = errand](Fiber& serving) mutable {
    if (Replica* const replica = slot.shard->group(group)) {
      if (is_timed) {
        sent->timeline =
            std::make_shared<runtime::Timeline>(slot.shard->environment().clock, is_sampled);
      }
      serving.set_timeline(sent->timeline.get());
      serving.set_client(client);
      sent->Run(serving, *replica);
      sent->term = replica->raft().term();
      raft::Index& shown = slot.shown[group];
      shown = std::max(shown, replica->raft().applied());
    }
    slot.shard->environment().mailbox.Post(asker,
                                           [back = std::move(sent)] { back->returned.Set(); });
  };
  environment_.mailbox.Post(home, [&slot, deadline, serve = std::move(serve)]() mutable {
    constexpr size_t kEarlyRequestsMax = 256;
    if (slot.shard == nullptr && slot.early && slot.early->size() < kEarlyRequestsMax) {
      slot.early->emplace_back(deadline, std::move(serve));
      return;
    }
    // Nobody to tell through: the asker's deadline ends it.
    if (slot.shard == nullptr || slot.requests == nullptr || slot.requests->cancelled()) return;
    slot.requests->Spawn("group.request", std::move(serve));
  });
  if (!errand->returned.Wait(fiber, deadline)) {
    return absl::DeadlineExceededError("the group's shard did not answer in time");
  }
  unanswered.Cancel();
  if (errand->timeline != nullptr) timeline->Merge(*errand->timeline);
  if (!errand->term) return NotUp(group_);
  answered_term_ = std::max(answered_term_, errand->term);
  return absl::OkStatus();
}

std::shared_ptr<PublicId> ShardDirectory::MakePublicId() { return std::make_shared<PublicId>(); }

std::shared_ptr<MainGroupNews> ShardDirectory::MakeNews() {
  return std::make_shared<MainGroupNews>();
}

ClusterId GroupClient::PublicCluster(ClusterId configured) const {
  return directory_.public_id().ValueOr(configured);
}

absl::StatusOr<std::string> GroupClient::Propose(Fiber& fiber, std::string command,
                                                 MonoTime deadline, machine::Purpose purpose) {
  std::optional<PublicId::RunningWrite> write;
  if (purpose != machine::Purpose::kUpkeep) {
    write.emplace(directory_.public_id());
    RETURN_IF_ERROR(CheckServesClients(fiber, directory_.public_id(), deadline));
  }
  return Ask(
      fiber, deadline,
      [command = std::move(command), deadline, purpose](Fiber& serving, Replica& replica) mutable {
        return replica.Propose(serving, std::move(command), deadline, purpose);
      });
}

absl::StatusOr<std::string> GroupClient::Query(Fiber& fiber, std::string request,
                                               Consistency consistency, MonoTime deadline) {
  if (consistency == Consistency::kLinearizable)
    RETURN_IF_ERROR(CheckServesClients(fiber, directory_.public_id(), deadline));
  return Ask(fiber, deadline,
             [request = std::move(request), consistency, deadline,
              &slot = directory_.slot(directory_.ShardOf(group_))](
                 Fiber& serving, Replica& replica) -> absl::StatusOr<std::string> {
               if (consistency != Consistency::kLinearizable) {
                 RETURN_IF_ERROR(slot.CheckNotSetBack(replica));
               }
               return replica.Query(serving, request, consistency, deadline);
             });
}

absl::Status GroupClient::CatchUp(Fiber& fiber, MonoTime deadline, Duration max_staleness) {
  RETURN_IF_ERROR(CheckServesClients(fiber, directory_.public_id(), deadline));
  return Ask(fiber, deadline, [deadline, max_staleness](Fiber& serving, Replica& replica) {
    return replica.CatchUp(serving, deadline, max_staleness);
  });
}

absl::StatusOr<raft::Index> GroupClient::AwaitApplied(Fiber& fiber, raft::Index at_least,
                                                      MonoTime deadline) {
  return Ask(fiber, deadline,
             [at_least, deadline](Fiber& serving, Replica& replica) -> absl::StatusOr<raft::Index> {
               if (replica.AwaitApplied(serving, at_least, deadline))
                 return replica.status().applied;
               return absl::DeadlineExceededError("nothing new was applied");
             });
}

absl::StatusOr<ReplicaStatus> GroupClient::Status(Fiber& fiber, MonoTime deadline) {
  // A client thread asks only to learn whether its streams may go on.
  if (!is_on_shard() && directory_.public_id().gives_way())
    return GivingWayError(directory_.public_id());
  return Ask(fiber, deadline, [](Fiber&, Replica& replica) { return replica.status(); });
}

absl::StatusOr<raft::Term> GroupClient::Term(Fiber& fiber, MonoTime deadline) {
  return Ask(fiber, deadline, [](Fiber&, Replica& replica) { return replica.raft().term(); });
}

absl::StatusOr<raft::Term> GroupClient::TermOfAnswers(Fiber& fiber, MonoTime deadline) {
  if (answered_term_) return *answered_term_;
  return Term(fiber, deadline);
}

absl::StatusOr<uint64_t> GroupClient::StoreBytes(Fiber& fiber, MonoTime deadline) {
  return Ask(fiber, deadline, [](Fiber&, Replica& replica) { return replica.store_bytes(); });
}

absl::StatusOr<uint64_t> GroupClient::StoreLiveBytes(Fiber& fiber, MonoTime deadline) {
  return Ask(fiber, deadline, [](Fiber&, Replica& replica) { return replica.store_live_bytes(); });
}

absl::Status GroupClient::StartCompaction(Fiber& fiber, MonoTime deadline) {
  return Ask(fiber, deadline, [](Fiber&, Replica& replica) { return replica.StartCompaction(); });
}

namespace {

absl::Status AgreeOnSchemes(Fiber& fiber, Replica& replica, MonoTime deadline) {
  absl::Status agreed = replica.EnsureAgreed(fiber, wire::kSmallResultsVersion, deadline);
  // Services report FAILED_PRECONDITION as "no leader".
  if (!absl::IsFailedPrecondition(agreed)) return agreed;
  return absl::InvalidArgumentError(
      absl::StrCat("mixing http and https peers needs newer members: ", agreed.message()));
}

}  // namespace

absl::StatusOr<MemberRefusal> GroupClient::ChangeMembers(Fiber& fiber, MemberChange change,
                                                         MonoTime deadline) {
  const absl::string_view scheme =
      directory_.slot(environment_.shard).has_peer_tls ? kHttps : kHttp;
  return Ask(fiber, deadline,
             [change = std::move(change), scheme, deadline](
                 Fiber& serving, Replica& replica) mutable -> absl::StatusOr<MemberRefusal> {
               if (replica.is_hosted()) return replica.ChangeMembers(serving, change, deadline);
               // SettleSchemes copies addresses from the list, which must not be stale.
               if (NamesScheme(change)) RETURN_IF_ERROR(replica.CatchUp(serving, deadline));
               SettleSchemes(*replica.members(), scheme, change);
               if (NamesScheme(change)) RETURN_IF_ERROR(AgreeOnSchemes(serving, replica, deadline));
               return replica.ChangeMembers(serving, change, deadline);
             });
}

bool GroupClient::AwaitPlace(Fiber& fiber, NodeId node, Replica::Place place, MonoTime deadline) {
  const absl::StatusOr<bool> there =
      Ask(fiber, deadline, [node, place, deadline](Fiber& serving, Replica& replica) {
        return replica.AwaitPlace(serving, node, place, deadline);
      });
  return there.ok() && *there;
}

void GroupClient::AwaitChange(Fiber& fiber, const MemberChange& change, MonoTime deadline) {
  const bool adds_voter =
      std::any_of(change.steps.begin(), change.steps.end(), [](const MemberStep& step) {
        return step.kind == MemberStep::Kind::kAdd && !step.member.is_learner;
      });
  for (const MemberStep& step : change.steps) {
    const NodeId id = step.member.id;
    if (step.kind == MemberStep::Kind::kAdd) {
      AwaitPlace(fiber, id, Replica::Place::kAny, deadline);
    } else if (step.kind == MemberStep::Kind::kRemove && !adds_voter) {
      AwaitPlace(fiber, id, Replica::Place::kNone, deadline);
    } else if (step.kind == MemberStep::Kind::kPromote) {
      AwaitPlace(fiber, id, Replica::Place::kVoter, deadline);
    } else if (step.kind == MemberStep::Kind::kDemote) {
      AwaitPlace(fiber, id, Replica::Place::kLearner, deadline);
    }
  }
}

absl::Status GroupClient::AgreeOn(Fiber& fiber, uint32_t version, MonoTime deadline) {
  RETURN_IF_ERROR(GroupModules::UpgradeSlots(fiber, *this, version, deadline));
  const auto agree = [version, deadline](Fiber& serving, Replica& replica) -> absl::StatusOr<bool> {
    RETURN_IF_ERROR(replica.AgreeOn(serving, version, deadline));
    return replica.is_hosted();
  };
  ASSIGN_OR_RETURN(const bool is_hosted, Ask(fiber, deadline, agree));
  if (is_hosted || version < wire::kStateReportsVersion) return absl::OkStatus();
  return FinishUpgradeOfOthers(fiber, deadline);
}

absl::Status GroupClient::EnsureAgreed(Fiber& fiber, uint32_t version, MonoTime deadline) {
  return Ask(fiber, deadline, [version, deadline](Fiber& serving, Replica& replica) {
    return replica.EnsureAgreed(serving, version, deadline);
  });
}

absl::Status GroupClient::TransferLeadership(Fiber& fiber, NodeId target, MonoTime deadline) {
  return Ask(fiber, deadline, [target, deadline](Fiber& serving, Replica& replica) {
    return replica.TransferLeadership(serving, target, deadline);
  });
}

absl::StatusOr<std::shared_ptr<const MemberList>> GroupClient::Members(Fiber& fiber,
                                                                       MonoTime deadline) {
  return Ask(fiber, deadline, [](Fiber&, Replica& replica) { return replica.members(); });
}

template <typename T>
absl::StatusOr<std::vector<T>> GroupClient::FromAllShards(Fiber& fiber, MonoTime deadline,
                                                          T (*read)(ShardDirectory&, ShardId)) {
  struct Answers {
    std::vector<T> values;
    uint32_t missing = 0;
    fiber::Event done;
  };
  auto answers = std::make_shared<Answers>();
  const uint32_t shards = directory_.shard_count();
  const ShardId asker = environment_.shard;
  answers->values.resize(shards);
  answers->values[asker.value()] = read(directory_, asker);
  answers->missing = shards - 1;
  for (uint32_t i = 0; i < shards; ++i) {
    const ShardId shard(i);
    if (shard == asker) continue;
    environment_.mailbox.Post(shard, [&directory = directory_, shard, asker, answers, read] {
      // Nobody to tell through: the asker's deadline ends it.
      Shard* there = directory.slot(shard).shard;
      if (there == nullptr) return;
      there->environment().mailbox.Post(asker,
                                        [shard, answers, value = read(directory, shard)]() mutable {
                                          answers->values[shard.value()] = std::move(value);
                                          if (--answers->missing == 0) answers->done.Set();
                                        });
    });
  }
  if (environment_.fault_points.Fire(kGroupCallFails) ||
      (answers->missing > 0 && !answers->done.Wait(fiber, deadline))) {
    return absl::DeadlineExceededError("a shard did not answer in time");
  }
  return std::move(answers->values);
}

absl::StatusOr<std::vector<StorageCounts>> GroupClient::Storage(Fiber& fiber, MonoTime deadline) {
  return FromAllShards<StorageCounts>(
      fiber, deadline,
      [](ShardDirectory& directory, ShardId shard) { return directory.storage(shard); });
}

absl::StatusOr<std::vector<HostedGroup>> GroupClient::Hosted(Fiber& fiber, MonoTime deadline) {
  using Groups = std::vector<HostedGroup>;
  if (directory_.slot(environment_.shard).shard == nullptr) return NotUp(group_);
  ASSIGN_OR_RETURN(const std::vector<Groups> shards,
                   FromAllShards<Groups>(fiber, deadline, [](ShardDirectory& all, ShardId shard) {
                     return all.slot(shard).shard->hosted().groups();
                   }));
  Groups groups;
  for (const Groups& some : shards) groups.insert(groups.end(), some.begin(), some.end());
  return groups;
}

absl::Status GroupClient::FinishUpgradeOfOthers(Fiber& fiber, MonoTime deadline) {
  const auto finish = [deadline](Fiber& serving, Replica& replica) {
    return replica.FinishUpgrade(serving, deadline);
  };
  return AskOthers(fiber, deadline, finish);
}

absl::Status GroupClient::AcceptClock(Fiber& fiber, MonoTime deadline) {
  RETURN_IF_ERROR(CatchUp(fiber, deadline));
  ASSIGN_OR_RETURN(const ReplicaStatus status, Status(fiber, deadline));
  if (status.agreed_version < kGroupTimeVersion ||
      status.machine_version < status.highest_machine_version) {
    return absl::FailedPreconditionError(
        "older programs cannot follow a time that goes back: upgrade all members and run "
        "`lockstep upgrade finish` first");
  }
  const auto take = [deadline](Fiber& serving, Replica& replica) {
    return replica.AcceptClock(serving, deadline);
  };
  RETURN_IF_ERROR(Ask(fiber, deadline, take));
  return AskOthers(fiber, deadline, take);
}

absl::Status GroupClient::AskOthers(Fiber& fiber, MonoTime deadline,
                                    const std::function<absl::Status(Fiber&, Replica&)>& question) {
  constexpr limits::Tunable<size_t> kGroupsAtOnce{"node.upgraded_groups_at_once", 64, 1, 3};
  using Ids = std::vector<GroupId>;
  if (directory_.slot(environment_.shard).shard == nullptr) return NotUp(group_);
  const auto list = [](ShardDirectory& all, ShardId id) { return all.slot(id).shard->group_ids(); };
  ASSIGN_OR_RETURN(const std::vector<Ids> shards, FromAllShards<Ids>(fiber, deadline, list));
  absl::Status failure;
  fiber::WaitQueue ended;
  fiber::Scope scope(environment_.scheduler);
  for (const Ids& ids : shards) {
    for (const GroupId id : ids) {
      if (id == group_) continue;
      while (scope.size() >= kGroupsAtOnce()) ended.Wait(fiber);
      scope.Spawn("group.upgrade", [&, id](Fiber& asking) {
        const absl::Status status =
            Of(id).Ask(asking, deadline, [question](Fiber& serving, Replica& replica) {
              // The nodes that now have the group bring it up to date.
              return replica.is_dormant() ? absl::OkStatus() : question(serving, replica);
            });
        failure.Update({status.code(), absl::StrCat("group ", id.value(), ": ", status.message())});
        ended.WakeAll();
      });
    }
  }
  while (scope.size() > 0) ended.Wait(fiber);
  return failure;
}

absl::StatusOr<ShardCounts> GroupClient::Counts(Fiber& fiber, MonoTime deadline) {
  ASSIGN_OR_RETURN(
      const std::vector<ShardCounts> shards,
      FromAllShards<ShardCounts>(fiber, deadline, [](ShardDirectory& directory, ShardId shard) {
        const Shard* here = directory.slot(shard).shard;
        return here == nullptr ? ShardCounts() : here->counts();
      }));
  ShardCounts sum;
  for (const ShardCounts& one : shards) sum.Add(one);
  return sum;
}

bool GroupClient::AwaitLeader(Fiber& fiber, MonoTime deadline) {
  const absl::StatusOr<bool> known =
      Ask(fiber, deadline, [deadline](Fiber& serving, Replica& replica) {
        return replica.AwaitLeader(serving, deadline);
      });
  return known.ok() && *known;
}

absl::StatusOr<uint64_t> GroupClient::AskLeader(Fiber& fiber, uint64_t count, MonoTime deadline) {
  return Ask(fiber, deadline, [count, deadline](Fiber& serving, Replica& replica) {
    return replica.AskLeader(serving, count, deadline);
  });
}

absl::Status GroupClient::CatchUpWithAccepted(Fiber& fiber, WallTime stamp, MonoTime deadline) {
  RETURN_IF_ERROR(CheckServesClients(fiber, directory_.public_id(), deadline));
  return Ask(fiber, deadline, [stamp, deadline](Fiber& serving, Replica& replica) {
    return replica.CatchUpWithAccepted(serving, stamp, deadline);
  });
}

}  // namespace lockstep::replica
