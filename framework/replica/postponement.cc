#include "framework/replica/postponement.h"

#include <algorithm>
#include <cstddef>
#include <string>

#include "framework/base/tunable.h"

namespace lockstep::replica {
namespace {

// Replicas must agree on it. It shrinks only in a simulation that fixes it and runs one program.
constexpr size_t kUsualHeldResultBytes = size_t{32} << 20;
constexpr limits::Tunable<size_t> kHeldResultBytes{"sessions.result_bytes", kUsualHeldResultBytes,
                                                   kUsualHeldResultBytes, kUsualHeldResultBytes};

}  // namespace

bool MustPostpone(const ClientSessions& sessions, const Envelope& envelope) {
  if (envelope.kind != EnvelopeKind::kKeyed) return false;
  const size_t limit = kHeldResultBytes();
  // Results of up to 1 KiB do not count: programs word the refusal of a new command differently.
  const size_t uncounted_max = std::max<size_t>(limit >> 15, 1);
  size_t at_most = sessions.ResultBytes(envelope.session);
  size_t at_least = 0;
  const uint64_t before =
      std::min<uint64_t>(envelope.number - envelope.acked_below, ClientSessions::kWindowMax);
  const RequestNumber end = envelope.number + ClientSessions::kWindowMax;
  for (RequestNumber number = envelope.number - before;
       number != end && at_least < limit && at_most >= limit; ++number) {
    const std::string* const result = sessions.Find(envelope.session, number);
    if (result == nullptr) continue;
    if (result->size() > uncounted_max) {
      at_least += result->size();
    } else {
      at_most -= result->size();
    }
  }
  return at_least >= limit;
}

}  // namespace lockstep::replica
