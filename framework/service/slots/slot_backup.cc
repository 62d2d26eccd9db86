#include "framework/service/slots/slot_backup.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/status_macros.h"
#include "framework/recovery/combined_backup.h"
#include "framework/recovery/log_tail.h"
#include "framework/recovery/restored_groups.h"
#include "framework/service/channels.h"
#include "framework/service/service_format.h"
#include "framework/service/slots/slot_map.h"
#include "framework/service/upgrade/upgrade_pause.h"

namespace lockstep::service {
namespace {

// It begins as ChannelCounts does, which is all that release 0.5.0 sends and reads.
struct PinnedSlot final {
  uint64_t total = 0;
  std::vector<SentCount> to{};
  std::vector<uint64_t> from{};
  uint32_t version = 0;
  bool is_paused = false;
};

GroupId IdOfSlot(uint32_t slot, GroupId main) { return slot == 0 ? main : GroupOfSlot(slot); }

template <typename Change>
absl::Status ChangeRestored(Fiber& fiber, machine::GroupStore& store, const Change& change) {
  auto transaction = store.Begin();
  Rows rows(fiber, *transaction);
  change(rows);
  rows.WriteTo(*transaction);
  return replica::CommitWaiting(fiber, store, std::move(transaction));
}

absl::Status MendChannels(Fiber& fiber, replica::RestoredGroups& groups, GroupId main,
                          uint32_t slots) {
  std::vector<ChannelCounts> counts;
  for (uint32_t slot = 0; slot <= slots; ++slot)
    counts.push_back(
        ChannelCounts::Read(Rows(fiber, *groups.Rows(IdOfSlot(slot, main)).Snapshot()), slots));
  for (uint32_t source = 0; source <= slots; ++source) {
    for (uint32_t destination = 1; destination <= slots; ++destination) {
      const SentCount count = counts[source].to[destination];
      const uint64_t received = counts[destination].from[source];
      const std::string between =
          absl::StrCat(" inbox messages from ", GroupName(source), " to ", GroupName(destination));
      if (received > count.sent) {
        groups.Report(absl::StrCat(received - count.sent, between,
                                   " have arrived, but the commands that sent them are missing"));
        RETURN_IF_ERROR(ChangeRestored(fiber, groups.Rows(IdOfSlot(source, main)), [&](Rows& rows) {
          SkipSentTo(rows, destination, received);
        }));
      } else if (count.deleted > received) {
        groups.Report(absl::StrCat(count.deleted - received, between,
                                   " were sent, but their arrival is missing"));
        RETURN_IF_ERROR(
            ChangeRestored(fiber, groups.Rows(GroupOfSlot(destination)),
                           [&](Rows& rows) { SkipReceivedTo(rows, source, count.deleted); }));
      }
    }
  }
  return absl::OkStatus();
}

// A stopped member can still have the old copy of a slot that has moved away from it.
absl::StatusOr<bool> HasCurrentCopy(Fiber& fiber, replica::RestoredGroups& groups,
                                    const SlotMap& map, uint32_t slot) {
  if (!groups.Has(GroupOfSlot(slot))) return false;
  if (!groups.manifest().is_offline || map.version == 0) return true;
  ASSIGN_OR_RETURN(const std::set<NodeId> members,
                   replica::MembersWithCopy(fiber, groups, GroupOfSlot(slot)));
  const bool is_from_online_backup = members.empty();
  return is_from_online_backup || std::ranges::any_of(map.Of(slot).serving, [&](NodeId node) {
           return members.contains(node);
         });
}

absl::Status ReportSlotsAhead(Fiber& fiber, replica::RestoredGroups& groups, GroupId main,
                              uint32_t slots) {
  ASSIGN_OR_RETURN(const uint32_t agreed,
                   machine::ReadMachineVersion(fiber, *groups.Rows(main).Snapshot()));
  for (uint32_t slot = 1; slot <= slots; ++slot) {
    ASSIGN_OR_RETURN(
        const uint32_t version,
        machine::ReadMachineVersion(fiber, *groups.Rows(GroupOfSlot(slot)).Snapshot()));
    if (version <= agreed) continue;
    groups.Report(absl::StrCat(GroupName(slot), " is at version ", version,
                               " and the main group at version ", agreed,
                               "; run `lockstep upgrade finish`"));
  }
  return absl::OkStatus();
}

absl::Status RestoreSlotRows(Fiber& fiber, replica::RestoredGroups& groups, GroupId main,
                             uint32_t slots) {
  auto map = Rows(fiber, *groups.Rows(main).Snapshot()).GetAs<SlotMap>(kSlotMapKey);
  if (map.version != 0 && map.slots.size() != slots) {
    return absl::FailedPreconditionError(absl::StrCat(
        "this program declares ", slots, " slots, and the backup has ", map.slots.size()));
  }
  std::vector<std::string> missing;
  for (uint32_t slot = 1; slot <= slots; ++slot) {
    ASSIGN_OR_RETURN(const bool is_covered, HasCurrentCopy(fiber, groups, map, slot));
    if (!is_covered) missing.push_back(absl::StrCat(slot));
  }
  if (map.version == 0 && missing.size() == slots) return absl::OkStatus();
  if (map.version == 0 || !missing.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(
        missing.empty() ? "the map of the slots is missing" : "these slots are missing: ",
        absl::StrJoin(missing, ", "),
        ". Back up other stopped members with `lockstep backup create --data-dir`, and pass all "
        "files to --restore-from"));
  }
  RETURN_IF_ERROR(MendChannels(fiber, groups, main, slots));
  RETURN_IF_ERROR(ReportSlotsAhead(fiber, groups, main, slots));

  ASSIGN_OR_RETURN(const raft::SnapshotMeta applied,
                   replica::ReadApplied(fiber, groups.Rows(main)));
  std::vector<NodeId> members = applied.configuration.voters;
  std::ranges::sort(members);
  ++map.version;
  map.nodes.clear();
  for (SlotPlace& place : map.slots)
    place = {place.first_voters, map.version, members, {}, members};
  return ChangeRestored(fiber, groups.Rows(main),
                        [&](Rows& rows) { rows.Set(kSlotMapKey, Encoded(map)); });
}

}  // namespace

absl::StatusOr<std::string> DescribePinnedSlot(Fiber& fiber, const replica::HostedGroup& /*group*/,
                                               const machine::StoreView& view) {
  return CatchStoreFailure([&]() -> absl::StatusOr<std::string> {
    const Rows rows(fiber, view);
    const auto counts =
        ChannelCounts::Read(rows, static_cast<uint32_t>(rows.GetNumber(kSlotCountKey)));
    ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, view));
    return Encoded(PinnedSlot{counts.total, counts.to, counts.from, version,
                              UpgradePause::Read(rows).is_on()});
  });
}

absl::Status CheckPinnedSlots(const std::map<GroupId, std::string>& descriptions, GroupId main,
                              uint32_t slots) {
  std::vector<ChannelCounts> counts;
  for (uint32_t slot = 0; slot <= slots; ++slot) {
    const auto found = descriptions.find(IdOfSlot(slot, main));
    if (found == descriptions.end())
      return absl::UnavailableError(GroupName(slot) + " could not be pinned");
    counts.push_back(Codec<ChannelCounts>::Decode(found->second).value_or(ChannelCounts()));
    // A slot without commands does not know the number yet.
    counts.back().to.resize(slots + 1);
    counts.back().from.resize(slots + 1);
  }
  for (uint32_t source = 0; source <= slots; ++source) {
    for (uint32_t destination = 0; destination <= slots; ++destination) {
      const SentCount count = counts[source].to[destination];
      const uint64_t received = counts[destination].from[source];
      if (received > count.sent || count.deleted > received)
        return absl::UnavailableError(
            "inbox messages were delivered while the slots were being pinned");
    }
  }
  return absl::OkStatus();
}

// A slot that is neither paused nor at `version` was left behind by an earlier release.
absl::Status CheckPinnedVersions(const std::map<GroupId, std::string>& descriptions,
                                 uint32_t version) {
  for (const auto& [group, description] : descriptions) {
    const auto pinned = Codec<PinnedSlot>::Decode(description).value_or(PinnedSlot());
    if (pinned.is_paused || pinned.version > version)
      return absl::UnavailableError(
          "the groups are in the middle of an upgrade; try again after `lockstep upgrade finish`");
  }
  return absl::OkStatus();
}

absl::Status RestoreSlots(Fiber& fiber, replica::RestoredGroups& groups, GroupId main,
                          uint32_t slots) {
  return CatchStoreFailure([&] { return RestoreSlotRows(fiber, groups, main, slots); });
}

}  // namespace lockstep::service
