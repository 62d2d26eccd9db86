// A receipt is a row that says that a scheduled backup was taken from this state or an earlier one.
// A copy of a disk lacks the receipts of all later backups, whatever ids it shares with the
// original.
#ifndef LOCKSTEP_FRAMEWORK_MEMBERS_BACKUP_RECEIPT_H_
#define LOCKSTEP_FRAMEWORK_MEMBERS_BACKUP_RECEIPT_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "framework/machine/ordered_store.h"

namespace lockstep::replica {

inline constexpr uint32_t kBackupReceiptsVersion = 8;  // of the peer protocol

// In Column::kSystem of the first group.
inline std::string BackupReceiptKey(std::string_view receipt) {
  return std::string("backup/").append(receipt);
}

// A command of EnvelopeKind::kAgree that stores or deletes the receipt.
inline std::string BackupReceiptCommand(std::string_view receipt, bool is_stored) {
  return std::string(is_stored ? "b" : "B").append(receipt);
}

// Ignores the other commands of EnvelopeKind::kAgree.
inline void ApplyBackupReceipt(std::string_view command, machine::StoreTransaction& store) {
  if (command.starts_with('b'))
    store.Put(machine::Column::kSystem, BackupReceiptKey(command.substr(1)), "");
  if (command.starts_with('B'))
    store.Delete(machine::Column::kSystem, BackupReceiptKey(command.substr(1)));
}

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_MEMBERS_BACKUP_RECEIPT_H_
