#include "server/process/service_manager.h"

#include <sys/socket.h>

#include <cerrno>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "framework/base/status_macros.h"
#include "net/socket_address.h"
#include "net/unique_fd.h"

namespace lockstep::server {
namespace {

// Together they stay below systemd's default TimeoutStartSec of 90 s.
constexpr Duration kReadyLeaderWait = Seconds(5);
constexpr Duration kReadyCatchUpWait = Seconds(60);
constexpr Duration kReadyShardPoll = Milliseconds(50);

// Blocks while the receiver's queue is full, for some seconds at most.
absl::Status SendReadyBlocking(std::string path) {
  // "@" stands for the abstract namespace, whose names begin with a zero and do not end with one.
  const bool is_abstract = path.starts_with('@');
  if (is_abstract) path.front() = '\0';
  ASSIGN_OR_RETURN(const net::SocketAddress address, net::UnixAddress(path));
  const socklen_t address_bytes = address.size() - (is_abstract ? 1 : 0);
  const net::UniqueFd sender(socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  constexpr timeval kSendTimeout{.tv_sec = 5, .tv_usec = 0};
  constexpr std::string_view kReady = "READY=1";
  if (!sender.valid() ||
      setsockopt(sender.get(), SOL_SOCKET, SO_SNDTIMEO, &kSendTimeout, sizeof(kSendTimeout)) < 0 ||
      sendto(sender.get(), kReady.data(), kReady.size(), MSG_NOSIGNAL, address.get(),
             address_bytes) < 0) {
    return absl::ErrnoToStatus(errno, "cannot send to NOTIFY_SOCKET");
  }
  return absl::OkStatus();
}

bool SendReady(Fiber& fiber, runtime::Environment& environment, const std::string& path) {
  absl::Status sent;
  environment.offload.Run(fiber, runtime::Lane::kGeneral, [&] { sent = SendReadyBlocking(path); });
  if (!sent.ok()) {
    environment.trace.Emit(runtime::TraceLevel::kWarning, "serve.notify_failed",
                           {{"socket", path}, {"reason", std::string(sent.message())}});
  }
  return sent.ok();
}

std::string NotifySocket() {
  const char* const variable = std::getenv("NOTIFY_SOCKET");
  return variable == nullptr ? "" : variable;
}

void ReportWhenReady(const std::string& path, Fiber& fiber, const Group& group,
                     runtime::Environment& environment) {
  // The group may be on another shard, which answers nothing while it recovers.
  while (!group.GetState(fiber, fiber.now() + kReadyShardPoll).ok())
    fiber.SleepFor(kReadyShardPoll);
  const bool has_caught_up = group.AwaitLeader(fiber, fiber.now() + kReadyLeaderWait) &&
                             group.CatchUp(fiber, fiber.now() + kReadyCatchUpWait).ok();
  if (SendReady(fiber, environment, path) && !has_caught_up) {
    environment.trace.Emit(runtime::TraceLevel::kWarning, "serve.ready_without_cluster",
                           {{"advice", "see /readyz before you stop another member"}});
  }
}

}  // namespace

void ReportReadiness(replica::NodeOptions& options) {
  if (const std::string path = NotifySocket(); !path.empty())
    AddTask(options, std::bind_front(ReportWhenReady, path));
}

void ReportReady(Fiber& fiber, runtime::Environment& environment) {
  if (const std::string path = NotifySocket(); !path.empty()) SendReady(fiber, environment, path);
}

}  // namespace lockstep::server
