#include "client/client_thread.h"

#include <csignal>
#include <future>
#include <optional>
#include <utility>

#include "framework/base/check.h"
#include "framework/fiber/scheduler.h"
#include "net/json_trace.h"
#include "net/loop.h"
#include "net/system_devices.h"
#include "net/tcp_network.h"
#include "net/thread_offload.h"

namespace lockstep::client {

struct ClientThread::Parts {
  net::Loop loop;
  net::ThreadOffload offload{loop, {.general_threads = 1}};
  net::TcpNetwork network{loop, offload};
  net::SystemClock clock;
  net::SystemRandom random;
  net::JsonTrace trace{{.level_min = runtime::TraceLevel::kError}, NodeId(), ShardId()};
  std::optional<FiberClient> client;
  fiber::Scope calls{loop.scheduler()};
};

ClientThread::ClientThread(Settings settings) {
  // New threads inherit the mask, and the program's signals must not be delivered to them.
  sigset_t all;
  sigset_t previous;
  sigfillset(&all);
  CHECK_EQ(pthread_sigmask(SIG_BLOCK, &all, &previous), 0);
  parts_ = std::make_unique<Parts>();
  parts_->client.emplace(
      edge::TlsDevices{parts_->loop.scheduler(), parts_->network, parts_->clock, parts_->trace},
      parts_->random, std::move(settings));
  thread_ = std::thread([this] {
    parts_->loop.Run();
    // Fibers are unwound on the thread that ran them.
    parts_->calls.Cancel();
    parts_->client.reset();
  });
  CHECK_EQ(pthread_sigmask(SIG_SETMASK, &previous, nullptr), 0);
}

ClientThread::~ClientThread() {
  parts_->loop.Stop();
  thread_.join();
}

absl::StatusOr<std::string> ClientThread::Send(bool is_query, std::string_view bytes,
                                               const CallOptions& options) {
  // Shared, because the caller may return while set_value is still running.
  const auto promise = std::make_shared<std::promise<absl::StatusOr<std::string>>>();
  auto result = promise->get_future();
  const auto call = [&, promise](Fiber& fiber) {
    promise->set_value(parts_->client->Send(fiber, is_query, bytes, options));
  };
  parts_->loop.Post([&] { parts_->calls.Spawn("client.call", call); });
  return result.get();
}

}  // namespace lockstep::client
