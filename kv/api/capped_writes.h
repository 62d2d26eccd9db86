// CappedWrites: proposes the writes whose responses may have keys and values (decision 129).
//
// The first attempt reserves nothing that others wait for. If its response would be too large,
// nothing is written. The call then waits for that much memory and proposes the write again.
#ifndef LOCKSTEP_KV_API_CAPPED_WRITES_H_
#define LOCKSTEP_KV_API_CAPPED_WRITES_H_

#include <optional>

#include "kv/api/caller.h"

namespace lockstep::kv {

// Borrows the caller.
class CappedWrites final {
 public:
  explicit CappedWrites(Caller& caller) : caller_(caller) {}

  // Like Caller::Write.
  edge::GrpcStatus Write(const Call& call, CommandKind kind);

 private:
  bool AreCapsAgreed(Fiber& fiber);

  Caller& caller_;
  bool are_caps_agreed_ = false;
  std::optional<MonoTime> checked_at_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_CAPPED_WRITES_H_
