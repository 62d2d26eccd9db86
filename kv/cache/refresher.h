// Refresher: keeps a RangeCopy current, and proves that it is.
//
// A quiet watch proves nothing, because its member may be cut off. So each round notes the time,
// reads the store's revision linearizably, and waits until the watch has reached that revision.
// The copy then has every write that completed before the noted time.
#ifndef LOCKSTEP_KV_CACHE_REFRESHER_H_
#define LOCKSTEP_KV_CACHE_REFRESHER_H_

#include <cstdint>
#include <memory>

#include "client/client_settings.h"
#include "framework/fiber/sync.h"
#include "kv/cache/member_connection.h"
#include "kv/cache/range_copy.h"

namespace lockstep::kv::cache {

// Belongs to the thread of its scheduler, except for copy(). The devices outlive it.
class Refresher final {
 public:
  Refresher(const edge::TlsDevices& devices, runtime::Random& random, client::Settings settings,
            KeyCache::Options options);

  const RangeCopy& copy() const { return copy_; }
  absl::Status Sync(Fiber& fiber);

 private:
  void Run(Fiber& fiber);
  // Returns why it cannot follow this member any longer.
  absl::Status Follow(Fiber& fiber, const client::Target& target);
  absl::Status Load(Fiber& fiber, MemberConnection& member);
  absl::Status ApplyUpdates(Fiber& fiber, MemberConnection& member);
  absl::Status Confirm(Fiber& fiber, MemberConnection& member);
  // Ends early for a Sync or a failed watch.
  void Pause(Fiber& fiber, Duration duration);
  void EndRound(absl::Status outcome);
  int BackoffFactor() const;
  Duration QuorumTimeout() const;

  const edge::TlsDevices devices_;
  runtime::Random& random_;
  const client::Settings settings_;
  const KeyCache::Options options_;
  RangeCopy copy_;
  std::unique_ptr<edge::TlsNetwork> tls_;
  uint64_t round_begun_ = 0;
  uint64_t round_wanted_ = 0;  // by Sync
  uint64_t round_ended_ = 0;
  absl::Status outcome_;  // of round_ended_
  absl::Status watch_status_;
  size_t failures_ = 0;  // since the last confirmation
  fiber::WaitQueue changed_;
  fiber::Scope running_;
};

}  // namespace lockstep::kv::cache

#endif  // LOCKSTEP_KV_CACHE_REFRESHER_H_
