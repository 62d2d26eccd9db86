#include "kv/cluster/catalog_follower.h"

#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/node/backup/history_calls.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/public_id.h"
#include "framework/node/safety/giving_way.h"
#include "framework/node/timeouts.h"
#include "kv/cluster/catalog_invariants.h"
#include "kv/cluster/lost_stamps.h"
#include "kv/partitions/partitions.h"

namespace lockstep::system {
namespace {

constexpr Duration kFoundingLookPause = Milliseconds(200);
constexpr Duration kSystemRetryPause = Milliseconds(50);
constexpr Duration kFollowTimeout = Seconds(2);

}  // namespace

std::vector<NodeId> CatalogFollower::Founders(Fiber& fiber) {
  const auto members = main_.Members(fiber, fiber.now() + replica::kLocalTimeout);
  return members.ok() ? (*members)->founders : std::vector<NodeId>();
}

void CatalogFollower::AwaitFounding(Fiber& fiber, replica::GroupHost& host) {
  std::vector<NodeId> founders;
  while ((founders = Founders(fiber)).empty()) fiber.SleepFor(kFoundingLookPause);
  host.Open({SystemGroup(std::move(founders))});
}

absl::StatusOr<std::vector<SystemRow>> CatalogFollower::Read(Fiber& fiber, std::string query) {
  return RowsOfAnswer(system_.Query(fiber, std::move(query), replica::Consistency::kSerializable,
                                    fiber.now() + replica::kLocalTimeout));
}

absl::StatusOr<std::vector<SystemRow>> CatalogFollower::Load(Fiber& fiber) {
  ASSIGN_OR_RETURN(std::vector<SystemRow> rows, Read(fiber, RowsQuery(kRowsPrefix)));
  ASSIGN_OR_RETURN(Catalog catalog, ParseCatalog(rows));
  if (catalog.revision > catalog_.revision) {
    catalog_ = std::move(catalog);
    if (on_change_) on_change_(catalog_);
    changed_.WakeAll();
  }
  return rows;
}

// Most entries raise the clock's bound, and leave the catalog as it is.
absl::Status CatalogFollower::LoadIfChanged(Fiber& fiber) {
  ASSIGN_OR_RETURN(const std::vector<SystemRow> rows, Read(fiber, RowQuery(kCatalogKey)));
  if (rows.empty() || rows.front().revision <= catalog_.revision) return absl::OkStatus();
  return Load(fiber).status();
}

void CatalogFollower::Follow(Fiber& fiber, replica::GroupHost& host, NodeId self) {
  int64_t opened = 0;
  for (raft::Index seen;;) {
    const absl::StatusOr<raft::Index> applied =
        system_.AwaitApplied(fiber, seen + 1, fiber.now() + kFollowTimeout);
    const absl::Status loaded = LoadIfChanged(fiber);
    if (absl::IsDataLoss(loaded)) {
      trace_.Emit(runtime::TraceLevel::kError, "system.catalog_unreadable",
                  {{"status", loaded.ToString()}});
      fiber.SleepFor(kFollowTimeout);
    }
    if (std::exchange(opened, catalog_.revision) != catalog_.revision) {
      std::vector<replica::HostedGroup> own = catalog_.groups;
      std::erase_if(own, [&](const auto& one) {
        return !catalog_.layout.Of(one.group).placement.Includes(self);
      });
      host.Open(own);
    }
    if (applied.ok() && loaded.ok()) {
      seen = *applied;
    } else {
      fiber.SleepFor(kSystemRetryPause);
    }
  }
}

absl::Status CatalogFollower::Found(Fiber& fiber, MonoTime deadline) {
  if (!Founders(fiber).empty()) return absl::OkStatus();
  const auto refusal =
      main_.ChangeMembers(fiber, {{{replica::MemberStep::Kind::kFound, {}}}}, deadline);
  if (absl::IsFailedPrecondition(refusal.status())) {
    return absl::FailedPreconditionError(
        "to start the system group all members must be up and new enough, but " +
        std::string(refusal.status().message()));
  }
  if (refusal.ok() && *refusal == replica::MemberRefusal::kNone) return absl::OkStatus();
  if (refusal.ok()) return ranges::Unavailable("all voters are being replaced: try again");
  return absl::UnavailableError("the system group could not be started (" +
                                std::string(refusal.status().message()) + "): try again");
}

absl::Status CatalogFollower::CatchUp(Fiber& fiber, MonoTime deadline) {
  if (Founders(fiber).empty()) {
    if (!replica::CatchUpWithOwnSide(fiber, main_, deadline).ok())
      return ranges::Unavailable("the main keyspace has no leader that this node can reach");
    ASSIGN_OR_RETURN(const auto members, main_.Members(fiber, deadline));
    if (members->founders.empty()) return absl::NotFoundError("the cluster has no system group");
  }
  // It may not be open on this node yet.
  while (!replica::CatchUpWithOwnSide(fiber, system_, deadline).ok()) {
    if (fiber.now() + kSystemRetryPause >= deadline)
      return ranges::Unavailable("the system group has no leader that this node can reach");
    fiber.SleepFor(kSystemRetryPause);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<SystemRow>> CatalogFollower::Refresh(Fiber& fiber, MonoTime deadline) {
  RETURN_IF_ERROR(CatchUp(fiber, deadline));
  return Load(fiber);
}

absl::Status CatalogFollower::Sync(Fiber& fiber, MonoTime deadline) {
  RETURN_IF_ERROR(CatchUp(fiber, deadline));
  return LoadIfChanged(fiber);
}

absl::Status CatalogFollower::Change(Fiber& fiber, MonoTime deadline, Plan plan) {
  // It is proposed as upkeep, so that a full queue does not keep it out.
  replica::PublicId& id = replica::GroupModules::DirectoryOf(main_).public_id();
  const replica::PublicId::RunningWrite write(id);
  RETURN_IF_ERROR(replica::CheckServesClients(fiber, id, deadline));
  RETURN_IF_ERROR(Found(fiber, deadline));
  // One at a time: only one of those that overlap could succeed, and all would fill the log.
  if (!changing_.Acquire(fiber, deadline)) {
    return ranges::Unavailable("an earlier change of the system group has not ended");
  }
  const absl::Cleanup end = [this] { changing_.Release(); };
  for (;;) {
    RETURN_IF_ERROR(Sync(fiber, deadline));
    const int64_t revision = catalog_.revision;
    const auto before = base::AreCostlyChecksOn() ? std::make_unique<Catalog>(catalog_) : nullptr;
    ASSIGN_OR_RETURN(const replica::ReplicaStatus status, system_.Status(fiber, deadline));
    SystemChange change{{{kCatalogKey, ""}}};
    RETURN_IF_ERROR(plan(catalog_, status.configuration.voters, change));
    if (revision == 0) {
      // A snapshot, or a backup from before the system group, has no place for this row.
      ASSIGN_OR_RETURN(const machine::History history, replica::HistoryOf(fiber, main_, deadline));
      if (history.is_restored()) AddLostStamps(kFirstStamp, ranges::kNewest, change);
    }
    const absl::StatusOr<bool> is_done =
        TookEffect(system_.Propose(fiber, ChangeIfUnchangedCommand(change, kCatalogKey, revision),
                                   deadline, machine::Purpose::kUpkeep));
    if (absl::IsResourceExhausted(is_done.status())) return is_done.status();
    if (!is_done.ok()) {
      return absl::DeadlineExceededError(
          "the system group did not answer in time: see lockstep admin cluster status whether it "
          "was done");
    }
    if (!*is_done) continue;
    if (!LoadIfChanged(fiber).ok())
      return absl::DeadlineExceededError("it is done, but this node cannot read the system group");
    if (before != nullptr) CheckCatalogChange(*before, catalog_);
    return absl::OkStatus();
  }
}

}  // namespace lockstep::system
