#include "net/log_relay.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"

namespace lockstep::net {
namespace {

// The values of statfs(2)'s f_type.
constexpr std::array<uint32_t, 8> kRemoteFileSystems = {
    0x6969,      // NFS
    0xff534d42,  // CIFS
    0xfe534d42,  // SMB2
    0x65735546,  // FUSE and virtiofs
    0x00c36400,  // Ceph
    0x01021997,  // 9P
    0x0bd00bd0,  // Lustre
    0x47504653,  // GPFS
};

constexpr int kRelayPipeBytes = 1 << 20;

struct RelayEnds final {
  UniqueFd pipe;
  int target = -1;
  UniqueFd owned;
};

bool IsPipeOrSocket(int descriptor) {
  struct stat status {};
  return fstat(descriptor, &status) == 0 && (S_ISFIFO(status.st_mode) || S_ISSOCK(status.st_mode));
}

// Processes may share a pipe, which keeps a write whole only up to PIPE_BUF.
size_t AtomicPiece(std::string_view lines) {
  size_t end = lines.rfind('\n', PIPE_BUF - 1);
  if (end == std::string_view::npos) end = lines.find('\n');
  return std::min(end, lines.size() - 1) + 1;
}

// An error costs these lines, as it does without a relay.
void PassOn(int target, std::string_view lines) {
  const bool is_pipe = IsPipeOrSocket(target);
  while (!lines.empty()) {
    const ssize_t written =
        write(target, lines.data(), is_pipe ? AtomicPiece(lines) : lines.size());
    // Another holder of the pipe may have made it non-blocking.
    if (pollfd room{target, POLLOUT, 0}; written < 0 && errno == EAGAIN && poll(&room, 1, -1) > 0)
      continue;
    if (written <= 0) return;
    lines.remove_prefix(static_cast<size_t>(written));
  }
}

void* RelayLines(void* argument) {
  const std::unique_ptr<RelayEnds> ends(static_cast<RelayEnds*>(argument));
  pthread_setname_np(pthread_self(), "log");
  // One read empties the pipe, so a write ends with a whole line and processes can share the file.
  std::string buffer(kRelayPipeBytes, '\0');
  for (;;) {
    const ssize_t size = read(ends->pipe.get(), buffer.data(), buffer.size());
    if (size < 0 && errno == EINTR) continue;
    if (size <= 0) return nullptr;
    PassOn(ends->target, {buffer.data(), static_cast<size_t>(size)});
  }
}

}  // namespace

bool LogRelay::IsNeededFor(int descriptor) {
  struct statfs mount {};
  return IsPipeOrSocket(descriptor) || isatty(descriptor) == 1 ||
         (fstatfs(descriptor, &mount) == 0 &&
          std::ranges::count(kRemoteFileSystems, static_cast<uint32_t>(mount.f_type)) != 0);
}

absl::StatusOr<std::unique_ptr<LogRelay>> LogRelay::Start(UniqueFd file) {
  const int target = file.get();
  return Start(target, std::move(file));
}

absl::StatusOr<std::unique_ptr<LogRelay>> LogRelay::StartForStandard(int descriptor) {
  return Start(descriptor, UniqueFd());
}

absl::StatusOr<std::unique_ptr<LogRelay>> LogRelay::Start(int target, UniqueFd owned) {
  std::array<int, 2> fds{};
  if (pipe2(fds.data(), O_CLOEXEC) != 0) return absl::ErrnoToStatus(errno, "open a pipe");
  auto ends = std::make_unique<RelayEnds>(RelayEnds{UniqueFd(fds[0]), target, std::move(owned)});
  UniqueFd input(fds[1]);
  if (fcntl(input.get(), F_SETFL, O_NONBLOCK) != 0)
    return absl::ErrnoToStatus(errno, "set up a pipe");
  // If the user's quota for pipes is used up, the default size has to do.
  fcntl(input.get(), F_SETPIPE_SZ, kRelayPipeBytes);

  // The thread inherits this mask, so it cannot take a signal that the node waits for.
  sigset_t all{};
  sigset_t before{};
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  pthread_t thread{};
  RelayEnds* const given = ends.release();
  const int error = pthread_create(&thread, nullptr, RelayLines, given);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (error != 0) {
    ends.reset(given);
    return absl::ErrnoToStatus(error, "start a thread");
  }
  return std::unique_ptr<LogRelay>(new LogRelay(std::move(input), thread));
}

LogRelay::LogRelay(UniqueFd input, pthread_t thread) : input_(std::move(input)), thread_(thread) {}

LogRelay::~LogRelay() {
  input_.Close();
  timespec deadline{};
  clock_gettime(CLOCK_REALTIME, &deadline);
  ++deadline.tv_sec;
  if (pthread_timedjoin_np(thread_, nullptr, &deadline) != 0) pthread_detach(thread_);
}

}  // namespace lockstep::net
