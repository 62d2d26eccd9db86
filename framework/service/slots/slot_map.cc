#include "framework/service/slots/slot_map.h"

#include <algorithm>
#include <iterator>
#include <tuple>

#include "framework/node/backup/placed_backup.h"
#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

std::string SlotSpecPrefix() { return std::string(replica::kPlacedSpecPrefix) + "slot"; }

}  // namespace

std::vector<NodeId> SlotPlace::Joining() const {
  std::vector<NodeId> joining;
  std::ranges::set_difference(voters, serving, std::back_inserter(joining));
  return joining;
}

std::vector<NodeId> SlotPlace::Routes() const {
  std::vector<NodeId> nodes = serving;
  const auto first = std::ranges::find(nodes, leader);
  if (first != nodes.end()) std::iter_swap(nodes.begin(), first);
  return nodes;
}

replica::HostedGroup SlotMap::HostedGroupOf(uint32_t slot) const {
  return {GroupOfSlot(slot), Of(slot).first_voters,
          SlotSpecPrefix() + Pack(slot, first_machine_version)};
}

std::optional<SlotSpec> SlotSpec::Of(const replica::HostedGroup& group) {
  if (!group.spec.starts_with(SlotSpecPrefix())) return std::nullopt;
  const auto fields =
      Codec<std::tuple<uint32_t, uint32_t>>::Decode(group.spec.substr(SlotSpecPrefix().size()));
  return fields ? std::optional(SlotSpec{std::get<0>(*fields), std::get<1>(*fields)})
                : std::nullopt;
}

std::string ReplaceSlotMap(Rows& rows, const SlotMap& next) {
  if (next.version != rows.GetAs<SlotMap>(kSlotMapKey).version + 1) return {};
  rows.Set(kSlotMapKey, Encoded(next));
  return "replaced";
}

}  // namespace lockstep::service
