#include "framework/service/relay.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/tunable.h"
#include "framework/fiber/parallel.h"
#include "framework/node/peers/node_methods.h"
#include "framework/service/channels.h"
#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

constexpr Duration kRelayTimeout = Seconds(2);
constexpr Duration kRelayRetryPause = Milliseconds(100);
// Bounds how often a busy group is asked for new letters.
constexpr Duration kRelayLookPause = Milliseconds(5);
// One entry deletes the letters of all channels.
constexpr Duration kAcknowledgeInterval = Milliseconds(250);
constexpr limits::Tunable<uint64_t> kAcknowledgedAtOnce{"inbox.acknowledged_at_once", 20'000, 4,
                                                        32};
constexpr limits::Tunable<size_t> kShipmentBytes{"inbox.shipment_bytes", size_t{256} << 10, 64,
                                                 1024};
constexpr Duration kBackupPause = Seconds(3);
constexpr Duration kBackupPauseTimeout = Seconds(1);
constexpr Duration kStuckLetterAge = Seconds(15);

}  // namespace

void Relay::Spawn(fiber::Scope& work) {
  if (groups_.handlers().all(Handlers::Kind::kInbox).empty()) return;
  for (uint32_t slot = 0; slot <= groups_.slots(); ++slot) {
    work.Spawn("service.shipments", [this, slot](Fiber& fiber) { ProposeShipments(fiber, slot); });
    work.Spawn("service.relay", [this, slot](Fiber& fiber) {
      for (;; fiber.SleepFor(kRelayRetryPause)) {
        if (!groups_.IsHere(slot) || !groups_.local(slot).LeaderStatus(fiber)) continue;
        Lead(fiber, slot, led_[slot]);
        led_.erase(slot);
      }
    });
  }
  if (groups_.slots() == 0) return;
  work.Spawn("service.relay_pauses", [this](Fiber& fiber) {
    const auto serve = [this](Fiber& own, const std::string& request, MonoTime deadline) {
      SetPause(own, !request.empty(), deadline);
      return std::string();
    };
    groups_.main().client().node_calls().Serve(fiber, replica::kRelayPauseMethod, serve);
  });
  work.Spawn("service.relay_resumes", [this](Fiber& fiber) {
    while (resume_wanted_.Wait(fiber)) TellAll(fiber, /*pauses=*/false);
  });
}

void Relay::Lead(Fiber& fiber, uint32_t slot, Channels& channels) {
  LocalGroup& source = groups_.local(slot);
  fiber::Scope senders(fiber.scheduler());
  senders.Spawn("service.acknowledge", [&](Fiber& own) {
    for (;; own.SleepFor(kAcknowledgeInterval)) Acknowledge(own, slot, channels);
  });
  std::string known_total;
  for (uint64_t seen = 0; source.LeaderStatus(fiber); fiber.SleepFor(kRelayLookPause)) {
    seen = source.AwaitApplied(fiber, seen + 1, fiber.now() + kRelayTimeout / 4).value_or(seen);
    const std::string bytes =
        source.QueryStale(fiber, kChannelsQuery, known_total, fiber.now() + kRelayTimeout)
            .value_or("");
    if (bytes.empty()) continue;
    const auto counts = Decoded<ChannelCounts>(bytes);
    known_total = Pack(counts.total);
    for (uint32_t destination = 0; destination < counts.to.size(); ++destination) {
      Channel& channel = channels[destination];
      channel.sent = std::max(channel.sent, counts.to[destination].sent);
      channel.deleted = std::max(channel.deleted, counts.to[destination].deleted);
      channel.delivered = std::max(channel.delivered, channel.deleted);
      if (channel.delivered >= channel.sent || std::exchange(channel.has_sender, true)) continue;
      channel.waits_since = fiber.now();
      senders.Spawn("service.letters", [this, slot, destination, &channel](Fiber& own) {
        while (channel.delivered < channel.sent) Deliver(own, slot, destination, channel);
        channel.has_sender = false;
      });
    }
  }
}

void Relay::Deliver(Fiber& fiber, uint32_t slot, uint32_t destination, Channel& channel) {
  absl::StatusOr<std::string> batch = groups_.local(slot).QueryStale(
      fiber, kLettersQuery, Pack(destination, channel.delivered), fiber.now() + kRelayTimeout);
  const uint64_t received = batch.ok() ? Ship(fiber, destination, *std::move(batch)) : 0;
  if (received <= channel.delivered) return fiber.SleepFor(kRelayRetryPause);
  channel.delivered = received;
  channel.waits_since = fiber.now();
}

uint64_t Relay::Ship(Fiber& fiber, uint32_t destination, std::string batch) {
  auto& [shipments, filled] = destinations_[destination];
  if (shipments.empty() || shipments.back()->bytes + batch.size() > kShipmentBytes())
    shipments.push_back(std::make_shared<Shipment>());
  const std::shared_ptr<Shipment> shipment = shipments.back();
  const size_t place = shipment->batches.size();
  shipment->bytes += shipment->batches.emplace_back(std::move(batch)).size();
  filled.WakeAll();
  shipment->done.Wait(fiber);
  return shipment->received.empty() ? 0 : shipment->received.at(place);
}

void Relay::ProposeShipments(Fiber& fiber, uint32_t destination) {
  for (auto& [shipments, filled] = destinations_[destination];;) {
    while (shipments.empty()) filled.Wait(fiber);
    while (fiber.now() < paused_until_) changed_.Wait(fiber, paused_until_);
    const std::shared_ptr<Shipment> shipment = std::move(shipments.front());
    shipments.pop_front();
    ++in_flight_;
    const auto received = groups_.link(destination)
                              .ProposeUpkeep(fiber, kReceiveCommand, Encoded(shipment->batches),
                                             fiber.now() + kRelayTimeout);
    --in_flight_;
    changed_.WakeAll();
    auto numbers = Codec<std::vector<uint64_t>>::Decode(received.value_or(""));
    if (numbers && numbers->size() == shipment->batches.size())
      shipment->received = *std::move(numbers);
    shipment->done.Set();
  }
}

void Relay::Acknowledge(Fiber& fiber, uint32_t slot, Channels& channels) {
  std::vector<std::tuple<uint32_t, uint64_t>> delivered;
  for (const auto& [destination, channel] : channels) {
    CHECK_LE(channel.deleted, channel.delivered) << "a letter was deleted before its delivery";
    const uint64_t last =
        std::min({channel.delivered, channel.sent, channel.deleted + kAcknowledgedAtOnce()});
    if (last > channel.deleted) delivered.emplace_back(destination, last);
  }
  if (delivered.empty() || !groups_.local(slot)
                                .ProposeUpkeep(fiber, kAcknowledgeCommand, Encoded(delivered),
                                               fiber.now() + kRelayTimeout)
                                .ok())
    return;
  for (const auto& [destination, last] : delivered)
    channels[destination].deleted = std::max(channels[destination].deleted, last);
}

void Relay::SetPause(Fiber& fiber, bool pauses, MonoTime deadline) {
  paused_until_ = pauses ? fiber.now() + kBackupPause : MonoTime();
  changed_.WakeAll();
  while (pauses && in_flight_ > 0 && changed_.Wait(fiber, deadline)) {
  }
}

void Relay::TellAll(Fiber& fiber, bool pauses) {
  const MonoTime deadline = fiber.now() + kBackupPauseTimeout;
  replica::GroupClient& main = groups_.main().client();
  const auto list = main.Members(fiber, deadline);
  if (!list.ok()) return;
  std::vector<NodeId> nodes;
  for (const replica::Member& member : (*list)->members) nodes.push_back(member.id);
  fiber::RunInParallel(fiber, "service.call", nodes.size(), [&](Fiber& own, size_t i) {
    main.node_calls()
        .Call(own, nodes[i], replica::kRelayPauseMethod, pauses ? "1" : "", deadline)
        .IgnoreError();
  });
}

void Relay::PauseAll(Fiber& fiber) {
  if (!groups_.handlers().all(Handlers::Kind::kInbox).empty()) TellAll(fiber, /*pauses=*/true);
}

void Relay::Examine(MonoTime now, std::vector<Condition>& found) const {
  std::map<uint32_t, uint64_t> waiting;  // by destination
  for (const auto& [slot, channels] : led_) {
    for (const auto& [destination, channel] : channels) {
      if (channel.delivered < channel.sent && now - channel.waits_since > kStuckLetterAge)
        waiting[destination] += channel.sent - channel.delivered;
    }
  }
  for (const auto& [destination, count] : waiting) {
    found.push_back({Condition::Severity::kWarning,
                     "inbox_stuck",
                     absl::StrCat(count, " inbox messages wait for ", GroupName(destination)),
                     {{"They are delivered once that slot has a quorum, the version of their "
                       "senders, and the indexes that their handler reads. "
                       "Repair what else is reported, and see whether a migration holds it back.",
                       "lockstep service migrations"}}});
  }
}

}  // namespace lockstep::service
