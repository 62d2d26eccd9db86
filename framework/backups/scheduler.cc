#include "framework/backups/scheduler.h"

#include <algorithm>
#include <set>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/backups/log/archivers.h"
#include "framework/backups/log/upkeep.h"
#include "framework/backups/standby/fence_watch.h"
#include "framework/backups/transfer.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/retry_policy.h"
#include "framework/node/backup/online_backup.h"
#include "framework/node/directory/identity.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/public_id.h"
#include "framework/node/timeouts.h"

namespace lockstep::backups {
namespace {

constexpr Duration kSchedulePollPause = Milliseconds(500);
constexpr Duration kBackupRetryPauseMin = Seconds(2);
constexpr Duration kBackupRetryPauseMax = Seconds(300);
constexpr uint64_t kRereadBytesMax = uint64_t{16} << 20;

absl::StatusOr<Fingerprints> ReadFingerprints(Fiber& fiber, runtime::Environment& environment,
                                              replica::GroupClient& group) {
  ASSIGN_OR_RETURN(const replica::Identity identity,
                   replica::ReadIdentity(fiber, environment.disk, replica::ShardPath(ShardId(0))));
  ASSIGN_OR_RETURN(const auto list, group.Members(fiber, fiber.now() + replica::kLocalTimeout));
  const auto of = [&](uint64_t directory) {
    return base::Mix64(base::Mix64(identity.cluster.value()) ^ directory);
  };
  Fingerprints fingerprints{of(identity.directory), {of(identity.directory)}};
  for (const replica::Member& member : list->members) {
    if (const uint64_t id = member.directory(ShardId(0)); id != 0)
      fingerprints.members.insert(of(id));
  }
  for (const replica::RemovedMember& removed : list->removed) {
    if (const uint64_t id = removed.member.directory(ShardId(0)); id != 0)
      fingerprints.removed.insert(of(id));
  }
  fingerprints.cluster = identity.cluster;
  return fingerprints;
}

void NoteArchive(Fiber& fiber, Target& target, const Archive& archive, ScheduleState& state) {
  const std::vector<BackupName> verified = archive.Verified();
  state.kept = verified.size();
  state.others = archive.CountOthers();
  state.last = verified.empty() ? std::nullopt : std::optional(verified.back());
  if (!state.last) return;
  state.kept_of_period = std::ranges::count_if(verified, [&](const BackupName& one) {
    return !state.schedule.IsDue(one.time, state.last->time);
  });
  const auto file = target.Open(fiber, state.last->ToString());
  state.last_bytes = file.ok() ? (*file)->size() : 0;
}

// Reading a large backup again would cost as much as taking it. So only its size and its start are
// checked, unless it was written after its verification.
absl::Status CheckOpens(Fiber& fiber, Target& target, const Key& key, const BackupName& name,
                        std::optional<uint64_t> known_bytes, int64_t& reread_at) {
  ASSIGN_OR_RETURN(const std::shared_ptr<runtime::ByteSource> file,
                   target.Open(fiber, name.ToString()));
  if (known_bytes.value_or(file->size()) != file->size())
    return absl::DataLossError("its size has changed");
  ASSIGN_OR_RETURN(replica::BackupReader backup, ReadBackup(fiber, file, name.ToString(), key));
  if (file->size() <= kRereadBytesMax) return backup.Verify(fiber);
  ASSIGN_OR_RETURN(const int64_t modified, target.ModifiedAt(fiber, name.ToString()));
  ASSIGN_OR_RETURN(const int64_t verified,
                   target.ModifiedAt(fiber, name.ToString() + kVerifiedSuffix));
  if (modified <= verified || modified == reread_at) return absl::OkStatus();
  RETURN_IF_ERROR(backup.Verify(fiber));
  reread_at = modified;
  return absl::OkStatus();
}

// A file with a damaged beginning looks like one of another format or key.
bool ShowsDamage(const absl::Status& opens) {
  return absl::IsDataLoss(opens) || absl::IsNotFound(opens) || absl::IsFailedPrecondition(opens);
}

bool NeedsBackup(const ScheduleState& state, WallTime now) {
  if (!state.last || state.schedule.IsDue(state.last->time, now)) return true;
  if (state.archiver == nullptr || !state.archiver->wants_backup()) return false;
  // An archive that keeps breaking must not fill the target: wait 4 s, 16 s, 64 s and so on.
  const Duration age = now - state.last->time;
  return age < Duration(0) ||
         age >= Seconds(int64_t{1} << (2 * std::min<size_t>(state.kept_of_period, 12)));
}

// The backups that an archive takes after a gap must not push those of earlier periods out.
size_t CountBackupsToKeep(const Schedule& schedule, const std::vector<BackupName>& verified) {
  if (!schedule.archives_log) return schedule.keep;
  size_t count = 0;
  size_t periods = 0;
  for (auto backup = verified.rbegin(); backup != verified.rend(); ++backup, ++count) {
    periods += count == 0 || schedule.IsDue(backup->time, std::prev(backup)->time) ? 1 : 0;
    if (periods > schedule.keep) break;
  }
  return std::max<size_t>(count, schedule.keep);
}

void WriteArchiveMetrics(const ScheduleState& state, const edge::MetricLabels& labels,
                         edge::MetricText& text) {
  text.Counter("lockstep_archive_gaps_total", "Times that the log archive needed a new backup",
               state.archive_gaps, labels);
  if (state.archiver == nullptr) return;
  const ArchiveStatus status = state.archiver->status();
  const ArchiveStatus::Range range = status.restorable.value_or(ArchiveStatus::Range());
  if (status.has_caught_up) {
    text.Gauge("lockstep_archive_lag_milliseconds",
               "The log archive has every write that is older than this",
               status.lag / Milliseconds(1), labels);
  }
  text.Gauge("lockstep_archive_restorable_from_timestamp_seconds",
             "Start of the newest stretch of time that can be restored, or 0",
             std::chrono::ceil<std::chrono::seconds>(range.from - WallTime()).count(), labels);
  text.Gauge("lockstep_archive_restorable_until_timestamp_seconds", "Its end, or 0",
             (range.until - WallTime()) / Seconds(1), labels);
}

}  // namespace

absl::StatusOr<Schedule> ResolveSchedule(const SchedulerOptions& options, const std::string& name,
                                         const std::string& settings) {
  ASSIGN_OR_RETURN(Schedule schedule, ParseSchedule(name, settings));
  if (options.targets.contains(schedule.target)) return schedule;
  return absl::FailedPreconditionError(
      absl::StrCat("this member has no backup target '", schedule.target,
                   "': start all members with --backup-target ", schedule.target,
                   "=DIRECTORY or =s3://BUCKET/PREFIX"));
}

struct Scheduler::Host final {
  runtime::Environment& environment;
  replica::ShardDirectory& directory;
  const replica::NodeOptions& options;
  replica::GroupClient group;
  Archivers& archivers;
};

absl::Status CheckArchivesApart(const SchedulerOptions& options, const Schedule& schedule,
                                const std::string& other_name, const Schedule& other) {
  if (!schedule.archives_log || !other.archives_log ||
      options.targets.at(schedule.target) != options.targets.at(other.target))
    return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the schedule '" + other_name +
      "' archives the log in that target already: choose another target, or leave out the archive");
}

absl::Status Scheduler::Check(const std::string& name, const std::string& settings) const {
  if (options_.schedules.contains(name)) {
    return absl::FailedPreconditionError("--backup-schedule defines '" + name +
                                         "' already: choose another name");
  }
  ASSIGN_OR_RETURN(const Schedule schedule, ResolveSchedule(options_, name, settings));
  for (const auto& [other, state] : states_) {
    if (other != name && !state->url.empty())
      RETURN_IF_ERROR(CheckArchivesApart(options_, schedule, other, state->schedule));
  }
  return absl::OkStatus();
}

const Scheduler::States& Scheduler::Refresh(const replica::GroupClient& node) {
  std::map<std::string, std::string> wanted = options_.schedules;
  if (auto stored = replica::GroupModules::OfNode(node).manager().StoredSchedules())
    wanted.merge(*stored);
  std::erase_if(states_, [&](const auto& entry) { return !wanted.contains(entry.first); });
  for (const auto& [name, settings] : wanted) {
    std::shared_ptr<ScheduleState>& state = states_[name];
    if (state != nullptr && state->settings == settings) continue;
    state = std::make_shared<ScheduleState>();
    state->settings = settings;
    state->schedule = ParseSchedule(name, settings).value_or(Schedule());
    state->error = std::string(ResolveSchedule(options_, name, settings).status().message());
    // A flag may have been added beside a stored schedule.
    for (const auto& [other, own] : options_.schedules) {
      const absl::StatusOr<Schedule> flagged = ResolveSchedule(options_, other, own);
      if (!state->error.empty() || options_.schedules.contains(name) || !flagged.ok()) continue;
      state->error =
          std::string(CheckArchivesApart(options_, state->schedule, other, *flagged).message());
    }
    if (state->error.empty()) state->url = options_.targets.at(state->schedule.target);
  }
  return states_;
}

void Scheduler::Run(Fiber& fiber, runtime::Environment& environment,
                    replica::ShardDirectory& directory, const replica::NodeOptions& options) {
  const replica::GroupClient node(environment, directory, options.group);
  if (options_.schedules.empty() &&
      !replica::GroupModules::OfNode(node).manager().StoredSchedules())
    return directory.public_id().EndFenceCheck();
  Archivers archivers(*this, node, {environment, directory, options});
  const auto serve = [&](Fiber& own, const std::set<std::string>& urls) {
    Host host{environment, directory, options, node, archivers};
    for (;; work_.Wait(own, own.now() + kSchedulePollPause)) {
      // A copy, because the schedules can change during an attempt.
      for (const auto& [name, state] : States(Refresh(node))) {
        if (urls.contains(state->url)) Attempt(own, host, name, *state);
      }
    }
  };
  // One fiber per target, so that a slow one delays no other. This fiber takes the first target,
  // and the schedules that have none.
  const std::string first = options_.targets.empty() ? "" : options_.targets.begin()->second;
  std::set<std::string> served = {first};
  fiber::Scope others(fiber.scheduler());
  if (!options_.targets.empty()) {
    others.Spawn("backup.archivers", [&archivers](Fiber& own) { archivers.Run(own); });
    others.Spawn("standby.fences",
                 [&](Fiber& own) { FenceWatch(*this, environment, node).Run(own); });
  }
  for (const auto& target : options_.targets) {
    if (!served.insert(target.second).second) continue;
    others.Spawn("backup.target", [&serve, url = target.second](Fiber& own) { serve(own, {url}); });
  }
  serve(fiber, {first, std::string()});
}

void Scheduler::Examine(Fiber& fiber, replica::GroupClient& node, Duration max_age) {
  constexpr Duration kExaminationWait = Seconds(2);
  const MonoTime asked = fiber.now();
  const auto status = node.Status(fiber, asked + replica::kLocalTimeout);
  if (!status.ok() || status->role != raft::Role::kLeader) return;
  const States states = Refresh(node);
  for (const auto& [name, state] : states) {
    // A running backup has read the target itself, and may take long.
    if (!state->is_running && (!state->examined_at || asked - *state->examined_at >= max_age))
      state->is_to_examine = true;
    if (state->is_to_examine && state->archiver != nullptr) state->archiver->Examine();
  }
  work_.WakeAll();
  for (const auto& [name, state] : states) {
    while ((state->is_to_examine || !state->last) && state->error.empty() &&
           examined_.Wait(fiber, asked + kExaminationWait)) {
    }
  }
}

void Scheduler::Attempt(Fiber& fiber, Host& host, const std::string& name, ScheduleState& state) {
  if (fiber.now() < state.retry_at) return;
  const auto status = host.group.Status(fiber, fiber.now() + replica::kLocalTimeout);
  if (!status.ok() || status->role != raft::Role::kLeader) return;
  if (state.loaded_in == status->term && !state.is_to_examine &&
      !NeedsBackup(state, host.environment.clock.Wall()))
    return;
  const MonoTime begun = fiber.now();
  const absl::Status result = BackUpIfDue(fiber, host, name, state);
  examined_.WakeAll();
  state.error = std::string(result.message());
  if (result.ok()) {
    state.loaded_in = status->term;
    state.examined_at = begun;
    state.is_to_examine = false;
    state.retry_pause = Duration(0);
    return;
  }
  ++state.failures;
  state.retry_pause = std::clamp(std::min(2 * state.retry_pause, state.schedule.every),
                                 kBackupRetryPauseMin, kBackupRetryPauseMax);
  state.retry_at = fiber.now() + std::max(state.retry_pause, edge::RetryAfter(result));
  host.environment.trace.Emit(runtime::TraceLevel::kWarning, "backup.schedule_failed",
                              {{"schedule", name}, {"target", state.url}, {"reason", state.error}});
}

absl::Status Scheduler::BackUpIfDue(Fiber& fiber, Host& host, const std::string& name,
                                    ScheduleState& state) {
  if (state.url.empty()) return absl::FailedPreconditionError(state.error);
  runtime::Environment& environment = host.environment;
  state.is_running = true;
  const absl::Cleanup end = [&state] { state.is_running = false; };
  ASSIGN_OR_RETURN(const Fingerprints owner, ReadFingerprints(fiber, environment, host.group));
  ASSIGN_OR_RETURN(const auto target, options_.open(fiber, environment, state.url));
  const std::unique_ptr<Receipts> receipts = MakeReplicatedReceipts(host.group);
  Archive archive(*target, *receipts, name, owner, options_.key);
  RETURN_IF_ERROR(archive.Load(fiber));
  const std::string known = state.last ? state.last->ToString() : "";
  const uint64_t known_bytes = state.last_bytes;
  NoteArchive(fiber, *target, archive, state);
  if (state.last && state.is_to_examine) {
    const bool is_known = known == state.last->ToString() && known_bytes > 0;
    absl::Status opens =
        CheckOpens(fiber, *target, options_.key, *state.last,
                   is_known ? std::optional(known_bytes) : std::nullopt, state.reread_at);
    if (ShowsDamage(opens)) {
      environment.trace.Emit(
          runtime::TraceLevel::kWarning, "backup.unreadable",
          {{"schedule", name}, {"file", state.last->ToString()}, {"reason", opens.message()}});
      RETURN_IF_ERROR(target->Remove(fiber, state.last->ToString() + kVerifiedSuffix));
      // Retention must not count it, or an intact backup would go in its place.
      RETURN_IF_ERROR(archive.Load(fiber));
      state.last.reset();
      if (state.archiver != nullptr) state.archiver->Examine();
    } else if (!opens.ok() && !NeedsBackup(state, environment.clock.Wall())) {
      // A backup that the target withholds, such as an archived one, must not stop the next.
      return opens;
    }
  }
  const WallTime now = environment.clock.Wall();
  if (!NeedsBackup(state, now)) return absl::OkStatus();
  // A standby may still need the archive as it was at the fence. Nothing new is written meanwhile.
  const auto is_fenced = [&] {
    return state.schedule.archives_log && host.directory.public_id().gives_way();
  };
  if (is_fenced() && (state.archiver == nullptr || !state.archiver->lacks_backup()))
    return absl::OkStatus();
  // An upload of this period may come from a running copy of the cluster. If each aborted the
  // other's, neither would finish.
  absl::Status cleaned =
      archive.AbortUploads(fiber, [&](WallTime began) { return state.schedule.IsDue(began, now); });
  host.archivers.Update(fiber);
  // A copy, because the leadership can end during the backup.
  const std::shared_ptr<Archiver> archiver = state.archiver;
  if (archiver != nullptr) archiver->BeginBackup(fiber);
  const absl::Cleanup end_backup = [&archiver] {
    if (archiver != nullptr) archiver->EndBackup();
  };
  const absl::Status added = archive.Add(
      fiber, now, environment.random, [&](Fiber& own, const replica::BackupOutput& output) {
        return replica::WriteOnlineBackup(own, environment, host.directory, host.options, output);
      });
  if (absl::IsResourceExhausted(added))
    archive.AbortUploads(fiber, [](WallTime) { return true; }).IgnoreError();
  RETURN_IF_ERROR(added);
  // Until the new backup is linked, the log archive needs the older ones.
  absl::Status linked = state.schedule.archives_log
                            ? absl::AbortedError("this member no longer leads")
                            : absl::OkStatus();
  if (archiver != nullptr) {
    linked = archiver->LinkBackup(fiber, *target, archive.Verified().back().ToString(),
                                  archive.added_groups());
  }
  // This node may have started with an outdated schedule that keeps fewer backups.
  const auto current = Refresh(host.group).find(name);
  if (linked.ok() && !is_fenced() && current != states_.end() && current->second.get() == &state) {
    const size_t spare = archiver != nullptr && archiver->needs_older_backup() ? 1 : 0;
    cleaned.Update(
        archive.Prune(fiber, CountBackupsToKeep(state.schedule, archive.Verified()) + spare));
    if (archiver == nullptr)
      cleaned.Update(DeleteStoppedArchive(fiber, *target, name, archive.Verified().back().series));
  }
  if (!absl::IsAborted(linked)) cleaned.Update(linked);
  NoteArchive(fiber, *target, archive, state);
  environment.trace.Emit(runtime::TraceLevel::kInfo, "backup.verified",
                         {{"schedule", name},
                          {"target", state.url},
                          {"file", state.last->ToString()},
                          {"bytes", state.last_bytes}});
  if (cleaned.ok()) return cleaned;
  return {cleaned.code(), absl::StrCat("the backup is good, but old files could not be deleted: ",
                                       cleaned.message())};
}

void Scheduler::WriteMetrics(edge::MetricText& text) const {
  for (const auto& [name, state] : states_) {
    const edge::MetricLabels labels = {{"schedule", name}};
    text.Gauge("lockstep_backup_interval_seconds", "The schedule's interval",
               state->schedule.every / Seconds(1), labels);
    text.Gauge("lockstep_backup_last_success_timestamp_seconds",
               "Start of the newest verified backup that this member knows, or 0",
               state->last_success(), labels);
    text.Gauge("lockstep_backup_last_size_bytes", "Size of that backup", state->last_bytes, labels);
    text.Gauge("lockstep_backup_retained", "Verified backups in the target", state->kept, labels);
    text.Counter("lockstep_backup_failures_total", "Failed attempts", state->failures, labels);
    if (state->schedule.archives_log) WriteArchiveMetrics(*state, labels, text);
  }
}

}  // namespace lockstep::backups
