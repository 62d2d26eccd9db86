// Backups and restores of a service with slots.
//
// Slots share nothing but letters. So their states fit together if no slot has received a letter
// that its sender has yet to send, and no sender has deleted a letter that has yet to be received.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_SLOTS_SLOT_BACKUP_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_SLOTS_SLOT_BACKUP_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "framework/node/backup/placed_backup.h"
#include "framework/service/handlers.h"

namespace lockstep::service {

// For replica::ServePins.
absl::StatusOr<std::string> DescribePinnedSlot(Fiber& fiber, const replica::HostedGroup& group,
                                               const machine::StoreView& view);
// For PlacedBackup::check. `main` is the id of the main group.
absl::Status CheckPinnedSlots(const std::map<GroupId, std::string>& descriptions, GroupId main,
                              uint32_t slots);
// Likewise. UNAVAILABLE unless the pins are all from before an upgrade or all from after it.
// `version` is that of the main group before the first pin.
absl::Status CheckPinnedVersions(const std::map<GroupId, std::string>& descriptions,
                                 uint32_t version);

// For BackupOptions::finish_restore. Places every slot on all new members. Groups from stopped
// members may not fit together; it then reports the letters, and makes the channels work again.
// FAILED_PRECONDITION: a slot is missing.
absl::Status RestoreSlots(Fiber& fiber, replica::RestoredGroups& groups, GroupId main,
                          uint32_t slots);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_SLOTS_SLOT_BACKUP_H_
