// ProgramFile: the file that started this process, and that the next start will execute.
#ifndef LOCKSTEP_SERVER_PROCESS_PROGRAM_FILE_H_
#define LOCKSTEP_SERVER_PROCESS_PROGRAM_FILE_H_

#include <sys/stat.h>

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "server/config/next_program.h"

namespace lockstep::server {

// Its functions block.
class ProgramFile final {
 public:
  // By the path that started it, which may be a link that an upgrade moves. Nothing if that path
  // cannot start it again.
  static std::optional<ProgramFile> OfThisProcess();

  // Fails if the file is missing, or is no whole program for this machine. Never executes it: an
  // older program, or a service's own main, could take that for a start.
  absl::StatusOr<NextProgram> Examine() const;

 private:
  ProgramFile() = default;

  std::string path_;
  struct stat at_start_ {};
};

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_PROCESS_PROGRAM_FILE_H_
