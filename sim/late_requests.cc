#include "sim/late_requests.h"

#include <string>

#include "framework/base/marks.h"

namespace lockstep::sim {
namespace {

// Per write and percent of `repeat_percent`. Most writes are no requests.
constexpr uint64_t kLateWritePpm = 200;
constexpr uint64_t kLateNsMin = 20'000'000;
constexpr uint64_t kLateNsMax = 4'000'000'000;
// A server cancels the calls of a connection that has ended.
constexpr Duration kProxyLinger = Milliseconds(500);

}  // namespace

bool MaybeDeliverLate(SimNetwork& network, Connection& connection, absl::string_view data) {
  World& world = network.world();
  Endpoint& sender = connection.ends[0];
  const uint64_t ppm =
      world.rates().reset_ppm == 0 ? 0 : world.rates().repeat_percent * kLateWritePpm;
  if (ppm == 0 || data.empty() || sender.end_sent || !sender.error.ok() ||
      !world.draws().Chance("net.late", connection.key, ppm))
    return false;
  const Duration delay(
      world.draws().LogUniform("net.late_by", connection.key, kLateNsMin, kLateNsMax, kLateNsMin));
  network.Send(connection, 0, Segment::Kind::kData, std::string(data));
  sender.in_flight.back().due = sender.in_flight.back().due + delay;
  network.Send(connection, 0, Segment::Kind::kEnd, "");
  sender.in_flight.back().due = sender.in_flight.back().due + kProxyLinger;
  sender.Fail(absl::UnavailableError("connection reset"));
  world.CountFault(FaultClass::kSilentReset);
  marks::Reach({"net.request_outlives_sender"});
  return true;
}

bool HasLateBytes(const Endpoint& end) {
  return !end.error.ok() && !end.in_flight.empty() &&
         end.in_flight.back().kind == Segment::Kind::kEnd;
}

}  // namespace lockstep::sim
