// What operators and faults do in a GroupTrial.
#include <algorithm>

#include "absl/strings/match.h"
#include "framework/raft/configuration.h"
#include "framework/replica/entry_hold.h"
#include "workloads/replication/group_trial.h"

namespace lockstep::replication {
namespace {

using replica::EntryDecision;
using replica::EntryHold;
using replica::MemberStep;
using replica::Replica;

MonoTime OperatorDeadline(Fiber& fiber) { return fiber.now() + Seconds(3); }

void AcceptRefusedReplay(BareMember& member) {
  constexpr std::string_view kFlag = "--accept-replay ";
  const std::string message(member.ended().message());
  if (!message.contains(kFlag)) return;
  const size_t at = message.find(kFlag) + kFlag.size();
  member.settings().options.replay.accepted = {message.substr(at, message.find(' ', at) - at)};
}

}  // namespace

void GroupTrial::AwaitOff(BareMember& member) {
  member.node().Resume();
  for (int look = 0; look < 30 && !member.is_off(); ++look) group_.world().RunFor(BareGroup::kTick);
  member.node().Kill();
}

// As docs/operations/divergence.md says. REQUIRES: the member is off.
void GroupTrial::Repair(BareMember& member) {
  member.LoseStore();
  member.node().disk().RemoveDirectory("shard-0/outcomes").IgnoreError();
}

void GroupTrial::Halt(BareMember& member) {
  const uint64_t way = trial_.Below(4);
  if (way == 0) member.node().PowerLoss();
  if (way == 1) member.node().Kill();
  member.Stop();
  AwaitOff(member);
}

void GroupTrial::StartAll(BareMember&) {
  for (const NodeId id : started_) {
    BareMember& member = group_.member(id);
    if (!member.is_off()) continue;
    if (!member.ended().ok() && trial_.OneIn(2)) Deploy(member, trial_.Below(kBuilds));
    if (salts_ == Salts::kBySetting && trial_.OneIn(2)) AcceptRefusedReplay(member);
    member.Start();
  }
  group_.world().RunFor(Milliseconds(10));
}

void GroupTrial::Restart(BareMember& member) {
  Halt(member);
  if (trial_.OneIn(4)) Write(group_.member(trial_.OneOf(started_)));
  if (trial_.OneIn(4)) group_.world().RunFor(Milliseconds(500));
  if (!is_guarded_ && trial_.OneIn(2))
    member.settings().options.protocol_version_max =
        trial_.OneIn(4) ? wire::kHostedGroupsVersion : wire::kProtocolVersion;
  if (!trial_.OneIn(3)) Deploy(member, trial_.Below(kBuilds));
  if (!is_guarded_ && trial_.OneIn(2)) {
    was_injected_[member.id()] = true;
    if (trial_.OneIn(2)) {
      member.settings().store_calls.good_calls = static_cast<int64_t>(trial_.Below(20));
    } else {
      member.disk().FailAfter(static_cast<int64_t>(trial_.Below(70)));
    }
  }
  member.Start();
}

// One member after the other, or all that it reaches at once.
void GroupTrial::RollOut(BareMember&) {
  const uint64_t build = trial_.Below(kBuilds);
  const bool is_at_once = trial_.OneIn(2);
  for (const NodeId id : started_) {
    if (trial_.OneIn(5)) continue;
    BareMember& member = group_.member(id);
    Halt(member);
    Deploy(member, build);
    if (is_at_once) continue;
    member.Start();
    group_.world().RunFor(Milliseconds(600));
    Write(member);
  }
  StartAll(group_.members().front());
}

// The others may refuse to replay what the member has missed, and it must not decide that anew.
// If it is a learner, the voters miss a command instead, and must not decide that anew either.
void GroupTrial::RollOutPastLaggard(BareMember& member) {
  const Replica* const replica = member.replica();
  if (replica != nullptr && raft::IsLearner(replica->raft().configuration(), replica->id())) {
    has_malformed_rows_ = true;
    for (BareMember& other : group_.members())
      other.settings().conditions.has_malformed_row |= &other != &member;
    Propose(member, NewCommand(Link::kSalted), Seconds(1));
    // Only the next leader may tell the learner that it is committed.
    group_.world().RunFor(Seconds(3));
  } else {
    Halt(member);
    group_.world().RunFor(Seconds(1));
    for (BareMember& other : group_.members())
      Propose(other, NewCommand(Link::kSalted), Seconds(1));
  }
  group_.world().RunFor(Milliseconds(20));
  const uint64_t build = trial_.Below(kBuilds);
  for (BareMember& one : group_.members()) {
    one.node().Kill();
    Deploy(one, build);
  }
  StartAll(member);
  group_.world().RunFor(Seconds(2));
}

// The replica must refuse to open, and a correct start must work afterwards.
void GroupTrial::StartMistakenly(BareMember& member) {
  Halt(member);
  BareSettings& settings = member.settings();
  const uint64_t mistake = trial_.Below(3);
  bool is_wrong = mistake == 0;
  if (mistake == 0) settings.options.skip_entries = {"3:x"};
  // The log is a copy from before the state, or of another history.
  settings.edit_log = [&](replica::RecoveredGroup& log, const raft::SnapshotMeta& stored) {
    const size_t applied = stored.index - std::min(stored.index, log.snapshot.index);
    if (is_wrong || applied == 0 || applied > log.entries.size() || log.hard_state.abstains) return;
    is_wrong = true;
    log.entries.resize(mistake == 1 ? applied - 1 : applied);
    if (mistake == 2) ++log.entries.back().term;
  };
  member.Start();
  group_.world().RunFor(Milliseconds(100));
  trial_.Expect(!is_wrong || member.replica() == nullptr, "mistake ", mistake, " is not refused");
  if (member.replica() == nullptr) member.node().Kill();
  settings.options.skip_entries.clear();
  settings.edit_log = nullptr;
}

void GroupTrial::Upgrade(BareMember& member) {
  const uint64_t kind = trial_.Below(4);
  const auto version =
      static_cast<uint32_t>(trial_.OneIn(2) ? wire::kProtocolVersion : trial_.Below(11));
  member.Spawn([this, kind, version](Fiber& fiber, Replica& replica) {
    if (kind == 0) {
      const absl::Status agreed = replica.AgreeOn(fiber, version, OperatorDeadline(fiber));
      const bool is_known = version >= wire::kAgreeingVersion && version <= wire::kProtocolVersion;
      trial_.Expect(is_known ? !agreed.ok() || replica.agreed_version() >= version
                             : absl::IsInvalidArgument(agreed),
                    "an agreement on version ", version, " ends with ", agreed.ToString());
    } else if (kind == 1) {
      replica.AcceptClock(fiber, OperatorDeadline(fiber)).IgnoreError();
    } else {
      const uint32_t before = replica.status().machine_version;
      if (!replica.FinishUpgrade(fiber, OperatorDeadline(fiber)).ok()) return;
      const uint32_t after = replica.status().machine_version;
      trial_.Expect(after == replica.machine().HighestMachineVersion(),
                    "an upgrade ends below the program's version");
      // The group's first proposal raises it too, and a slot may follow its main group.
      trial_.Expect(!has_slots_ || is_hosted_ || after <= std::max(before, first_version_),
                    "one group of slots is raised alone");
    }
  });
}

// Often twice in a row, so that both changes wait behind an entry.
void GroupTrial::ChangeMembers(BareMember& member) {
  BareMember* const leader = group_.leader();
  for (uint64_t count = 1 + trial_.Below(2); count > 0; --count) {
    BareMember& target = trial_.OneOf(group_.members());
    MemberStep step{trial_.OneIn(2) ? MemberStep::Kind::kPromote : MemberStep::Kind::kDemote, {}};
    step.member.id = target.id();
    const replica::MemberList* const list = leader != nullptr && leader->replica() != nullptr
                                                ? leader->replica()->members().get()
                                                : nullptr;
    if (list != nullptr && list->FindAny(target.id()) == nullptr) {
      step.kind = MemberStep::Kind::kAdd;
      step.member.peers = {absl::StrCat("b", target.id().value(), ":1")};
      step.member.is_learner = trial_.OneIn(2);
      if (started_.insert(target.id()).second) {
        Deploy(target, trial_.Below(kBuilds));
        target.Start();
      }
    } else if (trial_.OneIn(12)) {
      step.kind = MemberStep::Kind::kRemove;
    }
    member.Spawn([this, step](Fiber& fiber, Replica& replica) {
      const auto refusal = replica.ChangeMembers(fiber, {{step}}, OperatorDeadline(fiber));
      if (refusal.ok() && *refusal == replica::MemberRefusal::kNone &&
          step.kind == MemberStep::Kind::kRemove)
        removed_.insert(step.member.id);
    });
    group_.world().RunFor(Milliseconds(static_cast<int64_t>(trial_.Below(150))));
  }
}

// Begins a move, or ends it as placement.h demands.
void GroupTrial::Move(BareMember& member) {
  member.Spawn([this](Fiber& fiber, Replica& replica) {
    trial_.ExpectCode(replica.ChangeMembers(fiber, {}, OperatorDeadline(fiber)).status(),
                      absl::StatusCode::kUnimplemented, "a change of a hosted group's members");
  });
  if (placement_.leaving.empty()) {
    std::set<NodeId> voters;
    for (int count = 0; count < 4; ++count) voters.insert(trial_.OneOf(started_));
    std::ranges::set_difference(placement_.voters, voters, std::back_inserter(placement_.leaving));
    placement_.voters.assign(voters.begin(), voters.end());
    ++placement_.version;
    group_.world().RunFor(Milliseconds(static_cast<int64_t>(trial_.Below(3000))));
  }
  const BareMember* const leader = group_.leader();
  if (leader == nullptr || !leader->replica()->IsPlaced(placement_.version)) return;
  const raft::Configuration& configuration = leader->replica()->raft().configuration();
  trial_.Expect(configuration.voters == placement_.voters && !configuration.joint(),
                "a group counts as placed on other voters");
  const bool have_states = std::ranges::all_of(placement_.voters, [&](NodeId id) {
    const Replica* const replica = group_.member(id).replica();
    return replica != nullptr && replica->CheckReadable().ok() &&
           replica->raft().configuration() == configuration;
  });
  if (!have_states) return;
  placement_.leaving.clear();
  ++placement_.version;
}

void GroupTrial::Transfer(BareMember& member) {
  BareMember* const leader = group_.leader();
  if (leader == nullptr) return;
  leader->Spawn([to = member.id()](Fiber& fiber, Replica& replica) {
    replica.TransferLeadership(fiber, to, OperatorDeadline(fiber)).IgnoreError();
  });
}

// One at which a member is held, or else a recent one.
std::optional<replica::EntryToken> GroupTrial::ChooseEntry(BareMember& leader) {
  for (BareMember& member : group_.members()) {
    if (member.replica() == nullptr || trial_.OneIn(4)) continue;
    if (const auto& held = EntryHold::Of(*member.replica()).held()) return held->entry;
  }
  const raft::Raft& log = leader.replica()->raft();
  const raft::Index index = log.last_index() - std::min(log.last_index().value(), trial_.Below(3));
  if (index < log.first_index()) return std::nullopt;
  const raft::Entry& entry = log.EntryAt(index);
  if (entry.payload == nullptr || trial_.OneIn(8)) return {{common_.group, index, 1}};
  return replica::EntryToken::Of(common_.group, entry);
}

// Nothing unless all members wait for the decision, and one of them has crashed at the entry.
std::optional<EntryDecision> GroupTrial::SafeSkip(const replica::EntryToken& entry) {
  EntryDecision skip{EntryDecision::Verb::kSkip, entry.index, entry.checksum};
  for (const NodeId id : started_) {
    Replica* const replica = group_.member(id).replica();
    if (replica == nullptr) return std::nullopt;
    const replica::EntryView view = EntryHold::Of(*replica).ViewOf(entry);
    if (view.has_begun) return std::nullopt;
    if (view.is_dormant) continue;
    if (view.prepared_at == raft::Index(0)) return std::nullopt;
    if (skip.prepared_at != raft::Index(0) && skip.prepared_at != view.prepared_at)
      return std::nullopt;
    skip.prepared_at = view.prepared_at;
    if (view.has_crashed)
      skip.culprit = view.handler != 0 && trial_.OneIn(2) ? view.handler : view.call;
  }
  if (skip.culprit == 0 || ledger_.IsVisible(entry.index)) return std::nullopt;
  return skip;
}

// Any step of `lockstep entry`, in any order. Only a skip needs care.
void GroupTrial::Decide(BareMember& member) {
  using enum EntryDecision::Verb;
  BareMember* const leader = group_.leader();
  const std::optional<replica::EntryToken> entry = leader ? ChooseEntry(*leader) : std::nullopt;
  if (!entry) return;
  if (trial_.OneIn(5)) return EndHold(member);
  constexpr std::array kVerbs = {kPrepare, kPrepare, kPrepare, kAbort, kLift, kSkip};
  EntryDecision decision{trial_.OneOf(kVerbs), entry->index, entry->checksum};
  // Such a skip has no kPrepare, and must be refused.
  const std::array unprepared = {entry->index, entry->index + 1000, entry->index + 1};
  decision.prepared_at = trial_.OneOf(unprepared);
  const raft::Raft& log = leader->replica()->raft();
  const raft::Index next = entry->index + 1;
  if (next < log.first_index() || next > log.last_index() ||
      replica::DecisionIn(log.EntryAt(next).payload))
    decision.prepared_at = entry->index;
  const std::optional<EntryDecision> skip = SafeSkip(*entry);
  if (skip && !trial_.OneIn(4)) decision = *skip;
  leader->Spawn([this, decision, skip](Fiber& fiber, Replica& replica) {
    const auto decided = EntryHold::Of(replica).Decide(fiber, decision, OperatorDeadline(fiber));
    trial_.Expect(decision.verb != kSkip || decision == skip || !decided.ok(),
                  "an entry is skipped although its replicas were not asked");
  });
  if (member.replica() == nullptr) return;
  const replica::EntryView applier = EntryHold::Of(*member.replica()).ViewOf(*entry);
  if (!applier.has_applied || !applier.is_serving) return;
  trial_.OneOf(group_.members()).Spawn([=, from = member.id()](Fiber&, Replica& replica) {
    if (replica.raft().commit() >= applier.last_skip)
      EntryHold::Of(replica).FetchStateOf(from, *entry);
  });
}

// As `lockstep entry retry`.
void GroupTrial::EndHold(BareMember& member) {
  if (member.replica() == nullptr || !EntryHold::Of(*member.replica()).held()) return;
  const replica::EntryToken entry = EntryHold::Of(*member.replica()).held()->entry;
  member.Spawn([entry](Fiber& fiber, Replica& replica) {
    EntryHold::Of(replica).Retry(fiber, entry, OperatorDeadline(fiber)).IgnoreError();
  });
  if (BareMember* const leader = group_.leader()) {
    leader->Spawn([entry](Fiber& fiber, Replica& replica) {
      const EntryDecision abort{EntryDecision::Verb::kAbort, entry.index, entry.checksum};
      EntryHold::Of(replica).Decide(fiber, abort, OperatorDeadline(fiber)).IgnoreError();
    });
  }
}

void GroupTrial::DisturbPaths(BareMember& member) {
  if (trial_.OneIn(2)) group_.HealPaths();
  const uint64_t kind = trial_.Below(6);
  const bool hits_all = trial_.OneIn(2);
  for (BareMember& other : group_.members()) {
    if (!hits_all && trial_.OneIn(2)) continue;
    BareGroup::Path& out = group_.path(member.id(), other.id());
    BareGroup::Path& in = group_.path(other.id(), member.id());
    if (kind == 0 || kind == 1) out.is_cut = in.is_cut = true;
    if (kind == 2) (hits_all ? in : out).loses_all = true;
    if (kind == 3) (hits_all ? in : out).delay = Milliseconds(300);
  }
}

void GroupTrial::DisturbStorage(BareMember& member) {
  BareSettings& settings = member.settings();
  sim::SimDiskCore& disk = member.node().disk();
  const uint64_t kind = trial_.Below(6);
  settings.compaction_pause = kind == 0 ? Seconds(20) : BareSettings().compaction_pause;
  settings.store_lacks_space = kind == 1;
  was_injected_[member.id()] |= kind == 1;
  if (kind == 2)
    disk.Hang(group_.world().now() + Milliseconds(static_cast<int64_t>(trial_.Below(7000))));
  // A journal that cannot be written gives up the promise about other builds.
  if (is_guarded_) return;
  was_injected_[member.id()] = true;
  disk.set_capacity(kind == 3 || (kind == 1 && trial_.OneIn(2))
                        ? disk.used_bytes()
                        : group_.world().rates().capacity_bytes);
  if (kind == 4) settings.store_calls.good_calls = static_cast<int64_t>(trial_.Below(10));
  if (kind == 5 || kind == 1) member.disk().FailAfter(static_cast<int64_t>(trial_.Below(20)));
}

void GroupTrial::DisturbState(BareMember& member) {
  const uint64_t kind = trial_.Below(6);
  if (kind < 3) {
    has_malformed_rows_ = true;
    member.settings().conditions.has_malformed_row = kind < 2;
    for (BareMember& one : group_.members()) one.settings().spoils_snapshots = kind == 1;
    return Write(member);
  }
  // One member may lose data while two other voters have theirs.
  const BareMember* const leader = group_.leader();
  const auto is_intact = [&](NodeId id) {
    const Replica* const replica = group_.member(id).replica();
    return id != member.id() && replica != nullptr && replica->CheckReadable().ok();
  };
  if (leader == nullptr || (has_lost_data_ && is_one_history()) ||
      std::ranges::count_if(leader->replica()->raft().configuration().voters, is_intact) < 2)
    return;
  has_lost_data_ = true;
  Halt(member);
  sim::SimDiskCore& disk = member.node().disk();
  if (kind == 3) {
    member.LoseStore();
  } else if (!is_one_history()) {
    Repair(member);
    Deploy(member, 0);
  } else {
    std::vector<sim::SimDiskCore::DamageSite> sites = disk.DamageSites();
    std::erase_if(sites, [](const auto& site) { return !site.path.ends_with(".log"); });
    if (sites.empty()) return;
    const sim::SimDiskCore::DamageSite& site = trial_.OneOf(sites);
    disk.Spoil(site.path, trial_.Below(site.end), sim::SimDiskCore::Damage::kFlipBit, 0);
  }
  member.Start();
}

void GroupTrial::DisturbNode(BareMember& member) {
  ChainConditions& conditions = member.settings().conditions;
  const bool watches_rivals = member.settings().options.gives_way != nullptr;
  const uint64_t kind = trial_.Below(6);
  conditions.gives_way = watches_rivals && kind == 0;
  conditions.looks_for_rivals = watches_rivals && kind == 1;
  if (kind == 2) {
    const Duration offset = Seconds(2000 * (static_cast<int64_t>(trial_.Below(3)) - 1));
    for (BareMember& one : group_.members()) one.settings().wall_offset = offset;
  }
  if (kind > 2) member.node().Pause(Milliseconds(static_cast<int64_t>(trial_.Below(15'000))));
}

}  // namespace lockstep::replication
