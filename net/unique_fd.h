#ifndef LOCKSTEP_NET_UNIQUE_FD_H_
#define LOCKSTEP_NET_UNIQUE_FD_H_

#include <unistd.h>

#include <utility>

#include "absl/functional/function_ref.h"

namespace lockstep::net {

// Owns one file descriptor; -1 stands for none.
class UniqueFd final {
 public:
  UniqueFd() = default;
  explicit UniqueFd(int fd) : fd_(fd) {}
  // Owns the descriptor that `open` returns, and closes it in the child of a fork(). For locks and
  // sockets by which other processes see that this one has ended. Keeps errno. `open` must not
  // block.
  static UniqueFd CloseOnFork(absl::FunctionRef<int()> open);
  UniqueFd(UniqueFd&& other) noexcept
      : fd_(std::exchange(other.fd_, -1)), closes_on_fork_(other.closes_on_fork_) {}
  UniqueFd& operator=(UniqueFd&& other) noexcept {
    if (this != &other) {
      Close();
      fd_ = std::exchange(other.fd_, -1);
      closes_on_fork_ = other.closes_on_fork_;
    }
    return *this;
  }
  ~UniqueFd() { Close(); }

  int get() const { return fd_; }
  bool valid() const { return fd_ >= 0; }
  void Close() {
    if (fd_ < 0) return;
    if (closes_on_fork_) {
      CloseRegistered(fd_);
    } else {
      close(fd_);
    }
    fd_ = -1;
  }

 private:
  static void CloseRegistered(int fd);

  int fd_ = -1;
  bool closes_on_fork_ = false;
};

}  // namespace lockstep::net

#endif  // LOCKSTEP_NET_UNIQUE_FD_H_
