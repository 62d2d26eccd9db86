#include "framework/node/safety/rival_watch.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/parallel.h"
#include "framework/machine/machine_version.h"
#include "framework/members/keys.h"
#include "framework/members/peer_address.h"
#include "framework/node/backup/history_calls.h"
#include "framework/node/peers/node_methods.h"
#include "framework/node/peers/report_request.h"
#include "framework/node/public_id.h"
#include "framework/node/safety/gave_way_file.h"

namespace lockstep::replica {
namespace {

constexpr Duration kRivalPause = Milliseconds(500);
constexpr Duration kRivalTimeout = Seconds(1);
// Bridges a lost answer, or a restart of the rival.
constexpr Duration kRivalMemory = Seconds(5);
constexpr Duration kRivalSearchPause = Seconds(2);
constexpr int kRoundsToEstablish = 4;
// A rival at the address of an absent member has refused this node's hello by then.
constexpr Duration kAbsentMemberTimeout = Seconds(2);

bool ListsAddress(const MemberList& list, const runtime::Address& address) {
  return std::ranges::any_of(list.members, [&](const Member& member) {
    return !member.peers.empty() && IsSameSocket(member.peers.front(), address);
  });
}

bool HearsAllMembers(const NodeMembers& members, NodeCalls& calls) {
  return std::ranges::all_of(members.list()->members, [&](const Member& member) {
    return member.id == members.self().node || calls.VersionOf(member.id) > 0;
  });
}

absl::StatusOr<HistoryReport::Group> ReportLineage(Fiber& fiber, Replica& replica) {
  // Such a group, like the system group, writes at every start without any client.
  if (replica.office() != nullptr) return absl::NotFoundError("its writes do not count");
  RETURN_IF_ERROR(replica.CheckReadable());
  const auto view = replica.Snapshot();
  ASSIGN_OR_RETURN(const auto row, view->Get(fiber, machine::Column::kSystem, kAppliedKey));
  if (!row) return absl::UnavailableError("nothing is applied yet");
  ASSIGN_OR_RETURN(const raft::SnapshotMeta applied, wire::DecodeSnapshotMeta(*row));
  ASSIGN_OR_RETURN(Lineage lineage, ReadLineage(fiber, *view));
  return HistoryReport::Group{applied.index,
                              {applied.timestamp_ns},
                              std::move(lineage),
                              machine::ReadMachineVersion(fiber, *view).value_or(0)};
}

}  // namespace

absl::Status RivalWatch::Load(Fiber& fiber) {
  ASSIGN_OR_RETURN(Rivalry stored, ReadGaveWay(fiber, environment_.disk));
  is_stored_ = stored.is_superseded;
  SetFinding(std::move(stored));
  return absl::OkStatus();
}

void RivalWatch::Run(Fiber& fiber) {
  const NodeCalls::Handler note = [this](Fiber&, std::string address, MonoTime) {
    if (suspects_.size() < kHostingMembersMax) suspects_.insert(std::move(address));
    return std::string();
  };
  PeerAdmission& peers = admission();
  peers.SetReporter([this](Fiber& own) { return EncodeHistoryReport(ReportSelf(own)); });
  const absl::Cleanup unset = [&] { peers.SetReporter(nullptr); };
  fiber::Scope scope(environment_.scheduler);
  scope.Spawn("rivals.hear",
              [&](Fiber& own) { first_.node_calls().Serve(own, kRivalMethod, note); });
  const MonoTime started = fiber.now();
  // Running peers dial within this time, so the first round knows of them.
  fiber.SleepFor(kRivalPause / 2);
  for (;; fiber.SleepFor(kRivalPause)) {
    if (served_rounds_ < kRoundsToEstablish) NoteOwnState(fiber);
    const bool knows_suspects =
        fiber.now() - started >= kAbsentMemberTimeout ||
        (served_rounds_ > 0 && HearsAllMembers(peers.members(), first_.node_calls()));
    RunRound(fiber);
    // Beside a rival, the verdict can change while either side replays its log.
    const bool has_verdict = has_yielded_ || served_rounds_ >= kRoundsToEstablish;
    if (finding_.problem.empty() ? knows_suspects : has_verdict) public_id_.SetLookedForRivals();
    has_looked_.Set();
    SyncWithFile(fiber);
    // An outage of the newer cluster must not hand its clients to this one.
    if (finding_.is_superseded || fiber.now() - found_at_ <= kRivalMemory) continue;
    SetFinding({});
    rivals_.clear();
  }
}

absl::Status RivalWatch::Check(Fiber& fiber) {
  if (is_auto() && !has_looked_.Wait(fiber, fiber.now() + kRivalTimeout))
    return absl::UnavailableError("this node is looking for other clusters");
  if (finding_.yields) return absl::FailedPreconditionError(finding_.Describe());
  return is_auto() ? absl::OkStatus() : absl::NotFoundError("no rival");
}

void RivalWatch::NoteOwnState(Fiber& fiber) {
  const MonoTime deadline = fiber.now() + kRivalTimeout;
  const auto history = HistoryOf(fiber, first_, deadline);
  const auto status = first_.Status(fiber, deadline);
  if (!history.ok() || !status.ok()) return;
  is_restored_ = history->is_restored();
  const bool serves = status->leader != NodeId() && status->applied > raft::Index();
  if (serves && !has_yielded_) ++served_rounds_;
}

HistoryReport RivalWatch::ReportSelf(Fiber& fiber) {
  HistoryReport report;
  const NodeMembers& members = admission().members();
  report.cluster = {members.self().cluster, *members.list()};
  report.tag = members.history();
  report.is_restored = is_restored_;
  report.is_established = served_rounds_ >= kRoundsToEstablish;
  report.first_group = options_.group;
  const MonoTime deadline = fiber.now() + kRivalTimeout / 2;
  const auto status = first_.Status(fiber, deadline);
  report.has_leader = status.ok() && status->leader != NodeId();
  std::vector<GroupId> ids = {options_.group};
  ids.insert(ids.end(), options_.more_groups.begin(), options_.more_groups.end());
  for (const GroupOptions& one : options_.groups) ids.push_back(one.group);
  if (const auto hosted = first_.Hosted(fiber, deadline); hosted.ok()) {
    for (const HostedGroup& one : *hosted) ids.push_back(one.group);
  }
  for (const GroupId id : ids) {
    auto group = first_.Of(id).Ask(fiber, deadline, &ReportLineage);
    if (group.ok()) report.groups[id] = *std::move(group);
    fiber.Yield();
  }
  return report;
}

RivalWatch::Addresses RivalWatch::TakeSuspects(MonoTime now) {
  const NodeMembers& members = admission().members();
  const MemberList& list = *members.list();
  Addresses addresses = std::exchange(suspects_, {});
  addresses.merge(first_.local().shard->TakeStrangers());
  addresses.insert(rivals_.begin(), rivals_.end());
  // Two restored or forced clusters do not list each other, so neither dials.
  if (is_auto() && !IsAutoCreated({members.self().cluster, list})) {
    for (const runtime::Address& address : options_.bootstrap_peers) {
      if (!ListsAddress(list, address)) addresses.insert(address);
    }
  }
  if (!is_restored_ || now < next_search_) return addresses;
  next_search_ = now + kRivalSearchPause;
  for (const RemovedMember& removed : list.removed) {
    const std::vector<runtime::Address>& peers = removed.member.peers;
    if (!peers.empty() && !ListsAddress(list, peers.front())) addresses.insert(peers.front());
  }
  return addresses;
}

void RivalWatch::RunRound(Fiber& fiber) {
  const Reports suspects = Ask(fiber, TakeSuspects(fiber.now()));
  if (suspects.empty()) return;
  Reports answers = suspects;
  const RivalSide own = Survey(fiber, ReportSelf(fiber), answers);
  Rivalry worst;
  runtime::Address worst_address;
  Addresses judged;
  for (const auto& [address, report] : suspects) {
    if (judged.contains(address) || own.report.IsOfSameHistory(report)) continue;
    const RivalSide other = Survey(fiber, report, answers);
    judged.insert(other.running.begin(), other.running.end());
    if (!Overlap(own, other)) continue;
    if (rivals_.size() < kHostingMembersMax) rivals_.insert(address);
    Rivalry one = JudgeRivalry(own, other, is_auto());
    const bool may_overrule =
        one.is_superseded || (one.is_conclusive && one.rival == finding_.rival);
    if (finding_.is_superseded && !may_overrule) continue;
    if (std::tie(one.is_superseded, one.yields, one.fails_health) <
        std::tie(worst.is_superseded, worst.yields, worst.fails_health))
      continue;
    worst = std::move(one);
    worst_address = address;
  }
  if (worst.problem.empty()) return;
  Publish(fiber, std::move(worst), worst_address);
}

RivalWatch::Reports RivalWatch::Ask(Fiber& fiber, const Addresses& addresses) {
  Reports answers;
  if (addresses.empty()) return answers;
  const std::vector<runtime::Address> all(addresses.begin(), addresses.end());
  fiber::RunInParallel(fiber, "rivals.ask", all.size(), [&](Fiber& own, size_t i) {
    const auto bytes = AskForReport(own, environment_.network, all[i], own.now() + kRivalTimeout);
    if (!bytes.ok()) return;
    auto report = DecodeHistoryReport(*bytes);
    if (report.ok()) answers[all[i]] = *std::move(report);
  });
  return answers;
}

// Asks all members of that cluster, because one of them may lag or lack partitions.
RivalSide RivalWatch::Survey(Fiber& fiber, HistoryReport known, Reports& answers) {
  Addresses unasked;
  for (const Member& member : known.cluster.list.members) {
    if (member.peers.empty() || answers.contains(member.peers.front())) continue;
    if (unasked.size() < kHostingMembersMax) unasked.insert(member.peers.front());
  }
  answers.merge(Ask(fiber, unasked));
  RivalSide side{std::move(known), {}};
  for (const auto& [address, report] : answers) {
    // A node without a history fits both sides, and must not adopt the tag of either.
    if (!side.report.IsOfSameHistory(report) || (side.report.tag == 0 && report.tag != 0)) continue;
    side.report.Merge(report);
    side.running.insert(address);
  }
  return side;
}

// An unrelated cluster that is reached through a stale DNS record lists other names. A copy that
// was forced on another machine does not run at the address that it lists.
bool RivalWatch::Overlap(const RivalSide& own, const RivalSide& other) const {
  const MemberList& theirs = other.report.cluster.list;
  const auto is_ours = [&](const Member& member) { return own.RunsAt(member); };
  const auto is_claimed = [&](const auto& address) { return ListsAddress(theirs, address); };
  const auto is_taken = [&](const Member& member) {
    return member.id != environment_.node && other.RunsAt(member) && is_claimed(member.peers[0]);
  };
  return std::ranges::any_of(theirs.members, is_ours) ||
         std::ranges::any_of(own.report.cluster.list.members, is_taken) ||
         std::ranges::any_of(options_.bootstrap_peers, is_claimed) ||
         (HaveCommonAncestor(own.report, other.report) &&
          std::ranges::any_of(theirs.removed, is_ours, &RemovedMember::member));
}

void RivalWatch::SetFinding(Rivalry finding) {
  const bool is_news = finding_.problem.empty() || finding.yields != finding_.yields;
  finding_ = std::move(finding);
  has_yielded_ |= finding_.yields;
  public_id_.SetGivesWay(finding_.yields);
  if (is_news && !finding_.problem.empty()) {
    environment_.trace.Emit(runtime::TraceLevel::kError, "bootstrap.second_cluster",
                            {{"reason", finding_.Describe()}});
  }
}

// After a failure of the disk, the next round tries again.
void RivalWatch::SyncWithFile(Fiber& fiber, absl::FunctionRef<void()> change) {
  file_turn_.Acquire(fiber, kNoDeadline);
  const absl::Cleanup release = [this] { file_turn_.Release(); };
  runtime::Disk& disk = environment_.disk;
  // An operator chooses this side by deleting the file. A rival that still runs renews the finding.
  if (is_stored_ && !disk.Exists(fiber, kGaveWayPath).value_or(true)) {
    finding_.is_superseded = false;
    is_stored_ = !RemoveGaveWay(fiber, disk).ok();
  }
  change();
  if (is_stored_ == finding_.is_superseded) return;
  const bool stores = finding_.is_superseded;
  const absl::Status changed =
      stores ? WriteGaveWay(fiber, disk, finding_) : RemoveGaveWay(fiber, disk);
  if (changed.ok()) is_stored_ = stores;
}

absl::Status RivalWatch::GiveWay(Fiber& fiber, Rivalry finding, MonoTime deadline) {
  constexpr Duration kDrainPause = Milliseconds(5);
  SyncWithFile(fiber, [&] {
    if (!finding_.is_superseded) SetFinding(std::move(finding));
  });
  if (!is_stored_) return absl::UnavailableError(absl::StrCat("cannot write ", kGaveWayPath));
  for (; public_id_.has_running_writes(); fiber.SleepFor(kDrainPause)) {
    if (fiber.now() >= deadline) return absl::UnavailableError("clients' writes are still running");
  }
  return absl::OkStatus();
}

void RivalWatch::Resume(Fiber& fiber, uint64_t rival) {
  SyncWithFile(fiber, [&] {
    if (finding_.rival == rival) SetFinding({});
  });
}

void RivalWatch::Publish(Fiber& fiber, Rivalry finding, const runtime::Address& address) {
  SetFinding(std::move(finding));
  found_at_ = fiber.now();
  SyncWithFile(fiber);
  // The rival dials only the addresses that it knows.
  const std::shared_ptr<const MemberList> list = admission().members().list();
  fiber::RunInParallel(fiber, "rivals.tell", list->members.size(), [&](Fiber& own, size_t i) {
    first_.node_calls()
        .Call(own, list->members[i].id, kRivalMethod, address, own.now() + kRivalPause)
        .IgnoreError();
  });
}

}  // namespace lockstep::replica
