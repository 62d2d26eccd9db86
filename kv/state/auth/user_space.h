// UserSpace: how much the keys take that a user may write, and what a request would add.
#ifndef LOCKSTEP_KV_STATE_AUTH_USER_SPACE_H_
#define LOCKSTEP_KV_STATE_AUTH_USER_SPACE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/auth/auth_actor.h"
#include "kv/state/auth/auth_book.h"
#include "kv/state/mvcc/key_sizes.h"

namespace lockstep::kv {

// Answers kUserSpace; never leaves the process.
struct UserSpace final {
  // False: users do not count, or this one has the role root; the rest is 0.
  bool is_limited = false;
  int64_t held_bytes = 0;    // by the newest versions, keys and values
  int64_t growth_bytes = 0;  // negative: they would shrink

  std::string Encode() const;
  static std::optional<UserSpace> Decode(std::string_view bytes);
};

// `command`: the kPut or kTxn that the actor wants to propose. Refuses who is no user, or may not
// write what it puts. Suspends.
absl::StatusOr<std::string> QueryUserSpace(Fiber& fiber, AuthBook& book, const Actor& actor,
                                           std::string_view command, const machine::StoreView& view,
                                           KeySizes& sizes);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_AUTH_USER_SPACE_H_
