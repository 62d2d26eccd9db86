#include "kv/cluster/repair/repair_client.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/members/lineage.h"
#include "kv/cluster/backup.h"
#include "kv/cluster/catalog.h"
#include "kv/cluster/proto/admin.pb.h"
#include "kv/cluster/repair/open_rows.h"
#include "kv/partitions/state/rows.h"
#include "kv/partitions/state/spans.h"

namespace lockstep::system {
namespace {

using admin::v1::LostPartition;
using ranges::Span;
using ranges::Stamp;
using ranges::internal::StoredRow;

constexpr Duration kRepairCallTimeout = Seconds(30);
constexpr Duration kRepairPatience = Seconds(60);
constexpr Duration kRepairRetryPause = Milliseconds(500);
// With one more row, a request stays below the default --max-request-bytes.
constexpr limits::Tunable<size_t> kImportBytes{"repair.import_bytes", size_t{256} << 10, 1, 256};

// Where some keys of a lost partition come from.
struct Source final {
  Span span;
  const LostPartition::Copy* copy = nullptr;  // null: the backup, or nowhere
  Stamp complete_until = 0;                   // 0: nowhere

  bool is_missing() const { return copy == nullptr && complete_until == 0; }
};

absl::Status CallRepair(Fiber& fiber, client::Connection& cluster, const char* method,
                        const google::protobuf::MessageLite& request,
                        google::protobuf::MessageLite& response) {
  for (const MonoTime end = fiber.now() + kRepairPatience;; fiber.SleepFor(kRepairRetryPause)) {
    // Two nodes that begin the same repair at once would cancel each other's attempts.
    const client::Connection::Answer answer = cluster.Call(
        fiber, absl::StrCat("/lockstep.admin.v1.Admin/", method), request.SerializeAsString(),
        client::Connection::Retry::kIfUnseen, fiber.now() + kRepairCallTimeout);
    if (answer.ok() && response.ParseFromString(answer.last.response)) return absl::OkStatus();
    if (answer.ok()) return absl::InternalError("the answer is malformed");
    const auto code = static_cast<absl::StatusCode>(answer.last.code);
    const bool may_pass = answer.may_pass() || code == absl::StatusCode::kDeadlineExceeded;
    if (!answer.is_seen || !may_pass || fiber.now() >= end) return {code, answer.failures};
  }
}

std::string DescribeSource(const Source& source) {
  const std::string keys = "the keys from " + ranges::Shown(source.span);
  if (source.is_missing()) return keys + " have no copy, and start empty";
  return absl::StrCat(
      keys, " come from ", source.copy == nullptr ? "the backup" : source.copy->name(),
      "; writes to them after ",
      absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixNanos(source.complete_until),
                       absl::UTCTimeZone()),
      " (stamp ", source.complete_until, ") may be missing");
}

class PartitionRepairer final {
 public:
  // `backup_stamp`: 0 without a backup.
  PartitionRepairer(Fiber& fiber, client::Connection& cluster, const RepairOptions& options,
                    Stamp backup_stamp)
      : fiber_(fiber), cluster_(cluster), options_(options), backup_stamp_(backup_stamp) {}

  absl::Status Run(const LostPartition& planned) {
    if (!planned.obstacle().empty()) return absl::FailedPreconditionError(planned.obstacle());
    request_.set_partition(planned.id());
    ASSIGN_OR_RETURN(std::vector<Source> sources, ChooseSources(planned));
    if (options_.is_dry_run) return Report("would be replaced", sources);
    LostPartition begun;
    RETURN_IF_ERROR(CallRepair(fiber_, cluster_, "BeginRepair", request_, begun));
    if (begun.attempt() == 0) return Report("is retired, and no keys had to be copied", {});
    request_.set_attempt(begun.attempt());
    ASSIGN_OR_RETURN(sources, ChooseSources(begun));
    for (Source& source : sources) {
      if (source.is_missing()) continue;
      RETURN_IF_ERROR(source.copy != nullptr ? CopyFromSurvivor(source) : CopyFromBackup(source));
    }
    RETURN_IF_ERROR(Flush());
    admin::v1::Empty none;
    RETURN_IF_ERROR(CallRepair(fiber_, cluster_, "FinishRepair", request_, none));
    return Report(absl::StrCat("is replaced by partition ", begun.replacement()), sources);
  }

  bool has_copied() const { return request_.attempt() != 0; }

 private:
  absl::StatusOr<std::vector<Source>> ChooseSources(const LostPartition& lost) const {
    std::vector<Source> sources;
    std::vector<Span> wanted = Subtract(Span{lost.begin(), lost.end()}, Span::None());
    for (const LostPartition::Copy& copy : lost.copies()) {
      if (copy.complete_until() < backup_stamp_) continue;
      for (const Span& span : std::exchange(wanted, {})) {
        const Span there = span.Intersection({copy.begin(), copy.end()});
        if (!there.is_empty()) sources.push_back({there, &copy, copy.complete_until()});
        std::ranges::move(Subtract(span, there), std::back_inserter(wanted));
      }
    }
    if (!wanted.empty() && backup_stamp_ == 0 && !options_.allows_missing_ranges) {
      return absl::FailedPreconditionError(
          absl::StrCat("no survivor has the keys from ", ranges::Shown(wanted.front()),
                       ": pass --backup FILE, or --allow-missing-ranges to let them start empty"));
    }
    for (const Span& span : wanted) sources.push_back({span, nullptr, backup_stamp_});
    return sources;
  }

  absl::Status Report(const std::string& outcome, const std::vector<Source>& sources) const {
    std::string text = absl::StrCat("partition ", request_.partition(), " ", outcome);
    for (const Source& source : sources) absl::StrAppend(&text, "\n  ", DescribeSource(source));
    options_.report(text);
    return absl::OkStatus();
  }

  absl::Status CopyFromSurvivor(Source& source) {
    std::vector<StoredRow> open;
    for (const machine::Column column : {ranges::kVersions, ranges::kRecords, ranges::kOpenRows}) {
      ranges::internal::Query::Export page;
      // A range tombstone may begin before the keys that it covers.
      (column == ranges::kOpenRows ? Span() : source.span).CopyTo(*page.mutable_span());
      page.set_until(ranges::kNewest);
      page.mutable_from()->set_is_record(column == ranges::kRecords);
      page.mutable_from()->set_is_open(column == ranges::kOpenRows);
      do {
        ASSIGN_OR_RETURN(ranges::internal::Answer answer, ExportPage(*source.copy, page));
        for (StoredRow& row : *answer.mutable_rows()) RETURN_IF_ERROR(Take(std::move(row), open));
        page.mutable_from()->set_key(answer.next());
      } while (!page.from().key().empty());
    }
    return ImportOpenRows(open, source);
  }

  absl::StatusOr<ranges::internal::Answer> ExportPage(const LostPartition::Copy& copy,
                                                      const ranges::internal::Query::Export& page) {
    admin::v1::RepairRequest request = request_;
    *request.mutable_copy() = copy;
    request.set_message(page.SerializeAsString());
    admin::v1::RepairRows response;
    RETURN_IF_ERROR(CallRepair(fiber_, cluster_, "ExportForRepair", request, response));
    ranges::internal::Answer answer;
    if (answer.ParseFromString(response.answer())) return answer;
    return absl::InternalError("the answer is malformed");
  }

  // The bounds have changed since the backup, so any of its partitions may have some of the keys.
  absl::Status CopyFromBackup(Source& source) {
    ASSIGN_OR_RETURN(replica::BackupReader backup, options_.open_backup(fiber_));
    std::map<GroupId, std::vector<StoredRow>> open;
    for (const replica::BackupGroup& group : backup.manifest().groups) {
      if (group.hosted && DescriptorOf(*group.hosted)) open[group.id] = {};
    }
    const Span bounds = ranges::RowsOfSpan(source.span);
    for (;;) {
      ASSIGN_OR_RETURN(std::optional<replica::BackupChunk> chunk, backup.Next(fiber_));
      if (!chunk) break;
      if (!open.contains(chunk->group)) continue;
      for (wire::SnapshotRow& found : chunk->rows) {
        const machine::Column column{found.column};
        StoredRow row;
        row.set_is_record(column == ranges::kRecords);
        row.set_is_open(column == ranges::kOpenRows);
        if (column == machine::Column::kSystem || !(row.is_open() || bounds.Contains(found.key)))
          continue;
        row.set_key(std::move(found.key));
        row.set_value(std::move(found.value));
        RETURN_IF_ERROR(Take(std::move(row), open[chunk->group]));
      }
    }
    for (const auto& [group, rows] : open) RETURN_IF_ERROR(ImportOpenRows(rows, source));
    return absl::OkStatus();
  }

  absl::Status Take(StoredRow row, std::vector<StoredRow>& open) {
    if (!row.is_open()) return Import(std::move(row));
    open.push_back(std::move(row));
    return absl::OkStatus();
  }

  absl::Status ImportOpenRows(const std::vector<StoredRow>& rows, Source& source) {
    ASSIGN_OR_RETURN(auto kept, filter_.Keep(rows, source.span, source.complete_until));
    for (StoredRow& row : kept) RETURN_IF_ERROR(Import(std::move(row)));
    return absl::OkStatus();
  }

  absl::Status Import(StoredRow row) {
    pending_bytes_ += row.ByteSizeLong();
    *pending_.add_rows() = std::move(row);
    return pending_bytes_ < kImportBytes() ? absl::OkStatus() : Flush();
  }

  absl::Status Flush() {
    admin::v1::RepairRequest request = request_;
    request.set_message(std::exchange(pending_, {}).SerializeAsString());
    pending_bytes_ = 0;
    admin::v1::Empty none;
    return CallRepair(fiber_, cluster_, "ImportForRepair", request, none);
  }

  Fiber& fiber_;
  client::Connection& cluster_;
  const RepairOptions& options_;
  const Stamp backup_stamp_;
  admin::v1::RepairRequest request_;
  OpenRowFilter filter_;
  ranges::internal::Answer pending_;
  size_t pending_bytes_ = 0;
};

// Reads all of it, so that a corrupt file stops no repair halfway. Returns its timestamp.
absl::StatusOr<Stamp> VerifyForRepair(Fiber& fiber, const RepairOptions& options,
                                      const admin::v1::RepairPlan& plan) {
  if (!options.open_backup && !options.unused_backup.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat("a scheduled backup may have writes that the survivors lack: add ",
                     options.unused_backup, ", or --no-backup to do without them"));
  }
  if (!options.open_backup) return 0;
  ASSIGN_OR_RETURN(replica::BackupReader backup, options.open_backup(fiber));
  const replica::BackupManifest& manifest = backup.manifest();
  const auto members = replica::DecodeMemberList(plan.members());
  if (manifest.service != kServiceName || manifest.cluster != ClusterId(plan.cluster()) ||
      (members.ok() && replica::AreOtherHistories(manifest.members, *members))) {
    return absl::FailedPreconditionError(
        "the backup is of another cluster, or from before this one was restored");
  }
  if (manifest.is_offline) {
    return absl::FailedPreconditionError(
        "the backup is of a stopped member: start that member as a survivor, or pass a backup "
        "that was taken with --endpoints");
  }
  if (manifest.timestamp == 0)
    return absl::FailedPreconditionError("the backup is from before there were partitions");
  RETURN_IF_ERROR(backup.Verify(fiber));
  return manifest.timestamp;
}

// A plan has the replacement from an interrupted repair only once the old partition is retired.
absl::Status AddLostReplacements(Fiber& fiber, client::Connection& cluster,
                                 admin::v1::RepairPlan& plan) {
  admin::v1::RepairPlan now;
  RETURN_IF_ERROR(CallRepair(fiber, cluster, "PlanRepair", admin::v1::Empty(), now));
  for (const LostPartition& lost : now.partitions()) {
    const auto is_it = [&](const LostPartition& planned) { return planned.id() == lost.id(); };
    if (std::none_of(plan.partitions().begin(), plan.partitions().end(), is_it))
      *plan.add_partitions() = lost;
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status RepairPartitions(Fiber& fiber, client::Connection& cluster,
                              const RepairOptions& options) {
  admin::v1::RepairPlan plan;
  RETURN_IF_ERROR(CallRepair(fiber, cluster, "PlanRepair", admin::v1::Empty(), plan));
  if (plan.partitions().empty()) {
    options.report("every partition has a quorum, so there is nothing to repair");
    return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(const Stamp stamp, VerifyForRepair(fiber, options, plan));
  std::vector<std::string> failures;
  absl::Status first_failure;
  // The plan may grow.
  for (int i = 0; i < plan.partitions_size(); ++i) {
    const LostPartition lost = plan.partitions(i);
    PartitionRepairer repairer(fiber, cluster, options, stamp);
    absl::Status status = repairer.Run(lost);
    if (status.ok() && !options.is_dry_run && !repairer.has_copied())
      status = AddLostReplacements(fiber, cluster, plan);
    first_failure.Update(status);
    if (!status.ok())
      failures.push_back(absl::StrCat("partition ", lost.id(), ": ", status.message()));
  }
  if (std::ssize(failures) < plan.partitions_size() && !options.is_dry_run) {
    options.report(
        "A transaction that wrote to these keys after that time may be partial. Their history "
        "begins anew: change feeds over them must scan again, and incremental backups need a new "
        "chain.");
  }
  return {first_failure.code(), absl::StrJoin(failures, "\n")};
}

}  // namespace lockstep::system
