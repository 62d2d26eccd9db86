// IsolateMember and RestoreMixedBackups of api_operator.h.
#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "framework/edge/group_protocol.h"
#include "framework/fiber/parallel.h"
#include "framework/node/admin_service.h"
#include "framework/node/peers/node_methods.h"
#include "framework/placement/messages.h"
#include "framework/recovery/combined_backup.h"
#include "framework/recovery/offline_backup.h"
#include "framework/recovery/restore.h"
#include "framework/recovery/restored_groups.h"
#include "framework/service/channels.h"
#include "framework/service/service_format.h"
#include "framework/service/slots/slot_set.h"
#include "sim/cluster/recovery_drill.h"
#include "sim/cluster/simulated_store.h"
#include "workloads/services/api_operator.h"

namespace lockstep::services {
namespace {

using ApiMember = ApiCluster::Member;

// The first fields of a member's report to the planner.
struct ReportedSlot final {
  uint32_t slot = 0;
  uint64_t version = 0;
  bool leads = false;
  bool is_current = false;
  bool is_placed = false;
};
struct ReportedSlots final {
  std::string zone;
  uint64_t free_bytes = 0;
  std::vector<ReportedSlot> replicas;
};

// All the ways in which a move learns that the member's copy is current.
absl::Status CheckClaims(Fiber& fiber, ApiCluster& cluster, ApiMember& member, uint32_t slot,
                         bool is_current) {
  return cluster.RunAt(
      fiber, member.host, [&](Fiber& own, runtime::Environment& there) -> absl::Status {
        service::SlotSet set(*member.groups, "");
        const bool answers = set.IsCurrent(own, service::GroupOfSlot(slot), there.node,
                                           own.now() + Milliseconds(300));
        RETURN_IF_ERROR(cluster.Same("claim that a copy is current", answers, is_current));
        ASSIGN_OR_RETURN(const std::string bytes,
                         set.main().node_calls().Call(own, there.node, replica::kSlotReportMethod,
                                                      "all", own.now() + kApiTimeout));
        ReportedSlot report;
        for (const ReportedSlot& one : service::Decoded<ReportedSlots>(bytes).replicas) {
          if (one.slot == slot) report = one;
        }
        return cluster.Same("report that a copy is current", report.is_current || report.is_placed,
                            is_current);
      });
}

// The members that have each slot, once nothing moves. `lockstep service slots` must agree.
absl::StatusOr<std::vector<std::vector<uint64_t>>> AwaitPlaces(Fiber& fiber, ApiCluster& cluster,
                                                               ApiOperator& admin) {
  std::vector<std::vector<uint64_t>> places;
  const auto look = [&]() -> absl::Status {
    ASSIGN_OR_RETURN(const std::string bytes,
                     cluster.Call(fiber, cluster.AnyAddress(), replica::kPlaceMethod, ""));
    const auto view = service::Decoded<placement::Explanation>(bytes);
    RETURN_IF_ERROR(Require(view.is_at_rest, "the planner does not come to rest"));
    ASSIGN_OR_RETURN(const auto items, admin.List(fiber, {service::Inspection::Subject::kSlots}));
    RETURN_IF_ERROR(cluster.Same("number of slots", items.size(), cluster.settings.slots.count));
    places.clear();
    for (const auto& group : view.groups) {
      RETURN_IF_ERROR(
          cluster.Same("number of replicas", group.replicas.size(),
                       std::min<size_t>(cluster.size, cluster.settings.slots.replicas)));
      const std::string& item = items.at(places.size());
      RETURN_IF_ERROR(
          Require(item.starts_with(absl::StrCat(R"({"slot":)", group.number, R"(,"group":)",
                                                1000 + group.number, R"(,"replicas":["n)",
                                                absl::StrJoin(group.replicas, R"(","n)"), "\"]")) &&
                      item.ends_with(R"("leaving":[],"is_moving":false})"),
                  "wrong place of a slot: " + item));
      places.push_back(group.replicas);
    }
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(ApiCluster::Await(fiber, look));
  return places;
}

// Nothing that needs a quorum may succeed at the address.
absl::Status CheckRefusals(Fiber& fiber, ApiCluster& cluster, ApiCalls& calls,
                           const std::string& address, const Note& place) {
  using enum service::Inspection::Subject;
  const std::vector<std::pair<const char*, std::string>> requests = {
      {replica::kInspectMethod,
       service::Encoded(service::Inspection{cluster.dice.Pick({kTables, kMessages, kSlots})})},
      {replica::kResolveMessageMethod, service::Encoded(service::Resolution{"1"})}};
  const std::array methods = {kNext.name, kFollow.name, kStrike.name};
  absl::Status verdict;
  fiber::RunInParallel(
      fiber, "client.refused", methods.size() + requests.size(), [&](Fiber& own, size_t i) {
        absl::Status status;
        if (i < requests.size()) {
          status =
              cluster.Call(own, address, requests[i].first, requests[i].second, Milliseconds(300))
                  .status();
        } else {
          NoteCall call = calls.Routed({.method = methods[i - requests.size()],
                                        .note = place,
                                        .metadata = {{edge::kQuorumTimeoutHeader, "200m"}}});
          call.address = address;
          status = SendCall(own, cluster.environment(), call).status;
        }
        verdict.Update(Require(absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status),
                               "a member without a quorum answers: " + status.ToString()));
      });
  return verdict;
}

absl::StatusOr<std::string> BackUpStopped(Fiber& fiber, ApiCluster& cluster, ApiMember& member) {
  std::string bytes;
  RETURN_IF_ERROR(cluster.RunAt(
      fiber, member.host, [&](Fiber& own, runtime::Environment& there) -> absl::Status {
        ASSIGN_OR_RETURN(const auto stopped,
                         replica::StoppedMember::Open(own, there, member.options));
        return stopped->WriteBackup(own, [&](Fiber&, std::string_view piece) {
          bytes += piece;
          return absl::OkStatus();
        });
      }));
  return bytes;
}

// Otherwise a later letter would pass for a repeat, or wait for one that is gone.
absl::Status CheckRestoredChannels(Fiber& fiber, replica::RestoredGroups& groups) {
  std::map<uint32_t, service::ChannelCounts> counts;
  for (const uint32_t slot : {1u, 2u})
    counts[slot] = service::ChannelCounts::Read(
        service::Rows(fiber, *groups.Rows(service::GroupOfSlot(slot)).Snapshot()), 2);
  for (const auto& [source, sender] : counts) {
    for (const auto& [destination, receiver] : counts) {
      const auto [sent, deleted] = sender.to[destination];
      RETURN_IF_ERROR(Require(deleted <= receiver.from[source] && receiver.from[source] <= sent,
                              "the ends of a restored channel do not meet"));
    }
  }
  return absl::OkStatus();
}

absl::Status Restore(Fiber& fiber, ApiCluster& cluster, const std::vector<std::string>& backups) {
  ApiMember& member = cluster.members.emplace_back(cluster.stage, 4, cluster.notebook);
  replica::NodeOptions& options = member.options;
  options.is_new_cluster = false;
  options.backup.holds_outbox = true;
  options.backup.finish_restore = [finish = options.backup.finish_restore](
                                      Fiber& own, replica::RestoredGroups& groups) -> absl::Status {
    RETURN_IF_ERROR(finish(own, groups));
    return CheckRestoredChannels(own, groups);
  };
  std::vector<replica::BackupSource> sources;
  sources.reserve(backups.size());
  for (const std::string& bytes : backups) {
    sources.emplace_back([&](Fiber& own, const replica::BackupUse& use) -> absl::Status {
      ASSIGN_OR_RETURN(replica::BackupReader backup, sim::OpenBackupBytes(own, bytes));
      return use(backup);
    });
  }
  return cluster.RunAt(fiber, member.host, [&](Fiber& own, runtime::Environment& there) {
    return replica::CombineBackups(own, sources, [&](replica::BackupReader& backup) {
      return replica::RestoreBackup(own, there, options, backup, [](const std::string&) {})
          .status();
    });
  });
}

}  // namespace

absl::Status IsolateMember(Fiber& fiber, ApiCluster& cluster, ApiCalls& calls, ApiOperator& admin) {
  const size_t position = cluster.dice.Below(cluster.size);
  ApiMember& member = cluster.members[position];
  const Note place = MakeNote("last", 0);
  const uint32_t slot = admin.SlotOf(place.book());
  if (slot > 0) {
    ASSIGN_OR_RETURN(const auto places, AwaitPlaces(fiber, cluster, admin));
    const bool has_copy = std::ranges::count(places[slot - 1], position + 1) > 0;
    RETURN_IF_ERROR(ApiCluster::Await(
        fiber, [&] { return CheckClaims(fiber, cluster, member, slot, has_copy); }));
    // The others could not write.
    if (has_copy && places[slot - 1].size() < cluster.size) return absl::OkStatus();
  }
  NoteCall read{.method = kNext.name, .note = place, .address = member.address()};
  RETURN_IF_ERROR(calls.Check(fiber, read));
  // A waiting call must learn that it waits in vain, so that its client can go elsewhere.
  NoteCall wait = read;
  wait.method = cluster.dice.Pick({kNext.name, kFollow.name});
  wait.note.set_wait_ms(60'000);
  absl::Status waited = absl::UnavailableError("");
  fiber::Scope waiting(fiber.scheduler());
  if (cluster.dice.OneIn(3))
    waiting.Spawn("client.wait",
                  [&](Fiber& own) { waited = SendCall(own, cluster.environment(), wait).status; });
  fiber.SleepFor(Milliseconds(500));
  for (const ApiMember& other : cluster.members) {
    if (&other != &member) cluster.stage.network().CutBoth(member.host.host(), other.host.host());
  }
  const NoteCall write{kAppend.name,
                       place,
                       "ann",
                       "last",
                       Transport::kClient,
                       cluster.members[(position + 1) % cluster.size].address()};
  RETURN_IF_ERROR(ApiCluster::Await(
      fiber, [&] { return SendCall(fiber, cluster.environment(), write).status; }));
  cluster.stage.Count({"service.outdated_copy_asked"});
  if (slot > 0) RETURN_IF_ERROR(CheckClaims(fiber, cluster, member, slot, false));
  RETURN_IF_ERROR(CheckRefusals(fiber, cluster, calls, member.address(), place));
  while (waiting.size() > 0) fiber.SleepFor(Milliseconds(100));
  RETURN_IF_ERROR(
      cluster.HasCode("end of a wait without a quorum", waited, absl::StatusCode::kUnavailable));
  // The model has not seen the write either.
  read.metadata = {{"consistency", "serializable"}};
  if (slot == 0) return calls.Check(fiber, read);
  if (cluster.settings.authenticates_since == 0) return absl::OkStatus();
  read.metadata.emplace_back(edge::kQuorumTimeoutHeader, "200m");
  return Require(!absl::IsNotFound(SendCall(fiber, cluster.environment(), read).status),
                 "a stale credential opens a slot");
}

absl::Status RestoreMixedBackups(Fiber& fiber, ApiCluster& cluster, ApiOperator& admin) {
  ASSIGN_OR_RETURN(const auto before, AwaitPlaces(fiber, cluster, admin));
  const uint64_t early = before[0][0];
  ApiMember& member = cluster.members[early - 1];
  std::vector<std::string> backups;
  ApiCluster::Stop(fiber, member);
  ASSIGN_OR_RETURN(backups.emplace_back(), BackUpStopped(fiber, cluster, member));
  if (before[1][0] != early && cluster.dice.OneIn(4))
    RETURN_IF_ERROR(admin.MailToStoppedSlot(fiber, cluster.members[before[1][0] - 1]));
  member.Start(cluster.stage);
  // The other members may not have noticed the stop, and call the slots settled before it listens.
  RETURN_IF_ERROR(ApiCluster::Await(fiber, [&] {
    return cluster.Call(fiber, member.address(), replica::kPlaceMethod, "").status();
  }));
  RETURN_IF_ERROR(AwaitPlaces(fiber, cluster, admin).status());
  if (cluster.dice.OneIn(2)) {
    uint64_t idle = 1;
    while (idle == early || idle == before[1][0]) ++idle;
    const placement::OperatorRequest move{
        placement::MoveRequest{1, absl::StrCat(early), absl::StrCat(idle)}};
    RETURN_IF_ERROR(
        cluster.Call(fiber, cluster.AnyAddress(), replica::kPlaceMethod, service::Encoded(move))
            .status());
  } else {
    RETURN_IF_ERROR(admin.SendMail(fiber));
  }
  ASSIGN_OR_RETURN(const auto after, AwaitPlaces(fiber, cluster, admin));
  // Every member's log then has the map.
  fiber.SleepFor(Milliseconds(300));
  for (ApiMember& one : cluster.members) ApiCluster::Stop(fiber, one);
  const auto left_out = cluster.dice.Pick<uint64_t>({0, after[0][0], after[0][0], after[1][0]});
  for (uint64_t id = 1; id <= cluster.size; ++id) {
    if (id == early || id == left_out) continue;
    ASSIGN_OR_RETURN(backups.emplace_back(),
                     BackUpStopped(fiber, cluster, cluster.members[id - 1]));
  }
  const auto is_covered = [&](size_t at) {
    return after[at][0] == early ? before[at] == after[at] : after[at][0] != left_out;
  };
  cluster.stage.Count({"service.mixed_backups"});
  const absl::Status restored = Restore(fiber, cluster, backups);
  RETURN_IF_ERROR(cluster.HasCode("verdict on mixed backups", restored,
                                  is_covered(0) && is_covered(1)
                                      ? absl::StatusCode::kOk
                                      : absl::StatusCode::kFailedPrecondition));
  if (!restored.ok()) return absl::OkStatus();
  cluster.members.back().Start(cluster.stage);
  return admin.ReleaseOutbox(fiber, cluster.members.back());
}

}  // namespace lockstep::services
