#include "framework/recovery/backup_pipe.h"

#include <string>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/fiber/sync.h"

namespace lockstep::replica {

absl::Status PipeBackup(Fiber& fiber,
                        const std::function<absl::Status(Fiber&, const BackupOutput&)>& write,
                        const BackupUse& use) {
  fiber::Queue<std::string> pieces(2);
  absl::Status written;
  fiber::Scope writer(fiber.scheduler());
  writer.Spawn("backup.pipe", [&](Fiber& own) {
    written = write(own, [&](Fiber& writing, std::string_view bytes) {
      if (!bytes.empty()) pieces.Push(writing, std::string(bytes));
      return absl::OkStatus();
    });
    pieces.Close();
  });
  const auto read = [&](Fiber& reading) -> absl::StatusOr<std::string> {
    if (auto piece = pieces.Pop(reading)) return *std::move(piece);
    RETURN_IF_ERROR(written);
    return "";
  };
  ASSIGN_OR_RETURN(BackupReader backup, BackupReader::Open(fiber, read));
  return use(backup);
}

}  // namespace lockstep::replica
