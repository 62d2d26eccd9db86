#include "sim/cluster/member_operator.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/node/admin_service.h"
#include "framework/node/safety/member_safety.h"

namespace lockstep::sim {
namespace {

using replica::MemberChange;
using replica::MemberList;
using replica::MemberRefusal;

constexpr Duration kAskTimeout = Seconds(2);
// Longer than a message may be under way.
constexpr Duration kUnsure = Seconds(5);
constexpr Duration kIdlePause = Milliseconds(500);
// How old a copy of a disk is when it takes the disk's place.
constexpr Duration kCopyAge = Seconds(3);
// Fewer voters than this lose no disk: the others could not go on.
constexpr size_t kVotersMin = 3;
constexpr size_t kMembersMax = 6;
constexpr uint64_t kNothing = 100;  // what a universe without this disaster draws

}  // namespace

MemberOperator::MemberOperator(World& world, OperatedCluster& cluster, uint32_t nodes,
                               uint32_t spares)
    : world_(world),
      cluster_(cluster),
      next_spare_(uint64_t{nodes} + 1),
      last_spare_(uint64_t{nodes} + spares) {}

uint64_t MemberOperator::Draw(Stream stream, uint64_t bound, uint64_t benign) const {
  return world_.draws().Range(stream, turn_, 0, bound - 1, benign);
}

void MemberOperator::Run(Fiber& fiber, runtime::Environment& environment) {
  fiber::Scope scope(environment.scheduler);
  scope.Spawn("operator.check", [&](Fiber& own) { CheckMembers(own, environment); });
  for (;; ++turn_) {
    const Duration mean = Nanoseconds(
        static_cast<int64_t>(std::max<uint64_t>(1, world_.rates().member_change_every_ns)));
    const Duration wait =
        healed_ ? kIdlePause : world_.draws().Exponential("nemesis.member_wait", turn_, mean);
    // (A replay without this entry waits as well.)
    fiber.SleepFor(std::max<Duration>(wait, Milliseconds(1)));
    const std::shared_ptr<const MemberList> list = cluster_.Members();
    if (list == nullptr) continue;
    if (!RemoveWiped(fiber, environment, *list) && !healed_) Act(fiber, environment, *list);
  }
}

void MemberOperator::CheckMembers(Fiber& fiber, runtime::Environment& environment) {
  for (uint64_t round = 0; !healed_; ++round) {
    fiber.SleepFor(kIdlePause);
    const std::shared_ptr<const MemberList> list = cluster_.Members();
    if (list == nullptr) continue;
    // 0, the benign draw, asks nothing.
    const uint64_t drawn = world_.draws().Range("nemesis.member_checked", round, 0, 1'000'000, 0);
    if (drawn == 0) continue;
    const size_t count = list->members.size();
    const NodeId node = list->members[drawn % count].id;
    edge::GrpcChannel channel(environment.scheduler, environment.network,
                              cluster_.ClientAddressOf(list->members[drawn / count % count].id));
    const edge::Metadata credentials = cluster_.LogIn(fiber, channel);
    const std::function<void()> verify = cluster_.PrepareStopCheck(node);
    const edge::GrpcResult result = channel.Call(fiber, replica::kCheckMemberMethod,
                                                 absl::StrCat("stop ", absl::Hex(node.value())),
                                                 {fiber.now() + kAskTimeout, &credentials});
    if (result.ok() && result.response.empty()) verify();
  }
}

bool MemberOperator::RemoveWiped(Fiber& fiber, runtime::Environment& environment,
                                 const MemberList& list) {
  std::erase_if(wiped_, [&](NodeId node) { return list.FindRemoved(node) != nullptr; });
  MemberChange change;
  for (const replica::Member& member : list.members) {
    // In one change: with a dead voter left, the rest may be refused as unhealthy.
    if (wiped_.contains(member.id) || retired_.contains(member.id))
      AddStep(Kind::kRemove, member.id, change);
  }
  // A node that has restarted may show an older list.
  if (change.steps.empty() && !wiped_.empty()) AddStep(Kind::kRemove, *wiped_.begin(), change);
  if (change.steps.empty()) return false;
  (void)Ask(fiber, environment, list, change);
  return true;
}

NodeId MemberOperator::Pick(const MemberList& list, bool learners) const {
  std::vector<NodeId> fit;
  for (const replica::Member& member : list.members) {
    if (member.is_learner == learners) fit.push_back(member.id);
  }
  if (fit.empty()) return NodeId(0);
  return fit[Draw("nemesis.member_target", 1'000'000, 0) % fit.size()];
}

void MemberOperator::AddStep(Kind kind, NodeId node, MemberChange& change) {
  replica::Member member;
  member.id = node;
  if (kind == Kind::kAdd) member.peers = cluster_.PeerAddressesOf(node);
  marks::Sometimes(kind == Kind::kRemove, {"operator.removal_requested"});
  change.steps.push_back({kind, std::move(member)});
}

bool MemberOperator::AddSpare(bool is_learner, MemberChange& change) {
  if (next_spare_ > last_spare_) return false;
  AddStep(Kind::kAdd, NodeId(next_spare_), change);
  change.steps.back().member.is_learner = is_learner;
  return true;
}

void MemberOperator::Act(Fiber& fiber, runtime::Environment& environment, const MemberList& list) {
  const uint64_t dice = Draw("nemesis.member_change", kNothing, kNothing);
  const NodeId voter = Pick(list, false);
  const NodeId learner = Pick(list, true);
  const bool has_room = list.members.size() < kMembersMax;
  MemberChange change;
  FaultClass fault = FaultClass::kMemberAdded;
  if (dice < 15 && has_room) {
    AddSpare(false, change);
  } else if (dice < 30 && has_room) {
    AddSpare(true, change);
  } else if (dice < 45 && learner != NodeId(0)) {
    AddStep(Kind::kPromote, learner, change);
    // (In the place of another: takes a joint configuration.)
    if (Draw("nemesis.member_swap", 2, 0) == 1) AddStep(Kind::kDemote, voter, change);
    fault = FaultClass::kMemberPromoted;
  } else if (dice < 55) {
    AddStep(Kind::kDemote, voter, change);
    fault = FaultClass::kMemberDemoted;
  } else if (dice < 65) {
    AddStep(Kind::kRemove, voter, change);
    fault = FaultClass::kMemberRemoved;
  } else if (dice < 75) {
    if (AddSpare(false, change)) AddStep(Kind::kRemove, voter, change);
    fault = FaultClass::kMemberReplaced;
  } else if (dice < kNothing) {
    LoseDisk(fiber, list);
  }
  if (change.steps.empty()) return;
  const bool adds = change.steps.front().kind == Kind::kAdd;
  const NodeId added = change.steps.front().member.id;
  if (adds) ++next_spare_;
  if (Ask(fiber, environment, list, change)) world_.CountFault(fault);
  // Whatever the answer was, it may have been granted; it finds out when it asks to join.
  if (adds) cluster_.StartSpare(added);
}

bool MemberOperator::CanLoseOne(MonoTime now) {
  // What was asked for without an answer may still be granted.
  const std::shared_ptr<const MemberList> list = cluster_.Members();
  if (now < unsure_until_ || list == nullptr) return false;
  const auto voters = std::count_if(list->members.begin(), list->members.end(),
                                    [](const replica::Member& m) { return !m.is_learner; });
  return static_cast<size_t>(voters) >= kVotersMin;
}

void MemberOperator::LoseDisk(Fiber& fiber, const MemberList& list) {
  const NodeId node = Pick(list, false);
  const bool goes_back = Draw("nemesis.member_copy", 3, 0) == 1;
  if (goes_back) {
    if (!CanLoseOne(fiber.now())) return;
    cluster_.CopyDisk(node);
    fiber.SleepFor(kCopyAge);
  }
  const bool may_lose = goes_back ? cluster_.MaySetBack(node) : cluster_.MayWipe(node);
  if (healed_ || !CanLoseOne(fiber.now()) || !may_lose) return;
  wiped_.insert(node);
  if (goes_back) {
    cluster_.SetBack(node);
  } else {
    cluster_.Wipe(node);
  }
  world_.CountFault(goes_back ? FaultClass::kDiskSetBack : FaultClass::kDiskWiped);
}

bool MemberOperator::Ask(Fiber& fiber, runtime::Environment& environment, const MemberList& list,
                         const MemberChange& change) {
  const uint64_t asked = Draw("nemesis.member_asked", 1'000'000, 0) % list.members.size();
  edge::GrpcChannel channel(environment.scheduler, environment.network,
                            cluster_.ClientAddressOf(list.members[asked].id));
  edge::Metadata credentials = cluster_.LogIn(fiber, channel);
  // Raft has to stay safe under forced removals too. In the end, lost members must go at any cost.
  if (healed_ || Draw("nemesis.member_guarded", 2, 0) == 0)
    credentials.Add(replica::kRemovalMetadata, replica::kForcedRemoval);
  // A member may leave long before the answer arrives and the change counts as a fault.
  marks::Reach({"operator.change_sent"});
  const edge::GrpcCallOptions options{fiber.now() + kAskTimeout, &credentials};
  const edge::GrpcResult result = channel.Call(fiber, "/lockstep.Group/ChangeMembers",
                                               replica::EncodeMemberChange(change), options);
  if (!result.ok()) unsure_until_ = fiber.now() + kUnsure;
  if (!result.ok() || result.response.empty()) return false;
  return replica::DecodeRefusal(std::string_view(result.response).substr(0, 1)) ==
         MemberRefusal::kNone;
}

}  // namespace lockstep::sim
