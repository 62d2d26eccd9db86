#include "net/unique_fd.h"

#include <pthread.h>

#include <mutex>
#include <vector>

#include "framework/base/check.h"

namespace lockstep::net {
namespace {

// Linux has no O_CLOFORK. The mutex is held across fork(), so the child's list is exact.
struct ForkRegistry final {
  std::mutex mutex;
  std::vector<int> fds;
};

ForkRegistry& Registry();

void CloseInChild() {
  for (const int fd : Registry().fds) close(fd);
  Registry().fds.clear();
  Registry().mutex.unlock();
}

ForkRegistry& Registry() {
  static ForkRegistry* const registry = [] {
    const int failed = pthread_atfork([] { Registry().mutex.lock(); },
                                      [] { Registry().mutex.unlock(); }, CloseInChild);
    CHECK_EQ(failed, 0);
    return new ForkRegistry;
  }();
  return *registry;
}

}  // namespace

UniqueFd UniqueFd::CloseOnFork(absl::FunctionRef<int()> open) {
  const std::lock_guard<std::mutex> lock(Registry().mutex);
  UniqueFd fd(open());
  fd.closes_on_fork_ = true;
  if (fd.valid()) Registry().fds.push_back(fd.get());
  return fd;
}

void UniqueFd::CloseRegistered(int fd) {
  const std::lock_guard<std::mutex> lock(Registry().mutex);
  if (std::erase(Registry().fds, fd) > 0) close(fd);
}

}  // namespace lockstep::net
