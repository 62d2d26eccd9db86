#include "docs-memory/store/store_log.h"

#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/log/log_names.h"
#include "framework/log/log_seal.h"
#include "framework/log/sync_mark.h"

namespace lockstep::docs {
namespace {

// Of the only leader that there ever is.
constexpr raft::Term kTerm(1);
// How many files the log has prepared, besides those that it needs.
constexpr size_t kFilesAhead = 2;
// 64 KiB by default, which is more than a hundred small inserts.
constexpr uint64_t kZerosAheadPerSegment = 128;

std::string LogDirectory(const StoreOptions& options) {
  return absl::StrCat(options.directory, "/log");
}

replica::LogOptions LogOptionsOf(const StoreOptions& options) {
  replica::LogOptions log_options;
  log_options.cluster = kStoreLogOwner;
  log_options.directory = LogDirectory(options);
  log_options.segment_bytes = options.log_segment_bytes;
  log_options.zeros_ahead_bytes_max = options.log_segment_bytes / kZerosAheadPerSegment;
  // A prepared segment would take more space than most stores' documents.
  log_options.growing_bytes_max = options.log_segment_bytes / 2;
  log_options.mark_sync_delay = replica::kMarkSyncDelay;
  log_options.cipher = options.cipher;
  return log_options;
}

// To the log, entries that are not needed any more are a snapshot.
raft::SnapshotMeta SnapshotAt(uint64_t entry) {
  raft::SnapshotMeta meta;
  meta.index = raft::Index(entry);
  meta.term = kTerm;
  meta.configuration.voters = {NodeId(1)};
  return meta;
}

}  // namespace

absl::StatusOr<std::unique_ptr<StoreLog>> StoreLog::Open(
    Fiber& fiber, runtime::Environment& environment, const StoreOptions& options,
    std::function<void(raft::WriteId)> on_durable, replica::RecoveredGroup* recovered) {
  RETURN_IF_ERROR(environment.disk.CreateDirectory(fiber, options.directory));
  RETURN_IF_ERROR(environment.disk.SyncDirectory(fiber, ""));
  std::map<GroupId, replica::RecoveredGroup> groups;
  ASSIGN_OR_RETURN(auto opened,
                   replica::Log::Open(fiber, environment, LogOptionsOf(options), &groups));
  *recovered = std::move(groups[kStoreGroup]);
  auto log = std::unique_ptr<StoreLog>(
      new StoreLog(environment, options, std::move(on_durable), std::move(opened)));
  log->last_entry_ = recovered->entries.empty() ? recovered->snapshot.index.value()
                                                : recovered->entries.back().index.value();
  return log;
}

StoreLog::StoreLog(runtime::Environment& environment, const StoreOptions& options,
                   std::function<void(raft::WriteId)> on_durable, std::unique_ptr<replica::Log> log)
    : environment_(environment),
      options_(LogOptionsOf(options)),
      on_durable_(std::move(on_durable)),
      log_(std::move(log)) {
  log_->Register(kStoreGroup, *this);
}

absl::StatusOr<std::set<uint32_t>> StoreLog::Keys(Fiber& fiber, runtime::Environment& environment,
                                                  const StoreOptions& options) {
  return replica::KeysOfLog(fiber, environment.disk, LogDirectory(options),
                            {kStoreLogOwner, environment.node, environment.shard});
}

uint64_t StoreLog::Append(const std::vector<Mutation>& mutations) {
  raft::Persist persist;
  persist.id = ++last_write_;
  raft::Entry& entry = persist.entries.emplace_back();
  entry.term = kTerm;
  entry.index = raft::Index(++last_entry_);
  entry.kind = raft::EntryKind::kCommand;
  entry.payload = std::make_shared<const std::string>(EncodeBatch(mutations));
  log_->Append(kStoreGroup, std::move(persist));
  return last_entry_;
}

void StoreLog::GoOnBehind(uint64_t entry) {
  if (entry <= last_entry_) return;
  last_entry_ = entry;
  raft::Persist persist;
  persist.id = ++last_write_;
  persist.snapshot = SnapshotAt(entry);
  log_->Append(kStoreGroup, std::move(persist));
}

void StoreLog::Cut(uint64_t entry) { log_->Compact(kStoreGroup, SnapshotAt(entry)); }

raft::WriteId StoreLog::RecordCut() {
  raft::Persist persist;
  persist.id = ++last_write_;
  log_->Append(kStoreGroup, std::move(persist));
  return last_write_;
}

// A running log would go on in a recycled file, which still holds old entries.
absl::StatusOr<raft::WriteId> StoreLog::Restart(Fiber& fiber) {
  earlier_syncs_ = syncs();
  log_.reset();
  std::map<GroupId, replica::RecoveredGroup> groups;
  ASSIGN_OR_RETURN(log_, replica::Log::Open(fiber, environment_, options_, &groups));
  log_->Register(kStoreGroup, *this);
  log_->WriteAnew();
  return RecordCut();
}

// Only Restart makes the log ask.
std::optional<raft::Persist> StoreLog::WholeLog() {
  raft::Persist empty;
  empty.snapshot = SnapshotAt(last_entry_);
  return empty;
}

absl::Status StoreLog::RemoveOtherFiles(Fiber& fiber) {
  runtime::Disk& disk = environment_.disk;
  const std::string kept = replica::SegmentName(log_->segments().back().sequence);
  ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(fiber, options_.directory));
  for (const std::string& name : names) {
    if (name == kept || name.find(".log") == std::string::npos) continue;
    // The log removes the older segments too, but does not say when.
    const absl::Status removed = disk.Remove(fiber, replica::PathIn(options_.directory, name));
    if (!absl::IsNotFound(removed)) RETURN_IF_ERROR(removed);
    RETURN_IF_ERROR(disk.SyncDirectory(fiber, options_.directory));
  }
  return absl::OkStatus();
}

bool StoreLog::HasOldFiles(Fiber& fiber) const {
  const auto names = environment_.disk.List(fiber, options_.directory);
  return names.ok() &&
         names->size() > log_->stats().segments + kFilesAhead + replica::kSyncMarkNames.size();
}

}  // namespace lockstep::docs
