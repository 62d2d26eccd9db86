#include "lockstep/key_cache.h"

#include <algorithm>
#include <utility>

#include "client/client_thread.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "kv/cache/refresher.h"

namespace lockstep {
namespace {

constexpr size_t kResponseBytesMax = size_t{16} << 20;

absl::Status CheckCacheOptions(const KeyCache::Options& options) {
  if (options.max_staleness < Milliseconds(10) || options.max_staleness > Seconds(3600)) {
    return absl::InvalidArgumentError("max_staleness must be between 10 ms and one hour");
  }
  const std::string first_key = std::max(options.range.begin, std::string(1, '\0'));
  if (!options.range.end.empty() && options.range.end <= first_key) {
    return absl::InvalidArgumentError("the range is empty: its end must be after its begin");
  }
  return absl::OkStatus();
}

}  // namespace

struct KeyCache::State {
  ~State() {
    if (thread) thread->Run([this](Fiber&) { refresher.reset(); });
  }

  absl::Status Start(const edge::TlsDevices& devices, runtime::Random& random, Options options) {
    RETURN_IF_ERROR(CheckCacheOptions(options));
    ASSIGN_OR_RETURN(client::Settings settings,
                     client::ResolveKvSettings(options.client, options.user, options.password));
    settings.channel.limits.message_bytes_max = kResponseBytesMax;
    refresher = std::make_unique<kv::cache::Refresher>(devices, random, std::move(settings),
                                                       std::move(options));
    return absl::OkStatus();
  }

  absl::Status options_status;
  std::unique_ptr<client::ClientThread> thread;     // null with an environment
  std::unique_ptr<kv::cache::Refresher> refresher;  // null if the options are bad
};

KeyCache::Range KeyCache::Prefix(std::string_view prefix) {
  Range range{std::string(prefix), std::string(prefix)};
  while (range.end.ends_with('\xff')) range.end.pop_back();
  if (!range.end.empty()) ++range.end.back();
  return range;
}

KeyCache::KeyCache(Options options) : state_(std::make_unique<State>()) {
  state_->thread = std::make_unique<client::ClientThread>();
  client::ClientThread& thread = *state_->thread;
  thread.Run([&](Fiber&) {
    state_->options_status = state_->Start(thread.devices(), thread.random(), std::move(options));
  });
}

KeyCache::KeyCache(runtime::Environment& environment, Options options)
    : state_(std::make_unique<State>()) {
  state_->options_status =
      state_->Start(client::DevicesOf(environment), environment.random, std::move(options));
}

KeyCache::KeyCache(KeyCache&&) noexcept = default;
KeyCache& KeyCache::operator=(KeyCache&&) noexcept = default;
KeyCache::~KeyCache() = default;

absl::StatusOr<std::optional<KeyCache::Entry>> KeyCache::Get(std::string_view key) const {
  RETURN_IF_ERROR(state_->options_status);
  return state_->refresher->copy().Get(key);
}

absl::StatusOr<KeyCache::Snapshot> KeyCache::List(std::string_view prefix) const {
  RETURN_IF_ERROR(state_->options_status);
  return state_->refresher->copy().List(prefix);
}

absl::Status KeyCache::Sync() {
  CHECK(state_->thread != nullptr) << "pass a fiber: the cache was made with an environment";
  RETURN_IF_ERROR(state_->options_status);
  absl::Status status;
  state_->thread->Run([&](Fiber& fiber) { status = state_->refresher->Sync(fiber); });
  return status;
}

absl::Status KeyCache::Sync(Fiber& fiber) {
  CHECK(state_->thread == nullptr) << "pass no fiber: the cache was made without an environment";
  RETURN_IF_ERROR(state_->options_status);
  return state_->refresher->Sync(fiber);
}

uint64_t KeyCache::loads() const {
  return state_->refresher == nullptr ? 0 : state_->refresher->copy().loads();
}

}  // namespace lockstep
