#include "lockstep/client.h"

#include <utility>

#include "client/client_thread.h"
#include "client/fiber_client.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep {

// One of the two clients is set, unless the options were bad.
struct Client::State {
  absl::Status options_status;
  std::optional<client::ClientThread> for_threads;
  std::optional<client::FiberClient> for_fibers;
};

Client::Client(Options options) : state_(std::make_unique<State>()) {
  auto settings = client::ResolveSettings(std::move(options));
  state_->options_status = settings.status();
  if (settings.ok()) state_->for_threads.emplace(*std::move(settings));
}

Client::Client(runtime::Environment& environment, Options options)
    : state_(std::make_unique<State>()) {
  auto settings = client::ResolveSettings(std::move(options));
  state_->options_status = settings.status();
  if (!settings.ok()) return;
  const edge::TlsDevices devices{environment.scheduler, environment.network, environment.clock,
                                 environment.trace};
  state_->for_fibers.emplace(devices, environment.random, *std::move(settings));
}

Client::Client(Client&&) noexcept = default;
Client& Client::operator=(Client&&) noexcept = default;
Client::~Client() = default;

absl::StatusOr<std::string> Client::Send(Fiber* fiber, bool is_query, std::string_view bytes,
                                         const CallOptions& options) {
  RETURN_IF_ERROR(state_->options_status);
  CHECK((fiber != nullptr) == state_->for_fibers.has_value())
      << "pass a fiber if, and only if, the client was made with an environment";
  if (fiber != nullptr) return state_->for_fibers->Send(*fiber, is_query, bytes, options);
  return state_->for_threads->Send(is_query, bytes, options);
}

}  // namespace lockstep
