// MakeSlotSteps of steps.h.
#include <algorithm>

#include "framework/service/channels.h"
#include "framework/service/service_format.h"
#include "framework/service/slots/slot_backup.h"
#include "framework/service/slots/slot_map.h"
#include "framework/store/memory_store.h"
#include "workloads/services/steps.h"

namespace lockstep::services {
namespace {

class SlotSteps final : public Steps {
 public:
  using Steps::Steps;

  absl::Status Step() override {
    RETURN_IF_ERROR(ChangeMap());
    return PinChannel();
  }

 private:
  static constexpr uint32_t kSlots = 2;

  // The two ends of a channel are pinned at different instants.
  absl::Status PinChannel() {
    const uint32_t source = dice_.Between(0u, kSlots);
    const uint32_t destination = dice_.Between(1u, kSlots);
    const uint64_t sent = dice_.Below(4);
    const uint64_t deleted = dice_.Below(sent + 1);
    const uint64_t received = dice_.Below(4);
    const auto view = group_->Snapshot();
    std::map<GroupId, std::string> pinned;
    for (uint32_t slot = 0; slot <= kSlots; ++slot) {
      service::Rows rows(fiber_, *view);
      for (uint64_t i = 0; slot == source && i < sent; ++i)
        service::SendLetter(rows, destination, {});
      if (slot == source) service::AcknowledgeLetters(rows, destination, deleted);
      if (slot == destination) service::SkipReceivedTo(rows, source, received);
      service::SkipReceivedTo(rows, source, 0);
      pinned[GroupId(slot == 0 ? 1 : 1000 + slot)] =
          service::Encoded(service::ChannelCounts::Read(rows, kSlots));
      if (slot != source) continue;
      // After a restore, the next letter must not pass for a repeat.
      service::SkipSentTo(rows, destination, received);
      RETURN_IF_ERROR(Same("letters after a restore", rows.Scan({service::kLetters}).size(),
                           received > sent ? 0 : sent - deleted));
      RETURN_IF_ERROR(Same("count after a restore",
                           service::ChannelCounts::Read(rows, kSlots).to[destination].sent,
                           std::max(sent, received)));
    }
    if (dice_.OneIn(8)) pinned.erase(GroupId(1000 + destination));
    return Same("verdict on a backup's cut",
                service::CheckPinnedSlots(pinned, GroupId(1), kSlots).ok(),
                pinned.size() > kSlots && deleted <= received && received <= sent);
  }

  absl::Status ChangeMap() {
    const uint32_t slot = dice_.Between(1u, kSlots);
    service::SlotMap expected = map_;
    ++expected.version;
    service::SlotPlace& place = expected.slots[slot - 1];
    place.leader = NodeId(dice_.Below(3));
    place.reason = absl::StrCat(expected.version);
    if (!dice_.OneIn(4)) {
      dice_.Pick({&place.voters, &place.leaving, &place.serving})->emplace_back(expected.version);
      place.version = expected.version;
    }
    placement::Map changed;
    changed.placements[service::GroupOfSlot(slot)] = place.ToPlace();
    RETURN_IF_ERROR(
        Same("map of the slots", service::Encoded(map_.With(changed)), service::Encoded(expected)));
    const auto view = group_->Snapshot();
    service::Rows rows(fiber_, *view);
    rows.Set(service::kSlotMapKey, service::Encoded(map_));
    // Two planners may have read the same map, and a proposal may arrive late.
    expected.version = map_.version - 1 + dice_.Below(4);
    const bool follows = expected.version == map_.version + 1;
    RETURN_IF_ERROR(
        Same("verdict on a map", !service::ReplaceSlotMap(rows, expected).empty(), follows));
    if (follows) map_ = expected;
    return Same("stored map", rows.Get(service::kSlotMapKey).value(), service::Encoded(map_));
  }

  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> group_ = store_.Group(GroupId(1));
  service::SlotMap map_{1, 1, std::vector(kSlots, service::SlotPlace{{NodeId(1)}, 1, {NodeId(1)}})};
};

}  // namespace

std::unique_ptr<Steps> MakeSlotSteps(const Steps::Setup& setup) {
  return std::make_unique<SlotSteps>(setup);
}

}  // namespace lockstep::services
