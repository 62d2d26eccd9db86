#include "kv/cache/refresher.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/rotation.h"
#include "framework/base/status_macros.h"

namespace lockstep::kv::cache {
namespace {

constexpr int kRoundsPerStalenessBound = 4;
// The pauses after all members have failed. They double each time.
constexpr Duration kPauseAfterOutage = Milliseconds(50);
constexpr Duration kPauseAfterRefusal = Seconds(1);

}  // namespace

Refresher::Refresher(const edge::TlsDevices& devices, runtime::Random& random,
                     client::Settings settings, KeyCache::Options options)
    : devices_(devices),
      random_(random),
      settings_(std::move(settings)),
      options_(std::move(options)),
      copy_(devices.clock, options_),
      running_(devices.scheduler) {
  running_.Spawn("cache.refresh", [this](Fiber& fiber) { Run(fiber); });
}

absl::Status Refresher::Sync(Fiber& fiber) {
  const MonoTime deadline = fiber.now() + options_.client.timeout;
  // A round that has begun may miss the caller's last write.
  const uint64_t wanted = round_begun_ + 1;
  round_wanted_ = wanted;
  changed_.WakeAll();
  while (round_ended_ < wanted || absl::IsUnavailable(outcome_)) {
    if (changed_.Wait(fiber, deadline)) continue;
    return absl::DeadlineExceededError(absl::StrCat("the cache did not catch up in time",
                                                    outcome_.ok() ? "" : "; ", outcome_.message()));
  }
  return outcome_;
}

void Refresher::Run(Fiber& fiber) {
  const size_t members = settings_.targets.size();
  for (size_t at = 0;; at = (at + 1) % members) {
    const client::Target& target = settings_.targets[at];
    const absl::Status failure = Follow(fiber, target);
    watch_status_ = absl::OkStatus();
    EndRound({failure.code(), absl::StrCat(target.address, ": ", failure.message())});
    copy_.Fail(outcome_);
    const Duration pause =
        BackoffFactor() * (absl::IsUnavailable(failure) ? kPauseAfterOutage : kPauseAfterRefusal);
    if (++failures_ % members != 0) continue;
    // The jitter spreads the reloads of many caches.
    Pause(fiber, pause - pause * static_cast<int>(random_.Below("cache.pause", 50)) / 100);
  }
}

absl::Status Refresher::Follow(Fiber& fiber, const client::Target& target) {
  ++round_begun_;
  if (tls_ == nullptr) {
    ASSIGN_OR_RETURN(tls_, client::OpenTls(fiber, devices_, settings_));
  }
  MemberConnection member(devices_.scheduler, tls_ ? *tls_ : devices_.network, target, settings_,
                          options_);
  RETURN_IF_ERROR(Load(fiber, member));
  fiber::Scope watching(devices_.scheduler);
  watching.Spawn("cache.watch", [&](Fiber& watcher) {
    watch_status_ = ApplyUpdates(watcher, member);
    changed_.WakeAll();
  });
  // A long load is already stale, so only a confirmation ends a round.
  RETURN_IF_ERROR(Confirm(fiber, member));
  for (;;) {
    Pause(fiber, options_.max_staleness / kRoundsPerStalenessBound);
    RETURN_IF_ERROR(Confirm(fiber, member));
    // Not after the first confirmation, which may overtake the refusal of the watch.
    failures_ = 0;
  }
}

absl::Status Refresher::Load(Fiber& fiber, MemberConnection& member) {
  RETURN_IF_ERROR(member.LogIn(fiber, fiber.now() + QuorumTimeout()));
  const MonoTime began = devices_.clock.Monotonic();
  ASSIGN_OR_RETURN(const int64_t revision, member.ReadRevision(fiber, began + QuorumTimeout()));
  ASSIGN_OR_RETURN(Entries entries, member.Load(fiber, revision));
  copy_.Replace(std::move(entries), revision, began);
  return member.WatchAfter(fiber, revision);
}

absl::Status Refresher::ApplyUpdates(Fiber& fiber, MemberConnection& member) {
  for (;;) {
    ASSIGN_OR_RETURN(MemberConnection::Update update, member.NextUpdate(fiber));
    RETURN_IF_ERROR(copy_.Advance(std::move(update.changes), update.revision));
    changed_.WakeAll();
  }
}

absl::Status Refresher::Confirm(Fiber& fiber, MemberConnection& member) {
  RETURN_IF_ERROR(watch_status_);
  ++round_begun_;
  const MonoTime began = devices_.clock.Monotonic();
  const int64_t known = copy_.revision();
  ASSIGN_OR_RETURN(const int64_t revision, member.ReadRevision(fiber, began + QuorumTimeout()));
  if (revision < known) return absl::UnavailableError("the store's revision went back");
  if (copy_.revision() < revision) member.RequestProgress(fiber);
  const MonoTime deadline = fiber.now() + options_.client.timeout;
  while (watch_status_.ok() && copy_.revision() < revision) {
    if (!changed_.Wait(fiber, deadline)) return absl::UnavailableError("the watch lags");
  }
  RETURN_IF_ERROR(watch_status_);
  copy_.Confirm(began);
  EndRound(absl::OkStatus());
  return absl::OkStatus();
}

void Refresher::Pause(Fiber& fiber, Duration duration) {
  const MonoTime end = fiber.now() + duration;
  while (round_wanted_ <= round_begun_ && watch_status_.ok()) {
    if (!changed_.Wait(fiber, end)) return;
  }
}

void Refresher::EndRound(absl::Status outcome) {
  round_ended_ = round_begun_;
  outcome_ = std::move(outcome);
  changed_.WakeAll();
}

int Refresher::BackoffFactor() const {
  return client::BackoffFactor(failures_ / settings_.targets.size());
}

// With the default options this outlasts an election, after which all caches would reload at once.
Duration Refresher::QuorumTimeout() const {
  return std::min(2 * BackoffFactor() * options_.client.failover_after, options_.client.timeout);
}

}  // namespace lockstep::kv::cache
