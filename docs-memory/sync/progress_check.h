// ProgressCheck: ends a loop of requests that keeps returning to the same position.
#ifndef LOCKSTEP_DOCS_MEMORY_SYNC_PROGRESS_CHECK_H_
#define LOCKSTEP_DOCS_MEMORY_SYNC_PROGRESS_CHECK_H_

#include <array>
#include <cstdint>
#include <map>

#include "absl/status/status.h"
#include "docs-memory/sync/hub_client.h"

namespace lockstep::docs {

class ProgressCheck final {
 public:
  using Position = std::array<uint64_t, 5>;

  // Call it after each round that leaves work to do. Fails with a HubFailure.
  absl::Status Visit(const Position& position) {
    // A loop that starts over passes its first positions again, so the latest make room.
    if (visits_.size() == kPositionsMax && !visits_.contains(position)) visits_.erase(last_);
    last_ = position;
    if (++visits_[position] < kVisitsMax) return absl::OkStatus();
    return HubFailure(
        absl::StatusCode::kUnavailable,
        "the sync makes no progress although the hub answers; local changes stay queued. "
        "Run `lockstep doctor` on the hub, and check that no proxy caches its answers");
  }

 private:
  static constexpr size_t kPositionsMax = 64;
  // Recovering from a restore or a wrong clock takes a few rounds at one position.
  static constexpr int kVisitsMax = 32;

  std::map<Position, int> visits_;
  Position last_{};
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_SYNC_PROGRESS_CHECK_H_
