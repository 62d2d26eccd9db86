#include "workloads/replication/restore_attempt.h"

#include <utility>

#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "framework/recovery/backup_pipe.h"
#include "framework/recovery/restored_groups.h"
#include "framework/store/memory_store.h"
#include "workloads/replication/failing_store.h"

namespace lockstep::replication {
namespace {

absl::Status CopyBackup(Fiber& fiber, std::string bytes, GroupId left_out,
                        const replica::BackupOutput& output) {
  ASSIGN_OR_RETURN(replica::BackupReader reader, replica::BackupReader::Open(fiber, [&](Fiber&) {
                     return std::exchange(bytes, "");
                   }));
  replica::BackupManifest manifest = reader.manifest();
  std::erase_if(manifest.groups, [&](const auto& group) { return group.id == left_out; });
  replica::BackupWriter writer(output);
  RETURN_IF_ERROR(writer.Begin(fiber, manifest));
  for (;;) {
    ASSIGN_OR_RETURN(const auto chunk, reader.Next(fiber));
    if (!chunk) return writer.Finish(fiber);
    if (chunk->group != left_out)
      RETURN_IF_ERROR(writer.Add(fiber, replica::EncodeBackupChunk(*chunk)));
  }
}

absl::StatusOr<std::string> RestoreCounted(Fiber& fiber, const RestoreAttempt& attempt,
                                           GroupId left_out, Countdown& calls) {
  replica::ShardStores stores;
  stores.stores.push_back(WithFailure(std::make_unique<store::MemoryStore>(), calls));
  std::string told;
  const replica::RecoveryReport report = [&](const std::string& text) { told += text + "\n"; };
  const auto write = [&](Fiber& own, const replica::BackupOutput& output) {
    return CopyBackup(own, attempt.backup, left_out, output);
  };
  const auto restore = [&](replica::BackupReader& backup) {
    return replica::RestoredGroups::Restore(
               fiber, {attempt.environment, attempt.options, stores, backup, ClusterId(9),
                       backup.manifest().members, report})
        .status();
  };
  RETURN_IF_ERROR(replica::PipeBackup(fiber, write, restore));
  return told;
}

}  // namespace

absl::StatusOr<std::string> RestoreAttempt::Run(Fiber& fiber, GroupId left_out) const {
  Countdown calls;
  return RestoreCounted(fiber, *this, left_out, calls);
}

absl::Status RestoreAttempt::CheckFailures(Fiber& fiber, uint64_t seed) const {
  Countdown whole;
  RETURN_IF_ERROR(RestoreCounted(fiber, *this, GroupId(0), whole).status());
  const auto count = static_cast<uint64_t>(Countdown().good_calls - whole.good_calls);
  base::SequentialRandom random(seed);
  for (int left = 16; left > 0; --left) {
    Countdown calls{static_cast<int64_t>(random.Below(count))};
    if (RestoreCounted(fiber, *this, GroupId(0), calls).ok() && calls.has_failed())
      return absl::InternalError("a restore ignores a failed call of its store");
  }
  return absl::OkStatus();
}

}  // namespace lockstep::replication
