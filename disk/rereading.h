// A rehearsal of a start reads the files of the start again, but a pipe has its content only once.
#ifndef LOCKSTEP_DISK_REREADING_H_
#define LOCKSTEP_DISK_REREADING_H_

#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"

namespace lockstep::disk {

// While one lives, its thread opens no pipe, and gets what the process has read from it before.
class Rereading final {
 public:
  Rereading();
  Rereading(const Rereading&) = delete;
  Rereading& operator=(const Rereading&) = delete;
  ~Rereading();
};

// Calls `read`, which reads `path`, unless a Rereading has the answer. "-" counts as a pipe.
absl::StatusOr<std::string> ReadOrRecallBlocking(
    const std::string& path, absl::FunctionRef<absl::StatusOr<std::string>()> read);

}  // namespace lockstep::disk

#endif  // LOCKSTEP_DISK_REREADING_H_
