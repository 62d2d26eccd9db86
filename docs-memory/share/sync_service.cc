#include "docs-memory/share/sync_service.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/sync/sync_metrics.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/tls_network.h"

namespace lockstep::docs::share {
namespace {

// Checks the target. Null if it needs no TLS.
absl::StatusOr<std::unique_ptr<edge::TlsNetwork>> OpenHubTls(Fiber& fiber,
                                                             runtime::Environment& environment,
                                                             const SyncTarget& target) {
  if (target.addresses.empty()) return absl::InvalidArgumentError("sync needs the URL of a hub");
  if (std::any_of(target.token.begin(), target.token.end(), absl::ascii_iscntrl))
    return absl::InvalidArgumentError(
        "the token has a line break or another control character: remove it");
  if (!target.trusted) return nullptr;
  edge::TlsOptions tls;
  tls.policy.verifies_server = true;
  tls.policy.protocols = {"http/1.1"};
  tls.load = [trusted = *target.trusted](Fiber&) { return edge::TlsCredentials{"", "", trusted}; };
  return edge::TlsNetwork::Open(
      fiber, {environment.scheduler, environment.network, environment.clock, environment.trace},
      std::move(tls));
}

}  // namespace

absl::Status CheckSyncTarget(Fiber& fiber, runtime::Environment& environment,
                             const SyncTarget& target) {
  if (target.missing != MissingAtHub::kRefuse)
    return absl::InvalidArgumentError("`missing` is for a single sync, not for a live one");
  return OpenHubTls(fiber, environment, target).status();
}

absl::StatusOr<SyncReport> SyncService::Once(Fiber& fiber, const SyncTarget& target) {
  ++singles_;
  changed_.WakeAll();
  const absl::Cleanup leave = [this] {
    --singles_;
    changed_.WakeAll();
  };
  while (is_busy_) changed_.Wait(fiber);
  SyncReport last;
  RETURN_IF_ERROR(WithSyncer(fiber, target, [&](Syncer& syncer) {
    absl::Status synced = syncer.CheckAccess(fiber);
    if (synced.ok()) synced = syncer.Once(fiber);
    last = report();
    return last_single_ = synced;
  }));
  last.is_running = false;
  return last;
}

absl::Status SyncService::Live(Fiber& fiber, const SyncTarget& target) {
  SyncTarget current = target;
  for (bool is_resumed = false;; is_resumed = true) {
    const auto before = store_.state()->state.sync.scope;
    while (is_busy_ || singles_ > 0) changed_.Wait(fiber);
    // A change of scope by the single sync that interrupted this one must not be undone.
    const auto after = store_.state()->state.sync.scope;
    if (is_resumed && after != nullptr && (before == nullptr || *before != *after))
      current.scope = *after;
    RETURN_IF_ERROR(WithSyncer(fiber, current, [&](Syncer& syncer) {
      fiber::Scope live(fiber.scheduler());
      live.Spawn("sync.live", [&](Fiber& syncing) {
        syncer.AwaitAccess(syncing);
        syncer.Run(syncing);
      });
      while (singles_ == 0) changed_.Wait(fiber);
      return absl::OkStatus();
    }));
  }
}

absl::Status SyncService::WithSyncer(Fiber& fiber, const SyncTarget& target,
                                     absl::FunctionRef<absl::Status(Syncer&)> use) {
  is_busy_ = true;
  if (lags_since_ == MonoTime()) lags_since_ = fiber.now();
  const absl::Cleanup leave = [this] {
    is_busy_ = false;
    running_ = nullptr;
    changed_.WakeAll();
  };
  runtime::Environment& environment = store_.environment();
  ASSIGN_OR_RETURN(const auto tls, OpenHubTls(fiber, environment, target));
  // An interrupted syncer may have left writes in the store's queue.
  RETURN_IF_ERROR(store_.Sync(fiber));
  SyncOptions options;
  options.hub = {target.addresses, target.token, target.speaks_json};
  options.scope = target.scope;
  options.missing = target.missing;
  Syncer syncer(store_, environment, tls != nullptr ? *tls : environment.network, options);
  running_ = &syncer;
  const absl::Cleanup keep_lag = [&] {
    lags_since_ = std::max(lags_since_, syncer.status().caught_up_at);
  };
  return use(syncer);
}

SyncReport SyncService::report() const {
  const SyncStatus status = running_ != nullptr ? running_->status() : SyncStatus();
  return {.is_running = is_busy_,
          .is_caught_up = status.is_caught_up,
          .pushed = status.pushed,
          .pulled = status.pulled,
          .rejected = status.rejected,
          .failures = status.failures,
          .last_failure = running_ != nullptr ? status.last_failure : last_single_,
          .state = store_.state()->state.sync,
          .not_synced = status.not_synced};
}

std::string SyncService::Metrics(Fiber& fiber) const {
  const ReadStateRef state = store_.state();
  const SyncFacts facts = ReadSyncFacts(fiber, *state).value_or(SyncFacts());
  edge::MetricText text;
  WriteMetrics(store_.status(), facts, store_.now_ms(), text);
  if (!is_busy_) return text.text();
  SyncStatus status = running_ != nullptr ? running_->status() : SyncStatus();
  // The lag must grow also if the hub has been away since the start.
  status.caught_up_at = std::max(status.caught_up_at, lags_since_);
  WriteSyncMetrics(status, fiber.now(), text);
  return text.text();
}

}  // namespace lockstep::docs::share
