#include "lockstep/client.h"

#include <utility>

#include "client/client_thread.h"
#include "client/fiber_client.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep {

struct Client::State {
  ~State() {
    if (thread) thread->Run([this](Fiber&) { calls.reset(); });
  }

  absl::Status options_status;
  std::optional<client::ClientThread> thread;  // unset with an environment
  std::optional<client::FiberClient> calls;    // unset if the options are bad
};

Client::Client(Options options) : state_(std::make_unique<State>()) {
  auto settings = client::ResolveSettings(options);
  state_->options_status = settings.status();
  if (!settings.ok()) return;
  client::ClientThread& thread = state_->thread.emplace();
  state_->calls.emplace(thread.devices(), thread.random(), *std::move(settings), options.timeout);
}

Client::Client(runtime::Environment& environment, Options options)
    : state_(std::make_unique<State>()) {
  auto settings = client::ResolveSettings(options);
  state_->options_status = settings.status();
  if (!settings.ok()) return;
  state_->calls.emplace(client::DevicesOf(environment), environment.random, *std::move(settings),
                        options.timeout);
}

Client::Client(Client&&) noexcept = default;
Client& Client::operator=(Client&&) noexcept = default;
Client::~Client() = default;

absl::StatusOr<std::string> Client::Send(Fiber* fiber, bool is_query, std::string_view bytes,
                                         const CallOptions& options,
                                         const std::optional<std::string>& key) {
  RETURN_IF_ERROR(state_->options_status);
  CHECK((fiber == nullptr) == state_->thread.has_value())
      << "pass a fiber if, and only if, the client was made with an environment";
  if (fiber != nullptr) return state_->calls->Send(*fiber, is_query, bytes, options, key);
  absl::StatusOr<std::string> result;
  state_->thread->Run(
      [&](Fiber& own) { result = state_->calls->Send(own, is_query, bytes, options, key); });
  return result;
}

absl::StatusOr<std::string> Client::Poll(Fiber* fiber, std::string_view bytes,
                                         const std::optional<std::string>& key) {
  // A call that waits has used most of its time when its member fails.
  constexpr int kAttempts = 3;
  for (int attempt = 1;; ++attempt) {
    absl::StatusOr<std::string> result = Send(fiber, /*is_query=*/true, bytes, {}, key);
    if (!absl::IsDeadlineExceeded(result.status()) || attempt == kAttempts) return result;
  }
}

}  // namespace lockstep
