#include "workloads/cluster/backup_auditor.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/node/backup/backup_service.h"
#include "kv/partitions/state/partition_machine.h"
#include "sim/cluster/recovery_drill.h"
#include "workloads/cluster/memory_restore.h"
#include "workloads/cluster/ranges_sim_client.h"
#include "workloads/kv/delay_witness.h"
#include "workloads/kv/exemptions.h"

namespace lockstep::system {
namespace {

constexpr uint64_t kAuditPauseMsMax = 1500;

// Demands a cause for each backup that cannot be audited.
class BackupExemptions final {
 public:
  BackupExemptions(RangesHistory& history, const sim::ClockBudget& clocks)
      : history_(history), clocks_(clocks) {}

  void JudgeOpening(const runtime::Address& address, const absl::Status& status) {
    if (status.ok()) {
      opened_.insert(address);
    } else if (!sim::Exempts(!opened_.contains(address), {"exemption.kv_port_not_open"}) &&
               !sim::Exempts(delays_.MayBeDown(), {"exemption.backup_after_fault"})) {
      history_.Report(
          {"backup", "a port has closed without a fault: " + status.ToString(), "a backup"});
    }
  }

  void JudgeFailure(const edge::GrpcStatus& status) {
    if (!sim::Exempts(kv::WasFaultInjected(world_), {"exemption.backup_after_fault"}) &&
        !sim::Exempts(ExplainsRefusal(status), {"exemption.backup_refused"}))
      history_.Report({"backup", "it fails without a fault: " + status.message, "a backup"});
  }

  // Only a backup from before the first partition has none.
  absl::Status JudgeMissingTimestamp(bool had_partitions) const {
    return sim::Exempts(!had_partitions, {"exemption.backup_without_timestamp"}) || MayBeStale()
               ? absl::OkStatus()
               : absl::InternalError("it has no timestamp, although there were partitions");
  }

  // Keys must have changed their owner since so many transfers were finished.
  bool ExplainsGap(uint64_t transfers) const {
    return sim::Exempts(Releases() > transfers, {"exemption.late_pins_leave_gap"}) || MayBeStale();
  }

 private:
  bool ExplainsRefusal(const edge::GrpcStatus& status) const {
    using enum edge::GrpcCode;
    switch (status.code) {
      case kInternal:
      case kUnknown:
      case kDataLoss:
      case kUnimplemented:
        return false;
      case kUnauthenticated:
      case kPermissionDenied:
      case kInvalidArgument:
        return sim::WasReached(world_, {"kv.auth_was_enabled"});
      default:
        // Other clients may take backups, too.
        return delays_.MayBeLate() || history_.acknowledged.empty() ||
               history_.moves + Releases() > 0 || absl::StrContains(status.message, "two backups");
    }
  }

  // LockMonitor counts them from the log.
  uint64_t Releases() const {
    uint64_t count = 0;
    for (const char* const mark : {"ranges.split", "ranges.merged"}) {
      if (const auto found = world_.marks().find(mark); found != world_.marks().end())
        count += found->second;
    }
    return count;
  }

  bool MayBeStale() const {
    return kv::IsExemptByDrift(world_, clocks_) || kv::IsExemptByFrozenClock(world_) ||
           kv::IsExemptByLastingFault(world_);
  }

  RangesHistory& history_;
  const sim::ClockBudget clocks_;
  sim::World& world_ = history_.world;
  const kv::DelayWitness delays_{world_};
  std::set<runtime::Address> opened_;
};

// Nothing if the call fails.
std::optional<std::string> DownloadBackup(Fiber& fiber, runtime::Environment& environment,
                                          const runtime::Address& address,
                                          BackupExemptions& exemptions) {
  edge::GrpcChannel channel(environment.scheduler, environment.network, address);
  const auto opened = channel.OpenStream(fiber, replica::kBackupMethod, {fiber.now() + Seconds(5)});
  exemptions.JudgeOpening(address, opened.status());
  if (!opened.ok()) return std::nullopt;
  edge::GrpcClientStream& stream = **opened;
  stream.Write(fiber, "");
  stream.EndWrites();
  std::string bytes;
  for (std::string message; stream.Read(fiber, &message);) bytes += message;
  if (stream.status().code == edge::GrpcCode::kOk) return bytes;
  exemptions.JudgeFailure(stream.status());
  return std::nullopt;
}

absl::Status CheckRestoredLayout(Fiber& fiber, replica::RestoredGroups& groups) {
  ASSIGN_OR_RETURN(const auto rows,
                   RowsOfAnswer(groups.Query(fiber, kSystemGroup, RowsQuery(kRowsPrefix))));
  ASSIGN_OR_RETURN(const Catalog catalog, ParseCatalog(rows));
  const Layout& layout = catalog.layout;
  if (!layout.placements.empty() || !layout.transfers.empty() || !layout.nodes.empty())
    return absl::InternalError("the catalog keeps the old layout");
  for (const replica::HostedGroup& one : catalog.groups) {
    const std::optional<ranges::Descriptor> first = DescriptorOf(one);
    if (!first) continue;
    ranges::PartitionMachine machine(*first);
    const auto view = groups.Rows(one.group).Snapshot();
    RETURN_IF_ERROR(machine.CheckInvariants(fiber, *view));
    ASSIGN_OR_RETURN(const ranges::PartitionState state, machine.StateOf(fiber, *view));
    const ranges::Descriptor& own = state.descriptor;
    const ranges::Partition* const listed = catalog.FindPartition(one.group);
    if (listed == nullptr ? !own.range.is_empty()
                          : listed->range != own.range || listed->epoch != own.epoch)
      return absl::InternalError("a partition differs from the catalog");
    if (state.transfer.id() != 0 || !state.votes.unfinished().empty())
      return absl::InternalError("a transfer or a transaction is open");
  }
  return absl::OkStatus();
}

// Returns `older` with some partitions and the catalog from `newer`, as if they had been pinned
// that much later. Real pins are too close together to enclose a whole transfer often.
absl::StatusOr<std::string> WithLatePins(Fiber& fiber, const std::string& older,
                                         const std::string& newer, base::SequentialRandom& random) {
  ASSIGN_OR_RETURN(replica::BackupReader early, sim::OpenBackupBytes(fiber, older));
  ASSIGN_OR_RETURN(replica::BackupReader late, sim::OpenBackupBytes(fiber, newer));
  replica::BackupManifest manifest = early.manifest();
  std::erase_if(manifest.groups, [&](const replica::BackupGroup& one) {
    return one.id == kSystemGroup || random.Below(2) == 0;
  });
  const auto is_early = [kept = manifest.groups](GroupId id) {
    return std::ranges::count(kept, id, &replica::BackupGroup::id) > 0;
  };
  for (const replica::BackupGroup& one : late.manifest().groups) {
    if (!is_early(one.id)) manifest.groups.push_back(one);
  }
  std::string bytes;
  replica::BackupWriter writer([&](Fiber&, std::string_view more) {
    bytes += more;
    return absl::OkStatus();
  });
  RETURN_IF_ERROR(writer.Begin(fiber, manifest));
  for (replica::BackupReader* const reader : {&early, &late}) {
    for (;;) {
      ASSIGN_OR_RETURN(const auto chunk, reader->Next(fiber));
      if (!chunk) break;
      if (is_early(chunk->group) == (reader == &early))
        RETURN_IF_ERROR(writer.Add(fiber, replica::EncodeBackupChunk(*chunk)));
    }
  }
  RETURN_IF_ERROR(writer.Finish(fiber));
  return bytes;
}

// A late pin may then lack the outcome of an open vote, for which a real backup would pin again.
absl::StatusOr<bool> WasSwept(Fiber& fiber, replica::RestoredGroups& groups) {
  for (const replica::BackupGroup& one : groups.manifest().groups) {
    const auto first = one.hosted ? DescriptorOf(*one.hosted) : std::nullopt;
    if (!first) continue;
    ASSIGN_OR_RETURN(const ranges::Head head,
                     ranges::ReadHead(fiber, *groups.Rows(one.id).Snapshot()));
    if (head.horizon > 0) return true;
  }
  return false;
}

}  // namespace

void AuditBackups(Fiber& fiber, runtime::Environment& environment, const sim::ClientPlan& plan,
                  RangesHistory& history) {
  using Kind = checkers::StampedOperation::Kind;
  base::SequentialRandom random(base::KeyedDraw(plan.seed, "ranges.backups", 0, 0));
  if (!plan.turns->TakesStep(kBackupSteps, kBackupSteps)) return;
  ranges::Client client(ranges::Connect(environment.scheduler, environment.network, plan.endpoints),
                        environment.random, {Milliseconds(600), Duration()});
  BackupExemptions exemptions(history, plan.clocks);
  std::string previous;
  uint64_t previous_transfers = 0;
  ranges::Stamp previous_stamp = 0;
  while (plan.go_on()) {
    fiber.SleepFor(Milliseconds(static_cast<int64_t>(1 + random.Below(kAuditPauseMsMax))));
    const int64_t call = plan.universe_ns();
    const uint64_t transfers = history.votes().transfers();
    const bool had_partitions = previous_stamp != 0 || !history.acknowledged.empty();
    const std::optional<std::string> bytes = DownloadBackup(
        fiber, environment, plan.endpoints[random.Below(plan.endpoints.size())], exemptions);
    if (!bytes) continue;
    const int64_t returned = plan.universe_ns();
    ranges::Stamp stamp = 0;
    const auto audit = [&](const std::string& backup, Kind kind, const RestoreOptions& options) {
      return RestoreInMemory(
          fiber, environment, backup, options,
          [&](replica::RestoredGroups& groups) -> absl::Status {
            checkers::StampedOperation read{
                kind,
                "a restored backup",
                call,
                returned,
                options.partitions_at.value_or(groups.manifest().timestamp),
                {{}}};
            if (kind == Kind::kFreshRead) stamp = read.stamp;
            if (read.stamp == 0) return exemptions.JudgeMissingTimestamp(had_partitions);
            RETURN_IF_ERROR(CheckRestoredLayout(fiber, groups));
            RETURN_IF_ERROR(ReadRestoredPartitions(fiber, groups, read.reads[0].rows));
            ASSIGN_OR_RETURN(const bool was_swept, WasSwept(fiber, groups));
            if (&backup == &*bytes || !sim::Exempts(was_swept, {"exemption.late_pin_after_sweep"}))
              history.AddRead(std::move(read));
            return absl::OkStatus();
          });
    };
    absl::Status status = audit(*bytes, Kind::kFreshRead, {});
    if (status.ok() && previous_stamp != 0 && stamp != 0) {
      status = audit(*bytes, Kind::kPastRead, {.partitions_at = previous_stamp});
      if (status.ok()) {
        status = audit(WithLatePins(fiber, previous, *bytes, random).value(), Kind::kPastRead, {});
        if (absl::IsFailedPrecondition(status) && exemptions.ExplainsGap(previous_transfers))
          status = absl::OkStatus();
      }
      history.JudgeRefusal(fiber, client, status, previous_stamp, history.length);
      if (absl::IsOutOfRange(status)) status = absl::OkStatus();
    }
    if (!status.ok())
      return history.Report({"backup", "it does not restore: " + status.ToString(), "a backup"});
    previous = *bytes;
    previous_stamp = stamp;
    previous_transfers = transfers;
  }
}

}  // namespace lockstep::system
