#include <optional>
#include <utility>

#include "client/client_thread.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/client/connected.h"
#include "lockstep/partitions.h"

namespace lockstep {

struct PartitionClient::State {
  ~State() {
    if (thread) thread->Run([this](Fiber&) { connection.reset(); });
  }

  absl::Status Start(const edge::TlsDevices& given, runtime::Random& random,
                     const Options& options) {
    ASSIGN_OR_RETURN(client::Settings settings,
                     client::ResolveKvSettings(options.client, options.user, options.password));
    settings.channel.limits.message_bytes_max = 2 * ranges::kReadBytesMax;
    devices.emplace(given);
    connection.emplace(std::move(settings));
    calls.emplace(ranges::EndpointsOver(*connection), random,
                  ranges::ClientOptions{options.client.timeout, options.client.timeout});
    return absl::OkStatus();
  }

  absl::Status Use(Fiber& fiber, Work work) {
    RETURN_IF_ERROR(options_status);
    RETURN_IF_ERROR(connection->Prepare(fiber, *devices));
    return work(fiber, *calls);
  }

  absl::Status options_status;
  std::optional<client::ClientThread> thread;  // unset with an environment
  // These are unset if the options are bad.
  std::optional<edge::TlsDevices> devices;
  std::optional<client::Connection> connection;
  std::optional<ranges::Client> calls;
};

PartitionClient::PartitionClient(const Options& options) : state_(std::make_unique<State>()) {
  client::ClientThread& thread = state_->thread.emplace();
  state_->options_status = state_->Start(thread.devices(), thread.random(), options);
}

PartitionClient::PartitionClient(runtime::Environment& environment, const Options& options)
    : state_(std::make_unique<State>()) {
  state_->options_status =
      state_->Start(client::DevicesOf(environment), environment.random, options);
}

PartitionClient::PartitionClient(PartitionClient&&) noexcept = default;
PartitionClient& PartitionClient::operator=(PartitionClient&&) noexcept = default;
PartitionClient::~PartitionClient() = default;

absl::Status PartitionClient::Use(Work work) {
  CHECK(state_->thread.has_value()) << "pass a fiber: the client was made with an environment";
  absl::Status status;
  state_->thread->Run([&](Fiber& fiber) { status = state_->Use(fiber, work); });
  return status;
}

absl::Status PartitionClient::Use(Fiber& fiber, Work work) {
  CHECK(!state_->thread.has_value()) << "pass no fiber: the client was made without an environment";
  return state_->Use(fiber, work);
}

}  // namespace lockstep
