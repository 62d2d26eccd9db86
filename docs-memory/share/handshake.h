// The first frames of a connection: the version of the protocol, and for a sealed store each side's
// proof that it has the store's key. Neither passphrase nor key is sent. All functions suspend.
#ifndef LOCKSTEP_DOCS_MEMORY_SHARE_HANDSHAKE_H_
#define LOCKSTEP_DOCS_MEMORY_SHARE_HANDSHAKE_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "docs-memory/share/channel.h"
#include "framework/runtime/cipher.h"

namespace lockstep::docs::share {

struct Greeting final {
  uint64_t process = 0;  // the host's process id, for messages
  uint64_t nonce = 0;
};

// The host's side. `keys` is null if the store is not sealed. E_BAD_PASSPHRASE: the proof is wrong.
absl::Status AdmitGuest(Fiber& fiber, Channel& channel, const Greeting& greeting,
                        const runtime::Cipher* keys);

// The guest's side, in two steps. UNAVAILABLE, CANCELLED: the host has gone. E_VERSION.
absl::StatusOr<Greeting> ReadGreeting(Fiber& fiber, Channel& channel, MonoTime deadline);
// E_BAD_PASSPHRASE: the host has another key.
absl::Status AnswerGreeting(Fiber& fiber, Channel& channel, const Greeting& greeting,
                            uint64_t nonce, const runtime::Cipher* keys, MonoTime deadline);

}  // namespace lockstep::docs::share

#endif  // LOCKSTEP_DOCS_MEMORY_SHARE_HANDSHAKE_H_
