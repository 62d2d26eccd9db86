// ScratchDirectory: a directory in TMPDIR for a copy of a service's data.
#ifndef LOCKSTEP_SERVER_DIRECTORY_SCRATCH_DIRECTORY_H_
#define LOCKSTEP_SERVER_DIRECTORY_SCRATCH_DIRECTORY_H_

#include <signal.h>

#include <atomic>
#include <memory>
#include <string>
#include <thread>

#include "absl/status/statusor.h"

namespace lockstep::server {

// It is deleted with this object, and before SIGINT, SIGTERM or SIGHUP end the process. What a
// crash leaves behind is deleted by a later process. All methods block.
class ScratchDirectory final {
 public:
  // REQUIRES: the threads that use the directory start after this call.
  static absl::StatusOr<std::unique_ptr<ScratchDirectory>> CreateBlocking();
  ScratchDirectory(const ScratchDirectory&) = delete;
  ScratchDirectory& operator=(const ScratchDirectory&) = delete;
  // REQUIRES: it runs on the thread that has created the object.
  ~ScratchDirectory();

  const std::string& path() const { return path_; }
  // The advice of an error for a full disk is for a member's data directory. This replaces it.
  static absl::Status Explain(const absl::Status& status);

 private:
  ScratchDirectory();
  void AwaitSignal() const;
  void Remove() const;

  std::string path_;
  sigset_t signals_{};
  sigset_t previous_mask_{};
  std::atomic<bool> is_done_ = false;
  std::thread watcher_;
};

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_DIRECTORY_SCRATCH_DIRECTORY_H_
