// The order in which every client tries its endpoints, and how it backs off.
#ifndef LOCKSTEP_CLIENT_ROTATION_H_
#define LOCKSTEP_CLIENT_ROTATION_H_

#include <algorithm>
#include <cstddef>

#include "framework/base/time.h"

namespace lockstep::client {

// A client stays with an endpoint until that fails. Calls that fail together move on by one.
inline size_t EndpointAfterFailure(size_t current, size_t failed, size_t count) {
  return current == failed ? (failed + 1) % count : current;
}

// Pauses and quorum timeouts grow by this factor. In a round, every endpoint has failed once.
inline int BackoffFactor(size_t rounds) { return 1 << std::min<size_t>(rounds, 4); }
inline Duration BackoffPause(size_t rounds) { return Milliseconds(20) * BackoffFactor(rounds); }

}  // namespace lockstep::client

#endif  // LOCKSTEP_CLIENT_ROTATION_H_
