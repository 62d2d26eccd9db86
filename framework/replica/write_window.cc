#include "framework/replica/write_window.h"

#include <algorithm>

#include "absl/cleanup/cleanup.h"
#include "framework/base/marks.h"
#include "framework/base/tunable.h"
#include "framework/runtime/timeline.h"

namespace lockstep::replica {
namespace {

// A command costs about as much time as so many bytes of its payload.
constexpr size_t kCommandCost = 4096;
constexpr size_t kWindowCostMin = size_t{512} << 10;
constexpr limits::TunableCap kWindowCostCap{"replica.write_window", kCommandCost, 8 * kCommandCost};
// The time that a write may spend behind others. It is enough for large batches.
constexpr Duration kQueueingDelay = Milliseconds(16);
// A large write exceeds that delay by itself, and would cross a long link alone. So up to this many
// overlap, as far as they fit into a round trip at 80 MB/s.
constexpr size_t kOverlappingWrites = 4;
constexpr size_t kLinkBytesPerMillisecond = 80'000;

}  // namespace

WriteWindow::WriteWindow(const ProposalLimits& limits, WindowObserver* observer)
    : limits_(limits),
      observer_(observer),
      window_max_(kWindowCostCap(std::max(kWindowCostMin, limits.bytes_max / 2))),
      clients_(std::min(2 * kWindowCostMin, window_max_)) {}

absl::StatusOr<std::string> WriteWindow::Run(
    Fiber& fiber, size_t bytes, MonoTime deadline,
    absl::FunctionRef<absl::StatusOr<std::string>()> propose) {
  if (fiber.client() == 0) return propose();
  const size_t cost = bytes + kCommandCost;
  fiber::ClientLimit::Claim claim(clients_, fiber, cost);
  const uint64_t id =
      observer_ == nullptr
          ? 0
          : observer_->OnWriteArrived(fiber.client(), cost, window_max_, !claim.is_granted());
  const absl::Cleanup end = [this, id, client = fiber.client()] {
    if (observer_ != nullptr) observer_->OnWriteEnded(client, id);
  };
  if (!claim.is_granted() && !AwaitRoom(fiber, claim, deadline)) {
    return absl::ResourceExhaustedError("too many requests are pending");
  }
  // With the smallest window, the log is as idle as this node can make it.
  const bool is_idle =
      clients_.used() <= kWindowCostMin + cost || clients_.per_client() <= kWindowCostMin;
  const MonoTime began = fiber.now();
  absl::StatusOr<std::string> result = propose();
  if (!result.ok()) return result;
  answered_at_ = fiber.now();
  Adapt(cost, fiber.now() - began, is_idle, claim.queued_since() != kNoDeadline);
  return result;
}

bool WriteWindow::AwaitRoom(Fiber& fiber, fiber::ClientLimit::Claim& claim, MonoTime deadline) {
  marks::Reach({"replica.write_waits_for_window"});
  // The rest is left for the command itself.
  const Duration patience = (deadline - fiber.now()) / 4 * 3;
  // Without a quorum the client must get the usual timeout, and not hear of an overload.
  const auto is_stalled = [&] {
    return !answered_at_ || fiber.now() - *answered_at_ > patience / 2;
  };
  if (IsQueueFull(claim) || (fiber.now() - claim.queued_since() > patience && !is_stalled())) {
    return false;
  }
  const runtime::StageTimer waiting(fiber, runtime::Stage::kQueue);
  ++waiting_count_;
  const absl::Cleanup leave = [this] { --waiting_count_; };
  return claim.Await(fiber, fiber.now() + patience) || is_stalled();
}

bool WriteWindow::IsQueueFull(const fiber::ClientLimit::Claim& claim) const {
  // Clients with short queues have an eighth more, which a flood cannot take.
  const size_t eighths = claim.queued_beside() <= limits_.waiting_bytes_max / 32 ? 9 : 8;
  return waiting_count_ >= limits_.count_max * eighths / 8 ||
         clients_.waiting() + clients_.used() >
             (limits_.waiting_bytes_max + limits_.bytes_max) / 8 * eighths;
}

void WriteWindow::Adapt(size_t cost, Duration latency, bool was_idle, bool has_backlog) {
  Duration idle = std::min(latency, idle_latency_.value_or(latency));
  if (was_idle) idle += (latency - idle) / 64;
  idle_latency_ = idle;
  round_trip_ = std::min(latency, round_trip_.value_or(latency));
  const Duration allowed = std::max(kQueueingDelay, idle / 4);
  if (latency <= idle + allowed && !has_backlog) return;
  // Per round trip, the window doubles on an idle log. Otherwise it moves halfway to the size that
  // would give the allowed delay. Each write contributes its part of all that is in flight.
  const int64_t per_mille =
      latency < idle + allowed / 4 ? 1000 : 500 * (idle + allowed) / latency - 500;
  const size_t before = clients_.per_client();
  const size_t part = before * cost / std::max({cost, clients_.used(), before});
  const size_t window = before - part + part * static_cast<size_t>(1000 + per_mille) / 1000;
  const size_t on_link =
      static_cast<size_t>(*round_trip_ / Milliseconds(1)) * kLinkBytesPerMillisecond;
  const size_t least = std::max(kWindowCostMin, std::min(kOverlappingWrites * cost, on_link));
  clients_.set_per_client(std::min(std::max(least, window), window_max_));
}

}  // namespace lockstep::replica
