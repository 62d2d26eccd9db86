// Limits that change the results of commands, so that a model must read them too, and the marks
// that simulations reach only with small limits.
#ifndef LOCKSTEP_KV_STATE_TUNABLES_H_
#define LOCKSTEP_KV_STATE_TUNABLES_H_

#include "framework/base/marks.h"
#include "framework/base/tunable.h"
#include "kv/state/lease/lessor.h"
#include "kv/state/mvcc/compaction.h"

namespace lockstep::kv {

inline constexpr limits::Tunable<int64_t> kTickKeys{"lease.expired_keys_per_tick", kEndedKeysMax, 1,
                                                    4};
inline constexpr limits::Tunable<size_t> kSweepChanges{"kv.sweep_changes", kSweepChangesMax, 1, 32};

inline constexpr marks::Mark kMarkRecentKeyEvicted{"kv.recent_key_evicted"};
inline constexpr marks::Mark kMarkRecentChangeEvicted{"kv.recent_change_evicted"};
inline constexpr marks::Mark kMarkSecondDeleteChunk{"kv.second_delete_chunk"};
inline constexpr marks::Mark kMarkSecondLeaseChunk{"kv.second_lease_chunk"};
inline constexpr marks::Mark kMarkSecondSweep{"kv.second_sweep"};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_TUNABLES_H_
